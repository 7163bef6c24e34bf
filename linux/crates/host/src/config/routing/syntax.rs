//! A route or a policy rule, read from the words of `ip route` or `ip rule`.

use core::net::IpAddr;
use core::str::SplitWhitespace;

use lifesign_net::gateway::entry::{Action, Fwmark, Prefix, Reject, Route, Rule, Scope, Table};
use lifesign_net::virtual_ip::is_link_local;
use lifesign_net::virtual_ip::routing::bits;

use crate::config::table::{Misfit, printable};
use crate::config::value;

/// The priority of the first rule of a group that has none; that of each further one is less by
/// one, as with `ip rule`. It comes before the main table and our own source routing.
const FIRST_PRIORITY: u32 = 16_383;

/// The words of one entry.
struct Words<'t> {
    rest: SplitWhitespace<'t>,
    /// The keyword that was read last.
    keyword: &'t str,
}

impl<'t> Words<'t> {
    fn new(text: &'t str) -> Self {
        Self { rest: text.split_whitespace(), keyword: "" }
    }

    fn next_keyword(&mut self) -> Option<&'t str> {
        self.keyword = self.rest.next()?;
        Some(self.keyword)
    }

    /// Reads the value of the keyword into `place`.
    fn value<T>(
        &mut self,
        place: &mut Option<T>,
        read: impl FnOnce(&str) -> Result<T, Misfit>,
    ) -> Result<(), Misfit> {
        let lacking = || Misfit::new(format!("`{}` has no value", self.keyword), "add it");
        let value = read(self.rest.next().ok_or_else(lacking)?)?;
        self.set(place, value)
    }

    fn set<T>(&self, place: &mut Option<T>, value: T) -> Result<(), Misfit> {
        let why =
            || format!("`{}` repeats or contradicts an earlier keyword", printable(self.keyword));
        place.replace(value).map_or(Ok(()), |_| Err(Misfit::new(why(), "leave one of them out")))
    }
}

/// Reads a route.
pub(super) fn route(text: &str) -> Result<Route, Misfit> {
    let mut words = Words::new(text);
    let (mut to, mut reject, mut via, mut dev, mut src) = (None, None, None, None, None);
    let (mut metric, mut table, mut onlink, mut scope, mut mtu) = (None, None, None, None, None);
    let mut prepend = None;
    while let Some(keyword) = words.next_keyword() {
        match keyword {
            "to" => words.value(&mut to, prefix)?,
            "via" => words.value(&mut via, address)?,
            "dev" | "oif" => words.value(&mut dev, value::adapter)?,
            "src" => words.value(&mut src, address)?,
            "metric" | "priority" | "preference" => words.value(&mut metric, number)?,
            "table" => words.value(&mut table, table_of)?,
            "scope" => words.value(&mut scope, scope_of)?,
            "mtu" => words.value(&mut mtu, mtu_of)?,
            "onlink" => words.set(&mut onlink, ())?,
            "prepend" => words.set(&mut prepend, ())?,
            "unicast" => {}
            _ => match reject_of(keyword) {
                Some(kind) => words.set(&mut reject, kind)?,
                None if to.is_none() && is_prefix_like(keyword) => to = Some(prefix(keyword)?),
                None => return Err(unknown(keyword, ROUTE_WORDS)),
            },
        }
    }
    let no_destination = || Misfit::new("no destination", "begin with `default` or a prefix");
    let to = to.ok_or_else(no_destination)?;
    let is_ipv4 = family([to.map(|to| to.ip), via, src])?;
    let route = Route {
        to: to.unwrap_or_else(|| Prefix::all(is_ipv4)),
        reject,
        via,
        dev,
        src,
        metric: metric.unwrap_or(0),
        table: table.unwrap_or(Table::MAIN),
        is_onlink: onlink.is_some(),
        scope,
        mtu,
        is_prepended: prepend.is_some(),
    };
    contradiction(&route).map_or(Ok(route), Err)
}

