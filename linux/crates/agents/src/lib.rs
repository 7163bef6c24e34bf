//! The built-in agents. Each command is a process of its own, and may block.
//!
//! | module | what it is |
//! |---|---|
//! | `pointer` | the agents that lead clients to the holder |
//! | `database` | the agents for replicated data |
//! | `reservation` | the agent for a shared disk |
//! | `request` | what the daemon has told an agent |
//! | `validation` | what the agents share for `validate-all` |
//! | [`fence_test`] | tries fence agents and shared disks without harm |
#![cfg(any(test, feature = "__internal"))]
#![allow(
    missing_docs,
    missing_debug_implementations,
    clippy::missing_errors_doc,
    clippy::missing_panics_doc,
    clippy::must_use_candidate,
    reason = "only the workspace uses this crate"
)]

mod database;
pub mod fence_test;
mod pointer;
mod request;
mod reservation;
mod validation;

use core::error::Error;
use core::fmt::Display;

use lifesign_host::config::model::built_in::{BuiltIn, Operation};
use lifesign_host::process::agent::{database_protocol, ocf};

pub use self::pointer::{dns, route};
pub use self::request::{Request, RequestError};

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

    /// The answer to `validate-all` where nothing can be proved.
    fn unverified(why: impl Display) -> Self {
        Self { code: ocf::UNIMPLEMENTED, text: why.to_string() }
    }

    /// The answer to `validate-all` where a start would fail.
    fn invalid(why: impl Display, remedy: &str) -> Self {
        Self { code: libc::EXIT_FAILURE, text: format!("{why}; {remedy}") }
    }

    /// The answer to `caught_up`.
    fn positions(has_all: bool, written: u64, replayed: u64) -> Self {
        let code = if has_all { ocf::SUCCESS } else { libc::EXIT_FAILURE };
        Self { code, text: database_protocol::write_positions(written, replayed) }
    }

    const fn text(text: String) -> Self {
        Self { code: ocf::SUCCESS, text }
    }
}

/// Runs one command of an agent.
pub fn run(
    agent: BuiltIn,
    operation: Operation,
    request: &Request,
) -> Result<Reply, Box<dyn Error>> {
    let Request { parameters, node, .. } = request;
    Ok(match agent {
        BuiltIn::Dns if operation == Operation::Validate => pointer::validate_dns(parameters),
        BuiltIn::Route if operation == Operation::Validate => pointer::validate_route(parameters),
        BuiltIn::Dns => Reply::text(dns(operation, parameters, node, request.token()?)?),
        BuiltIn::Route => Reply::text(route(operation, parameters)?),
        BuiltIn::Postgres => database::postgres::run(operation, request)?,
        BuiltIn::Redis => database::redis::run(operation, request)?,
        BuiltIn::Drbd => database::drbd::run(operation, request)?,
        BuiltIn::Reservation => reservation::answer(operation, request)?,
    })
}

/// An operation that the agent does not have.
fn unknown(operation: Operation) -> String {
    format!("this agent has no operation {}", operation.word())
}
