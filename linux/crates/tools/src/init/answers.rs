//! The three questions, and what is sensible as an answer.

use core::net::IpAddr;
use std::path::PathBuf;

use lifesign_host::config::quorum_disk::path_said;
use lifesign_host::config::value::{device_said, host_said, name_said, service_address_said};
use lifesign_host::process::quorum_disk::device::Device;

use super::facts::{Facts, Network};
use super::plan::{End, Witness, is_same_host};
use super::surroundings::Surroundings;

/// A question, and the option that answers it beforehand.
#[derive(Debug, PartialEq, Eq)]
pub struct Question {
    /// The option.
    pub option: &'static str,
    /// The question.
    pub text: &'static str,
    /// What each answer means.
    pub help: &'static str,
}

/// Who else serves.
pub(super) const PEER: Question = Question {
    option: "--peer",
    text: "The other node",
    help: "its host name, its address, or NAME=ADDRESS",
};

/// The name of a server that was given by its address.
pub(super) const PEER_NAME: Question = Question {
    option: "--peer NAME=ADDRESS",
    text: "Its host name",
    help: "as `hostname` prints it there",
};

/// What is served.
pub(super) const ADDRESS: Question = Question {
    option: "--address",
    text: "The virtual IP",
    help: "a free address in the nodes' network; one of the two answers for it at any time",
};

/// Who decides a tie.
pub(super) const WITNESS: Question = Question {
    option: "--witness",
    text: "Which witness decides when the nodes lose contact",
    help: "ADDRESS      a witness server: a third host that both reach; a small one does\n\
           dongle       a Raspberry Pi Pico with a cable to each node, in place of that\n\
           disk=DEVICE  an empty disk of 1 MiB or more that both nodes share\n\
           nobody       safe, but no failover: if either node stops, both stop serving",
};

/// The other server.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Peer {
    /// Its name, if the answer or this machine knows it.
    pub(super) name: Option<String>,
    /// The networks that both are in. The other server may call its adapters something else.
    pub(super) links: Vec<[End; 2]>,
}

/// Judges an answer to [`PEER`].
///
/// # Errors
/// Says why it is no other server in a network of this one.
pub(super) fn peer(answer: &str, own: &Facts, around: &dyn Surroundings) -> Result<Peer, String> {
    let (name, ips) = member(answer, around)?;
    if let Some(name) = name.as_deref().filter(|name| is_same_host(name, &own.host)) {
        return Err(format!("{name} is this node"));
    }
    if let Some(ip) = ips.iter().find(|ip| own.has(**ip) || ip.is_loopback()) {
        return Err(format!("{ip} is this node"));
    }
    let mut links: Vec<[End; 2]> = Vec::new();
    for (ip, network) in ips.iter().filter_map(|ip| Some((*ip, own.network_of(*ip)?))) {
        let is_new = links.iter().all(|[near, _]| near.adapter != network.adapter);
        let is_like_first = links.first().is_none_or(|[near, _]| near.ip.is_ipv4() == ip.is_ipv4());
        if is_new && is_like_first {
            let far = End { adapter: network.adapter.clone(), ip };
            links.push([End::at(network), far]);
        }
    }
    if links.is_empty() {
        return Err(format!(
            "{} is in no network of this node ({}): a virtual IP moves only within a subnet",
            ips.iter().map(IpAddr::to_string).collect::<Vec<_>>().join(", "),
            own.listed()
        ));
    }
    Ok(Peer { name, links })
}

