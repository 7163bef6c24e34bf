//! What the settings say of a name that leads to a group.

pub mod domain_name;

use core::str::FromStr;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::PathBuf;

use lifesign_core::time::Duration;

use super::Fault;
use crate::config::model::parameter::Parameter;
use crate::config::value;

pub use self::domain_name::DomainName;

/// What stands beside the name, before it.
const LABEL: &str = "_lifesign";
/// The port of name servers.
const PORT: u16 = 53;
/// The longest time that a record may be kept by resolvers.
const TTL_MOST: Duration = Duration::from_millis(86_400_000);
/// How long records may be kept by resolvers, and how long a name server may take, if the settings
/// do not say.
const TTL: Duration = Duration::from_millis(5000);
const PATIENCE: Duration = Duration::from_millis(3000);

/// What the settings say of a name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Plan {
    /// Where changes of the zone are taken.
    pub server: SocketAddr,
    /// The zone.
    pub zone: DomainName,
    /// The name that leads to the group.
    pub name: DomainName,
    /// What stands beside it.
    pub beside: DomainName,
    /// How long resolvers may keep its addresses, in whole seconds.
    pub ttl: Duration,
    /// Where the key is.
    pub key_file: PathBuf,
    /// How long all of a start, a stop or a look may take.
    pub patience: Duration,
    /// The addresses that the name may have: for which node, or for all.
    addresses: Vec<(Option<String>, IpAddr)>,
}

impl Plan {
    /// The names of its parameters, and whether nodes may have different ones.
    pub const PARAMETERS: &'static [(&'static str, bool)] = &[
        ("server", false),
        ("zone", false),
        ("name", false),
        ("a", true),
        ("aaaa", true),
        ("ttl", false),
        ("key_file", false),
        ("patience", false),
    ];

    /// Reads the parameters; `a.alpha` is what `a` is for alpha.
    ///
    /// # Errors
    /// The first thing that is wrong.
    pub fn read(parameters: &[Parameter]) -> Result<Self, Fault> {
        let text = |name: &str| {
            let found = parameters.iter().find(|parameter| parameter.name == name);
            found.map(|parameter| parameter.value.as_str())
        };
        let required =
            |name: &str, example: &str| text(name).ok_or_else(|| Fault::missing(name, example));
        let span = |name: &str, default: Duration| match text(name) {
            None => Ok(default),
            Some(text) => {
                value::span_said(text).map_err(|why| Fault::of(name, why, "write \"5s\""))
            }
        };
        let server = server(required("server", "\"10.0.0.53\"")?)?;
        let zone = domain_name("zone", required("zone", "\"example.org\"")?)?;
        let name = domain_name("name", required("name", "\"www.example.org\"")?)?;
        if !name.ends_with(&zone) {
            let why = format!("{name} is not in the zone {zone}");
            return Err(Fault::of("name", why, "write a name that ends with that of the zone"));
        }
        let beside = DomainName::from_str(&format!("{LABEL}.{name}.")).map_err(|_| {
            Fault::of("name", "it is too long", format!("{LABEL}. is prepended to it"))
        })?;
        let ttl = span("ttl", TTL)?;
        if ttl.as_micros() % 1_000_000 != 0 || ttl > TTL_MOST {
            let why = format!("{ttl} is not in whole seconds, up to {TTL_MOST}");
            return Err(Fault::of("ttl", why, "write \"5s\""));
        }
        let key_file = PathBuf::from(required("key_file", "\"/etc/lifesign/dns.key\"")?);
        if !key_file.is_absolute() {
            return Err(Fault::of("key_file", "it must be an absolute path", "begin it with /"));
        }
        let patience = span("patience", PATIENCE)?;
        let addresses = addresses(parameters)?;
        if addresses.is_empty() {
            return Err(Fault::missing("a", "\"10.0.0.100\""));
        }
        Ok(Self { server, zone, name, beside, ttl, key_file, patience, addresses })
    }

    /// Returns the addresses that the name has while `node` holds the group.
    #[must_use]
    pub fn addresses_of(&self, node: &str) -> Vec<IpAddr> {
        let of_node = |owner: &Option<String>| owner.as_ref().is_none_or(|owner| owner == node);
        let own = self.addresses.iter().filter(|(owner, _)| of_node(owner));
        own.map(|(_, ip)| *ip).collect()
    }

    /// Returns whether the settings say anything of IPv4, and of IPv6: records of a kind that they
    /// do not speak of are left alone.
    #[must_use]
    pub fn kinds(&self) -> (bool, bool) {
        let any = |is_v4: bool| self.addresses.iter().any(|(_, ip)| ip.is_ipv4() == is_v4);
        (any(true), any(false))
    }
}

fn server(text: &str) -> Result<SocketAddr, Fault> {
    let bare = text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(text);
    if let Ok(ip) = bare.parse::<IpAddr>() {
        return Ok(SocketAddr::new(ip, PORT));
    }
    text.parse().map_err(|_| {
        let why = format!("{text:?} is not an IP address");
        Fault::of("server", why, "write \"10.0.0.53\", \"10.0.0.53:5353\" or \"[fd00::53]:53\"")
    })
}

fn domain_name(parameter: &str, text: &str) -> Result<DomainName, Fault> {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "-_.*".contains(letter);
    let name = text.chars().all(is_plain).then(|| DomainName::from_str(text));
    match name {
        Some(Ok(name)) if !name.is_root() => Ok(name),
        _ => {
            let why = format!("{text:?} is not a domain name");
            Err(Fault::of(parameter, why, "write \"www.example.org\""))
        }
    }
}

fn addresses(parameters: &[Parameter]) -> Result<Vec<(Option<String>, IpAddr)>, Fault> {
    let mut addresses = Vec::new();
    for Parameter { name, value, .. } in parameters {
        let (kind, node) = match name.split_once('.') {
            Some((kind, node)) => (kind, Some(node.to_owned())),
            None => (name.as_str(), None),
        };
        let not = |what: &str, example: &str| {
            Fault::of(
                name,
                format!("{value:?} is not an address of {what}"),
                format!("write {example}"),
            )
        };
        let ip: IpAddr = match kind {
            "a" => value.parse::<Ipv4Addr>().map_err(|_| not("IPv4", "\"10.0.0.100\""))?.into(),
            "aaaa" => value.parse::<Ipv6Addr>().map_err(|_| not("IPv6", "\"fd00::100\""))?.into(),
            _ => continue,
        };
        addresses.push((node, ip));
    }
    Ok(addresses)
}

#[cfg(test)]
mod tests;
