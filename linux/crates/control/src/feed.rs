//! The last events, for clients that watch: each event is stored as the line to send, and every
//! client has a position in the list.
//!
//! There is no queue for each client. A [`Reader`] is a position in the [`Feed`]. A client whose
//! next event is no longer stored is told how many events it has missed, and then gets a new
//! snapshot.

use std::collections::VecDeque;

use super::protocol::{Gap, Response, line};
use crate::notice::Notice;

/// How many events are stored for clients that read slowly or come back.
pub(super) const MOST_EVENTS: usize = 512;
/// How much is sent to one client at once, in bytes; the rest waits for the next turn.
const PORTION: usize = 16 * 1024;

/// The last events since this start of the daemon.
#[derive(Debug)]
pub(super) struct Feed {
    start: String,
    /// The oldest first.
    lines: VecDeque<String>,
    /// The number of the newest; the first is 1.
    last: u64,
}

/// The position of a client in the feed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Reader {
    /// The client waits for a snapshot. Before that it is told what it has missed, if anything.
    Behind(Lag),
    /// The client has got all events up to this one.
    Told(u64),
}

/// Why a client needs a snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Lag {
    /// The client has just connected.
    None,
    /// The client has not read the events after this one in time.
    Slow(u64),
    /// The client asks for the events after this one, which are no longer stored.
    Late(u64),
    /// The client's last event belongs to another start of the daemon.
    OtherStart,
}

impl Feed {
    /// Returns an empty feed for this start of a daemon.
    pub(super) const fn new(start: String) -> Self {
        Self { start, lines: VecDeque::new(), last: 0 }
    }

    /// Adds an event, and returns it with its number.
    pub(super) fn push(&mut self, notice: Notice) -> Notice {
        self.last += 1;
        let notice = Notice { sequence: self.last, ..notice };
        let event = Response::Event { fields: notice.object() };
        self.lines.push_back(line(&event).unwrap_or_default());
        if self.lines.len() > MOST_EVENTS {
            self.lines.pop_front();
        }
        notice
    }

    /// Returns which start of the daemon this is, and the number of the newest event.
    pub(super) fn place(&self) -> (String, u64) {
        (self.start.clone(), self.last)
    }

    /// Returns the position of a client that knows all events up to `since`, of `start` if that is
    /// given.
    pub(super) fn reader(&self, since: Option<u64>, start: Option<&str>) -> Reader {
        let Some(since) = since else { return Reader::Behind(Lag::None) };
        if since > self.last || start.is_some_and(|start| start != self.start) {
            return Reader::Behind(Lag::OtherStart);
        }
        self.place_of(since, Lag::Late)
    }

    /// Returns whether there are events that `reader` has not got.
    pub(super) fn has_news(&self, reader: &Reader) -> bool {
        *reader != Reader::Told(self.last)
    }

    /// Returns whether `reader` needs a snapshot before it can get more events.
    pub(super) fn is_behind(&self, reader: &Reader) -> bool {
        match reader {
            Reader::Behind(_) => true,
            Reader::Told(told) => self.missed(*told) > self.lines.len() as u64,
        }
    }

    /// Returns the next lines for `reader`, and moves its position past them: new events, or
    /// `snapshot` if the reader has fallen behind. Without a snapshot such a reader keeps waiting.
    pub(super) fn read(&self, reader: &mut Reader, snapshot: Option<&str>) -> String {
        let mut portion = String::new();
        if let Reader::Told(told) = *reader {
            *reader = self.place_of(told, Lag::Slow);
        }
        match reader {
            Reader::Told(told) => {
                let unknown = usize::try_from(self.missed(*told)).unwrap_or(usize::MAX);
                let known = self.lines.len().saturating_sub(unknown);
                for line in self.lines.range(known..) {
                    if portion.len() >= PORTION {
                        break;
                    }
                    portion.push_str(line);
                    *told += 1;
                }
            }
            Reader::Behind(lag) => {
                let Some(snapshot) = snapshot else { return portion };
                let gap = self.gap(lag).and_then(|gap| line(&Response::Gap(gap)));
                portion = gap.unwrap_or_default() + snapshot;
                *reader = Reader::Told(self.last);
            }
        }
        portion
    }

    fn missed(&self, told: u64) -> u64 {
        self.last.saturating_sub(told)
    }

    fn place_of(&self, told: u64, lag: fn(u64) -> Lag) -> Reader {
        let reader = Reader::Told(told);
        if self.is_behind(&reader) { Reader::Behind(lag(told)) } else { reader }
    }

    fn gap(&self, lag: &Lag) -> Option<Gap> {
        let (told, why) = match lag {
            Lag::None => return None,
            Lag::Slow(told) => (*told, "not read in time"),
            Lag::Late(told) => (*told, "no longer stored"),
            Lag::OtherStart => {
                let text = "events may be missing: the daemon has restarted".to_owned();
                return Some(Gap { missed: None, text });
            }
        };
        let missed = self.missed(told);
        let text = format!("{missed} events are left out: they were {why}");
        Some(Gap { missed: Some(missed), text })
    }
}