/// Judges an answer to [`ADDRESS`]; `links` are between the servers.
///
/// # Errors
/// Says why the servers cannot share it.
pub(super) fn service(
    answer: &str,
    own: &Facts,
    links: &[[End; 2]],
    around: &dyn Surroundings,
) -> Result<(IpAddr, u8), String> {
    let (ip, prefix) = match answer.split_once('/') {
        None => (host_said(answer)?, None),
        Some((ip, _)) => {
            let whole = service_address_said(answer)?;
            if !whole.adapter.is_empty() {
                return Err(format!("write it without the interface: {ip}/{}", whole.prefix));
            }
            (whole.ip, Some(whole.prefix))
        }
    };
    let Some(network) = own.network_of(ip) else {
        return Err(format!("{ip} is in no network of this node ({})", own.listed()));
    };
    let prefix = prefix.unwrap_or(network.prefix);
    service_address_said(&format!("{ip}/{prefix}"))?;
    if own.has(ip) {
        return Err(format!("{ip} belongs to this node: the virtual IP must be an unused address"));
    }
    if links.iter().any(|[_, far]| far.ip == ip) {
        return Err(format!(
            "{ip} belongs to the other node: the virtual IP must be an unused address"
        ));
    }
    // Without the right to ask, the daemon asks before it takes the address.
    match around.holder_of(ip, &network.adapter) {
        Ok(Some(mac)) => {
            Err(format!("{ip} is in use: {mac} answers for it on {}", network.adapter))
        }
        Ok(None) | Err(_) => Ok((ip, prefix)),
    }
}

/// Judges an answer to [`WITNESS`].
///
/// # Errors
/// Says why it cannot decide.
pub(super) fn witness(
    answer: &str,
    own: &Facts,
    links: &[[End; 2]],
    around: &dyn Surroundings,
) -> Result<Witness, String> {
    let (word, device) = answer.split_once('=').map_or((answer, None), |(a, b)| (a, Some(b)));
    match (word.to_lowercase().as_str(), device) {
        ("nobody", None) => return Ok(Witness::Nobody),
        ("dongle", Some(device)) => {
            let device = device_said(device)?.display().to_string();
            return Ok(Witness::Dongle([device.clone(), device]));
        }
        ("dongle", None) => {
            return match &own.devices[..] {
                [device] => Ok(Witness::Dongle([device.clone(), device.clone()])),
                [] => Err("no serial adapter was found: write dongle=/dev/ttyS0".to_owned()),
                more => {
                    Err(format!("there are several: write dongle={}", more.join(" or dongle=")))
                }
            };
        }
        _ => {}
    }
    let (name, ips) = member(answer, around)?;
    let is_ipv4 = links.first().is_none_or(|[near, _]| near.ip.is_ipv4());
    let Some(ip) = ips.iter().find(|ip| ip.is_ipv4() == is_ipv4) else {
        let family = if is_ipv4 { "IPv4" } else { "IPv6" };
        return Err(format!("the nodes use {family}, so the witness server needs such an address"));
    };
    if own.has(*ip) || ip.is_loopback() || links.iter().any(|[_, far]| far.ip == *ip) {
        return Err(format!("{ip} is one of the two nodes: the witness must be a third host"));
    }
    Ok(Witness::QuorumServer { name: name.unwrap_or_else(|| "tiebreak".to_owned()), ip: *ip })
}

/// Judges an answer to [`WITNESS`] if it names a quorum disk.
pub(super) fn disk(answer: &str) -> Option<Result<PathBuf, String>> {
    let (word, device) = answer.split_once('=').unwrap_or((answer, ""));
    word.eq_ignore_ascii_case("disk").then(|| {
        let path = path_said(device)?;
        Device::open_unused(&path).map(|_| path.clone()).map_err(|why| format!("{device} {why}"))
    })
}

/// Judges an answer to [`PEER_NAME`].
///
/// # Errors
/// It is no name for a server, or that of this one.
pub(super) fn peer_name(answer: &str, own: &Facts) -> Result<String, String> {
    let name = name_said(answer)?;
    if is_same_host(&name, &own.host) {
        return Err(format!("{name} is this node"));
    }
    Ok(name)
}

