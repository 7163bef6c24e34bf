//! Converts the files of Linux-HA heartbeat (ha.cf, authkeys and haresources) to settings.
//!
//! [`import`] reads the three files of a directory. It returns settings that lifesign's parser has
//! accepted, or all errors with their places. The result does not depend on the node: facts that
//! the files leave out, such as addresses of nodes and prefix lengths, are looked up where all
//! nodes should find the same. Nodes whose settings differ in what matters refuse each other by the
//! digest of the settings.
//!
//! | file | what it is |
//! |---|---|
//! | [`fault`] | what is wrong in the files, and where |
//! | [`span`] | times and booleans |
//! | [`directive`] | every directive of ha.cf, and what becomes of it |
//! | [`ha_cf`], [`mod@line`] | ha.cf, and one of its lines |
//! | [`medium`] | the media of ha.cf |
//! | [`respawn`], [`stonith`] | programs that are kept running, and fence devices |
//! | [`authkeys`](lifesign_host::config::authkeys) | secrets converted to keys |
//! | [`haresources`] | groups of resources, and their addresses |
//! | [`surroundings`] | facts that the files leave out, looked up on this machine |
//! | `links`, `groups` | the links and groups of the settings |
//! | `translate` | the text of the settings, with comments |
//! | [`tool`] | `cl_status`, `hb_standby`, `hb_takeover` |

pub mod directive;
mod groups;
pub mod ha_cf;
pub mod haresources;
pub mod line;
mod links;
pub mod medium;
pub mod respawn;
pub mod span;
pub mod stonith;
pub mod surroundings;
pub mod tool;
mod translate;

use core::net::IpAddr;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use lifesign_core::time::Duration;

pub use lifesign_host::config::authkeys::fault;

use lifesign_host::config::Config;
use lifesign_host::config::authkeys::Authkeys;
use lifesign_host::config::hazard::hazards;
use lifesign_host::config::key::KeyFile;
use lifesign_host::config::mistake::Mistakes;
use lifesign_host::config::value::ping_said;
use lifesign_os::error_text;
use lifesign_os::foreign::{LONGEST, foreign_text};
use lifesign_os::private::openness;

use self::fault::{Faults, File, Place};
use self::ha_cf::HaCf;
use self::haresources::{ResourceGroup, ResourceKind};
use self::links::{Finder, Links};
use self::surroundings::Surroundings;
use self::translate::{NO_WITNESS, Translation, whole_millis};
use crate::check::{Check, expected};

/// Choices that the files leave open.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Choices {
    /// Which node this machine is; by default the one in `nodeinfo`, else the host name.
    pub node: Option<String>,
    /// The addresses of nodes, on a named adapter or on the first one.
    pub addresses: Vec<NodeAddress>,
    /// The witness.
    pub witness: Option<Witness>,
    /// Whether two nodes that lose each other both serve.
    pub accept_split_brain: bool,
    /// A key file to use instead of authkeys.
    pub key_file: Option<PathBuf>,
    /// The key file to which the keys of authkeys will be written, if they do not stay in authkeys.
    pub keys_into: Option<PathBuf>,
}

/// The address of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeAddress {
    /// The node.
    pub node: String,
    /// The adapter on which the node has the address; the first one if there is none.
    pub adapter: Option<String>,
    /// The address.
    pub ip: IpAddr,
}

/// A witness.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Witness {
    /// Its name.
    pub name: String,
    /// Its address; a witness without an address is a dongle on the serial lines.
    pub ip: Option<IpAddr>,
}

impl Choices {
    /// Returns the address of `node` on an adapter, which is the first of all if `is_first`.
    fn address(&self, node: &str, adapter: &str, is_first: bool) -> Option<IpAddr> {
        let of_node = || self.addresses.iter().filter(|address| address.node == node);
        let exact = of_node().find(|address| address.adapter.as_deref() == Some(adapter));
        let any = of_node().find(|address| is_first && address.adapter.is_none());
        exact.or(any).map(|address| address.ip)
    }
}

/// Settings that were converted from the files of Linux-HA.
#[derive(Clone, Debug)]
pub struct Imported {
    /// The text of the settings.
    pub text: String,
    /// The same without passwords, to be saved in a file.
    pub printable: String,
    /// The parsed settings.
    pub settings: Config,
    /// The keys of authkeys, if that file was read.
    pub keys: Option<KeyFile>,
    /// Which node this machine is.
    pub node: String,
    /// Warnings for the user.
    pub warnings: Vec<String>,
}

