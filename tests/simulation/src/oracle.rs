//! A second opinion: what lifesign promises, judged from outside.
//!
//! The oracle is written from what the README promises and knows nothing of how that is done. It
//! is told what an observer with a true clock sees ([`Seen`]) and what is assumed ([`Setup`]), and
//! says which [`Rule`] was broken, when, by whom, and whether an [`Assumption`] had been broken
//! before: then that is reported, and nobody's fault.
//!
//! | what is judged | by |
//! |---|---|
//! | at most one holder, backed by a quorum of promises that are kept | `book` |
//! | who is heard, nobody is lost who is | `hearing` |
//! | what the operator has said last | `decrees` |
//! | who is where others are, or are not | `places` |
//! | who is ready for what | `readiness` |
//! | how long nobody answers, and that healing brings everything back | `service` |
//! | that a guarded service never runs twice | `twice` |
//! | one holder and growing tokens, whoever the members are | `machines` |
//! | resets, and proof where `fence` asks for it | `resets` |
//! | what goes out on serial lines | `lines` |
//!
//! `terms` has the arithmetic and every bound, as formulas of the settings. `files` lets them
//! follow edits.

mod book;
mod decrees;
mod files;
mod hearing;
mod judge;
mod lines;
mod machines;
mod places;
mod readiness;
mod resets;
mod service;
mod terms;
mod twice;
mod verdict;

#[cfg(test)]
mod tests;

pub(crate) use files::{FileTerms, GroupTerms};
pub(crate) use terms::Members;
pub use verdict::{Assumption, Rule, Wrong};

use lifesign_core::group::{Reason, Role};

use crate::fault::{Fault, Helper, Manner, Order};
use crate::seen::{End, Seen};
use crate::world::{Micros, Setup};
use book::Book;
use decrees::{Decrees, Known};
use hearing::Hearing;
use lines::Lines;
use machines::Machines;
use places::Places;
use readiness::Readiness;
use resets::{Request, Resets};
use service::Service;
use terms::{ROUNDING, Terms, Voters};
use twice::{Instance, Running};
use verdict::{Verdicts, rests_on};

/// One member, as far as it can be seen.
#[derive(Clone, Debug, Default)]
struct Member {
    boot: u64,
    since: Micros,
    running: bool,
    /// How long its promises last, and are assumed to. Those of a dongle last as long as its
    /// servers have asked.
    promise: Micros,
    /// How long this start has to wait for promises of earlier ones.
    wait: Micros,
    /// Under which token it wants each group.
    wants: Vec<Option<u32>>,
}

/// Judges a run by what is seen of it.
#[derive(Clone, Debug)]
pub struct Oracle {
    terms: Terms,
    members: Vec<Member>,
    book: Book,
    decrees: Decrees,
    hearing: Hearing,
    lines: Lines,
    machines: Machines,
    resets: Resets,
    places: Places,
    readiness: Readiness,
    /// The groups that a file has lacked or called otherwise, so that their tokens may begin anew.
    renamed: Vec<u8>,
    running: Running,
    service: Service,
    verdicts: Verdicts,
}

impl Oracle {
    /// Begins to judge a run of `setup` in which nobody runs yet.
    #[must_use]
    pub fn new(setup: &Setup) -> Self {
        let terms = Terms::new(setup);
        let member = Member {
            promise: terms.promise,
            wants: vec![None; terms.groups.into()],
            ..Member::default()
        };
        Self {
            members: vec![member; terms.members()],
            book: Book::new(&terms),
            decrees: Decrees::new(&terms),
            hearing: Hearing::new(&terms),
            lines: Lines::default(),
            machines: Machines::default(),
            resets: Resets::default(),
            places: Places::new(&terms),
            readiness: Readiness::new(&terms),
            renamed: Vec::new(),
            running: Running::default(),
            service: Service::new(&terms),
            verdicts: Verdicts::default(),
            terms,
        }
    }

