//! The text of a file as messages quote it. They end up in logs, and the file has a mistake: a key
//! may be misspelt or misplaced, so the shape of a value counts as well as its key.

use core::ops::Range;

use toml::Spanned;
use toml::de::{DeTable, DeValue};

use super::looks::{self, Look};
use super::{URLS, private_parts, starred};
use crate::config::model::command::COMMAND_KEYS;

/// The tables that name programs.
const PROGRAMS: [&str; 6] = ["service", "ready", "action", "notify", "client", "fence"];
/// Their arrays and tables that no program is told.
const HARMLESS: [&str; 6] = ["events", "nodes", "adapter", "interface", "on", "status"];
const TOLD: [&str; 3] = ["arguments", "parameters", "secrets"];

/// Returns `source` with stars for what may be secret.
pub(in crate::config) fn redacted(source: &str) -> String {
    let Ok(document) = DeTable::parse(source) else {
        return source.split_inclusive('\n').map(outline).collect();
    };
    let mut finder = Finder { source, hidden: Vec::new(), values: Vec::new() };
    finder.table(document.get_ref(), Context::Plain);
    // A comment may be yesterday's command.
    let mut start = 0;
    for line in starred(source, finder.values).split_inclusive('\n') {
        finder.hidden.extend(line.find('#').map(|at| start + at + 1..start + line.len()));
        start += line.len();
    }
    starred(source, finder.hidden)
}

/// Returns the number of a line of `source` that is likely to have a secret.
pub fn line_of_secret(source: &str) -> Option<usize> {
    let at = secret_in(DeTable::parse(source).ok()?.get_ref(), "")?;
    Some(source.get(..at)?.matches('\n').count() + 1)
}

/// Returns where one begins in a `table`, which is the value of the key `outer`.
fn secret_in(table: &DeTable<'_>, outer: &str) -> Option<usize> {
    let likely = |words: &[&str], parameters: &[(&str, &str)]| {
        let mut all = looks::secrets(words, parameters).into_iter();
        all.find(|found| found.look == Look::Likely).map(|found| found.place)
    };
    table.iter().find_map(|(key, value)| {
        let key: &str = key.get_ref();
        match value.get_ref() {
            _ if key == "secrets" => None,
            // A parameter may have a value for each node.
            DeValue::String(text) => {
                likely(&[], &[(key, text), (outer, text)]).map(|_| value.span().start)
            }
            DeValue::Table(inner) => secret_in(inner, key),
            DeValue::Array(items) => {
                let words: Vec<&str> =
                    items.iter().filter_map(|item| item.get_ref().as_str()).collect();
                let own = likely(&words, &[]).and_then(|place| items.get(place));
                let mut tables = items.iter().filter_map(|item| item.get_ref().as_table());
                own.map(|item| item.span().start)
                    .or_else(|| tables.find_map(|inner| secret_in(inner, key)))
            }
            _ => None,
        }
    })
}

/// Returns a line of a text that is no TOML: its key or heading, and the punctuation of the rest.
fn outline(line: &str) -> String {
    let is_name = |letter: char| letter.is_ascii_alphanumeric() || " \t_.[]".contains(letter);
    let rest = line.trim_start_matches(is_name);
    let is_named = rest.starts_with('=') || line.starts_with('[');
    let letters = line.char_indices().skip(if is_named { line.len() - rest.len() } else { 0 });
    let hidden = letters.filter(|(_, letter)| !" \t=,[]{}\"'\\#".contains(*letter));
    starred(line, hidden.map(|(at, _)| at..at + 1))
}

/// Where a value stands.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Context {
    Plain,
    /// Right in a table that names a program.
    Program,
    /// At the beginning of a command.
    Command,
    Url,
    Secret,
}

struct Finder<'s> {
    source: &'s str,
    hidden: Vec<Range<usize>>,
    /// All single values; no comment begins in one.
    values: Vec<Range<usize>>,
}

impl Finder<'_> {
    fn table(&mut self, table: &DeTable<'_>, outer: Context) {
        let agent = table.get("agent").and_then(|agent| agent.get_ref().as_str());
        let is_own = agent.is_some_and(|agent| agent.starts_with("lifesign:"));
        for (key, value) in table {
            let key: &str = key.get_ref();
            let is_told = outer == Context::Program && !HARMLESS.contains(&key);
            let context = match value.get_ref() {
                _ if matches!(outer, Context::Secret | Context::Command) => Context::Secret,
                _ if is_own && key == "parameters" => Context::Plain,
                _ if TOLD.contains(&key) || looks::of_name(key).is_some() => Context::Secret,
                _ if key == "command" || COMMAND_KEYS.contains(&key) => Context::Command,
                _ if URLS.contains(&key) => Context::Url,
                _ if PROGRAMS.contains(&key) => Context::Program,
                DeValue::Array(_) | DeValue::Table(_) if is_told => Context::Secret,
                _ => Context::Plain,
            };
            self.value(value, context);
        }
    }

    fn value(&mut self, value: &Spanned<DeValue<'_>>, context: Context) {
        match value.get_ref() {
            DeValue::Table(table) => self.table(table, context),
            DeValue::Array(items) => {
                for (at, item) in items.iter().enumerate() {
                    let is_argument = at > 0 && context == Context::Command;
                    self.value(item, if is_argument { Context::Secret } else { context });
                }
            }
            _ => self.single(value.span(), context),
        }
    }

    fn single(&mut self, span: Range<usize>, context: Context) {
        let written = self.source.get(span.clone()).unwrap_or_default();
        let text = written.trim_start_matches(['"', '\'']);
        let start = span.end - text.len();
        let text = text.trim_end_matches(['"', '\'']);
        let mut hide = |part: Range<usize>| self.hidden.push(start + part.start..start + part.end);
        match (context, text.find(char::is_whitespace)) {
            (Context::Secret, _) => hide(0..text.len()),
            (Context::Command, Some(at)) => hide(at + 1..text.len()),
            _ => {}
        }
        if context == Context::Url || text.contains("://") {
            private_parts(text).into_iter().for_each(hide);
        }
        self.values.push(span);
    }
}
