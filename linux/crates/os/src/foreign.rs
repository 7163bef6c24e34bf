//! Configuration files of other programs.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

/// The longest file of another program that is read, in bytes.
pub const LONGEST: u64 = 1 << 20;

/// Returns the text of a file of another program, or nothing if it is too long.
pub fn foreign_text(path: &Path) -> io::Result<Option<String>> {
    let mut bytes = Vec::new();
    File::open(path)?.take(LONGEST + 1).read_to_end(&mut bytes)?;
    // Comments in old files may have old encodings.
    let is_whole = bytes.len() as u64 <= LONGEST;
    Ok(is_whole.then(|| String::from_utf8_lossy(&bytes).into_owned()))
}