    /// Takes note of what was seen at `at`, which is never earlier than what was seen before.
    pub fn see(&mut self, at: Micros, seen: &Seen) {
        self.see_machines(at, seen);
        if self.terms.has_mixed_names && !is_about_machines(seen) {
            return;
        }
        self.judge_due(at);
        self.judge_places(at);
        match *seen {
            Seen::Sent { from, boot, sequence } => {
                self.hearing.sent(self.terms.place(from), boot, sequence, at);
                let wrong = self.decrees.sent(self.terms.place(from));
                self.blame_word(from, wrong, at);
            }
            Seen::Arrived { from, to, boot, sequence } => {
                let (from, to) = (self.terms.place(from), self.terms.place(to));
                self.hearing.arrived(from, to, boot, sequence, at);
            }
            Seen::Promised { voter, group, promise } => {
                self.judge_promise(voter, group, promise, at);
            }
            Seen::Answers { host, group, token, until } => {
                self.judge_answers(host, group, token, until, at);
            }
            Seen::Service { host, group, program, runs, is_guarded } => {
                self.judge_service(Instance { host, group, program }, runs, is_guarded, at);
            }
            Seen::StopInterrupted { host } => self.stop_may_be_late(host),
            Seen::GroupsEdited => self.terms.has_other_groups = true,
            Seen::NamesMixed => self.terms.has_mixed_names = true,
            Seen::MeetingLost { host } => self.verdicts.broke(Assumption::MeetingSaved { host }),
            Seen::Silent { host, group } => self.silent(host, group, at),
            Seen::Role { host, group, role, reason } => self.role(host, group, role, reason, at),
            Seen::Peer { host, peer, condition } => self.judge_peer(host, peer, condition, at),
            Seen::Started { host, boot, promise } => self.started(host, (boot, promise), at),
            Seen::Ended { host, how } => self.ended(host, how, at),
            Seen::Clock { host, error_ppm } => {
                if error_ppm.unsigned_abs() > self.terms.error_of(host) {
                    self.verdicts.broke(Assumption::ClockRate { host });
                }
            }
            Seen::Network { whole } => self.service.network(whole, at),
            Seen::Healed => {
                self.service.healed(at);
                self.places.healed();
            }
            Seen::ByHand => self.service.disturbed(at),
            Seen::Fault(fault) => self.fault(&fault, at),
            Seen::Decreed { host, stamp, disabled, maintenance } => {
                self.decreed(host, Known { stamp, disabled, maintenance }, at);
            }
            Seen::Saved { .. } | Seen::Written(_) => {}
            Seen::ResetAsked { .. }
            | Seen::Pulse { .. }
            | Seen::PulseEnded { .. }
            | Seen::Vouched { .. } => self.see_reset(at, seen),
            Seen::OnLine { .. } | Seen::Garbage { .. } => self.judge_line(at, seen),
        }
    }

    /// The run ends at `at`: judges what has come due by then.
    pub fn finish(&mut self, at: Micros) {
        self.judge_due(at);
        self.judge_places(at + 1);
        for group in 0..self.terms.groups {
            self.judge_book(group, at);
            self.judge_gap(group, at);
        }
    }

    /// Returns everything that was wrong so far, in the order in which it was seen.
    #[must_use]
    pub fn verdicts(&self) -> &[Wrong] {
        &self.verdicts.all
    }

    /// Returns the first wrong that no broken assumption excuses.
    #[must_use]
    pub fn fatal(&self) -> Option<&Wrong> {
        self.verdicts.all.iter().find(|wrong| wrong.is_fatal())
    }

    /// Returns the largest token under which a group was started.
    #[must_use]
    pub const fn token(&self, group: u8) -> u32 {
        self.machines.token(group)
    }

    /// Returns the assumptions that were broken so far.
    #[must_use]
    pub fn broken(&self) -> &[Assumption] {
        &self.verdicts.broken
    }

    /// Returns how long after [`Seen::Healed`] every group must be held, by what was seen so far.
    #[must_use]
    pub fn convergence(&self) -> Micros {
        self.terms.convergence(self.service.has_failed)
    }

    /// Returns the same for a run in which no start or stop has failed.
    #[must_use]
    pub fn convergence_without_failures(&self) -> Micros {
        self.terms.convergence(false)
    }

