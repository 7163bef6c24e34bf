//! `follow`: streams from the primary, after a rewind or a new copy if that is needed.

use std::time::Instant;

use super::data::{self, Control, INCOMPLETE};
use super::error::{Error, Result};
use super::history::{History, Need};
use super::instance::Instance;
use super::overlay::{self, Mode, standby_name};
use super::processes::{self, Postmaster};
use super::replay::{END_READERS, RECEIVED, REPLAYED};
use super::session::Session;
use super::source::Source;
use super::{Request, archive, files, in_seconds, own_config, poll, replace, server, slots};

/// The replay pauses until a restart if the primary has more `max_connections` or the like.
const IS_PAUSED: &str = "pg_is_wal_replay_paused()";

pub(super) fn follow(instance: &Instance, request: &Request, passwords: &[String]) -> Result<()> {
    let mut source = Source::connect(instance, request, passwords)?;
    let is_related = check_source(instance, &mut source)?;
    // From now on the WAL of the source counts.
    files::remove(&instance.own.join(RECEIVED))?;
    source.await_detour(instance, request)?;
    let receiver = source.for_receiver(instance, request)?;
    let slot = slots::reserve(instance, &request.node, &mut source.session)?;
    let mode = Mode::Follow { source: &receiver, slot: &slot };
    let need = if is_related && !data::is_vacant(instance) && await_queries(instance, request)? {
        slots::hand_over(instance, &mut source.session)?;
        judge(instance, request, &mut source)?
    } else {
        Need::Copy
    };
    // The sender for an earlier connection still reports what that one had.
    source.session.ask(&format!(
        "SELECT pg_terminate_backend(pid, 1000) FROM pg_stat_replication \
         WHERE application_name = '{}' AND usename = current_user",
        standby_name(&request.node)
    ))?;
    if need == Need::Stream {
        overlay::write(instance, mode)?;
        processes::reload(instance)?;
    } else {
        if need == Need::Copy || !replace::rewind(instance, request, &mut source)? {
            replace::copy(instance, request, &mut source)?;
        }
        own_config::put_back(instance)?;
        server::launch(instance, mode)?;
        if !await_queries(instance, request)? {
            return Err(Error::NotStreaming { said: server::last_complaint(instance) });
        }
        files::remove(&instance.own.join(INCOMPLETE))?;
    }
    let goal = source.position()?;
    await_stream(instance, request, mode, goal)?;
    // The primary may have fewer `max_connections` or the like than the one before.
    let title = processes::title(Postmaster::find(instance).ok_or(Error::Down)?.pid);
    if overlay::has_surplus(&title, &overlay::raised_capacities(instance)?) {
        restart(instance, request, mode)?;
        await_stream(instance, request, mode, goal)?;
    }
    archive::fetch(instance, &mut source.session, goal)?;
    files::remove(&instance.own.join(data::DISABLED))
}

/// Fails if the data here must not be replaced. Returns whether it stems from the same `initdb`.
fn check_source(instance: &Instance, source: &mut Source) -> Result<bool> {
    let (node, theirs, ours) = (source.node.clone(), source.version()?, instance.version()?);
    if theirs != ours {
        return Err(Error::OtherVersion { node, theirs, ours });
    }
    let system = match Control::read(instance) {
        Err(_) if data::is_vacant(instance) => return Ok(false),
        control => control?.system()?,
    };
    let is_related = system == source.system()?;
    if !is_related && !data::is_pristine(instance)? {
        return Err(Error::Unrelated { node, data: instance.data.clone() });
    }
    Ok(is_related)
}

/// Waits while the server recovers. Returns false if it is stuck before it takes queries.
fn await_queries(instance: &Instance, request: &Request) -> Result<bool> {
    let (mut before, mut deadline) = (None, in_seconds(60));
    while !server::await_ready(instance, in_seconds(1))? {
        request.progress("replaying its WAL");
        let title = processes::replay_title(instance)?;
        if title.is_none() || title != before {
            (before, deadline) = (title, in_seconds(60));
        } else if Instant::now() > deadline {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Detaches the standby, lets it replay all that it has, and compares that with the source.
fn judge(instance: &Instance, request: &Request, source: &mut Source) -> Result<Need> {
    const IS_AT_END: &str = "pg_stat_activity WHERE backend_type = 'startup' \
        AND wait_event = 'RecoveryRetrieveRetryInterval' \
        AND current_setting('primary_conninfo') = '' \
        AND NOT EXISTS (SELECT FROM pg_stat_wal_receiver)";
    overlay::write(instance, Mode::Closed)?;
    processes::reload(instance)?;
    let mut session = Session::local(instance)?;
    while !poll(in_seconds(1), || session.has(IS_AT_END))? {
        request.progress("replaying its WAL");
        end_blocking_readers(&mut session)?;
        if session.is(IS_PAUSED)? || !poll(in_seconds(5), || is_detached(&mut session))? {
            session = restart(instance, request, Mode::Closed)?;
        }
    }
    let end = session.value(REPLAYED)?;
    Ok(match History::local(instance)?.need(end, &source.history()?) {
        Need::Stream if source.shares_wal(instance, end)? => {
            source.fetch_forks(instance, end).map(|()| Need::Stream)?
        }
        Need::Rewind(fork) if source.shares_wal(instance, fork)? => Need::Rewind(fork),
        _ => Need::Copy,
    })
}

fn restart(instance: &Instance, request: &Request, mode: Mode<'_>) -> Result<Session> {
    processes::end(instance, [5, 6, 16].map(in_seconds))?;
    server::launch(instance, mode)?;
    await_queries(instance, request)?;
    Session::local(instance)
}

/// Ends the readers if the replay waits for one, and returns whether it did. A standby that is not
/// current must not stay so for their sake.
fn end_blocking_readers(session: &mut Session) -> Result<bool> {
    let is_blocked = session.has(
        "pg_stat_activity WHERE backend_type = 'startup' \
         AND (wait_event_type IN ('Lock', 'BufferPin') OR wait_event LIKE 'RecoveryConflict%')",
    )?;
    Ok(is_blocked && !session.ask(END_READERS)?.is_empty())
}

fn is_detached(session: &mut Session) -> Result<bool> {
    Ok(session.ask("SHOW primary_conninfo")?.is_empty() && !session.has("pg_stat_wal_receiver")?)
}

/// Waits until the standby streams, and has replayed the WAL up to `goal`.
fn await_stream(instance: &Instance, request: &Request, mode: Mode<'_>, goal: u64) -> Result<()> {
    let mut session = Session::local(instance)?;
    let mut replayed: u64 = 0;
    loop {
        let before = replayed;
        let is_done = poll(in_seconds(10), || {
            if session.is(IS_PAUSED)? {
                session = restart(instance, request, mode)?;
            }
            replayed = session.value(REPLAYED)?;
            let left = goal.saturating_sub(replayed);
            request.progress(&format!("catching up, {} MiB left", left.div_ceil(1 << 20)));
            Ok(left == 0 && session.has("pg_stat_wal_receiver WHERE status = 'streaming'")?)
        })?;
        if is_done {
            return Ok(());
        }
        if !end_blocking_readers(&mut session)? && replayed == before {
            return Err(Error::NotStreaming { said: server::last_complaint(instance) });
        }
    }
}
