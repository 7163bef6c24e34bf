//! The keys of a file to which an edit gives another value.

use std::fmt;

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

/// A kind of table in a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Table {
    Top,
    Timing,
    Watchdog,
    FirstNode,
    Node,
    Fence,
    StorageFence,
    Witness,
    QuorumDisk,
    Link,
    Wire,
    Group,
    Ready,
    Action,
    Service,
}

/// Which other value a key gets.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Other {
    /// This one, as TOML. If it has that already, the key is left out.
    Is(&'static str),
    /// So many times the span that it has, or else that another key of its table has.
    Times(u64, &'static str),
    /// The same text, with this in place of that.
    Replaced(&'static str, &'static str),
}

/// A key in one kind of table, with the value that an edit gives it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Key(u8);

#[derive(Clone, Copy, Debug)]
struct Entry {
    table: Table,
    name: &'static str,
    other: Other,
}

const fn is(table: Table, name: &'static str, value: &'static str) -> Entry {
    Entry { table, name, other: Other::Is(value) }
}

const fn times(table: Table, name: &'static str, factor: u64) -> Entry {
    Entry { table, name, other: Other::Times(factor, name) }
}

const fn replaced(table: Table, name: &'static str, old: &'static str, new: &'static str) -> Entry {
    Entry { table, name, other: Other::Replaced(old, new) }
}

const ENTRIES: &[Entry] = &[
    is(Table::Top, "key_file", "'/other.key'"),
    is(Table::Top, "state_dir", "'/var/lib/other'"),
    is(Table::Top, "control", "'/run/other/control'"),
    is(Table::Top, "record", "'16MiB'"),
    is(Table::Top, "profile", "'slow'"),
    is(Table::Top, "enforcer", "'bpf'"),
    is(Table::Top, "ping", "['10.9.0.1']"),
    is(Table::Top, "notify", "[{ command = ['/notify'] }]"),
    is(Table::Top, "client", "[{ name = 'companion', command = ['/companion'] }]"),
    is(Table::Top, "network", "[{ name = 'site', links = ['lan0', 'lan1'] }]"),
    times(Table::Top, "fence_delay", 2),
    times(Table::Timing, "heartbeat", 2),
    times(Table::Timing, "dead", 2),
    times(Table::Timing, "promise", 3),
    times(Table::Timing, "settle", 2),
    times(Table::Timing, "dispute", 2),
    times(Table::Timing, "offer", 2),
    Entry { table: Table::Timing, name: "longest_promise", other: Other::Times(4, "promise") },
    is(Table::Timing, "clock_error", "'4%'"),
    is(Table::Watchdog, "device", "'/dev/watchdog1'"),
    times(Table::Watchdog, "timeout", 2),
    times(Table::Watchdog, "reset_timeout", 10),
    is(Table::Watchdog, "required", "false"),
    is(Table::FirstNode, "votes", "2"),
    is(Table::Fence, "agent", "'fence_other'"),
    is(Table::Fence, "action", "'off'"),
    is(Table::Fence, "level", "2"),
    is(Table::Fence, "parameters", "{ port = 7 }"),
    is(Table::Fence, "secrets", "{ password = '/password' }"),
    times(Table::Fence, "timeout", 2),
    replaced(Table::StorageFence, "parameters", "key = 'a", "key = 'b"),
    is(Table::QuorumDisk, "disk", "'/dev/disk/by-id/quorum'"),
    replaced(Table::Link, "interface", "eth", "enp"),
    is(Table::Link, "port", "6941"),
    is(Table::Link, "delivery", "'broadcast'"),
    replaced(Table::Wire, "device", "/dev/", "/dev/serial/"),
    is(Table::Wire, "speed", "3000000"),
    is(Table::Wire, "low_latency", "false"),
    is(Table::Group, "addresses_last", "true"),
    is(Table::Group, "fence_if_stuck", "true"),
    is(Table::Group, "watchdog", "true"),
    is(Table::Group, "routes", "['192.0.2.0/24 via 10.9.0.1 dev eth0']"),
    is(Table::Group, "mac", "'auto'"),
    is(Table::Group, "promise", "'4s'"),
    is(Table::Group, "conflict_probe", "'20ms'"),
    is(Table::Group, "refresh", "['10.9.0.1']"),
    is(Table::Group, "tickle", "false"),
    times(Table::Group, "failure_window", 2),
    is(Table::Group, "moves", "20"),
    is(Table::Group, "require_ready", "true"),
    times(Table::Ready, "interval", 2),
    is(Table::Ready, "timeout", "'50ms'"),
    is(Table::Ready, "rise", "2"),
    is(Table::Ready, "fall", "2"),
    is(Table::Ready, "weight", "10"),
    replaced(Table::Ready, "process", "c", "d"),
    is(Table::Action, "command", "['/action', 'again']"),
    is(Table::Action, "on", "['master']"),
    is(Table::Action, "priority", "7"),
    is(Table::Action, "timeout", "'30s'"),
    times(Table::Service, "start_timeout", 10),
    times(Table::Service, "stop_timeout", 10),
    is(Table::Service, "monitor_timeout", "'3s'"),
    times(Table::Service, "monitor_interval", 10),
    is(Table::Service, "restarts", "3"),
    is(Table::Service, "check_level", "10"),
    is(Table::Service, "verify_stop", "false"),
    is(Table::Service, "parameters", "{ colour = { n0 = 'red', n1 = 'green' } }"),
    times(Table::Service, "follow_timeout", 2),
    times(Table::Service, "lag_limit", 2),
];

impl Key {
    /// Returns all keys.
    pub fn all() -> impl Iterator<Item = Self> {
        (0..).take(ENTRIES.len()).map(Self)
    }

    /// Returns the key that is written like `Timing.dead`.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        Self::all().find(|key| key.to_string() == name)
    }

    const fn entry(self) -> Entry {
        ENTRIES[self.0 as usize]
    }

    pub(crate) const fn table(self) -> Table {
        self.entry().table
    }

    /// Returns whether it stands in a group.
    pub(crate) const fn is_of_group(self) -> bool {
        matches!(self.table(), Table::Group | Table::Ready | Table::Action | Table::Service)
    }

    /// Gives it its other value among the `values` of a table.
    pub(crate) fn vary(self, values: &mut Vec<(&'static str, String)>) {
        let Entry { name, other, .. } = self.entry();
        let present = |name| values.iter().find(|(key, _)| *key == name).map(|(_, value)| value);
        let value = match other {
            Other::Is(value) => {
                present(name).is_none_or(|present| present != value).then(|| value.to_owned())
            }
            Other::Times(factor, of) => present(of)
                .and_then(|span| span.trim_matches(['\'', 'm', 's']).parse::<u64>().ok())
                .map(|millis| format!("'{}ms'", factor * millis)),
            Other::Replaced(old, new) => present(name).map(|value| value.replace(old, new)),
        };
        values.retain(|(key, _)| *key != name);
        values.extend(value.map(|value| (name, value)));
    }
}

impl fmt::Display for Key {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{:?}.{}", self.table(), self.entry().name)
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, formatter)
    }
}

impl Serialize for Key {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Key {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let name = String::deserialize(deserializer)?;
        Self::named(&name).ok_or_else(|| de::Error::custom(format!("no key is called {name}")))
    }
}
