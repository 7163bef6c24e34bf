//! `lifesign keygen`: creates key files, and rotates their keys.
//!
//! A rotation has three steps: add a key, use it, remove the old one. Each step is finished on all
//! machines before the next, so that every member always accepts the keys that the others use.
//! Encryption is switched on by a rotation to a key that encrypts, and off by one to a key that
//! signs.

use core::fmt;
use std::io;
use std::path::{Path, PathBuf};

use lifesign_core::auth::{KEY_LEN, KeyringError};
use lifesign_core::node::NodeId;
use lifesign_host::config::key::{self, KeyError, KeyFile, KeyFileExt};
use lifesign_os::error_text;

/// What to do with a key file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Task {
    /// Create a file with one random key. An existing file is replaced only if `may_replace` is
    /// set.
    Create {
        /// Whether an existing file may be replaced.
        may_replace: bool,
    },
    /// Create a file as [`Create`](Self::Create) does, with a key that encrypts.
    CreateEncrypting {
        /// Whether an existing file may be replaced.
        may_replace: bool,
    },
    /// Add a random key that is accepted but does not sign.
    Add,
    /// Add a random key that encrypts. It is accepted but not in use.
    AddEncrypting,
    /// Use this key: sign, or encrypt, with it.
    Sign(u8),
    /// Remove this key.
    Remove(u8),
}

/// Carries out `task` on the file at `path`, and returns as text what was done and what to do next.
///
/// # Errors
/// Says what is wrong with the file or the task. The file is unchanged.
pub fn run(path: &Path, task: Task) -> Result<String, KeygenError> {
    let failed = |kind| KeygenError { path: path.to_owned(), kind };
    let shown = path.display();
    let change = |change: &dyn Fn(&mut KeyFile) -> Result<u8, KeyringError>| {
        let mut file = load(path)?;
        let id = change(&mut file).map_err(|error| failed(Kind::Keys(error)))?;
        file.write(path, true).map_err(|error| failed(Kind::Write(error)))?;
        let verb = match file.kind(file.sign) {
            Some(key::Kind::Encrypting) => "encrypts",
            Some(key::Kind::Signing) | None => "signs",
        };
        Ok((id, file.sign, verb))
    };
    match task {
        Task::Create { may_replace } | Task::CreateEncrypting { may_replace } => {
            let kind = kind_of(task);
            let file = KeyFile::with(kind, fresh().map_err(failed)?);
            file.write(path, may_replace).map_err(|error| failed(Kind::Write(error)))?;
            Ok(format!(
                "{shown}: created with one random key, number 1.\n{}\
                 Copy the file to every node over a secure channel, with mode 0600.\n{WITNESSES}",
                warning(kind)
            ))
        }
        Task::Add | Task::AddEncrypting => {
            let (kind, secret) = (kind_of(task), fresh().map_err(failed)?);
            let (id, sign, verb) = change(&|file| file.add_with(kind, secret))?;
            Ok(format!(
                "{shown}: key {id} was added and is accepted; key {sign} still {verb}.\n{}\
                 1. Copy the file to every node, and reload lifesign on each (SIGHUP).\n\
                 {WITNESSES}\n\
                 2. Run `lifesign keygen --sign {id} {shown}`, then copy and reload again.\n\
                 3. Run `lifesign keygen --remove {sign} {shown}`, then copy and reload again.",
                warning(kind)
            ))
        }
        Task::Sign(id) => {
            let (_, _, verb) = change(&|file| file.sign_with(id).map(|()| id))?;
            Ok(format!(
                "{shown}: key {id} {verb} now.\n\
                 Every node and witness must already have key {id}. Copy the file to every node, \
                 and reload lifesign on each (SIGHUP).\n{WITNESSES}\n\
                 Then remove the old key with `lifesign keygen --remove`."
            ))
        }
        Task::Remove(id) => {
            change(&|file| file.remove(id).map(|()| id))?;
            Ok(format!(
                "{shown}: key {id} was removed, and frames signed with it are refused.\n\
                 Copy the file to every node, and reload lifesign on each (SIGHUP).\n\
                 {WITNESSES}"
            ))
        }
    }
}

const WITNESSES: &str =
    "A witness server gets the key that `lifesign keygen --for-witness 1` derives from it.";

/// Derives the key file of `witness` from the cluster's at `path`. Writes it to `output` and
/// returns what to do next, or else returns the file's text.
pub fn for_witness(
    path: &Path,
    witness: NodeId,
    output: Option<&Path>,
) -> Result<String, KeygenError> {
    let file = load(path)?.for_witness(witness);
    let Some(output) = output else { return Ok(file.text().trim_end().to_owned()) };
    // A slip must not cost the cluster's key.
    let may_replace = KeyFile::load(output).is_ok_and(|old| old.witness().is_some());
    let failed = |kind| KeygenError { path: output.to_owned(), kind };
    if !may_replace && output.exists() {
        return Err(failed(Kind::NotOfWitness));
    }
    file.write(output, may_replace).map_err(|error| failed(Kind::Write(error)))?;
    Ok(format!(
        "{}: written. Copy it to the witness server, and reload lifesign there.",
        output.display()
    ))
}

