//! A witness that learns heartbeat, dead time and the length of promises from its servers.
//!
//! It saves how long its promises are before it makes a longer one, and waits for as long after a
//! restart. Its disk may be empty or old, so before its first promise it also waits for as long as
//! any server that it hears promises itself.

use super::Witness;
use crate::config::MAX_PROMISE_MILLIS;
use crate::frame::Extension;
use crate::node::NodeId;
use crate::time::{Duration, Instant};

/// No server has a shorter heartbeat interval.
const SHORTEST_HEARTBEAT: Duration = Duration::from_millis(1);

/// The length of the promises of a witness that learns it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Learned {
    limit: Duration,
    /// The longest that a server has asked for in this start, within the limit.
    needed: Duration,
    /// What the disk says at least, and at most: they differ while it is being written.
    least_saved: Duration,
    most_saved: Duration,
    /// When the witness started, until its first promise.
    started: Option<Instant>,
}

impl<const MEMBERS: usize, const ECHOES: usize, const GROUPS: usize, const LINKS: usize>
    Witness<MEMBERS, ECHOES, GROUPS, LINKS>
{
    /// Takes its timing from the servers from now on, and remembers the settings of their first
    /// meeting. It promises for no longer than `limit`; the disk says that earlier starts did for
    /// no longer than `saved`. Call this right after the start, and after what the disk says.
    pub fn learn_from_cluster(&mut self, limit: Option<Duration>, saved: Duration) {
        self.learned = Some(Learned {
            limit: limit.unwrap_or(Duration::from_millis(MAX_PROMISE_MILLIS)),
            needed: Duration::ZERO,
            least_saved: saved,
            most_saved: saved,
            started: Some(self.now),
        });
        self.member.voter.begin_without_length(self.now + saved);
        self.member.begin_founding(self.member.change.version() != Default::default());
        self.delay_teaching();
    }

    /// Returns the heartbeat interval.
    #[must_use]
    pub const fn heartbeat(&self) -> Duration {
        self.schedule.heartbeat()
    }

    /// Returns the length of promises that the caller must save, if there is one. Call
    /// [`handle_saved_longest`](Self::handle_saved_longest) once that is done, and do not ask in
    /// between.
    #[must_use]
    pub fn poll_longest(&mut self) -> Option<Duration> {
        let is_waited_out = self.now.has_reached(self.member.voter.ready());
        let learned = self.learned.as_mut().filter(|it| it.needed > Duration::ZERO)?;
        let is_shorter = learned.needed < learned.most_saved && is_waited_out;
        (learned.needed > learned.least_saved || is_shorter).then(|| {
            learned.least_saved = learned.least_saved.min(learned.needed);
            learned.needed
        })
    }

    /// Handles that `longest` is saved.
    pub fn handle_saved_longest(&mut self, longest: Duration, now: Instant) {
        self.advance(now);
        if let Some(learned) = &mut self.learned {
            (learned.least_saved, learned.most_saved) = (longest, longest);
        }
        self.lengthen_promises();
    }

    /// Returns how long it can promise: up to its limit, unless that waits for the disk.
    pub(super) fn offered_length(&self) -> Duration {
        let learned = self.learned.filter(|_| self.promises_enough());
        learned.map_or_else(|| self.member.voter.longest(), |learned| learned.limit)
    }

    pub(super) fn promises_enough(&self) -> bool {
        self.learned.is_none_or(|learned| learned.needed <= self.member.voter.longest())
    }

    /// Ends the wait for promises of earlier starts for good, if this one `has_promised`.
    pub(super) const fn note_promise(&mut self, has_promised: bool) {
        if has_promised && let Some(learned) = &mut self.learned {
            learned.started = None;
        }
    }

    /// Learns from the newest frame of `server`.
    pub(super) fn learn_timing(&mut self, server: NodeId, extension: Option<Extension>) {
        let (Some(learned), Some(session)) = (&mut self.learned, self.member.peers.session(server))
        else {
            return;
        };
        let (version, body) = (self.member.change.version(), &session.body);
        let is_current = version.digest == body.digest || version == Default::default();
        let asked = Duration::from_millis(body.longest_promise_ms.into()).min(learned.limit);
        if asked > learned.needed {
            learned.needed = asked;
            learned.started.into_iter().for_each(|at| self.member.voter.handle_earlier(asked, at));
            self.delay_teaching();
            self.lengthen_promises();
        }
        let Some(extension) = extension.filter(|_| is_current) else { return };
        let micros = |count: u32| Duration::from_micros(count.into());
        let heartbeat = micros(extension.heartbeat_us).max(SHORTEST_HEARTBEAT);
        let dead = micros(extension.dead_us).max(heartbeat.times(2));
        if (heartbeat, dead) != (self.heartbeat(), self.patience) {
            self.member.peers.set_spans(heartbeat, dead);
            self.schedule.set_heartbeat(heartbeat);
            self.schedule.resume(self.now);
            self.patience = dead;
            self.delay_teaching();
        }
    }

    fn lengthen_promises(&mut self) {
        let Some(learned) = self.learned else { return };
        self.member.voter.raise_longest(learned.needed.min(learned.least_saved));
        self.reconsider();
        self.schedule.record_news();
    }

    /// With an empty disk, it is taught only once all that an earlier start said is forgotten.
    fn delay_teaching(&mut self) {
        self.member.change.teach_from(self.member.voter.ready() + self.patience.times(2));
    }
}
