//! What people and hooks are told of networks and their adapters.

use lifesign_control::notice::{Kind, Notice};
use lifesign_control::report::{AdapterReport, NetworkReport};
use lifesign_core::group::{GroupId, GroupSet};
use lifesign_core::network::{Origin, Verdict};
use lifesign_core::node::LinkId;
use lifesign_core::time::Instant;
use lifesign_host::config::Config;
use lifesign_net::virtual_ip::{AdapterStatus, Addresses};
use lifesign_os::text::list;

use super::verdict::{said, said_of, word};
use super::{Before, Network, Networks, held, is_on};
use crate::alert::Alert;
use crate::node::Node;

impl Networks {
    /// Tells that the addresses of an origin have moved from the adapter at the place `from` to the
    /// chosen one, if any of them is held here.
    pub(crate) fn tell_move(
        &self,
        (at, origin, from): (usize, Origin, usize),
        answering: GroupSet,
        addresses: &Addresses,
        node: &mut Node,
    ) {
        let held = held(at, origin, answering, addresses);
        let Some(network) = self.0.get(at).filter(|_| !held.is_empty()) else { return };
        let held: Vec<&str> = held.iter().map(String::as_str).collect();
        let names = [from, network.choice.current(origin)];
        let [left, to] = names.map(|place| adapter_name(at, place, addresses));
        let why = network.verdicts.get(from).copied().unwrap_or_default();
        let reason = if why.is_proven() {
            format!("{to} is preferred, and has been healthy for long enough")
        } else {
            format!("{left} {}", said(why))
        };
        let text = format!(
            "network {}: moves {} from {left} to {to}: {reason}",
            network.name,
            list(&held)
        );
        network.announce(("swap_adapter", "swapped"), &to, text.clone(), node);
        node.decided(text);
    }

    /// Tells what has changed on a network since it was as `before`.
    pub(crate) fn tell_change(&mut self, at: usize, before: &Before, node: &mut Node) {
        if let Some(network) = self.0.get_mut(at).filter(|_| before.is_news) {
            network.tell_verdicts(at, before, node);
        }
    }

    /// Returns in a sentence why a group cannot be served here because of its networks.
    pub(crate) fn refusal(
        &self,
        group: GroupId,
        addresses: &Addresses,
        settings: &Config,
    ) -> Option<String> {
        let mut networks = self.0.iter().enumerate();
        let (at, network) = networks.find(|(at, it)| !it.is_able && is_on(group, *at, settings))?;
        let adapters = network.verdicts.iter().enumerate();
        let said: Vec<String> = adapters
            .map(|(place, verdict)| {
                format!("{} {}", adapter_name(at, place, addresses), said(*verdict))
            })
            .collect();
        let said: Vec<&str> = said.iter().map(String::as_str).collect();
        Some(format!("no interface is left on network {}: {}", network.name, list(&said)))
    }

    /// Returns whether an interface of a network is configured, and not proven to work. An empty
    /// `interface` stands for all of them.
    pub(crate) fn is_unproven(
        &self,
        network: &str,
        interface: &str,
        addresses: &Addresses,
    ) -> bool {
        let Some(at) = self.0.iter().position(|it| it.name == network) else { return false };
        let is_meant = |place| ["", &adapter_name(at, place, addresses)].contains(&interface);
        let meant = self.0[at].verdicts.iter().enumerate().filter(|it| is_meant(it.0));
        meant.map(|it| it.1.is_proven()).max() == Some(false)
    }

    /// Returns what the status says of every network.
    pub(crate) fn reports(
        &self,
        addresses: &Addresses,
        settings: &Config,
        now: Instant,
    ) -> Vec<NetworkReport> {
        let networks = self.0.iter().zip(&settings.networks).enumerate();
        let report =
            |(at, (network, known)): (usize, (&Network, &lifesign_host::config::Network))| {
                let adapters = addresses.adapter_status(at, now);
                let links = network.links.iter().zip(&adapters).zip(&network.verdicts).enumerate();
                let serves = |place: usize| {
                    let own = Origin::ALL.into_iter();
                    let own = own.filter(|origin| network.choice.current(*origin) == place);
                    let own = own.flat_map(|origin| addresses.services_on(at, origin));
                    own.map(|(_, ip)| ip.to_string()).collect()
                };
                let adapter = |(place, ((link, adapter), verdict)): (
                    usize,
                    ((&LinkId, &AdapterStatus), &Verdict),
                )| AdapterReport {
                    adapter: adapter.name.clone(),
                    link: settings.links.get(link.index()).map(|link| link.name.clone()),
                    serves: serves(place),
                    verdict: word(*verdict).to_owned(),
                    why: said_of(*verdict, adapter),
                    answered: adapter.answered,
                };
                NetworkReport {
                    name: network.name.clone(),
                    is_able: network.is_able,
                    addresses: known.services.iter().map(ToString::to_string).collect(),
                    adapters: links.map(adapter).collect(),
                }
            };
        networks.map(report).collect()
    }
}

impl Network {
    fn tell_verdicts(&mut self, at: usize, before: &Before, node: &mut Node) {
        let changes = before.verdicts.iter().zip(&self.verdicts).zip(&before.adapters).enumerate();
        let mut alerts = Vec::new();
        for (place, ((before_it, after), adapter)) in changes {
            let text =
                format!("network {}: {} {}", self.name, adapter.name, said_of(*after, adapter));
            if !matches!(after, Verdict::Well | Verdict::Alone | Verdict::Unknown) {
                alerts.push((Alert::NetworkInterface(at, adapter.name.clone()), text.clone()));
            }
            let is_serving = before.serving.contains(&place);
            let hook = match (before_it.is_mine(), after.is_mine()) {
                (false, true) if !is_serving => ("fail_standby", "failed"),
                (true, false) if after.is_proven() && !is_serving => ("join_standby", "standby"),
                _ => continue,
            };
            self.announce(hook, &adapter.name, text, node);
        }
        self.tell_whether_down(node);
        node.replace_alerts(|it| matches!(it, Alert::NetworkInterface(of, _) if *of == at), alerts);
    }

    fn tell_whether_down(&mut self, node: &mut Node) {
        let is_lost = |verdict: &Verdict| verdict.is_mine() || *verdict == Verdict::Network;
        let is_down = self.verdicts.iter().all(is_lost);
        let is_up = self.verdicts.iter().any(|verdict| verdict.is_proven());
        if is_down == self.is_down || !(is_down || is_up) {
            return;
        }
        self.is_down = is_down;
        let (hook, how) = if is_down {
            (("network_down", "down"), "is down")
        } else {
            (("network_up", "up"), "is up again")
        };
        let text = format!("network {} {how} on this node", self.name);
        self.announce(hook, "", text.clone(), node);
        node.decided(text);
    }

    /// Announces what has become of the network: `hook` names it, `state` says how that is now, and
    /// `adapter` is what it is about.
    fn announce(
        &self,
        (hook, state): (&'static str, &str),
        adapter: &str,
        text: String,
        node: &mut Node,
    ) {
        let (subject, state, adapter) = (self.name.clone(), state.to_owned(), adapter.to_owned());
        let kind = Kind::Network;
        let notice = Notice { kind, subject, state, text, hook, adapter, ..Notice::default() };
        node.journal.announce(notice, true);
    }
}

fn adapter_name(at: usize, place: usize, addresses: &Addresses) -> String {
    addresses.adapter_name(at, place).unwrap_or_default().to_owned()
}
