//! Routes and policy rules as data, written in the words of `ip route` and `ip rule`.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use serde::{Deserialize, Serialize};

use crate::virtual_ip::routing::{MAIN_TABLE, network_address};

/// A route or a policy rule of a group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Entry {
    Route(Route),
    Rule(Rule),
}

/// A route with at most one next hop.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Route {
    pub to: Prefix,
    /// How packets are rejected, if the route does not forward them.
    pub reject: Option<Reject>,
    pub via: Option<IpAddr>,
    pub dev: Option<String>,
    pub src: Option<IpAddr>,
    /// Zero stands for the kernel's default.
    pub metric: u32,
    pub table: Table,
    pub is_onlink: bool,
    pub scope: Option<Scope>,
    pub mtu: Option<u32>,
    /// Whether it goes before a route of the host with the same key, as with `ip route prepend`.
    pub is_prepended: bool,
}

/// A policy rule. Both prefixes are of one family; one of length zero matches everything.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rule {
    pub from: Prefix,
    pub to: Prefix,
    pub iif: Option<String>,
    pub oif: Option<String>,
    pub fwmark: Option<Fwmark>,
    pub priority: u32,
    pub action: Action,
}

/// A network: its first address, and how many leading bits name it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Prefix {
    pub ip: IpAddr,
    pub(crate) len: u8,
}

/// A routing table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Table {
    /// Zero for a name that was not looked up.
    pub number: u32,
    /// The name by which the settings call it, unless the kernel has it built in.
    pub name: Option<String>,
}

/// How packets are rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reject {
    Blackhole,
    Unreachable,
    Prohibit,
}

/// How far away the destination of an IPv4 route is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Scope {
    Global,
    Link,
    Host,
}

/// The firewall mark that a rule matches, in the bits of a mask.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fwmark {
    pub value: u32,
    pub mask: u32,
}

/// What a rule does with the packets that it matches.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Action {
    Lookup(Table),
    Reject(Reject),
}

/// What the kernel tells routes apart by: a table has one route of ours or the host's for each.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct RouteKey {
    pub(super) to: Prefix,
    pub(super) table: u32,
    pub(super) metric: u32,
}

impl Entry {
    /// Returns `route` or `rule`.
    pub(crate) const fn noun(&self) -> &'static str {
        match self {
            Self::Route(_) => "route",
            Self::Rule(_) => "rule",
        }
    }

    /// Returns the route, if it is one.
    pub const fn route(&self) -> Option<&Route> {
        match self {
            Self::Route(route) => Some(route),
            Self::Rule(_) => None,
        }
    }

    /// Returns the interface that has to exist for it.
    pub(crate) fn dev(&self) -> Option<&str> {
        self.route()?.dev.as_deref()
    }

    /// Returns whether the kernel would take one of the two for the other.
    pub fn collides_with(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Route(one), Self::Route(other)) => {
                (one.to, one.key().metric) == (other.to, other.key().metric)
                    && one.table.is(&other.table)
            }
            (Self::Rule(one), Self::Rule(other)) => one.names(other) || other.names(one),
            _ => false,
        }
    }

    /// Returns it without the names of interfaces, which may differ from server to server.
    pub fn without_interfaces(&self) -> Self {
        let any = |name: &Option<String>| name.as_ref().map(|_| "*".to_owned());
        match self.clone() {
            Self::Route(route) => Self::Route(Route { dev: any(&route.dev), ..route }),
            Self::Rule(rule) => {
                Self::Rule(Rule { iif: any(&rule.iif), oif: any(&rule.oif), ..rule })
            }
        }
    }
}

impl Route {
    pub(super) const fn key(&self) -> RouteKey {
        let is_default = self.metric == 0 && self.to.ip.is_ipv6();
        let metric = if is_default { IPV6_METRIC } else { self.metric };
        RouteKey { to: self.to, table: self.table.number, metric }
    }
}

impl Rule {
    /// Returns whether a request for this rule also matches `other`: the kernel compares only the
    /// selectors that a request has.
    fn names(&self, other: &Self) -> bool {
        let is_same_action = match (&self.action, &other.action) {
            (Action::Lookup(one), Action::Lookup(other)) => one.is(other),
            (one, other) => one == other,
        };
        is_same_action
            && (self.priority, self.from.ip.is_ipv4()) == (other.priority, other.from.ip.is_ipv4())
            && (self.from.len == 0 || self.from == other.from)
            && (self.to.len == 0 || self.to == other.to)
            && (self.iif.is_none() || self.iif == other.iif)
            && (self.oif.is_none() || self.oif == other.oif)
            && (self.fwmark.is_none() || self.fwmark == other.fwmark)
    }
}

