//! `$NAME=value`, and the lines that `~SEQ` and `~LST` repeat with changing values.

use std::collections::BTreeMap;
use std::rc::Rc;

use super::Place;

/// The most values of one `~SEQ` or `~LST`.
pub(super) const MOST_VALUES: usize = 4096;
/// The longest line with the values of its definitions, in bytes.
pub(super) const LONGEST_LINE: usize = 1 << 16;

/// The lines of a definition that goes over several.
pub(super) type Lines = Rc<Vec<(Place, String)>>;

#[derive(Clone, Debug)]
pub(super) enum Value {
    Text(String),
    Lines(Lines),
}

#[derive(Debug, Default)]
pub(super) struct Definitions(BTreeMap<String, Value>);

impl Definitions {
    pub(super) fn set(&mut self, name: &str, value: Value) {
        self.0.insert(name.to_owned(), value);
    }

    /// Replaces each defined name in `line` once. A definition of several lines counts only at the
    /// end: its name is taken off, and its lines are returned. A line that grows beyond
    /// [`LONGEST_LINE`] is cut off behind that.
    pub(super) fn filled(&self, line: &str) -> (String, Option<Lines>) {
        let (mut filled, mut rest) = (String::new(), line);
        while let Some((before, after)) = rest.split_once('$') {
            filled.push_str(before);
            let found = reference(after).and_then(|(name, rest)| Some((self.0.get(name)?, rest)));
            rest = match found {
                _ if filled.len() > LONGEST_LINE => return (filled, None),
                Some((Value::Lines(lines), "")) => return (filled, Some(Rc::clone(lines))),
                Some((Value::Text(text), rest)) => {
                    filled.push_str(text);
                    rest
                }
                _ => {
                    filled.push('$');
                    after
                }
            };
        }
        (filled + rest, None)
    }
}

/// Splits what follows a `$` into a name and the rest.
fn reference(text: &str) -> Option<(&str, &str)> {
    if let Some(braced) = text.strip_prefix('{') {
        let (name, rest) = split_name(braced);
        return Some((name, rest.strip_prefix('}')?));
    }
    let (name, rest) = split_name(text);
    (rest.is_empty() || rest.starts_with([' ', '\t', ',', ')'])).then_some((name, rest))
}

fn split_name(text: &str) -> (&str, &str) {
    let end = text.find(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_');
    text.split_at(end.unwrap_or(text.len()))
}

/// Returns the name and the value of a line such as `$NAME=value`.
pub(super) fn definition(line: &str) -> Option<(&str, &str)> {
    let (name, rest) = split_name(line.strip_prefix('$')?);
    let is_name = name.starts_with(|letter: char| !letter.is_ascii_digit());
    rest.strip_prefix('=').filter(|_| is_name).map(|value| (name, value.trim()))
}

/// What `~SEQ` or `~LST` does with the rest of its line.
#[derive(Debug)]
pub(super) struct Repetition<'l> {
    pub(super) names: Vec<String>,
    /// The values of the names in each round. It ends one round beyond [`MOST_VALUES`].
    pub(super) rounds: Vec<Vec<String>>,
    pub(super) rest: &'l str,
}

impl<'l> Repetition<'l> {
    /// Reads a line that begins with `~SEQ` or `~LST`.
    pub(super) fn read(line: &'l str, definitions: &Definitions) -> Option<Self> {
        let (keyword, rest) = line.split_once('(')?;
        let (inside, rest) = rest.split_once(')')?;
        let items = |text: &str| text.split(',').map(|it| it.trim().to_owned()).collect();
        let mut rows: Vec<Vec<String>> = match (keyword.trim(), inside.split_once(',')?) {
            ("~LST", _) if inside.trim_start().starts_with('{') => {
                let rows = inside.split('}').filter_map(|row| row.split_once('{'));
                rows.map(|(_, row)| items(row)).collect()
            }
            ("~LST", _) => inside.split(',').map(items).collect(),
            (keyword @ ("~SEQ" | "~SEQx"), (name, bounds)) => {
                let written = |number: i64| match keyword {
                    "~SEQx" => vec![format!("{number:x}")],
                    _ => vec![number.to_string()],
                };
                let numbers = sequence(&definitions.filled(bounds).0)?.map(written);
                core::iter::once(items(name)).chain(numbers).collect()
            }
            _ => return None,
        };
        let rounds = rows.split_off(rows.len().min(1));
        Some(Self { names: rows.pop()?, rounds, rest: rest.trim() })
    }
}

/// Returns the numbers that `END`, `START, END` or `START, STEP, END` stand for.
fn sequence(bounds: &str) -> Option<impl Iterator<Item = i64> + use<>> {
    let numbers: Option<Vec<i64>> = bounds.split(',').map(|it| integer(it.trim())).collect();
    let (start, step, end) = match *numbers? {
        [end] => (if end < 0 { -1 } else { 1 }, if end < 1 { -1 } else { 1 }, end),
        [start, end] => (start, if start <= end { 1 } else { -1 }, end),
        [start, step, end] if step != 0 && (start == end || (start < end) == (step > 0)) => {
            (start, step, end)
        }
        _ => return None,
    };
    let all = core::iter::successors(Some(start), move |it| it.checked_add(step));
    let within = all.take_while(move |it| if step > 0 { *it <= end } else { *it >= end });
    Some(within.take(MOST_VALUES + 1))
}

/// Reads a number as `strtol` does with base 0.
fn integer(text: &str) -> Option<i64> {
    match text.strip_prefix("0x") {
        Some(digits) => i64::from_str_radix(digits, 16).ok(),
        None => i64::from_str_radix(text, if text.starts_with('0') { 8 } else { 10 }).ok(),
    }
}
