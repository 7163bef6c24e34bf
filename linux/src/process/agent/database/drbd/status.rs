//! What `/proc/drbd` says of a device.

use super::Error;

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
    pub(super) out_of_sync_kib: u64,
}

impl Status {
    /// Returns nothing for a device that is down.
    pub(super) fn parse(text: &str, minor: u32) -> Result<Option<Self>, Error> {
        if !text.starts_with("version: 8.4.") {
            return Err(Error::Version);
        }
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
        Ok(Some(Self {
            link,
            is_primary: roles.0 == "Primary",
            is_peer_primary: roles.1 == "Primary",
            disk: disk(disks.0),
            peer_disk: disk(disks.1),
            // No other word of these two lines begins so.
            is_suspended: field("s").is_some(),
            out_of_sync_kib: field("oos:").and_then(|it| it.parse().ok()).ok_or(Error::Version)?,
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
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_device_is_read_from_its_own_lines() {
        let text = "version: 8.4.11 (api:1/proto:86-101)\n 0: cs:Unconfigured\n \
            1: cs:WFConnection ro:Primary/Unknown ds:UpToDate/DUnknown C s---d-\n ns:0 oos:8\n\
            11: cs:Connected ro:Primary/Secondary ds:UpToDate/Diskless C r-----\n ns:0 oos:0\n\
            12: cs:VerifyS ro:Primary/Secondary ds:UpToDate/UpToDate C r-----\n ns:0 oos:0\n";
        let read =
            |minor| Status::parse(text, minor).unwrap().map(|it| (it.is_frozen(), it.is_in_sync()));
        let expected = [None, Some((true, false)), None, Some((false, false)), Some((false, true))];
        assert_eq!([0, 1, 2, 11, 12].map(read), expected);
        assert!(matches!(Status::parse("version: 9.2.5", 0), Err(Error::Version)));
    }
}
