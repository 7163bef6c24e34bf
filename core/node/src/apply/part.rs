//! What each server does with a file that goes to all, the leader included.

use alloc::string::String;

use lifesign_core::node::NodeId;
use lifesign_core::time::Instant;

use super::{AGAIN, FileId, Here, Refusal, Step};
use crate::effect::{Effect, Effects};

/// One server's part.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Part {
    pub(crate) file: FileId,
    pub(crate) leader: NodeId,
    progress: Progress,
    /// The step that has yet to be answered.
    owed: Option<Step>,
    /// When the leader has asked last, and when it was alive last.
    asked: Instant,
    heard: Instant,
    /// The epoch in which the file came, if the leader will say how it has ended.
    epoch: Option<u32>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Progress {
    /// This start was not asked to judge the file.
    Unknown,
    Judging,
    Good,
    /// The file is not installed, for this reason.
    Refused(Refusal),
    Installing,
    Installed,
    Confirmed,
    Restoring,
    /// The old file is in its place, or what the disk has said.
    Withdrawn(Result<(), String>),
}

impl Part {
    /// Begins with a file of which the `leader` asks this step first.
    pub(crate) fn new(file: FileId, leader: NodeId, step: Step, here: Here<'_>) -> Self {
        let member = here.engine.member();
        Self {
            file,
            leader,
            progress: if step == Step::Judge { Progress::Judging } else { Progress::Unknown },
            owed: None,
            asked: here.now,
            heard: here.now,
            epoch: (!member.is_earlier(leader)).then(|| member.change.version().epoch),
        }
    }

    /// Returns whether the disk is at work, so that no other file may come.
    pub(crate) const fn is_writing(&self) -> bool {
        matches!(self.progress, Progress::Installing | Progress::Restoring)
    }

    /// Returns whether its leader is still at work.
    pub(crate) fn is_active(&self, now: Instant) -> bool {
        let is_open =
            matches!(self.progress, Progress::Judging | Progress::Good | Progress::Installed);
        self.is_writing() || (is_open && now.since(self.asked) < AGAIN.times(4))
    }

    pub(crate) fn handle_asked(&mut self, step: Step, out: &mut Effects, now: Instant) {
        (self.owed, self.asked) = (Some(step), now);
        if step == Step::Judge && self.progress == Progress::Judging {
            out.push(Effect::Fetch(self.file));
        }
    }

    pub(crate) fn handle_judged(&mut self, result: Result<(), Refusal>) {
        if self.progress == Progress::Judging {
            self.progress = result.map_or_else(Progress::Refused, |()| Progress::Good);
        }
    }

    pub(crate) fn handle_written(&mut self, result: Result<(), String>) {
        self.progress = match (&self.progress, result) {
            (Progress::Restoring, result) => Progress::Withdrawn(result),
            (_, Ok(())) => Progress::Installed,
            (_, Err(why)) => Progress::Refused(Refusal::Said(why)),
        };
    }

    /// Goes on with the step that was asked for, and returns its answer once there is one.
    pub(crate) fn poll_answer(
        &mut self,
        here: Here<'_>,
        out: &mut Effects,
    ) -> Option<(Step, Option<Refusal>)> {
        if self.is_abandoned(here) {
            self.owed = Some(Step::Withdraw);
        }
        let step = self.owed?;
        let result = self.take_step(step, here, out)?;
        self.owed = None;
        Some((step, result.err()))
    }

    /// Returns whether the leader was lost before the change began. The file itself may be why.
    fn is_abandoned(&mut self, here: Here<'_>) -> bool {
        let (peers, me) = (&here.engine.member().peers, here.engine.config().me);
        if peers.alive().with(me).contains(self.leader) {
            self.heard = here.now;
        }
        self.progress == Progress::Installed
            && here.now.since(self.heard) >= here.grace()
            && self.epoch.is_some_and(|epoch| !here.has_changed_since(epoch))
    }

    fn take_step(
        &mut self,
        step: Step,
        here: Here<'_>,
        out: &mut Effects,
    ) -> Option<Result<(), Refusal>> {
        let is_own = here.file == Some(Ok(self.file));
        let (next, effect) = match (step, &self.progress) {
            (_, Progress::Installing | Progress::Restoring) | (Step::Judge, Progress::Judging) => {
                return None;
            }
            (Step::Install, Progress::Good) => (Progress::Installing, Effect::Install(self.file)),
            (Step::Withdraw, Progress::Installed | Progress::Confirmed) => {
                (Progress::Restoring, Effect::Restore(self.file))
            }
            (Step::Withdraw, Progress::Withdrawn(result)) => {
                return here.file.map(|_| result.clone().map_err(Refusal::Said));
            }
            (Step::Withdraw, Progress::Unknown) if is_own => return Some(Err(Refusal::Forgotten)),
            (Step::Withdraw, _) => {
                self.progress = Progress::Withdrawn(Ok(()));
                return Some(Ok(()));
            }
            (_, Progress::Refused(why)) => return Some(Err(why.clone())),
            (Step::Judge, _) => return Some(Ok(())),
            (Step::Install | Step::Confirm, _) => return self.look(step, here),
        };
        self.progress = next;
        out.push(effect);
        None
    }

    /// Returns whether the file was read, and for `Confirm` whether it is in force.
    fn look(&mut self, step: Step, here: Here<'_>) -> Option<Result<(), Refusal>> {
        match here.file? {
            Err(why) => Some(Err(Refusal::Said(why.into()))),
            Ok(own) if own != self.file && self.progress == Progress::Installed => {
                Some(Err(Refusal::Rival))
            }
            Ok(own) if own != self.file => Some(Err(Refusal::Forgotten)),
            Ok(_) if step == Step::Install => Some(Ok(())),
            Ok(_) => (here.is_in_force && here.is_saved).then(|| {
                if self.progress == Progress::Installed {
                    self.progress = Progress::Confirmed;
                }
                Ok(())
            }),
        }
    }
}
