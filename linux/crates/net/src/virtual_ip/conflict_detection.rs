//! Address conflict detection (RFC 5227) for one service address: probes, announcements, defence.
//!
//! There is no I/O here: the caller passes the time and a function that sends frames.
//!
//! - A *probe* asks three times within a window whether another machine has the address (RFC 5227
//!   section 2.1).
//! - *Announcements* follow a takeover at once and after 0.1, 1, 3 and 10 seconds, since the first
//!   ones may be lost in a switch that is still learning. Another announcement follows whenever
//!   another machine claims the address, at most once a second (RFC 5227 section 2.4).
//! - `Questions` from the address make neighbours learn where it is. For as long as those are
//!   repeated, announcements go on with them.
//! - Answers to a *rehearsal*, in which every node asks for the address, are no claims. Those of
//!   ARP look like answers to a probe, so they count once a probe has been sent.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use super::arp::{self, Mac};
use super::ndp;
use super::neighbour_questions::{Asked, Learned, Questions};

/// One address on its adapter.
#[derive(Debug)]
pub(crate) struct ConflictDetection {
    ip: IpAddr,
    is_held: bool,
    is_router: bool,
    /// When the lease ends, beyond which nothing is said in the name of the address.
    until_us: Option<u64>,
    announcements: Option<Schedule>,
    /// When an announcement is due besides those.
    once_us: Option<u64>,
    probe: Option<Schedule>,
    probe_window_us: u64,
    defended_us: Option<u64>,
    questions: Option<Questions>,
}

/// Frames that repeat: when it began and how many steps are done.
#[derive(Clone, Copy, Debug)]
struct Schedule {
    start_us: u64,
    done: usize,
}

/// What came of frames and time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// Another has the address, or probes for it as we do.
    Conflict(Mac),
    /// The window of a probe is over and nobody spoke up.
    Free,
    /// The questions are answered, or their time is over.
    Learned(Learned),
}

impl ConflictDetection {
    /// Returns the state of an address that is not held.
    pub(crate) const fn new(ip: IpAddr) -> Self {
        Self {
            ip,
            is_held: false,
            is_router: false,
            until_us: None,
            announcements: None,
            once_us: None,
            probe: None,
            probe_window_us: 0,
            defended_us: None,
            questions: None,
        }
    }

    /// Starts asking whether someone has the address, for `window_us`.
    pub(crate) fn probe(&mut self, window_us: u64, now_us: u64) {
        self.probe = Some(Schedule { start_us: now_us, done: 0 });
        self.probe_window_us = window_us;
    }

    /// Starts announcing the address and defending it.
    pub(crate) fn announce(&mut self, now_us: u64) {
        self.probe = None;
        self.is_held = true;
        self.announcements = Some(Schedule { start_us: now_us, done: 0 });
    }

    /// Has an address that is held announced one more time.
    pub(super) fn announce_once(&mut self, now_us: u64) {
        self.once_us = self.is_held.then_some(now_us);
    }

    /// Announces the address as that of a router from here on, or not.
    pub(crate) const fn speak_as_router(&mut self, is_router: bool) {
        self.is_router = is_router;
    }

    /// Lets the address be announced, defended and asked from until `until_us`.
    ///
    /// What enforces the lease may not see frames that this process writes itself. A process that
    /// wakes up late would claim the address once more, and draw traffic away from who has it by
    /// then.
    pub(crate) const fn speak_until(&mut self, until_us: u64) {
        self.until_us = Some(until_us);
    }

    /// Says nothing more.
    pub(crate) fn fall_silent(&mut self) {
        *self = Self::new(self.ip);
    }

    /// Ends a probe without an outcome.
    pub(crate) const fn stop_probing(&mut self) {
        self.probe = None;
    }

    /// Asks `others` from the address, if it is held: as many as [`Questions`] takes.
    pub(crate) fn ask(&mut self, others: &[Asked], mac: Mac, now_us: u64, send: impl FnMut(&[u8])) {
        // What fell silent as its lease ended is held no more, and has forgotten when that was.
        if !self.is_held || self.is_over(now_us) {
            return;
        }
        let questions = Questions::new(self.ip, others, now_us);
        questions.send(mac, send);
        self.questions = Some(questions);
    }

