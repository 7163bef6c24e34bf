//! Writes a family as a group.

use lifesign_core::time::Duration;
use lifesign_host::config::hazard::has_data;
use lifesign_host::config::routing::Candidates;

use super::family::Family;
use super::placement::Placement;
use super::resource::{Kind, Mode, Resource};
use super::value::{self, INFINITY};
use super::write::Cluster;
use crate::import::account::{OPEN, open, settled};
use crate::import::output::Output;
use crate::import::text::{Text, quoted};

impl<'c> Cluster<'c> {
    pub(super) fn write_family(
        &self,
        output: &mut Output,
        family: &Family,
        placement: &Placement,
        candidates: &mut Candidates,
    ) {
        let members = family.members.iter().map(|at| &self.resources[*at]);
        let mut members: Vec<_> =
            members.filter(|it| matches!(it.kind, Kind::Service | Kind::Address)).collect();
        members.sort_by_key(|it| it.mode != Mode::Promotable);
        if let Some(second) = members.get(1).filter(|it| it.mode == Mode::Promotable) {
            second
                .outer
                .leave("it is promoted together with another clone, and a group has one replica");
        }
        let text = output.from(&members[0].element.place());
        text.table("[[group]]");
        text.key("name", &quoted(&family.name));
        let services = self.write_addresses(text, &members, candidates);
        self.write_placement(text, family, placement);
        write_failure_window(text, &members);
        if !family.is_everywhere {
            self.write_guard(text, &services, members.iter().any(|it| it.kind == Kind::Address));
            text.key("moves", &placement.prefer.len().to_string());
        }
        placement.write_checks(text);
        for service in services {
            note_clone(service, placement.prefer.len());
            self.write_service(output.from(&service.element.place()), service);
        }
    }

    fn write_guard(&self, text: &mut Text, services: &[&Resource<'c>], has_address: bool) {
        let stops = services.iter().filter_map(|it| it.operation("stop"));
        if self.fencing.is_used() {
            text.key("guard", &quoted("fence"));
            let waits = |word| matches!(word, "block" | "fence").then_some(word == "block");
            let waiting = stops.filter(|it| it.get_if("on-fail", waits) == Some(true));
            if waiting.count() == 0 && !services.is_empty() {
                text.key("fence_if_stuck", "true");
            }
            return;
        }
        stops.for_each(|it| _ = it.get_if("on-fail", |word| (word == "block").then_some(())));
        let data = services.iter().find(|it| has_data(it.agent) || it.mode == Mode::Promotable);
        if services.is_empty() || (has_address && data.is_none() && !self.has_watchdog()) {
            return;
        }
        let plain = services.iter().filter(|it| it.mode != Mode::Promotable);
        let wait = plain.fold(Duration::ZERO, |sum, it| sum + self.timeout(it.operation("stop")));
        if wait > Duration::ZERO {
            text.remark(&format!(
                "{OPEN} nothing fences the nodes. So after a crash the group waits for the sum \
                 of its stop timeouts, {wait}. Shorten them, or add fence devices."
            ));
        }
        if let Some(data) = data.filter(|it| it.mode != Mode::Promotable && !self.has_watchdog()) {
            data.element.note(open(
                "These have data. If the nodes share its storage, a stop that hangs lets both \
                 write: add fence devices, a reservation or a watchdog. See shared-disks.md.",
            ));
        }
        text.key("guard", &quoted("stop"));
    }
}

/// Pacemaker counts failures for ever unless `failure-timeout` says otherwise.
fn write_failure_window(text: &mut Text, members: &[&Resource<'_>]) {
    let window = |it: &&Resource<'_>| {
        let own =
            it.meta.get_if("failure-timeout", value::duration).filter(|it| *it > Duration::ZERO);
        own.or_else(|| (it.threshold() < INFINITY).then_some(value::LONGEST))
    };
    let services = || members.iter().filter(|it| it.kind == Kind::Service);
    let Some(longest) = services().filter_map(window).max() else { return };
    text.key("failure_window", &value::written(longest));
    for other in services().filter(|it| window(it).is_some_and(|it| it < longest)) {
        other
            .element
            .note(settled("A group has one `failure_window`, which is longer than these had."));
    }
}

fn note_clone(it: &Resource<'_>, nodes: usize) {
    let most = it.meta.get_if("clone-max", |text| text.parse::<usize>().ok());
    if it.mode != Mode::Single && most.is_some_and(|most| most < nodes) {
        it.outer.note(open(
            "These run on all nodes of `prefer`, which are more than `clone-max`: remove some.",
        ));
    }
    if it.mode != Mode::Single {
        it.outer
            .note(settled("These also run on a node that is in standby mode or has no quorum."));
    }
}
