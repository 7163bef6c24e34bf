//! The environment of the Open Cluster Framework's resource agents, version 1.1, as far as it does
//! not change from one call to the next.
//!
//! Without `OCF_ROOT` an agent ends with code 2.

use super::agent::Places;
use crate::config::model::parameter::Parameter;

/// In which an agent finds how deeply it is to look.
pub(crate) const CHECK_LEVEL: &str = "OCF_CHECK_LEVEL";

/// Begins the line in which an agent says why it has failed.
pub(crate) const EXIT_REASON: &str = "ocf-exit-reason:";
/// Begins the variable of a parameter.
pub(crate) const PARAMETER: &str = "OCF_RESKEY_";

/// Returns the environment of an agent, whatever it is asked.
#[must_use]
pub fn environment(
    provider: &str,
    name: &str,
    instance: &str,
    parameters: &[Parameter],
    places: &Places,
) -> Vec<(String, String)> {
    let own = [
        ("OCF_RA_VERSION_MAJOR", "1"),
        ("OCF_RA_VERSION_MINOR", "1"),
        ("OCF_EXIT_REASON_PREFIX", EXIT_REASON),
        ("OCF_RESOURCE_INSTANCE", instance),
        ("OCF_RESOURCE_TYPE", name),
        ("OCF_RESOURCE_PROVIDER", provider),
        (CHECK_LEVEL, "0"),
    ];
    let told = parameters
        .iter()
        .map(|parameter| (format!("{PARAMETER}{}", parameter.name), parameter.value.clone()));
    let own = own.map(|(name, value)| (name.to_owned(), value.to_owned()));
    surroundings(places).into_iter().chain(own).chain(told).collect()
}

/// Returns what agents and scripts of Linux-HA are told of the machine.
#[must_use]
pub fn surroundings(places: &Places) -> Vec<(String, String)> {
    let path = |path: &std::path::Path| path.to_string_lossy().into_owned();
    [
        ("OCF_ROOT", path(&places.ocf_root)),
        ("HA_RSCTMP", path(&places.temporary)),
        // They write to standard error then, which ends up in the daemon's log.
        ("HA_LOGFACILITY", "none".to_owned()),
    ]
    .map(|(name, value)| (name.to_owned(), value))
    .to_vec()
}
