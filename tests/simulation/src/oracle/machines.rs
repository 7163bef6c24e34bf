//! One holder and growing tokens, judged by the machines alone. This takes over from the book in
//! stories in which machines are renamed and copied.

use lifesign_core::group::{Reason, Role};

use super::{Assumption, Oracle, Rule, Wrong};
use crate::seen::Seen;
use crate::world::{GROUPS, MEMBERS, Micros};

/// What was seen of each group.
#[derive(Clone, Debug, Default)]
pub(super) struct Machines([Group; GROUPS]);

#[derive(Clone, Copy, Debug, Default)]
struct Group {
    /// Until when each server answers for it.
    answers: [Micros; MEMBERS],
    /// Whether two have answered when one was last seen to.
    is_doubled: bool,
    /// The largest token of a start.
    token: u32,
}

impl Machines {
    pub(super) const fn token(&self, group: u8) -> u32 {
        self.0[group as usize].token
    }
}

impl Oracle {
    pub(super) fn see_machines(&mut self, at: Micros, seen: &Seen) {
        match *seen {
            Seen::Answers { host, group, until, .. } => self.answers(host, group, until, at),
            Seen::Silent { host, group } => self.answers(host, group, 0, at),
            Seen::Role { host, group, role, reason } => {
                self.service.has_failed |=
                    matches!(reason, Reason::StartFailed | Reason::Failed | Reason::StopFailed);
                if let Role::Starting(token) = role {
                    self.starts(host, group, token.0, at);
                }
            }
            _ => {}
        }
    }

    fn answers(&mut self, host: u8, number: u8, until: Micros, at: Micros) {
        let group = &mut self.machines.0[usize::from(number)];
        group.answers[usize::from(host)] = until;
        let mut others = (0..).zip(group.answers).filter(|(other, _)| *other != host && until > at);
        let other = others.find(|(_, until)| *until > at).map(|(other, _)| other);
        let was_doubled = std::mem::replace(&mut group.is_doubled, other.is_some());
        if let Some(other) = other.filter(|_| !was_doubled && self.terms.has_mixed_names) {
            let what = format!("{host} and {other} both answer for address {number}");
            self.blame(Rule::OneHolder, at, (Some(host), Some(number)), what);
        }
    }

    fn starts(&mut self, host: u8, group: u8, token: u32, at: Micros) {
        let largest = &mut self.machines.0[usize::from(group)].token;
        let before = std::mem::replace(largest, token.max(*largest));
        if token <= before && self.terms.has_mixed_names && !self.renamed.contains(&group) {
            let what = format!("{host} starts group {group} under token {token} after {before}");
            let (rule, about) = (Rule::TokensGrow, Some(host));
            let wrong = Wrong { rule, at, host: about, group: Some(group), what, beyond: None };
            self.verdicts.blame(wrong, |broken| {
                matches!(broken, Assumption::StateKept { .. })
                    || broken == Assumption::ClocksGoOn { host }
            });
        }
    }
}
