//! Settings with their text and their numbers, and how they differ from others.

use core::fmt;

use lifesign_core::change::Digest;
use lifesign_core::engine::{Candidate, Terms};
use lifesign_core::group::{GroupId, GroupSet};
use lifesign_core::node::NodeId;
use lifesign_core::time::Duration;
use lifesign_net::config_transfer::id_of;
use lifesign_node::reload::File;

use super::Loaded;
use crate::config::change::{moves, needs_stop};
use crate::config::digest_extension::{Mark, Parts};
use crate::config::numbers::{Numbered, Numbers};
use crate::config::witness_names::WitnessName;
use crate::config::{Config, Group};
use crate::state::active_config::Text;

/// Settings with their text.
#[derive(Clone, Debug)]
pub struct Known {
    /// While it is in force, this server's own part of its file goes into it, and a group that is
    /// up keeps its services, even if it was removed.
    pub numbered: Numbered,
    /// The settings with their numbers, as the text has them.
    pub agreed: Config,
    pub file: Loaded,
}

/// Why a file cannot follow the settings in force.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Unfit {
    /// There are too many names in both, as the sentence says.
    NoRoom(String),
    Unresolved(Box<WitnessName>),
    Swapped {
        group: String,
        service: String,
    },
}

impl fmt::Display for Unfit {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoRoom(why) => formatter.write_str(why),
            Self::Unresolved(name) => formatter.write_str(&name.unresolved()),
            Self::Swapped { group, service } => write!(
                formatter,
                "service {service} of group {group} uses the program of another service, \
                 so that program could run twice: give both services new names on every node, \
                 and start a stopped node only when that file is active on the running ones"
            ),
        }
    }
}

impl Known {
    /// Returns a `file` with these numbers, for the server `me`.
    pub fn new(file: &Loaded, numbers: Numbers, me: (NodeId, &str)) -> Self {
        let (settings, numbers) = match numbers.mark.clone() {
            None => (file.settings.clone(), numbers),
            // Made anew, so that the digest is another one if the mark does not fit the text.
            Some(given) => {
                let settings = given.applied_to(&file.settings);
                let mut mark = Mark::of(&settings).with_parts(given.parts(), &settings);
                mark.gone = given.gone;
                (settings, numbers.with_mark(&mark))
            }
        };
        let numbered = Numbered::new(&settings, numbers, me);
        Self { agreed: numbered.settings.clone(), numbered, file: file.clone() }
    }

    /// Returns these settings with room for more, and with the members of those that were `read`.
    pub(super) fn joined_with(&self, read: Option<&Self>) -> Config {
        let settings = self.numbered.settings.clone().with_room();
        match read {
            Some(read) => settings.with_members_of(&read.agreed),
            None => settings,
        }
    }

    /// Forgets the groups that were removed while they were up here, unless they are still `up`.
    /// Returns whether any is.
    pub(super) fn forget_removed_groups(&mut self, up: GroupSet) -> bool {
        let (own, agreed) = (&mut self.numbered.settings.groups, &self.agreed.groups);
        let mut is_any_up = false;
        for (id, group) in GroupId::all().zip(own.iter_mut()) {
            let vacant = Group::vacant(group.promise);
            let successor = agreed.get(id.index()).unwrap_or(&vacant);
            if group.name != successor.name && up.contains(id) {
                is_any_up = true;
            } else if group.name != successor.name {
                group.clone_from(successor);
            }
        }
        if !is_any_up {
            own.truncate(agreed.len());
        }
        is_any_up
    }

    /// Returns a file that follows no other.
    pub fn first(file: &Loaded, me: (NodeId, &str)) -> Result<Self, Unfit> {
        let (numbers, mark) = (Numbers::of(&file.settings), mark_of(file, None)?);
        Ok(Self::new(
            file,
            if file.names.is_empty() { numbers } else { numbers.with_mark(&mark) },
            me,
        ))
    }

    /// Returns a file that follows these settings, which are in force.
    pub fn followed_by(&self, file: &Loaded, me: (NodeId, &str)) -> Result<Self, Unfit> {
        // First, since a daemon starts with what it remembers in spite of any other reason.
        if let Some((group, service)) = moves::swapped_service(&self.agreed, &file.settings) {
            return Err(Unfit::Swapped {
                group: group.name.clone(),
                service: service.name.clone(),
            });
        }
        let (own, mark) = (&self.numbered.numbers, mark_of(file, Some(self))?);
        let numbers = own.clone().with_node(me).after(&Numbers::of(&file.settings));
        let numbers = numbers.map_err(Unfit::NoRoom)?;
        let mut parts = self.parts();
        parts.has_keys |= moves::has_other_keys(&self.agreed, &file.settings);
        parts.has_replication |= moves::has_other_replication(&self.agreed, &file.settings);
        let mark = mark.with_parts(parts, &file.settings);
        let is_marked =
            own.mark.is_some() || !file.names.is_empty() || mark != Mark::of(&self.agreed);
        Ok(Self::new(file, if is_marked { numbers.with_mark(&mark) } else { numbers }, me))
    }

