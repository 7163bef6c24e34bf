//! Lists that fold, and the marks of their items.

use core::fmt::{self, Display, Formatter, Write};

use lifesign_control::verdict::Health;

use super::text::Text;

/// How many items of a long list are shown without a click.
pub(super) const SHOWN: usize = 8;

/// How something is, shown by a sign as well as by a colour. The worst sorts first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Mark {
    Bad,
    Warning,
    Good,
    Neutral,
}

impl Mark {
    pub(super) const fn of(health: Health) -> Self {
        match health {
            Health::Good => Self::Good,
            Health::Degraded => Self::Warning,
            Health::Down => Self::Bad,
        }
    }

    pub(super) const fn class(self) -> &'static str {
        match self {
            Self::Bad => "down",
            Self::Warning => "degraded",
            Self::Good => "good",
            Self::Neutral => "neutral",
        }
    }

    /// Returns an item of a list, with this mark before `text`.
    pub(super) fn item(self, text: &str) -> String {
        format!("<li class=\"{}\">{self} {}</li>", self.class(), Text(text))
    }

    /// Returns a cell of a table, with this mark before `text`.
    pub(super) fn cell(self, text: &str) -> String {
        format!("<td class=\"{}\">{self}&nbsp;{}</td>", self.class(), Text(text))
    }
}

impl Display for Mark {
    fn fmt(&self, formatter: &mut Formatter<'_>) -> fmt::Result {
        let sign = match self {
            Self::Bad => '✗',
            Self::Warning => '!',
            Self::Good => '✓',
            Self::Neutral => '–',
        };
        write!(formatter, "<i aria-hidden=\"true\">{sign}</i>")
    }
}

/// Returns each of `lines` as an item of a list.
pub(super) fn items(lines: impl IntoIterator<Item = impl AsRef<str>>) -> Vec<String> {
    lines.into_iter().map(|line| format!("<li>{}</li>", Text(line.as_ref()))).collect()
}

/// Writes `items`, which are HTML, and folds those after the first `shown` under the name `key`.
pub(super) fn write(html: &mut String, key: &str, items: &[String], shown: usize) {
    // A fold takes a line itself.
    let (first, rest) = items.split_at(if items.len() > shown + 1 { shown } else { items.len() });
    let _ = write!(html, "<ul>{}</ul>", first.concat());
    if !rest.is_empty() {
        fold(html, key, &format!("{} more", rest.len()), &format!("<ul>{}</ul>", rest.concat()));
    }
}

/// Writes `content` folded behind `summary`; both are HTML. The script keeps the fold open by its
/// `key`, which is unique on the page.
pub(super) fn fold(html: &mut String, key: &str, summary: &str, content: &str) {
    let key = Text(key);
    let _ =
        write!(html, "<details data-key=\"{key}\"><summary>{summary}</summary>{content}</details>");
}
