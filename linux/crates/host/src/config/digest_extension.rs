//! What the servers agree on besides [`Config::agreement`]: which machine each witness is, which
//! group each service belongs to, who was declared gone, the keys of storage fences, and how
//! services are replicated.
//!
//! Earlier releases compute a digest without these, and must get the same one. So settings have a
//! mark only from the first change that touches them. It stands among their
//! [`Numbers`](super::numbers::Numbers), which those releases count in without looking at it.

use core::net::IpAddr;

use lifesign_core::change::Bindings;
use lifesign_core::group::Guard;
use lifesign_core::node::{NodeId, NodeSet};
use serde::{Deserialize, Serialize};

use super::model::fence::storage_keys;
use super::model::group::Replicated;
use super::safety::first_word;
use super::{Config, Group, LinkKind, Node};

/// The mark of settings.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mark {
    /// The address of each witness on each link, also of one that the file gives by a DNS name.
    witnesses: Vec<(String, NodeId, IpAddr)>,
    /// A digest of the names of all services, with those of their groups.
    services: u32,
    /// The members that `lifesign recover` has declared gone.
    pub gone: Vec<String>,
    /// A digest of the keys of storage fences, from their first change on. Releases up to 0.3.0
    /// have marks without it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    keys: Option<u32>,
    /// Likewise a digest of which services have a floor, and which of those are synchronous.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    replication: Option<u32>,
}

/// Which of its optional parts a mark has.
#[derive(Clone, Copy, Debug, Default)]
pub struct Parts {
    pub has_keys: bool,
    pub has_replication: bool,
}

impl Parts {
    /// Returns these, and then each choice that has more.
    pub fn and_more(self) -> impl Iterator<Item = Self> {
        let choices = |has: bool| (!has).then_some(false).into_iter().chain([true]);
        choices(self.has_keys).flat_map(move |has_keys| {
            choices(self.has_replication)
                .map(move |has_replication| Self { has_keys, has_replication })
        })
    }
}

impl Mark {
    /// Returns the mark of settings from which nobody is gone.
    pub fn of(settings: &Config) -> Self {
        let links = settings.links().filter_map(|(_, link)| Some((&link.name, link.udp()?)));
        let mut witnesses: Vec<_> = links
            .flat_map(|(name, udp)| udp.witnesses().map(|(id, ip)| (name.clone(), id, ip)))
            .collect();
        witnesses.sort_unstable();
        let services = services(settings, |_| true);
        Self { witnesses, services, gone: Vec::new(), keys: None, replication: None }
    }

    /// Returns this mark with these `parts`, as `settings` have them.
    pub fn with_parts(self, parts: Parts, settings: &Config) -> Self {
        let keys = parts.has_keys.then(|| keys(settings));
        Self { keys, replication: parts.has_replication.then(|| replication(settings)), ..self }
    }

    pub const fn parts(&self) -> Parts {
        Parts { has_keys: self.keys.is_some(), has_replication: self.replication.is_some() }
    }

    /// Returns the address of a witness on the link called `link`.
    pub fn address(&self, link: &str, witness: NodeId) -> Option<IpAddr> {
        self.witnesses.iter().find(|it| (it.0.as_str(), it.1) == (link, witness)).map(|it| it.2)
    }

    pub(crate) fn text(&self) -> String {
        // Numbers, texts and lists of them always have a form in JSON.
        serde_json::to_string(self).unwrap_or_default()
    }

    /// Returns a digest of a file with this mark, whose other digest is `rest`.
    pub fn digest(&self, rest: u32) -> u32 {
        first_word(&format!("mark {rest:08x} {}", self.text()))
    }

    /// Returns the members of `settings` that are gone.
    pub fn gone_of(&self, settings: &Config) -> NodeSet {
        let gone = settings.members().filter(|(_, name)| self.gone.iter().any(|it| it == name));
        gone.map(|(member, _)| member).collect()
    }

    /// Returns a `file` as it is meant with this mark. Servers that are gone stay in it without
    /// votes and groups, so that they are told what is in force if they come back after all.
    pub fn applied_to(&self, file: &Config) -> Config {
        let mut settings = file.with_witness_addresses(|link, witness| self.address(link, witness));
        let gone = self.gone_of(file);
        let is_voter = |(id, votes): (NodeId, u8)| votes > 0 && !gone.contains(id);
        let has_votes = NodeId::all().zip(file.nodes.iter().map(|node| node.votes)).any(is_voter);
        for (id, node) in NodeId::all().zip(&mut settings.nodes) {
            node.votes = if gone.contains(id) { 0 } else { node.votes.max((!has_votes).into()) };
        }
        for group in &mut settings.groups {
            if group.prefer.iter().any(|server| !gone.contains(*server)) {
                group.prefer.retain(|server| !gone.contains(*server));
                group.home.take_if(|home| gone.contains(*home));
            }
        }
        settings
    }
}

impl Config {
    /// Returns what servers compare when they meet. Services without a guard may run anywhere.
    pub fn bindings(&self) -> Bindings {
        let (mut bindings, mark) = (Bindings::default(), Mark { services: 0, ..Mark::of(self) });
        bindings.witnesses = mark.digest(0).to_le_bytes();
        bindings.services = services(self, |group| group.guard != Guard::Address).to_le_bytes();
        bindings
    }

    /// Returns these settings with an address for each witness that has a DNS name, as far as
    /// `find` knows one by the names of link and witness.
    pub fn with_witness_addresses(&self, find: impl Fn(&str, NodeId) -> Option<IpAddr>) -> Self {
        let mut settings = self.clone();
        for link in &mut settings.links {
            let LinkKind::Udp(udp) = &mut link.kind else { continue };
            for (member, ip) in udp.members.iter_mut().filter(|(_, ip)| ip.is_unspecified()) {
                *ip = find(&link.name, *member).unwrap_or(*ip);
            }
        }
        settings
    }
}

fn services(settings: &Config, counts: impl Fn(&Group) -> bool) -> u32 {
    let groups = settings.groups().map(|(_, group)| group).filter(|group| counts(group));
    digest_of(
        groups.flat_map(|group| {
            group.services.iter().map(|it| format!("{} {}\n", group.name, it.name))
        }),
    )
}

fn keys(settings: &Config) -> u32 {
    let line = |node: &Node| format!("{} {}\n", node.name, storage_keys(&node.fence).join(" "));
    let fenced = settings.nodes.iter().filter(|node| !storage_keys(&node.fence).is_empty());
    digest_of(fenced.map(line))
}

fn replication(settings: &Config) -> u32 {
    digest_of(settings.groups().filter_map(|(_, group)| {
        let Replicated { service, is_synchronous } = group.replicated()?;
        Some(format!("{} {service} {is_synchronous}\n", group.name))
    }))
}

/// The order of the lines does not count.
fn digest_of(lines: impl Iterator<Item = String>) -> u32 {
    let mut lines: Vec<String> = lines.collect();
    lines.sort_unstable();
    first_word(&lines.concat())
}
