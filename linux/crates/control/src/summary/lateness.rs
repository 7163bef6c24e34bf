//! Whether heartbeats come in time: how far the cluster is from taking a delay for a failure.

use lifesign_os::text::span;
use serde::Serialize;

use crate::report::{PeerLinkReport, Status};

/// Whether heartbeats come in time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Calm {
    /// Whether less than one heartbeat a day is nearly too late.
    pub is_calm: bool,
    /// How late heartbeats are, and how late would be a failure.
    pub text: String,
}

const DAY_MS: u64 = 86_400_000;

/// What [`Calm`] offers to the inner crates alone.
pub trait CalmExt {
    /// Returns how late the heartbeats of the other members were since the daemon started.
    ///
    /// A delay beyond the limit is a failure, which is told elsewhere.
    fn new(report: &Status) -> Self;
}

impl CalmExt for Calm {
    fn new(report: &Status) -> Self {
        let timing = report.timing;
        let limit = timing.dead_ms.saturating_sub(timing.heartbeat_ms);
        let links = || report.peers.iter().flat_map(|peer| &peer.links);
        let usual = links().filter_map(|link| usual_ms(link, limit)).max();
        let Some(usual) = usual.filter(|_| limit > 0) else {
            return Self { is_calm: true, text: "no heartbeats have arrived yet".to_owned() };
        };
        let often = links().map(|link| near_misses_per_day(link, limit, report)).max();
        let limit = span(limit);
        let text = match often.unwrap_or(0) {
            0 => format!(
                "heartbeats are usually less than {} late, and {limit} is allowed",
                span(usual)
            ),
            often => format!(
                "{often} heartbeats a day are nearly as late as the {limit} that are allowed; \
                 `lifesign advise` recommends a timing"
            ),
        };
        Self { is_calm: often.unwrap_or(0) == 0, text }
    }
}

/// Returns the buckets that have a bound, as beginning, end and count; times are in microseconds.
fn buckets(link: &PeerLinkReport) -> impl Iterator<Item = (u64, u64, u64)> {
    let mut begin = 0;
    link.lateness.buckets.iter().filter_map(move |(end, count)| {
        let end = (*end)?;
        Some((core::mem::replace(&mut begin, end), end, *count))
    })
}

/// Returns how late 99.9 % of the heartbeats on a link are at most, in milliseconds. A gap beyond
/// `limit` was a failure of the member, such as a reboot, and does not count.
fn usual_ms(link: &PeerLinkReport, limit: u64) -> Option<u64> {
    let in_time = || buckets(link).filter(|(begin, _, _)| *begin < limit * 1000);
    let total: u64 = in_time().map(|(_, _, count)| count).sum();
    let mut rest = total;
    let end = in_time().find_map(|(_, end, count)| {
        rest -= count;
        (rest <= total / 1000).then_some(end)
    });
    end.filter(|_| total > 0).map(|end| end.div_ceil(1000))
}

/// Returns how many heartbeats a day are late by about half of `limit` milliseconds or more, and
/// still in time.
fn near_misses_per_day(link: &PeerLinkReport, limit: u64, report: &Status) -> u64 {
    let is_near = |begin: u64| begin >= limit * 400 && begin < limit * 1000;
    let late: u64 =
        buckets(link).filter(|(begin, _, _)| is_near(*begin)).map(|(_, _, count)| count).sum();
    let total: u64 = buckets(link).map(|(_, _, count)| count).sum();
    let observed = (total * report.timing.heartbeat_ms).min(report.uptime_ms).max(1);
    late.saturating_mul(DAY_MS) / observed
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::sample::good;

    /// Heartbeats every 50 ms for a day; 150 ms late is a failure.
    fn day(late: u64) -> Calm {
        let mut report = good();
        report.peers[0].links[0].lateness.buckets = vec![
            (Some(1_000), 1_728_000),
            (Some(20_000), 7),
            (Some(100_000), 0),
            (Some(200_000), late),
            (None, 3),
        ];
        Calm::new(&report)
    }

    #[test]
    fn short_delays_are_calm_and_long_ones_are_not() {
        let calm = day(0);
        assert!(calm.is_calm);
        assert_eq!(calm.text, "heartbeats are usually less than 1 ms late, and 150 ms is allowed");
        let restless = day(12);
        assert!(!restless.is_calm);
        let expected = "11 heartbeats a day are nearly as late as the 150 ms that are allowed; \
                        `lifesign advise` recommends a timing";
        assert_eq!(restless.text, expected);
    }

    #[test]
    fn who_has_heard_nobody_says_so() {
        assert_eq!(Calm::new(&good()).text, "no heartbeats have arrived yet");
    }

    #[test]
    fn the_reboot_of_a_peer_is_no_usual_delay() {
        let mut report = good();
        report.peers[0].links[0].lateness.buckets =
            vec![(Some(1_000), 300), (Some(200_000), 0), (Some(10_000_000), 1)];
        assert_eq!(Calm::new(&report), day(0));
    }
}
