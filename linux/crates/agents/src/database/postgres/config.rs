//! Reads `postgresql.conf` and what it includes.
//!
//! `postgres -C` gives up at any slip in those files, but a server must be found and stopped while
//! somebody edits them.

use std::path::Path;

use super::error::Result;
use super::files;

/// How deeply PostgreSQL lets includes nest.
const MOST_DEPTH: u8 = 10;

/// Names and values in the order of the files. The last one counts.
#[derive(Debug, Default)]
pub(super) struct Config(pub(super) Vec<(String, String)>);

impl Config {
    pub(super) fn read(path: &Path) -> Result<Self> {
        Self::read_nested(path, 0)
    }

    fn read_nested(path: &Path, depth: u8) -> Result<Self> {
        let mut all = Vec::new();
        for (name, value) in files::text(path)?.lines().filter_map(setting) {
            let named = path.with_file_name("").join(&value);
            let included = match name.to_ascii_lowercase().as_str() {
                "include" | "include_if_exists" => vec![named],
                "include_dir" => {
                    let is_read = |name: &str| name.ends_with(".conf") && !name.starts_with('.');
                    let entries = files::entries(&named).unwrap_or_default();
                    entries.into_iter().filter(|it| is_read(files::name(it))).collect()
                }
                _ => {
                    all.push((name.to_owned(), value));
                    continue;
                }
            };
            for file in included.iter().filter(|_| depth < MOST_DEPTH) {
                all.extend(Self::read_nested(file, depth + 1).unwrap_or_default().0);
            }
        }
        Ok(Self(all))
    }

    pub(super) fn get(&self, name: &str) -> Option<&str> {
        self.0.iter().rfind(|it| it.0.eq_ignore_ascii_case(name)).map(|it| it.1.as_str())
    }

    pub(super) fn number<T: core::str::FromStr>(&self, name: &str) -> Option<T> {
        self.get(name)?.trim().parse().ok()
    }

    pub(super) fn is_on(&self, name: &str) -> bool {
        self.is(name, &["on", "true", "yes", "1"])
    }

    /// Returns whether `name` is set to one of these words.
    pub(super) fn is(&self, name: &str, words: &[&str]) -> bool {
        self.get(name).is_some_and(|it| words.iter().any(|word| it.eq_ignore_ascii_case(word)))
    }
}

/// Returns the name and the value in a line.
pub(super) fn setting(line: &str) -> Option<(&str, String)> {
    let line = line.trim_start_matches('\u{feff}').trim_start();
    let end = line.find([' ', '\t', '=', '\'', '#']).filter(|end| *end > 0)?;
    let (name, rest) = line.split_at(end);
    let rest = rest.trim_start_matches([' ', '\t', '=']);
    let Some(quoted) = rest.strip_prefix('\'') else {
        return Some((name, rest.split('#').next()?.trim().to_owned()));
    };
    let (mut letters, mut value) = (quoted.chars(), String::new());
    loop {
        value.push(match letters.next()? {
            '\\' => letters.next()?,
            '\'' if letters.next() != Some('\'') => return Some((name, value)),
            letter => letter,
        });
    }
}

/// Returns `text` as a value in such a file, or in a connection string.
pub(super) fn quoted(text: &str) -> String {
    format!("'{}'", text.replace('\\', "\\\\").replace('\'', "\\'"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_is_read_in_each_form_that_postgresql_takes() {
        let odd = "/it's #1\\";
        for (line, value) in [
            ("a = 5432\t# why", "5432"),
            ("\u{feff} a 5432\r", "5432"),
            ("a='it''s' # 'no'", "it's"),
            ("a = ''", ""),
            (&format!("a = {}", quoted(odd)), odd),
        ] {
            assert_eq!(setting(line), Some(("a", value.to_owned())), "{line}");
        }
        assert_eq!(["#a = 1", "", "a = 'open"].map(setting), [None, None, None]);
    }
}
