//! Which configurations the members have had, and the oracle that they agree on each.

use std::collections::BTreeMap;
use std::sync::Arc;

use lifesign_core::change::{Change, Digest, Version};
use lifesign_host::agreement::Known;

use super::World;
use super::file::{Text, member_name, server_named};
use super::host::{Brain, Host};
use crate::oracle::Rule;

/// A file, and the members in it that a person has declared gone.
#[derive(Clone, Debug)]
pub(super) struct Configuration {
    pub(super) digest: Digest,
    pub(super) text: Arc<Text>,
    pub(super) gone: Vec<String>,
}

/// The configurations that have been active.
#[derive(Clone, Debug, Default)]
pub(super) struct Epochs {
    pub(super) all: BTreeMap<u32, Configuration>,
    pub(super) latest: Version,
}

impl Host {
    /// Returns what its process knows of changes.
    pub(super) fn change(&self) -> Option<&Change> {
        Some(match self.brain.as_ref().filter(|_| self.has_daemon())? {
            Brain::Starting(_) => return None,
            Brain::Server(process) => &process.node.engine().member().change,
            Brain::Witness(process) => &process.witness.member().change,
            Brain::Dongle(dongle) => &dongle.witness()?.member().change,
        })
    }

    /// Returns whether a server runs with a number that its configuration gives to another one.
    fn has_foreign_number(&self) -> bool {
        self.process().is_some_and(|process| {
            let owner = process.settings.nodes.get(process.me().index());
            owner.and_then(|node| server_named(&node.name)).is_some_and(|owner| owner != self.name)
        })
    }
}

impl World {
    pub(super) fn configuration(&self, known: &Known) -> Configuration {
        let gone = known.numbered.numbers.mark.iter().flat_map(|mark| mark.gone.clone());
        Configuration {
            digest: known.digest(),
            text: self.text_with(&known.file.source),
            gone: gone.collect(),
        }
    }

    /// Notes what a digest stands for on a server, before anybody can agree on it.
    pub(super) fn reveal(&mut self, place: usize, known: &Known) {
        let configuration = self.configuration(known);
        self.hosts.at(place).offered.insert(known.digest(), configuration);
    }

    /// Judges the configuration of a member whose process has just run.
    pub(super) fn judge_epoch(&mut self, place: usize) {
        let host = self.hosts.at(place);
        let (number, version) = (host.number, host.change().map(Change::version));
        if host.has_foreign_number() {
            let what = format!("{} has the number of another server", member_name(number));
            self.blame(Rule::OneConfiguration, what);
        }
        let Some(version) = version.filter(|version| version.epoch > 0) else { return };
        let known = self.epochs.all.get(&version.epoch).map(|known| known.digest);
        if known != Some(version.digest) {
            let offered = |host: &Host| host.offered.get(&version.digest).cloned();
            let own = self.hosts.get(number).and_then(offered);
            let Some(offered) = own.or_else(|| self.hosts.iter().find_map(offered)) else {
                return self
                    .blame(Rule::OneConfiguration, format!("nobody has offered {version:?}"));
            };
            self.epochs.all.insert(version.epoch, offered);
        }
        let Version { epoch, digest } = self.epochs.latest;
        if known.is_some_and(|known| known != version.digest) && !self.has_forks {
            self.blame(Rule::OneConfiguration, format!("epoch {} has two", version.epoch));
        } else if (version.digest, version.epoch - 1) == (digest, epoch) && !self.has_forks {
            self.blame(Rule::OneConfiguration, "a change that is over has begun again".to_owned());
        }
        if version.epoch >= epoch {
            self.epochs.latest = version;
        }
    }
}
