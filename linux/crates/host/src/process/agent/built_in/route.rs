//! A host route to a service address, which this machine's routing daemon announces.
//!
//! The route is added after all services before it have started, and deleted before any of them
//! stops. The address itself belongs to the group and is under the kernel lease. Whatever takes the
//! address away also deletes the route: the end of authority, the supervisor of a killed daemon,
//! and the next start. If the daemon is frozen, its supervisor deletes the route while the lease
//! silences the address.

use std::{fmt, fs};

use lifesign_net::virtual_ip::error::Error;
use lifesign_net::virtual_ip::netlink::Netlink;
use lifesign_net::virtual_ip::route::HostRoute;

pub use crate::config::model::built_in::route::RoutePlan;

/// Why a route cannot be added. A text is the name of its interface.
#[derive(Debug, PartialEq, Eq)]
pub enum Obstacle {
    Kernel(Error),
    NoInterface(String),
    Down(String),
    NoIpv6(String),
}

impl fmt::Display for Obstacle {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Kernel(error) => error.fmt(out),
            Self::NoInterface(name) => write!(out, "this host has no interface {name}"),
            Self::Down(name) => write!(out, "the interface {name} is down"),
            Self::NoIpv6(name) => write!(out, "IPv6 is disabled on the interface {name}"),
        }
    }
}

impl RoutePlan {
    /// Adds the route, if the address is on this machine.
    ///
    /// # Errors
    /// Why there is none, in one line.
    pub fn start(&self) -> Result<String, String> {
        let mut netlink = open()?;
        let installed = netlink.addresses().map_err(said)?;
        if !installed.iter().any(|address| address.ip == self.ip) {
            return Err(format!("{} is not on this host: nothing would answer", self.ip));
        }
        let route = self.route(&mut netlink).map_err(said)?;
        netlink.add_route(route).map_err(said)?;
        self.look(&mut netlink)
    }

    /// Deletes the route, if it is there, and looks again.
    ///
    /// # Errors
    /// Why it is still there, in one line.
    pub fn stop(&self) -> Result<String, String> {
        let mut netlink = open()?;
        for route in netlink.routes().map_err(said)? {
            if route.ip == self.ip {
                // The supervisor may be quicker; what matters is what is left.
                let _gone = netlink.delete_route(route);
            }
        }
        let left = netlink.routes().map_err(said)?;
        if left.iter().any(|route| route.ip == self.ip) {
            return Err(format!("the route to {} is still there", self.ip));
        }
        Ok(String::new())
    }

    /// Says whether the route is there.
    ///
    /// # Errors
    /// What is there in place of it, in one line.
    pub fn monitor(&self) -> Result<String, String> {
        self.look(&mut open()?)
    }

    /// Finds out whether the route could be added.
    ///
    /// # Errors
    /// What is in the way.
    pub fn validate(&self) -> Result<(), Obstacle> {
        self.route(&mut Netlink::open().map_err(Obstacle::Kernel)?)?;
        let switch = format!("/proc/sys/net/ipv6/conf/{}/disable_ipv6", self.adapter);
        if self.ip.is_ipv6() && !fs::read_to_string(switch).is_ok_and(|it| it.trim() == "0") {
            return Err(Obstacle::NoIpv6(self.adapter.clone()));
        }
        Ok(())
    }

    fn route(&self, netlink: &mut Netlink) -> Result<HostRoute, Obstacle> {
        let adapters = netlink.adapters().map_err(Obstacle::Kernel)?;
        let adapter = adapters.iter().find(|adapter| adapter.name == self.adapter);
        let adapter = adapter.ok_or_else(|| Obstacle::NoInterface(self.adapter.clone()))?;
        if !adapter.up {
            return Err(Obstacle::Down(self.adapter.clone()));
        }
        Ok(HostRoute { ip: self.ip, index: adapter.index, metric: self.metric })
    }

    fn look(&self, netlink: &mut Netlink) -> Result<String, String> {
        let route = self.route(netlink).map_err(said)?;
        if netlink.routes().map_err(said)?.contains(&route) {
            return Ok(String::new());
        }
        Err(format!("the route to {} is not there", self.ip))
    }
}

fn open() -> Result<Netlink, String> {
    Netlink::open().map_err(said)
}

fn said(error: impl fmt::Display) -> String {
    error.to_string()
}

#[cfg(test)]
mod tests {
    use std::net::IpAddr;

    use lifesign_net::namespace::{self, Users};
    use lifesign_net::virtual_ip::lease::{Enforcer, EnforcerChoice};
    use lifesign_net::virtual_ip::netlink::Installed;
    use lifesign_net::virtual_ip::{Addresses, ServiceAddress};

    use super::*;
    use crate::config::model::agent::Parameter;