/// Reads `NAME=ADDRESS[,ADDRESS]`, an address or a host name.
fn member(
    answer: &str,
    around: &dyn Surroundings,
) -> Result<(Option<String>, Vec<IpAddr>), String> {
    if let Some((name, ips)) = answer.split_once('=') {
        let ips: Result<Vec<IpAddr>, String> = ips.split(',').map(host_said).collect();
        return Ok((Some(name_said(name)?), ips?));
    }
    if answer.parse::<IpAddr>().is_ok() {
        let ip = host_said(answer)?;
        let name = around.name_of(ip).and_then(|name| name_said(&name).ok());
        return Ok((name, vec![ip]));
    }
    let name = name_said(answer)?;
    let ips = around.lookup(&name);
    if ips.is_empty() {
        return Err(format!("no address is known for {name}: write {name}=ADDRESS"));
    }
    Ok((Some(name), ips))
}

/// Returns a warning for each address of a link that is lent.
pub(super) fn lent(own: &Facts, links: &[[End; 2]]) -> Vec<String> {
    let is_used = |network: &&Network| links.iter().any(|[near, _]| near.ip == network.ip);
    let lent = own.networks.iter().filter(|it| it.is_lent).filter(is_used);
    let said = lent.map(|it| {
        format!(
            "{} on {} is a dynamic address (DHCP): if it changes, the nodes lose contact; give \
             this node a static address",
            it.ip, it.adapter
        )
    });
    said.collect()
}

#[cfg(test)]
mod tests {
    use super::super::plan::tests::{plan, server};
    use super::*;

    /// A network in which beta has two addresses, and 10.77.0.50 is in use.
    #[derive(Debug)]
    struct Known;

    impl Surroundings for Known {
        fn lookup(&self, name: &str) -> Vec<IpAddr> {
            match name {
                "beta" => vec![[10, 77, 0, 2].into(), [10, 78, 0, 2].into()],
                "alpha" => vec![[127, 0, 1, 1].into()],
                "far" => vec![[192, 0, 2, 1].into()],
                _ => Vec::new(),
            }
        }

        fn name_of(&self, ip: IpAddr) -> Option<String> {
            (ip == IpAddr::from([10, 77, 0, 2])).then(|| "beta".to_owned())
        }

        fn holder_of(&self, ip: IpAddr, adapter: &str) -> Result<Option<String>, String> {
            assert_eq!(adapter, "eth0");
            Ok((ip == IpAddr::from([10, 77, 0, 50])).then(|| "02:00:00:00:00:07".to_owned()))
        }
    }

    fn alpha() -> Facts {
        server("alpha", &[("eth0", "10.77.0.1", 24), ("eth1", "10.78.0.1", 24)])
    }

    fn links() -> Vec<[End; 2]> {
        plan(Witness::Nobody).links
    }

    #[test]
    fn the_other_server_is_found_by_name_or_address() {
        let found = |answer| {
            let peer = peer(answer, &alpha(), &Known)?;
            let ips = peer.links.iter().map(|[near, far]| format!("{} {}", near.adapter, far.ip));
            Ok::<_, String>((peer.name, ips.collect::<Vec<_>>().join(", ")))
        };
        let beta = || Some("beta".to_owned());
        assert_eq!(found("beta"), Ok((beta(), "eth0 10.77.0.2, eth1 10.78.0.2".to_owned())));
        assert_eq!(found("10.77.0.2"), Ok((beta(), "eth0 10.77.0.2".to_owned())));
        assert_eq!(found("10.77.0.3"), Ok((None, "eth0 10.77.0.3".to_owned())));
        assert_eq!(found("c=10.78.0.3"), Ok((Some("c".to_owned()), "eth1 10.78.0.3".to_owned())));
        for (wrong, why) in [
            ("alpha", "alpha is this node"),
            ("10.77.0.1", "10.77.0.1 is this node"),
            ("gamma", "no address is known for gamma: write gamma=ADDRESS"),
            ("far", "192.0.2.1 is in no network of this node (10.77.0.1/24 on eth0, 10.78"),
            ("be ta", "a name is 1 to 64 letters"),
            ("beta=here", "not an IP address"),
            ("", "a name is 1 to 64 letters"),
        ] {
            let said = found(wrong).unwrap_err();
            assert!(said.contains(why), "{wrong}: {said}");
        }
    }

