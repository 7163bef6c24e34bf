//! The token without which nobody can act: a file that only its owner can read.

use core::fmt;
use std::path::Path;

use ctutils::CtEq;
use lifesign_os::persist::persist;
use lifesign_os::private::{self, PrivateError};
use sha2::{Digest, Sha256};

/// The longest token, in bytes.
const LEN_MAX: u64 = 1024;
/// The shortest token: guessing takes longer than anybody has.
const LEN_MIN: usize = 20;

/// What a token has to be, as its hash.
#[derive(Clone)]
pub(super) struct Token([u8; 32]);

impl fmt::Debug for Token {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Token")
    }
}

impl Token {
    /// Returns the token in the file at `path`, which is made if it is missing.
    ///
    /// # Errors
    /// Says what is wrong with the file.
    pub(super) fn load(path: &Path) -> Result<Self, String> {
        match private::read(path, LEN_MAX) {
            Ok(text) if text.trim().len() >= LEN_MIN => Ok(Self::new(text.trim())),
            Ok(_) => Err(format!(
                "token file {}: shorter than {LEN_MIN} characters; delete it, and a new one is \
                 created",
                path.display()
            )),
            Err(PrivateError::Open(error)) if error.kind() == std::io::ErrorKind::NotFound => {
                let random = || getrandom::u64().map_err(|error| format!("make a token: {error}"));
                let token = format!(
                    "{:016x}{:016x}{:016x}{:016x}",
                    random()?,
                    random()?,
                    random()?,
                    random()?
                );
                persist(path, format!("{token}\n").as_bytes())?;
                Ok(Self::new(&token))
            }
            Err(error) => Err(error.of("token file", path)),
        }
    }

    fn new(text: &str) -> Self {
        Self(Sha256::digest(text).into())
    }

    /// Returns whether `text` is the token. It takes as long for every text of one length.
    pub(super) fn is(&self, text: &str) -> bool {
        self.0.ct_eq(&Self::new(text).0).to_bool()
    }
}

#[cfg(test)]
mod tests {
    use std::fs::{self, Permissions};
    use std::os::unix::fs::PermissionsExt;

    use lifesign_test_runner::files::Folder;

    use super::*;

    #[test]
    fn a_missing_token_is_made_and_a_readable_one_refused() {
        let folder = Folder::new("token");
        let path = folder.path.join("token");
        let made = Token::load(&path).unwrap();
        let text = fs::read_to_string(&path).unwrap();
        assert_eq!(
            (text.len(), fs::metadata(&path).unwrap().permissions().mode()),
            (65, 0o100_600)
        );
        assert!(made.is(text.trim()) && Token::load(&path).unwrap().is(text.trim()));
        assert!(!made.is("") && !made.is(&text) && !made.is(&text[..63]));
        fs::set_permissions(&path, Permissions::from_mode(0o640)).unwrap();
        let why = Token::load(&path).unwrap_err();
        assert!(why.contains("mode 0640 gives other users access; run `chmod 600"), "{why}");
        fs::set_permissions(&path, Permissions::from_mode(0o600)).unwrap();
        fs::write(&path, "secret\n").unwrap();
        let why = Token::load(&path).unwrap_err();
        assert!(
            why.ends_with("shorter than 20 characters; delete it, and a new one is created"),
            "{why}"
        );
    }
}
