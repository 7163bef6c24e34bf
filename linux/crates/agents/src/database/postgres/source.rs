//! The primary, as a standby sees it.

use std::fs::File;
use std::io::Read;
use std::net::{IpAddr, SocketAddr, TcpStream};
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use sha2::{Digest, Sha256};

use super::access::{self, PASSWORD, PASSWORD_FOR_ONE_LOGIN, ROLE};
use super::config::quoted;
use super::error::{Error, Result, parse};
use super::history::History;
use super::instance::{Instance, output};
use super::overlay::standby_name;
use super::session::{AGENT_NAME, ALONE, Session};
use super::{Request, files, in_seconds, poll};

/// A connection whose other end has gone ends by itself.
const TIMEOUTS: &str = "connect_timeout=10 keepalives_idle=5 keepalives_interval=2 \
    keepalives_count=5 tcp_user_timeout=15000";
/// Keeps a program that has taken the primary's port from asking for the password itself. libpq
/// knows this from version 16 on.
const METHODS: &str = "!password,!md5";
/// With one of these, a server must prove that it knows the password. The first needs libpq 16,
/// and the second TLS.
const PROOFS: [&str; 2] = ["require_auth=scram-sha-256", "channel_binding=require"];

#[derive(Debug)]
pub(super) struct Source {
    pub(super) node: String,
    /// The connection string, without the password.
    pub(super) connection: String,
    password: String,
    pub(super) session: Session,
}

/// A tablespace outside of the data directory.
#[derive(Debug)]
pub(super) struct Tablespace {
    pub(super) oid: u32,
    pub(super) size: u64,
    pub(super) location: PathBuf,
}

impl Source {
    pub(super) fn connect(
        instance: &Instance,
        request: &Request,
        passwords: &[String],
    ) -> Result<Self> {
        let node = request.promoted()?;
        let (ip, port) = (request.address_of(&node)?, instance.port());
        let address = SocketAddr::new(ip, port);
        if let Err(error) = TcpStream::connect_timeout(&address, Duration::from_secs(3)) {
            return Err(Error::Closed { node, address, error });
        }
        let connection = format!("host={ip} port={port} user={ROLE} dbname=postgres {TIMEOUTS}");
        let mut said = String::new();
        for password in passwords.iter().cloned() {
            let psql = || with_password(instance, "psql", &password);
            let mut session = Session::open(psql, &connection, ALONE)?;
            match session.is("pg_is_in_recovery()") {
                Ok(false) => return Ok(Self { node, connection, password, session }),
                Ok(true) => return Err(Error::NotPrimary(node)),
                Err(Error::Tool { said: why, .. }) => said = why,
                Err(error) => return Err(error),
            }
        }
        Err(Error::Refused { node, said })
    }

    /// Returns a program of PostgreSQL that has the password.
    pub(super) fn tool(&self, instance: &Instance, name: &str) -> Command {
        with_password(instance, name, &self.password)
    }

    /// Waits until the primary has opened a detour, if this node needs one. If it opens none, the
    /// refusal of the copy or the stream says why.
    pub(super) fn await_detour(&mut self, instance: &Instance, request: &Request) -> Result<()> {
        let seen: IpAddr = self.session.value("SELECT host(inet_client_addr())")?;
        if request.address_of(&request.node).ok() != Some(seen) {
            request.progress(&format!("waiting until {} admits {seen}", self.node));
            poll(in_seconds(60), || {
                let is_open = self.may_stream(instance, "");
                if !is_open {
                    // Each refusal is a line in the primary's log.
                    self.session.ask("SELECT pg_sleep(0.5)")?;
                }
                Ok(is_open)
            })?;
        }
        Ok(())
    }

    /// Returns whether a WAL receiver with this further option could log in.
    fn may_stream(&self, instance: &Instance, option: &str) -> bool {
        let own = format!("application_name={AGENT_NAME} replication=true {option}");
        let mut psql = self.tool(instance, "psql");
        psql.args(["-Xwc", "IDENTIFY_SYSTEM", "-d", &format!("{} {own}", self.connection)]);
        output("psql", &mut psql).is_ok()
    }