    #[test]
    fn a_service_address_is_free_and_in_the_network() {
        let judged = |answer| service(answer, &alpha(), &links(), &Known);
        let good = Ok(([10, 77, 0, 100].into(), 24));
        assert_eq!(judged("10.77.0.100"), good);
        assert_eq!(judged("10.77.0.100/24"), good);
        for (wrong, why) in [
            ("10.79.0.100", "10.79.0.100 is in no network of this node (10.77.0.1/24 on eth0"),
            ("10.77.0.1", "belongs to this node"),
            ("10.77.0.2", "belongs to the other node"),
            ("10.77.0.50", "10.77.0.50 is in use: 02:00:00:00:00:07 answers for it on eth0"),
            ("10.77.0.255", "the address of the network or its broadcast address"),
            ("10.77.0.100/24@eth0", "write it without the interface: 10.77.0.100/24"),
            ("www", "not an IP address"),
        ] {
            let said = judged(wrong).unwrap_err();
            assert!(said.contains(why), "{wrong}: {said}");
        }
    }

    #[test]
    fn a_tie_is_decided_by_a_third_machine_a_dongle_or_nobody() {
        let device = "/dev/serial/by-id/usb-1".to_owned();
        let mut own = alpha();
        let judged = |own: &Facts, answer| witness(answer, own, &links(), &Known);
        assert_eq!(judged(&own, "nobody"), Ok(Witness::Nobody));
        let server = |name: &str, ip: [u8; 4]| {
            Ok(Witness::QuorumServer { name: name.to_owned(), ip: ip.into() })
        };
        assert_eq!(judged(&own, "10.9.0.9"), server("tiebreak", [10, 9, 0, 9]));
        assert_eq!(judged(&own, "tie=10.9.0.9"), server("tie", [10, 9, 0, 9]));
        assert_eq!(judged(&own, "far"), server("far", [192, 0, 2, 1]));
        for (wrong, why) in [
            ("10.77.0.2", "10.77.0.2 is one of the two nodes: the witness must be a third host"),
            ("alpha", "127.0.1.1 is one of the two nodes"),
            ("fd00::9", "the nodes use IPv4, so the witness server needs such an address"),
            ("dongle", "no serial adapter was found: write dongle=/dev/ttyS0"),
            ("nobodi", "no address is known for nobodi"),
        ] {
            let said = judged(&own, wrong).unwrap_err();
            assert!(said.contains(why), "{wrong}: {said}");
        }
        own.devices = vec![device.clone()];
        assert_eq!(judged(&own, "dongle"), Ok(Witness::Dongle([device.clone(), device])));
        own.devices.push("/dev/serial/by-id/usb-2".to_owned());
        assert!(
            judged(&own, "dongle").unwrap_err().contains("write dongle=/dev/serial/by-id/usb-1")
        );
        assert_eq!(
            judged(&own, "dongle=/dev/ttyS1"),
            Ok(Witness::Dongle(["/dev/ttyS1"; 2].map(str::to_owned)))
        );
    }

    #[test]
    fn a_lent_address_is_warned_of_where_it_is_used() {
        let mut own = alpha();
        assert_eq!(lent(&own, &links()), [""; 0]);
        own.networks[1].is_lent = true;
        assert_eq!(lent(&own, &links()), [""; 0]);
        own.networks[0].is_lent = true;
        let [said] = &lent(&own, &links())[..] else { panic!() };
        assert!(said.starts_with("10.77.0.1 on eth0 is a dynamic address (DHCP"), "{said}");
    }
}
