//! What `lifesign init` asks the network: addresses of names, and who answers for an address.

use core::fmt::Debug;
use core::net::IpAddr;
use std::fs;
use std::path::Path;

use lifesign_core::time::Duration;
use lifesign_net::virtual_ip::inquiry;

use crate::linux_ha::surroundings::{Machine, Surroundings as _};

/// A source of answers.
pub trait Surroundings: Debug {
    /// Returns the addresses of a host name; none if it is unknown.
    fn lookup(&self, name: &str) -> Vec<IpAddr>;

    /// Returns the host name of an address, if this machine knows it.
    fn name_of(&self, ip: IpAddr) -> Option<String>;

    /// Returns the hardware address of the machine that answers for `ip` on an adapter.
    ///
    /// # Errors
    /// This process may not ask, or cannot.
    fn holder_of(&self, ip: IpAddr, adapter: &str) -> Result<Option<String>, String>;

    /// Returns where `/dev` and `/sys` are, if devices may be set up.
    fn root(&self) -> Option<&Path> {
        None
    }
}

/// The network of this machine.
#[derive(Clone, Copy, Debug)]
pub struct Here;

impl Surroundings for Here {
    fn root(&self) -> Option<&Path> {
        Some(Path::new("/"))
    }

    fn lookup(&self, name: &str) -> Vec<IpAddr> {
        Machine.lookup(name)
    }

    fn name_of(&self, ip: IpAddr) -> Option<String> {
        name_in(&fs::read_to_string("/etc/hosts").ok()?, ip)
    }

    fn holder_of(&self, ip: IpAddr, adapter: &str) -> Result<Option<String>, String> {
        let found = inquiry::holder_of(ip, adapter, WAIT).map_err(|error| error.to_string())?;
        let shown = |mac: [u8; 6]| mac.map(|byte| format!("{byte:02x}")).join(":");
        Ok(found.map(shown))
    }
}

/// How long an answer is waited for. Neighbours answer within milliseconds; three questions make up
/// for one that is lost.
const WAIT: Duration = Duration::from_millis(900);

/// Returns the first name of an address in a text like that of /etc/hosts.
fn name_in(hosts: &str, ip: IpAddr) -> Option<String> {
    hosts.lines().find_map(|line| {
        let mut words = line.split('#').next()?.split_whitespace();
        let is_meant = words.next()?.parse() == Ok(ip);
        words.next().filter(|_| is_meant).map(str::to_owned)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_stand_behind_their_address() {
        let hosts = "# 10.0.0.1 no\n127.0.0.1\tlocalhost\n10.0.0.1 alpha.example alpha # x\n\n::1";
        assert_eq!(name_in(hosts, [10, 0, 0, 1].into()).as_deref(), Some("alpha.example"));
        assert_eq!(name_in(hosts, [10, 0, 0, 2].into()), None);
        assert_eq!(name_in(hosts, "::1".parse().unwrap()), None);
    }
}
