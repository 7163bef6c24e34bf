//! What must hold at every moment of a change, and what must in the end.

use lifesign_core::group::Guard;

use super::files::Settings;
use super::texts::installed;
use super::{GROUPS, Member, SERVERS, World};

impl World {
    /// Returns who answers for an address: the kernel does until the lease ends, whatever the
    /// process does.
    #[must_use]
    pub fn answering(&self, address: usize) -> Vec<usize> {
        (0..SERVERS).filter(|host| self.hosts[*host].answers(address)).collect()
    }

    /// Returns who runs a service.
    #[must_use]
    pub fn running(&self, service: usize) -> Vec<usize> {
        (0..SERVERS).filter(|host| self.hosts[*host].runs(service)).collect()
    }

    /// Returns the latest settings.
    pub(super) fn in_force(&self) -> Settings {
        self.epochs[&self.latest.epoch].1
    }

    /// Returns whether all that a host remembers is a meeting with others outside the cluster.
    pub(super) fn is_foreign(&self, host: usize) -> bool {
        let version = self.hosts[host].disk.record.map(|it| it.version);
        version.is_some_and(|it| it.epoch == 0 && it.digest != self.epochs[&0].0)
    }

    /// Returns whether a server that starts with this file would be in a quorum of members that
    /// have never met the cluster, or whose disk is `lost`. They can begin another one: an
    /// exception of the guarantee.
    pub(super) fn would_found_a_cluster(
        &self,
        server: usize,
        file: usize,
        lost: Option<usize>,
    ) -> bool {
        let is_blank = |host: usize| Some(host) == lost || self.hosts[host].disk.record.is_none();
        // Files that differ only in the address of the witness, for example, have one digest.
        let digest = |file: usize| installed(file, self.guard).digest();
        let agrees = |it: usize| self.hosts[it].files().any(|own| digest(own) == digest(file));
        let runs = |it: usize| it == server || it >= SERVERS || agrees(it);
        let would_join = |it: usize| is_blank(it) && runs(it) || self.is_foreign(it);
        // Half of them are enough to teach those that have other files.
        let would_teach = !Settings::of(file).is_quorum(|it| !would_join(it));
        is_blank(server)
            && Settings::of(file).is_quorum(|it| would_join(it) || would_teach && is_blank(it))
    }

    /// Returns whether all addresses and services of the latest settings are up, and no others.
    #[must_use]
    pub fn is_served(&self) -> bool {
        let file = self.in_force().text();
        let count =
            |groups: [u8; GROUPS], at| groups.iter().filter(|it| *it >> at & 1 == 1).count();
        (0..GROUPS).all(|at| {
            self.answering(at).len() == count(file.addresses, at)
                && self.running(at).len() == count(file.services, at)
        })
    }

    /// Returns whether besides all members have these settings in force and on their disks.
    #[must_use]
    pub fn is_at_rest(&self) -> bool {
        self.is_served()
            && self.in_force().members().all(|it| self.hosts[it].is_settled(self.latest))
    }

    /// Returns how the hosts are, for people.
    #[must_use]
    pub fn told(&self) -> String {
        let hosts: Vec<String> = self.hosts.iter().map(Member::told).collect();
        format!(
            "at {} ms with {:?}, {:?} and {:?}:\n{}",
            self.now,
            self.guard,
            self.in_force(),
            self.latest,
            hosts.join("\n")
        )
    }

    pub(super) fn judge(&mut self) -> Result<(), String> {
        if let Some(host) = self.hosts.iter().position(Member::has_foreign_number) {
            return Err(format!("{host} has the number of another server {}", self.told()));
        }
        for host in 0..self.hosts.len() {
            let Some(version) = self.hosts[host].version().filter(|it| it.epoch > 0) else {
                continue;
            };
            let known = self.epochs.get(&version.epoch).map(|(digest, _)| *digest);
            if known != Some(version.digest) {
                if known.is_some() && !self.has_forks {
                    return Err(format!(
                        "epoch {} has two settings {}",
                        version.epoch,
                        self.told()
                    ));
                }
                let mut hosts = [&self.hosts[host]].into_iter().chain(&self.hosts);
                let settings = hosts.find_map(|it| it.offered.get(&version.digest));
                let settings = *settings.ok_or("an epoch has no settings")?;
                self.epochs.insert(version.epoch, (version.digest, settings));
            }
            let is_repeated = version.digest == self.latest.digest && !self.has_forks;
            if is_repeated && version.epoch - 1 == self.latest.epoch {
                return Err(format!("a change that is over has begun again {}", self.told()));
            } else if version.epoch >= self.latest.epoch {
                self.latest = version;
            }
        }
        for at in 0..GROUPS {
            let (holders, runners) = (self.answering(at), self.running(at));
            if holders.len() > 1 {
                return Err(format!("{holders:?} answer for address {at} {}", self.told()));
            } else if runners.len() > 1 && self.guard != Guard::Address {
                return Err(format!("{runners:?} run service {at} {}", self.told()));
            }
        }
        Ok(())
    }
}
