//! The servers of the cluster: those whose files there are, and those that the files and the
//! options name.

use core::net::IpAddr;

use lifesign_core::node::MAX_NODES;
use lifesign_host::config::keepalived::{Fault, FaultExt, Place};
use lifesign_host::config::value::name_said;
use lifesign_net::virtual_ip::is_link_local;

use super::instance::Instance;
use super::node::Node;
use crate::import::account::{Account, open};
use crate::linux_ha::surroundings::Surroundings;
use crate::linux_ha::{Choices, NodeAddress};

/// A server of the cluster.
#[derive(Clone, Debug)]
pub(super) struct Server {
    pub(super) name: String,
    pub(super) naming: Naming,
    /// Its address, if that is known.
    pub(super) ip: Option<IpAddr>,
    pub(super) interface: Option<String>,
    /// The index of its file, if there is one.
    pub(super) file: Option<usize>,
}

/// Where the name of a server is from; the later, the more it can be relied on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Naming {
    /// It stands for one that is not known.
    Open,
    /// `router_id`, which need not be the host name.
    Router,
    /// The name of this machine, on which the only file is taken to run.
    Host,
    Given,
}

/// Refuses one more server beside `count`, which the line at `place` would make.
pub(super) fn admit(count: usize, place: &Place) -> Result<(), Fault> {
    let what = format!("there can be {MAX_NODES} servers, and this is one more");
    if count < MAX_NODES { Ok(()) } else { Err(Fault::new(place, what, "make smaller clusters")) }
}

pub(super) fn of(
    nodes: &[Node<'_>],
    choices: &Choices,
    here: &dyn Surroundings,
    account: &mut Account,
) -> Vec<Server> {
    let (mut servers, links) = (Vec::new(), links(nodes, choices));
    for (at, link) in links.iter().enumerate() {
        if let Some((place, ip)) =
            link.own.filter(|own| servers.iter().any(|it: &Server| it.ip == Some(own.1)))
        {
            let what = format!("{ip} is also the address of the node of an earlier file");
            account.fault(Fault::new(place, what, "give the file of each node once"));
        }
        let server = with_file(nodes, at, &servers, (choices, here));
        servers.push(Server {
            ip: link.own.map(|own| own.1),
            interface: link.interface.map(str::to_owned),
            ..server
        });
    }
    if let Err(fault) = add_peers(&mut servers, &links) {
        account.fault(fault);
    }
    while servers.len() < 2 {
        servers.push(Server::unknown(servers.len(), None));
    }
    note_other_addresses(&servers, nodes, account);
    let (known, further): (Vec<_>, Vec<_>) = choices.addresses.iter().partition(|address| {
        servers.iter().any(|it| it.name == address.node || it.ip == Some(address.ip))
    });
    known.into_iter().chain(further).for_each(|address| assign(&mut servers, address));
    let networks = here.networks();
    for server in servers.iter_mut().filter(|it| it.ip.is_none() && it.name == here.host()) {
        let all = || nodes.iter().flat_map(|node| &node.instances).flat_map(|it| &it.addresses);
        let own = networks.iter().filter(|it| Some(&it.adapter) == server.interface.as_ref());
        // keepalived may have a virtual IP there at this moment.
        server.ip = own.map(|it| it.ip).find(|ip| ip.is_ipv4() && all().all(|it| it.ip != *ip));
    }
    servers
}

impl Server {
    fn unknown(at: usize, ip: Option<IpAddr>) -> Self {
        let name = format!("server{}", at + 1);
        Self { name, naming: Naming::Open, ip, interface: None, file: None }
    }
}

/// What a file says of the network on which the nodes talk.
#[derive(Debug)]
struct Link<'f> {
    interface: Option<&'f str>,
    own: Option<(&'f Place, IpAddr)>,
    peers: Vec<(&'f Place, IpAddr)>,
}

/// Returns the link of each file: that of its first instance with addresses of nodes in the family
/// of the options, or else of the first such address.
fn links<'f>(nodes: &[Node<'f>], choices: &Choices) -> Vec<Link<'f>> {
    let named = |it: &Instance<'f>| {
        let all = it.source.iter().chain(&it.peers).map(|(_, ip)| *ip);
        all.filter(|ip| !is_link_local(*ip)).collect::<Vec<_>>()
    };
    let given = choices.addresses.iter().map(|it| it.ip);
    let mut all = given
        .chain(choices.witness.iter().filter_map(|it| it.ip))
        .chain(nodes.iter().flat_map(|node| &node.instances).flat_map(named));
    let is_ipv4 = all.next().is_none_or(|ip| ip.is_ipv4());
    let fits = |ip: &IpAddr| ip.is_ipv4() == is_ipv4 && !is_link_local(*ip);
    let link = |node: &Node<'f>| {
        let found = node.instances.iter().find(|it| named(it).iter().any(fits));
        Link {
            interface: found.or_else(|| node.instances.first()).and_then(|it| it.interface),
            own: found.and_then(|it| it.source).filter(|own| fits(&own.1)),
            peers: found
                .iter()
                .flat_map(|it| &it.peers)
                .filter(|it| fits(&it.1))
                .copied()
                .collect(),
        }
    };
    nodes.iter().map(link).collect()
}

