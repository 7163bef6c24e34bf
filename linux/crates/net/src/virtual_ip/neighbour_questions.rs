//! Questions from a service address to its neighbours, which make them learn where it is.
//!
//! Up to `MAX_ASKED` neighbours are asked. An answer comes to the adapter's hardware address, so
//! it proves that the neighbour has learned. A neighbour that does not answer is asked again after
//! 1 and 3 seconds.

use std::net::IpAddr;

use super::arp::{self, Mac};
use super::ndp;

/// Whom is asked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Asked {
    /// Its address.
    pub(crate) ip: IpAddr,
    /// Its hardware address, where it is known.
    pub(crate) mac: Option<Mac>,
}

/// Those who are asked, and whether each has answered.
#[derive(Debug)]
pub(super) struct Questions {
    /// The service address that asks.
    own: IpAddr,
    start_us: u64,
    asked: Vec<(Asked, bool)>,
    /// How often those who are silent have been asked.
    tries: usize,
    last_answer_us: Option<u64>,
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
        let mut asked: Vec<(Asked, bool)> = Vec::new();
        for other in others {
            let is_ours = other.ip.is_ipv4() == own.is_ipv4() && other.ip != own;
            let is_known = asked.iter().any(|(known, _)| known.ip == other.ip);
            if is_ours && !is_known && !other.ip.is_multicast() && asked.len() < MAX_ASKED {
                asked.push((*other, false));
            }
        }
        Self { own, start_us: now_us, asked, tries: 1, last_answer_us: None }
    }

    /// Records an answer, and returns the counts if it was the last that was missing.
    pub(super) fn handle_answer(&mut self, neighbour: IpAddr, now_us: u64) -> Option<Learned> {
        let (_, answered) = self.asked.iter_mut().find(|(asked, _)| asked.ip == neighbour)?;
        if !*answered {
            *answered = true;
            self.last_answer_us = Some(now_us.saturating_sub(self.start_us));
        }
        self.asked.iter().all(|(_, answered)| *answered).then(|| self.learned())
    }

    /// Returns whether those who have not answered are to be asked once more, and counts that.
    pub(super) fn repeat(&mut self) -> bool {
        let is_silent = self.asked.iter().any(|(_, answered)| !answered);
        let repeats = self.tries < TRIES && is_silent;
        self.tries += usize::from(repeats);
        repeats
    }

    /// Returns when the silent are asked again, or answers count no more; at once where nobody was
    /// asked.
    pub(super) fn due_us(&self) -> u64 {
        let after_us = if self.asked.is_empty() { None } else { question_us(self.tries) };
        self.start_us.saturating_add(after_us.unwrap_or(0))
    }

    /// Asks those who have not answered.
    pub(super) fn send(&self, mac: Mac, mut send: impl FnMut(&[u8])) {
        for (asked, _) in self.asked.iter().filter(|(_, has_answered)| !has_answered) {
            match (self.own, asked.ip) {
                (IpAddr::V4(ip), IpAddr::V4(to)) => send(&arp::question(mac, ip, asked.mac, to)),
                (IpAddr::V6(ip), IpAddr::V6(to)) => send(&ndp::question(mac, ip, asked.mac, to)),
                _ => {}
            }
        }
    }

    /// Returns the counts.
    pub(super) fn learned(&self) -> Learned {
        let answered = self.asked.iter().filter(|(_, answered)| *answered).count();
        Learned { asked: self.asked.len(), answered, last_answer_us: self.last_answer_us }
    }
}

/// Returns how long after the first question those who are silent are asked for the time `number`,
/// from 0; the last is when answers count no more.
const fn question_us(number: usize) -> Option<u64> {
    Some(match number {
        0 => 0,
        1 => 1_000_000,
        2 => 3_000_000,
        TRIES => 4_000_000,
        _ => return None,
    })
}

/// How often somebody is asked.
const TRIES: usize = 3;
/// The most who are asked.
pub(crate) const MAX_ASKED: usize = 64;