    /// Sends what is due from hardware address `mac`; `now_us` is read just before.
    pub(crate) fn handle_timeout(
        &mut self,
        mac: Mac,
        now_us: u64,
        mut send: impl FnMut(&[u8]),
    ) -> Option<Outcome> {
        if self.is_over(now_us) {
            self.fall_silent();
            return None;
        }
        let is_scheduled = self.announcement_due_us().is_some_and(|due| due <= now_us);
        if is_scheduled {
            step(&mut self.announcements, now_us, announcement_us);
        }
        if self.once_us.take().is_some() || is_scheduled {
            match self.ip {
                IpAddr::V4(ip) => {
                    arp::announcements(mac, ip).iter().for_each(|frame| send(frame));
                }
                IpAddr::V6(ip) => send(&ndp::announcement(mac, ip, self.is_router)),
            }
        }
        if self.probe_due_us().is_some_and(|due| due <= now_us) {
            if self.probe.is_some_and(|probe| probe.done == PROBES) {
                self.probe = None;
                return Some(Outcome::Free);
            }
            match self.ip {
                IpAddr::V4(ip) => send(&arp::probe(mac, ip)),
                IpAddr::V6(ip) => send(&ndp::probe(mac, ip)),
            }
            // Late probes are not made up for: the window is over when it is over.
            if let Some(probe) = &mut self.probe {
                probe.done += 1;
            }
        }
        let questions = self.questions.as_mut()?;
        if questions.repeat(mac, now_us, &mut send) && self.announcements.is_none() {
            self.once_us = Some(now_us);
        }
        questions.count(mac, now_us, send).map(Outcome::Learned)
    }

    /// Returns the questions since the takeover.
    pub(super) const fn questions(&self) -> Option<&Questions> {
        self.questions.as_ref()
    }

    /// Returns them to be changed.
    pub(super) const fn questions_mut(&mut self) -> Option<&mut Questions> {
        self.questions.as_mut()
    }

    /// Takes in a frame that came on the adapter; `is_own` knows this machine's hardware addresses.
    pub(crate) fn handle_frame(
        &mut self,
        bytes: &[u8],
        is_own: impl Fn(Mac) -> bool,
        now_us: u64,
    ) -> Option<Outcome> {
        let word = match self.ip {
            IpAddr::V4(ip) => read_arp(ip, bytes)?,
            IpAddr::V6(ip) => read_ndp(ip, bytes)?,
        };
        match word {
            Word::Answer(neighbour) => {
                let learned = self.questions.as_mut()?.handle_answer(neighbour, now_us)?;
                Some(Outcome::Learned(learned))
            }
            Word::ProbeReply(mac) if self.is_held || is_own(mac) => None,
            Word::ProbeReply(mac) => {
                self.probe.take_if(|probe| probe.done > 0).map(|_| Outcome::Conflict(mac))
            }
            Word::Claim(mac) | Word::Probe(mac) if is_own(mac) => None,
            // Whoever has it by then may be a member that has taken it over.
            Word::Claim(_) | Word::Probe(_) if self.is_over(now_us) => None,
            Word::Claim(mac) if self.is_held => {
                if self.defended_us.is_some_and(|last| now_us < last + DEFENCE_US) {
                    return None;
                }
                self.defended_us = Some(now_us);
                self.announcements = Some(Schedule { start_us: now_us, done: 0 });
                Some(Outcome::Conflict(mac))
            }
            Word::Claim(mac) | Word::Probe(mac) => {
                self.probe.take().map(|_| Outcome::Conflict(mac))
            }
        }
    }

    /// Whether a probe is under way.
    pub(crate) const fn is_probing(&self) -> bool {
        self.probe.is_some()
    }

    /// Whether a probe has begun, and has sent nothing yet.
    pub(super) fn is_about_to_probe(&self) -> bool {
        self.probe.is_some_and(|probe| probe.done == 0)
    }

    /// Returns when [`handle_timeout`](Self::handle_timeout) next has work.
    pub(crate) fn poll_timeout(&self) -> Option<u64> {
        let questions = self.questions.as_ref().and_then(Questions::due_us);
        [self.announcement_due_us(), self.once_us, self.probe_due_us(), questions]
            .into_iter()
            .flatten()
            .min()
    }

