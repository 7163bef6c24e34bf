//! Scores, times and booleans as Pacemaker writes them.

use lifesign_core::time::Duration;
use lifesign_host::config::written_span;

use crate::import::text::quoted;

pub(super) const INFINITY: i64 = 1_000_000;
/// The longest duration of a configuration.
pub(super) const LONGEST: Duration = Duration::from_millis(168 * 3_600_000);

pub(super) fn score(text: &str) -> Option<i64> {
    match &*text.trim().to_ascii_uppercase() {
        "INFINITY" | "+INFINITY" => Some(INFINITY),
        "-INFINITY" => Some(-INFINITY),
        number => number.parse().ok().map(|it: i64| it.clamp(-INFINITY, INFINITY)),
    }
}

/// Adds two scores. A ban beats everything, and a must all else.
pub(super) fn sum(one: i64, other: i64) -> i64 {
    let extreme = [-INFINITY, INFINITY].into_iter().find(|it| [one, other].contains(it));
    extreme.unwrap_or_else(|| (one + other).clamp(-INFINITY, INFINITY))
}

pub(super) fn boolean(text: &str) -> Option<bool> {
    match &*text.trim().to_ascii_lowercase() {
        "true" | "yes" | "on" | "y" | "1" => Some(true),
        "false" | "no" | "off" | "n" | "0" => Some(false),
        _ => None,
    }
}

/// Reads `20`, `20s`, `500ms`, `1min` or `PT1M`.
pub(super) fn duration(text: &str) -> Option<Duration> {
    let text = text.trim().to_ascii_lowercase();
    let text = text.strip_prefix("pt").unwrap_or(&text);
    let (number, unit) =
        text.split_at(text.find(|it: char| !it.is_ascii_digit()).unwrap_or(text.len()));
    let millis: u64 = match unit.trim() {
        "ms" | "msec" => 1,
        "" | "s" | "sec" => 1000,
        "m" | "min" => 60_000,
        "h" | "hr" => 3_600_000,
        _ => return None,
    };
    let millis = number.parse::<u64>().ok()?.saturating_mul(millis);
    (millis <= LONGEST.as_millis()).then(|| Duration::from_millis(millis))
}

/// Reads a duration that is more than zero.
pub(super) fn timeout(text: &str) -> Option<Duration> {
    duration(text).filter(|it| *it > Duration::ZERO)
}

/// Returns a duration as TOML.
pub(super) fn written(duration: Duration) -> String {
    quoted(&written_span(duration))
}

/// Returns an id as a name of the configuration.
pub(super) fn name(id: &str) -> String {
    let plain = |it: char| if it.is_ascii_alphanumeric() || "_.-".contains(it) { it } else { '_' };
    id.chars().skip(id.chars().count().saturating_sub(64)).map(plain).collect()
}

/// The role that a constraint names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    Started,
    Promoted,
    Unpromoted,
}

pub(super) fn role(text: &str) -> Option<Role> {
    match &*text.to_ascii_lowercase() {
        "started" | "" => Some(Role::Started),
        "master" | "promoted" => Some(Role::Promoted),
        "slave" | "unpromoted" => Some(Role::Unpromoted),
        _ => None,
    }
}
