//! The table that keeps the host's NAT from speaking for a service address that the host does not
//! have. It is the same for every enforcer, and no renewal changes it.
//!
//! Its [`rules`] need connection tracking and would switch that on. So a version of IP has the
//! table only while the host has NAT of its own for that version.

mod rules;

use std::net::IpAddr;

use lifesign_core::time::{Duration, Instant};
use nix::errno::Errno;

use super::super::error::Error;
use super::super::message::{Message, NETFILTER_HEADER_LEN};
use super::Nftables;
use super::batch::{CHAIN_KIND, CHAIN_NAME, CHAIN_TABLE, GET_CHAIN, answer_to};
use super::content::Finding;
use super::set::Family;

/// A service address that the table covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Covered {
    pub(crate) ip: IpAddr,
    /// The priority by which BPF programs recognize translated packets to it, where they run.
    pub(crate) priority: Option<u32>,
}

/// The table of one version of IP.
#[derive(Debug)]
pub(crate) struct NatTable {
    tables: Nftables,
    family: Family,
    /// The host's NAT chain that was found last. Asking for it spares a list of all chains.
    found: Option<Chain>,
    /// What the table covers that was installed last.
    installed: Option<Vec<Covered>>,
    /// The addresses that it knows to be in a VRF, and when it was last told.
    in_vrf: (Vec<IpAddr>, Instant),
}

/// What names a chain to the kernel.
#[derive(Debug)]
struct Chain {
    family: Family,
    table: Vec<u8>,
    name: Vec<u8>,
}

impl NatTable {
    /// Connects for both versions of IP, and changes nothing.
    ///
    /// # Errors
    /// [`Error::Call`] where the kernel has no nftables.
    pub(crate) fn join() -> Result<[Self; 2], Error> {
        let join = |family| {
            let mut tables = Nftables::connect(NAME)?;
            tables.has_table(family)?;
            Ok(Self {
                tables,
                family,
                found: None,
                installed: None,
                in_vrf: (Vec::new(), Instant::ZERO),
            })
        };
        Ok([join(Family::Ipv4)?, join(Family::Ipv6)?])
    }

    /// Installs the table for those of `addresses` that are of its version, or removes it where it
    /// is not needed. One that somebody has altered is replaced. Returns whether it is there.
    pub(crate) fn maintain(&mut self, addresses: &[Covered]) -> Result<bool, Error> {
        let is_ours = |it: &Covered| self.is_for(it.ip);
        let addresses: Vec<Covered> = addresses.iter().copied().filter(is_ours).collect();
        if addresses.is_empty() || !(has_legacy_nat(self.family) || self.has_nat_chain()?) {
            return self.remove().map(|()| false);
        }
        if self.installed.as_ref() == Some(&addresses) && self.tables.inspect() != Finding::Altered
        {
            return Ok(true);
        }
        let family = self.family;
        self.tables.replace_tables(&[family], |tables| {
            tables.batch.begin();
            tables.batch.remove_tables(&[family]);
            tables.batch.add_nat_table(family, &addresses);
            tables.send("install the table for NAT").map_err(|failure| failure.error)
        })?;
        self.installed = Some(addresses);
        self.in_vrf.0.clear();
        Ok(true)
    }

    /// Tells the table, if it is installed, which addresses the host has in a VRF. The kernel
    /// forgets that unless it is repeated, so it does not outlast the address of a frozen daemon.
    pub(crate) fn know_in_vrf(&mut self, ips: &[IpAddr], now: Instant) -> Result<(), Error> {
        let ips: Vec<IpAddr> = ips.iter().copied().filter(|ip| self.is_for(*ip)).collect();
        let (known, told) = &self.in_vrf;
        let is_current = *known == ips && (ips.is_empty() || now < *told + REPEAT_VRF_EVERY);
        if is_current || self.installed.is_none() {
            return Ok(());
        }
        self.tables.batch.begin();
        self.tables.batch.put_in_vrf(self.family, &ips, VRF_TIMEOUT_MS);
        self.tables.send("change the table for NAT").map_err(|failure| failure.error)?;
        self.in_vrf = (ips, now);
        Ok(())
    }

    /// Returns whether it has been installed, and not removed by this connection.
    pub(crate) const fn is_installed(&self) -> bool {
        self.installed.is_some()
    }

    fn is_for(&self, ip: IpAddr) -> bool {
        ip.is_ipv4() == (self.family == Family::Ipv4)
    }

    /// Removes the table if it is there, and changes nothing otherwise.
    pub(crate) fn remove(&mut self) -> Result<(), Error> {
        self.installed = None;
        if !self.tables.has_table(self.family)? {
            return Ok(());
        }
        self.tables.batch.begin();
        self.tables.batch.remove_tables(&[self.family]);
        self.tables.send("remove the table for NAT").map_err(|failure| failure.error)
    }

    /// Returns whether another table has a NAT chain for this version of IP.
    fn has_nat_chain(&mut self) -> Result<bool, Error> {
        let netlink = &mut self.tables.netlink;
        if let Some(chain) = &self.found {
            let writer = netlink.begin(GET_CHAIN, 0);
            writer.put(&[chain.family as u8, 0, 0, 0]);
            writer.attribute(CHAIN_TABLE, &chain.table);
            writer.attribute(CHAIN_NAME, &chain.name);
            match netlink.request(|| "look for a NAT chain".to_owned()) {
                Err(error) if error.is(Errno::ENOENT) => self.found = None,
                outcome => return outcome.map(|()| true),
            }
        }
        for family in [self.family, Family::Inet] {
            // A list that changes meanwhile is not asked for again: on a holder it may always do.
            netlink.begin(GET_CHAIN, libc::NLM_F_DUMP).put(&[family as u8, 0, 0, 0]);
            netlink.dump_while("list the firewall's chains", answer_to(GET_CHAIN), |chain| {
                self.found = self.found.take().or_else(|| Chain::of_nat(chain, family));
                true
            })?;
        }
        Ok(self.found.is_some())
    }
}

impl Chain {
    /// Reads a chain of `family` if it is somebody else's NAT chain.
    fn of_nat(message: &Message<'_>, family: Family) -> Option<Self> {
        let chain = message.attributes(NETFILTER_HEADER_LEN);
        let (table, name) = (chain.value(CHAIN_TABLE)?, chain.value(CHAIN_NAME)?);
        (chain.value(CHAIN_KIND)? == b"nat\0" && !is_our_name(table)).then(|| Self {
            family,
            table: table.to_vec(),
            name: name.to_vec(),
        })
    }
}

/// Returns whether `iptables-legacy` has a NAT table for any version of IP.
pub(crate) fn has_any_legacy_nat() -> bool {
    [Family::Ipv4, Family::Ipv6].into_iter().any(has_legacy_nat)
}

fn has_legacy_nat(family: Family) -> bool {
    let file = if family == Family::Ipv4 { "ip_tables_names" } else { "ip6_tables_names" };
    let names = std::fs::read_to_string(format!("/proc/thread-self/net/{file}"));
    names.is_ok_and(|names| names.lines().any(|name| name == "nat"))
}

fn is_our_name(table: &[u8]) -> bool {
    table.strip_suffix(b"\0") == Some(NAME.as_bytes())
}

const NAME: &str = "lifesign_nat";
/// Not more than the time by which an address outlives its lease, closed by a packet filter.
const VRF_TIMEOUT_MS: u64 = 2_000;
/// Each time changes the ruleset, which makes `iptables-save` start again.
const REPEAT_VRF_EVERY: Duration = Duration::from_millis(1_000);

#[cfg(test)]
mod tests;
