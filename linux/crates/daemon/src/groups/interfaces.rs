//! The adapters under the addresses of groups: what is lost with one of them, and taken again when
//! it is back.

use std::fmt::Display;
use std::net::IpAddr;

use lifesign_core::group::{GroupId, GroupSet};
use lifesign_core::time::{Duration, Instant};
use lifesign_net::virtual_ip::counters::ServiceAdapter;
use lifesign_net::virtual_ip::event::AddressEvent;
use lifesign_net::virtual_ip::mac::written;
use lifesign_net::virtual_ip::{AbsentTables, Learned, ServiceAddress};
use lifesign_node::input::Input;
use lifesign_node::lifecycle::Progress;

use super::Groups;
use crate::alert::Alert;
use crate::node::Node;

impl Groups {
    /// Notes what has happened to addresses and their adapters, and returns the groups that this
    /// machine may be able to serve, or not any more: what is held of them is to be
    /// [recovered](Self::recover).
    pub(crate) fn handle_address_event(
        &mut self,
        event: AddressEvent,
        node: &mut Node,
    ) -> GroupSet {
        let changed = match event {
            AddressEvent::CarrierLost { adapter, mut groups } => {
                // Where another adapter was at hand, the addresses are there by now.
                groups.retain(|group| self.addresses.is_on(*group, &adapter));
                self.set_carrier(&adapter, &groups, false)
            }
            AddressEvent::AdapterLost { adapter, groups } => {
                if !groups.iter().all(|group| self.addresses.is_placed(*group)) {
                    self.set_lost(&adapter, Some("is gone".to_owned()));
                }
                // What is gone has no carrier to wait for.
                self.set_carrier(&adapter, &groups, true)
            }
            AddressEvent::CarrierBack { adapter, groups }
            | AddressEvent::AdapterBack { adapter, groups } => {
                self.set_lost(&adapter, None);
                self.set_carrier(&adapter, &groups, true)
            }
            AddressEvent::AdapterUnusable { adapter, reason } => {
                self.set_lost(&adapter, Some(format!("cannot be used: {reason}")));
                GroupSet::EMPTY
            }
            AddressEvent::Renamed { from, to } => {
                self.handle_rename(&from, &to, node);
                GroupSet::EMPTY
            }
            event => {
                tell(event, node);
                return GroupSet::EMPTY;
            }
        };
        self.update_alerts(node);
        changed
    }

    /// Raises or ends the alert that the host may speak from virtual IPs that it does not hold.
    pub(crate) fn look_at_absent_tables(&self, node: &mut Node) {
        while let Some(outcome) = self.addresses.poll_absent() {
            let ways = "the host's proxy ARP or old IPv6 sockets";
            let needs = "it needs the modules nf_tables and nft_fib_ipv6, and policy routing";
            let text = outcome.err().map(|reason| format!("{}; {needs}", uncovered(ways, reason)));
            node.set_alert(Alert::AbsentUncovered, text);
        }
    }

    /// Notes which addresses have no adapter yet, or one that carries nothing. What becomes of such
    /// an adapter is told by events.
    pub(crate) fn look_at_adapters(&mut self, node: &mut Node) {
        for (known, group) in node.settings.groups.iter().zip(&mut self.all) {
            let idle =
                known.addresses.iter().filter_map(|it| self.addresses.adapter_of_service(it));
            let idle = idle.filter(|(_, has_carrier)| !has_carrier);
            group.without_carrier = idle.map(|(name, _)| name.to_owned()).collect();
            group.without_carrier.dedup();
        }
        self.lost.clear();
        self.update_alerts(node);
    }

    /// Notes what is said of an adapter that is gone or cannot be used, or that it is back.
    fn set_lost(&mut self, adapter: &str, said: Option<String>) {
        // One that is back may have had another name when it went.
        let are_back =
            said.is_none() && self.ids().iter().all(|id| self.addresses.is_placed(id.index()));
        self.lost.retain(|(name, _)| name != adapter && !are_back);
        self.lost.extend(said.map(|said| (adapter.to_owned(), said)));
    }

    pub(crate) fn update_alerts(&self, node: &mut Node) {
        let own = || node.settings.groups().filter(|(_, it)| it.prefer.contains(&node.id));
        let idle = own().flat_map(|(id, _)| self.without_carrier(id, node));
        let idle = idle
            .map(|it| (Alert::NoCarrier(it.clone()), format!("interface {it} passes no traffic")));
        let lost = self.lost.iter().filter(|it| !own().any(|(id, _)| is_to_come(&it.0, id, node)));
        let lost = lost
            .map(|(it, said)| (Alert::InterfaceLost(it.clone()), format!("interface {it} {said}")));
        let groups = own().filter(|_| self.lost.is_empty());
        let missing = groups.filter(|(id, _)| !self.is_placed(*id, node)).map(|(id, known)| {
            let mut absent: Vec<String> = self.unplaced(id, node).map(wanted).collect();
            absent.dedup();
            let text = format!("interface missing: {} waits for {}", known.name, absent.join(", "));
            (Alert::InterfaceMissing(id), text)
        });
        let is_of_kind = |it: &Alert| {
            matches!(it, Alert::NoCarrier(_) | Alert::InterfaceLost(_) | Alert::InterfaceMissing(_))
        };
        node.replace_alerts(is_of_kind, idle.chain(lost).chain(missing).collect());
    }