    /// Returns whether time means nothing to it, as on a standby.
    pub(super) fn is_at_rest(&self) -> bool {
        self.until_us.is_none() && self.questions.is_none() && self.poll_timeout().is_none()
    }

    /// Whether the lease has ended.
    fn is_over(&self, now_us: u64) -> bool {
        self.until_us.is_some_and(|until_us| until_us <= now_us)
    }

    /// Returns when the next announcement is due.
    fn announcement_due_us(&self) -> Option<u64> {
        let schedule = self.announcements?;
        Some(schedule.start_us.saturating_add(announcement_us(schedule.done)?))
    }

    /// Returns when the next probe, or the end of the window, is due.
    fn probe_due_us(&self) -> Option<u64> {
        let probe = self.probe?;
        let part = u64::try_from(probe.done).unwrap_or(0);
        Some(probe.start_us.saturating_add(self.probe_window_us * part / PROBES as u64))
    }
}

/// What a frame says about an address.
enum Word {
    /// It is at this hardware address.
    Claim(Mac),
    /// Someone asks whether it is free.
    Probe(Mac),
    /// It is at this hardware address, in reply to an ARP probe.
    ProbeReply(Mac),
    /// A neighbour answers a question from it.
    Answer(IpAddr),
}

/// Returns the addresses about which a frame may say something.
pub(crate) fn subjects(bytes: &[u8]) -> [Option<IpAddr>; 2] {
    let arp = arp::read(bytes).map(|heard| [heard.sender, heard.target].map(IpAddr::from));
    let ndp = || {
        let heard = ndp::read(bytes)?;
        Some([heard.target, heard.destination].map(IpAddr::from))
    };
    arp.or_else(ndp).map_or([None; 2], |both| both.map(Some))
}

/// Returns whether a frame is of the kind that answers a rehearsal.
pub(super) fn answers_rehearsal(bytes: &[u8]) -> bool {
    arp::read(bytes).is_some_and(|heard| heard.is_probe_reply())
        || ndp::read(bytes).is_some_and(|heard| heard.is_solicited)
}

/// Reads what a frame of ARP says about `ip`.
fn read_arp(ip: Ipv4Addr, bytes: &[u8]) -> Option<Word> {
    let heard = arp::read(bytes)?;
    if heard.sender == ip && heard.is_probe_reply() {
        Some(Word::ProbeReply(heard.mac))
    } else if heard.sender == ip {
        Some(Word::Claim(heard.mac))
    } else if heard.target != ip {
        None
    } else {
        // Probes say nothing: switches that track devices send them as well.
        heard.is_answer.then(|| Word::Answer(heard.sender.into()))
    }
}

/// Reads what a frame of neighbour discovery says about `ip`.
fn read_ndp(ip: Ipv6Addr, bytes: &[u8]) -> Option<Word> {
    let heard = ndp::read(bytes)?;
    if heard.is_advertisement && heard.target == ip {
        (!heard.is_solicited).then_some(Word::Claim(heard.mac))
    } else if heard.is_advertisement && heard.destination == ip {
        Some(Word::Answer(heard.target.into()))
    } else if heard.source.is_unspecified() && heard.target == ip {
        Some(Word::Probe(heard.mac))
    } else {
        None
    }
}

/// Counts a step, and those whose time has passed meanwhile, so that none is sent in a burst.
fn step(schedule: &mut Option<Schedule>, now_us: u64, after_us: impl Fn(usize) -> Option<u64>) {
    if let Some(current) = schedule {
        let elapsed_us = now_us.saturating_sub(current.start_us);
        current.done += 1;
        while after_us(current.done).is_some_and(|due| due <= elapsed_us) {
            current.done += 1;
        }
        if after_us(current.done).is_none() {
            *schedule = None;
        }
    }
}

/// Returns how long after the takeover announcement number `number` is due.
pub const fn announcement_us(number: usize) -> Option<u64> {
    Some(match number {
        0 => 0,
        1 => 100_000,
        2 => 1_000_000,
        3 => 3_000_000,
        4 => 10_000_000,
        _ => return None,
    })
}