/// Reads a cluster's key file.
fn load(path: &Path) -> Result<KeyFile, KeygenError> {
    let file = KeyFile::load(path).and_then(|file| file.usable_by(None, path));
    file.map_err(|error| KeygenError { path: path.to_owned(), kind: Kind::Load(error) })
}

const fn kind_of(task: Task) -> key::Kind {
    match task {
        Task::CreateEncrypting { .. } | Task::AddEncrypting => key::Kind::Encrypting,
        Task::Create { .. } | Task::Add | Task::Sign(_) | Task::Remove(_) => key::Kind::Signing,
    }
}

/// Returns what must be so before anybody gets a key of this kind.
const fn warning(kind: key::Kind) -> &'static str {
    match kind {
        key::Kind::Signing => "",
        key::Kind::Encrypting => {
            "This key encrypts. First make sure that every node and witness runs this release or a \
             later one: earlier ones refuse the file.\n"
        }
    }
}

fn fresh() -> Result<[u8; KEY_LEN], Kind> {
    let mut secret = [0; KEY_LEN];
    getrandom::fill(&mut secret).map_err(|error| Kind::Random(error.to_string()))?;
    Ok(secret)
}

/// Why a key file was not created or changed. The file is unchanged.
#[derive(Debug)]
pub struct KeygenError {
    path: PathBuf,
    kind: Kind,
}

#[derive(Debug)]
enum Kind {
    Random(String),
    Load(KeyError),
    Keys(KeyringError),
    Write(io::Error),
    NotOfWitness,
}

impl fmt::Display for KeygenError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let path = self.path.display();
        match &self.kind {
            Kind::Random(error) => write!(formatter, "get a random key: {error}"),
            Kind::Load(error) => error.fmt(formatter),
            Kind::NotOfWitness => {
                write!(formatter, "{path} is not a witness key: name another file")
            }
            Kind::Keys(KeyringError::NoSigner) => {
                write!(
                    formatter,
                    "{path}: the key does not exist, or it is the one in use; use --sign with \
                     another key first"
                )
            }
            Kind::Keys(error) => write!(formatter, "{path}: {error}"),
            Kind::Write(error) if error.kind() == io::ErrorKind::AlreadyExists => {
                write!(
                    formatter,
                    "{path}: file exists; --force replaces it, --add adds a key to it"
                )
            }
            Kind::Write(error) => write!(formatter, "write {path}: {}", error_text(error)),
        }
    }
}

impl core::error::Error for KeygenError {}

#[cfg(test)]
mod tests {
    use heapless::Vec;
    use lifesign_test_runner::files::Folder;

    use super::*;

    #[test]
    fn a_rotation_never_leaves_a_gap() {
        let folder = Folder::new("keygen");
        let path = folder.path.join("key");
        run(&path, Task::Create { may_replace: false }).unwrap();
        let mut stages = vec![KeyFile::load(&path).unwrap()];
        let signing = [Task::Add, Task::Sign(2), Task::Remove(1)];
        let encrypting = [Task::AddEncrypting, Task::Sign(3), Task::Remove(2)];
        for task in signing.into_iter().chain(encrypting) {
            let said = run(&path, task).unwrap();
            assert_eq!(said.contains("This key encrypts"), task == Task::AddEncrypting, "{said}");
            stages.push(KeyFile::load(&path).unwrap());
        }
        for pair in stages.windows(2) {
            let [one, other] = [&pair[0], &pair[1]].map(|file| file.keyring("web").unwrap());
            for (sender, receiver) in [(&one, &other), (&other, &one)] {
                let (plain, mut room) = (*b"a header of 24 bytes, and a body", Vec::<u8, 8>::new());
                let mut message = plain;
                let tag = sender.seal(&mut message);
                let opened = receiver.open(sender.signer(), &message, &tag, &mut room);
                assert_eq!(opened, Ok(&plain[24..]));
            }
        }
        assert_ne!(stages[0], stages[3]);
    }

    #[test]
    fn a_key_is_never_overwritten_by_accident() {
        let folder = Folder::new("keygen");
        let path = folder.path.join("key");
        run(&path, Task::Create { may_replace: false }).unwrap();
        let before = KeyFile::load(&path).unwrap();
        let error = run(&path, Task::Create { may_replace: false }).unwrap_err();
        let expected = "file exists; --force replaces it, --add adds a key to it";
        assert_eq!(error.to_string(), format!("{}: {expected}", path.display()));
        for task in [Task::Sign(9), Task::Remove(1), Task::Remove(9)] {
            assert!(run(&path, task).is_err(), "{task:?}");
        }
        assert_eq!(KeyFile::load(&path).unwrap(), before);
        run(&path, Task::Create { may_replace: true }).unwrap();
        assert_ne!(KeyFile::load(&path).unwrap(), before);
    }
}
