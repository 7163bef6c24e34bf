//! Routes and policy rules in rtnetlink messages: see rtnetlink(7) and `linux/fib_rules.h`.

use std::net::IpAddr;

use super::entry::{Action, Prefix, Reject, Route, RouteKey, Rule, Scope};
use crate::virtual_ip::message::{Message, Writer};
use crate::virtual_ip::netlink::read_ip;
use crate::virtual_ip::routing::{FAMILIES, HEADER_LEN, bits, family, number, octets, put_table};

/// The protocol number that marks the routes and rules of groups. It differs from
/// [that of host routes](crate::virtual_ip::route::PROTOCOL), which routing daemons announce.
pub(super) const PROTOCOL: u8 = 77;

/// A route that the kernel lists or tells of, whoever has made it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Listed {
    pub(super) key: RouteKey,
    pub(super) is_ours: bool,
    /// The index of its interface, if it has one next hop.
    pub(super) index: Option<u32>,
    pub(super) via: Option<IpAddr>,
    /// Whether it forwards to a directly connected network.
    pub(super) is_direct: bool,
    pub(super) is_multipath: bool,
}

/// Writes a route that leaves by the interface `index`, or by whichever the kernel finds.
pub(super) fn put_route(writer: &mut Writer, route: &Route, index: Option<u32>) {
    let RouteKey { to, table, metric } = route.key();
    let is_direct = route.reject.is_none() && route.via.is_none() && to.ip.is_ipv4();
    let scope = match route.scope.unwrap_or(if is_direct { Scope::Link } else { Scope::Global }) {
        Scope::Global => libc::RT_SCOPE_UNIVERSE,
        Scope::Link => libc::RT_SCOPE_LINK,
        Scope::Host => libc::RT_SCOPE_HOST,
    };
    let kind = route.reject.map_or(libc::RTN_UNICAST, reject_code);
    writer.put(&[family(to.ip), to.len, 0, 0, 0, PROTOCOL, scope, kind]);
    writer.put(&if route.is_onlink { RTNH_F_ONLINK } else { 0 }.to_ne_bytes());
    put_table(writer, table);
    writer.attribute(libc::RTA_DST, &octets(to.ip));
    writer.attribute(libc::RTA_PRIORITY, &metric.to_ne_bytes());
    for (attribute, ip) in [(libc::RTA_GATEWAY, route.via), (libc::RTA_PREFSRC, route.src)] {
        if let Some(ip) = ip {
            writer.attribute(attribute, &octets(ip));
        }
    }
    if let Some(index) = index {
        writer.attribute(libc::RTA_OIF, &index.to_ne_bytes());
    }
    if let Some(mtu) = route.mtu {
        writer.nest(libc::RTA_METRICS, |inside| inside.attribute(RTAX_MTU, &mtu.to_ne_bytes()));
    }
}

pub(super) fn put_rule(writer: &mut Writer, rule: &Rule) {
    let action = match rule.action {
        Action::Lookup(_) => FR_ACT_TO_TBL,
        Action::Reject(reject) => reject_code(reject),
    };
    writer.put(&[family(rule.from.ip), rule.to.len, rule.from.len, 0, 0, 0, 0, action]);
    writer.put(&[0; 4]);
    writer.attribute(FRA_PRIORITY, &rule.priority.to_ne_bytes());
    writer.attribute(FRA_PROTOCOL, &[PROTOCOL]);
    for (attribute, prefix) in [(FRA_SRC, rule.from), (FRA_DST, rule.to)] {
        if prefix.len != 0 {
            writer.attribute(attribute, &octets(prefix.ip));
        }
    }
    for (attribute, name) in [(FRA_IIFNAME, &rule.iif), (FRA_OIFNAME, &rule.oif)] {
        if let Some(name) = name {
            writer.text(attribute, name);
        }
    }
    if let Some(fwmark) = rule.fwmark {
        writer.attribute(FRA_FWMARK, &fwmark.value.to_ne_bytes());
        writer.attribute(FRA_FWMASK, &fwmark.mask.to_ne_bytes());
    }
    if let Action::Lookup(table) = &rule.action {
        writer.attribute(FRA_TABLE, &table.number.to_ne_bytes());
    }
}

