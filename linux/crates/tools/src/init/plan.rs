//! What the answers make: two servers, who decides between them, and the address that they share.

use core::net::IpAddr;
use std::path::PathBuf;

use lifesign_core::node::NodeId;
use lifesign_host::config::value::{adapter_said, device_said, name_said};
use lifesign_host::config::{Config, Link};

use super::facts::{Facts, Network};

/// A cluster of two servers. The first is the one where the questions were answered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Plan {
    /// The name of the cluster.
    pub cluster: String,
    /// The key file, on every machine.
    pub key_file: PathBuf,
    /// The host names.
    pub names: [String; 2],
    /// The networks that both are in, at least one. Heartbeats use all of them.
    pub links: Vec<[End; 2]>,
    /// Who decides when the servers lose each other.
    pub witness: Witness,
    /// The service address with its prefix length.
    pub service: (IpAddr, u8),
}

/// Where a link ends.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct End {
    /// The adapter.
    pub adapter: String,
    /// Its address.
    pub ip: IpAddr,
}

/// Who decides when the servers lose each other.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Witness {
    /// A third machine.
    QuorumServer {
        /// Its name in the settings.
        name: String,
        /// Its address.
        ip: IpAddr,
    },
    /// A dongle at these serial ports, one of each server.
    Dongle([String; 2]),
    /// Nobody.
    Nobody,
}

/// Who asks for settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    /// The other server.
    Server,
    /// The quorum server.
    QuorumServer,
}

impl End {
    /// Returns the end at an address of a server.
    #[must_use]
    pub fn at(network: &Network) -> Self {
        Self { adapter: network.adapter.clone(), ip: network.ip }
    }
}

impl Plan {
    /// Returns what settings say of the server with the host name `host`, and of the first other.
    ///
    /// # Errors
    /// They are of other servers, or these have no UDP link.
    pub(super) fn of(settings: &Config, host: &str) -> Result<Self, String> {
        let me = settings.node_of_host(host);
        let me = me.ok_or_else(|| format!("no node in this configuration is called {host}"))?;
        let peer = NodeId::at(1 - me.index().min(1)).filter(|_| settings.nodes.len() > 1);
        let peer = peer.ok_or("this configuration has no other node")?;
        let both = [me, peer];
        let ends = |link: &Link| {
            let end = |node| {
                let ip = link.udp()?.address(node)?;
                Some(End { adapter: link.adapter(node)?.to_owned(), ip })
            };
            Some([end(me)?, end(peer)?])
        };
        let links: Vec<[End; 2]> = settings.links.iter().filter_map(ends).collect();
        if links.is_empty() {
            return Err("this configuration has no UDP link: copy the file instead".to_owned());
        }
        let quorum_server = NodeId::witness(0).and_then(|witness| {
            let ip = settings.links.iter().find_map(|link| link.udp()?.address(witness))?;
            Some(Witness::QuorumServer { name: settings.name_of(witness), ip })
        });
        let service = settings.groups.iter().flat_map(|group| &group.addresses).next();
        Ok(Self {
            cluster: settings.cluster.clone(),
            key_file: settings.key_file.clone(),
            names: both.map(|node| settings.name_of(node)),
            service: service.map_or((links[0][0].ip, 0), |it| (it.ip, it.prefix)),
            links,
            witness: quorum_server.unwrap_or(Witness::Nobody),
        })
    }

    /// Returns who is still without settings, as people call it, with its address.
    pub(super) fn others(&self) -> Vec<(Role, &str, IpAddr)> {
        let peer = self.links.first().map(|ends| (Role::Server, &*self.names[1], ends[1].ip));
        let witness = match &self.witness {
            Witness::QuorumServer { name, ip } => Some((Role::QuorumServer, &**name, *ip)),
            Witness::Dongle(_) | Witness::Nobody => None,
        };
        peer.into_iter().chain(witness).collect()
    }

    /// Takes in what the other server says of itself: its name, its adapters, its serial port and
    /// a second network that both are in. `answers` says whether an address answers on an adapter
    /// of this server. Returns what has changed, each as a sentence.
    ///
    /// # Errors
    /// The other server has a name that settings cannot have.
    pub(super) fn learn(
        &mut self,
        own: &Facts,
        peer: &Facts,
        answers: &dyn Fn(IpAddr, &str) -> bool,
    ) -> Result<Vec<String>, String> {
        let mut news = Vec::new();
        let name = peer_name(&peer.host, &self.names[0])?;
        if !is_same_host(&name, &self.names[1]) {
            news.push(format!("{} is called {name}", self.names[1]));
            self.names[1] = name;
        }
        for ends in &mut self.links {
            let Some(network) = peer.networks.iter().find(|it| it.ip == ends[1].ip) else {
                continue;
            };
            let adapter = adapter_said(&network.adapter)?;
            if ends[1].adapter != adapter {
                news.push(format!("{} has {} on {adapter}", self.names[1], ends[1].ip));
                ends[1].adapter = adapter;
            }
        }
        if let Witness::Dongle(devices) = &mut self.witness
            && let [device] = &peer.devices[..]
            && devices[1] != *device
        {
            devices[1] = device_said(device)?.display().to_string();
            news.push(format!("the dongle is at {device} of {}", self.names[1]));
        }
        for ends in further_links(own, peer, &self.links) {
            if answers(ends[1].ip, &ends[0].adapter) {
                adapter_said(&ends[1].adapter)?;
                let (near, far) = (&ends[0].adapter, ends[1].ip);
                news.push(format!("a second link runs over {near}, where {far} answers"));
                self.links.push(ends);
                break;
            }
        }
        Ok(news)
    }
}

