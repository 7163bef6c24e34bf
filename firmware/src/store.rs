//! What outlives a cut of power at any moment: the settings, how often the dongle was started,
//! which tokens are used up, what the cluster has agreed on, and the floors.
//!
//! `store/journal` has the format. What is found in format 1 moves to it with the first write.

mod format_1;
mod journal;
mod medium;
mod values;

use heapless::Vec;
use lifesign_core::change::Record;
use lifesign_core::dongle::{Extension, Settings};
use lifesign_core::floor::{GroupName, Mark};
use lifesign_core::group::{MAX_GROUPS, Token};
use lifesign_core::time::Duration;

pub(crate) use self::journal::Erase;
use self::journal::Journal;
pub use self::journal::NotSaved;
pub use self::medium::{Area, MIN_AREA_LEN, Medium};
use self::values::{Kind, Values};
use crate::dongle::{Damaged, Save, Stored};

/// The most bytes of settings.
pub const MAX_SETTINGS_LEN: usize = 256;

/// A name and the three varints of a mark.
const MAX_FLOOR_LEN: usize = 4 + 3 + 5 + 5;

/// The settings as bytes.
pub type Bytes = Vec<u8, MAX_SETTINGS_LEN>;

/// Something to remember, in place of the last one of its kind.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Value<'a> {
    Settings(&'a Settings),
    SettingsBytes(&'a [u8]),
    Extension(Option<&'a Extension>),
    Starts(u32),
    Tokens(Token),
    Wait(Duration),
    Record(Option<Record>),
    Floors(&'a [(GroupName, Mark)]),
}

/// The store of one dongle.
#[derive(Clone, Debug)]
pub struct Store<M> {
    journal: Journal<M>,
    /// The area that is still in format 1.
    old: Option<Area>,
}

impl<M: Medium> Store<M> {
    /// Opens the store on `medium` and finds what was saved last.
    #[must_use]
    pub fn open(medium: M) -> Self {
        let found = format_1::find(&medium);
        let mut store = Self { journal: Journal::open(medium), old: None };
        if let Some(found) = found {
            // There is a journal as well if power was cut while it moved, or after a downgrade.
            let values = encoded(&[
                Value::SettingsBytes(&found.settings),
                Value::Extension(None),
                Value::Record(None),
                Value::Floors(&[]),
                Value::Starts(found.starts.max(store.starts())),
                Value::Tokens(Token(found.tokens).max(store.tokens())),
                Value::Wait(Duration::from_millis(found.wait_ms.max(store.wait_ms()).into())),
            ]);
            store.journal.import(&values.unwrap_or_default(), found.area);
            store.old = Some(found.area);
        }
        store
    }

    /// Counts one more start, and returns what a dongle needs to know of the earlier ones.
    #[must_use]
    pub fn start(&mut self) -> Stored {
        let starts = self.count_start().ok();
        let settings = self.value(Kind::SETTINGS).map(|it| whole(postcard::take_from_bytes(it)));
        let wait = Duration::from_millis(self.wait_ms().into());
        Stored { settings, starts, tokens: self.tokens(), wait }
    }

    /// Saves what a dongle wants saved, and returns whether it is.
    pub fn save(&mut self, save: &Save<'_>) -> bool {
        let saved = match *save {
            Save::Settings { settings, wait } => {
                self.replace_settings(Value::Settings(settings), wait)
            }
            Save::Tokens(tokens) => self.save_tokens(tokens),
            Save::Wait(wait) => self.write(&[Value::Wait(wait)], Erase::Allowed),
        };
        saved.is_ok()
    }

    /// Returns the settings, if there are any.
    #[must_use]
    pub fn settings(&self) -> Option<Bytes> {
        Bytes::from_slice(self.value(Kind::SETTINGS)?).ok()
    }

    /// Returns how often the dongle was started.
    #[must_use]
    pub const fn starts(&self) -> u32 {
        self.journal.values().number(Kind::STARTS)
    }

    /// Returns up to which token all may have been promised under.
    #[must_use]
    pub const fn tokens(&self) -> Token {
        Token(self.journal.values().number(Kind::TOKENS))
    }

    /// Returns how long a dongle that starts has to promise nothing, in milliseconds.
    #[must_use]
    pub const fn wait_ms(&self) -> u32 {
        self.journal.values().number(Kind::WAIT)
    }

    /// Returns how many entries failed their check: one for each cut of power at the wrong moment.
    #[must_use]
    pub const fn passed_over(&self) -> u32 {
        self.journal.damaged()
    }

    /// Counts one more start, and returns how many that makes.
    ///
    /// # Errors
    /// It could not be saved.
    pub fn count_start(&mut self) -> Result<u32, NotSaved> {
        self.write(&[Value::Starts(self.starts().saturating_add(1))], Erase::Allowed)?;
        // Once it relays, the dongle may find no moment for this.
        if self.journal.is_nearly_full() {
            self.erase_spare();
        }
        Ok(self.starts())
    }

    /// Saves that all tokens up to `tokens` are used up.
    ///
    /// # Errors
    /// It could not be saved.
    pub fn save_tokens(&mut self, tokens: Token) -> Result<(), NotSaved> {
        if tokens <= self.tokens() {
            return Ok(());
        }
        self.write(&[Value::Tokens(tokens)], Erase::Allowed)
    }

    /// Saves another wait after a start.
    ///
    /// # Errors
    /// It could not be saved.
    pub fn save_wait(&mut self, wait_ms: u32) -> Result<(), NotSaved> {
        self.write(&[Value::Wait(Duration::from_millis(wait_ms.into()))], Erase::Allowed)
    }

    /// Saves other settings and the wait that goes with them; the other counts stay as they are.
    ///
    /// # Errors
    /// They could not be saved, and the former ones hold.
    pub fn save_settings(&mut self, settings: &[u8], wait_ms: u32) -> Result<(), NotSaved> {
        self.replace_settings(Value::SettingsBytes(settings), Duration::from_millis(wait_ms.into()))
    }

    /// Returns the medium.
    #[must_use]
    pub const fn medium(&self) -> &M {
        self.journal.medium()
    }

    pub(crate) fn extension(&self) -> Result<Extension, Damaged> {
        let stored = self.value(Kind::EXTENSION).map(|it| whole(postcard::take_from_bytes(it)));
        stored.transpose().map(Option::unwrap_or_default)
    }

    /// Returns what the cluster has agreed on, unless that is not known.
    pub(crate) fn record(&self) -> Option<Record> {
        whole(postcard::take_from_bytes(self.value(Kind::RECORD)?)).ok()
    }

    pub(crate) fn floors(&self) -> impl Iterator<Item = (GroupName, Mark)> {
        let mut rest = self.journal.values().get(Kind::FLOORS);
        core::iter::from_fn(move || {
            let (floor, behind) = postcard::take_from_bytes(rest).ok()?;
            rest = behind;
            Some(floor)
        })
    }

    /// Saves all of `values`, or none.
    #[inline(never)]
    pub(crate) fn write(&mut self, values: &[Value<'_>], erase: Erase) -> Result<(), NotSaved> {
        if let Some(old) = self.old {
            self.journal.write(&Values::default(), erase)?;
            // Left as it is, it would come back at the next start.
            self.journal.make_blank(old, erase)?;
            self.old = None;
        }
        self.journal.write(&encoded(values).ok_or(NotSaved)?, erase)
    }

    pub(crate) fn is_nearly_full(&self) -> bool {
        self.journal.is_nearly_full()
    }

    /// Erases the area that is not in use, unless it is blank.
    pub(crate) fn erase_spare(&mut self) {
        // Until the move has succeeded, that area may be the only one with the settings.
        if self.old.is_none() {
            self.journal.erase_spare();
        }
    }

    fn replace_settings(&mut self, settings: Value<'_>, wait: Duration) -> Result<(), NotSaved> {
        let values = [
            settings,
            Value::Wait(wait),
            Value::Extension(None),
            Value::Record(None),
            Value::Floors(&[]),
        ];
        self.write(&values, Erase::Allowed)
    }

    fn value(&self, kind: Kind) -> Option<&[u8]> {
        Some(self.journal.values().get(kind)).filter(|bytes| !bytes.is_empty())
    }
}

/// Returns `values` as the journal has them, or `None` if one is too long.
fn encoded(values: &[Value<'_>]) -> Option<Values> {
    let mut all = Values::default();
    for value in values {
        let buffer = &mut [0; MAX_SETTINGS_LEN];
        match *value {
            Value::Settings(it) => all.push(Kind::SETTINGS, postcard::to_slice(it, buffer).ok()?),
            Value::SettingsBytes(it) if it.len() > MAX_SETTINGS_LEN => None,
            Value::SettingsBytes(it) => all.push(Kind::SETTINGS, it),
            Value::Extension(Some(it)) => {
                all.push(Kind::EXTENSION, postcard::to_slice(it, buffer).ok()?)
            }
            Value::Extension(None) => all.push(Kind::EXTENSION, &[]),
            Value::Record(Some(it)) => {
                all.push(Kind::RECORD, postcard::to_slice(&it, buffer).ok()?)
            }
            Value::Record(None) => all.push(Kind::RECORD, &[]),
            Value::Floors(it) => push_floors(&mut all, it),
            Value::Starts(it) => all.push(Kind::STARTS, &it.to_le_bytes()),
            Value::Tokens(it) => all.push(Kind::TOKENS, &it.0.to_le_bytes()),
            Value::Wait(it) => all
                .push(Kind::WAIT, &u32::try_from(it.as_millis()).unwrap_or(u32::MAX).to_le_bytes()),
        }?;
    }
    Some(all)
}

#[inline(never)]
fn push_floors(all: &mut Values, floors: &[(GroupName, Mark)]) -> Option<()> {
    let mut bytes = Vec::<u8, { MAX_GROUPS * MAX_FLOOR_LEN }>::new();
    for floor in floors {
        bytes.extend_from_slice(postcard::to_slice(floor, &mut [0; MAX_FLOOR_LEN]).ok()?).ok()?;
    }
    all.push(Kind::FLOORS, &bytes)
}

/// Returns what was read, if no byte is left over.
fn whole<T>(read: postcard::Result<(T, &[u8])>) -> Result<T, Damaged> {
    match read {
        Ok((value, [])) => Ok(value),
        _ => Err(Damaged),
    }
}

#[cfg(test)]
mod tests;
