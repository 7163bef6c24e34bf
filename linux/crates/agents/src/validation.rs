//! What the agents share for `validate-all`.

use std::net::IpAddr;
use std::path::Path;
use std::{fs, io};

use nix::unistd::geteuid;
use rustix::fs::statvfs;

use crate::Request;

pub(crate) const NEEDS_ROOT: &str = "this user cannot verify it; run the command as root";
/// One segment of PostgreSQL's WAL, which a promotion writes.
const LEAST_FREE: u128 = 16 << 20;

/// Returns whether an error says nothing of what the daemon could do.
pub(crate) fn needs_root(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::PermissionDenied && !geteuid().is_root()
}

/// Returns whether the file system of `place` is known to lack the room for a promotion.
pub(crate) fn is_full(place: &Path) -> bool {
    has_less(place, LEAST_FREE)
}

/// Returns whether that file system is known to be out of inodes, or to have fewer `bytes` free.
pub(crate) fn has_less(place: &Path, bytes: u128) -> bool {
    // One without a limit has a total of zero.
    statvfs(place).is_ok_and(|disk| {
        let free = u128::from(disk.f_bavail) * u128::from(disk.f_frsize);
        disk.f_blocks > 0 && free < bytes || disk.f_files > 0 && disk.f_favail == 0
    })
}

/// An address at which a replica has to listen, and is not known to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Unbound {
    pub(crate) ip: IpAddr,
    /// False if the list has a host name, which may stand for it.
    pub(crate) is_certain: bool,
}

/// Fails unless a replica that listens at `listed` is reached at this node's address and at the
/// virtual IPs. The wildcards are `0.0.0.0` and `::`.
pub(crate) fn check_bound(listed: &[&str], request: &Request) -> Result<(), Unbound> {
    let own = request.address_of(&request.node).ok();
    own.map_or(Ok(()), |ip| covers(listed, ip, true))?;
    // A replica starts while the virtual IPs are elsewhere.
    request.service_addresses().unwrap_or_default().into_iter().try_for_each(|ip| {
        let version = if ip.is_ipv4() { 4 } else { 6 };
        let nonlocal = fs::read_to_string(format!("/proc/sys/net/ipv{version}/ip_nonlocal_bind"));
        covers(listed, ip, nonlocal.is_ok_and(|it| it.trim() != "0"))
    })
}

fn covers(listed: &[&str], ip: IpAddr, can_bind: bool) -> Result<(), Unbound> {
    let fits =
        |it: IpAddr| it.is_unspecified() && it.is_ipv4() == ip.is_ipv4() || can_bind && it == ip;
    if listed.iter().any(|word| word.parse().is_ok_and(fits)) {
        return Ok(());
    }
    let is_name =
        |word: &&str| !["", "localhost"].contains(word) && word.parse::<IpAddr>().is_err();
    Err(Unbound { ip, is_certain: !(can_bind && listed.iter().any(is_name)) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_is_covered_by_its_wildcard_or_by_itself_if_it_can_be_bound() {
        for (word, can_bind, is_certain) in [
            ("::", false, None),
            ("0.0.0.0", true, Some(true)),
            ("fd00:0::100", true, None),
            ("fd00::100", false, Some(true)),
            ("db.example.org", true, Some(false)),
        ] {
            let covered = covers(&["localhost", word], "fd00::100".parse().unwrap(), can_bind);
            assert_eq!(covered.err().map(|it| it.is_certain), is_certain, "{word}");
        }
    }
}