    /// Returns which adapter this machine lacks for a group, as a sentence, if it lacks one.
    pub(crate) fn lacking(&self, id: GroupId, node: &Node) -> Option<String> {
        match self.unplaced(id, node).next() {
            Some(ServiceAddress { ip, prefix, adapter }) if adapter.is_empty() => {
                Some(format!("no interface of this node is in the subnet of {ip}/{prefix}"))
            }
            Some(address) => Some(format!("this node has no interface {}", address.adapter)),
            None => match self.without_carrier(id, node).next() {
                Some(adapter) => Some(format!("interface {adapter} has no carrier")),
                None => self.routing_obstacle(id).map(ToString::to_string),
            },
        }
    }

    fn handle_rename(&mut self, from: &str, to: &str, node: &mut Node) {
        for name in self.all.iter_mut().flat_map(|group| &mut group.without_carrier) {
            if name == from {
                to.clone_into(name);
            }
        }
        node.decided(format!("interface {from} was renamed to {to}"));
    }

    /// Notes whether an adapter under the addresses of `groups` has a carrier, and returns them.
    fn set_carrier(&mut self, adapter: &str, groups: &[usize], has_carrier: bool) -> GroupSet {
        let mut changed = GroupSet::EMPTY;
        for at in groups {
            let Some((group, id)) = self.all.get_mut(*at).zip(GroupId::at(*at)) else { continue };
            group.without_carrier.retain(|other| other != adapter);
            if !has_carrier {
                group.without_carrier.push(adapter.to_owned());
            }
            changed.insert(id);
        }
        changed
    }

    /// Takes the addresses of a group again that is up, if its adapters are there and have
    /// carriers.
    pub(crate) fn recover(&self, id: GroupId, node: &mut Node) {
        if self.are_adapters_up(id) {
            node.handle(Input::Displaced(id));
        }
    }

    /// Takes the addresses of a group again that were moved to other adapters, if it is up.
    pub(crate) fn handle_moved(&mut self, id: GroupId, node: &mut Node) {
        let Some(group) = self.all.get_mut(id.index()) else { return };
        let addresses = &self.addresses;
        group.without_carrier.retain(|adapter| addresses.is_on(id.index(), adapter));
        self.update_alerts(node);
        if self.addresses.is_placed(id.index()) {
            node.handle(Input::Displaced(id));
        }
    }

    /// Returns whether each address of a group has an adapter, and each of those a carrier.
    fn are_adapters_up(&self, id: GroupId) -> bool {
        self.all.get(id.index()).is_some_and(|group| group.without_carrier.is_empty())
            && self.addresses.is_placed(id.index())
    }

    /// Returns the same for those that the group is not about to create.
    pub(crate) fn has_adapters(&self, id: GroupId, node: &Node) -> bool {
        self.ids().contains(id)
            && self.without_carrier(id, node).next().is_none()
            && self.is_placed(id, node)
    }

    fn is_placed(&self, id: GroupId, node: &Node) -> bool {
        self.addresses.is_placed(id.index())
            || (creates_interface(id, node) && self.unplaced(id, node).next().is_none())
    }

    /// Returns the addresses of a group whose interfaces are missing.
    fn unplaced<'n>(
        &self,
        id: GroupId,
        node: &'n Node,
    ) -> impl Iterator<Item = &'n ServiceAddress> {
        let all = node.settings.groups.get(id.index()).into_iter().flat_map(|it| &it.addresses);
        all.filter(move |it| {
            self.addresses.adapter_of_service(it).is_none() && !is_to_come(&it.adapter, id, node)
        })
    }

    fn without_carrier(&self, id: GroupId, node: &Node) -> impl Iterator<Item = &String> {
        let all = self.all.get(id.index()).into_iter().flat_map(|it| &it.without_carrier);
        all.filter(move |it| !is_to_come(it, id, node))
    }

    /// Returns whether the addresses of a group wait for an interface that it has just created.
    pub(super) fn awaits_interface(&mut self, id: GroupId, node: &Node) -> bool {
        /// How long the kernel may take to report it, with a carrier.
        const PATIENCE: Duration = Duration::from_millis(5000);
        let is_there = self.are_adapters_up(id);
        let Some(group) = self.all.get_mut(id.index()) else { return false };
        !is_there
            && creates_interface(id, node)
            && node.now.since(*group.awaiting_since.get_or_insert(node.now)) < PATIENCE
    }
}

