//! Writes the text of settings, with comments.

use core::cmp::Reverse;
use core::fmt::Write;

use lifesign_host::config::redact::looks::{self, Look};
use lifesign_os::text::is_steering;

/// The text of settings while it is written.
#[derive(Clone, Debug, Default)]
pub(crate) struct Text {
    text: String,
    /// Whether it is for a daemon, which needs the secrets, and not for a file.
    pub(crate) keeps_secrets: bool,
}

impl Text {
    /// Writes a comment, on as many lines as it needs.
    pub(crate) fn remark(&mut self, remark: &str) {
        let mut line = String::from("#");
        for word in remark.split_whitespace() {
            let is_full = line.chars().count() + 1 + word.chars().count() > WIDTH;
            if is_full && line.len() > 1 {
                let _ = writeln!(self.text, "{line}");
                line = String::from("#  ");
            }
            line.push(' ');
            line.push_str(&word.replace(is_steering, "\u{fffd}"));
        }
        let _ = writeln!(self.text, "{line}");
    }

    /// Writes a comment on what the input does not say.
    pub(crate) fn guess(&mut self, remark: &str) {
        self.remark(&format!("{} {remark}", super::account::GUESS));
    }

    /// Writes a key and its value, which must be TOML.
    pub(crate) fn key(&mut self, key: &str, value: &str) {
        let _ = writeln!(self.text, "{key} = {value}");
    }

    /// Writes a command or its arguments, without their secrets.
    pub(crate) fn words<T: AsRef<str>>(&mut self, key: &str, words: &[T]) {
        let words = self.without_secrets(words);
        self.key(key, &listed(&words));
    }

    /// Returns `words` with a placeholder for each secret, and remarks on that.
    pub(crate) fn without_secrets<T: AsRef<str>>(&mut self, words: &[T]) -> Vec<String> {
        let words: Vec<&str> = words.iter().map(AsRef::as_ref).collect();
        self.clean(&words, &[])
    }

    /// Does the same for the values of `parameters`, which it returns behind the `words`.
    pub(crate) fn clean(&mut self, words: &[&str], parameters: &[(&str, &str)]) -> Vec<String> {
        let mut found = looks::secrets(words, parameters);
        found.retain(|found| found.look == Look::Likely && !self.keeps_secrets);
        // One may be a part of another.
        found.sort_by_key(|found| Reverse(found.text.len()));
        if !found.is_empty() {
            self.remark(&format!(
                "{} {LEFT_OUT} stands for a password that was not copied. Let the program read it \
                 from `secrets`, or write it here and give this file mode 0600.",
                super::account::OPEN
            ));
        }
        let clean = |(place, word): (usize, &&str)| {
            let own = found.iter().filter(|found| found.place == place);
            own.fold((*word).to_owned(), |word, found| word.replace(found.text, LEFT_OUT))
        };
        let values = parameters.iter().map(|(_, value)| value);
        words.iter().chain(values).enumerate().map(clean).collect()
    }

    /// Begins a table with a heading such as `[[node]]`.
    pub(crate) fn table(&mut self, heading: &str) {
        if !self.text.ends_with("\n\n") {
            self.text.push('\n');
        }
        let _ = writeln!(self.text, "{heading}");
    }

    /// Writes an empty line.
    pub(crate) fn gap(&mut self) {
        self.text.push('\n');
    }

    /// Returns how many bytes were written.
    pub(crate) const fn len(&self) -> usize {
        self.text.len()
    }

    /// Returns what was written.
    pub(crate) fn into_text(self) -> String {
        self.text
    }
}

const WIDTH: usize = 100;
const LEFT_OUT: &str = "$LEFT_OUT";

/// Returns `text` as a string of TOML.
pub(crate) fn quoted(text: &str) -> String {
    let mut quoted = String::from("\"");
    for letter in text.chars() {
        match letter {
            '"' | '\\' => {
                quoted.push('\\');
                quoted.push(letter);
            }
            letter if letter.is_control() => {
                let _ = write!(quoted, "\\u{:04X}", u32::from(letter));
            }
            letter => quoted.push(letter),
        }
    }
    quoted.push('"');
    quoted
}

/// Returns `texts` as an array of TOML.
pub(crate) fn listed<T: AsRef<str>>(texts: &[T]) -> String {
    let quoted: Vec<String> = texts.iter().map(|text| quoted(text.as_ref())).collect();
    format!("[{}]", quoted.join(", "))
}

/// Returns keys and values, which must be TOML, as an inline table.
pub(crate) fn inline(pairs: impl IntoIterator<Item = (String, String)>) -> String {
    let pairs: Vec<_> = pairs.into_iter().map(|(key, value)| format!("{key} = {value}")).collect();
    format!("{{ {} }}", pairs.join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn remarks_are_wrapped() {
        let mut text = Text::default();
        text.remark(&"word ".repeat(30));
        text.remark(&"x".repeat(200));
        let text = text.into_text();
        assert!(text.lines().all(|line| line.starts_with('#')));
        assert_eq!(text.lines().count(), 3);
        assert!(text.lines().take(2).all(|line| line.len() <= WIDTH), "{text}");
    }

    #[test]
    fn whatever_is_quoted_is_read_back() {
        for value in ["plain", "a \"b\" \\ c", "\u{1}\u{7f}\n\t", "ä#", ""] {
            let line = format!("key = {}\nlist = {}\n", quoted(value), listed(&[value, "x"]));
            let read: toml::Table = line.parse().unwrap();
            assert_eq!(read["key"].as_str(), Some(value), "{line}");
            assert_eq!(read["list"][0].as_str(), Some(value), "{line}");
        }
    }
}
