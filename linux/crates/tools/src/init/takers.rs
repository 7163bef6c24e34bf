//! The members that may fetch an offer, and for whom it waits.

use core::net::IpAddr;

use lifesign_control::report::PeerState;
use lifesign_core::node::NodeId;
use lifesign_host::config::Config;

use super::facts::Facts;
use crate::operate;

#[derive(Clone, Debug)]
pub(super) struct Taker {
    pub(super) member: NodeId,
    pub(super) name: String,
    ip: IpAddr,
    pub(super) is_awaited: bool,
}

/// Returns the members with an address, besides the node `me`. If a daemon runs here, only those
/// are awaited that it does not hear.
pub(super) fn all(settings: &Config, me: &str) -> Vec<Taker> {
    let status = operate::report(&settings.control).ok();
    let peers = status.iter().filter(|it| it.cluster == settings.cluster).flat_map(|it| &it.peers);
    let alive: Vec<_> =
        peers.filter(|it| it.state == PeerState::Alive).map(|it| &*it.name).collect();
    let taker = |(member, name): (NodeId, &str)| {
        let ip = settings.links.iter().find_map(|link| link.udp()?.address(member))?;
        Some(Taker { member, name: name.to_owned(), ip, is_awaited: !alive.contains(&name) })
    };
    // The file that a witness server gets is that of the first witness.
    let is_served = |it: NodeId| !it.is_witness() || Some(it) == NodeId::witness(0);
    settings
        .members()
        .filter(|(member, name)| *name != me && is_served(*member))
        .filter_map(taker)
        .collect()
}

pub(super) fn awaited(takers: &[Taker]) -> Vec<&str> {
    takers.iter().filter(|it| it.is_awaited).map(|it| it.name.as_str()).collect()
}

/// Returns the place of a machine among the `takers`, by its addresses or the one that it calls
/// `from`; or whom the configuration names.
pub(super) fn find(takers: &[Taker], machine: &Facts, from: IpAddr) -> Result<usize, String> {
    takers.iter().position(|it| it.ip == from || machine.has(it.ip)).ok_or_else(|| {
        let named: Vec<_> = takers.iter().map(|it| format!("{} at {}", it.name, it.ip)).collect();
        format!("the configuration does not name this host, but {}", named.join(" and "))
    })
}

#[cfg(test)]
mod tests {
    use lifesign_host::config::sample::example;

    use super::*;
    use crate::init::plan::tests::server;

    #[test]
    fn a_machine_is_known_by_its_address() {
        let (takers, nowhere) = (all(&example(), "alpha"), [10, 1, 1, 1].into());
        let found = |ip: &str, from| {
            find(&takers, &server("any", &[("eth0", ip, 24)]), from).map(|at| &*takers[at].name)
        };
        assert_eq!(found("10.77.0.2", nowhere), Ok("beta"));
        assert_eq!(found("10.77.0.9", nowhere), Ok("quorum"));
        assert_eq!(found("192.0.2.1", [10, 77, 0, 9].into()), Ok("quorum"), "behind a router");
        assert!(found("10.77.0.3", nowhere).unwrap_err().contains("beta at 10.77.0.2"));
    }
}