/// Returns whether a group creates the interface of one of its addresses.
pub(crate) fn creates_interface(id: GroupId, node: &Node) -> bool {
    node.settings.groups.get(id.index()).is_some_and(|group| group.creates_interface())
}

/// Returns whether an interface need not exist, because a start or restart of a group creates it.
fn is_to_come(interface: &str, id: GroupId, node: &Node) -> bool {
    let group = node.settings.groups.get(id.index());
    group.is_some_and(|it| it.creates(interface))
        && !node.core.groups_that(|it| it.progress() == Progress::Up).contains(id)
}

/// Tells the node and people what has happened to addresses.
fn tell(event: AddressEvent, node: &mut Node) {
    let mut conflict = |group, said| {
        GroupId::at(group)
            .into_iter()
            .zip(Some(said))
            .for_each(|it| node.handle(Input::Conflict(it.0, it.1)));
    };
    match event {
        AddressEvent::Conflict { group, ip, mac } => {
            conflict(group, format!("{ip} is used by another host, {}", written(mac)));
        }
        AddressEvent::MacConflict { group, mac } => {
            conflict(group, format!("another host sends from its MAC address {}", written(mac)));
        }
        AddressEvent::Free { group } => {
            GroupId::at(group).into_iter().for_each(|id| node.handle(Input::Free(id)));
        }
        AddressEvent::AddressRemoved { group, ip } => {
            take_again(group, &format!("another program removed {ip}"), node);
        }
        AddressEvent::MacRemoved { group } => {
            take_again(group, "another program removed its MAC address", node);
        }
        AddressEvent::Unguarded { interface, reason, .. } => {
            let text = uncovered(&interface, reason);
            node.set_alert(Alert::LeaseUncovered(interface), Some(text));
        }
        AddressEvent::Guarded { interface, .. } => {
            node.set_alert(Alert::LeaseUncovered(interface), None);
        }
        AddressEvent::NatUnguarded { reason, .. } => {
            let modules =
                "nf_tables, nft_chain_nat, nft_nat, nft_ct, nft_fib_ipv4 and nft_fib_ipv6";
            let ways = "the host's NAT";
            let text = format!("{}; it needs the modules {modules}", uncovered(ways, reason));
            node.set_alert(Alert::NatUncovered, Some(text));
        }
        AddressEvent::NatGuarded => node.set_alert(Alert::NatUncovered, None),
        AddressEvent::StrayDeleted { group, ip, .. } => {
            let name = node.group_name(group);
            say_seldom(format!("{name}: deleted {ip}, which another program added here"), node);
        }
        AddressEvent::NeighboursLearned { group, ip, learned } => {
            tell_learned(group, ip, learned, node);
        }
        _ => {}
    }
}

fn uncovered(way: &str, reason: impl Display) -> String {
    format!("the kernel lease does not cover {way}: {reason}")
}

/// Has the addresses of a group taken again after `what` has happened; says so once a minute.
fn take_again(group: usize, what: &str, node: &mut Node) {
    let Some(id) = GroupId::at(group).filter(|id| node.core.is_to_answer(*id)) else { return };
    say_seldom(format!("{}: {what}; restoring it", node.group_name(group)), node);
    node.handle(Input::Displaced(id));
}

/// Says what may happen again and again, once a minute.
pub(super) fn say_seldom(text: String, node: &mut Node) {
    let now = node.now;
    let is_known = |(at, known): (Instant, &str)| known == text && now.since(at) < SAID_AGAIN;
    if !node.journal.decisions().any(is_known) {
        node.decided(text);
    }
}

/// Returns which adapter an address needs, in words.
fn wanted(address: &ServiceAddress) -> String {
    if address.adapter.is_empty() {
        return format!("one in the subnet of {}/{}", address.ip, address.prefix);
    }
    address.adapter.clone()
}

/// How often the same thing is said that happens again and again.
const SAID_AGAIN: Duration = Duration::from_millis(60_000);

/// Tells once how many neighbours have learned an address; when the claims of others make it be
/// announced again and again, that is no news. Of many addresses a group has one line, unless they
/// differ.
fn tell_learned(group: usize, ip: IpAddr, learned: Learned, node: &mut Node) {
    let (name, Learned { answered, asked, last_answer_us }) = (node.group_name(group), learned);
    let count = node.settings.groups.get(group).map_or(0, |group| group.addresses.len());
    let what = if count > FEW { "a virtual IP of the group".to_owned() } else { ip.to_string() };
    let text = format!("{name}: {answered} of {asked} neighbours have learned {what}");
    if !node.journal.decisions().any(|(_, known)| known.starts_with(&text)) {
        let when = last_answer_us.map(|us| format!(" within {} ms", us.div_ceil(1000)));
        node.decided(text + &when.unwrap_or_default());
    }
}

/// Up to how many addresses of a group are told of one by one.
const FEW: usize = 4;
