//! `routes` and `rules` of groups.

mod syntax;
mod table_names;

use core::ops::Range;

use lifesign_net::gateway::Entry;
use lifesign_net::gateway::entry::{Action, Table as RoutingTable};
use serde::{Deserialize, Serialize};
use toml::Spanned;

use self::table_names::TableNames;
use super::Config;
use super::mistake::Mistakes;
use super::safety::first_word;
use super::table::{Table, parsed_of};
use crate::config::Group;

/// The most routes, and the most rules, of one group.
const MOST_ENTRIES: usize = 64;

/// A route or a policy rule of a group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupRoute {
    pub entry: Entry,
    /// Where the file has it, in bytes.
    pub span: Range<usize>,
}

impl Group {
    /// Returns its routes, and then its rules.
    pub fn entries(&self) -> impl Iterator<Item = &Entry> {
        self.routes.iter().map(|route| &route.entry)
    }
}

impl Config {
    /// Gives the routing tables that have names their numbers on this machine. The configuration is
    /// that of the text `source`, which came from `path`.
    pub fn look_up_tables(&mut self, path: &str, source: &str) -> Result<(), Mistakes> {
        self.look_up_tables_in(&TableNames::here(), Mistakes::new(path, source))
    }

    fn look_up_tables_in(
        &mut self,
        names: &TableNames,
        mut mistakes: Mistakes,
    ) -> Result<(), Mistakes> {
        let mut reader = Reader::default();
        for route in self.groups.iter_mut().flat_map(|group| &mut group.routes) {
            let (key, text, table) = match &mut route.entry {
                Entry::Route(it) => ("routes", it.to_string(), Some(&mut it.table)),
                Entry::Rule(it) => match (it.to_string(), &mut it.action) {
                    (text, Action::Lookup(table)) => ("rules", text, Some(table)),
                    (text, Action::Reject(_)) => ("rules", text, None),
                },
            };
            if let Some(RoutingTable { number, name: Some(name) }) = table {
                let text = Spanned::new(route.span.clone(), text.as_str());
                let Some(found) = parsed_of(&text, key, &mut mistakes, |_| names.number(name))
                else {
                    continue;
                };
                *number = found.into_inner();
            }
            reader.add(route.clone(), &mut mistakes);
        }
        mistakes.or(Some(()))
    }

    /// Returns the digest of this file with its routes and rules, if it is `rest` without them.
    pub(super) fn with_routes(&self, rest: u32) -> u32 {
        digest(self.groups.iter().map(|group| (&*group.name, &*group.routes)), rest)
    }
}

/// Returns a digest of the routes of these groups and of `rest`. Without routes that is `rest`.
pub fn digest<'g>(groups: impl Iterator<Item = (&'g str, &'g [GroupRoute])>, rest: u32) -> u32 {
    let groups = groups.filter(|(_, routes)| !routes.is_empty());
    let text: String =
        groups.map(|(name, it)| format!("group {name}\n{}", agreement(it))).collect();
    if text.is_empty() { rest } else { first_word(&format!("routing {rest:08x}\n{text}")) }
}

/// Returns on what of the routes of a group servers must agree. Interfaces and the numbers of named
/// tables may differ.
pub(super) fn agreement(routes: &[GroupRoute]) -> String {
    routes.iter().map(|route| format!("{}\n", route.entry.without_interfaces())).collect()
}

/// Reads the entries of one group after the other.
#[derive(Debug, Default)]
pub(super) struct Reader {
    /// Those of all groups so far: one server may hold them all.
    seen: Vec<GroupRoute>,
}

impl Reader {
    /// Returns the routes and rules of a group.
    pub(super) fn read(
        &mut self,
        table: &mut Table<'_>,
        mistakes: &mut Mistakes,
    ) -> Vec<GroupRoute> {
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
                    "routes" => syntax::route(text).map(Entry::Route),
                    _ => syntax::rule(text, position).map(Entry::Rule),
                });
                if let Some(entry) = entry {
                    self.add(
                        GroupRoute { span: entry.span(), entry: entry.into_inner() },
                        mistakes,
                    );
                }
            }
        }
        self.seen[first..].to_vec()
    }

    fn add(&mut self, route: GroupRoute, mistakes: &mut Mistakes) {
        self.note_collision(&route, mistakes);
        self.seen.push(route);
    }

    fn note_collision(&self, GroupRoute { entry, span }: &GroupRoute, mistakes: &mut Mistakes) {
        let Some(first) = self.seen.iter().find(|it| it.entry.collides_with(entry)) else { return };
        let (title, hint) = match entry {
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
            .add(span.clone(), title)
            .label("the second")
            .other(first.span.clone(), "the first")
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
        if routes.len().max(rules.len()) > MOST_ENTRIES {
            return false;
        }
        let routes = routes.iter().map(|text| syntax::route(text).map(Entry::Route));
        let rules = rules.iter().enumerate();
        let rules = rules.map(|(at, text)| syntax::rule(text, at).map(Entry::Rule));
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
