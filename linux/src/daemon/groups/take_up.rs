//! Changed settings of groups that run: what is up is not touched, and does not notice.
//!
//! Limits, monitors and stop commands count from the next time they are used. Where a service is to
//! be started in another way, another program may be meant. Then what runs is watched and stopped
//! as it was started, and the next start is the first by the new settings.

use lifesign_core::group::GroupId;
use lifesign_core::time::{Duration, Instant};
use lifesign_node::lifecycle::Progress;

use super::history::History;
use super::services::ServiceState;
use super::{Group, Groups, budget, probes};
use crate::daemon::node::Node;
use crate::net::address::ServiceAddress;
use crate::process::agent::Action;
use crate::settings::{self, Service, Settings};

impl Groups {
    /// Goes on with the settings that `node` has by now in place of those `before`, and returns
    /// whether every address has gone that had to.
    pub(in crate::daemon) fn take_up(
        &mut self,
        before: &Settings,
        node: &mut Node,
        now: Instant,
    ) -> bool {
        self.take_up_services(before, node, now);
        let known = before.groups.iter().zip(&node.settings.groups);
        let moved = GroupId::all().zip(known);
        let moved = moved.filter(|(_, (old, new))| old.addresses != new.addresses);
        let moved: Vec<GroupId> = moved.map(|(id, _)| id).collect();
        if moved.is_empty() {
            return true;
        }
        let all = node.settings.groups.iter().flat_map(|group| group.addresses.clone());
        self.supervisor.set_addresses(all.collect());
        let addresses = |settings: &Settings, id: GroupId| {
            settings.groups.get(id.index()).map(|group| group.addresses.clone()).unwrap_or_default()
        };
        // An address that goes to another group leaves its own first.
        let mut has_gone = true;
        for id in &moved {
            let (mut kept, new) = (addresses(before, *id), addresses(&node.settings, *id));
            let count = kept.len();
            kept.retain(|address| new.contains(address));
            if kept.len() < count {
                has_gone &= self.change_addresses(*id, &kept, node);
            }
        }
        for id in moved {
            let services = addresses(&node.settings, id);
            self.change_addresses(id, &services, node);
            // Addresses that have moved are taken again, and the others stay as they are.
            self.recover(id, node, now);
        }
        self.look_at_adapters(node);
        has_gone
    }

    fn change_addresses(
        &mut self,
        id: GroupId,
        services: &[ServiceAddress],
        node: &mut Node,
    ) -> bool {
        let result = self.addresses.change(id.index(), services);
        if let Err(error) = &result {
            let name = node.group_name(id.index());
            node.alert(format!("{name}: {error}; restart lifesign on this server"));
        }
        result.is_ok()
    }

    fn take_up_services(&mut self, before: &Settings, node: &Node, now: Instant) {
        let known = before.groups.iter().zip(&node.settings.groups);
        for (id, (old, new)) in GroupId::all().zip(known).filter(|(_, (old, new))| old != new) {
            let Some(group) = self.all.get_mut(id.index()) else { continue };
            if old.name != new.name {
                self.supervisor.set_name(id, new);
                group.history = History::default();
            }
            let was_stopped_by = group.stopped_by(&old.services);
            group.take_up(old, new, now);
            let is_stopped_by = group.stopped_by(&new.services);
            if was_stopped_by != is_stopped_by {
                self.supervisor.set_services(id, is_stopped_by.iter());
            }
            if old.callers.refresh != new.callers.refresh {
                // The group is there, as it has a number.
                let _known = self.addresses.refresh(id.index(), &new.callers.refresh);
            }
        }
    }
}

impl Group {
    fn take_up(&mut self, old: &settings::Group, new: &settings::Group, now: Instant) {
        let earlier = |new: &Service| old.services.iter().position(|old| old.name == new.name);
        let restarts = new.services.iter().map(|service| (service.restarts, earlier(service)));
        self.failures.set_limits(budget(new), restarts);
        let is_up = self.lifecycle.is_up();
        self.lifecycle.set_services(&probes(new), new.promotable().is_some());
        if !is_up {
            self.services = new.services.iter().map(|_| ServiceState::default()).collect();
            return;
        }
        let is_monitored = self.lifecycle.progress() == Progress::Up;
        for ((state, old), new) in self.services.iter_mut().zip(&old.services).zip(&new.services) {
            let before = monitored_every(state.settings_for(Action::Monitor, old));
            let runs = state.started_by.take().unwrap_or_else(|| Box::new(old.clone()));
            state.started_by = Some(runs).filter(|runs| !is_same_program(runs, new));
            let interval = monitored_every(state.settings_for(Action::Monitor, new));
            if is_monitored && interval != before {
                state.monitor_due = interval.map(|interval| now + interval);
            }
        }
    }

    /// Returns by which settings each service would be stopped now.
    fn stopped_by(&self, services: &[Service]) -> Vec<Service> {
        let states = self.services.iter().map(Some).chain(std::iter::repeat(None));
        let by = |(state, service): (Option<&ServiceState>, &Service)| match state {
            Some(state) => state.settings_for(Action::Stop, service).clone(),
            None => service.clone(),
        };
        states.zip(services).map(by).collect()
    }
}

/// Returns how often a service is asked whether it is well, if it is.
fn monitored_every(service: &Service) -> Option<Duration> {
    service.monitor.as_ref().map(|_| service.monitor_interval)
}

/// Returns whether a service that was started by `one` could have been started by `other`.
fn is_same_program(one: &Service, other: &Service) -> bool {
    (&one.start, &one.environment, one.convention)
        == (&other.start, &other.environment, other.convention)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::settings::tests::EXAMPLE;

    /// Returns how the example's service is stopped after a reload while it was up, and how often
    /// it is monitored then.
    fn after(changes: &[(&str, &str)]) -> (Vec<String>, Option<Duration>) {
        let monitored = EXAMPLE.to_owned() + "monitor = [\"/bin/look\"]\n";
        let changed =
            changes.iter().fold(monitored.clone(), |text, (from, to)| text.replace(from, to));
        let group = |text: &str| Settings::parse("test.toml", text).unwrap().groups.remove(0);
        let (old, new) = (group(&monitored), group(&changed));
        let mut up = Group::new(&old);
        up.lifecycle.start(false);
        up.lifecycle.acquired(true);
        up.lifecycle.done(0, Action::Start, true);
        let now = Instant::from_micros(1);
        up.take_up(&old, &new, now);
        let due = up.services[0].monitor_due.map(|due| due.since(now));
        (up.stopped_by(&new.services).remove(0).stop, due)
    }

    #[test]
    fn what_runs_is_stopped_as_it_was_started() {
        let stop = ("\"nginx\", \"stop\"", "\"nginx\", \"halt\"");
        let start = ("\"nginx\", \"start\"", "\"apache2\", \"start\"");
        assert_eq!(
            after(&[]),
            (["/usr/sbin/service", "nginx", "stop"].map(str::to_owned).into(), None)
        );
        assert_eq!(after(&[stop]).0[2], "halt", "a better way to stop the same");
        assert_eq!(after(&[stop, start]).0[2], "stop", "another program");
    }

    #[test]
    fn a_changed_interval_counts_from_now_on() {
        let often = ("monitor = ", "monitor_interval = \"3s\"\nmonitor = ");
        assert_eq!(after(&[often]).1, Some(Duration::from_millis(3000)));
    }
}
