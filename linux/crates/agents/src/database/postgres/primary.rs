//! `promote`, `wait_for` and `caught_up`.

use std::time::Instant;

use super::data::{self, Control};
use super::error::{Error, Result};
use super::instance::Instance;
use super::overlay::{self, Mode, PROMOTED};
use super::processes::{self, Postmaster};
use super::replay::{self, END_READERS, RECEIVED, REPLAYED};
use super::senders::Senders;
use super::server::{self, WAITING};
use super::session::Session;
use super::{
    Reply, Request, access, archive, files, in_seconds, ocf, poll, poll_while_advancing, readback,
    slots, sockets,
};

/// A transaction that writes WAL, and leaves nothing.
const WRITE: &str = "SELECT lo_unlink(lo_create(0))";

fn check_managed(instance: &Instance) -> Result<Postmaster> {
    if data::is_vacant(instance) {
        return Err(Error::Vacant(instance.data.clone()));
    }
    let postmaster = Postmaster::find(instance).ok_or(Error::Down)?;
    if postmaster.is_managed(instance) { Ok(postmaster) } else { Err(Error::Foreign) }
}

/// The timeout counts from the last progress of the replay.
pub(super) fn promote(instance: &Instance, request: &Request) -> Result<()> {
    let postmaster = check_managed(instance)?;
    readback::check_arguments(instance, &postmaster)?;
    sockets::check_port(instance)?;
    let patience = request.deadline(95).saturating_duration_since(Instant::now());
    // A server that takes no queries has completed no `follow` since its start. It has no recovery
    // target, so the promotion replays all that is on its disk.
    if server::await_ready(instance, request.deadline(10))? || instance.own.join(RECEIVED).exists()
    {
        replay::await_end(instance, patience)?;
    }
    let is_first_try = files::write(&instance.own.join(PROMOTED), "")?;
    if !Control::read(instance)?.is_primary() {
        if is_first_try {
            archive::skip_timelines(instance, Instant::now() + patience)?;
        }
        instance.run("pg_ctl", &["promote", "--no-wait"])?;
    }
    replay::await_queries(instance, patience)?;
    let (mut session, for_readers) = (Session::local(instance)?, in_seconds(1));
    let is_promoted = poll_while_advancing(patience, || {
        if Instant::now() > for_readers {
            session.ask(END_READERS)?;
        }
        let replayed = session.ask(&format!("{REPLAYED} WHERE pg_is_in_recovery()"))?;
        Ok(Some(replayed).filter(|it| !it.is_empty()))
    })?;
    if !is_promoted {
        return Err(Error::Recovering);
    }
    server::keep_standby(instance)?;
    files::remove(&instance.own.join(data::DISABLED))?;
    archive::take_over(instance, &mut session)?;
    // With less room than its prepared transactions need, it would not start.
    if overlay::has_surplus(&processes::title(postmaster.pid), &[])
        && !session.has("pg_prepared_xacts")?
    {
        drop(session);
        server::restart_as_primary(instance, patience)?;
    }
    Ok(())
}

/// Has the primary write its dirty buffers, here or on another node, so that it shuts down quickly.
pub(super) fn checkpoint(instance: &Instance, request: &Request) -> Result<()> {
    let (mut own, deadline) = (Session::local(instance)?, request.deadline(95));
    own.deadline = Some(deadline);
    let mut primary = Session::to_primary(instance, &mut own, deadline)?.unwrap_or(own);
    // The second one writes what has become dirty during the first.
    primary.ask("CHECKPOINT; CHECKPOINT").map(drop)
}