/// Returns the networks that both servers are in and no link uses yet. Both have the same address
/// on a bridge for containers or virtual machines, which is no network between them.
fn further_links(own: &Facts, peer: &Facts, links: &[[End; 2]]) -> Vec<[End; 2]> {
    let is_used = |network: &&Network| {
        links.iter().any(|ends| ends[0].adapter == network.adapter || network.contains(ends[0].ip))
    };
    let is_ipv4 = |end: &End| end.ip.is_ipv4();
    let family = links.first().is_none_or(|ends| is_ipv4(&ends[0]));
    let free = own.networks.iter().filter(|it| !is_used(it) && it.ip.is_ipv4() == family);
    let shared = free.filter_map(|network| {
        let other = peer.networks.iter().find(|it| network.contains(it.ip))?;
        (other.ip != network.ip).then(|| [End::at(network), End::at(other)])
    });
    shared.collect()
}

/// Returns the name under which the settings have a server with this host name.
///
/// # Errors
/// Says what is wrong with it and how to change it.
pub(super) fn node_name(host: &str) -> Result<String, String> {
    let rename = "give this node another host name: `hostnamectl set-hostname NAME`";
    if host.is_empty() || is_same_host(host, "localhost") {
        return Err(format!("the host name {host:?} is not unique; {rename}"));
    }
    name_said(host).map_err(|why| format!("the host name {host:?} cannot be used: {why}; {rename}"))
}

/// Returns the name of the other server.
///
/// # Errors
/// It is none, or that of this server.
fn peer_name(host: &str, own: &str) -> Result<String, String> {
    let name = node_name(host)?;
    if is_same_host(&name, own) {
        return Err(format!("both nodes are called {own}: give one of them another host name"));
    }
    Ok(name)
}

/// Returns whether two names are of one host: one may have its domain.
pub(super) fn is_same_host(one: &str, other: &str) -> bool {
    let (one, other) = (one.to_lowercase(), other.to_lowercase());
    let is_short = |short: &str, full: &str| {
        full.strip_prefix(short).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
    };
    is_short(&one, &other) || is_short(&other, &one)
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    /// Returns a server with these addresses.
    pub(crate) fn server(host: &str, networks: &[(&str, &str, u8)]) -> Facts {
        let network = |(adapter, ip, prefix): &(&str, &str, u8)| Network {
            adapter: (*adapter).to_owned(),
            ip: ip.parse().unwrap(),
            prefix: *prefix,
            is_lent: false,
        };
        let networks = networks.iter().map(network).collect();
        Facts { host: host.to_owned(), networks, devices: Vec::new() }
    }

    /// Returns the plan for two servers of the documentation.
    pub(crate) fn plan(witness: Witness) -> Plan {
        let end = |ip: [u8; 4]| End { adapter: "eth0".to_owned(), ip: ip.into() };
        Plan {
            cluster: "alpha-beta".to_owned(),
            key_file: "/etc/lifesign/key".into(),
            names: ["alpha", "beta"].map(str::to_owned),
            links: vec![[end([10, 77, 0, 1]), end([10, 77, 0, 2])]],
            witness,
            service: ([10, 77, 0, 100].into(), 24),
        }
    }

    #[test]
    fn the_other_server_corrects_what_was_assumed_of_it() {
        let own = server(
            "alpha",
            &[("eth0", "10.77.0.1", 24), ("docker0", "172.17.0.1", 16), ("eth1", "10.78.0.1", 24)],
        );
        let peer = server(
            "web2",
            &[("ens3", "10.77.0.2", 24), ("docker0", "172.17.0.1", 16), ("ens4", "10.78.0.2", 24)],
        );
        let mut learned = plan(Witness::Nobody);
        let news = learned.learn(&own, &peer, &|_, adapter| adapter == "eth1").unwrap();
        assert_eq!(news.len(), 3, "{news:?}");
        assert_eq!(learned.names, ["alpha", "web2"]);
        let ends: Vec<_> =
            learned.links.iter().map(|ends| ends.clone().map(|it| it.adapter)).collect();
        assert_eq!(ends, [["eth0", "ens3"], ["eth1", "ens4"]]);
        assert_eq!(learned.clone().learn(&own, &peer, &|_, _| true), Ok(Vec::new()));
        let mut silent = plan(Witness::Nobody);
        silent.learn(&own, &peer, &|_, _| false).unwrap();
        assert_eq!(silent.links.len(), 1, "a network where nobody answers is no link");
    }

    #[test]
    fn a_name_with_its_domain_is_the_same() {
        let own = server("alpha", &[("eth0", "10.77.0.1", 24)]);
        let named = |host| {
            let mut learned = plan(Witness::Nobody);
            let peer = server(host, &[("eth0", "10.77.0.2", 24)]);
            learned.learn(&own, &peer, &|_, _| true).map(|news| (news.len(), learned.names))
        };
        let names = ["alpha", "beta"].map(str::to_owned);
        assert_eq!(named("beta.example.com"), Ok((0, names)));
        assert!(named("Alpha").unwrap_err().contains("both nodes are called alpha"));
        for wrong in ["", "localhost", "localhost.localdomain", "be ta", "b\u{e4}ta"] {
            assert!(named(wrong).unwrap_err().contains("hostnamectl"), "{wrong}");
        }
    }
}