/// Returns the type of a route that rejects so, which is also the action of such a rule.
const fn reject_code(reject: Reject) -> u8 {
    match reject {
        Reject::Blackhole => libc::RTN_BLACKHOLE,
        Reject::Unreachable => libc::RTN_UNREACHABLE,
        Reject::Prohibit => libc::RTN_PROHIBIT,
    }
}

/// Reads a route; `None` for one that cannot collide with ours, as it has further selectors.
pub(super) fn read_route(message: &Message<'_>) -> Option<Listed> {
    let header = *message.body.first_chunk::<HEADER_LEN>()?;
    let [family, len, source_len, tos, table, protocol, _, kind, flags @ ..] = header;
    let is_cached = u32::from_ne_bytes(flags) & libc::RTM_F_CLONED != 0;
    if !FAMILIES.contains(&family) || source_len != 0 || tos != 0 || is_cached {
        return None;
    }
    let to = Prefix { len, ..Prefix::all(family == FAMILIES[0]) };
    let mut route = Listed {
        key: RouteKey { to, table: table.into(), metric: 0 },
        is_ours: protocol == PROTOCOL,
        index: None,
        via: None,
        is_direct: kind == libc::RTN_UNICAST,
        is_multipath: false,
    };
    for (attribute, value) in message.attributes(HEADER_LEN) {
        match attribute {
            libc::RTA_DST => route.key.to.ip = read_ip(value)?,
            libc::RTA_TABLE => route.key.table = number(value)?,
            libc::RTA_PRIORITY => route.key.metric = number(value)?,
            libc::RTA_OIF => route.index = number(value),
            libc::RTA_GATEWAY | RTA_VIA => (route.is_direct, route.via) = (false, read_ip(value)),
            libc::RTA_MULTIPATH => (route.is_direct, route.is_multipath) = (false, true),
            _ => {}
        }
    }
    Some(route)
}

/// Returns the priority of a rule, if it is one of ours.
pub(super) fn read_own_rule(message: &Message<'_>) -> Option<u32> {
    let attributes = message.attributes(HEADER_LEN);
    attributes.value(FRA_PROTOCOL).filter(|protocol| *protocol == [PROTOCOL])?;
    number(attributes.value(FRA_PRIORITY)?)
}

/// Returns the priority and the table of any rule that looks one up.
pub(super) fn read_lookup(message: &Message<'_>) -> Option<(u32, u32)> {
    let attributes = message.attributes(HEADER_LEN);
    let priority = attributes.value(FRA_PRIORITY).and_then(number).unwrap_or(0);
    Some((priority, number(attributes.value(FRA_TABLE)?)?))
}

/// Writes the question by which route a packet goes: with any source, or from an address and
/// the interface that it has come by. Interface 0 is this host.
pub(super) fn put_question(writer: &mut Writer, to: IpAddr, from: Option<(IpAddr, u32)>) {
    writer.put(&[family(to), bits(to), from.map_or(0, |_| bits(to)), 0, 0, 0, 0, 0]);
    // IPv6 always names the table, and strict checking refuses the flag there.
    let flags = RTM_F_FIB_MATCH | if to.is_ipv4() { RTM_F_LOOKUP_TABLE } else { 0 };
    writer.put(&flags.to_ne_bytes());
    writer.attribute(libc::RTA_DST, &octets(to));
    if let Some((source, index)) = from {
        writer.attribute(libc::RTA_SRC, &octets(source));
        writer.attribute(libc::RTA_IIF, &index.to_ne_bytes());
    }
}

const RTM_F_LOOKUP_TABLE: u32 = 0x1000;
const RTM_F_FIB_MATCH: u32 = 0x2000;
const RTNH_F_ONLINK: u32 = 4;
const RTAX_MTU: u16 = 2;
const RTA_VIA: u16 = 18;
const FR_ACT_TO_TBL: u8 = 1;
const FRA_DST: u16 = 1;
const FRA_SRC: u16 = 2;
const FRA_IIFNAME: u16 = 3;
const FRA_PRIORITY: u16 = 6;
const FRA_FWMARK: u16 = 10;
const FRA_TABLE: u16 = 15;
const FRA_FWMASK: u16 = 16;
const FRA_OIFNAME: u16 = 17;
const FRA_PROTOCOL: u16 = 21;
