//! Questions from a service address to its neighbours, which make them learn where it is.
//!
//! Up to `MAX_ASKED` neighbours are asked. An answer comes to the adapter's hardware address, so
//! it proves that the neighbour has learned. A neighbour that does not answer is asked again after
//! 1 and 3 seconds. The router and the hosts in `refresh` are *awaited*: they are asked until they
//! answer, with pauses that double up to 30 seconds.

use std::net::IpAddr;

use super::arp::{self, Mac};
use super::{Addresses, Slot, is_link_local, ndp};

/// Whom is asked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Asked {
    /// Its address.
    pub(crate) ip: IpAddr,
    /// Its hardware address, where it is known.
    pub(crate) mac: Option<Mac>,
}

/// A neighbour that has to learn where a virtual IP is, and has not answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Unlearned {
    /// The virtual IP.
    pub ip: IpAddr,
    /// The neighbour.
    pub neighbour: IpAddr,
    /// Whether it is in `refresh`; else it is the router.
    pub is_named: bool,
}

/// Tells which neighbours may still send to an earlier holder.
pub trait Learning {
    /// Returns the routers and hosts in `refresh` that have not answered to a virtual IP of `group`
    /// a second or more after the first question. Makes no system call.
    fn unlearned(&self, group: usize) -> Vec<Unlearned>;
}

impl Learning for Addresses {
    fn unlearned(&self, group: usize) -> Vec<Unlearned> {
        let slots = || self.slots.iter().filter(|slot| slot.group == group);
        let mut unlearned = Vec::new();
        for slot in slots() {
            let elsewhere = || slots().filter(|it| it.index() != slot.index()).flat_map(questions);
            for question in questions(slot).iter().filter(|it| it.is_missed() && it.is_overdue) {
                let neighbour = question.asked.ip;
                let is_named = slot.refresh.contains(&neighbour);
                // `refresh` does not say on which interface a link-local host is.
                let is_elsewhere = is_named
                    && is_link_local(neighbour)
                    && elsewhere().any(|it| it.asked.ip == neighbour && it.answer == Answer::Given);
                if !is_elsewhere {
                    unlearned.push(Unlearned { ip: slot.service.ip, neighbour, is_named });
                }
            }
        }
        unlearned
    }
}

/// Returns the questions from the address in a slot.
fn questions(slot: &Slot) -> &[Question] {
    slot.detection.questions().map_or(&[], |questions| &questions.asked)
}

/// Those who are asked, and whether each has answered.
#[derive(Debug)]
pub(super) struct Questions {
    /// The service address that asks.
    own: IpAddr,
    start_us: u64,
    asked: Vec<Question>,
    /// How many of [`COUNTS_US`] are done with.
    counts: usize,
    /// When those who are awaited are asked next; `None` once none was missed.
    repeat_us: Option<u64>,
    /// The pause after that.
    pause_us: u64,
    last_answer_us: Option<u64>,
}

/// The question to one neighbour.
#[derive(Debug)]
struct Question {
    asked: Asked,
    since_us: u64,
    answer: Answer,
    is_awaited: bool,
    /// Whether it was still open after [`FIRST_PAUSE_US`].
    is_overdue: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Answer {
    Missing,
    Given,
    /// The address is this machine's, which does not hear its own questions.
    Needless,
}

impl Question {
    const fn new(asked: Asked, since_us: u64) -> Self {
        Self { asked, since_us, answer: Answer::Missing, is_awaited: false, is_overdue: false }
    }

    fn is_missed(&self) -> bool {
        self.is_awaited && self.answer == Answer::Missing
    }

    fn send(&self, own: IpAddr, mac: Mac, mut send: impl FnMut(&[u8])) {
        match (own, self.asked.ip) {
            (IpAddr::V4(ip), IpAddr::V4(to)) => send(&arp::question(mac, ip, self.asked.mac, to)),
            (IpAddr::V6(ip), IpAddr::V6(to)) => send(&ndp::question(mac, ip, self.asked.mac, to)),
            _ => {}
        }
    }
}

/// How many neighbours know where an address is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Learned {
    /// Neighbours asked from the address.
    pub asked: usize,
    /// Those who answered to this machine.
    pub answered: usize,
    /// How long the last answer took, in microseconds; `None` where none came.
    pub last_answer_us: Option<u64>,
}

impl Questions {
    /// Returns the questions from `own` to `others`: the first [`MAX_ASKED`] of its family.
    pub(super) fn new(own: IpAddr, others: &[Asked], now_us: u64) -> Self {
        let mut questions = Self {
            own,
            start_us: now_us,
            asked: Vec::new(),
            counts: 0,
            repeat_us: Some(now_us.saturating_add(FIRST_PAUSE_US)),
            pause_us: 2 * FIRST_PAUSE_US,
            last_answer_us: None,
        };
        for other in others {
            if questions.asked.len() < MAX_ASKED && questions.lacks(other.ip) {
                questions.asked.push(Question::new(*other, now_us));
            }
        }
        questions
    }

    /// Whether `ip` can be asked, and is not.
    fn lacks(&self, ip: IpAddr) -> bool {
        let is_ours = ip.is_ipv4() == self.own.is_ipv4() && ip != self.own && !ip.is_multicast();
        is_ours && self.asked.iter().all(|it| it.asked.ip != ip)
    }

