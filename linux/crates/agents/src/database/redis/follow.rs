//! Attaching a replica to the primary.

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use std::{fs, io, thread};

use super::client::{Info, replica_user};
use super::{Client, Config, Error, Request, State, settings};

const POLL: Duration = Duration::from_millis(100);
/// How long the primary may be silent, or not list the replica.
const PATIENCE: Duration = Duration::from_secs(10);
/// How long the replica may be silent: it is while it drops its keys.
const LOCAL_PATIENCE: Duration = Duration::from_secs(120);
/// How many snapshots that were set aside are kept.
const KEPT: usize = 3;

pub(super) fn follow(config: &Config, request: &Request) -> Result<(), Error> {
    let host = request.address_of(&request.promoted()?)?;
    let mut replica = Client::local(config, Instant::now() + LOCAL_PATIENCE)?;
    settings::configure(config, &mut replica)?;
    let mut primary = connect(host, config)?;
    while replica.info()?.is("loading") {
        request.progress("loading");
        thread::sleep(POLL);
    }
    replica.detach()?;
    let (own, theirs) = (State::ask(&mut replica)?, State::ask(&mut primary)?);
    let folder = PathBuf::from(replica.get("dir")?);
    check_versions([&own.info, &theirs.info])?;
    if theirs.info.text("role") != "master" {
        return Err(Error::NoPrimary(host));
    }
    if own.info.has_keys() && !own.is_part_of(&theirs) {
        if !own.is_related(&theirs) {
            return Err(Error::Unrelated(host, folder));
        }
        request.progress("setting its data aside");
        set_aside(&mut replica, &own, &folder)?;
    }
    attach([&mut replica, &mut primary], (host, config.port), request)?;
    let copied = await_copy([&mut replica, &mut primary], &theirs, config, request);
    if copied.as_ref().is_ok_and(|is_complete| *is_complete) {
        return Ok(());
    }
    replica.detach()?;
    copied.and(Err(Error::NotCopied(folder)))
}

/// A primary at `maxclients` makes room for a moment in each of its monitors.
fn connect(primary: IpAddr, config: &Config) -> Result<Client, Error> {
    let end = Instant::now() + PATIENCE;
    loop {
        match Client::open(primary, config, PATIENCE) {
            Err(error) if error.is_maxclients() && Instant::now() < end => thread::sleep(POLL),
            outcome => return outcome,
        }
    }
}

/// An older replica would drop its keys, and then be unable to read the copy.
fn check_versions(replica_and_primary: [&Info; 2]) -> Result<(), Error> {
    let versions @ [here, there] = replica_and_primary.map(Info::version);
    if here[0] != there[0] || here < there { Err(Error::Versions(versions)) } else { Ok(()) }
}

/// The replica logs in as a user that only this run of the primary has. So it never copies by
/// itself from one that was restarted and has lost data.
fn attach(
    [replica, primary]: [&mut Client; 2],
    (host, port): (IpAddr, u16),
    request: &Request,
) -> Result<(), Error> {
    let user = replica_user(&request.node);
    let password = replica.call(&["ACL", "GENPASS"])?.concat();
    let rules = ["reset", "on", &format!(">{password}"), "+psync", "+replconf", "+ping"];
    // This also closes an earlier connection, whose offset would be taken for that of the new one.
    primary.call(&["ACL", "DELUSER", &user])?;
    primary.call(&[&["ACL", "SETUSER", &user], &rules[..]].concat())?;
    replica.set("masteruser", &user)?;
    replica.set("masterauth", &password)?;
    replica.set("replica-announce-ip", &request.address_of(&request.node)?.to_string())?;
    replica.set("replica-announce-port", &port.to_string())?;
    replica.call(&["REPLICAOF", &host.to_string(), &port.to_string()]).map(drop)
}

