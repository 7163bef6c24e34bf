//! What each field of a group means to the digest, a reload, a recording and the list of programs.

use core::fmt::Write;

use lifesign_core::group::Failback;

use crate::config::action::Action;
use crate::config::health_check::{Check, Probe};
use crate::config::numbers::Order;
use crate::config::programs::Program;
use crate::config::{Config, Group, Service, routing};

impl Group {
    /// Writes on what of it the nodes must agree.
    pub(super) fn write_agreement(&self, text: &mut String, settings: &Config) {
        let Self {
            name,
            guard,
            promise,
            failback,
            prefer,
            with,
            apart,
            avoid,
            remote,
            watchdog,
            services,
            mac,
            addresses,
            // `Config::digest` adds these.
            routes: _,
            // Each node has its own.
            everywhere: _,
            is_guard_written: _,
            addresses_last: _,
            home: _,
            conflict_probe: _,
            failure_window: _,
            moves: _,
            ready: _,
            require_ready: _,
            fence_if_stuck: _,
            actions: _,
            callers: _,
        } = self;
        let failback = match failback {
            Failback::Off => 0,
            Failback::After(hold_off) => hold_off.as_micros(),
        };
        let order: Vec<u8> = prefer.iter().map(|node| node.number()).collect();
        let _ = writeln!(text, "group {name} {guard:?} {} {failback}", promise.as_micros());
        let _ = writeln!(text, "order {order:?}");
        text.extend(with.map(|leader| format!("with {}\n", leader.number())));
        text.extend(apart.iter().map(|first| format!("apart {}\n", first.number())));
        text.extend(avoid.iter().map(|other| format!("avoid {}\n", other.number())));
        text.extend(remote.iter().map(|node| format!("remote {}\n", node.number())));
        text.extend(watchdog.then_some("watched\n"));
        text.extend(services.iter().filter_map(Service::agreement));
        text.extend(mac.map(|mac| format!("mac {mac} {}\n", mac.on.name())));
        for address in addresses {
            let _ = writeln!(text, "address {}/{}", address.ip, address.prefix);
            if settings.is_in_several_groups(address.ip) {
                let _ = writeln!(text, "on {}", address.adapter);
            }
        }
    }

    /// Takes what a reload changes at once from the same group in this node's own file.
    pub(in crate::config) fn take_own_part(&mut self, new: &Self) {
        let Self {
            is_guard_written,
            conflict_probe,
            failure_window,
            moves,
            actions,
            callers,
            routes,
            ready,
            require_ready,
            fence_if_stuck,
            everywhere,
            // `Change` takes these as far as the group's state allows.
            addresses: _,
            addresses_last: _,
            services: _,
            // The nodes must agree on these.
            name: _,
            guard: _,
            watchdog: _,
            mac: _,
            prefer: _,
            home: _,
            failback: _,
            promise: _,
            with: _,
            apart: _,
            avoid: _,
            remote: _,
        } = new;
        self.is_guard_written = *is_guard_written;
        self.conflict_probe = *conflict_probe;
        self.failure_window = *failure_window;
        self.moves = *moves;
        self.fence_if_stuck = *fence_if_stuck && self.guard == new.guard;
        self.actions.clone_from(actions);
        self.callers.clone_from(callers);
        if routing::agreement(&self.routes) == routing::agreement(routes) {
            self.routes.clone_from(routes);
        }
        // Some checks are about the disks.
        if self.disks().eq(new.disks()) {
            self.ready.clone_from(ready);
            self.everywhere.clone_from(everywhere);
            self.require_ready = *require_ready;
        }
    }

    /// Returns it with other numbers for nodes and groups.
    pub(in crate::config) fn renumbered(&self, order: &Order) -> Self {
        let mut group = self.clone();
        let Self {
            prefer,
            home,
            with,
            apart,
            avoid,
            remote,
            ready,
            // These have no numbers.
            everywhere: _,
            name: _,
            guard: _,
            is_guard_written: _,
            watchdog: _,
            addresses: _,
            addresses_last: _,
            routes: _,
            mac: _,
            failback: _,
            promise: _,
            conflict_probe: _,
            failure_window: _,
            moves: _,
            services: _,
            require_ready: _,
            fence_if_stuck: _,
            actions: _,
            callers: _,
        } = &mut group;
        prefer.iter_mut().chain(home).for_each(|node| *node = order.node(*node));
        *with = with.map(|leader| order.group(leader));
        for groups in [apart, avoid] {
            *groups = groups.iter().map(|other| order.group(other)).collect();
        }
        *remote = remote.iter().map(|node| order.node(node)).collect();
        for check in ready {
            if let Probe::Adapter(names) = &mut check.probe {
                *names = order.by_node(names);
            }
        }
        group
    }

    pub(super) fn redact(&mut self) {
        let Self {
            services,
            ready,
            actions,
            everywhere,
            // Names, numbers and addresses.
            name: _,
            guard: _,
            is_guard_written: _,
            watchdog: _,
            addresses: _,
            addresses_last: _,
            routes: _,
            mac: _,
            prefer: _,
            home: _,
            failback: _,
            promise: _,
            conflict_probe: _,
            failure_window: _,
            moves: _,
            require_ready: _,
            fence_if_stuck: _,
            callers: _,
            with: _,
            apart: _,
            avoid: _,
            remote: _,
        } = self;
        services.iter_mut().chain(everywhere).for_each(Service::redact);
        for Check { probe, interval: _, limit: _, rise: _, fall: _, weight: _ } in ready {
            match probe {
                Probe::Command(command) => command.redact(),
                Probe::Http(address) => *address = address.redacted(),
                Probe::Disk(_)
                | Probe::Process(_)
                | Probe::Unit(_)
                | Probe::Tcp(_)
                | Probe::File(_)
                | Probe::Adapter(_)
                | Probe::Service { .. }
                | Probe::Replica { .. } => {}
            }
        }
        for Action { command, states: _, priority: _, timeout: _ } in actions {
            command.redact();
        }
    }

    pub(super) fn programs(&self) -> impl Iterator<Item = Program<'_>> {
        let Self {
            services,
            ready,
            actions,
            everywhere,
            // Nothing is run.
            name: _,
            guard: _,
            is_guard_written: _,
            watchdog: _,
            addresses: _,
            addresses_last: _,
            routes: _,
            mac: _,
            prefer: _,
            home: _,
            failback: _,
            promise: _,
            conflict_probe: _,
            failure_window: _,
            moves: _,
            require_ready: _,
            fence_if_stuck: _,
            callers: _,
            with: _,
            apart: _,
            avoid: _,
            remote: _,
        } = self;
        let services = everywhere.iter().chain(services).map(|it| Program::Service(self, it));
        let checks = ready.iter().map(|it| Program::Check(self, it));
        services.chain(checks).chain(actions.iter().map(|it| Program::Action(self, it)))
    }
}
