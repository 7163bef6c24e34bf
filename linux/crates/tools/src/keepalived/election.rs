//! Priorities, weights and preemption as `prefer` and `failback`.
//!
//! keepalived moves an instance to a node that preempts and has a higher priority at the moment.
//! lifesign moves a group to a node that has lost less weight, and among equals to an earlier one
//! of `prefer` if `failback` is on. Both rules are played for each pair of servers, so that
//! `failback` is chosen by its effect and whatever differs is named.

use core::cmp::Reverse;

use lifesign_core::time::Duration;
use lifesign_host::config::written_span;

use super::check::Check;
use super::groups::Part;
use crate::import::account::{Account, GUESS, OPEN, open, settled};
use crate::import::text::{Text, listed, quoted};

/// A server that can hold a group.
#[derive(Debug)]
pub(super) struct Candidate<'c, 'n, 'f> {
    pub(super) name: &'c str,
    pub(super) part: &'c Part<'n, 'f>,
    /// Whether `part` is from its own file, and not only taken to be like another server's.
    pub(super) is_known: bool,
}

/// A candidate while some of its health checks fail.
struct Standing<'c, 'n, 'f> {
    candidate: &'c Candidate<'c, 'n, 'f>,
    /// Its place in `prefer`.
    rank: usize,
    priority: i32,
    failed: Vec<&'n Check<'f>>,
}

impl Candidate<'_, '_, '_> {
    /// Returns its priority. An unknown one is guessed to be just beside that of the file.
    fn priority(&self, failed: &[&Check<'_>]) -> i32 {
        let lead = self.part.lead;
        let guess = if lead.is_master || lead.priority > 100 { -1 } else { 1 };
        i32::from(self.part.priority(lead, failed)) + if self.is_known { 0 } else { guess }
    }
}

impl Standing<'_, '_, '_> {
    fn lost_weight(&self) -> u64 {
        self.failed.iter().map(|check| check.weight.unsigned_abs()).sum()
    }

    /// Returns whether keepalived takes the group from `holder` to it.
    fn preempts(&self, holder: &Self) -> bool {
        self.candidate.part.lead.preempts && self.priority > holder.priority
    }

    /// Returns whether lifesign does.
    fn takes(&self, holder: &Self, has_failback: bool) -> bool {
        let (own, other) = (self.lost_weight(), holder.lost_weight());
        own < other || (own == other && has_failback && self.rank < holder.rank)
    }

    fn sentence(&self) -> String {
        let places: Vec<String> = self.failed.iter().map(|it| it.place.to_string()).collect();
        match places.as_slice() {
            [] => format!("{} (healthy)", self.candidate.name),
            _ => format!("{} (failing {})", self.candidate.name, places.join(" and ")),
        }
    }
}

/// Writes `prefer`, `failback` and `hold_off`.
pub(super) fn write(text: &mut Text, candidates: &[Candidate<'_, '_, '_>], account: &mut Account) {
    let mut ranked: Vec<&Candidate<'_, '_, '_>> = candidates.iter().collect();
    ranked.sort_by_key(|it| Reverse((it.priority(&[]), it.is_known && it.part.lead.is_master)));
    if candidates.iter().any(|it| !it.is_known) {
        text.remark(&format!(
            "{OPEN} {GUESS} put the best node first. The priorities of the others are in their \
             files, which `lifesign import` takes as well."
        ));
    }
    let weighted = candidates.iter().filter(|it| !it.is_known).flat_map(|it| it.part.checks());
    for check in weighted.filter(|check| check.weight != 0) {
        let remark = "Here any `weight` counts before `prefer`. keepalived moves the virtual IPs \
                      only if it exceeds the difference of the priorities, which the files of all \
                      nodes would show.";
        account.note(check.place, "weight", open(remark));
    }
    text.key("prefer", &listed(&ranked.iter().map(|it| it.name).collect::<Vec<_>>()));
    let standings = standings(&ranked);
    let pairs = || {
        let all = standings.iter().flat_map(|one| standings.iter().map(move |other| (one, other)));
        all.filter(|(one, other)| one.rank != other.rank)
    };
    let differing = |has_failback| {
        pairs().filter(move |(one, holder)| one.preempts(holder) != one.takes(holder, has_failback))
    };
    // What happens while all is healthy counts most.
    let count = |has_failback| {
        let healthy = differing(has_failback).filter(|(a, b)| a.failed.len() + b.failed.len() == 0);
        (healthy.count(), differing(has_failback).count())
    };
    let has_failback = count(true) < count(false);
    if let Some((one, holder)) =
        differing(has_failback).min_by_key(|(a, b)| a.failed.len() + b.failed.len())
    {
        let (does, lifesign) =
            if one.preempts(holder) { ("moves", "does not") } else { ("does not move", "does") };
        text.remark(&format!(
            "{OPEN} {}: keepalived {does} the virtual IPs from {} to {}, and lifesign {lifesign}. \
             Here the group goes where the least `weight` is lost, however little that is; \
             `prefer` and `failback` only decide among equals.",
            one.candidate.part.lead.place,
            holder.sentence(),
            one.sentence()
        ));
    }
    text.key("failback", &quoted(if has_failback { "on" } else { "off" }));
    write_delay(text, &ranked, has_failback, account);
    note_other_orders(&ranked, account);
}

/// Returns each candidate with no, each single and all of its weighted health checks failed.
fn standings<'c, 'n, 'f>(ranked: &[&'c Candidate<'c, 'n, 'f>]) -> Vec<Standing<'c, 'n, 'f>> {
    let mut all = Vec::new();
    for (rank, candidate) in ranked.iter().copied().enumerate() {
        let mut weighted = candidate.part.checks();
        weighted.retain(|check| check.weight != 0);
        weighted.truncate(16);
        let single: Vec<Vec<_>> = weighted.iter().map(|check| vec![*check]).collect();
        for failed in [Vec::new(), weighted].into_iter().chain(single) {
            all.push(Standing { candidate, rank, priority: candidate.priority(&failed), failed });
        }
    }
    all
}

/// Writes how long the best server waits before it takes the group back.
fn write_delay(
    text: &mut Text,
    ranked: &[&Candidate<'_, '_, '_>],
    has_failback: bool,
    account: &mut Account,
) {
    let shortest = Duration::from_millis(1000);
    let best = ranked.first().and_then(|it| it.part.lead.delay);
    let delay = best.map_or(shortest, |(_, delay)| delay.max(shortest));
    text.key("hold_off", &quoted(&written_span(delay)));
    let delays = ranked.iter().flat_map(|it| &it.part.instances).filter_map(|it| it.delay);
    for (place, _) in delays.filter(|it| it.1.max(shortest) != delay || !has_failback) {
        let remark = "A group has one `hold_off`, that of its best node, and only for failback.";
        account.note(place, "preempt_delay", settled(remark));
    }
}

/// Remarks on instances of a sync group that would rank the servers otherwise than its first.
fn note_other_orders(ranked: &[&Candidate<'_, '_, '_>], account: &mut Account) {
    for (at, better) in ranked.iter().enumerate().filter(|(_, it)| it.is_known) {
        for worse in ranked[at..].iter().filter(|it| it.is_known) {
            for (one, other) in better.part.instances.iter().zip(&worse.part.instances) {
                let is_other = better.part.priority(one, &[]) < worse.part.priority(other, &[]);
                if is_other || one.preempts != better.part.lead.preempts {
                    let remark = "The priority and preemption of this instance disagree with those \
                                  of the first in its sync group, which count here.";
                    account.note(one.place, one.name, open(remark));
                }
            }
        }
    }
}
