//! Finds a keepalived on this machine that has one of our virtual IPs.

use core::fmt;
use core::net::IpAddr;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::config::host_name;
use crate::config::keepalived::{Reading, Statement};

/// A keepalived that speaks VRRP in our network namespace.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rival {
    process: u32,
    file: String,
    /// The virtual IP of ours that its configuration has; none if that cannot be read.
    pub address: Option<IpAddr>,
}

impl fmt::Display for Rival {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { process, file, address } = self;
        write!(formatter, "keepalived runs on this host (process {process}) ")?;
        match address {
            Some(ip) => write!(
                formatter,
                "and {file} has the virtual IP {ip}: stop keepalived, or remove that instance"
            ),
            None => write!(
                formatter,
                "and {file} cannot be read: make sure that it has no virtual IP of lifesign"
            ),
        }
    }
}

/// Returns a keepalived that has one of `addresses`, else one that may have.
pub fn find(addresses: &[IpAddr]) -> Option<Rival> {
    if addresses.is_empty() || !has_vrrp_socket() {
        return None;
    }
    let entries = fs::read_dir("/proc").ok()?.flatten();
    let processes = entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok());
    processes.filter_map(|it| rival(it, addresses)).min_by_key(|it| it.address.is_none())
}

/// Returns whether any process of this network namespace has a raw socket for VRRP (112) or
/// the authentication header (51). This spares most machines the search through `/proc`.
fn has_vrrp_socket() -> bool {
    let is_vrrp = |line: &str| {
        let local = line.split_whitespace().nth(1);
        local.is_some_and(|it| it.ends_with(":0070") || it.ends_with(":0033"))
    };
    let has = |file| fs::read_to_string(file).is_ok_and(|text| text.lines().any(is_vrrp));
    ["/proc/self/net/raw", "/proc/self/net/raw6"].into_iter().any(has)
}

fn rival(process: u32, addresses: &[IpAddr]) -> Option<Rival> {
    let folder = PathBuf::from(format!("/proc/{process}"));
    if !fs::read_to_string(folder.join("comm")).ok()?.starts_with("keepalived") {
        return None;
    }
    // Any user can give a process this name, and must not be able to keep the daemon from starting.
    let is_privileged =
        [0, nix::unistd::geteuid().as_raw()].contains(&folder.metadata().ok()?.uid());
    let namespace = |of: &Path| fs::read_link(of.join("ns/net")).ok();
    if !is_privileged || namespace(&folder) != namespace(Path::new("/proc/self")) {
        return None;
    }
    let line = String::from_utf8_lossy(&fs::read(folder.join("cmdline")).ok()?).into_owned();
    let words: Vec<&str> = line.split('\0').collect();
    if line.is_empty() || words.iter().any(|word| ["--check", "-C"].contains(word)) {
        return None;
    }
    let file = option(&words, 'f', "--use-file").unwrap_or("/etc/keepalived/keepalived.conf");
    let host = host_name();
    let id = option(&words, 'i', "--config-id").or_else(|| host.split('.').next());
    let root = folder.join("root");
    let path =
        file.strip_prefix('/').map_or_else(|| folder.join("cwd").join(file), |it| root.join(it));
    let address = match Reading::of(&path, id, &root) {
        Ok(reading) => Some(virtual_ips(&reading.statements).find(|it| addresses.contains(it))?),
        Err(_) => None,
    };
    Some(Rival { process, file: file.to_owned(), address })
}

/// Returns the value of an option as `getopt_long` reads it.
fn option<'w>(words: &[&'w str], short: char, long: &str) -> Option<&'w str> {
    let value = |(at, word): (usize, &&'w str)| {
        let joined = match word.strip_prefix(long) {
            Some(rest) => rest.strip_prefix('=').unwrap_or(rest),
            None => {
                let (flags, rest) = word.strip_prefix('-')?.split_once(short)?;
                // Letters before it must be options without a value.
                flags.chars().all(|flag| "lDdnPRVIXGx".contains(flag)).then_some(rest)?
            }
        };
        if joined.is_empty() { words.get(at + 1).copied() } else { Some(joined) }
    };
    words.iter().enumerate().skip(1).filter_map(value).next_back()
}

fn virtual_ips(statements: &[Statement]) -> impl Iterator<Item = IpAddr> {
    let instances = statements.iter().filter(|it| it.keyword() == "vrrp_instance");
    let blocks = instances.flat_map(Statement::inside);
    let lines = blocks.filter(|it| it.keyword().starts_with("virtual_ipaddress"));
    let first =
        |line: &Statement| line.left().iter().find_map(|it| it.split('/').next()?.parse().ok());
    lines.flat_map(Statement::inside).filter_map(first)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_file_is_found_in_each_spelling() {
        for line in ["k -f /a", "k -f/a", "k -nlf /a", "k --use-file /a", "k -n --use-file=/a"] {
            let words: Vec<&str> = line.split(' ').collect();
            assert_eq!(option(&words, 'f', "--use-file"), Some("/a"), "{line}");
        }
        assert_eq!(option(&["k", "--dont-fork", "-p/run/f"], 'f', "--use-file"), None);
    }
}
