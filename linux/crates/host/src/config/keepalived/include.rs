//! The files that the pattern of an `include` matches.

use std::path::{Path, PathBuf};

use glob::{MatchOptions, Pattern};

/// The most files, with those that are included.
pub(super) const MOST_FILES: usize = 1024;

/// Returns the pattern of a line that includes files.
pub(super) fn pattern(line: &str) -> Option<&str> {
    let (keyword, pattern) = line.split_once([' ', '\t'])?;
    let is_include = matches!(keyword.strip_prefix("include")?, "" | "r" | "m" | "w" | "b" | "a");
    is_include.then(|| pattern.trim().trim_matches('"'))
}

/// Returns the files that `pattern` matches in a file of `folder`, in keepalived's order.
///
/// The folder of the first file, `home`, may be a copy of another host's /etc/keepalived. A
/// keepalived that runs below another `root` knows no such thing.
pub(super) fn matching(pattern: &str, folder: &Path, (root, home): (&Path, &Path)) -> Vec<PathBuf> {
    let Some(absolute) = pattern.strip_prefix('/') else { return below(folder, pattern) };
    let beside = absolute.strip_prefix("etc/keepalived/").filter(|_| root == Path::new("/"));
    let copies = beside.map(|it| below(home, it)).filter(|found| !found.is_empty());
    copies.unwrap_or_else(|| below(root, absolute))
}

fn below(folder: &Path, pattern: &str) -> Vec<PathBuf> {
    let folder = PathBuf::from(Pattern::escape(&folder.to_string_lossy()));
    let options = MatchOptions { require_literal_leading_dot: true, ..MatchOptions::new() };
    let matches = |pattern: String| {
        // For glob(3) two stars mean what one does.
        let pattern = folder.join(pattern.replace("**", "*"));
        glob::glob_with(&pattern.to_string_lossy(), options).into_iter().flatten().flatten()
    };
    let files = alternatives(pattern).into_iter().flat_map(matches).filter(|path| path.is_file());
    files.take(MOST_FILES + 1).collect()
}

/// Returns a pattern for each choice in braces, as in `{a,b}.conf`.
fn alternatives(pattern: &str) -> Vec<String> {
    let (mut all, mut rest) = (vec![String::new()], pattern);
    while let Some((before, after)) = rest.split_once('{')
        && let Some((choices, after)) = after.split_once('}')
    {
        let longer = all.iter().flat_map(|begun| {
            choices.split(',').map(move |choice| format!("{begun}{before}{choice}"))
        });
        (all, rest) = (longer.take(MOST_FILES).collect(), after);
    }
    all.into_iter().map(|begun| begun + rest).collect()
}
