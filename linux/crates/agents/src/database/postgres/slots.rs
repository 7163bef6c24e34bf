//! Replication slots: those of the standbys, and what becomes of the users' in a move.
//!
//! A standby has a permanent slot on its primary only where PostgreSQL needs that to synchronise
//! logical slots. Slot names have only small letters, digits and `_`, so they need no quoting.

use std::path::Path;

use super::access::SNAPSHOT;
use super::error::Result;
use super::files;
use super::instance::{Instance, STANDBY_PREFIX};
use super::overlay::standby_name;
use super::session::Session;
use super::warning::Warning;

/// A file of ours: the slots here were made on a primary.
pub(super) const OF_PRIMARY: &str = "slots-of-primary";
/// A file of ours with the slots that the new primary lacked.
const LOST: &str = "lost-slots";
/// A file of ours with the users' physical slots on the primary that this standby follows.
const PHYSICAL: &str = "physical-slots";
/// The slots, with a column that PostgreSQL has only from 17 on.
const SLOTS: &str = "(SELECT *, to_jsonb(s) @> '{\"synced\": true}' AS is_synced \
    FROM pg_replication_slots s) AS slots";

fn names(session: &mut Session, condition: &str) -> Result<Vec<String>> {
    let query = format!("SELECT slot_name FROM {SLOTS} WHERE NOT temporary AND {condition}");
    Ok(session.ask(&query)?.lines().map(str::to_owned).collect())
}

fn create(primary: &mut Session, name: &str) -> Result<()> {
    let call = format!("pg_create_physical_replication_slot('{name}', true)");
    let slot = format!("SELECT FROM pg_replication_slots WHERE slot_name = '{name}'");
    primary.ask(&format!("SELECT {call} WHERE NOT EXISTS ({slot})")).map(drop)
}

/// Makes the `physical` slots of a former primary anew, as far as one stays free for a standby, and
/// notes which slots the `primary` lacks then. A new `logical` one would hide that its consumer
/// misses changes.
fn carry_over(
    instance: &Instance,
    primary: &mut Session,
    physical: &[String],
    logical: &[String],
) -> Result<()> {
    let spare = "current_setting('max_replication_slots')::int - count(*)";
    for name in physical {
        if primary.is(&format!("SELECT {spare} > 1 FROM pg_replication_slots"))? {
            create(primary, name)?;
        }
    }
    let (note, theirs) = (instance.own.join(LOST), names(primary, "true")?);
    let mut lost = [physical, logical, &noted(&note)?.unwrap_or_default()].concat();
    lost.retain(|name| !theirs.contains(name));
    if lost.is_empty() { Ok(()) } else { files::write(&note, lost.join("\n")).map(drop) }
}

fn noted(note: &Path) -> Result<Option<Vec<String>>> {
    Ok(files::text_if_any(note)?.map(|text| text.lines().map(str::to_owned).collect()))
}

fn drop_inactive(session: &mut Session, condition: &str) -> Result<()> {
    let call = "pg_drop_replication_slot(slot_name)";
    session.ask(&format!("SELECT {call} FROM {SLOTS} WHERE NOT active AND {condition}")).map(drop)
}

/// Has the primary keep its WAL for as long as this session lasts, if it has slots to spare: a copy
/// and the stream need one each. Returns the permanent slot of this standby, if it needs one.
pub(super) fn reserve(instance: &Instance, node: &str, primary: &mut Session) -> Result<String> {
    primary.ask(&format!(
        "SELECT pg_create_physical_replication_slot('{STANDBY_PREFIX}_' || pg_backend_pid(), \
         true, true) WHERE (SELECT count(*) + 3 FROM pg_replication_slots) \
         <= current_setting('max_replication_slots')::int"
    ))?;
    if !instance.syncs_slots() {
        return Ok(String::new());
    }
    let name = standby_name(node);
    create(primary, &name).map(|()| name)
}

