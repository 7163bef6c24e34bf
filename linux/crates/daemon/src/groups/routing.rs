//! The routes and policy rules of groups: they come after the addresses and go before them.
//!
//! | what is wrong | what follows, besides an alert |
//! |---|---|
//! | an interface is missing or has no carrier | this node cannot serve the group |
//! | an entry cannot be installed | the start fails, which counts like that of a service |
//! | an entry cannot be put back | after [`GIVE_UP`] the group is offered to others |
//! | changed entries cannot be installed | the group stays, with the old ones |

use lifesign_control::report::ServiceReport;
use lifesign_core::group::{GroupId, GroupSet};
use lifesign_core::time::{Duration, Instant};
use lifesign_net::gateway::{Entry, Fault};
use lifesign_node::input::Input;

use super::Groups;
use super::interfaces::say_seldom;
use crate::alert::Alert;
use crate::node::Node;

/// How long a repair may take without an alert: an address may have to come back first.
const GRACE: Duration = Duration::from_millis(500);
/// After how long without a repair the group is better off elsewhere.
const GIVE_UP: Duration = Duration::from_millis(3000);

/// What the daemon knows of the routes and rules of one group, besides the kernel's state.
#[derive(Debug, Default)]
pub(super) struct RoutingState {
    /// Why this node cannot serve the group.
    obstacle: Option<Fault>,
    /// Why the group has last failed here, for as long as that counts.
    failure: Option<Fault>,
    /// What its alert says.
    alert: Option<Fault>,
    /// What the supervisor would delete.
    told: Vec<Entry>,
}

impl Groups {
    /// Goes on with the routes and rules that are in force; groups that are held get them at once.
    pub(crate) fn take_up_routing(&mut self, node: &mut Node) {
        let now = node.now;
        let all = GroupId::all().zip(&node.settings.groups);
        let all: Vec<(_, Vec<_>)> =
            all.map(|(id, it)| (id, it.entries().cloned().collect())).collect();
        let all = all.iter().map(|(id, entries)| (*id, entries.as_slice()));
        let changed: Vec<_> = all.filter(|(id, new)| self.gateway.wanted(*id) != *new).collect();
        if changed.is_empty() {
            return;
        }
        self.gateway.set_wanted(&changed, now);
        for (id, _) in changed {
            self.tell_routing(id);
            let Some(group) = self.all.get_mut(id.index()) else { continue };
            if group.routing.failure.take().is_some() {
                // The new ones deserve a try.
                node.handle(Input::Mended(id));
            }
            if node.answering().contains(id) {
                self.gateway.change(id, now);
            }
        }
    }

    /// Installs the routes and rules of a group that starts, and returns whether that was possible.
    pub(super) fn install_routing(&mut self, id: GroupId, node: &mut Node) -> bool {
        let fault = self.gateway.install(id).err();
        let is_installed = fault.is_none();
        self.set_routing_failure(id, fault, node);
        is_installed
    }

    /// Deletes the routes and rules of a group, and returns whether they are gone.
    pub(super) fn remove_routing(&mut self, id: GroupId, node: &mut Node) -> bool {
        let now = node.engine().now();
        // An interface tells when it is back, so its absence need not be remembered.
        let has_interfaces =
            self.has_adapters(id, node) && self.gateway.interface_fault(id).is_none();
        if let Some(fault) = self.lost_for(id, GIVE_UP, now).filter(|_| has_interfaces) {
            self.set_routing_failure(id, Some(fault), node);
        }
        let (result, name) = (self.gateway.remove(id), node.group_name(id.index()));
        let text = result.as_ref().err().map(|fault| format!("{name}: still has its {fault}"));
        node.set_alert(Alert::RoutesLeft(id), text);
        result.is_ok()
    }

    /// Puts back what is gone of the groups that are held, if that is due.
    pub(crate) fn repair_routing(&mut self, node: &mut Node, now: Instant) {
        if self.gateway.poll_timeout().is_none_or(|due| !now.has_reached(due)) {
            return;
        }
        let held: GroupSet =
            node.answering().iter().filter(|id| !node.core.has_lapsed(*id)).collect();
        for (id, restored) in self.gateway.handle_timeout(|id| held.contains(id), now) {
            let what = match restored.as_slice() {
                [one] => format!("{one} was removed; restored it"),
                all => format!("{} routes and rules were removed; restored them", all.len()),
            };
            say_seldom(format!("{}: {what}", node.group_name(id.index())), node);
        }
    }