/// Returns what the kernel of every host would refuse of a route.
fn contradiction(route: &Route) -> Option<Misfit> {
    let (has_via, has_dev) = (route.via.is_some(), route.dev.is_some());
    let (why, hint) = if route.reject.is_some() && (has_via || has_dev) {
        ("this kind of route has no next hop", "leave `via` and `dev` out")
    } else if route.reject.is_none() && !has_via && !has_dev {
        ("no next hop", "add `via GATEWAY` or `dev INTERFACE`")
    } else if route.is_onlink && !(has_via && has_dev) {
        ("`onlink` needs a gateway and an interface", "add `via` and `dev`")
    } else if route.via.is_some_and(is_link_local) && !has_dev {
        ("a link-local gateway can be on any interface", "add `dev INTERFACE`")
    } else if has_via && route.scope.is_some_and(|scope| scope != Scope::Global) {
        ("a route with a gateway has global scope", "leave `scope` out")
    } else {
        return None;
    };
    Some(Misfit::new(why, hint))
}

/// Reads the rule at `position` among those of its group.
pub(super) fn rule(text: &str, position: usize) -> Result<Rule, Misfit> {
    let mut words = Words::new(text);
    let (mut from, mut to, mut iif, mut oif) = (None, None, None, None);
    let (mut fwmark, mut priority, mut action) = (None, None, None);
    while let Some(keyword) = words.next_keyword() {
        match keyword {
            "from" => words.value(&mut from, prefix)?,
            "to" => words.value(&mut to, prefix)?,
            "iif" | "dev" => words.value(&mut iif, value::adapter)?,
            "oif" => words.value(&mut oif, value::adapter)?,
            "fwmark" => words.value(&mut fwmark, fwmark_of)?,
            "priority" | "preference" | "pref" => words.value(&mut priority, priority_of)?,
            "table" | "lookup" => {
                words.value(&mut action, |word| table_of(word).map(Action::Lookup))?;
            }
            _ => {
                let reject = reject_of(keyword).ok_or_else(|| unknown(keyword, RULE_WORDS))?;
                words.set(&mut action, Action::Reject(reject))?;
            }
        }
    }
    let (from, to) = (from.flatten(), to.flatten());
    let all = Prefix::all(family([from, to].map(|prefix| Some(prefix?.ip)))?);
    let position = u32::try_from(position).unwrap_or(0);
    Ok(Rule {
        from: from.unwrap_or(all),
        to: to.unwrap_or(all),
        iif,
        oif,
        fwmark,
        priority: priority.unwrap_or_else(|| FIRST_PRIORITY.saturating_sub(position)),
        action: action.ok_or_else(|| Misfit::new("no action", "add `table NUMBER`"))?,
    })
}

const ROUTE_WORDS: &str = "a route has a destination, and via, dev, src, metric, table, scope, \
                           mtu, onlink, prepend, blackhole, unreachable or prohibit";
const RULE_WORDS: &str = "a rule has from, to, iif, oif, fwmark, priority, and table, blackhole, \
                          unreachable or prohibit";

fn unknown(word: &str, hint: &str) -> Misfit {
    Misfit::new(format!("unknown word {}", shown(word)), hint)
}

fn shown(word: &str) -> String {
    format!("{:?}", word.chars().take(60).collect::<String>())
}

/// Returns whether the addresses are of IPv4, as is an entry without any.
fn family<const N: usize>(addresses: [Option<IpAddr>; N]) -> Result<bool, Misfit> {
    let mut families = addresses.into_iter().flatten().map(|ip| ip.is_ipv4());
    let is_ipv4 = families.next().unwrap_or(true);
    let mixed = || Misfit::new("IPv4 and IPv6 are mixed", "write one entry for each family");
    families.all(|other| other == is_ipv4).then_some(is_ipv4).ok_or_else(mixed)
}

fn is_prefix_like(word: &str) -> bool {
    ["default", "all"].contains(&word) || word.contains(['.', ':', '/'])
}