    fn plan(told: &[(&str, &str)]) -> Result<RoutePlan, String> {
        let parameter = |(name, value): &(&str, &str)| Parameter {
            name: (*name).to_owned(),
            value: (*value).to_owned(),
            span: 0..0,
        };
        let told: Vec<Parameter> = told.iter().map(parameter).collect();
        RoutePlan::read(&told).map_err(|fault| fault.to_string())
    }

    #[test]
    fn a_route_leads_to_one_address() {
        let read = plan(&[("prefix", "fd00::77/128"), ("adapter", "eth0"), ("metric", "5")]);
        let ip = "fd00::77".parse().unwrap();
        let (adapter, metric) = ("eth0".to_owned(), 5);
        let plan_read = RoutePlan { ip, adapter, metric, hold: None, convergence: None };
        assert_eq!(read, Ok(plan_read));
        for (told, expected) in [
            (
                ("prefix", "192.0.2.77"),
                "prefix: its prefix length is missing; write \"192.0.2.77/32\"",
            ),
            (
                ("prefix", "192.0.2/32"),
                "prefix: this is not an IP address; write \"192.0.2.77/32\"",
            ),
            (
                ("prefix", "192.0.2.0/24"),
                "prefix: it must be a host route: its prefix length is 32; write \"192.0.2.77/32\"",
            ),
        ] {
            assert_eq!(plan(&[told]), Err(expected.to_owned()));
        }
        assert!(plan(&[("prefix", "192.0.2.77/32"), ("metric", "-1")]).is_err());
    }

    #[test]
    fn a_route_is_there_from_start_to_stop_and_never_without_its_address() {
        let name = "process::agent::built_in::route::tests::\
                    a_route_is_there_from_start_to_stop_and_never_without_its_address";
        let entered = namespace::enter(name, Users::New);
        if entered.unwrap_or_else(|error| panic!("{error}")).is_none() {
            return;
        }
        for prefix in ["192.0.2.77/32", "fd00::77/128"] {
            let plan = plan(&[("prefix", prefix)]).unwrap();
            let ip = plan.ip;
            assert_eq!(plan.validate(), Ok(()), "a standby does not have the address");
            let error = plan.start().unwrap_err();
            assert_eq!(error, format!("{ip} is not on this host: nothing would answer"));
            let mut netlink = Netlink::open().unwrap();
            let address = Installed { index: 1, ip, prefix: if ip.is_ipv4() { 32 } else { 128 } };
            netlink.add_address(address, true, None).unwrap();
            assert_eq!(plan.monitor(), Err(format!("the route to {ip} is not there")));
            for _ in 0..2 {
                assert_eq!((plan.start(), plan.monitor()), (Ok(String::new()), Ok(String::new())));
            }
            assert_eq!(
                netlink.routes().unwrap(),
                [HostRoute { ip, index: 1, metric: plan.metric }]
            );
            for _ in 0..2 {
                assert_eq!(plan.stop(), Ok(String::new()));
            }
            assert_eq!(netlink.routes().unwrap(), []);
            assert!(netlink.addresses().unwrap().contains(&address));
        }
        let plan = plan(&[("prefix", "192.0.2.77/32"), ("adapter", "eth7")]).unwrap();
        assert_eq!(plan.start(), Err("this host has no interface eth7".to_owned()));
        assert_eq!(plan.validate(), Err(Obstacle::NoInterface("eth7".to_owned())));
        fs::write("/proc/sys/net/ipv6/conf/lo/disable_ipv6", "1").unwrap();
        let six = self::plan(&[("prefix", "fd00::77/128")]).unwrap();
        assert_eq!(six.validate(), Err(Obstacle::NoIpv6("lo".to_owned())));
        what_takes_an_address_down_withdraws_its_route();
    }

    fn what_takes_an_address_down_withdraws_its_route() {
        let ip: IpAddr = "192.0.2.77".parse().unwrap();
        let service = ServiceAddress { ip, prefix: 32, adapter: "lo".to_owned() };
        let plan = plan(&[("prefix", "192.0.2.77/32")]).unwrap();
        let choice = EnforcerChoice::Only(Enforcer::Nftables);
        let mut addresses = Addresses::open(&[vec![service]], choice).unwrap();
        let mut take_down = addresses.take_down().unwrap();
        let mut netlink = Netlink::open().unwrap();
        let other = HostRoute { ip: "192.0.2.78".parse().unwrap(), index: 1, metric: 1 };
        netlink.add_route(other).unwrap();
        for way in 0..3 {
            let address = Installed { index: 1, ip, prefix: 32 };
            netlink.add_address(address, true, None).unwrap();
            plan.start().unwrap();
            let second = HostRoute { ip, index: 1, metric: 5 };
            netlink.add_route(second).unwrap();
            match way {
                0 => assert_eq!(addresses.remove_leftovers(), Ok(vec![ip])),
                1 => assert_eq!(take_down.run(), Ok(1)),
                _ => assert_eq!(addresses.release(0), Ok(())),
            }
            assert_eq!(netlink.routes().unwrap(), [other]);
        }
        netlink.delete_route(other).unwrap();
    }
}