    /// Takes note of what the world has found by itself. Unless that is about data, any broken
    /// assumption excuses it.
    pub fn convict(&mut self, wrong: Wrong) {
        let (terms, rule) = (&self.terms, wrong.rule);
        self.verdicts.blame(wrong, |broken| !rule.is_of_data() || rests_on(terms, rule, broken));
    }

    fn member(&self, host: u8) -> Option<&Member> {
        self.members.get(self.terms.place(host))
    }

    fn started(&mut self, host: u8, (boot, promise): (u64, Micros), at: Micros) {
        self.down(host, at);
        let place = self.terms.place(host);
        let Some(member) = self.members.get_mut(place) else { return };
        // By the fastest honest clock, longer promises than its own have expired.
        let ran = self.terms.most_shown(host, at.saturating_sub(member.since));
        let earlier = if ran + ROUNDING < member.wait { member.wait } else { member.promise };
        member.promise = if self.terms.is_dongle(host) { 0 } else { promise };
        member.wait = earlier.max(promise);
        (member.boot, member.since, member.running) = (boot, at, true);
        member.wants.fill(None);
        self.hearing.started(place, boot);
        self.decrees.started(place);
        self.service.restrained(self.decrees.restrained());
        self.resets.started(host, boot, at);
        self.lines.started(host);
        self.service.disturbed(at);
    }

    fn ended(&mut self, host: u8, how: End, at: Micros) {
        self.places.ended(host);
        let calm = self.is_calm(at);
        let place = self.terms.place(host);
        let Some(member) = self.members.get_mut(place) else { return };
        member.running = false;
        if how == End::Left {
            member.wants.fill(None);
        }
        let running = self.members.iter().enumerate();
        let rest =
            running.fold(0, |all: Voters, (voter, it)| all | Voters::from(it.running) << voter);
        let relays = self.terms.has_dongle && host >= 16 && !self.terms.has_network;
        if calm && self.terms.is_certain_quorum(rest) && !relays {
            let book = &self.book;
            self.service.died(&self.terms, |group| book.until(group, place) > at, at);
        } else {
            self.service.disturbed(at);
        }
        if matches!(how, End::Crashed | End::Reset) {
            self.down(host, at);
        }
    }

    /// Nothing is up on `host` any more.
    fn down(&mut self, host: u8, at: Micros) {
        for group in 0..self.terms.groups {
            if self.book.until(group, self.terms.place(host)) > at {
                self.silent(host, group, at);
            }
        }
    }

    fn silent(&mut self, host: u8, group: u8, at: Micros) {
        self.judge_book(group, at);
        let place = self.terms.place(host);
        let up = self.book.get(group, place);
        self.book.up(group, place, up.token, at.min(up.until), at);
        if self.running.has(host, group) {
            self.places.freeze(host, group);
        }
    }

    fn role(&mut self, host: u8, group: u8, role: Role, reason: Reason, at: Micros) {
        let place = self.terms.place(host);
        let mut is_new = true;
        if let Some(wants) =
            self.members.get_mut(place).and_then(|it| it.wants.get_mut(usize::from(group)))
        {
            let wanted = role.token().map(|token| token.0);
            is_new = *wants != wanted;
            *wants = wanted;
        }
        // A word names groups by their numbers in frames.
        let bound = if self.terms.group(group).is_replaced { Role::Idle } else { role };
        let wrong = self.decrees.role(place, group, (bound, reason), is_new, at);
        self.blame_word(host, wrong, at);
        self.places.role(host, group, role, reason, at);
        if let Role::Starting(token) = role {
            // The readers move after a promotion, which may be tried again long after a failure.
            if self.terms.has_readers && group == 0 {
                self.service.broken_until(at);
            }
            self.judge_start(host, group, token.0, at);
        }
    }

    /// A server knows the operator's word.
    fn decreed(&mut self, host: u8, word: Known, at: Micros) {
        let place = self.terms.place(host);
        let wrong = self.decrees.heard(&self.terms, place, word, at);
        self.service.worded(at);
        self.service.restrained(self.decrees.restrained());
        self.blame_word(host, wrong, at);
    }

    /// Returns whether everybody runs, everything is held, and nothing has been broken for long.
    fn is_calm(&self, at: Micros) -> bool {
        self.service.is_calm(&self.terms, at)
            && self.members.iter().enumerate().all(|(place, member)| {
                member.running || !self.terms.may_be_member(self.terms.host(place))
            })
            && (0..self.terms.groups).all(|group| self.book.served_until(group) > at)
    }