    /// Awaits `awaited` from here on, and no others. New ones are asked at once.
    pub(super) fn await_only(
        &mut self,
        awaited: impl Iterator<Item = IpAddr> + Clone,
        now_us: u64,
    ) {
        self.asked.retain(|it| match awaited.clone().any(|ip| ip == it.asked.ip) {
            // Who was silent as a mere neighbour starts anew.
            true => it.is_awaited || it.answer == Answer::Given || it.since_us == now_us,
            false => !it.is_awaited,
        });
        for ip in awaited {
            if self.lacks(ip) {
                self.asked.push(Question::new(Asked { ip, mac: None }, now_us));
                (self.repeat_us, self.pause_us) = (Some(now_us), FIRST_PAUSE_US);
            }
            if let Some(question) = self.asked.iter_mut().find(|it| it.asked.ip == ip) {
                question.is_awaited = true;
            }
        }
    }

    /// Awaits no answer from this machine's own addresses.
    pub(super) fn excuse(&mut self, mut is_own: impl FnMut(IpAddr) -> bool) {
        for question in self.asked.iter_mut().filter(|it| it.is_missed() && is_own(it.asked.ip)) {
            question.answer = Answer::Needless;
        }
    }

    /// Records an answer, and returns the counts if it was the last that was missing.
    pub(super) fn handle_answer(&mut self, neighbour: IpAddr, now_us: u64) -> Option<Learned> {
        let is_counting = self.count_due_us().is_some();
        let is_open =
            |it: &Question| it.answer == Answer::Missing && (is_counting || it.is_awaited);
        let question = self.asked.iter_mut().find(|it| it.asked.ip == neighbour && is_open(it))?;
        question.answer = Answer::Given;
        self.last_answer_us = Some(now_us.saturating_sub(question.since_us));
        if self.asked.iter().any(is_open) {
            return None;
        }
        self.counts = COUNTS_US.len();
        Some(self.learned())
    }

    /// Asks everybody for the first time.
    pub(super) fn send(&self, mac: Mac, mut send: impl FnMut(&[u8])) {
        self.asked.iter().for_each(|question| question.send(self.own, mac, &mut send));
    }

    /// Asks again who is awaited and silent, if that is due; returns whether it was.
    pub(super) fn repeat(&mut self, mac: Mac, now_us: u64, mut send: impl FnMut(&[u8])) -> bool {
        self.repeat_us = self.repeat_due_us();
        if self.repeat_us.is_none_or(|due| now_us < due) {
            return false;
        }
        for question in self.asked.iter_mut().filter(|it| it.is_missed()) {
            // It may be silent because it has another hardware address by now.
            question.asked.mac = None;
            question.is_overdue = now_us.saturating_sub(question.since_us) >= FIRST_PAUSE_US;
            question.send(self.own, mac, &mut send);
        }
        self.repeat_us = Some(now_us.saturating_add(self.pause_us));
        self.pause_us = (2 * self.pause_us).min(LONGEST_PAUSE_US);
        true
    }

    /// Returns the counts if they are due, and then asks again who is silent and not awaited.
    pub(super) fn count(
        &mut self,
        mac: Mac,
        now_us: u64,
        mut send: impl FnMut(&[u8]),
    ) -> Option<Learned> {
        self.count_due_us().filter(|due| *due <= now_us)?;
        let silent = || self.asked.iter().filter(|it| it.answer == Answer::Missing);
        self.counts = if silent().next().is_some() { self.counts + 1 } else { COUNTS_US.len() };
        if self.counts < COUNTS_US.len() {
            silent().filter(|it| !it.is_awaited).for_each(|it| it.send(self.own, mac, &mut send));
        }
        Some(self.learned())
    }

    /// Returns when [`repeat`](Self::repeat) or [`count`](Self::count) next has work.
    pub(super) fn due_us(&self) -> Option<u64> {
        self.repeat_due_us().into_iter().chain(self.count_due_us()).min()
    }

    fn repeat_due_us(&self) -> Option<u64> {
        self.repeat_us.filter(|_| self.asked.iter().any(Question::is_missed))
    }

    /// Returns when the answers are counted next; at once where nobody was asked.
    fn count_due_us(&self) -> Option<u64> {
        let after_us = *COUNTS_US.get(self.counts)?;
        Some(self.start_us.saturating_add(if self.asked.is_empty() { 0 } else { after_us }))
    }

    /// Returns the counts.
    fn learned(&self) -> Learned {
        let answered = self.asked.iter().filter(|it| it.answer == Answer::Given).count();
        Learned { asked: self.asked.len(), answered, last_answer_us: self.last_answer_us }
    }
}

/// How long after the first question the answers are counted. After the last time, only answers
/// that are awaited count.
const COUNTS_US: [u64; 3] = [1_000_000, 3_000_000, 4_000_000];
/// The first and the longest pause between two questions to a neighbour that is awaited.
const FIRST_PAUSE_US: u64 = 1_000_000;
const LONGEST_PAUSE_US: u64 = 30_000_000;
/// The most who are asked.
pub(crate) const MAX_ASKED: usize = 64;
