//! What must hold at every moment of a change, and what must in the end.

use lifesign_core::group::Guard;

use super::files::Settings;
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
        self.epochs[&self.latest.epoch]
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
            "at {} ms with {:?} and {:?}:\n{}",
            self.now,
            self.guard,
            self.latest,
            hosts.join("\n")
        )
    }

    pub(super) fn judge(&mut self) -> Result<(), String> {
        for version in self.hosts.iter().filter_map(Member::version).filter(|it| it.epoch > 0) {
            let settings = Settings::with(version.digest).ok_or("an epoch has no settings")?;
            if self.has_forks {
                if version.epoch >= self.latest.epoch {
                    self.latest = version;
                    self.epochs.insert(version.epoch, settings);
                }
            } else if *self.epochs.entry(version.epoch).or_insert(settings) != settings {
                return Err(format!("epoch {} has two settings {}", version.epoch, self.told()));
            } else if (version.epoch - 1, version.digest) == (self.latest.epoch, self.latest.digest)
            {
                return Err(format!("a change that is over has begun again {}", self.told()));
            } else if version.epoch > self.latest.epoch {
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