    /// Raises and ends alerts, and returns the groups of which something has changed that decides
    /// whether this node can serve them.
    pub(crate) fn look_at_routing(&mut self, node: &mut Node) -> GroupSet {
        let (mut changed, now) = (GroupSet::EMPTY, node.now);
        for (id, known) in self.ids().iter().zip(&node.settings.groups) {
            self.tell_routing(id);
            let is_ours = known.prefer.contains(&node.id);
            let interface = self.gateway.interface_fault(id).filter(|_| is_ours);
            let obstacle = interface.or_else(|| self.lost_for(id, GIVE_UP, now));
            let present = obstacle.clone().or_else(|| self.lost_for(id, GRACE, now));
            let Some(group) = self.all.get_mut(id.index()) else { continue };
            let state = &mut group.routing;
            state
                .failure
                .take_if(|_| node.core.group(id).is_none_or(|it| it.failures().count(now) == 0));
            let other = self.gateway.unchanged(id).or(state.failure.as_ref());
            let alert = present.or_else(|| other.cloned());
            if (&obstacle, &alert) != (&state.obstacle, &state.alert) {
                (state.obstacle, state.alert) = (obstacle, alert);
                changed.insert(id);
            }
        }
        if !changed.is_empty() {
            let alerts = node.settings.groups().filter_map(|(id, known)| {
                let fault = self.all.get(id.index())?.routing.alert.as_ref()?;
                Some((Alert::Routing(id), format!("routing: {}: {fault}", known.name)))
            });
            node.replace_alerts(|alert| matches!(alert, Alert::Routing(_)), alerts.collect());
            node.handle(Input::Ailing(self.all.iter().any(|group| group.routing.alert.is_some())));
        }
        changed
    }

    /// Returns the route or rule for which this node cannot serve a group.
    pub(super) fn routing_obstacle(&self, id: GroupId) -> Option<&Fault> {
        self.all.get(id.index())?.routing.obstacle.as_ref()
    }

    /// Returns what the status says of the routes and rules of a group.
    pub(crate) fn routing_reports(&self, id: GroupId) -> Vec<ServiceReport> {
        let alert = self.all.get(id.index()).and_then(|group| group.routing.alert.as_ref());
        let report = |entry: &Entry| {
            let state = if alert.is_some_and(|fault| *fault.entry == *entry) {
                "failed"
            } else if self.gateway.installed(id).any(|installed| installed == entry) {
                "started"
            } else {
                "stopped"
            };
            ServiceReport { name: entry.to_string(), state: state.to_owned() }
        };
        self.gateway.wanted(id).iter().map(report).collect()
    }

    /// Returns why an entry cannot be put back, if that has been so for `span`.
    fn lost_for(&self, id: GroupId, span: Duration, now: Instant) -> Option<Fault> {
        let (fault, since) = self.gateway.lost(id)?;
        (now.since(*since) >= span).then(|| fault.clone())
    }

    fn set_routing_failure(&mut self, id: GroupId, fault: Option<Fault>, node: &mut Node) {
        let Some(group) = self.all.get_mut(id.index()) else { return };
        if let Some(fault) = &fault {
            node.handle(Input::RouteFailed(id, fault.to_string()));
        }
        group.routing.failure = fault;
    }

    /// Tells the supervisor what of a group is in the kernel or may come there, if that is news.
    fn tell_routing(&mut self, id: GroupId) {
        let Some(group) = self.all.get_mut(id.index()) else { return };
        let wanted = self.gateway.wanted(id);
        let old = || self.gateway.installed(id).filter(|entry| !wanted.contains(entry));
        if !group.routing.told.iter().eq(wanted.iter().chain(old())) {
            group.routing.told = wanted.iter().chain(old()).cloned().collect();
            self.supervisor.set_routing(id, group.routing.told.clone());
        }
    }
}