pub(super) fn wait_for(
    instance: &Instance,
    request: &Request,
    passwords: Result<Vec<String>>,
) -> Result<Reply> {
    check_managed(instance)?;
    let (nodes, deadline) = (request.replicas()?, request.deadline(90));
    let (mode, note) = (Mode::WaitFor(&nodes), instance.own.join(WAITING));
    if !instance.own.join(PROMOTED).exists() {
        // It has been closed since its start, so what has not reloaded yet acknowledges nothing.
        overlay::write(instance, mode)?;
        return processes::reload(instance).map(|()| Reply::DONE);
    }
    // Without a readable note every node counts as new, which is the strict way, and the note is
    // written anew. An error here would leave commits waiting for a dead replica.
    let before = files::text(&note).unwrap_or_default();
    let before: Vec<String> = before.split_whitespace().map(str::to_owned).collect();
    // Waiting writers may have taken every connection, so they are released without one.
    let is_fewer = nodes.iter().all(|node| before.contains(node));
    if is_fewer {
        files::write(&note, nodes.join(" "))?;
        if overlay::write(instance, mode)? {
            processes::reload(instance)?;
        }
    }
    let mut session = Session::local(instance)?;
    if nodes != before || !has_read(&mut session, mode)? {
        files::remove(&note)?;
        // With the same nodes as before, somebody else has changed the setting.
        let is_stricter = !is_fewer || nodes == before && !nodes.is_empty();
        let closed = if is_stricter { close(instance, &mut session, request) } else { Ok(()) };
        open(instance, &mut session, &nodes, deadline)?;
        closed?;
        files::write(&note, nodes.join(" "))?;
    }
    // A primary can serve without this, and `follow` fails on those that it keeps out.
    let admitted = passwords.and_then(|it| access::admit(instance, request, &mut session, &it));
    let admitted = admitted.and_then(|()| slots::release(instance, &mut session, &nodes));
    Ok(admitted.map_or_else(|error| Reply::text(error.to_string()), |()| Reply::DONE))
}

fn has_read(session: &mut Session, mode: Mode<'_>) -> Result<bool> {
    Ok(session.ask("SHOW synchronous_standby_names")? == mode.standby_names())
}

/// Lets no commit be acknowledged, and sees that this is so.
///
/// A reload takes effect process by process. Commits do not wait until the checkpointer has read
/// it, which no view shows, and each WAL sender releases them by the list that it has read. From
/// here on a process that is late errs on the safe side.
fn close(instance: &Instance, session: &mut Session, request: &Request) -> Result<()> {
    let mut probe = Session::local(instance)?;
    let pid: u32 = probe.value("SET synchronous_commit = on; SELECT pg_backend_pid()")?;
    overlay::write(instance, Mode::Closed)?;
    processes::reload(instance)?;
    let row = format!("pg_stat_activity WHERE pid = {pid}");
    let is_closed = poll(in_seconds(5).min(request.deadline(70)), || {
        if session.has(&format!("{row} AND state = 'idle'"))? {
            probe.send(WRITE);
        }
        Ok(has_read(session, Mode::Closed)?
            && !session.has("pg_stat_replication WHERE sync_priority > 0")?
            && session.has(&format!("{row} AND wait_event = 'SyncRep'"))?)
    })?;
    if is_closed { Ok(()) } else { Err(Error::NotInForce) }
}

/// Lets the commits be acknowledged that `nodes` have.
fn open(instance: &Instance, session: &mut Session, nodes: &[String], end: Instant) -> Result<()> {
    let mode = Mode::WaitFor(nodes);
    overlay::write(instance, mode)?;
    processes::reload(instance)?;
    if !poll(end, || has_read(session, mode))? {
        return Err(Error::NotInForce);
    }
    // A WAL sender releases commits only when its standby answers.
    if !nodes.is_empty() {
        session.ask(WRITE)?;
    }
    Ok(())
}

pub(super) fn caught_up(instance: &Instance, request: &Request) -> Result<Reply> {
    let mut session = Session::local(instance)?;
    let node = request.replicas()?.concat();
    let Some(pid) = Senders::ask(&mut session)?.of(&node, &instance.own, &request.servers()?)?
    else {
        return Ok(Reply { code: ocf::NOT_RUNNING, text: format!("{node} is not connected") });
    };
    let goal: u64 = session.value("SELECT pg_current_wal_flush_lsn() - '0/0'")?;
    let sender = format!("pg_stat_replication WHERE pid = {pid}");
    let flushed = format!("{sender} AND state = 'streaming' AND flush_lsn - '0/0' >= {goal}");
    let has_all = poll(in_seconds(1).min(request.deadline(80)), || session.has(&flushed))?;
    let replayed = format!("SELECT coalesce(max(replay_lsn - '0/0'), 0) FROM {sender}");
    Ok(Reply::positions(has_all, goal, session.value(&replayed)?))
}
