//! The lines of keepalived.conf for one node: with what it includes and defines, and without
//! comments and the lines of other nodes.

use std::fs;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use lifesign_core::node::MAX_NODES;
use lifesign_os::error_text;
use lifesign_os::foreign::{LONGEST, foreign_text};

use super::definitions::{Definitions, LONGEST_LINE, MOST_VALUES, Repetition, Value, definition};
use super::include::{self, MOST_FILES};
use super::words::uncommented;
use super::{Fault, Place};
use crate::config::keepalived::FaultExt;

/// How deep includes, definitions and repetitions may be within each other.
const DEEPEST: usize = 48;
/// The most bytes that a file may come to with all of these.
const MOST_BYTES: usize = 4 << 20;
/// What each line counts for that, besides its text.
const LINE_BYTES: usize = 32;

/// Reads files for one node.
#[derive(Debug)]
pub(super) struct Reader<'r> {
    /// The node for which lines with `@NAME` count, if there is one.
    id: Option<&'r str>,
    root: &'r Path,
    /// The folder of the first file.
    home: &'r Path,
    pub(super) included: Vec<(Place, PathBuf)>,
    definitions: Definitions,
    /// The definition of several lines that is being read.
    begun: Option<(String, Vec<(Place, String)>)>,
    files: usize,
    bytes: usize,
    pub(super) named: Vec<(Place, String)>,
    pub(super) unmatched: Vec<(Place, String)>,
    pub(super) lines: Vec<(Place, String)>,
}

impl<'r> Reader<'r> {
    pub(super) fn new(id: Option<&'r str>, root: &'r Path, home: &'r Path) -> Self {
        let mut definitions = Definitions::default();
        let standard = [("_INSTANCE", id), ("_HASH", Some("#")), ("_BANG", Some("!"))];
        for (name, value) in standard {
            value.into_iter().for_each(|it| definitions.set(name, Value::Text(it.to_owned())));
        }
        let (named, unmatched, included, lines) = Default::default();
        Self {
            id,
            root,
            home,
            included,
            definitions,
            begun: None,
            files: 0,
            bytes: 0,
            named,
            unmatched,
            lines,
        }
    }

    /// Reads a file and what it includes. `from` is the line that includes it, if one does.
    pub(super) fn read(
        &mut self,
        path: &Path,
        from: Option<&Place>,
        depth: usize,
    ) -> Result<(), Fault> {
        let file: Rc<str> = path.display().to_string().into();
        let here = Place { file: Rc::clone(&file), line: 1 };
        let place = from.unwrap_or(&here);
        self.files += 1;
        if self.files > MOST_FILES {
            let what = format!("more than {MOST_FILES} files are included");
            return Err(Fault::new(place, what, "put them into fewer files"));
        }
        let text = text_of(path, place)?;
        let folder = path.parent().unwrap_or_else(|| Path::new(""));
        let absolute = std::path::absolute(folder.join(".")).unwrap_or_default();
        let working = Value::Text(absolute.display().to_string());
        for (line, number) in text.strip_prefix('\u{feff}').unwrap_or(&text).lines().zip(1..) {
            let (place, kept) = (Place { file: Rc::clone(&file), line: number }, uncommented(line));
            if self.begun.is_some() && (line.is_empty() || !kept.is_empty()) {
                self.continue_definition(place, &kept);
            } else if !kept.is_empty() {
                self.definitions.set("_PWD", working.clone());
                self.take(&kept, &place, folder, depth)?;
            }
        }
        self.continue_definition(here, "");
        Ok(())
    }

    /// Adds a line to the definition that is being read, which ends unless a backslash follows.
    fn continue_definition(&mut self, place: Place, line: &str) {
        let Some((name, mut lines)) = self.begun.take() else { return };
        let text = line.strip_suffix('\\').unwrap_or(line).trim_end();
        lines.extend((!text.is_empty()).then(|| (place, text.to_owned())));
        if line.ends_with('\\') {
            self.begun = Some((name, lines));
        } else if lines.is_empty() {
            self.definitions.set(&name, Value::Text(String::new()));
        } else {
            self.definitions.set(&name, Value::Lines(Rc::new(lines)));
        }
    }

