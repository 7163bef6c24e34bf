//! What of the settings may be a password or a token, and is therefore not shown: arguments,
//! parameters, and all of a URL but its server.

pub mod looks;
pub mod source;

use core::ops::Range;

/// Returns where a URL, which may be malformed, has its login, and all that follows its server.
fn private_parts(url: &str) -> [Range<usize>; 2] {
    let scheme = url.split_once("://").filter(|(scheme, _)| !scheme.contains(['/', '?', '@']));
    let start = scheme.map_or(0, |(scheme, _)| scheme.len() + "://".len());
    let path = url[start..].find(['/', '?', '#']).map_or(url.len(), |at| start + at + 1);
    match url.rfind('@') {
        // Either a password has a slash, or a path has this sign.
        Some(at) if at >= path => [start..path, path..url.len()],
        at => [start..at.unwrap_or(start), path..url.len()],
    }
}

/// Returns the value of `key` as a message may quote it.
pub(super) fn value(key: &str, text: &str) -> String {
    let is_url = URLS.contains(&key) || text.contains("://");
    starred(text, is_url.then(|| private_parts(text)).into_iter().flatten())
}

/// The keys whose values are URLs.
const URLS: [&str; 2] = ["http", "webhook"];

/// Returns `text` with stars at `places`. Every byte keeps its line and its position.
fn starred(text: &str, places: impl IntoIterator<Item = Range<usize>>) -> String {
    let mut bytes = text.as_bytes().to_vec();
    for place in places {
        let place = text.floor_char_boundary(place.start)..text.ceil_char_boundary(place.end);
        for byte in bytes.get_mut(place).into_iter().flatten() {
            if !b"\r\n".contains(byte) {
                *byte = b'*';
            }
        }
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

#[cfg(test)]
mod tests;
