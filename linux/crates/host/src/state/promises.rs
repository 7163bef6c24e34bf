//! The longest promise that a voter may have made, on disk, so that a later start with shorter ones
//! first waits until it has expired.
//!
//! The file is written before the first promise that is longer than it says. Once the longer
//! promises of earlier starts have expired, it is written again. Without a file, a voter has either
//! never saved a token, and so never made a promise; or it was a release without this file, and
//! then [`ASSUMED`] counts. Earlier releases leave the file alone.

use std::path::{Path, PathBuf};

use lifesign_core::group::Token;
use lifesign_core::time::{Duration, Instant};
use lifesign_os::persist::persist;

use super::tokens::{StateError, checked, read};

/// The longest promise that is assumed of a voter that has made some and has not saved how long
/// they were.
pub const ASSUMED: Duration = Duration::from_millis(10_000);

/// How long a file that could not be written waits until it is tried again.
const RETRY: Duration = Duration::from_millis(60_000);

const HEAD: &str = "lifesign promises, version 1\n";
const ADVICE: &str = "remove it and start again once every promise that this host made has expired";

/// The longest promise of one voter of a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LongestPromise {
    path: PathBuf,
    /// That of this start.
    longest: Duration,
    /// What the file says.
    saved: Duration,
    is_saving: bool,
    /// The file is not written before.
    retry: Instant,
}

impl LongestPromise {
    /// Opens the file of the voter `name` in the directory `state`, and has it say at least
    /// `longest`, which is what this start promises at most. Earlier starts have used tokens up to
    /// `reserved`.
    ///
    /// # Errors
    /// The file is damaged, or cannot be read or written.
    pub fn open(
        state: &Path,
        name: &str,
        reserved: Token,
        longest: Duration,
    ) -> Result<Self, String> {
        let path = state.join(format!("{name}.promises"));
        let assumed = if reserved > Token(0) { ASSUMED } else { Duration::ZERO };
        let known = load(&path).map_err(|error| error.to_string())?;
        let saved = known.unwrap_or(assumed).max(longest);
        if known != Some(saved) {
            persist(&path, &contents(saved))?;
        }
        Ok(Self { path, longest, saved, is_saving: false, retry: Instant::ZERO })
    }

    /// Notes that promises last as long as `longest` from now on. The caller has had the file say
    /// so by [`open`](Self::open), in another process.
    ///
    /// # Errors
    /// The file is just being written with less.
    pub fn raise(&mut self, longest: Duration) -> Result<(), String> {
        if self.is_saving {
            return Err("the disk is busy: reload again".to_owned());
        }
        (self.longest, self.saved) = (self.longest.max(longest), self.saved.max(longest));
        Ok(())
    }

    /// Returns how long promises of earlier starts can last.
    #[must_use]
    pub const fn earlier(&self) -> Duration {
        self.saved
    }

    /// Returns the file that is to be written now, by path and contents, if there is one: longer
    /// promises of earlier starts have expired at `ready`. Say with
    /// [`handle_saved`](Self::handle_saved) what became of it.
    #[must_use]
    pub fn poll_save(&mut self, ready: Instant, now: Instant) -> Option<(String, Vec<u8>)> {
        if self.saved <= self.longest || self.is_saving || !now.has_reached(ready.max(self.retry)) {
            return None;
        }
        self.is_saving = true;
        Some(self.file(self.longest))
    }

    /// Handles that the file is written, or could not be. Returns what to tell people of a failure.
    pub fn handle_saved(&mut self, failure: Option<String>, now: Instant) -> Option<String> {
        self.is_saving = false;
        let Some(reason) = failure else {
            self.saved = self.longest;
            return None;
        };
        self.retry = now + RETRY;
        let (saved, longest) = (self.saved, self.longest);
        Some(format!(
            "cannot save that promises last at most {longest}, so the next run of the daemon waits \
             for {saved}: {reason}"
        ))
    }
}

/// What [`LongestPromise`] offers to the inner crates alone.
pub trait LongestPromiseExt {
    /// Returns that of a simulated voter, which has no file.
    #[cfg(feature = "__tests")]
    fn without_file(longest: Duration) -> Self;

    /// Returns the file that says `longest`, by path and contents, for a voter that knows itself
    /// when to write it.
    fn file(&self, longest: Duration) -> (String, Vec<u8>);
}

