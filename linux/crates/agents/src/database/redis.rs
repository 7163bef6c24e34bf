//! `lifesign:redis`: asynchronous replication by `REPLICAOF`. Its configuration file is only read.
//!
//! A replica that is attached to nobody replicates from port 0 of its own machine.

mod accepted;
mod client;
mod config;
mod error;
mod follow;
mod owner;
mod server;
mod settings;
mod spare;
mod state;
mod validation;

use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use self::client::{Client, Info};
use self::config::Config;
use self::error::Error;
use self::state::State;
use super::{Operation, Reply, Request, ocf};

const POLL: Duration = Duration::from_millis(20);
/// How long a replica may take to confirm an offset.
const CONFIRMATION: Duration = Duration::from_secs(1);

pub(crate) fn run(operation: Operation, request: &Request) -> Result<Reply, Error> {
    let may_start = matches!(operation, Operation::Start | Operation::Check | Operation::Validate);
    let config = match Config::of_running(request, Path::new(accepted::FOLDER), may_start) {
        Err(error @ Error::NotInstalled(_)) => {
            return Ok(Reply { code: ocf::NOT_INSTALLED, text: error.to_string() });
        }
        Err(error) if operation == Operation::Check => return Ok(Reply::text(error.to_string())),
        Err(error) if operation == Operation::Validate => return validation::judge(Err(error)),
        read => read?,
    };
    let local = || Client::local(&config, request.deadline(90));
    match operation {
        Operation::Check => return Ok(Reply::text(config.advice().join("\n"))),
        Operation::Validate => return validation::judge(validation::validate(&config, request)),
        Operation::Monitor => return Ok(monitor(&config, local(), request)),
        Operation::Score => return Ok(Reply::text(State::ask(&mut local()?)?.score().to_string())),
        Operation::Copy => return Ok(Reply::text(State::ask(&mut local()?)?.copy())),
        Operation::CaughtUp => return caught_up(&config, &mut local()?, request),
        Operation::WaitFor | Operation::Checkpoint | Operation::Discard | Operation::AddPath => {
            return Ok(Reply::code(ocf::UNIMPLEMENTED));
        }
        Operation::Spare => spare::keep(&config)?,
        Operation::Start => server::start(&config, request)?,
        Operation::Stop => server::stop(&config, request.deadline(75))?,
        Operation::Promote => promote(&config, &mut local()?)?,
        Operation::Demote => demote(&config, request)?,
        Operation::Follow => follow::follow(&config, request)?,
    }
    Ok(Reply::DONE)
}

fn monitor(config: &Config, client: Result<Client, Error>, request: &Request) -> Reply {
    match client.and_then(|mut client| Ok((client.info()?, client))) {
        Ok((info, client)) => {
            let is_replica = info.text("role") == "slave";
            let warning = tend(config, client, &info, request);
            if !is_replica && !info.are_replicas_heard() {
                let _next_time = store_score(config);
            }
            match (warning, is_replica) {
                (None, true) => Reply::DONE,
                (None, false) => Reply::code(ocf::PROMOTED),
                (Some(it), true) => Reply { code: ocf::DEGRADED, text: it.to_string() },
                (Some(it), false) => Reply { code: ocf::DEGRADED_PROMOTED, text: it.to_string() },
            }
        }
        // Then the start is tried, whose failure is the alert.
        Err(error)
            if (error.is_nobody_there() || matches!(error, Error::Foreign { .. }))
                && matches!(owner::running(config), Ok(None) | Err(Error::Foreign { .. })) =>
        {
            Reply::code(ocf::NOT_RUNNING)
        }
        // It serves the clients that it has. Without a spare connection its role cannot be asked.
        Err(error) if error.is_maxclients() && request.is_held() => Reply {
            code: if request.is_holder() { ocf::DEGRADED_PROMOTED } else { ocf::DEGRADED },
            text: Error::NoConnections.to_string(),
        },
        Err(error) => Reply { code: ocf::FAILED_PROMOTED, text: error.to_string() },
    }
}

/// Sees to the connections of a Redis that answers, and returns what is wrong with it.
fn tend(config: &Config, mut client: Client, info: &Info, request: &Request) -> Option<Error> {
    // Without a holder, the Redis may be one that lifesign has not adopted.
    let unset = request.is_held().then(|| settings::configure(config, &mut client).err()).flatten();
    if !client.is_spare {
        let _next_time = spare::provide(config, request);
    } else if request.is_holder() {
        let _next_time = spare::admit_replicas(&mut client, info, config, request);
    }
    // The field is there only while the setting is in force.
    let needs_replicas = !info.text("min_slaves_good_slaves").is_empty();
    let warning = client.disk_error().or_else(|| needs_replicas.then_some(Error::NeedsReplicas));
    let is_cut_off = request.holder_address().is_some_and(|ip| info.is_cut_off_from(ip));
    let warning = unset.or(warning).or_else(|| is_cut_off.then_some(Error::NotReceiving));
    warning.or_else(|| client.is_spare.then_some(Error::NoConnections))
}

/// Lets a primary that goes on alone show after a restart that it is ahead.
fn store_score(config: &Config) -> Result<(), Error> {
    let mut client = Client::local(config, Instant::now() + CONFIRMATION / 2)?;
    let state = State::ask(&mut client)?;
    if state.is_marked() { state.mark(&mut client) } else { Ok(()) }
}

fn promote(config: &Config, client: &mut Client) -> Result<(), Error> {
    settings::configure(config, client)?;
    let state = State::ask(client)?;
    client.call(&["REPLICAOF", "NO", "ONE"])?;
    state.mark(client)
}

/// Its replicas stay connected, and get what is still on its way.
fn demote(config: &Config, request: &Request) -> Result<(), Error> {
    let detached = Client::local(config, request.deadline(50)).and_then(|mut it| it.detach());
    detached.map(drop).or_else(|_| server::stop(config, request.deadline(50)))
}

fn caught_up(config: &Config, client: &mut Client, request: &Request) -> Result<Reply, Error> {
    let node = request.replicas()?.concat();
    let address = request.address_of(&node)?;
    let written = client.info()?.number("master_repl_offset");
    // To wait for more replicas than there are makes Redis ask each for its offset at once.
    client.call(&["WAIT", "1000", "1"])?;
    let until = Instant::now() + CONFIRMATION;
    loop {
        let info = client.info()?;
        // Any replica can announce that address, and the list does not show their users.
        let least = info.replicas(address, config).min();
        let (Some(confirmed), true) = (least, client.has_replica_of(&node)?) else {
            return Ok(Reply { code: ocf::NOT_RUNNING, text: "it is not connected".to_owned() });
        };
        let has_all = confirmed >= Some(written);
        if has_all || Instant::now() >= until {
            return Ok(Reply::positions(has_all, written, confirmed.unwrap_or_default()));
        }
        thread::sleep(POLL);
    }
}

#[cfg(test)]
mod tests;