/// Why the files could not be converted. Nothing was changed.
#[derive(Debug)]
#[non_exhaustive]
pub enum ImportError {
    /// The files are wrong.
    Faults(Faults),
    /// The files are correct, but the settings made from them are not.
    Settings(Mistakes),
    /// The settings made from the files would not be safe.
    Unsafe(Vec<String>),
}

impl ImportError {
    /// Returns the error as text, for files in `directory`.
    #[must_use]
    pub fn render(&self, directory: &Path, is_coloured: bool) -> String {
        match self {
            Self::Faults(faults) => faults.render(directory),
            Self::Settings(mistakes) => {
                let mistakes = mistakes.render(is_coloured);
                format!(
                    "{mistakes}\n\nthis configuration was converted from {}",
                    directory.display()
                )
            }
            Self::Unsafe(errors) => {
                let place = directory.join(File::HaCf.name());
                let lines =
                    errors.iter().map(|error| format!("error: {}: {error}", place.display()));
                lines.collect::<Vec<_>>().join("\n")
            }
        }
    }
}

/// Converts the files in `directory` to settings.
///
/// # Errors
/// Everything that is wrong with the files.
pub fn import(
    directory: &Path,
    choices: &Choices,
    surroundings: &dyn Surroundings,
) -> Result<Imported, ImportError> {
    let mut faults = Faults::default();
    let ha = read(directory, File::HaCf, &mut faults).map(|text| HaCf::parse(&text, &mut faults));
    let is_good = faults.is_empty();
    let authkeys = match &choices.key_file {
        Some(_) => None,
        None => read_authkeys(directory, &mut faults),
    };
    let lines = read(directory, File::Haresources, &mut faults)
        .map(|text| haresources::parse(&text, &mut faults));
    let (Some(ha), Some(lines)) = (ha, lines) else { return Err(ImportError::Faults(faults)) };
    if !is_good {
        return Err(ImportError::Faults(faults)); // what follows would be guesswork
    }
    let node = this_node(directory, choices, surroundings);
    let place = absolute(directory);
    let source =
        Source { directory: &place, ha: &ha, lines: &lines, choices, surroundings, node: &node };
    let named = choices.key_file.as_deref().or(choices.keys_into.as_deref());
    let key_file = named.map_or_else(|| absolute(directory).join(File::Authkeys.name()), absolute);
    let translation = source.translation(authkeys.as_ref(), &key_file, &mut faults);
    if !faults.is_empty() {
        return Err(ImportError::Faults(faults));
    }
    let (promise, settings) = lengthened(&translation)?;
    let [text, printable] =
        [true, false].map(|keeps_secrets| translation.text(promise, keeps_secrets));
    let mut warnings = authkeys.as_ref().map_or_else(Vec::new, |keys| keys.warnings.clone());
    if translation.is_undecided() && ha.nodes.len() == 2 {
        warnings.push(NO_WITNESS.to_owned());
    }
    // They stay in the text: with `--ha-d`, an earlier release has to get the same digest.
    warnings.extend(hazards(&settings).iter().map(ToString::to_string));
    let keys = authkeys.map(|authkeys| authkeys.keys);
    Ok(Imported { text, printable, settings, keys, node, warnings })
}

/// Returns a promise that is long enough, and the settings with it.
fn lengthened(translation: &Translation<'_>) -> Result<(Duration, Config), ImportError> {
    let mut promise = whole_millis(translation.ha.dead());
    loop {
        let text = translation.text(promise, true);
        let settings = Config::parse("settings.toml", &text).map_err(ImportError::Settings)?;
        let enforcer = expected(settings.enforcer);
        let overshoot = Duration::from_micros(enforcer.overshoot_us());
        let groups = settings.groups.iter();
        let missing = groups.filter_map(|group| settings.authority(group, overshoot).err());
        let missing = missing
            .filter_map(|shortfall| shortfall.sufficient.checked_sub(shortfall.lease.promise));
        match missing.max().filter(|more| *more > Duration::ZERO) {
            Some(more) => promise = whole_millis(promise + more),
            None => {
                let check = Check::new(&settings, enforcer);
                let is_good = check.accepted;
                return if is_good {
                    Ok((promise, settings))
                } else {
                    Err(ImportError::Unsafe(check.errors))
                };
            }
        }
    }
}