/// Returns the server of the file with the index `at`, without its link.
fn with_file(
    nodes: &[Node<'_>],
    at: usize,
    before: &[Server],
    (choices, here): (&Choices, &dyn Surroundings),
) -> Server {
    let node = &nodes[at];
    let router = |node: &Node<'_>| node.router_id.map(|line| line.peek(1).to_owned());
    let is_unique = nodes.iter().filter(|other| router(other) == router(node)).count() == 1;
    let is_another = |name: &String| nodes.iter().all(|it| it.file.id.as_ref() != Some(name));
    let is_first = nodes.iter().position(|it| it.file.id.is_none()) == Some(at);
    let names = [
        (node.file.id.clone(), Naming::Given),
        (choices.node.clone().filter(|name| is_first && is_another(name)), Naming::Given),
        (router(node).filter(|_| is_unique && nodes.len() > 1), Naming::Router),
        ((nodes.len() == 1).then(|| here.host()), Naming::Host),
    ];
    let is_free =
        |name: &String| name_said(name).is_ok() && before.iter().all(|it| it.name != *name);
    let named = names.into_iter().find_map(|(name, naming)| Some((name.filter(is_free)?, naming)));
    let unknown = Server::unknown(at, None);
    let (name, naming) = named.unwrap_or((unknown.name, unknown.naming));
    if let Some(line) = node.router_id.filter(|_| naming == Naming::Router) {
        line.take_value();
    }
    Server { name, naming, ip: None, interface: None, file: Some(at) }
}

/// Gives the peers to the servers that they mean, or makes them servers.
fn add_peers(servers: &mut Vec<Server>, links: &[Link<'_>]) -> Result<(), Fault> {
    for (place, ip) in links.iter().flat_map(|link| &link.peers) {
        if servers.iter().any(|it| it.ip == Some(*ip)) {
            continue;
        }
        let lists_it = |at: usize| links[at].peers.iter().any(|peer| peer.1 == *ip);
        let lacks_ip = |it: &Server| it.ip.is_none() && it.file.is_some();
        // A server is none of its own peers, unless all files list all servers.
        if let Some(server) =
            servers.iter_mut().find(|it| lacks_ip(it) && !it.file.is_some_and(lists_it))
        {
            server.ip = Some(*ip);
        } else if links.len() == 1 || !servers.iter().any(lacks_ip) {
            admit(servers.len(), place)?;
            servers.push(Server::unknown(servers.len(), Some(*ip)));
        }
    }
    Ok(())
}

/// Remarks on the addresses of nodes that no server has got.
fn note_other_addresses(servers: &[Server], nodes: &[Node<'_>], account: &mut Account) {
    let remark = "This address of a node is not in `[[link]]`. Write it there, or into a second \
                  link if it is on another network.";
    for instance in nodes.iter().flat_map(|node| &node.instances) {
        for (place, ip) in instance.source.iter().chain(&instance.peers) {
            if servers.iter().all(|server| server.ip != Some(*ip)) {
                account.note(place, &ip.to_string(), open(remark));
            }
        }
    }
}

/// Obeys `--address`. It means the server with its name or its address, else the first whose name
/// is not known, else a further one.
fn assign(servers: &mut Vec<Server>, address: &NodeAddress) {
    let find = |is_it: &dyn Fn(&Server) -> bool| servers.iter().position(is_it);
    let found = find(&|it| it.name == address.node)
        .or_else(|| find(&|it| it.ip == Some(address.ip) && it.naming < Naming::Given))
        .or_else(|| find(&|it| it.naming == Naming::Open && it.ip.is_none()))
        .or_else(|| find(&|it| it.naming == Naming::Router && it.ip.is_none()))
        .or_else(|| find(&|it| it.naming == Naming::Open));
    let at = found.unwrap_or_else(|| {
        servers.push(Server::unknown(0, None));
        servers.len() - 1
    });
    let server = &mut servers[at];
    (server.name, server.naming, server.ip) =
        (address.node.clone(), Naming::Given, Some(address.ip));
    server.interface = address.adapter.clone().or_else(|| server.interface.take());
}