    /// Returns these settings with a mark, by which the members called `gone` are gone too.
    pub fn marked(&self, gone: &[String], me: (NodeId, &str)) -> Self {
        let numbers = self.numbered.numbers.clone();
        let mut mark = numbers.mark.clone().unwrap_or_else(|| Mark::of(&self.agreed));
        mark.gone.extend_from_slice(gone);
        mark.gone.retain(|name| gone.is_empty() || name != me.1);
        mark.gone.sort_unstable();
        mark.gone.dedup();
        Self::new(&self.file, numbers.with_mark(&mark), me)
    }

    /// Returns what other nodes may have made of this file, with more and more of a mark. That
    /// depends on the file that each had before, which can differ under one digest.
    pub(super) fn markings(&self, me: (NodeId, &str)) -> Vec<Self> {
        let numbers = &self.numbered.numbers;
        let mark = numbers.mark.clone().unwrap_or_else(|| Mark::of(&self.agreed));
        let with = |parts| numbers.clone().with_mark(&mark.clone().with_parts(parts, &self.agreed));
        let all = self.parts().and_more().map(|parts| Self::new(&self.file, with(parts), me));
        all.filter(|marked| marked.digest() != self.digest()).collect()
    }

    pub fn digest(&self) -> Digest {
        self.numbered.digest.to_le_bytes()
    }

    /// Returns the digest of the file alone, whatever numbers its members get.
    pub fn plain(&self) -> u32 {
        Mark::of(&self.agreed).with_parts(self.parts(), &self.agreed).digest(self.numbered.plain)
    }

    fn parts(&self) -> Parts {
        self.numbered.numbers.mark.as_ref().map(Mark::parts).unwrap_or_default()
    }

    pub fn text(&self) -> Text {
        let numbers = self.numbered.numbers.clone();
        Text { digest: self.digest(), numbers, source: self.file.source.clone() }
    }

    /// Returns what the engine has to know of these settings when they are in force.
    pub fn terms(&self) -> Terms {
        let mut terms = Terms::default();
        terms.bindings = self.agreed.bindings();
        let mark = self.numbered.numbers.mark.clone();
        terms.gone = mark.map(|mark| mark.gone_of(&self.agreed)).unwrap_or_default();
        terms
    }

    /// Returns how `other` settings differ from these, which are in force.
    pub fn compare(&self, other: &Self) -> File {
        let (old, new) = (&self.numbered.settings, &other.agreed);
        let mut file = File::default();
        (file.digest, file.plain) = (other.numbered.digest, other.plain());
        (file.id, file.terms) = (id_of(&other.file.source), other.terms());
        file.needs_stop = needs_stop(old, new).is_some();
        file.is_renamed = old.cluster != new.cluster;
        file.is_marked = other.numbered.numbers.mark.is_some();
        file.set_needs_all_nodes(
            other.digest() != self.digest() && moves::guards_former_everywhere(&self.agreed, new),
        );
        file.terms.replaced = moves::replaced_witnesses(&self.agreed, new);
        file.terms.restarted = match file.needs_stop {
            true => self.agreed.groups().map(|(group, _)| group).collect(),
            false => moves::restarted_groups(&self.agreed, new),
        };
        file
    }

    /// Returns what the engine gets of these settings.
    pub fn candidate(&self, me: NodeId, overshoot: Duration) -> Result<Candidate<32, 8>, String> {
        let config = self.numbered.config(me, overshoot).map_err(|error| error.to_string())?;
        Ok(Candidate { config, absent: self.numbered.vacant_groups() })
    }
}

/// Returns the mark of a file. A witness keeps the address that is `in_force` as long as its name
/// has that one, or has none.
fn mark_of(file: &Loaded, in_force: Option<&Known>) -> Result<Mark, Unfit> {
    let mut found = Vec::new();
    for name in &file.names {
        let used = in_force.and_then(|it| Mark::of(&it.agreed).address(&name.link, name.witness));
        let is_old =
            in_force.is_some_and(|it| it.file.names.iter().any(|old| old.name == name.name));
        let address = name.address(|ip| Some(ip) == used).or_else(|| used.filter(|_| is_old));
        let address = address.ok_or_else(|| Unfit::Unresolved(Box::new(name.clone())))?;
        found.push(((name.link.as_str(), name.witness), address));
    }
    let find = |link: &str, witness| found.iter().find(|it| it.0 == (link, witness)).map(|it| it.1);
    Ok(Mark::of(&file.settings.with_witness_addresses(find)))
}