impl LongestPromiseExt for LongestPromise {
    #[cfg(feature = "__tests")]
    fn without_file(longest: Duration) -> Self {
        let path = PathBuf::new();
        Self { path, longest, saved: longest, is_saving: false, retry: Instant::ZERO }
    }

    fn file(&self, longest: Duration) -> (String, Vec<u8>) {
        (self.path.to_string_lossy().into_owned(), contents(longest))
    }
}

fn load(path: &Path) -> Result<Option<Duration>, StateError> {
    let Some(text) = read(path)? else { return Ok(None) };
    let line = text.strip_prefix(HEAD).and_then(|rest| rest.lines().next());
    let millis = line.and_then(|line| line.strip_prefix("at most ")?.strip_suffix(" ms"));
    let longest = millis.and_then(|number| number.parse().ok()).map(Duration::from_millis);
    let is_whole = |longest: &Duration| contents(*longest) == text.as_bytes();
    let damaged = || StateError::Damaged { path: path.to_owned(), advice: ADVICE };
    longest.filter(is_whole).map(Some).ok_or_else(damaged)
}

fn contents(longest: Duration) -> Vec<u8> {
    // Promises are whole milliseconds.
    checked(&format!("{HEAD}at most {} ms\n", longest.as_millis())).into_bytes()
}

#[cfg(test)]
mod tests {
    use std::fs;

    use lifesign_test_runner::files::Folder;

    use super::*;

    fn millis(count: u64) -> Duration {
        Duration::from_millis(count)
    }

    fn open(folder: &Folder, reserved: u32, longest: u64) -> LongestPromise {
        LongestPromise::open(&folder.path, "alpha", Token(reserved), millis(longest)).unwrap()
    }

    #[test]
    fn shorter_promises_are_saved_only_when_the_longer_ones_have_expired() {
        let folder = Folder::new("promises");
        assert_eq!(open(&folder, 0, 1000).earlier(), millis(1000));
        let mut short = open(&folder, 1000, 50);
        assert_eq!(short.earlier(), millis(1000));
        let ready = Instant::ZERO + millis(1000);
        assert_eq!(short.poll_save(ready, ready - millis(1)), None);
        assert_eq!(open(&folder, 1000, 50).earlier(), millis(1000), "after another start as well");
        let (path, contents) = short.poll_save(ready, ready).unwrap();
        assert_eq!(short.poll_save(ready, ready), None, "it is being saved");
        let told = short.handle_saved(Some("no space left".to_owned()), ready).unwrap();
        assert!(told.contains("waits for 1000 ms") && told.ends_with(": no space left"), "{told}");
        assert_eq!(short.poll_save(ready, ready + millis(59_999)), None);
        assert!(short.poll_save(ready, ready + millis(60_000)).is_some());
        fs::write(path, contents).unwrap();
        assert_eq!(short.handle_saved(None, ready), None);
        assert_eq!(short.poll_save(ready, ready + millis(200_000)), None);
        assert_eq!(open(&folder, 1000, 50).earlier(), millis(50));
        assert_eq!(open(&folder, 1000, 700).earlier(), millis(700), "a longer one at once");
        assert_eq!(open(&folder, 1000, 50).earlier(), millis(700));
    }

    #[test]
    fn a_voter_that_has_promised_without_this_file_may_have_promised_for_long() {
        let folder = Folder::new("promises-unknown");
        assert_eq!(open(&folder, 3000, 50).earlier(), ASSUMED);
        let folder = Folder::new("promises-longer");
        assert_eq!(open(&folder, 3000, 60_000).earlier(), millis(60_000));
    }

    #[test]
    fn every_damaged_byte_is_noticed() {
        let folder = Folder::new("promises-damage");
        let path = open(&folder, 0, 1000).path;
        let whole = fs::read(&path).unwrap();
        let open = || LongestPromise::open(&folder.path, "alpha", Token(0), millis(50));
        for at in 0..whole.len() {
            let mut damaged = whole.clone();
            damaged[at] ^= 1;
            fs::write(&path, &damaged).unwrap();
            let said = open().unwrap_err();
            assert!(said.contains("alpha.promises: damaged; remove it"), "byte {at}: {said}");
            fs::write(&path, &whole[..at]).unwrap();
            assert!(open().is_err(), "cut at {at}");
        }
    }
}
