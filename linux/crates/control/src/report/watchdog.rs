//! The part of a report about the watchdog.

use lifesign_host::process::watchdog::note::Note;
use lifesign_os::clock;
use lifesign_os::text::{span, times};
use serde::{Deserialize, Serialize};

/// The watchdog of the reporting node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WatchdogReport {
    /// Its device.
    pub device: String,
    /// `armed`, `resting`, `opening` or `unusable`.
    pub state: String,
    /// Why the watchdog is unusable.
    pub why: Option<String>,
    /// Whether the node takes no groups that need the watchdog while it is unusable.
    pub required: bool,
    /// The timeout W of the driver, or that of the settings.
    pub timeout_ms: u64,
    /// The name that the driver reports.
    pub identity: Option<String>,
    /// The version of its firmware.
    pub firmware: Option<u32>,
    /// Whether the watchdog cannot be stopped once it is started, if the kernel reports that.
    pub nowayout: Option<bool>,
    /// Whether the watchdog stops only if the magic character was written before it is closed.
    pub magic_close: Option<bool>,
    /// Whether the watchdog can be stopped while its device is open.
    pub can_rest: Option<bool>,
    /// Why the machine started, as far as the driver knows.
    pub boot_status: Vec<String>,
    /// How long the watchdog is fed at most without new promises, while a group that needs it is
    /// up.
    pub fed_for_ms: Option<u64>,
    /// The group that sets this time.
    pub fed_because_of: Option<String>,
    /// The last time that feeding ended so that the watchdog resets the machine, if ever.
    pub last_bite: Option<WatchdogResetReport>,
}

/// An end of feeding, after which the watchdog resets the machine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WatchdogResetReport {
    /// How often that has happened on this node.
    pub count: u64,
    /// When feeding ended, on the wall clock, in microseconds since 1970.
    pub wall_us: u64,
    /// The reason: a sentence, without a full stop.
    pub why: String,
    /// Whether the machine has been started since.
    pub machine_started_since: bool,
}

impl From<&Note> for WatchdogResetReport {
    fn from(note: &Note) -> Self {
        Self {
            count: note.count,
            wall_us: note.wall_us,
            why: note.why.clone(),
            machine_started_since: note.is_of_another_start(),
        }
    }
}

impl WatchdogResetReport {
    /// Returns the report as a sentence, without a full stop.
    #[must_use]
    pub fn sentence(&self) -> String {
        let ago = span(clock::wall_us().saturating_sub(self.wall_us) / 1000);
        let count = times(self.count);
        let since = if self.machine_started_since {
            "the host has restarted since"
        } else {
            "the host has not restarted since"
        };
        format!(
            "feeding ended {ago} ago because {}; {since} (this happened {count} in all)",
            self.why
        )
    }
}

impl WatchdogReport {
    /// Returns the report in a few words, without the device.
    #[must_use]
    pub fn sentence(&self) -> String {
        let mut said = vec![match &self.why {
            Some(why) => format!("cannot be armed: {why}"),
            None => self.state.clone(),
        }];
        if let (Some(identity), Some(firmware)) = (&self.identity, self.firmware) {
            said.push(format!("{identity}, firmware {firmware}"));
        }
        said.push(format!("resets the host {} after the last feed", span(self.timeout_ms)));
        if let (Some(left), Some(group)) = (self.fed_for_ms, &self.fed_because_of) {
            said.push(match left {
                0 => format!("no longer fed, because {group} has not stopped"),
                left => format!("fed for another {} at most, for {group}", span(left)),
            });
        }
        if self.nowayout == Some(true) {
            said.push("nowayout".to_owned());
        }
        if self.magic_close == Some(false) {
            said.push("no magic close".to_owned());
        }
        if !self.required {
            said.push("not required".to_owned());
        }
        said.extend(self.boot_status.iter().cloned());
        said.join("; ")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    pub(crate) fn armed() -> WatchdogReport {
        WatchdogReport {
            device: "/dev/watchdog".to_owned(),
            state: "armed".to_owned(),
            why: None,
            required: true,
            timeout_ms: 5000,
            identity: Some("iTCO_wdt".to_owned()),
            firmware: Some(2),
            nowayout: Some(false),
            magic_close: Some(true),
            can_rest: Some(true),
            boot_status: vec!["the watchdog had reset the host".to_owned()],
            fed_for_ms: Some(12_000),
            fed_because_of: Some("db".to_owned()),
            last_bite: None,
        }
    }

    #[test]
    fn a_watchdog_is_told_in_a_line() {
        assert_eq!(
            armed().sentence(),
            "armed; iTCO_wdt, firmware 2; resets the host 5.0 s after the last feed; fed for \
             another 12 s at most, for db; the watchdog had reset the host"
        );
        let starved = WatchdogReport { fed_for_ms: Some(0), required: false, ..armed() };
        let said = starved.sentence();
        assert!(said.contains("no longer fed, because db has not stopped"), "{said}");
        assert!(said.contains("; not required"), "{said}");
        let unusable =
            WatchdogReport { why: Some("held by sbd (process 7)".to_owned()), ..armed() };
        assert!(unusable.sentence().starts_with("cannot be armed: held by sbd (process 7); "));
    }

    #[test]
    fn a_bite_says_when_and_why_and_how_often() {
        let bite = WatchdogResetReport {
            count: 2,
            wall_us: clock::wall_us() - 61_000_000,
            why: "db did not stop in time".to_owned(),
            machine_started_since: true,
        };
        assert_eq!(
            bite.sentence(),
            "feeding ended 1 min 01 s ago because db did not stop in time; the host has restarted \
             since (this happened 2 times in all)"
        );
    }
}
