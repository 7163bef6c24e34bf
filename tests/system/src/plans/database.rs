//! The database of a plan: its writers and readers, and the audit of what was acknowledged.

use std::ops::{Deref, DerefMut};

use super::files;
use super::scenery::{GROUPS, address_of};
use super::shape::{Database, Shape};
use super::stage::{Outcome, Stage};
use crate::postgres::{self, Site, archive};
use crate::redis;
use crate::trial::Trial;

const REPORT: &str = "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM rows";
/// What a failover of Redis may lose, in microseconds: its `lag_limit` and 2 s.
const REDIS_LOSS_US: u64 = 7_000_000;

/// A trial, and what its database adds to that.
#[derive(Debug)]
pub(super) enum Servers {
    Plain(Trial),
    Postgres(Site),
    Redis { trial: Trial, writer: Option<redis::Writer> },
}

impl Servers {
    /// Builds the machines, and installs the database.
    pub(super) fn build(program: &str, shape: Shape) -> Self {
        let setup = files::setup(shape);
        if shape.has_postgres() {
            let mut site = Site::with_setup(program, setup, GROUPS.len());
            site.install();
            site.archive_by(archive::CAREFUL);
            return Self::Postgres(site);
        }
        let mut trial = Trial::build(program, setup);
        if shape.database.is_none() {
            return Self::Plain(trial);
        }
        shape.nodes().iter().for_each(|name| redis::install(&mut trial, name, ""));
        Self::Redis { trial, writer: None }
    }
}

impl Deref for Servers {
    type Target = Trial;

    fn deref(&self) -> &Trial {
        match self {
            Self::Plain(trial) | Self::Redis { trial, .. } => trial,
            Self::Postgres(site) => &site.trial,
        }
    }
}

impl DerefMut for Servers {
    fn deref_mut(&mut self) -> &mut Trial {
        match self {
            Self::Plain(trial) | Self::Redis { trial, .. } => trial,
            Self::Postgres(site) => &mut site.trial,
        }
    }
}

/// Returns the groups of a database, at the addresses that follow those of the other groups.
pub(super) fn groups(database: Database) -> String {
    let address = |group| address_of(GROUPS.len() + group).to_string();
    let with_guard = |guard| {
        let text = postgres::printed("Readers", "toml");
        let text = text.replace("10.77.0.110", &address(0)).replace("10.77.0.111", &address(1));
        text.replace("name = \"db\"", &format!("name = \"db\"\nguard = \"{guard}\""))
    };
    let text = match database {
        Database::Postgres => with_guard("stop"),
        Database::UnguardedPostgres => with_guard("address"),
        Database::Redis => {
            redis::group().replace("10.77.0.120", &address(0)).replace("cache", "db")
        }
    };
    // By default a failure is an alert for ten minutes, and a group gives up after a few.
    text.replace("[[group]]", "[[group]]\nmoves = 1000\nfailure_window = \"10s\"")
}

impl Stage {
    /// Starts the writers. Those of PostgreSQL also write to each server's own address.
    pub(super) fn begin_writing(&mut self) {
        match &mut self.trial {
            Servers::Plain(_) => {}
            Servers::Postgres(site) => {
                let primary = site.begin_writing();
                site.back_up(primary);
                site.nodes.clone().iter().for_each(|node| site.write_to(&site.address(node)));
            }
            Servers::Redis { trial, writer } => {
                *writer = Some(redis::Writer::start(trial, address_of(GROUPS.len())));
            }
        }
    }

    /// Drops what the other servers' databases send to `name`, or lets it pass again.
    pub(super) fn block_database(&mut self, name: &str, is_blocked: bool) {
        let mut rules = "add table ip lag ; flush table ip lag".to_owned();
        if is_blocked {
            rules += " ; add chain ip lag in { type filter hook input priority 0 ; }";
            rules += " ; add rule ip lag in ip saddr 10.77.0.1-10.77.0.3 ip protocol tcp drop";
        }
        self.trial.run_on(name, &format!("nft {rules}"));
    }

    pub(super) fn overload(&mut self, name: &str) {
        let Servers::Postgres(site) = &mut self.trial else { return };
        let mut readers = site.use_up_connections(name);
        readers.iter_mut().take(3).for_each(|reader| _ = reader.ask(REPORT));
        self.readers.extend(readers);
    }

    pub(super) fn begin_report(&mut self) {
        let Servers::Postgres(site) = &mut self.trial else { return };
        let mut reader = site.connect_to(&site.readers_address());
        reader.iter_mut().for_each(|reader| _ = reader.ask(REPORT));
        self.readers.extend(reader);
    }

    /// Demands that rows are written, and that no more are lost than the manual allows.
    pub(super) fn audit_data(&mut self) -> Outcome {
        match &mut self.trial {
            Servers::Plain(_) | Servers::Redis { writer: None, .. } => {}
            Servers::Postgres(site) => {
                site.audit();
                site.await_readers(true);
            }
            Servers::Redis { trial, writer: Some(writer) } => {
                let lost_us = writer.longest_loss_us(trial);
                if lost_us > REDIS_LOSS_US {
                    return Err(format!("Redis has lost the writes of {lost_us} us"));
                }
            }
        }
        Ok(())
    }

    /// Demands that the backup from the beginning and the archive have every row of PostgreSQL.
    pub(super) fn audit_archive(&mut self) {
        let Servers::Postgres(site) = &mut self.trial else { return };
        let primary = site.trial.holder(GROUPS.len()).expect("a primary");
        site.audit_archive(&primary);
    }
}
