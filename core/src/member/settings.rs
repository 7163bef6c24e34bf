//! What a member says and learns of the settings in force, and of a change that is under way.

use super::{Member, Rejected};
use crate::change::{Counted, LOCK, Next, Version};
use crate::frame::{
    Body, Flags, Frame, FrameError, Header, Phase, Progress, SettingsMessage, Want,
};
use crate::node::{BootId, NodeId, NodeSet};
use crate::peer::Session;
use crate::promise::{Claimant, Supported};
use crate::time::{Duration, Instant};

/// One of so many frames is in version 1 while a witness is silent.
const FOR_SILENT_WITNESSES: u64 = 8;

impl<const MEMBERS: usize, const ECHOES: usize, const GROUPS: usize, const LINKS: usize>
    Member<MEMBERS, ECHOES, GROUPS, LINKS>
{
    /// Gives the sender of a frame, and all members in it, the numbers that they have here.
    pub(super) fn identify(
        &mut self,
        frame: &mut Frame<ECHOES, GROUPS>,
        now: Instant,
    ) -> Result<(), Rejected> {
        let Frame { header, body, settings, .. } = frame;
        let own_boot = self.sequence.boot();
        let own = if header.boot == own_boot { Rejected::Loop } else { Rejected::OwnId };
        let Some(settings) = settings else {
            let is_known = self.knows_number(header, body, now);
            return match header.sender {
                sender if sender == self.me => Err(own),
                _ if is_known => Ok(()),
                _ => Err(Rejected::Stranger),
            };
        };
        let Some(name) = self.names.own() else {
            return Err(Rejected::Frame(FrameError::Version));
        };
        if settings.name == name {
            return Err(own);
        }
        let (peers, voter, others) = (&self.peers, &self.voter, self.others);
        let is_free = |node: NodeId| {
            let session = peers.session(node);
            let is_it = session.is_none_or(|session| session.boot == header.boot);
            peers.get(node).is_some() && is_it && !voter.has_promised(node, header.boot)
        };
        let calls = (header.sender, !settings.progress.has(Progress::NEW));
        let sender = self.names.learn(settings.name, calls, is_free);
        let sender = sender.filter(|(node, _)| others.contains(*node));
        let (sender, had_other) = sender.ok_or(Rejected::Stranger)?;
        if had_other {
            self.peers.forget(sender);
        }
        if self.names.learns() {
            self.peers.place_start(header.boot, sender);
        }
        let peers = &self.peers;
        let by_start = |boot: BootId| {
            if boot == own_boot { Some(self.me) } else { peers.by_start(boot) }
        };
        let numbers = body.numbers((sender, header.sender), by_start);
        body.renumber(&numbers);
        // A frame has the low bits of the numbers that it echoes, and only the own ones matter.
        for echo in body.echoes.iter_mut().filter(|echo| echo.node == self.me) {
            echo.sequence = self.sequence.completed(echo.sequence);
        }
        if let Some((to, _)) = &mut settings.locked {
            *to = to.and_then(|node| numbers.get(node));
        }
        header.sender = sender;
        Ok(())
    }

    /// Returns whether the number means a member here that a frame of version 1 gives its sender.
    fn knows_number(&mut self, header: &Header, body: &Body<ECHOES, GROUPS>, now: Instant) -> bool {
        // It is the number in the sender's settings. Whoever can say its name will do so once it
        // knows that somebody understands that.
        let speaks_2 = body.flags.has(Flags::SPEAKS_2) && self.names.own().is_some();
        // A farewell that was left to a supervisor says nothing of settings. It counts only for the
        // start that it names.
        let has_left = body.flags.has(Flags::FAREWELL);
        // A witness has no settings, and cannot say its name while it hears an earlier release.
        let will_name = speaks_2 && !header.sender.is_witness();
        let is_other = !has_left && !self.change.has_numbers_of(body.digest, will_name);
        if is_other && speaks_2 {
            self.peers.record_version(header.sender, true, now);
        }
        let is_known = self.others.contains(header.sender) && !is_other;
        if self.names.learns()
            && is_known
            && self.peers.by_start(header.boot) != Some(header.sender)
        {
            // As long as it is heard by its name, it keeps the number that it has by that.
            if self.peers.sessions().any(|(_, session)| session.boot == header.boot) {
                return false;
            }
            self.names.forget(header.sender);
            self.peers.place_start(header.boot, header.sender);
        }
        is_known
    }

    /// Learns what the newest frame of `node` says of the settings.
    pub(super) fn learn_settings(&mut self, node: NodeId, now: Instant) {
        let Some((digest, told)) = self.peers.settings(node) else { return };
        let version = Version { epoch: told.epoch, digest };
        let waits = version.epoch > self.change.version().epoch && self.protects_holder(node, now);
        if told.progress.has(Progress::NEW) || waits {
            return;
        }
        let informed = told.progress.has(Progress::INFORMED) && self.means_the_same(node, digest);
        if self.founding.is_on && told.progress.has(Progress::ESTABLISHED) {
            self.hear_established(version, informed, now);
        }
        self.change.hear_with_empty_disk(version, told.next, informed);
        if !self.change.is_new() {
            self.change.hear(version, told.next, now);
        } else if informed && self.change.teach(version, told.next, now) {
            let tokens = told.locked.map(|(_, token)| token).max(told.next.map(|next| next.ballot));
            self.voter.learn_token(LOCK, tokens.unwrap_or_default());
            if self.names.learns() {
                self.change.handle_taken_up();
            }
        }
    }

    /// Learns from `node`, which has told of a later epoch, which tokens were used before that.
    pub(crate) fn learn_earlier_token(&mut self, node: NodeId) {
        if let Some((_, token)) = self.peers.settings(node).and_then(|(_, told)| told.locked) {
            self.voter.learn_token(LOCK, token);
        }
    }

    /// Returns the claim of `node` to the change lock, if it has one.
    pub(super) fn lock_claim(&self, node: NodeId) -> Option<Want> {
        let (token, promise_ms) = self.peers.settings(node)?.1.lock?;
        Some(Want { group: LOCK, phase: Phase::Claiming, token, promise_ms })
    }

    /// Returns whose votes `node` counts, or `None` if it has no memory and counts none.
    pub(crate) fn counted_by(&self, node: NodeId) -> Option<Counted> {
        let Some((digest, told)) = self.peers.settings(node) else {
            // Who speaks version 1 knows of no change, and has these settings in force or others.
            let digest = self.peers.session(node)?.body.digest;
            let version = Version { digest, ..self.change.version() };
            return Some(Counted { version, next: None });
        };
        let version = Version { epoch: told.epoch, digest };
        let next = told.next.filter(|next| next.ballot.0 > 0).map(|next| next.digest);
        (!told.progress.has(Progress::NEW)).then_some(Counted { version, next })
    }

    /// Returns whether this voter may support `want` of somebody who counts these votes.
    pub(super) fn admits(&self, want: &Want, counted: &Counted) -> bool {
        let holds = want.phase.is_held();
        let is_unagreed = self.change.is_unchanged() && !self.founding.is_established;
        let is_admitted = || is_unagreed || self.change.admits(holds, counted);
        !self.change.is_new() && is_admitted()
    }

    /// Promises what is wanted to somebody who counts these votes, if it can. While settings have
    /// never changed by agreement, only a witness has to know which they are: a server hears nobody
    /// who has others.
    pub(super) fn promise(
        &mut self,
        want: &Want,
        from: Claimant,
        counted: Counted,
        now: Instant,
    ) -> bool {
        let to = Supported { node: from.node, boot: from.boot, token: want.token };
        if self.has_woken(from.node) && !self.voter.remembers(want.group, &to) {
            return false;
        }
        let is_same = self.change.is_unchanged() && !self.names.learns();
        let counted = if is_same { Counted::default() } else { counted };
        self.voter.consider_counted(want, from, counted, now).is_ok()
    }

    /// Returns whether `node` has stood still while it held a group, which may have been held
    /// elsewhere since.
    fn has_woken(&self, node: NodeId) -> bool {
        let session = self.peers.session(node).filter(|_| self.remembers);
        session.is_some_and(|session| session.body.flags.has(Flags::WOKEN))
    }

    /// Promises this member's own `want` to itself, by the same rules as to others.
    pub fn consider_own(&mut self, want: &Want, now: Instant) {
        let counted = self.change.counted();
        let (node, boot) = (self.me, self.sequence.boot());
        if self.admits(want, &counted) {
            let from = Claimant { node, boot, sequence: 0 };
            let _refused = self.promise(want, from, counted, now);
        }
    }

    /// Promises the change lock to this member, if it can.
    pub fn consider_own_lock(&mut self, want: &Want, now: Instant) {
        let (counted, node, boot) = (self.change.counted(), self.me, self.sequence.boot());
        if self.change.admits_lock(&counted) {
            let from = Claimant { node, boot, sequence: 0 };
            self.promise_lock(want, from, counted, now);
        }
    }

    /// Promises the change lock if it can, and returns whether it has.
    pub(super) fn promise_lock(
        &mut self,
        want: &Want,
        from: Claimant,
        counted: Counted,
        now: Instant,
    ) -> bool {
        let is_promised = self.voter.consider_counted(want, from, counted, now).is_ok();
        if is_promised && self.founding.is_on {
            self.change.handle_lock_promised();
        }
        is_promised
    }

    /// Begins to count the votes of a change once it has waited for `patience`, if there is one,
    /// and accepts the change if it can. Returns whether it has begun.
    pub fn follow_change(&mut self, patience: Option<Duration>, now: Instant) -> bool {
        let has_begun = patience.is_some_and(|patience| self.change.follow(patience, now));
        if self.change.next().is_some() {
            let is_settled = self.voter.is_settled(&self.change.counted(), now);
            self.change.accept(is_settled, self.voter.largest_token(LOCK));
        }
        has_begun
    }

    /// Returns whether this member writes frames of version 2: everybody whom it hears understands
    /// them, or a change is under way, which others cannot take part in. After a first change it
    /// begins with them, as all who were alive then understood them. A member whose numbers are not
    /// those of the settings in force cannot speak version 1 at all.
    #[must_use]
    pub fn speaks_2(&self, now: Instant) -> bool {
        let has_changed = self.change.version().epoch > 0;
        let [new, old] = self.peers.understood(now);
        // A witness that has other settings in force answers only who says its name.
        let is_turn = self.sequence.newest() % FOR_SILENT_WITNESSES == FOR_SILENT_WITNESSES / 2;
        let new = new || self.founding.is_established || (self.founding.is_on && is_turn);
        let all_understand = !old && (has_changed || (new && !self.speaks_to_silent_witness()));
        let must = self.change.next().is_some() || !self.change.has_numbers();
        self.names.own().is_some() && (must || all_understand)
    }

    /// Returns whether all who are heard can take part in a change of the settings.
    #[must_use]
    pub fn can_change(&self, now: Instant) -> bool {
        let [_, old] = self.peers.understood(now);
        self.names.own().is_some() && !old
    }

    /// Returns the living peers that cannot tell floors: those of earlier releases, or all while
    /// frames are of version 1 for the sake of one.
    #[must_use]
    pub fn without_floors(&self, now: Instant) -> NodeSet {
        let is_old = |(_, it): (_, &Session<ECHOES, GROUPS>)| !it.body.flags.has(Flags::SPEAKS_2);
        if !self.speaks_2(now) && self.peers.sessions().any(is_old) {
            return self.peers.alive();
        }
        let told = self.peers.all_settings();
        told.filter(|(_, it)| !it.progress.has(Progress::KEEPS_FLOORS)).map(|it| it.0).collect()
    }

    /// Returns whether this frame is one for silent witnesses. One of an earlier release answers
    /// only who speaks version 1, and would never be heard of.
    fn speaks_to_silent_witness(&self) -> bool {
        let is_silent = |node: NodeId| node.is_witness() && self.peers.session(node).is_none();
        let is_turn = self.sequence.newest().is_multiple_of(FOR_SILENT_WITNESSES);
        is_turn && self.others.iter().any(is_silent)
    }

    /// Returns what this member says of the settings, if it speaks version 2 now.
    #[must_use]
    pub fn settings_message(&self, now: Instant) -> Option<SettingsMessage> {
        let name = self.names.own().filter(|_| self.speaks_2(now))?;
        let wants_lock = |(_, told): (_, SettingsMessage)| told.lock.is_some();
        let is_wanted = self.peers.all_settings().any(wants_lock);
        let status = self.voter_status(LOCK, now);
        // Who began a change under an older token has to begin it again under a larger one.
        let is_older = self.change.next().is_some_and(|next| next.ballot < status.token);
        let is_told = is_wanted || is_older || status.to.is_some();
        Some(SettingsMessage {
            name,
            progress: self
                .with_founding(Progress::default(), now)
                .with_if(Progress::ACCEPTED, self.change.has_accepted())
                .with_if(Progress::KEEPS_FLOORS, self.floors.is_kept())
                .with_if(Progress::NEW, self.change.is_new()),
            epoch: self.change.version().epoch,
            next: self.change.next(),
            lock: None,
            locked: is_told.then_some((status.to, status.token)),
        })
    }

    /// Returns the living members that have accepted the change that is under way, this one among
    /// them.
    #[must_use]
    pub fn accepted(&self) -> NodeSet {
        let others = self.peers.alive().iter().filter(|node| self.has_accepted(*node));
        others.chain(self.change.has_accepted().then_some(self.me)).collect()
    }

    /// Returns whether the living peer `node` has accepted the change that is under way here.
    #[must_use]
    pub fn has_accepted(&self, node: NodeId) -> bool {
        let next: Option<Next> = self.change.next();
        self.peers.settings(node).is_some_and(|(digest, told)| {
            let version = Version { epoch: told.epoch, digest };
            let is_it = told.next == next && version == self.change.version();
            next.is_some()
                && is_it
                && told.progress.has(Progress::ACCEPTED)
                && !told.progress.has(Progress::NEW)
        })
    }

    /// Returns the flags of all of this member's frames.
    #[must_use]
    pub fn flags(&self) -> Flags {
        let flags = if self.remembers { Flags::REMEMBERS } else { Flags::default() };
        let speaks_2 = self.names.own().is_some();
        if speaks_2 { flags.with(Flags::SPEAKS_2) } else { flags }
    }
}
