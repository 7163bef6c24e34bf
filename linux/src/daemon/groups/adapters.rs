//! The adapters under the addresses of groups: what is lost with one of them, and taken again when
//! it is back.

use std::net::IpAddr;

use lifesign_core::group::{GroupId, GroupSet};
use lifesign_core::time::{Duration, Instant};

use super::{Group, Groups};
use crate::daemon::node::Node;
use crate::net::address::event::AddressEvent;
use crate::net::address::{Learned, ServiceAddress};
use crate::settings::Settings;

impl Groups {
    /// Notes what has happened to addresses and their adapters, and returns the groups that this
    /// machine may be able to serve, or not any more: what is held of them is to be
    /// [recovered](Self::recover). Conflicts are handled elsewhere.
    pub(in crate::daemon) fn handle_address_event(
        &mut self,
        event: AddressEvent,
        node: &mut Node,
        now: Instant,
    ) -> GroupSet {
        match event {
            AddressEvent::AddressRemoved { group, ip } => {
                self.take_again(group, &format!("somebody removed {ip}"), node, now);
            }
            AddressEvent::MacRemoved { group } => {
                self.take_again(group, "somebody removed its MAC address", node, now);
            }
            AddressEvent::CarrierLost { adapter, mut groups } => {
                // Where another adapter was at hand, the addresses are there by now.
                groups.retain(|group| self.addresses.is_on(*group, &adapter));
                if !groups.is_empty() {
                    node.alert(format!("adapter {adapter} carries nothing"));
                    return self.set_carrier(&adapter, &groups, false);
                }
            }
            AddressEvent::AdapterLost { adapter, groups } => {
                if !groups.iter().all(|group| self.addresses.is_placed(*group)) {
                    node.alert(format!("adapter {adapter} is gone"));
                }
                // What is gone has no carrier to wait for.
                return self.set_carrier(&adapter, &groups, true);
            }
            AddressEvent::CarrierBack { adapter, groups } => {
                node.end_alerts(&format!("adapter {adapter} "));
                return self.set_carrier(&adapter, &groups, true);
            }
            AddressEvent::AdapterBack { adapter, groups } => {
                let groups = self.set_carrier(&adapter, &groups, true);
                // It may have had another name when it went.
                if self.ids().iter().all(|id| self.has_adapters(id)) {
                    node.end_alerts("adapter ");
                }
                return groups;
            }
            AddressEvent::AdapterUnusable { adapter, reason } => {
                node.alert(format!("adapter {adapter} cannot be used: {reason}"));
            }
            AddressEvent::Unguarded { interface, reason } => {
                node.alert(format!("{}{reason}", unguarded(&interface)));
            }
            AddressEvent::Guarded { interface } => node.end_alerts(&unguarded(&interface)),
            AddressEvent::NatUnguarded { reason } => node.alert(format!(
                "{}{reason}; load the modules nf_tables, nft_chain_nat, nft_nat, nft_ct, \
                 nft_fib_ipv4 and nft_fib_ipv6",
                unguarded(NAT)
            )),
            AddressEvent::NatGuarded => node.end_alerts(&unguarded(NAT)),
            AddressEvent::StrayDeleted { group, ip } => {
                let name = node.group_name(group);
                say_seldom(format!("{name}: deleted {ip}, which somebody added here"), node, now);
            }
            AddressEvent::Renamed { from, to } => self.handle_rename(&from, &to, node),
            AddressEvent::NeighboursLearned { group, ip, learned } => {
                tell_learned(group, ip, learned, node);
            }
            AddressEvent::Free { .. }
            | AddressEvent::Conflict { .. }
            | AddressEvent::MacConflict { .. } => {}
        }
        GroupSet::EMPTY
    }

    /// Notes at the start which addresses have no adapter yet, or one that carries nothing. What
    /// becomes of such an adapter is told by events, which end these alerts.
    pub(in crate::daemon) fn look_at_adapters(&mut self, node: &mut Node) {
        let addresses = &self.addresses;
        for ((at, known), group) in node.settings.groups.iter().enumerate().zip(&mut self.all) {
            let idle = known.addresses.iter().filter_map(|it| addresses.adapter_of_service(it));
            let idle = idle.filter(|(_, has_carrier)| !has_carrier);
            group.without_carrier = idle.map(|(name, _)| name.to_owned()).collect();
            group.without_carrier.dedup();
            for adapter in &group.without_carrier {
                node.journal.alert(format!("adapter {adapter} carries nothing"), node.started);
            }
            if !addresses.is_placed(at) {
                let absent = known.addresses.iter();
                let absent =
                    absent.filter(|it| addresses.adapter_of_service(it).is_none()).map(wanted);
                let mut absent: Vec<String> = absent.collect();
                absent.dedup();
                let text =
                    format!("adapter missing: {} waits for {}", known.name, absent.join(", "));
                node.journal.alert(text, node.started);
            }
        }
    }

