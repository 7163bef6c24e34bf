//! The part of a check about serial lines.

use core::fmt;

use lifesign_control::report::millis;
use lifesign_host::config::line::{LineLoad, MOST_PERCENT, Overload, SPEEDS};
use lifesign_host::config::{Config, Link};
use serde::Serialize;

/// The largest load of the lines of a serial link.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct LineCheck {
    /// The link.
    pub link: String,
    /// The speed in bits per second.
    pub speed: u32,
    /// The dongle on its lines, if it is a witness.
    pub dongle: Option<String>,
    /// The longest frame of a node, in bytes.
    pub frame_bytes: usize,
    /// The size of all frames of one heartbeat interval, in the busiest direction of a line, in
    /// bytes.
    pub line_bytes: usize,
    /// The time that these frames take.
    pub line_ms: f64,
    /// That time as a part of the heartbeat interval.
    pub line_percent: f64,
    /// The largest accepted part.
    pub most_percent: u64,
    /// The shortest accepted heartbeat interval.
    pub shortest_heartbeat_ms: f64,
}

impl LineCheck {
    /// Checks every serial link of `settings`, and adds an error for each one that is too slow.
    pub(super) fn all(settings: &Config, errors: &mut Vec<String>) -> Vec<Self> {
        let mut lines = Vec::new();
        for link in &settings.links {
            let Some(load) = settings.line_load(link) else { continue };
            lines.push(Self::new(settings, link, &load));
            if !load.fits() {
                errors.push(Overload { link: link.name.clone(), load }.to_string());
            }
        }
        lines
    }

    fn new(settings: &Config, link: &Link, load: &LineLoad) -> Self {
        let dongle = link.serial().and_then(|serial| serial.witness);
        Self {
            link: link.name.clone(),
            speed: load.speed,
            dongle: dongle.map(|witness| settings.name_of(witness)),
            frame_bytes: load.frame,
            line_bytes: load.bytes,
            line_ms: millis(load.time.as_micros()),
            line_percent: millis(load.per_mille().saturating_mul(100)),
            most_percent: MOST_PERCENT,
            shortest_heartbeat_ms: millis(load.shortest_heartbeat().as_micros()),
        }
    }

    /// Returns the warnings about the lines of `settings`.
    pub(super) fn warnings(settings: &Config) -> Vec<String> {
        let mut warnings = Vec::new();
        for link in &settings.links {
            let Some(serial) = link.serial() else { continue };
            if !SPEEDS.contains(&serial.speed) {
                warnings.push(format!(
                    "link {}: {} bits/s is not a standard speed, and some adapters do not support \
                     it",
                    link.name, serial.speed
                ));
            }
        }
        warnings
    }
}

impl fmt::Display for LineCheck {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let dongle = self.dongle.as_ref().map(|dongle| format!(", with the dongle {dongle}"));
        writeln!(
            formatter,
            "link {}, serial at {} bits/s{}",
            self.link,
            self.speed,
            dongle.unwrap_or_default()
        )?;
        writeln!(
            formatter,
            "  each heartbeat puts at most {} bytes on its busiest line (the longest frame has {})",
            self.line_bytes, self.frame_bytes
        )?;
        writeln!(
            formatter,
            "  these bytes take {:.1} ms, {:.1} % of the line's capacity; at most {} % is allowed",
            self.line_ms, self.line_percent, self.most_percent
        )
    }
}
