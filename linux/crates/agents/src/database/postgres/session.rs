//! SQL through one `psql`. Statements go to its input, so `ps` shows none.

use core::str::FromStr;
use std::io::{BufRead, BufReader, Read, Write};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use super::access::PASSWORD;
use super::config::quoted;
use super::error::{At, Error, Result, complaint, parse};
use super::instance::Instance;
use super::processes::Postmaster;
use super::sockets;

/// The `application_name` of our sessions.
pub(super) const AGENT_NAME: &str = "lifesign";
/// With this option, our statements wait for no standby.
pub(super) const ALONE: &str = "-c synchronous_commit=local";
/// Our statements do not depend on the user's defaults.
const OPTIONS: &str = "-c search_path=pg_catalog \
    -c default_transaction_read_only=off -c default_transaction_isolation=read\\ committed \
    -c statement_timeout=0 -c idle_session_timeout=0 -c client_min_messages=error";
/// The line after each answer.
const END: &str = "lifesign-end";

#[derive(Debug)]
pub(super) struct Session {
    psql: Child,
    lines: Receiver<String>,
    /// How long an answer may take.
    pub(super) patience: Duration,
    /// When no answer is waited for any more.
    pub(super) deadline: Option<Instant>,
    /// Connects as a WAL sender, for which `max_connections` does not count, if need be.
    spare: Option<Command>,
}

impl Session {
    /// Connects to this machine's server as its owner.
    pub(super) fn local(instance: &Instance) -> Result<Self> {
        Self::local_with(instance, ALONE)
    }

    /// Does the same for statements that write nothing, and see the server's `synchronous_commit`.
    pub(super) fn reading(instance: &Instance) -> Result<Self> {
        Self::local_with(instance, "")
    }

    fn local_with(instance: &Instance, options: &str) -> Result<Self> {
        let postmaster = Postmaster::find(instance).ok_or(Error::Down)?;
        // One that somebody has started with another group does not show its sockets.
        if postmaster.is_managed(instance) {
            sockets::check_local(&postmaster)?;
        }
        let (host, owner) = (quoted(&postmaster.host), quoted(&instance.owner_name()));
        let connection =
            format!("host={host} port={} dbname=postgres requirepeer={owner}", postmaster.port);
        Self::open(
            || instance.tool("psql"),
            &connection,
            &format!("-c log_statement=none {options}"),
        )
    }

    /// Connects to the primary from which the server of the session `own` streams, if it does.
    pub(super) fn to_primary(
        instance: &Instance,
        own: &mut Self,
        deadline: Instant,
    ) -> Result<Option<Self>> {
        let source = own.ask(
            "SELECT current_setting('primary_conninfo') FROM pg_stat_wal_receiver \
             WHERE status = 'streaming'",
        )?;
        if source.is_empty() {
            return Ok(None);
        }
        let psql = || {
            let mut psql = instance.tool("psql");
            psql.env_remove("PGPASSWORD");
            psql
        };
        // The stream shows who has the port. TLS may have been switched off since it began.
        let source = source.replace("channel_binding=require", "");
        let passfile = quoted(&instance.own.join(PASSWORD).to_string_lossy());
        let mut session = Self::open(psql, &format!("{source} passfile={passfile}"), ALONE)?;
        session.deadline = Some(deadline);
        Ok(Some(session))
    }

    /// Starts `psql`. A failure to connect is that of the first statement.
    pub(super) fn open(
        psql: impl Fn() -> Command,
        connection: &str,
        options: &str,
    ) -> Result<Self> {
        let options = quoted(&format!("{OPTIONS} {options}"));
        let [first, spare] = ["off", "database"].map(|replication| {
            let mut psql = psql();
            psql.args(["-XAtqw", "-v", "ON_ERROR_STOP=1", "-v", "VERBOSITY=terse", "-d"]);
            psql.arg(format!(
                "{connection} application_name={AGENT_NAME} options={options} \
                 replication={replication}"
            ));
            psql
        });
        let mut session = Self::start(first)?;
        session.spare = Some(spare);
        Ok(session)
    }

    fn start(mut psql: Command) -> Result<Self> {
        psql.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut psql = psql.spawn().at(psql.get_program())?;
        let output = BufReader::new(psql.stdout.take().ok_or(Error::Silent)?);
        let (sender, lines) = mpsc::channel();
        thread::spawn(move || {
            let mut lines = output.split(b'\n').map_while(|line| line.ok());
            lines.try_for_each(|line| sender.send(String::from_utf8_lossy(&line).into_owned()))
        });
        Ok(Self { psql, lines, patience: Duration::from_secs(30), deadline: None, spare: None })
    }

    /// Sends statements, and does not wait for them.
    pub(super) fn send(&mut self, sql: &str) {
        if let Some(input) = &mut self.psql.stdin {
            let _ended = input.write_all(format!("{sql};\n\\echo {END}\n").as_bytes());
        }
    }

    /// Returns the rows that statements yield, one in a line.
    pub(super) fn ask(&mut self, sql: &str) -> Result<String> {
        const NO_CONNECTION: i32 = 2;
        let (answer, spare) = (self.exchange(sql), self.spare.take());
        if let (Err(Error::Tool { .. }), Some(spare)) = (&answer, spare)
            && self.psql.wait().is_ok_and(|status| status.code() == Some(NO_CONNECTION))
        {
            let limits = (self.patience, self.deadline);
            *self = Self::start(spare)?;
            (self.patience, self.deadline) = limits;
            return self.exchange(sql).or(answer);
        }
        answer
    }

    fn exchange(&mut self, sql: &str) -> Result<String> {
        self.send(sql);
        let mut rows = Vec::new();
        loop {
            let left = self.deadline.map(|it| it.saturating_duration_since(Instant::now()));
            match self.lines.recv_timeout(left.unwrap_or(self.patience)) {
                Ok(line) if line == END => return Ok(rows.join("\n")),
                Ok(line) => rows.push(line),
                Err(RecvTimeoutError::Timeout) => return Err(Error::Silent),
                Err(RecvTimeoutError::Disconnected) => break,
            }
        }
        let mut said = Vec::new();
        let _nothing = self.psql.stderr.as_mut().map(|errors| errors.read_to_end(&mut said));
        Err(Error::Tool { name: "psql", said: complaint(&String::from_utf8_lossy(&said)) })
    }

    pub(super) fn value<T: FromStr>(&mut self, sql: &str) -> Result<T> {
        parse(&self.ask(sql)?)
    }

    /// Returns the value of an expression of the type `bytea`.
    pub(super) fn bytes(&mut self, expression: &str) -> Result<Vec<u8>> {
        let text = self.ask(&format!("SELECT encode({expression}, 'base64')"))?.replace('\n', "");
        STANDARD.decode(text).map_err(|error| Error::Unexpected { said: error.to_string() })
    }

    /// Returns whether a condition is true.
    pub(super) fn is(&mut self, condition: &str) -> Result<bool> {
        self.value(&format!("SELECT (({condition}) IS TRUE)::text"))
    }

    /// Returns whether there is a row in `what`, a table with its WHERE.
    pub(super) fn has(&mut self, what: &str) -> Result<bool> {
        self.is(&format!("EXISTS (SELECT FROM {what})"))
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        // The server logs a client that leaves without a word.
        drop(self.psql.stdin.take());
        let _ended = self.lines.recv_timeout(Duration::from_millis(20));
        let _ended = self.psql.kill().and_then(|()| self.psql.wait());
    }
}
