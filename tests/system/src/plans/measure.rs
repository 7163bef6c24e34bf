//! What is measured in rounds, and the bounds that follow from the settings.

use core::fmt;
use std::fs;

use lifesign::net::connections::note::MARK;
use lifesign_core::frame::MAX_FRAME_LEN;
use serde_json::Value;

use super::scenery::GROUPS;
use super::stage::{Outcome, Stage};
use crate::trial::pause;

/// A measure and its bound.
#[derive(Clone, Copy, Debug)]
pub struct Ratio {
    /// What was found.
    pub found: f64,
    /// What it may be.
    pub bound: f64,
}

impl Ratio {
    /// Returns the measure in parts of its bound.
    #[must_use]
    pub fn of(self) -> f64 {
        self.found / self.bound
    }
}

impl fmt::Display for Ratio {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:.0} of {:.0} ({:.2})", self.found, self.bound, self.of())
    }
}

/// All that was measured.
#[derive(Clone, Debug, Default)]
pub struct Figures {
    /// From each crash of a holder to the first answer, in milliseconds, by `check`'s bound.
    pub detection: Vec<Ratio>,
    /// Packets a second of one node on one network, by what the settings ask for.
    pub packets: Vec<Ratio>,
    /// Bytes of one heartbeat on the wire, with all headers, by the longest that there can be.
    pub bytes: Vec<Ratio>,
}

impl Figures {
    /// Returns the figures as lines for people: least, median and most of each.
    #[must_use]
    pub fn told(&self) -> String {
        let mut text = String::new();
        for (what, unit, ratios) in self.measured() {
            let found: Vec<f64> = ratios.iter().map(|ratio| ratio.found).collect();
            let parts: Vec<f64> = ratios.iter().map(|ratio| ratio.of()).collect();
            if let (Some(found), Some(parts)) = (Spread::of(&found), Spread::of(&parts)) {
                let (count, bound) = (ratios.len(), ratios[0].bound);
                text += &format!("{what}: {count} times, {found:.0} {unit}\n");
                text += &format!("    in parts of its bound of {bound:.0}: {parts:.2}\n");
            }
        }
        text
    }

    /// Returns the failovers that took much longer than their bound, each a sentence.
    #[must_use]
    pub fn slow_failovers(&self) -> Vec<String> {
        let slow = self.detection.iter().filter(|ratio| ratio.of() > MOST_OF_BOUND);
        slow.map(|ratio| format!("a crash of the holder took {ratio}")).collect()
    }

    fn measured(&self) -> [(&'static str, &'static str, &[Ratio]); 3] {
        [
            ("crash to first answer", "ms", &self.detection),
            ("packets of a node on a network", "a second", &self.packets),
            ("a heartbeat on the wire", "bytes", &self.bytes),
        ]
    }
}

/// How much more than its bound a failover may take on a machine that does other things: the bound
/// speaks of the clocks and the network, and not of processors.
const MOST_OF_BOUND: f64 = 2.0;

/// The least, the median and the most of some figures.
#[derive(Clone, Copy, Debug, PartialEq)]
struct Spread {
    least: f64,
    median: f64,
    most: f64,
}

impl Spread {
    /// Returns nothing for no figures.
    fn of(figures: &[f64]) -> Option<Self> {
        let mut sorted = figures.to_vec();
        sorted.sort_unstable_by(f64::total_cmp);
        let middle = sorted.get(sorted.len().checked_sub(1)? / 2..=sorted.len() / 2)?;
        let median = middle.iter().sum::<f64>() / middle.len() as f64;
        Some(Self { least: *sorted.first()?, median, most: *sorted.last()? })
    }
}

impl fmt::Display for Spread {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let places = f.precision().unwrap_or(0);
        let [least, median, most] =
            [self.least, self.median, self.most].map(|figure| format!("{figure:.places$}"));
        write!(f, "{least} / {median} / {most}")
    }
}

/// What one adapter has sent.
#[derive(Clone, Copy, Debug, Default)]
struct Sent {
    at_us: u64,
    packets: u64,
    bytes: u64,
    /// How many of the packets were heartbeats.
    heartbeats: u64,
}

/// How long the wire is listened to, in milliseconds.
const LISTENED_MS: u64 = 9_000;
/// How long after a move a node still announces its virtual IPs, but for one last time.
const ANNOUNCED_MS: u64 = 3_200;
/// How many packets a second a node may send besides its heartbeats. Each group takes one note a
/// second, and up to twelve ARP packets in [`LISTENED_MS`]: five for each of two rehearsals, and
/// two for the last announcement. The node's conditions take less than one note a second.
const OTHER_PACKETS: f64 = 2.5 * GROUPS.len() as f64 + 1.0;

impl Stage {
    /// Returns the longest that a crash may take by `check`, for the first group.
    pub(super) fn crash_bound_ms(&self) -> Outcome<f64> {
        let bound = &self.checked()?["groups"][0]["bounds"]["crash_ms"];
        bound.as_f64().ok_or_else(|| format!("check says of a crash: {bound}"))
    }

