//! `routes` and `rules` of groups.
//!
//! They stand beside [`Settings`], whose released types cannot have further fields, and are read
//! from the same text. [`Settings::parse`] judges them too.

mod syntax;
mod table_names;

use std::fmt::Write;

use lifesign_core::node::NodeId;
use lifesign_net::gateway::{self, Entry, Fault};
use serde::{Deserialize, Serialize};
use toml::Spanned;

use self::table_names::TableNames;
use super::mistake::Mistakes;
use super::numbers::Numbered;
use super::safety::first_word;
use super::table::{Table, parsed_of};
use super::{Settings, document};

/// The most routes, and the most rules, of one group.
const MOST_ENTRIES: usize = 64;

/// The routes and policy rules of all groups of a file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Routing {
    /// The groups that have any, by name, each with its routes and then its rules.
    groups: Vec<(String, Vec<Entry>)>,
}

impl Routing {
    /// Reads them from the settings `source`, which came from `path`, for any machine.
    ///
    /// # Errors
    /// Every mistake in them.
    pub fn parse(path: &str, source: &str) -> Result<Self, Mistakes> {
        Self::parse_by(path, source, Reader::for_any_machine())
    }

    /// Reads them for this machine, which has to know the tables that they name.
    pub fn parse_here(path: &str, source: &str) -> Result<Self, Mistakes> {
        Self::parse_by(path, source, Reader { names: TableNames::here(), seen: Vec::new() })
    }

    fn parse_by(path: &str, source: &str, mut reader: Reader) -> Result<Self, Mistakes> {
        document::parse_with(path, source, |mut top, mistakes| {
            let mut groups = Vec::new();
            for mut table in top.tables("group", usize::MAX, mistakes) {
                let name = table.peek("name").unwrap_or_default().to_owned();
                let entries = reader.read(&mut table, mistakes);
                groups.extend((!entries.is_empty()).then_some((name, entries)));
            }
            Some(Self { groups })
        })
    }

    /// Returns the digest of a file with these routes and rules whose [`Settings::digest`] is
    /// `rest`. Without any, that is the same.
    #[must_use]
    pub fn digest(&self, rest: u32) -> u32 {
        if self.groups.is_empty() {
            return rest;
        }
        let mut text = format!("routing {rest:08x}\n");
        for (name, entries) in &self.groups {
            let _ = write!(text, "group {name}\n{}", agreement(entries));
        }
        first_word(&text)
    }

    /// Returns numbered settings whose digests count these routes and rules too.
    pub fn count_in(&self, numbered: Numbered) -> Numbered {
        let (digest, plain) = (self.digest(numbered.digest), self.digest(numbered.plain));
        Numbered { digest, plain, ..numbered }
    }

    /// Returns the groups that have any, by name.
    pub fn groups(&self) -> impl Iterator<Item = (&str, &[Entry])> {
        self.groups.iter().map(|(name, entries)| (name.as_str(), entries.as_slice()))
    }

    /// Returns those of the group called `name`.
    pub fn of(&self, name: &str) -> &[Entry] {
        self.groups().find(|(own, _)| *own == name).map_or(&[], |(_, entries)| entries)
    }

    /// Takes from a server's own `file` what may differ between servers: interfaces, and the
    /// numbers of named tables. Returns the groups in which more differs.
    pub fn take_own_part(&mut self, file: &Self) -> Vec<String> {
        let mut differing = Vec::new();
        for (name, entries) in &mut self.groups {
            if agreement(entries) == agreement(file.of(name)) {
                *entries = file.of(name).to_vec();
            } else {
                differing.push(name.clone());
            }
        }
        let new = file.groups().filter(|(name, _)| self.of(name).is_empty());
        differing.extend(new.map(|(name, _)| name.to_owned()));
        differing
    }

    /// Returns what `next` changes, in sentences.
    pub fn effects(&self, next: &Self) -> Vec<String> {
        let mut effects = Vec::new();
        for (these, those, what) in [(next, self, "is new"), (self, next, "ends")] {
            for (name, entries) in these.groups() {
                let other = entries.iter().filter(|entry| !those.of(name).contains(entry));
                effects.extend(other.map(|entry| format!("{name}: {entry} {what}")));
            }
        }
        effects
    }