/// On a primary: drops the slots of standbys that are neither `current`, connected nor about to be.
pub(super) fn release(
    instance: &Instance,
    session: &mut Session,
    current: &[String],
) -> Result<()> {
    let kept: Vec<String> = current.iter().map(|node| standby_name(node)).collect();
    let is_following = format!(
        "EXISTS (SELECT FROM pg_replication_slots \
         WHERE temporary AND starts_with(slot_name, '{STANDBY_PREFIX}'))"
    );
    let others = instance.standby_slots().into_iter().filter(|name| !kept.contains(name));
    for name in others {
        drop_inactive(session, &format!("slot_name = '{name}' AND NOT {is_following}"))?;
    }
    Ok(())
}

/// On a former primary: carries its slots over, and drops those that no consumer can reach any
/// more. The `primary` has not noted the newest.
pub(super) fn hand_over(instance: &Instance, primary: &mut Session) -> Result<()> {
    let marker = instance.own.join(OF_PRIMARY);
    if !marker.exists() {
        return Ok(());
    }
    let mut own = Session::local(instance)?;
    let users = format!("NOT active AND NOT starts_with(slot_name, '{STANDBY_PREFIX}')");
    let mut of_type = |kind| names(&mut own, &format!("slot_type = '{kind}' AND {users}"));
    carry_over(instance, primary, &of_type("physical")?, &of_type("logical")?)?;
    drop_inactive(&mut own, "NOT is_synced")?;
    files::remove(&marker)
}

/// On a standby: notes the users' physical slots, since the `primary` may never hand them over.
pub(super) fn note_physical(instance: &Instance, primary: &mut Session) -> Result<()> {
    let users =
        format!("slot_type = 'physical' AND NOT starts_with(slot_name, '{STANDBY_PREFIX}')");
    files::write(&instance.own.join(PHYSICAL), names(primary, &users)?.join("\n")).map(drop)
}

/// On a primary: makes the slots that it has noted as a standby, once.
pub(super) fn inherit_physical(instance: &Instance, session: &mut Session) -> Result<()> {
    let note = instance.own.join(PHYSICAL);
    let Some(physical) = noted(&note)? else { return Ok(()) };
    carry_over(instance, session, &physical, &[])?;
    files::remove(&note)
}

/// Returns a slot of the former primary that the `primary` still lacks.
pub(super) fn lost(instance: &Instance, primary: &mut Session) -> Result<Option<Warning>> {
    let note = instance.own.join(LOST);
    let Some(lost) = noted(&note)? else { return Ok(None) };
    let theirs = names(primary, "true")?;
    match lost.into_iter().find(|name| !theirs.contains(name)) {
        Some(name) => Ok(Some(Warning::SlotLost { name, note })),
        None => files::remove(&note).map(|()| None),
    }
}

/// On a standby: returns a logical slot that a failover would lose, or a slot that fills the disk.
pub(super) fn compare(own: &mut Session, primary: &mut Session) -> Result<Option<Warning>> {
    const IS_VALID: &str = "slot_type = 'logical' AND wal_status <> 'lost' \
        AND to_jsonb(slots) ->> 'invalidation_reason' IS NULL";
    const IS_ABANDONED: &str = "NOT active AND NOT is_synced \
        AND pg_last_wal_replay_lsn() - restart_lsn \
        > pg_size_bytes(current_setting('max_wal_size')) \
        + pg_size_bytes(current_setting('wal_keep_size'))";
    if let Some(name) = names(own, IS_ABANDONED)?.pop() {
        return Ok(Some(Warning::SlotAbandoned(name)));
    }
    let synced = names(own, &format!("is_synced AND {IS_VALID}"))?;
    let Some(name) = names(primary, IS_VALID)?.into_iter().find(|it| !synced.contains(it)) else {
        return Ok(None);
    };
    let can_sync = own.is("current_setting('server_version_num')::int >= 170000")?;
    // A first copy becomes valid with the next list of running transactions, which an idle primary
    // may not write for long.
    if own.has(&format!("{SLOTS} WHERE is_synced AND temporary"))? {
        primary.ask(&format!("SELECT {SNAPSHOT}"))?;
    }
    Ok(Some(Warning::SlotUnsynced { name, can_sync }))
}
