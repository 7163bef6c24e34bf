//! Names of the domain name system (RFC 1035).

use core::fmt::{self, Write as _};
use core::str::FromStr;

/// The longest label, and the longest name as messages have it, in bytes.
const LABEL_MAX: usize = 63;
const NAME_MAX: usize = 255;

/// A name of the domain name system. Upper and lower case are the same.
///
/// It is kept as messages have it: each label behind its length, and an empty label at the end.
#[derive(Clone)]
pub struct DomainName {
    wire: Vec<u8>,
}

impl DomainName {
    /// Returns the name with these labels, or none if that is no name.
    pub(crate) fn from_labels<'a>(labels: impl IntoIterator<Item = &'a [u8]>) -> Option<Self> {
        let mut wire = Vec::new();
        for label in labels {
            let length = u8::try_from(label.len()).ok().filter(|_| label.len() <= LABEL_MAX)?;
            if length == 0 {
                return None;
            }
            wire.push(length);
            wire.extend_from_slice(label);
            if wire.len() >= NAME_MAX {
                return None;
            }
        }
        wire.push(0);
        Some(Self { wire })
    }

    /// Returns the name as messages have it.
    pub(crate) fn wire(&self) -> &[u8] {
        &self.wire
    }

    /// Returns the name's labels, without the empty one.
    fn labels(&self) -> impl Iterator<Item = &[u8]> {
        let mut rest = self.wire.as_slice();
        core::iter::from_fn(move || {
            let (length, behind) = rest.split_first()?;
            let (label, behind) = behind.split_at_checked(usize::from(*length))?;
            rest = behind;
            Some(label).filter(|label| !label.is_empty())
        })
    }

    /// Returns whether the name is `zone` or below it.
    #[must_use]
    pub fn ends_with(&self, zone: &Self) -> bool {
        let (own, other): (Vec<_>, Vec<_>) = (self.labels().collect(), zone.labels().collect());
        own.len() >= other.len()
            && own.iter().rev().zip(other.iter().rev()).all(|(a, b)| a.eq_ignore_ascii_case(b))
    }

    /// Returns whether the name is the root, which has no label.
    #[must_use]
    pub fn is_root(&self) -> bool {
        self.labels().next().is_none()
    }
}

/// No length of a label is the code of a letter, so whole names can be compared without case.
impl PartialEq for DomainName {
    fn eq(&self, other: &Self) -> bool {
        self.wire.eq_ignore_ascii_case(&other.wire)
    }
}

impl Eq for DomainName {}

impl fmt::Debug for DomainName {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "DomainName({self})")
    }
}

/// Without the dot at the end.
impl fmt::Display for DomainName {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_root() {
            return formatter.write_char('.');
        }
        for (index, label) in self.labels().enumerate() {
            if index > 0 {
                formatter.write_char('.')?;
            }
            for byte in label {
                match byte {
                    b' ' | b'.' | b'\\' => write!(formatter, "\\{}", char::from(*byte))?,
                    b'!'..=b'~' => formatter.write_char(char::from(*byte))?,
                    _ => write!(formatter, "\\{byte:03}")?,
                }
            }
        }
        Ok(())
    }
}

/// What is wrong with a text that is no name.
const NO_NAME: &str = "not a domain name";

/// Labels between dots, with or without a dot at the end. `\.` is a dot in a label, and `\046` the
/// byte with that number.
impl FromStr for DomainName {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, &'static str> {
        if text == "." {
            return Ok(Self { wire: vec![0] });
        }
        let mut labels = vec![Vec::new()];
        let mut rest = text.as_bytes();
        while let Some((byte, behind)) = rest.split_first() {
            rest = behind;
            let byte = match byte {
                b'.' => {
                    labels.push(Vec::new());
                    continue;
                }
                b'\\' => unescape(&mut rest).ok_or(NO_NAME)?,
                b' '..=b'~' => *byte,
                _ => return Err(NO_NAME),
            };
            labels.last_mut().ok_or(NO_NAME)?.push(byte);
        }
        if labels.len() > 1 && labels.last().is_some_and(Vec::is_empty) {
            labels.pop();
        }
        Self::from_labels(labels.iter().map(Vec::as_slice)).ok_or(NO_NAME)
    }
}

/// Takes what stands behind a backslash off `rest`, and returns the byte that it means.
fn unescape(rest: &mut &[u8]) -> Option<u8> {
    let is_number = rest.first()?.is_ascii_digit();
    let (escape, behind) = rest.split_at_checked(if is_number { 3 } else { 1 })?;
    *rest = behind;
    if is_number {
        return core::str::from_utf8(escape).ok()?.parse().ok();
    }
    escape.first().copied().filter(|byte| (b' '..=b'~').contains(byte))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_read_and_shown() {
        for (text, shown, wire) in [
            ("www.example.org", "www.example.org", &b"\x03www\x07example\x03org\0"[..]),
            ("org.", "org", b"\x03org\0"),
            (".", ".", b"\0"),
            ("a\\.b\\046c.d\\ \\007\\\\", "a\\.b\\.c.d\\ \\007\\\\", b"\x05a.b.c\x04d \x07\\\0"),
        ] {
            let name: DomainName = text.parse().unwrap();
            assert_eq!((name.to_string().as_str(), name.wire()), (shown, wire));
        }
    }

    #[test]
    fn what_is_too_long_or_empty_is_no_name() {
        let label = "a".repeat(63);
        let longest = format!("{label}.{label}.{label}.{}", "a".repeat(61));
        assert_eq!(longest.parse::<DomainName>().unwrap().wire().len(), NAME_MAX);
        let (too_long, label) = (format!("{longest}a"), format!("{label}a"));
        for text in ["", "..", ".a", "a..b", "a..", "ä", "a\\", "a\\25", "a\\256", "a\tb"] {
            assert_eq!(text.parse::<DomainName>(), Err(NO_NAME), "{text:?}");
        }
        for text in [too_long, label] {
            assert_eq!(text.parse::<DomainName>(), Err(NO_NAME), "{text:?}");
        }
    }

    #[test]
    fn case_makes_no_difference() {
        let name = |text: &str| text.parse::<DomainName>().unwrap();
        assert_eq!(name("WWW.example.org"), name("www.Example.ORG."));
        for (zone, is_in) in [
            ("example.ORG", true),
            ("www.example.org", true),
            (".", true),
            ("ample.org", false),
            ("a.www.example.org", false),
        ] {
            assert_eq!(name("www.Example.org").ends_with(&name(zone)), is_in, "{zone}");
        }
    }
}