    fn checked(&self) -> Outcome<Value> {
        self.trial.cluster().check(self.trial.settings()).map_err(|error| error.to_string())
    }

    /// Counts what each node sends while nothing happens and nobody asks it anything.
    pub(super) fn bandwidth(&mut self, figures: &mut Figures) -> Outcome {
        let heartbeat_ms = self.checked()?["heartbeat_ms"].as_f64().unwrap_or(f64::NAN);
        // One frame for all nodes, and one for the quorum server.
        let copies = if self.shape.has_witness() { 2e3 } else { 1e3 };
        self.trial.lab().switch().set_asking(false);
        self.count_heartbeats();
        pause(ANNOUNCED_MS);
        let before = self.sent_by_all();
        pause(LISTENED_MS);
        let after = self.sent_by_all();
        self.trial.lab().switch().set_asking(true);
        for name in self.shape.nodes() {
            self.trial.run_on(name, "nft delete table inet heartbeats");
        }
        for (before, after) in before.into_iter().zip(after) {
            let seconds = (after.at_us - before.at_us) as f64 / 1e6;
            let packets = (after.packets - before.packets) as f64;
            let bytes = (after.bytes - before.bytes) as f64;
            let heartbeats = (after.heartbeats - before.heartbeats) as f64;
            let rate = Ratio { found: heartbeats / seconds, bound: copies / heartbeat_ms };
            let other = Ratio { found: (packets - heartbeats) / seconds, bound: OTHER_PACKETS };
            let size = Ratio { found: bytes / packets.max(1.0), bound: LONGEST_ON_WIRE };
            // In a steady cluster the links take turns, and the witness gets every second frame.
            if !(0.3..1.2).contains(&rate.of()) || other.of() > 1.0 || size.of() > 1.0 {
                return Err(format!(
                    "a node sends {rate} heartbeats and {other} other packets a second, each \
                     {size} bytes"
                ));
            }
            let bound = rate.bound + other.bound;
            figures.packets.push(Ratio { found: packets / seconds, bound });
            figures.bytes.push(size);
        }
        self.settle("nothing has happened")
    }

    /// Gives each interface a counter of its heartbeats. Notes go to the same port.
    fn count_heartbeats(&mut self) {
        let rules = format!(
            "table inet heartbeats {{
                counter eth0 {{}}
                counter eth1 {{}}
                chain output {{
                    type filter hook output priority 0;
                    oifname eth0 udp dport 6940 @th,64,8 != {MARK} counter name eth0
                    oifname eth1 udp dport 6940 @th,64,8 != {MARK} counter name eth1
                }}
            }}\n"
        );
        self.trial.write("heartbeats.nft", &rules);
        let file = self.trial.cluster().directory().join("heartbeats.nft");
        for name in self.shape.nodes() {
            self.trial.run_on(name, &format!("nft -f {}", file.display()));
        }
    }

    /// Returns what each adapter of each node has sent.
    fn sent_by_all(&mut self) -> Vec<Sent> {
        let all = self.shape.nodes().iter().flat_map(|name| [(name, "eth0"), (name, "eth1")]);
        all.map(|(name, interface)| self.sent(name, interface).expect("its counters")).collect()
    }

    fn sent(&mut self, name: &str, interface: &str) -> Option<Sent> {
        // Returns the number that stands so many words after `label`.
        let number = |text: &str, label: &str, words| {
            text.split_whitespace().skip_while(|it| *it != label).nth(words)?.parse().ok()
        };
        let counter =
            self.trial.run_on(name, &format!("nft list counter inet heartbeats {interface}"));
        let machine = self.trial.cluster_mut().lab_mut().machine(name);
        let devices = machine.within(|| fs::read_to_string("/proc/thread-self/net/dev")).ok()?;
        // After the name there are eight columns of what was received.
        let label = format!("{interface}:");
        Some(Sent {
            at_us: self.trial.lab().now_us(),
            packets: number(&devices, &label, 10)?,
            bytes: number(&devices, &label, 9)?,
            heartbeats: number(&counter, "packets", 1)?,
        })
    }
}

/// A frame of the longest kind with its headers: Ethernet, IPv4 and UDP.
const LONGEST_ON_WIRE: f64 = (MAX_FRAME_LEN + 14 + 20 + 8) as f64;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_median_is_in_the_middle() {
        let spread = |figures: &[f64]| Spread::of(figures).map(|it| it.to_string());
        assert_eq!(spread(&[]), None);
        assert_eq!(spread(&[4.0]).as_deref(), Some("4 / 4 / 4"));
        assert_eq!(spread(&[9.0, 1.0]).as_deref(), Some("1 / 5 / 9"));
        assert_eq!(spread(&[9.0, 1.0, 2.0]).as_deref(), Some("1 / 2 / 9"));
    }
}
