//! Before a promotion: waits until the standby has replayed the WAL that it has received.
//!
//! PostgreSQL itself ends a recovery at the first record that it cannot read, without an error.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::time::{Duration, Instant};

use super::data::Control;
use super::error::{Error, Result, parse};
use super::history::History;
use super::instance::Instance;
use super::session::Session;
use super::{files, in_seconds, poll_while_advancing, processes, readback, server};

/// A file of ours with the position that a promotion waits for. A restart makes the server forget
/// how much it has received.
pub(super) const RECEIVED: &str = "received";
pub(super) const REPLAYED: &str = "SELECT pg_last_wal_replay_lsn() - '0/0'";
/// Readers can hold the replay up.
pub(super) const END_READERS: &str = "SELECT pg_terminate_backend(pid) FROM pg_stat_activity \
    WHERE pg_is_in_recovery() AND backend_type = 'client backend' \
    AND application_name <> 'lifesign'";

/// The lengths of the header of a page of WAL, and of the first page of a segment.
const PAGE_HEADER: u64 = 24;
const SEGMENT_HEADER: u64 = 40;
/// Where such a header says how much is left of the record that continues on its page.
const REMAINDER_AT: u64 = 16;

/// Returns once nothing that was received is left to replay. The old primary acknowledges nothing
/// any more, so what arrives from now on does not count.
pub(super) fn await_end(instance: &Instance, patience: Duration) -> Result<()> {
    await_queries(instance, patience)?;
    let (mut session, note) = (Session::reading(instance)?, instance.own.join(RECEIVED));
    readback::check_settings(instance, &mut session)?;
    if !session.is("pg_is_in_recovery()")? {
        return Ok(());
    }
    let noted = if note.exists() { parse(&files::text(&note)?)? } else { 0 };
    let received: u64 = session.value("SELECT coalesce(pg_last_wal_receive_lsn() - '0/0', 0)")?;
    let (received, for_readers) = (received.max(noted), in_seconds(1));
    let mut replayed: u64 = session.value(REPLAYED)?;
    if replayed < received {
        files::write(&note, received.to_string())?;
        let (layout, history) = (Layout::read(instance)?, History::local(instance)?);
        let read = |at| read_number(instance, &history, layout, at);
        let has_ended = poll_while_advancing(patience, || {
            if readback::is_paused(&mut session)? {
                session.ask("SELECT pg_wal_replay_resume()")?;
            }
            if Instant::now() > for_readers {
                session.ask(END_READERS)?;
            }
            replayed = session.value(REPLAYED)?;
            Ok((!layout.is_all_replayed(replayed, received, read)).then_some(replayed))
        })?;
        if !has_ended {
            return Err(Error::Unreplayed { bytes: received.saturating_sub(replayed), note });
        }
    }
    files::remove(&note)
}

/// Waits until the server takes queries, for as long as it comes to further segments.
pub(super) fn await_queries(instance: &Instance, patience: Duration) -> Result<()> {
    let is_ready = poll_while_advancing(patience, || {
        let waits = !server::await_ready(instance, Instant::now())?;
        waits.then(|| processes::replay_title(instance)).transpose()
    })?;
    if is_ready { Ok(()) } else { Err(Error::Recovering) }
}

/// Returns the 32 bits at a position of the WAL.
fn read_number(instance: &Instance, history: &History, layout: Layout, at: u64) -> Option<u64> {
    let (name, end) = history.segment(at + 4, layout.segment);
    let mut bytes = [0; 4];
    File::open(instance.data.join(name)).ok()?.read_exact_at(&mut bytes, end - 4).ok()?;
    Some(u32::from_ne_bytes(bytes).into())
}

/// The sizes of a page and of a segment of WAL.
#[derive(Clone, Copy, Debug)]
struct Layout {
    page: u64,
    segment: u64,
}

impl Layout {
    fn read(instance: &Instance) -> Result<Self> {
        let control = Control::read(instance)?;
        let page = parse(control.get("WAL block size"))?;
        Ok(Self { page, segment: parse(control.get("Bytes per WAL segment"))? })
    }

    /// Returns the first position from `at` on that is not in a header.
    const fn skip_header(self, at: u64) -> u64 {
        match (at % self.segment, at % self.page) {
            (0, _) => at + SEGMENT_HEADER,
            (_, 0) => at + PAGE_HEADER,
            _ => at,
        }
    }

    /// Returns whether no whole record lies between the two positions.
    ///
    /// A primary can die when it has sent the first pages of a record. That one is never replayed,
    /// and was never acknowledged. It begins with its length, which each further page confirms.
    fn is_all_replayed(
        self,
        replayed: u64,
        received: u64,
        read: impl Fn(u64) -> Option<u64>,
    ) -> bool {
        if replayed >= received {
            return true;
        }
        let mut at = self.skip_header(replayed);
        let Some(mut left) = read(at) else { return false };
        loop {
            let next_page = (at / self.page + 1) * self.page;
            if left <= next_page - at {
                return false;
            }
            left -= next_page - at;
            if next_page >= received {
                return next_page == received;
            }
            if read(next_page + REMAINDER_AT) != Some(left) {
                return false;
            }
            at = self.skip_header(next_page);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_record_whose_end_has_not_arrived_may_be_left() {
        let layout = Layout { page: 1000, segment: 3000 };
        // A record from 1900 to 4188, and one from there to 4288.
        let whole = [(1900, 2200), (2016, 2100), (3016, 1124), (4016, 164), (4188, 100)];
        let overwritten = [(1900, 77_777), (2016, 2100)];
        for (numbers, replayed, received, is_all) in [
            (&whole[..], 4288, 4288, true),
            (&whole, 1900, 2000, true),
            (&whole, 1900, 4000, true),
            (&whole, 1900, 4188, false),
            (&whole, 1900, 5000, false),
            (&whole, 4188, 4288, false),
            (&[(6040, 5000)], 6000, 7000, true),
            (&overwritten, 1900, 3000, false),
            (&overwritten, 1900, 1996, false),
            (&[(1900, 0)], 1900, 2000, false),
            (&[], 1900, 2000, false),
        ] {
            let read = |at| numbers.iter().find(|it| it.0 == at).map(|it| it.1);
            let found = layout.is_all_replayed(replayed, received, read);
            assert_eq!(found, is_all, "{numbers:?} from {replayed} to {received}");
        }
    }
}
