//! The log of a dongle as text.

use std::fmt::Write;

use lifesign_core::dongle::{Event, Info, What};
use lifesign_core::node::{NodeId, NodeSet};
use lifesign_core::time::Duration;
use lifesign_host::config::Config;
use lifesign_host::config::safety::cluster_id;
use lifesign_os::log::WallTime;
use lifesign_os::text;
use serde::Serialize;

use super::state::{cause, server_name};

/// The log of a dongle, the oldest event first.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct History {
    /// The events.
    pub events: Vec<Entry>,
}

/// One event in the log of a dongle.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Entry {
    /// Its number, counted from power-on.
    pub number: u32,
    /// The time since the dongle's start before the event, in milliseconds.
    pub at_ms: u32,
    /// The time by this machine's clock, in microseconds since 1970. It is known only for events
    /// since the last start, because nobody knows how long the dongle was off before, and only in
    /// the first seven weeks.
    pub wall_us: Option<u64>,
    /// What happened.
    pub text: String,
    /// Whether it is about a reset line.
    pub is_reset: bool,
}

impl Entry {
    /// Returns the time of the event by this machine's clock, as far as it is known.
    #[must_use]
    pub fn when(&self) -> String {
        match self.wall_us {
            Some(micros) => WallTime { micros }.to_string(),
            // The dongle cannot count further.
            None if self.at_ms == u32::MAX => "after seven weeks".to_owned(),
            None => "in an earlier boot".to_owned(),
        }
    }
}

impl History {
    /// Describes the log `events` of a dongle whose state at `wall_us` was `info`. The names come
    /// from `settings`, if the dongle belongs to their cluster.
    #[must_use]
    pub fn new(
        events: &[(u32, Event)],
        info: &Info,
        wall_us: u64,
        settings: Option<&Config>,
    ) -> Self {
        let is_start = |what: &What| matches!(what, What::Started(..));
        let last_start = events.iter().rposition(|(_, event)| is_start(&event.what)).unwrap_or(0);
        let own = settings.filter(|settings| {
            info.member.is_some_and(|(cluster, _)| cluster == cluster_id(&settings.cluster))
        });
        let name = |node: NodeId| match own {
            Some(settings) => server_name(node, info, settings),
            None => format!("node {}", node.number()),
        };
        let tell = |(at, (number, event)): (usize, &(u32, Event))| {
            let since = Duration::from_millis(u64::from(event.at_ms));
            // An event that is later than the dongle's state has just happened.
            let ago = Duration::from_micros(info.uptime.as_micros()).checked_sub(since);
            let is_known = at >= last_start && event.at_ms != u32::MAX;
            let ago = is_known.then(|| ago.unwrap_or_default());
            Entry {
                number: *number,
                at_ms: event.at_ms,
                wall_us: ago.map(|ago| wall_us.saturating_sub(ago.as_micros())),
                text: sentence(&event.what, &name),
                is_reset: matches!(
                    event.what,
                    What::Armed(_) | What::Fired(_) | What::Reset(_) | What::Refused(..)
                ),
            }
        };
        Self { events: events.iter().enumerate().map(tell).collect() }
    }

    /// Returns the page as text.
    #[must_use]
    pub fn render(&self) -> String {
        if self.events.is_empty() {
            return "The dongle has no events in its log.\n".to_owned();
        }
        let mut text = String::new();
        for event in &self.events {
            let millis = event.at_ms % 1000;
            let since = format!("+{}.{millis:03} s", event.at_ms / 1000);
            let _ = writeln!(text, "{:<24}  {since:>14}  {}", event.when(), event.text);
        }
        text
    }
}

/// Returns an event as a sentence without a full stop.
pub fn sentence(what: &What, name: &dyn Fn(NodeId) -> String) -> String {
    let port = |number: &u8| u16::from(*number) + 1;
    match what {
        What::Started(why, 0) => {
            format!("started {}; the dongle cannot count its boots", cause(*why))
        }
        What::Started(why, number) => format!("boot number {number}, {}", cause(*why)),
        What::Provisioned => "a new configuration is active".to_owned(),
        What::NotProvisioned(why) => format!("a configuration was refused: {why}"),
        What::Heard(node) => format!("heartbeats from {} arrive", name(*node)),
        What::Lost(node) => format!("{} is silent, or has left the cluster", name(*node)),
        What::Favours(0) => "favours no node".to_owned(),
        What::Favours(bits) => {
            let nodes: Vec<String> =
                NodeSet::from_bits(u32::from(*bits)).iter().map(name).collect();
            let nodes: Vec<&str> = nodes.iter().map(String::as_str).collect();
            format!("favours {}", text::list(&nodes))
        }
        What::Armed(node) => format!("the reset line of {} is armed", name(*node)),
        What::Fired(node) => format!("the reset line of {} is active", name(*node)),
        What::Reset(node) => format!("{} was reset: the pulse is over", name(*node)),
        What::Refused(node, why) => format!("did not reset {}: {why}", name(*node)),
        What::Forged(number) => {
            format!("frames with a wrong signature arrived at port {}", port(number))
        }
        What::Loop(number) => format!("its own frames came back at port {}", port(number)),
        What::TooLarge(number) => {
            format!("a frame that is too large for this dongle arrived at port {}", port(number))
        }
        What::StoreFailed => "storing in flash memory failed".to_owned(),
        _ => "an event that this version of lifesign does not know".to_owned(),
    }
}
