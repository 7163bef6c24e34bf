//! The policy rules by which a marked ARP request is answered only for an address of the host.
//!
//! The kernel routes a request like a packet, with its mark, and is a proxy only if that finds a
//! way out (`arp_process`). Each interface has a rule for the table `local`, which the host may
//! have moved back, and behind it a `blackhole`. They name the interface so as not to match the
//! lookup of the reverse path, which has the mark too with `src_valid_mark`.

use std::collections::BTreeSet;

use crate::virtual_ip::error::Error;
use crate::virtual_ip::ipv4_settings::Ipv4Setting::{ProxyArp, ProxyArpPrivateVlan};
use crate::virtual_ip::message::Message;
use crate::virtual_ip::netlink::Netlink;
use crate::virtual_ip::route::PROTOCOL;
use crate::virtual_ip::routing::{
    ARP_MARK, FAMILIES, FRA_FWMARK, HEADER_LEN, is_rule_for_arp, number,
};

#[derive(Debug, PartialEq, Eq)]
struct Rule {
    priority: u32,
    /// Its name, with the final zero.
    interface: Vec<u8>,
    action: u8,
}

/// Has the rules for `interfaces` and no others, just before the host's first rule: a priority that
/// is lower than needed would become that of each rule which is added without one.
pub(super) fn keep_rules(interfaces: &BTreeSet<&str>) -> Result<(), Error> {
    let mut netlink = Netlink::open()?;
    netlink.begin(libc::RTM_GETRULE, libc::NLM_F_DUMP).put(&header(0));
    let listed = netlink.dump("list routing rules", libc::RTM_NEWRULE, read)?;
    let of_host = listed.iter().filter(|(_, is_ours)| !is_ours);
    let priority = of_host.filter_map(|(rule, _)| rule.priority.checked_sub(1)).min().unwrap_or(0);
    let rules = |name| {
        let interface = format!("{name}\0").into_bytes();
        [LOOKUP, BLACKHOLE].map(|action| Rule { priority, interface: interface.clone(), action })
    };
    let wanted: Vec<Rule> = interfaces.iter().flat_map(rules).collect();
    let old: Vec<Rule> = listed.into_iter().filter_map(|it| it.1.then_some(it.0)).collect();
    if old == wanted {
        return Ok(());
    }
    // Of equal rules the kernel deletes the oldest. No `blackhole` is ever without its lookup.
    wanted
        .iter()
        .try_for_each(|it| put(&mut netlink, it, libc::RTM_NEWRULE, libc::NLM_F_CREATE))?;
    old.iter().rev().try_for_each(|it| put(&mut netlink, it, libc::RTM_DELRULE, 0))
}

pub(super) fn is_proxy(interface: &str) -> bool {
    let mut settings = [ProxyArp, ProxyArpPrivateVlan].into_iter();
    settings.any(|it| [interface, "all"].iter().any(|name| it.of_name(name) > Some(0)))
}

/// Reads a rule, and whether it is one of these. Those for replies from virtual IPs do not count.
fn read(message: &Message<'_>) -> Option<(Rule, bool)> {
    let attributes = message.attributes(HEADER_LEN);
    let rule = Rule {
        priority: attributes.value(FRA_PRIORITY).and_then(number).unwrap_or(0),
        interface: attributes.value(FRA_IIFNAME).unwrap_or_default().to_vec(),
        action: *message.body.get(7)?,
    };
    (attributes.value(FRA_PROTOCOL) != Some(&[PROTOCOL])).then(|| (rule, is_rule_for_arp(message)))
}

fn put(netlink: &mut Netlink, rule: &Rule, kind: u16, flags: i32) -> Result<(), Error> {
    let writer = netlink.begin(kind, flags);
    writer.put(&header(rule.action));
    writer.attribute(FRA_PRIORITY, &rule.priority.to_ne_bytes());
    writer.attribute(FRA_IIFNAME, &rule.interface);
    writer.attribute(FRA_FWMARK, &ARP_MARK.to_ne_bytes());
    // systemd-networkd deletes the rules of other protocols.
    writer.attribute(FRA_PROTOCOL, &[libc::RTPROT_KERNEL]);
    netlink.request(|| "change the routing rules for proxy ARP".to_owned())
}

const fn header(action: u8) -> [u8; HEADER_LEN] {
    let table = if action == LOOKUP { libc::RT_TABLE_LOCAL } else { 0 };
    [FAMILIES[0], 0, 0, 0, table, 0, 0, action, 0, 0, 0, 0]
}

const LOOKUP: u8 = 1;
const BLACKHOLE: u8 = 6;
const FRA_IIFNAME: u16 = 3;
const FRA_PRIORITY: u16 = 6;
const FRA_PROTOCOL: u16 = 21;