/// Returns whether the replica has got its copy. Redis itself would try for ever.
fn await_copy(
    [replica, primary]: [&mut Client; 2],
    before: &State,
    config: &Config,
    request: &Request,
) -> Result<bool, Error> {
    let address = request.address_of(&request.node)?;
    let too_many = before.info.number("sync_full") + request.servers()?.len() as u64;
    let mut seen = Instant::now();
    loop {
        let (own, theirs) = (replica.info()?, primary.info()?);
        if own.text("master_link_status") == "up" {
            // Until the append-only file is rewritten, a restart would bring the old data back.
            if !own.is("aof_rewrite_in_progress") {
                return Ok(!own.is("aof_enabled") || own.text("aof_last_bgrewrite_status") == "ok");
            }
        } else if own.is("loading") {
            request.progress(&format!("loading, {} %", own.text("loading_loaded_perc")));
            seen = Instant::now();
        } else if theirs.number("sync_full") >= too_many || seen.elapsed() > PATIENCE {
            return Ok(false);
        } else if theirs.replicas(address, config).next().is_some() {
            request
                .progress(&format!("copying, {} MiB", own.number("master_sync_read_bytes") >> 20));
            seen = Instant::now();
        }
        thread::sleep(POLL);
    }
}

/// Keeps a snapshot under a name that is the same when this is tried again.
fn set_aside(replica: &mut Client, state: &State, folder: &Path) -> Result<(), Error> {
    let snapshot = replica.get("dbfilename")?;
    let start = format!("{snapshot}.aside-");
    let path = folder.join(format!("{start}{:.8}-{}", state.history(), state.offset()));
    if path.exists() {
        return Ok(());
    }
    await_saved(replica)?;
    replica.call(&["BGSAVE"])?;
    if !await_saved(replica)? {
        return Err(Error::NotSaved(folder.to_owned()));
    }
    // Redis replaces a snapshot by renaming, so a link keeps it.
    fs::hard_link(folder.join(snapshot), &path)
        .and_then(|()| prune(folder, &start, &path))
        .map_err(Error::file(&path))
}

/// Waits until Redis writes no file, and returns whether its last snapshot has succeeded.
fn await_saved(replica: &mut Client) -> Result<bool, Error> {
    loop {
        let info = replica.info()?;
        if !info.is("rdb_bgsave_in_progress") && !info.is("aof_rewrite_in_progress") {
            return Ok(info.text("rdb_last_bgsave_status") == "ok");
        }
        thread::sleep(POLL);
    }
}

fn prune(folder: &Path, start: &str, newest: &Path) -> io::Result<()> {
    let mut older = Vec::new();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        if entry.file_name().to_string_lossy().starts_with(start) && entry.path() != newest {
            older.push((entry.metadata()?.modified()?, entry.path()));
        }
    }
    older.sort();
    older.iter().rev().skip(KEPT - 1).try_for_each(|(_, path)| fs::remove_file(path))?;
    fs::File::open(folder)?.sync_all()
}

#[cfg(test)]
mod tests {
    use lifesign_test_runner::files::Folder;

    use super::*;

    #[test]
    fn a_replica_may_only_be_of_a_later_minor_version() {
        let info = |version| Info(format!("# Server\r\nredis_version:{version}\r\n"));
        let follows = |version| check_versions([&info(version), &info("7.2.4")]).is_ok();
        assert_eq!(["7.0.15", "7.2.1", "7.10.0", "8.0.2"].map(follows), [false, true, true, false]);
    }

    #[test]
    fn only_the_oldest_snapshots_that_were_set_aside_are_deleted() {
        let folder = Folder::new("aside");
        let paths = ["a", "a-0", "a-1", "a-2", "a-3"].map(|name| folder.path.join(name));
        paths.iter().for_each(|path| fs::write(path, "").unwrap());
        prune(&folder.path, "a-", &paths[1]).unwrap();
        assert_eq!(paths.map(|path| path.exists()), [true, true, false, true, true]);
    }
}
