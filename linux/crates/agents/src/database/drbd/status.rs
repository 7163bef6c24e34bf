//! What `/proc/drbd` says of a device.

use std::fs;

use super::{Error, resource};

pub(super) const FILE: &str = "/proc/drbd";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Link {
    StandAlone,
    Connecting,
    Resyncing,
    Established,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Disk {
    /// Failed, detached or unknown.
    Missing,
    Inconsistent,
    Outdated,
    Sound,
}

#[derive(Debug)]
pub(super) struct Status {
    pub(super) link: Link,
    pub(super) is_primary: bool,
    pub(super) is_peer_primary: bool,
    pub(super) disk: Disk,
    pub(super) peer_disk: Disk,
    is_suspended: bool,
    /// How many reads and writes DRBD has accepted and not ended. It accepts none while suspended.
    pub(super) requests: u64,
    pub(super) out_of_sync_kib: u64,
}

/// Fails on another version of the module, loaded or not. With that of DRBD 9, `drbdadm` would only
/// say that it cannot parse the configuration.
pub(super) fn check_module() -> Result<(), Error> {
    let installed =
        || resource::run("modinfo", &["-F", "version", "drbd"]).ok().filter(|it| !it.is_empty());
    fs::read_to_string(FILE).ok().or_else(installed).map_or(Ok(()), |it| check_version(&it))
}

fn check_version(text: &str) -> Result<(), Error> {
    let is_known = text.trim_start_matches("version: ").starts_with("8.4.");
    if is_known { Ok(()) } else { Err(Error::Version) }
}

impl Status {
    /// Returns nothing for a device that is down.
    pub(super) fn parse(text: &str, minor: u32) -> Result<Option<Self>, Error> {
        check_version(text)?;
        let start = format!("{minor}: cs:");
        let lines = text.lines().skip_while(|line| !line.trim_start().starts_with(&start));
        let words: Vec<&str> = lines.take(2).flat_map(str::split_whitespace).collect();
        let field = |name: &str| words.iter().find_map(|word| word.strip_prefix(name));
        let both = |name| field(name).and_then(|it| it.split_once('/')).ok_or(Error::Version);
        let link = match field("cs:") {
            None | Some("Unconfigured") => return Ok(None),
            Some("StandAlone") => Link::StandAlone,
            Some("Connected" | "VerifyS" | "VerifyT") => Link::Established,
            Some(_) if both("ro:")?.1 == "Unknown" => Link::Connecting,
            Some(_) => Link::Resyncing,
        };
        let disk = |word| match word {
            "UpToDate" | "Consistent" => Disk::Sound,
            "Outdated" => Disk::Outdated,
            "Inconsistent" => Disk::Inconsistent,
            _ => Disk::Missing,
        };
        let (roles, disks) = (both("ro:")?, both("ds:")?);
        let number = |name| field(name).and_then(|it| it.parse().ok()).ok_or(Error::Version);
        Ok(Some(Self {
            link,
            is_primary: roles.0 == "Primary",
            is_peer_primary: roles.1 == "Primary",
            disk: disk(disks.0),
            peer_disk: disk(disks.1),
            // No other word of these two lines begins so.
            is_suspended: field("s").is_some(),
            requests: number("ap:")?,
            out_of_sync_kib: number("oos:")?,
        }))
    }

    pub(super) fn is_in_sync(&self) -> bool {
        (self.link, self.disk, self.peer_disk) == (Link::Established, Disk::Sound, Disk::Sound)
    }

    pub(super) const fn is_connected(&self) -> bool {
        matches!(self.link, Link::Resyncing | Link::Established)
    }

    /// Returns whether I/O waits for a peer that is lost.
    pub(super) const fn is_frozen(&self) -> bool {
        self.is_suspended && !self.is_connected()
    }

    /// Returns whether a request that has not begun finds no disk to succeed on.
    pub(super) fn fails_new_io(&self) -> bool {
        self.disk == Disk::Missing && self.link == Link::StandAlone
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_device_is_read_from_its_own_lines() {
        let text = "version: 8.4.11 (api:1/proto:86-101)\n 0: cs:Unconfigured\n \
            1: cs:WFConnection ro:Primary/Unknown ds:UpToDate/DUnknown C s---d-\n ap:0 oos:8\n\
            11: cs:Connected ro:Primary/Secondary ds:UpToDate/Diskless C r-----\n ap:0 oos:0\n\
            12: cs:VerifyS ro:Primary/Secondary ds:UpToDate/UpToDate C r-----\n ap:0 oos:0\n";
        let read =
            |minor| Status::parse(text, minor).unwrap().map(|it| (it.is_frozen(), it.is_in_sync()));
        let expected = [None, Some((true, false)), None, Some((false, false)), Some((false, true))];
        assert_eq!([0, 1, 2, 11, 12].map(read), expected);
        assert!(matches!(Status::parse("version: 9.2.5", 0), Err(Error::Version)));
        assert_eq!(["8.4.11", "9.2.5"].map(|it| check_version(it).is_ok()), [true, false]);
    }

    #[test]
    fn new_io_is_sure_to_fail_only_without_disk_and_peer() {
        let fails = |link: &str, disk: &str, requests: &str| {
            let text = format!(
                "version: 8.4.11\n 0: cs:{link} ro:Primary/Unknown ds:{disk}/DUnknown   s-----\n \
                 ns:4 nr:0 dw:8 dr:0 al:1 bm:0 lo:0 pe:0 ua:0 {requests} ep:1 wo:f oos:0\n"
            );
            Status::parse(&text, 0)
                .map(Option::unwrap)
                .map(|it| (it.fails_new_io(), it.requests))
                .ok()
        };
        assert_eq!(fails("StandAlone", "Diskless", "ap:2"), Some((true, 2)));
        assert_eq!(fails("StandAlone", "UpToDate", "ap:0"), Some((false, 0)));
        assert_eq!(fails("WFConnection", "Diskless", "ap:0"), Some((false, 0)));
        assert_eq!(fails("StandAlone", "Diskless", ""), None);
    }
}