/// The input of the conversion.
struct Source<'a> {
    directory: &'a Path,
    ha: &'a HaCf,
    lines: &'a [ResourceGroup],
    choices: &'a Choices,
    surroundings: &'a dyn Surroundings,
    node: &'a str,
}

impl<'a> Source<'a> {
    fn translation(
        &self,
        authkeys: Option<&'a Authkeys>,
        key_file: &'a Path,
        faults: &mut Faults,
    ) -> Translation<'a> {
        let networks = self.surroundings.networks();
        let groups = groups::plan(self.ha, self.lines, &networks, faults);
        let resources = self.lines.iter().flat_map(|line| &line.resources);
        let services = resources.filter_map(|resource| match &resource.kind {
            ResourceKind::Address(address) => Some(address.ip),
            ResourceKind::Script { .. } => None,
        });
        for address in &self.choices.addresses {
            if !self.ha.nodes.iter().any(|node| node.value == address.node) {
                let what = format!("--address names {}, which is not a node", address.node);
                faults.add(Place { file: File::HaCf, line: 0 }, what, "use a node from ha.cf");
            }
        }
        let finder = Finder {
            ha: self.ha,
            choices: self.choices,
            surroundings: self.surroundings,
            services: services.collect(),
            networks,
            me: self.node.to_owned(),
        };
        Translation {
            directory: self.directory,
            ha: self.ha,
            links: Links::plan(self.ha, &finder, faults),
            groups,
            pings: self.pings(faults),
            authkeys,
            key_file,
            choices: self.choices,
        }
    }

    /// Returns the addresses to ping, and records a fault for each unknown one.
    fn pings(&self, faults: &mut Faults) -> Vec<String> {
        let mut pings: Vec<String> = Vec::new();
        for host in &self.ha.pings {
            let Some(ip) = self.surroundings.lookup(&host.value).first().copied() else {
                let what = format!("the address of {} is unknown", fault::shown(&host.value));
                faults.add(host.place, what, "write the address instead of the name");
                continue;
            };
            let text = ip.to_string();
            if let Err(why) = ping_said(&text) {
                faults.add(host.place, format!("{text}: {why}"), "use the address of a router");
            } else if !pings.contains(&text) {
                pings.push(text);
            }
        }
        pings
    }
}

/// Returns which node this machine is: the chosen one, else that in `nodeinfo`, else the host name.
fn this_node(directory: &Path, choices: &Choices, surroundings: &dyn Surroundings) -> String {
    if let Some(node) = &choices.node {
        return node.to_lowercase();
    }
    let told = std::fs::read_to_string(directory.join("nodeinfo")).ok();
    let told = told.and_then(|text| text.split_whitespace().next().map(str::to_lowercase));
    told.unwrap_or_else(|| surroundings.host())
}

fn absolute(directory: &Path) -> PathBuf {
    std::path::absolute(directory).unwrap_or_else(|_| directory.to_owned())
}

/// Returns the text of a file, or records why it cannot be read.
fn read(directory: &Path, file: File, faults: &mut Faults) -> Option<String> {
    let place = Place { file, line: 0 };
    let text = foreign_text(&directory.join(file.name()));
    match &text {
        Ok(None) => faults.add(
            place,
            format!("the file is longer than {LONGEST} bytes"),
            "check that this is the right file",
        ),
        Ok(Some(_)) => {}
        Err(error) => {
            faults.add(place, error_text(error), "give the directory that contains the file");
        }
    }
    text.ok().flatten()
}

/// Reads the keys, or records why that failed.
fn read_authkeys(directory: &Path, faults: &mut Faults) -> Option<Authkeys> {
    let path = directory.join(File::Authkeys.name());
    let place = Place { file: File::Authkeys, line: 0 };
    if let Ok(status) = std::fs::metadata(&path)
        && let Some(what) = openness(status.mode())
    {
        faults.add(place, what, format!("run `chmod 600 {}`", path.display()));
    }
    let text = read(directory, File::Authkeys, faults)?;
    Authkeys::parse(&text, faults)
}

#[cfg(test)]
mod tests;
