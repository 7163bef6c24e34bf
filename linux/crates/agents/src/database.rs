//! The built-in agents for replicated data. Each command is a process of its own,
//! `lifesign replica`, and may block.

mod drbd;
mod postgres;
mod redis;
pub mod request;

use core::error::Error;

pub use self::request::Request;
use lifesign_host::config::model::database::{Database, Operation};
use lifesign_host::process::agent::ocf;

/// How a command ends that has not failed.
#[derive(Debug, PartialEq, Eq)]
pub struct Reply {
    /// Its exit status.
    pub code: i32,
    pub text: String,
}

impl Reply {
    const DONE: Self = Self::code(ocf::SUCCESS);

    const fn code(code: i32) -> Self {
        Self { code, text: String::new() }
    }

    const fn text(text: String) -> Self {
        Self { code: ocf::SUCCESS, text }
    }
}

/// Runs one command of an agent.
pub fn run(
    database: Database,
    operation: Operation,
    request: &Request,
) -> Result<Reply, Box<dyn Error>> {
    match database {
        Database::Postgres => Ok(postgres::run(operation, request)?),
        Database::Redis => Ok(redis::run(operation, request)?),
        Database::Drbd => Ok(drbd::run(operation, request)?),
    }
}
