//! What of the settings may be a password or a token, and is therefore not shown: arguments,
//! parameters, and all of a URL but its server.

pub(super) mod source;

use core::ops::Range;

/// Returns what a program is told that looks like a password or a token, for it may repeat that in
/// its output. To hide all arguments there would leave little of an error message.
pub(crate) fn likely_secrets<'w>(
    words: &'w [String],
    parameters: impl Iterator<Item = (&'w str, &'w str)>,
) -> Vec<&'w str> {
    let arguments = words.iter().skip(1).map(String::as_str);
    let mut found = Vec::new();
    let mut texts: Vec<&str> = arguments.collect();
    for (name, value) in parameters {
        found.extend(names_secret(name).then_some(value));
        texts.push(value);
    }
    // One argument may be a whole script, a header or a connection string.
    let parts = texts.iter().flat_map(|text| text.split([' ', '\n', '"', '\'', ';', ',']));
    let parts: Vec<&str> = parts.filter(|part| !part.is_empty()).collect();
    for list in [&texts, &parts] {
        for (before, word) in [""].iter().chain(list).zip(list) {
            found.extend(secrets_in(before, word));
        }
    }
    found
}

/// Returns what looks like a secret in a `word`, which comes after the word `before`.
fn secrets_in<'w>(before: &str, word: &'w str) -> Vec<&'w str> {
    let is_label = before.starts_with('-') && !before.contains('=') || before.ends_with(':');
    let is_announced = is_label && names_secret(before)
        || ["-p", "-P", "-a", "-w", "Bearer", "Basic"].contains(&before);
    let assigned = word.split_once('=').filter(|(name, _)| names_secret(name));
    let login = word.split_once(':').filter(|_| ["-u", "--user"].contains(&before));
    let values = [
        is_announced.then_some(word).filter(|word| !word.starts_with(['-', '/'])),
        assigned.or(login).map(|(_, value)| value),
        word.strip_prefix("-p"),
    ];
    let mut found: Vec<&str> = values.into_iter().flatten().collect();
    if word.contains("://") {
        let [login, path] = private_parts(word).map(|part| &word[part]);
        found.extend([login.split_once(':').map_or(login, |(_, password)| password), path]);
    }
    found
}

/// Returns whether something of this name may be a secret.
fn names_secret(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let signs = ["pass", "pw", "secret", "token", "key", "auth", "credential", "community"];
    signs.iter().any(|sign| name.contains(sign)) && !name.ends_with("file")
}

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