    /// Returns what this machine, as node `me`, would refuse now; nothing if it cannot be asked.
    pub fn forecast(&self, settings: &Settings, me: NodeId) -> Vec<Fault> {
        let own = || settings.groups().map(|(_, it)| it).filter(|it| it.prefer.contains(&me));
        let entries: Vec<_> = own().flat_map(|group| self.of(&group.name)).collect();
        let addresses: Vec<_> = own().flat_map(|group| &group.addresses).collect();
        gateway::forecast(&entries, &addresses).unwrap_or_default()
    }
}

/// Returns on what of the entries of a group servers must agree.
fn agreement(entries: &[Entry]) -> String {
    entries.iter().map(|entry| format!("{}\n", entry.without_interfaces())).collect()
}

/// Reads the entries of one group after the other.
#[derive(Debug)]
pub(super) struct Reader {
    names: TableNames,
    /// Those of all groups so far: one server may hold them all.
    seen: Vec<Spanned<Entry>>,
}

impl Reader {
    pub(super) const fn for_any_machine() -> Self {
        Self { names: TableNames::Any, seen: Vec::new() }
    }

    /// Returns the routes and rules of a group.
    pub(super) fn read(&mut self, table: &mut Table<'_>, mistakes: &mut Mistakes) -> Vec<Entry> {
        let first = self.seen.len();
        for key in ["routes", "rules"] {
            let texts = table.texts(key, mistakes).map(Spanned::into_inner).unwrap_or_default();
            if let Some(text) = texts.get(MOST_ENTRIES) {
                mistakes
                    .add(text.span(), format!("too many {key} for one group"))
                    .label(format!("the maximum is {MOST_ENTRIES}"));
            }
            for (position, text) in texts.iter().take(MOST_ENTRIES).enumerate() {
                let entry = parsed_of(text, key, mistakes, |text| match key {
                    "routes" => syntax::route(text, &self.names).map(Entry::Route),
                    _ => syntax::rule(text, position, &self.names).map(Entry::Rule),
                });
                if let Some(entry) = entry {
                    self.note_collision(&entry, mistakes);
                    self.seen.push(entry);
                }
            }
        }
        self.seen.iter().skip(first).map(|entry| entry.get_ref().clone()).collect()
    }

    fn note_collision(&self, entry: &Spanned<Entry>, mistakes: &mut Mistakes) {
        let mut seen = self.seen.iter();
        let Some(first) = seen.find(|it| it.get_ref().collides_with(entry.get_ref())) else {
            return;
        };
        let (title, hint) = match entry.get_ref() {
            Entry::Route(_) => (
                "two routes have the same destination, table and metric",
                "give one of them another `metric`",
            ),
            Entry::Rule(_) => (
                "one rule includes another with the same priority and action",
                "give one of them another `priority`",
            ),
        };
        mistakes
            .add(entry.span(), title)
            .label("the second")
            .other(first.span(), "the first")
            .hint(hint);
    }
}

/// Finds out which lines of another program's configuration can be `routes` and `rules`.
#[derive(Debug, Default)]
pub struct Candidates {
    accepted: Vec<Entry>,
}

impl Candidates {
    /// Returns whether a group can have these routes and rules, beside those accepted before.
    pub fn accept(&mut self, routes: &[&str], rules: &[&str]) -> bool {
        let names = TableNames::Any;
        if routes.len().max(rules.len()) > MOST_ENTRIES {
            return false;
        }
        let routes = routes.iter().map(|text| syntax::route(text, &names).map(Entry::Route));
        let rules = rules.iter().enumerate();
        let rules = rules.map(|(at, text)| syntax::rule(text, at, &names).map(Entry::Rule));
        let mut all = self.accepted.clone();
        for entry in routes.chain(rules) {
            match entry {
                Ok(entry) if !all.iter().any(|it| it.collides_with(&entry)) => all.push(entry),
                _ => return false,
            }
        }
        self.accepted = all;
        true
    }
}

#[cfg(test)]
mod tests;