    /// Returns which adapter this machine lacks for a group, as a sentence, if it lacks one.
    pub(in crate::daemon) fn lacking(&self, id: GroupId, settings: &Settings) -> Option<String> {
        let known = settings.groups.get(id.index())?;
        let mut addresses = known.addresses.iter();
        let absent = addresses.find(|it| self.addresses.adapter_of_service(it).is_none());
        let idle = || self.all.get(id.index())?.without_carrier.first();
        match absent {
            Some(ServiceAddress { ip, prefix, adapter }) if adapter.is_empty() => {
                Some(format!("no adapter of this node is in the subnet of {ip}/{prefix}"))
            }
            Some(address) => Some(format!("this node has no adapter {}", address.adapter)),
            None => match idle() {
                Some(adapter) => Some(format!("adapter {adapter} has no carrier")),
                None => self.routing_obstacle(id).map(ToString::to_string),
            },
        }
    }

    /// Takes the addresses of a group again after `what` has happened; says so once a minute.
    fn take_again(&mut self, group: usize, what: &str, node: &mut Node, now: Instant) {
        let Some(id) = GroupId::at(group).filter(|id| self.is_to_answer(*id, node)) else { return };
        let text = format!("{}: {what}; taking it again", node.group_name(group));
        say_seldom(text, node, now);
        self.restore(id, node, now);
    }

    fn handle_rename(&mut self, from: &str, to: &str, node: &mut Node) {
        for name in self.all.iter_mut().flat_map(|group| &mut group.without_carrier) {
            if name == from {
                to.clone_into(name);
            }
        }
        node.decided(format!("adapter {from} is called {to} from now on"));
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
    pub(in crate::daemon) fn recover(&mut self, id: GroupId, node: &mut Node, now: Instant) {
        if self.has_adapters(id) && self.is_answering(id) {
            self.restore(id, node, now);
        }
    }

    /// Takes the addresses of a group again that were moved to other adapters, if it is up.
    pub(in crate::daemon) fn handle_moved(&mut self, id: GroupId, node: &mut Node, now: Instant) {
        let Some(group) = self.all.get_mut(id.index()) else { return };
        let addresses = &self.addresses;
        group.without_carrier.retain(|adapter| addresses.is_on(id.index(), adapter));
        if self.is_answering(id) && self.addresses.is_placed(id.index()) {
            self.restore(id, node, now);
        }
    }

    /// Returns whether each address of a group has an adapter, and each of those a carrier.
    pub(super) fn has_adapters(&self, id: GroupId) -> bool {
        let has_carriers = |group: &Group| group.without_carrier.is_empty();
        self.all.get(id.index()).is_some_and(has_carriers) && self.addresses.is_placed(id.index())
    }

    pub(super) fn is_answering(&self, id: GroupId) -> bool {
        self.all.get(id.index()).is_some_and(|group| group.lifecycle.has_addresses())
    }
}

/// Says what may happen again and again, once a minute.
pub(super) fn say_seldom(text: String, node: &mut Node, now: Instant) {
    let is_known = |(at, known): (Instant, &str)| known == text && now.since(at) < SAID_AGAIN;
    if !node.journal.decisions().any(is_known) {
        node.decided(text);
    }
}

const NAT: &str = "the host's NAT";

/// Returns how the alert begins that the lease is not in force on an interface, or for [`NAT`].
fn unguarded(way: &str) -> String {
    format!("the kernel lease does not cover {way}: ")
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
    let what = if count > FEW { "an address of the group".to_owned() } else { ip.to_string() };
    let text = format!("{name}: {answered} of {asked} neighbours have learned {what}");
    if !node.journal.decisions().any(|(_, known)| known.starts_with(&text)) {
        let when = last_answer_us.map(|us| format!(" within {} ms", us.div_ceil(1000)));
        node.decided(text + &when.unwrap_or_default());
    }
}

/// Up to how many addresses of a group are told of one by one.
const FEW: usize = 4;
