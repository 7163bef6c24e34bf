//! The settings on which the servers of the cluster agree, and how this one goes from one to the
//! next while it runs.
//!
//! The node takes the [steps](lifesign_node::reload), and knows settings by their digests. Here are
//! their texts. Nothing here does I/O: the daemon reads, parses and saves.

mod decisions;
mod former_everywhere;
mod loaded;
mod numbered_config;
mod startup_config;
mod stop_time;
#[cfg(test)]
mod tests;

use lifesign_core::change::{Digest, Record};
use lifesign_core::member::Names;
use lifesign_core::node::NodeId;
use lifesign_core::time::Duration;

pub use self::decisions::{Running, Unrecoverable};
use self::former_everywhere::Consent;
pub use self::former_everywhere::Obstacle;
pub use self::loaded::{Loaded, Users};
pub use self::numbered_config::{Known, Unfit};
pub use self::startup_config::{Outset, Unstartable};
use crate::config::Config;
use crate::config::numbers::member_name;
use crate::state::active_config::{Agreed, LastRead, Text};

/// How many bytes are kept of the texts that were proposed and then replaced. A change to one of
/// them may have begun without this server's hearing of it, and cannot end without the text.
const SPARE_BYTES: usize = 64 << 10;
/// So many stay in memory, however long they are.
const SPARE_TEXTS: usize = 3;

/// Returns how many of the first `texts` fit into [`SPARE_BYTES`].
fn count_fitting(texts: &[Text]) -> usize {
    let mut room = SPARE_BYTES;
    let fits = |text: &&Text| {
        room = room.saturating_sub(text.source.len());
        room > 0
    };
    texts.iter().take_while(fits).count()
}

/// Returns who is who in frames, or nobody if two names look the same there.
fn names(settings: &Config, me: NodeId) -> Names {
    let members: Vec<_> =
        settings.members().map(|(member, name)| (member, member_name(member, name))).collect();
    let mut sorted: Vec<_> = members.iter().map(|(_, name)| *name).collect();
    sorted.sort_unstable();
    if sorted.windows(2).any(|pair| pair[0] == pair[1]) {
        return Names::default();
    }
    let own = members.iter().find(|(member, _)| *member == me).map(|(_, name)| *name);
    let others = members.into_iter().filter(|(member, _)| *member != me);
    own.map_or_else(Names::default, |own| Names::new(own, others))
}

/// What this server knows of the settings of the cluster.
#[derive(Clone, Debug)]
pub struct Agreement {
    me: NodeId,
    name: String,
    /// By how much its kernel lease may overshoot.
    overshoot: Duration,
    /// The settings in force, with this server's own part of its file.
    pub in_force: Known,
    /// The file that it has read, if it says something else.
    pub read: Option<Known>,
    /// Other texts that it has known since the last change, the latest first.
    spare: Vec<Text>,
    markings: Markings,
    consents: Vec<Consent>,
    /// What a change of services with `everywhere` waits for.
    pub obstacle: Option<Obstacle>,
}

/// The digests of this node's file with the marks that other nodes may give it.
#[derive(Clone, Debug, Default)]
struct Markings {
    /// One that another node proposes, or has active.
    chosen: Option<Digest>,
    /// Those with more of a mark.
    possible: Vec<Digest>,
}

impl Agreement {
    /// Returns what the node `name` knows at its start.
    pub fn new(outset: Outset, name: &str, overshoot: Duration) -> Self {
        let Outset { me, in_force, texts: spare, consents, .. } = outset;
        let name = name.to_owned();
        Self {
            me,
            name,
            overshoot,
            in_force,
            read: None,
            spare,
            markings: Markings::default(),
            consents,
            obstacle: None,
        }
    }

    fn me(&self) -> (NodeId, &str) {
        (self.me, &self.name)
    }

    /// Keeps the text of settings that others have replaced as those that were read.
    fn keep(&mut self, known: &Known) {
        self.spare.retain(|text| text.digest != known.digest());
        self.spare.insert(0, known.text());
        let beyond =
            self.spare.split_off(count_fitting(&self.spare).max(SPARE_TEXTS).min(self.spare.len()));
        let needed: Vec<_> = beyond.into_iter().filter(|text| self.has_consented(text)).collect();
        self.spare.extend(needed);
    }

    fn has_consented(&self, text: &Text) -> bool {
        self.consents.iter().any(|consent| consent.digest == text.digest)
    }

    /// Returns the settings with which the parts of the daemon work, while the votes of the `next`
    /// ones are counted.
    pub fn running(&self, next: Option<Digest>) -> Config {
        let settings = self.in_force.joined_with(self.read.as_ref());
        let Some(read) = &self.read else { return settings };
        // For settings that need a stop, all groups are down instead: their addresses cannot
        // change.
        if next == Some(read.digest()) && !self.in_force.compare(read).needs_stop {
            settings.without_addresses_lost_to(&read.numbered.settings)
        } else {
            settings
        }
    }

    /// Returns the text of settings that this server knows, with their numbers.
    pub fn text(&self, digest: Digest) -> Option<Text> {
        let known = self.known().find(|known| known.digest() == digest).map(Known::text);
        known.or_else(|| self.spare.iter().find(|text| text.digest == digest).cloned())
    }

    /// Returns the settings that this server knows.
    fn known(&self) -> impl Iterator<Item = &Known> {
        [Some(&self.in_force), self.read.as_ref()].into_iter().flatten()
    }

    /// Returns what is to be saved with a record.
    pub fn to_save(&self, record: Record, (digest, epoch): (u32, u32)) -> Agreed {
        let named = [Some(record.version.digest), record.accepted.map(|next| next.digest)];
        let mut others: Vec<Text> = Vec::new();
        for text in self.read.iter().map(Known::text).chain(self.spare.iter().cloned()) {
            let is_listed = others.iter().any(|other| other.digest == text.digest);
            others.extend((!is_listed && text.digest != self.in_force.digest()).then_some(text));
        }
        let beyond = others.split_off(count_fitting(&others));
        let needed = beyond
            .into_iter()
            .filter(|text| named.contains(&Some(text.digest)) || self.has_consented(text));
        let texts = [self.in_force.text()].into_iter().chain(others).chain(needed).collect();
        Agreed { record, read: LastRead { digest, epoch }, texts }
    }
}
