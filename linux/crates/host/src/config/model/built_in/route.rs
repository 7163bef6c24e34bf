//! What the settings say of a host route that follows a group.

use std::net::IpAddr;

use lifesign_core::time::Duration;

use super::Fault;
use crate::config::model::built_in::BuiltIn;
use crate::config::model::parameter::Parameter;
use crate::config::{Service, value};

/// What the settings say of a route.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RoutePlan {
    /// The service address to which it leads.
    pub ip: IpAddr,
    /// The name of the adapter on which it stands.
    pub adapter: String,
    /// Its metric.
    pub metric: u32,
    /// For how long routers follow a server that is dead, as the routing daemon is set; it changes
    /// nothing here, and `lifesign explain layers` counts with it.
    pub hold: Option<Duration>,
    /// How long routers take to follow what they have been told or have found out; likewise.
    pub convergence: Option<Duration>,
}

impl RoutePlan {
    /// Reads the parameters.
    ///
    /// # Errors
    /// The first thing that is wrong.
    pub fn read(parameters: &[Parameter]) -> Result<Self, Fault> {
        let text = |name: &str| {
            let found = parameters.iter().find(|parameter| parameter.name == name);
            found.map(|parameter| parameter.value.as_str())
        };
        let prefix = text("prefix").ok_or_else(|| Fault::missing("prefix", "\"192.0.2.77/32\""))?;
        let not = |why: &str| Fault::of("prefix", why, "write \"192.0.2.77/32\"");
        let (ip, bits) =
            prefix.split_once('/').ok_or_else(|| not("its prefix length is missing"))?;
        let ip: IpAddr = ip.parse().map_err(|_| not("this is not an IP address"))?;
        let host = if ip.is_ipv4() { "32" } else { "128" };
        if bits != host {
            return Err(not(&format!("it must be a host route: its prefix length is {host}")));
        }
        let key = if text("adapter").is_some() { "adapter" } else { "interface" };
        if key == "adapter" && text("interface").is_some() {
            return Err(Fault::of(key, "it is the same as `interface`", "remove one of them"));
        }
        let adapter = value::adapter_said(text(key).unwrap_or("lo"));
        let adapter = adapter.map_err(|why| Fault::of(key, why, "write \"lo\""))?;
        let metric = text("metric").map_or(Ok(METRIC), str::parse);
        let metric = metric
            .map_err(|_| Fault::of("metric", "this is not a whole number", "write \"100\""))?;
        let span = |name| {
            let span = text(name).map(value::span_said).transpose();
            span.map_err(|why| Fault::of(name, why, "write \"3s\""))
        };
        let (hold, convergence) = (span("hold")?, span("convergence")?);
        Ok(Self { ip, adapter, metric, hold, convergence })
    }

    /// Returns what the settings say of the route that `service` is, if it is one.
    #[must_use]
    pub fn of(service: &Service) -> Option<Self> {
        let (_, agent) = service.built_in().filter(|(it, _)| *it == BuiltIn::Route)?;
        Self::read(&agent.parameters).ok()
    }
}

/// The metric of a route, if the settings do not say.
const METRIC: u32 = 76;
