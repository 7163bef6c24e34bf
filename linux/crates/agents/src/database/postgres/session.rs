//! SQL through one `psql`. Statements go to its input, so `ps` shows none.

use core::str::FromStr;
use std::io::{BufRead, BufReader, Read, Write};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use super::error::{At, Error, Result, complaint, parse};
use super::instance::Instance;
use super::processes::Postmaster;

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
        let Postmaster { host, port, .. } = Postmaster::find(instance).ok_or(Error::Down)?;
        let mut psql = instance.tool("psql");
        psql.args(["-h", &host, "-p", &port, "-d", "postgres"]);
        Self::open(psql, &format!("-c log_statement=none {options}"))
    }

    /// Starts `psql`. A failure to connect is that of the first statement.
    pub(super) fn open(mut psql: Command, options: &str) -> Result<Self> {
        psql.args(["-XAtqw", "-v", "ON_ERROR_STOP=1", "-v", "VERBOSITY=terse"]);
        psql.env("PGOPTIONS", format!("{OPTIONS} {options}")).env("PGAPPNAME", "lifesign");
        psql.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut psql = psql.spawn().at(psql.get_program())?;
        let output = BufReader::new(psql.stdout.take().ok_or(Error::Silent)?);
        let (sender, lines) = mpsc::channel();
        thread::spawn(move || {
            let mut lines = output.split(b'\n').map_while(|line| line.ok());
            lines.try_for_each(|line| sender.send(String::from_utf8_lossy(&line).into_owned()))
        });
        Ok(Self { psql, lines, patience: Duration::from_secs(30) })
    }

    /// Sends statements, and does not wait for them.
    pub(super) fn send(&mut self, sql: &str) {
        if let Some(input) = &mut self.psql.stdin {
            let _ended = input.write_all(format!("{sql};\n\\echo {END}\n").as_bytes());
        }
    }

    /// Returns the rows that statements yield, one in a line.
    pub(super) fn ask(&mut self, sql: &str) -> Result<String> {
        self.send(sql);
        let mut rows = Vec::new();
        loop {
            match self.lines.recv_timeout(self.patience) {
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