/// How many probes a window has (RFC 5227's `PROBE_NUM`).
const PROBES: usize = 3;
/// The least time between two defences; RFC 5227's ten seconds suit hosts that may give up.
const DEFENCE_US: u64 = 1_000_000;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::virtual_ip::neighbour_questions::MAX_ASKED;

    const OWN: Mac = [2, 0, 0, 0, 0, 1];
    const FOREIGN: Mac = [2, 0, 0, 0, 0, 2];

    fn addresses() -> [IpAddr; 2] {
        [[10, 77, 0, 100].into(), "fd00::100".parse().unwrap()]
    }

    fn claim(ip: IpAddr, mac: Mac) -> Vec<u8> {
        match ip {
            IpAddr::V4(ip) => arp::announcements(mac, ip)[1].to_vec(),
            IpAddr::V6(ip) => ndp::announcement(mac, ip, false),
        }
    }

    fn is_own(mac: Mac) -> bool {
        mac == OWN
    }

    /// Returns somebody in the network of `ip`.
    fn neighbour_of(ip: IpAddr) -> Asked {
        let ip = if ip.is_ipv4() { [10, 77, 0, 9].into() } else { "fd00::9".parse().unwrap() };
        Asked { ip, mac: Some(FOREIGN) }
    }

    /// Runs timeouts until none is left and returns when frames went out, and what came of it.
    fn run(detection: &mut ConflictDetection) -> (Vec<u64>, Vec<Outcome>) {
        let (mut sent, mut outcomes) = (Vec::new(), Vec::new());
        for _ in 0..100 {
            let Some(due) = detection.poll_timeout() else {
                return (sent, outcomes);
            };
            outcomes.extend(detection.handle_timeout(OWN, due, |_| sent.push(due)));
        }
        panic!("never ends");
    }

    #[test]
    fn announcements_follow_the_schedule() {
        let mut detection = ConflictDetection::new(addresses()[1]);
        detection.announce(50);
        let expected = [50, 100_050, 1_000_050, 3_000_050, 10_000_050];
        assert_eq!(run(&mut detection), (expected.to_vec(), vec![]));
        let mut detection = ConflictDetection::new(addresses()[0]);
        detection.announce(0);
        assert_eq!(run(&mut detection).0.len(), 10, "both forms each time");
    }

    #[test]
    fn nothing_is_said_once_the_lease_has_ended_even_in_defence() {
        for ip in addresses() {
            let mut detection = ConflictDetection::new(ip);
            detection.announce(0);
            detection.speak_until(200_000);
            let mut sent = 0;
            detection.handle_timeout(OWN, 100_000, |_| sent += 1);
            assert!(sent > 0, "before the end");
            let conflict = detection.handle_frame(&claim(ip, FOREIGN), is_own, 300_000);
            assert_eq!(conflict, None, "a member may have taken it over");
            let unsaid = |_: &[u8]| panic!("said after the end");
            detection.ask(&[neighbour_of(ip)], OWN, 300_000, unsaid);
            assert_eq!(detection.handle_timeout(OWN, 300_000, unsaid), None);
            assert_eq!(detection.poll_timeout(), None);
        }
    }

    #[test]
    fn who_was_too_late_to_announce_asks_nobody_either() {
        for ip in addresses() {
            let mut detection = ConflictDetection::new(ip);
            detection.announce(0);
            detection.speak_until(200_000);
            let unsaid = |_: &[u8]| panic!("said after the end");
            assert_eq!(detection.handle_timeout(OWN, 300_000, unsaid), None);
            detection.ask(&[neighbour_of(ip)], OWN, 300_010, unsaid);
            assert_eq!(detection.poll_timeout(), None);
        }
    }

    #[test]
    fn late_announcements_are_not_made_up_for() {
        let mut detection = ConflictDetection::new(addresses()[1]);
        detection.announce(0);
        let mut sent = 0;
        detection.handle_timeout(OWN, 5_000_000, |_| sent += 1);
        assert_eq!((sent, detection.poll_timeout()), (1, Some(10_000_000)));
    }

    #[test]
    fn a_probe_that_nobody_answers_ends_free_after_its_window() {
        for ip in addresses() {
            let mut detection = ConflictDetection::new(ip);
            detection.probe(300, 1000);
            let (sent, outcomes) = run(&mut detection);
            assert_eq!((sent, outcomes), (vec![1000, 1100, 1200], vec![Outcome::Free]));
        }
    }

    #[test]
    fn a_probe_ends_with_the_first_who_has_the_address_and_goes_on_when_a_switch_asks() {
        for ip in addresses() {
            let mut detection = ConflictDetection::new(ip);
            detection.probe(300, 0);
            if let IpAddr::V4(ip) = ip {
                let probe = arp::probe(FOREIGN, ip);
                assert_eq!(detection.handle_frame(&probe, is_own, 5), None);
                assert!(detection.is_probing());
            }
            let outcome = detection.handle_frame(&claim(ip, FOREIGN), is_own, 10);
            assert_eq!(outcome, Some(Outcome::Conflict(FOREIGN)));
            assert_eq!(detection.poll_timeout(), None);
        }
    }

    #[test]
    fn a_foreign_claim_is_answered_once_a_second() {
        for ip in addresses() {
            let mut detection = ConflictDetection::new(ip);
            detection.announce(0);
            run(&mut detection);
            let frame = claim(ip, FOREIGN);
            let at = |detection: &mut ConflictDetection, now| {
                detection.handle_frame(&frame, is_own, now)
            };
            assert_eq!(at(&mut detection, 20_000_000), Some(Outcome::Conflict(FOREIGN)));
            assert_eq!(detection.poll_timeout(), Some(20_000_000));
            assert_eq!(at(&mut detection, 20_999_999), None);
            assert_eq!(at(&mut detection, 21_000_000), Some(Outcome::Conflict(FOREIGN)));
        }
    }

    #[test]
    fn an_answer_to_a_rehearsal_is_no_claim() {
        for ip in addresses() {
            let answer = match ip {
                IpAddr::V4(ip) => arp::answer(FOREIGN, ip, OWN, Ipv4Addr::UNSPECIFIED).to_vec(),
                IpAddr::V6(ip) => ndp::answer(FOREIGN, ip, OWN, "fe80::7".parse().unwrap()),
            };
            assert!(answers_rehearsal(&answer) && !answers_rehearsal(&claim(ip, FOREIGN)));
            let mut detection = ConflictDetection::new(ip);
            detection.announce(0);
            run(&mut detection);
            assert_eq!(detection.handle_frame(&answer, is_own, 20_000_000), None);
            assert_eq!(detection.poll_timeout(), None, "no defence");
        }
    }

    #[test]
    fn own_claims_and_claims_on_what_is_not_held_are_none_of_its_business() {
        for ip in addresses() {
            let mut detection = ConflictDetection::new(ip);
            assert_eq!(detection.handle_frame(&claim(ip, FOREIGN), is_own, 0), None);
            detection.announce(0);
            assert_eq!(detection.handle_frame(&claim(ip, OWN), is_own, 0), None);
            let other =
                if ip.is_ipv4() { [10, 77, 0, 9].into() } else { "fd00::9".parse().unwrap() };
            assert_eq!(detection.handle_frame(&claim(other, FOREIGN), is_own, 0), None);
            detection.fall_silent();
            assert_eq!(detection.handle_frame(&claim(ip, FOREIGN), is_own, 0), None);
            assert_eq!(detection.poll_timeout(), None);
        }
    }

    #[test]
    fn answers_of_neighbours_are_counted_once_each() {
        let [ip, _] = addresses();
        let neighbour = |n: u8| Asked { ip: [10, 77, 0, n].into(), mac: Some([n; 6]) };
        let known: Vec<_> = (1..=2).map(neighbour).chain([neighbour(100)]).collect();
        let mut detection = ConflictDetection::new(ip);
        detection.announce(0);
        let mut sent = 0;
        detection.ask(&known, OWN, 1000, |_| sent += 1);
        assert_eq!(sent, 2, "not itself");
        let answer = |n: u8| {
            let mut frame =
                arp::question([n; 6], [10, 77, 0, n].into(), Some(OWN), [10, 77, 0, 100].into());
            frame[21] = 2;
            frame
        };
        assert_eq!(detection.handle_frame(&answer(1), is_own, 1300), None);
        assert_eq!(detection.handle_frame(&answer(1), is_own, 1400), None);
        assert_eq!(detection.handle_frame(&answer(7), is_own, 1400), None, "was not asked");
        let learned = Learned { asked: 2, answered: 2, last_answer_us: Some(500) };
        let outcome = detection.handle_frame(&answer(2), is_own, 1500);
        assert_eq!(outcome, Some(Outcome::Learned(learned)));
    }

    #[test]
    fn who_is_silent_is_asked_three_times_and_only_so_many_are() {
        let [_, ip] = addresses();
        let known: Vec<_> = (1..=80)
            .map(|n| Asked { ip: format!("fd00::{n}").parse().unwrap(), mac: None })
            .collect();
        let mut detection = ConflictDetection::new(ip);
        detection.announce(0);
        run(&mut detection);
        let mut asked = 0;
        detection.ask(&known, OWN, 0, |_| asked += 1);
        assert_eq!(asked, MAX_ASKED);
        let answer = ndp::question(FOREIGN, "fd00::1".parse().unwrap(), Some(OWN), {
            let IpAddr::V6(ip) = ip else { panic!() };
            ip
        });
        let unanswered = Learned { asked: MAX_ASKED, answered: 0, last_answer_us: None };
        assert_eq!(detection.handle_frame(&answer, is_own, 5), None, "a question is no answer");
        let (sent, outcomes) = run(&mut detection);
        let again = |ms: u64| [ms * 1000; MAX_ASKED];
        assert_eq!(sent, [again(1000), again(3000)].concat());
        assert_eq!(outcomes, [Outcome::Learned(unanswered); 3]);
        detection.ask(&[], OWN, 5, |_| ());
        assert_eq!(run(&mut detection).1, [Outcome::Learned(Learned::default())]);
    }

    #[test]
    fn who_has_answered_is_left_alone() {
        let [ip, _] = addresses();
        let mut detection = ConflictDetection::new(ip);
        detection.announce(0);
        run(&mut detection);
        let others = [7, 8, 7].map(|n: u8| Asked { ip: [10, 77, 0, n].into(), mac: None });
        detection.ask(&others, OWN, 0, |_| ());
        let mut answer =
            arp::question([7; 6], [10, 77, 0, 7].into(), Some(OWN), [10, 77, 0, 100].into());
        answer[21] = 2;
        assert_eq!(detection.handle_frame(&answer, is_own, 300), None);
        let (sent, outcomes) = run(&mut detection);
        assert_eq!(sent, [1_000_000, 3_000_000], "the other one");
        let learned = Learned { asked: 2, answered: 1, last_answer_us: Some(300) };
        assert_eq!(outcomes, [Outcome::Learned(learned); 3]);
    }

    #[test]
    fn who_is_awaited_is_asked_ever_more_seldom_until_it_answers() {
        for ip in addresses() {
            let (mut detection, router) = (ConflictDetection::new(ip), neighbour_of(ip));
            detection.announce(0);
            detection.ask(&[router], OWN, 0, |frame| assert_eq!(frame[..6], FOREIGN));
            detection.questions_mut().unwrap().await_only([router.ip].into_iter(), 0);
            let (mut asked, mut announced, mut outcomes) = (Vec::new(), Vec::new(), Vec::new());
            while let Some(due) = detection.poll_timeout().filter(|due| *due < 100_000_000) {
                outcomes.extend(detection.handle_timeout(OWN, due, |frame| {
                    assert_eq!(frame[0] & 1, 1, "to everybody");
                    asked.extend(
                        subjects(frame).contains(&Some(router.ip)).then_some(due / 1_000_000),
                    );
                    announced.extend((frame == claim(ip, OWN)).then_some(due / 1_000_000));
                }));
            }
            assert_eq!(asked, [1, 3, 7, 15, 31, 61, 91]);
            assert_eq!(announced, [0, 0, 1, 3, 10, 15, 31, 61, 91]);
            assert_eq!(outcomes.len(), 3);
            let answer = match (router.ip, ip) {
                (IpAddr::V4(from), IpAddr::V4(to)) => arp::answer(FOREIGN, from, OWN, to).to_vec(),
                (IpAddr::V6(from), IpAddr::V6(to)) => ndp::answer(FOREIGN, from, OWN, to),
                _ => panic!("two families"),
            };
            let learned = Learned { asked: 1, answered: 1, last_answer_us: Some(92_000_000) };
            for outcome in [Some(Outcome::Learned(learned)), None] {
                assert_eq!(detection.handle_frame(&answer, is_own, 92_000_000), outcome);
            }
            assert_eq!(detection.poll_timeout(), None);
        }
    }
}
