//! As much of Markdown as the pages use: headings, code, tables and links.

use std::fs;
use std::path::{Path, PathBuf};

/// A page, read.
pub(crate) struct Page {
    /// Where it is, from the top of the project.
    pub(crate) path: PathBuf,
    /// The line of each part, from 1, with the part.
    pub(crate) parts: Vec<(usize, Part)>,
}

/// A part of a page.
pub(crate) enum Part {
    /// A heading.
    Heading(String),
    /// A block of code: its language, which may be empty, and its text.
    Code(String, String),
    /// A row of a table, the heading and the line below it included.
    Row(Vec<String>),
    /// Any other line.
    Text(String),
}

/// Returns the top of the project.
pub(crate) fn top() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap()
}

/// Returns the README and every page below `linux/docs`.
pub(crate) fn all() -> Vec<Page> {
    let docs = fs::read_dir(top().join("linux/docs")).unwrap();
    let mut paths: Vec<PathBuf> = docs.map(|entry| entry.unwrap().path()).collect();
    paths.retain(|path| path.extension().is_some_and(|it| it == "md"));
    paths.sort();
    paths.push(top().join("README.md"));
    assert!(paths.len() > 10, "only {} pages were found", paths.len());
    paths.iter().map(|path| read(path)).collect()
}

/// Reads the page at `path`.
pub(crate) fn read(path: &Path) -> Page {
    let text = fs::read_to_string(path).unwrap_or_else(|error| panic!("{path:?}: {error}"));
    let mut parts = Vec::new();
    let mut lines = (1..).zip(text.lines());
    while let Some((number, line)) = lines.next() {
        let part = if let Some((indent, language)) = line.split_once("```") {
            let inside = lines.by_ref().map(|(_, line)| line);
            let inside = inside.take_while(|line| line.trim() != "```");
            let code = inside.map(|line| line.strip_prefix(indent).unwrap_or(line));
            Part::Code(language.to_owned(), code.collect::<Vec<_>>().join("\n") + "\n")
        } else if let Some(heading) = line.strip_prefix('#') {
            Part::Heading(heading.trim_start_matches('#').trim().to_owned())
        } else if let Some(row) = line.strip_prefix('|') {
            let cells = row.trim_end_matches('|').split('|');
            Part::Row(cells.map(|cell| cell.trim().to_owned()).collect())
        } else {
            Part::Text(line.to_owned())
        };
        parts.push((number, part));
    }
    Page { path: path.strip_prefix(top()).unwrap().to_owned(), parts }
}

impl Page {
    /// Returns where the part in `line` is, for a message.
    pub(crate) fn place(&self, line: usize) -> String {
        format!("{}:{line}", self.path.display())
    }

    /// Returns each block of code with its line and language.
    pub(crate) fn code(&self) -> impl Iterator<Item = (usize, &str, &str)> {
        self.parts.iter().filter_map(|(line, part)| match part {
            Part::Code(language, text) => Some((*line, language.as_str(), text.as_str())),
            _ => None,
        })
    }

    /// Returns the text outside of code, with its lines.
    pub(crate) fn prose(&self) -> impl Iterator<Item = (usize, String)> {
        self.parts.iter().filter_map(|(line, part)| match part {
            Part::Code(..) => None,
            Part::Heading(text) | Part::Text(text) => Some((*line, text.clone())),
            Part::Row(cells) => Some((*line, cells.join(" "))),
        })
    }

    /// Returns the rows of the tables below `heading`, without the heading of each.
    pub(crate) fn rows(&self, heading: &str) -> Vec<&[String]> {
        let is_it = |part: &Part| matches!(part, Part::Heading(text) if text == heading);
        let begin = self.parts.iter().position(|(_, part)| is_it(part));
        let begin = begin.unwrap_or_else(|| panic!("{:?} has no {heading:?}", self.path));
        let below = self.parts[begin + 1..].iter().map(|(_, part)| part);
        let below: Vec<&Part> =
            below.take_while(|part| !matches!(part, Part::Heading(_))).collect();
        let is_rule = |at: usize| match below.get(at) {
            Some(Part::Row(cells)) => cells[0].starts_with("--"),
            _ => false,
        };
        let rows = below.iter().enumerate().filter_map(|(at, part)| match part {
            Part::Row(cells) if !is_rule(at) && !is_rule(at + 1) => Some(cells.as_slice()),
            _ => None,
        });
        rows.collect()
    }

    /// Returns the names by which links lead to the headings of this page.
    pub(crate) fn anchors(&self) -> Vec<String> {
        let mut anchors: Vec<String> = Vec::new();
        for (_, part) in &self.parts {
            let Part::Heading(text) = part else { continue };
            let kept = text.to_lowercase().replace(' ', "-");
            let is_kept = |letter: &char| letter.is_alphanumeric() || "-_".contains(*letter);
            let anchor: String = kept.chars().filter(is_kept).collect();
            let before = anchors.iter().filter(|other| **other == anchor).count();
            assert_eq!(before, 0, "{:?}: two headings are called {text:?}", self.path);
            anchors.push(anchor);
        }
        anchors
    }
}

/// Returns what stands between backticks in `text`.
pub(crate) fn quoted(text: &str) -> impl Iterator<Item = &str> {
    text.split('`').skip(1).step_by(2)
}

/// Returns where the links in `text` lead.
pub(crate) fn links(text: &str) -> impl Iterator<Item = &str> {
    text.split("](").skip(1).filter_map(|rest| rest.split_once(')').map(|(target, _)| target))
}
