//! What real servers have besides their cables: a container behind a bridge, a tunnel without
//! Ethernet headers, forwarding with NAT, strict `rp_filter`, and a firewall.
//!
//! Every server has the same private addresses for these, as with Docker.

use std::fs;
use std::net::Ipv4Addr;

use lifesign::lab::machine::Machine;
use lifesign::lab::namespace::cable;
use lifesign_tests::needs;

use crate::trial::Trial;

/// The UDP port at which a server answers by itself.
pub(super) const HOST_PORT: u16 = 7000;
/// The UDP port that a server passes on to its container by DNAT.
pub(super) const PUBLISHED_PORT: u16 = 7001;
/// The address of each container.
pub(super) const CONTAINER: Ipv4Addr = Ipv4Addr::new(172, 17, 0, 2);

/// The machines that reach the clients' network through one server.
#[derive(Debug)]
pub(super) struct Gateway {
    pub(super) container: Machine,
    /// The far end of the tunnel.
    pub(super) remote: Machine,
}

impl Gateway {
    /// Sets the server `name` up as a gateway.
    pub(super) fn build(trial: &mut Trial, name: &str) -> Self {
        let program = trial.cluster().program().to_owned();
        let [container, remote] =
            [(); 2].map(|()| Machine::new(program.clone()).expect("a machine"));
        let server = trial.cluster_mut().lab_mut().machine(name);
        for (key, value) in SYSCTLS {
            set_sysctl(server, key, value);
        }
        for (near, machine) in [("veth0", &container), ("wan0", &remote)] {
            let lay = || {
                cable::lay(near, "uplink").and_then(|()| cable::give("uplink", machine.network()))
            };
            server.within(|| Ok(lay())).expect("a namespace").expect("a cable");
        }
        run_ip(server, ON_SERVER);
        run_ip(&container, IN_CONTAINER);
        run_ip(&remote, AT_REMOTE);
        load_firewall(trial, name);
        Self { container, remote }
    }
}

/// Loads the firewall of a server.
pub(super) fn load_firewall(trial: &mut Trial, name: &str) {
    let rules = format!(
        "table inet host {{
            chain input {{
                type filter hook input priority 0; policy drop;
                ct state established,related accept
                iif lo accept
                meta l4proto {{ icmp, igmp, ipv6-icmp }} accept
                udp dport {{ 4790, 6940, {HOST_PORT} }} accept
                tcp dport {{ 5432, 6379 }} accept
            }}
            chain forward {{
                type filter hook forward priority 0; policy drop;
                # The switch asks every server all the time, and the holder gets that once.
                iifname eth0 oifname eth0 drop
                ct state established,related accept
                ct status dnat accept
                iifname {{ docker0, tun0 }} accept
            }}
            chain prerouting {{
                type nat hook prerouting priority -100;
                fib daddr type local udp dport {PUBLISHED_PORT} dnat ip to {CONTAINER}
            }}
            chain postrouting {{
                type nat hook postrouting priority 100;
                oifname eth0 ip saddr 172.16.0.0/12 masquerade
            }}
        }}\n"
    );
    trial.write("firewall.nft", &rules);
    let file = trial.cluster().directory().join("firewall.nft");
    trial.run_on(name, &format!("nft -f {}", file.display()));
}

/// Sets a key below `net.ipv4` on a machine.
pub(super) fn set_sysctl(machine: &Machine, key: &str, value: &str) {
    let written = machine.within(|| fs::write(format!("/proc/sys/net/ipv4/{key}"), value));
    written.unwrap_or_else(|error| panic!("set {key}: {error}"));
}

fn run_ip(machine: &Machine, lines: &[&str]) {
    for line in lines {
        let mut command = needs::command(&format!("ip {line}"));
        let output = machine.within(|| command.output()).expect("a command");
        assert!(output.status.success(), "ip {line}: {output:?}");
    }
}

/// `rp_filter` is set for each interface and not for `all`, so that one can do without it.
const SYSCTLS: [(&str, &str); 6] = [
    ("ip_forward", "1"),
    ("conf/all/rp_filter", "0"),
    ("conf/default/rp_filter", "1"),
    ("conf/eth0/rp_filter", "1"),
    ("conf/eth1/rp_filter", "1"),
    // An ARP request that is lost does not hold an audit up for a second.
    ("neigh/eth0/retrans_time_ms", "100"),
];

/// VXLAN-GPE carries bare IP as `WireGuard` and TUN do, and needs neither a key nor a process.
const ON_SERVER: &[&str] = &[
    "link add docker0 up type bridge",
    "link set veth0 master docker0 up",
    "address add 172.17.0.1/16 dev docker0",
    "link set wan0 up",
    "address add 192.0.2.1/24 dev wan0",
    "link add tun0 up type vxlan external gpe",
    "route add 172.18.0.2 encap ip id 1 dst 192.0.2.2 dev tun0",
    "address add 172.18.0.1/32 dev tun0",
];

const IN_CONTAINER: &[&str] = &[
    "link set uplink up",
    "address add 172.17.0.2/16 dev uplink",
    "route add default via 172.17.0.1",
];

const AT_REMOTE: &[&str] = &[
    "link set uplink up",
    "address add 192.0.2.2/24 dev uplink",
    "link add tun0 up type vxlan external gpe",
    "address add 172.18.0.2/32 dev tun0",
    "route add 10.77.0.0/24 encap ip id 1 dst 192.0.2.1 dev tun0",
];