    fn take(
        &mut self,
        line: &str,
        place: &Place,
        folder: &Path,
        depth: usize,
    ) -> Result<(), Fault> {
        self.count(line, place, depth)?;
        let Some(line) = self.meant(line, place)? else { return Ok(()) };
        if let Some((name, value)) = definition(line) {
            self.definitions.set(name, Value::Text(value.to_owned()));
            if value.ends_with('\\') {
                self.begun = Some((name.to_owned(), Vec::new()));
                self.continue_definition(place.clone(), value);
            }
            return Ok(());
        }
        if line.starts_with("~SEQ") || line.starts_with("~LST") {
            return self.repeat(line, place, folder, depth + 1);
        }
        let (filled, lines) = self.definitions.filled(line);
        if let Some(lines) = lines {
            for (at, (own, text)) in lines.iter().enumerate() {
                let before = if at == 0 { filled.as_str() } else { "" };
                self.take(&format!("{before}{text}"), own, folder, depth + 1)?;
            }
        } else if filled != line {
            self.take(filled.trim(), place, folder, depth + 1)?;
        } else if let Some(pattern) = include::pattern(line) {
            let found = include::matching(pattern, folder, (self.root, self.home));
            self.included.extend(
                found.iter().filter_map(|it| Some((place.clone(), it.canonicalize().ok()?))),
            );
            self.unmatched.extend(found.is_empty().then(|| (place.clone(), pattern.to_owned())));
            found.iter().try_for_each(|file| self.read(file, Some(place), depth + 1))?;
        } else {
            self.lines.push((place.clone(), filled));
        }
        Ok(())
    }

    /// Refuses a line that is beyond the limits.
    fn count(&mut self, line: &str, place: &Place, depth: usize) -> Result<(), Fault> {
        self.bytes += line.len() + LINE_BYTES;
        let what = if depth > DEEPEST {
            format!("more than {DEEPEST} includes and definitions are within each other")
        } else if line.len() > LONGEST_LINE {
            format!("the line is longer than {LONGEST_LINE} bytes with its definitions")
        } else if self.bytes > MOST_BYTES {
            format!("the file comes to more than {} MiB", MOST_BYTES >> 20)
        } else {
            return Ok(());
        };
        Err(Fault::new(place, what, "look for a file or a definition that names itself"))
    }

    /// Returns what a line says to this node: one that begins with `@NAME` is for that node alone,
    /// and one with `@^NAME` for all others.
    fn meant<'l>(&mut self, line: &'l str, place: &Place) -> Result<Option<&'l str>, Fault> {
        let Some(rest) = line.strip_prefix('@') else { return Ok(Some(line)) };
        let Some((name, rest)) = rest.split_once([' ', '\t']) else { return Ok(None) };
        let (is_other, name) = name.strip_prefix('^').map_or((false, name), |name| (true, name));
        if !self.named.iter().any(|(_, known)| known == name) {
            if self.named.len() == MAX_NODES {
                let what =
                    format!("there can be {MAX_NODES} servers, and this line names one more");
                return Err(Fault::new(place, what, "import one cluster at a time"));
            }
            self.named.push((place.clone(), name.to_owned()));
        }
        Ok(((self.id == Some(name)) != is_other).then_some(rest.trim()))
    }

    fn repeat(
        &mut self,
        line: &str,
        place: &Place,
        folder: &Path,
        depth: usize,
    ) -> Result<(), Fault> {
        let Some(Repetition { names, rounds, rest }) = Repetition::read(line, &self.definitions)
        else {
            let remedy = "write `~SEQ(NAME, FIRST, LAST)` or `~LST(NAME, VALUE, ..)`";
            return Err(Fault::new(place, "this is no sequence and no list", remedy));
        };
        if rounds.len() > MOST_VALUES {
            let what = format!("a sequence or a list can have {MOST_VALUES} values");
            return Err(Fault::new(place, what, "shorten it"));
        }
        for values in rounds {
            self.bytes += names.len();
            for (at, name) in names.iter().enumerate() {
                let value = values.get(at).cloned().unwrap_or_default();
                self.definitions.set(name, Value::Text(value));
            }
            self.take(rest, place, folder, depth)?;
        }
        Ok(())
    }
}

fn text_of(path: &Path, place: &Place) -> Result<String, Fault> {
    let unread = |why: &str| {
        let what = format!("cannot read {}: {why}", path.display());
        Fault::new(place, what, "give the path of keepalived.conf")
    };
    // To open a pipe would be to wait for its writer.
    if fs::metadata(path).is_ok_and(|it| !it.is_file()) {
        return Err(unread("it is not a regular file"));
    }
    let text = foreign_text(path).map_err(|error| unread(&error_text(&error)))?;
    let text = text.ok_or_else(|| {
        let what = format!("cannot read {}: it is longer than {LONGEST} bytes", path.display());
        Fault::new(place, what, "if it is keepalived's, split it with `include`")
    })?;
    if text.contains('\0') {
        return Err(Fault::new(place, "the file has NUL bytes, as UTF-16 has", "save it as UTF-8"));
    }
    Ok(text.replace("\r\n", "\n").replace('\r', "\n"))
}
