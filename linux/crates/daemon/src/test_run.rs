//! How the executor runs a test of the rehearsal, each in a thread of its own.

use std::path::Path;
use std::sync::{Mutex, PoisonError};

use lifesign_core::auth::{KeyId, Keyring, TAG_LEN};
use lifesign_core::time::Instant;
use lifesign_host::config::key::ServerKeys;
use lifesign_host::precondition::{Probe, Role};
use lifesign_host::state::started::Record;
use lifesign_net::virtual_ip::asking::Survey;
use lifesign_node::config::Fingerprint;
use lifesign_node::rehearsal::clients::Answers;
use lifesign_node::rehearsal::schedule::Outcome;
use nix::errno::Errno;
use nix::unistd::{AccessFlags, access};
use rustix::fs::statvfs;
use serde::{Deserialize, Serialize};

use super::options::{self, Options, StartError, failed, refused};

/// When each test was last cancelled. The thread of a cancellation may overtake that of its run.
static CANCELLED: Mutex<Vec<(Fingerprint, Instant)>> = Mutex::new(Vec::new());

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum Task {
    Precondition(Probe, Role),
    Clients(Survey),
    /// Whether the daemon could start again from its files, and would be understood.
    Restart(Box<Options>, String, KeyProof),
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Tested {
    Outcome(Outcome),
    Answers(Vec<Answers>),
    /// The test could not be run.
    Nothing,
}

/// Stands for a key, without its secret.
pub(super) type KeyProof = (KeyId, [u8; TAG_LEN]);

/// Returns what stands for the key that signs.
pub(super) fn key_proof(keyring: &Keyring) -> KeyProof {
    (keyring.signer(), keyring.derive(b"restart").tag(&[]))
}

/// Ends the runs of a test that were ordered until `now`.
pub(super) fn cancel(id: Fingerprint, now: Instant) {
    let mut all = CANCELLED.lock().unwrap_or_else(PoisonError::into_inner);
    all.retain(|(other, at)| *other != id || *at > now);
    all.push((id, now));
}

pub(super) fn run(id: Fingerprint, ordered: Instant, task: &Task) -> Tested {
    let is_cancelled = || {
        let all = CANCELLED.lock().unwrap_or_else(PoisonError::into_inner);
        all.iter().any(|(other, at)| *other == id && *at >= ordered)
    };
    match task {
        Task::Precondition(probe, role) => Tested::Outcome(probe.run(*role, &is_cancelled)),
        Task::Clients(survey) => survey.run(&is_cancelled).map_or(Tested::Nothing, Tested::Answers),
        Task::Restart(options, cluster, key) => {
            let restarted = restart(options, cluster, *key);
            lifesign_os::sys::trim_heap();
            Tested::Outcome(match restarted {
                Ok(()) => Outcome::Holds,
                Err(error) => Outcome::Fails(options::line(&error)),
            })
        }
    }
}

/// The `key` was derived for the running `cluster`, which the file may have renamed.
fn restart(options: &Options, cluster: &str, key: KeyProof) -> Result<(), StartError> {
    let (mut settings, _) = options::load(options)?;
    cluster.clone_into(&mut settings.cluster);
    let keys = ServerKeys::load(&settings).map_err(refused)?.cluster;
    if keys.with_signer(key.0).is_none_or(|keys| key_proof(&keys) != key) {
        let file = settings.key_file.display();
        return Err(refused(format!("{file} lacks the key in use; copy it from another node")));
    }
    has_room(&settings.state_dir)?;
    let record = Record::new(&settings).map_err(failed("read the boot id of this host"))?;
    has_room(record.place().map_err(refused)?)
}

fn has_room(folder: &Path) -> Result<(), StartError> {
    let room = access(folder, AccessFlags::W_OK)
        .and_then(|()| statvfs(folder).map_err(|it| Errno::from_raw(it.raw_os_error())));
    // A file system without a limit counts nothing.
    let is_full = |all, free| all > 0 && free == 0;
    let errno = match room {
        Ok(it) if is_full(it.f_blocks, it.f_bfree) => Errno::ENOSPC,
        Ok(it) if is_full(it.f_files, it.f_ffree) => Errno::ENOSPC,
        Ok(_) => return Ok(()),
        Err(errno) => errno,
    };
    Err(refused(format!("write to {}: {}", folder.display(), errno.desc())))
}
