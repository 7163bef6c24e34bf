//! What the oracles are told of a file.

use lifesign_core::group::{Failback, Guard};
use lifesign_core::time::Duration;

use super::file::{GroupFile, Text, member_name};
use super::setup::Setup;
use crate::oracle::{FileTerms, GroupTerms, Members};

impl Text {
    pub(super) fn terms(&self, setup: &Setup) -> FileTerms {
        let settings = &self.loaded.settings;
        let votes_of = |server: u8| {
            let node = settings.nodes.iter().find(|node| node.name == member_name(server));
            node.map_or(0, |node| node.votes)
        };
        let (timing, groups) = (settings.timing, (0..).zip(&self.file.groups));
        FileTerms {
            members: Members {
                votes: (0..setup.servers()).map(votes_of).collect(),
                witnesses: self.file.witnesses.clone(),
            },
            heartbeat: timing.heartbeat.as_micros(),
            dead: timing.dead.as_micros(),
            longest_promise: timing.longest_promise.as_micros(),
            settling: (timing.settle + timing.dispute).as_micros(),
            offer: timing.offer.as_micros(),
            remote: self.file.groups.iter().flat_map(|group| group.remote.clone()).collect(),
            groups: groups.map(|(number, group)| self.terms_of(number, group, setup)).collect(),
        }
    }

    fn terms_of(&self, number: u8, group: &GroupFile, setup: &Setup) -> GroupTerms {
        let settings = &self.loaded.settings;
        let read = settings.group(&self.file.group_name(number));
        let read = read.map(|id| &settings.groups[id.index()]);
        let stop = read.filter(|read| read.guard == Guard::Stop).map(|read| {
            let lease = settings.lease(read, Duration::ZERO);
            lease.stop + lease.granularity + lease.overshoot
        });
        let is_present = |other: &u8| self.file.groups[usize::from(*other)].is_present();
        let present = |others: &[u8]| -> Vec<u8> {
            others.iter().copied().filter(|other| group.is_present() && is_present(other)).collect()
        };
        GroupTerms {
            is_same: !group.is_renamed && group.addresses == [number],
            has_first_name: !group.is_renamed && group.is_present(),
            guard: group.guard,
            promise: read.map_or(0, |read| read.promise.as_micros()),
            stop: stop.map_or(0, Duration::as_micros),
            start: setup.start_us * group.own_services().count() as u64,
            hold_off: match group.failback {
                Failback::Off => None,
                Failback::After(span) => Some(span.as_micros()),
            },
            requires_ready: read.is_some_and(|read| read.require_ready),
            with: present(group.with.as_slice()).pop(),
            apart: present(&group.apart),
            avoid: present(&group.avoid),
        }
    }
}