impl Prefix {
    /// Returns the network with every address of a family.
    pub const fn all(is_ipv4: bool) -> Self {
        let (ipv4, ipv6) = (IpAddr::V4(Ipv4Addr::UNSPECIFIED), IpAddr::V6(Ipv6Addr::UNSPECIFIED));
        Self { ip: if is_ipv4 { ipv4 } else { ipv6 }, len: 0 }
    }

    /// Returns the network of `ip` that `len` leading bits name.
    pub fn of(ip: IpAddr, len: u8) -> Self {
        Self { ip: network_address(ip, len), len }
    }

    pub(super) fn contains(self, ip: IpAddr) -> bool {
        Self::of(ip, self.len) == self
    }
}

impl Table {
    /// The table that routes are in unless another one is named.
    pub const MAIN: Self = Self { number: MAIN_TABLE, name: None };

    fn is(&self, other: &Self) -> bool {
        self.number == other.number && (self.number != 0 || self.name == other.name)
    }
}

/// The metric that the kernel gives an IPv6 route without one.
const IPV6_METRIC: u32 = 1024;

/// Writes a keyword with its value, if there is one.
fn pair(
    formatter: &mut fmt::Formatter<'_>,
    keyword: &str,
    value: Option<impl fmt::Display>,
) -> fmt::Result {
    value.map_or(Ok(()), |value| write!(formatter, " {keyword} {value}"))
}

// The digest of the settings is made of these texts, so they stay as they are.
impl fmt::Display for Entry {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Route(route) => write!(formatter, "route {route}"),
            Self::Rule(rule) => write!(formatter, "rule {rule}"),
        }
    }
}

impl fmt::Display for Route {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(reject) = self.reject {
            write!(formatter, "{reject} ")?;
        }
        if self.to == Prefix::all(true) {
            formatter.write_str("default")?;
        } else {
            self.to.fmt(formatter)?;
        }
        pair(formatter, "via", self.via)?;
        pair(formatter, "dev", self.dev.as_ref())?;
        pair(formatter, "src", self.src)?;
        pair(formatter, "metric", Some(self.metric).filter(|metric| *metric != 0))?;
        pair(formatter, "table", Some(&self.table).filter(|table| **table != Table::MAIN))?;
        pair(formatter, "scope", self.scope)?;
        pair(formatter, "mtu", self.mtu)?;
        formatter.write_str(if self.is_onlink { " onlink" } else { "" })?;
        formatter.write_str(if self.is_prepended { " prepend" } else { "" })
    }
}

impl fmt::Display for Rule {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.from == Prefix::all(true) {
            formatter.write_str("from all")?;
        } else {
            write!(formatter, "from {}", self.from)?;
        }
        pair(formatter, "to", Some(self.to).filter(|to| to.len != 0))?;
        pair(formatter, "iif", self.iif.as_ref())?;
        pair(formatter, "oif", self.oif.as_ref())?;
        pair(formatter, "fwmark", self.fwmark)?;
        match &self.action {
            Action::Lookup(table) => write!(formatter, " table {table}")?,
            Action::Reject(reject) => write!(formatter, " {reject}")?,
        }
        write!(formatter, " priority {}", self.priority)
    }
}

impl fmt::Display for Prefix {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.ip, self.len) {
            (IpAddr::V4(_), 32) | (IpAddr::V6(_), 128) => self.ip.fmt(formatter),
            (ip, len) => write!(formatter, "{ip}/{len}"),
        }
    }
}

impl fmt::Display for Table {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.name {
            Some(name) => formatter.write_str(name),
            None if *self == Self::MAIN => formatter.write_str("main"),
            None => self.number.fmt(formatter),
        }
    }
}

impl fmt::Display for Reject {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Blackhole => "blackhole",
            Self::Unreachable => "unreachable",
            Self::Prohibit => "prohibit",
        })
    }
}

impl fmt::Display for Scope {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Global => "global",
            Self::Link => "link",
            Self::Host => "host",
        })
    }
}

impl fmt::Display for Fwmark {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.mask {
            u32::MAX => write!(formatter, "{:#x}", self.value),
            mask => write!(formatter, "{:#x}/{mask:#x}", self.value),
        }
    }
}