    /// Without a watchdog, nothing ends a service then in time.
    fn stop_may_be_late(&mut self, host: u8) {
        if self.terms.is_unwatched && host < 16 {
            self.verdicts.broke(Assumption::StopsInTime { host });
        }
    }

    /// Takes note of the assumptions that a fault breaks.
    fn note_broken(&mut self, fault: &Fault) {
        if let Fault::Kill { host }
        | Fault::Pause { host, .. }
        | Fault::Stall { host, .. }
        | Fault::Freeze { host, .. }
        | Fault::Reconfigure { host, .. }
        | Fault::Promises { host, .. }
        | Fault::StallHelper { host, .. }
        | Fault::KillHelper { host, helper: Helper::Supervisor }
        | Fault::Agent {
            host,
            manner: Manner::Hang | Manner::FailStop | Manner::Slow(_),
            ..
        } = *fault
        {
            self.stop_may_be_late(host);
        }
        let broken = match *fault {
            Fault::Suspend { host, .. } => Some(Assumption::ClocksGoOn { host }),
            Fault::LoseState { host } | Fault::TearState { host } => {
                Some(Assumption::StateKept { host })
            }
            Fault::Agent { host, manner: Manner::LieStarted | Manner::LieStopped, .. } => {
                Some(Assumption::HonestAgent { host })
            }
            Fault::Reconfigure { host, .. } | Fault::Promises { host, .. } => {
                Some(Assumption::SameSettings { host })
            }
            _ => None,
        };
        broken.into_iter().for_each(|assumption| self.verdicts.broke(assumption));
    }

    fn fault(&mut self, fault: &Fault, at: Micros) {
        self.note_broken(fault);
        if self.terms.has_mixed_names {
            return;
        }
        if let Fault::Stall { span, .. } = *fault {
            // It begins within so many effects, of which each heartbeat has several.
            self.service.broken_until(at + span + 20 * self.terms.heartbeat);
        }
        // A reset that has failed is asked for again after a pause.
        self.service.has_failed |= matches!(fault, Fault::ResetStuck { stuck: true });
        if let Fault::SaveFails { host, .. } = *fault
            && self.terms.is_bare
        {
            self.verdicts.broke(Assumption::StateKept { host });
        }
        if let Fault::Pause { span, .. }
        | Fault::Freeze { span, .. }
        | Fault::Suspend { span, .. }
        | Fault::StallHelper { span, .. }
        | Fault::HoldBack { span, .. }
        | Fault::Reflect { span, .. } = *fault
        {
            self.service.broken_until(at + span);
        }
        if let Fault::Order { host, group, order: order @ (Order::Ready | Order::Unready) } = *fault
        {
            self.readiness.told(host, group, order == Order::Ready);
        }
        match *fault {
            Fault::Kill { .. } | Fault::Crash { .. } => {
                // That somebody has ended is said by itself.
            }
            Fault::Order {
                order:
                    Order::Standby
                    | Order::Takeover
                    | Order::Leave
                    | Order::Move(_)
                    | Order::Ready
                    | Order::Unready,
                ..
            } => {
                let calm = self.is_calm(at);
                self.service.ordered(calm, at);
            }
            // A clock that is right within what is assumed disturbs nobody.
            Fault::ClockRate { .. } | Fault::Record { .. } => {}
            _ => self.service.disturbed(at),
        }
    }
}

/// Returns whether something means the same whichever numbers the members have in frames.
const fn is_about_machines(seen: &Seen) -> bool {
    matches!(
        seen,
        Seen::Service { .. }
            | Seen::StopInterrupted { .. }
            | Seen::Clock { .. }
            | Seen::Fault(_)
            | Seen::MeetingLost { .. }
    )
}

fn request(seen: &Seen) -> Option<(Request, u8, u32)> {
    match *seen {
        Seen::ResetAsked { asker, request, group, token, target, boot } => {
            Some((Request { asker, number: request, target, boot }, group, token))
        }
        _ => None,
    }
}