/// Reads a prefix; `None` stands for all addresses, of the family that other words have.
fn prefix(word: &str) -> Result<Option<Prefix>, Misfit> {
    if ["default", "all"].contains(&word) {
        return Ok(None);
    }
    let misfit = || {
        let hint = "write it like 192.0.2.0/24 or 2001:db8::/32";
        Misfit::new(format!("{} is not a prefix", shown(word)), hint)
    };
    let (ip, len) = word.split_once('/').map_or((word, None), |(ip, len)| (ip, Some(len)));
    let ip: IpAddr = ip.parse().map_err(|_| misfit())?;
    let bits = bits(ip);
    let len = len.map_or(Some(bits), |len| len.parse().ok().filter(|len| *len <= bits));
    let prefix = Prefix::of(ip, len.ok_or_else(misfit)?);
    if prefix.ip != ip {
        let hint = format!("write {prefix} for the network, or {ip} for the host");
        return Err(Misfit::new(format!("{word} has host bits"), hint));
    }
    Ok(Some(prefix))
}

fn address(word: &str) -> Result<IpAddr, Misfit> {
    let ip = word.parse().ok().filter(|ip: &IpAddr| !ip.is_unspecified() && !ip.is_multicast());
    let hint = "write it like 192.0.2.1 or 2001:db8::1";
    ip.ok_or_else(|| Misfit::new(format!("{} is not a host address", shown(word)), hint))
}

/// Reads a decimal number, or a hexadecimal one behind `0x`.
pub(super) fn number(word: &str) -> Result<u32, Misfit> {
    let (digits, radix) = word.strip_prefix("0x").map_or((word, 10), |digits| (digits, 16));
    let misfit =
        || Misfit::new(format!("{} is not a number", shown(word)), "write 0 to 4294967295");
    u32::from_str_radix(digits, radix).map_err(|_| misfit())
}

fn priority_of(word: &str) -> Result<u32, Misfit> {
    let local = || Misfit::new("priority 0 is that of the local table", "write 1 or more");
    Some(number(word)?).filter(|priority| *priority != 0).ok_or_else(local)
}

fn mtu_of(word: &str) -> Result<u32, Misfit> {
    let misfit = || Misfit::new("no such MTU", "write 68 to 65520");
    Some(number(word)?).filter(|mtu| (68..=65_520).contains(mtu)).ok_or_else(misfit)
}

fn fwmark_of(word: &str) -> Result<Fwmark, Misfit> {
    match word.split_once('/') {
        Some((value, mask)) => Ok(Fwmark { value: number(value)?, mask: number(mask)? }),
        None => Ok(Fwmark { value: number(word)?, mask: u32::MAX }),
    }
}

fn table_of(word: &str) -> Result<Table, Misfit> {
    let number = match word {
        "default" => 253,
        "main" => Table::MAIN.number,
        "local" => 255,
        _ => match number(word) {
            Ok(0) => return Err(Misfit::new("there is no table 0", "write 1 or more, or `main`")),
            Ok(number) => number,
            Err(misfit) if word.bytes().all(|it| it.is_ascii_digit()) => return Err(misfit),
            // Its number is looked up on the node itself.
            Err(_) => return Ok(Table { number: 0, name: Some(word.to_owned()) }),
        },
    };
    Ok(Table { number, name: None })
}

fn scope_of(word: &str) -> Result<Scope, Misfit> {
    match word {
        "global" | "universe" => Ok(Scope::Global),
        "link" => Ok(Scope::Link),
        "host" => Ok(Scope::Host),
        _ => Err(unknown(word, "a scope is global, link or host")),
    }
}

fn reject_of(word: &str) -> Option<Reject> {
    match word {
        "blackhole" => Some(Reject::Blackhole),
        "unreachable" => Some(Reject::Unreachable),
        "prohibit" => Some(Reject::Prohibit),
        _ => None,
    }
}