    /// Saves the password for the WAL receiver, and returns its `primary_conninfo`.
    ///
    /// The receiver connects again by itself, to whatever has the primary's port by then. So it
    /// keeps the password only if it can demand a proof.
    pub(super) fn for_receiver(&self, instance: &Instance, request: &Request) -> Result<String> {
        let save = |name| access::save_password(instance, name, &self.password);
        let lasting = save(PASSWORD)?;
        let proof = PROOFS.into_iter().find(|proof| self.may_stream(instance, proof));
        let file = if proof.is_some() { lasting } else { save(PASSWORD_FOR_ONE_LOGIN)? };
        Ok(format!(
            "{} application_name={} passfile={} options=--wal_sender_timeout=10s {}",
            self.connection,
            standby_name(&request.node),
            quoted(&file.to_string_lossy()),
            proof.unwrap_or_default()
        ))
    }

    pub(super) fn version(&mut self) -> Result<u32> {
        Ok(self.session.value::<u32>("SHOW server_version_num")? / 10_000)
    }

    pub(super) fn system(&mut self) -> Result<u64> {
        let signed = self.session.value("SELECT system_identifier FROM pg_control_system()");
        signed.map(i64::cast_unsigned)
    }

    pub(super) fn position(&mut self) -> Result<u64> {
        self.session.value("SELECT pg_current_wal_flush_lsn() - '0/0'")
    }

    pub(super) fn segment_size(&mut self) -> Result<u64> {
        self.session.value("SELECT bytes_per_wal_segment FROM pg_control_init()")
    }

    pub(super) fn history(&mut self) -> Result<History> {
        let timeline: u32 = (self.session).value(
            "SELECT ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::int",
        )?;
        let file = format!("pg_read_binary_file('pg_wal/{timeline:08X}.history')");
        History::parse(timeline, &self.session.ask(&format!("SELECT encode({file}, 'escape')"))?)
    }

    /// Returns whether both still have the segment of WAL before `end`, with the same bytes.
    pub(super) fn shares_wal(&mut self, instance: &Instance, end: u64) -> Result<bool> {
        let size = self.segment_size()?;
        let (name, len) = History::local(instance)?.segment(end, size);
        let mut own = Vec::new();
        let file = File::open(instance.data.join(name));
        if file.and_then(|file| file.take(len).read_to_end(&mut own)).is_err() {
            return Ok(false);
        }
        let (name, _) = self.history()?.segment(end, size);
        let hash = format!("sha256(pg_read_binary_file('{name}', 0, {len}, true))");
        let own = STANDARD.encode(Sha256::digest(own));
        self.session.is(&format!("encode({hash}, 'base64') = '{own}'"))
    }

    /// Fetches the segments that a standby whose WAL reaches to `end` could not stream.
    ///
    /// A WAL sender reads the end of a timeline from the first file of the next. If that timeline
    /// ends in the same segment, a server that archives has renamed the file to `.partial`. The
    /// file of the newest timeline has the same WAL, and the standby prefers it.
    pub(super) fn fetch_forks(&mut self, instance: &Instance, end: u64) -> Result<()> {
        let (history, size, flushed) = (self.history()?, self.segment_size()?, self.position()?);
        for begin in history.segments_with_several_forks(end, size) {
            let (name, _) = history.segment(begin + size, size);
            let path = instance.data.join(&name);
            if !path.exists() {
                let len = flushed.saturating_sub(begin).min(size);
                let read = format!("pg_read_binary_file('{name}', 0, {len}, false)");
                let mut bytes = self.session.bytes(&read)?;
                bytes.resize(size.try_into().unwrap_or_default(), 0);
                files::write(&path, bytes)?;
            }
        }
        Ok(())
    }

    /// Returns the bytes of the tables in its data directory.
    pub(super) fn size(&mut self) -> Result<u64> {
        self.session
            .value("SELECT pg_tablespace_size('pg_default') + pg_tablespace_size('pg_global')")
    }

    pub(super) fn tablespaces(&mut self) -> Result<Vec<Tablespace>> {
        let rows = self.session.ask(
            "SELECT oid, pg_tablespace_size(oid), pg_tablespace_location(oid) FROM pg_tablespace \
             WHERE pg_tablespace_location(oid) LIKE '/%'",
        )?;
        let read = |row: &str| {
            let mut columns = row.splitn(3, '|');
            let mut next = || columns.next().unwrap_or_default();
            Ok(Tablespace { oid: parse(next())?, size: parse(next())?, location: next().into() })
        };
        rows.lines().map(read).collect()
    }
}

fn with_password(instance: &Instance, tool: &str, password: &str) -> Command {
    let mut command = instance.tool(tool);
    command.env("PGPASSWORD", password).env("PGREQUIREAUTH", METHODS);
    command
}
