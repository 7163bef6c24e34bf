//! One file of a recording, read and checked.

use core::fmt;

use lifesign_core::auth::Keyring;
use lifesign_core::engine::{Agreement, Engine, FloorSnapshot, Supplement};
use lifesign_host::config::Config;
use lifesign_host::state::recording::block::{Blocks, FormatError, Kind, Next, Origin};
use lifesign_host::state::recording::entry::{Addition, Entry, Start};

/// A segment up to its entries.
#[derive(Debug)]
pub struct Segment<'f> {
    /// Where it comes from.
    pub origin: Origin,
    /// The settings that the node ran with.
    pub settings: Config,
    /// The state that it begins with.
    pub start: Start,
    /// What that state leaves out. Version 1 has none.
    pub supplement: Option<Box<Supplement>>,
    /// The entries after that state.
    pub entries: Entries<'f>,
}

impl<'f> Segment<'f> {
    /// Reads the beginning of `file`, up to its entries.
    ///
    /// # Errors
    /// The file is not a recording, has another version, is damaged, or ends too early.
    pub fn read(file: &'f [u8]) -> Result<Self, ReadError> {
        let mut blocks = Blocks::new(file).map_err(ReadError::Format)?;
        let origin: Origin = whole(expect(&mut blocks, Kind::Origin)?)
            .ok_or_else(|| ReadError::NotUnderstood(String::new()))?;
        let not_understood = || ReadError::NotUnderstood(origin.program.clone());
        let version = blocks.version();
        let said = expect(&mut blocks, Kind::Start)?;
        let (mut start, addition) = read_start(said, version).ok_or_else(not_understood)?;
        if version <= 5 {
            start.engine = start.engine.with_rules_of_0_2();
        } else if version == 6 {
            start.engine = start.engine.with_rules_of_0_3();
        }
        let (supplement, settings) = match addition {
            Some(Addition { supplement, settings }) => (Some(supplement), settings),
            None => (None, None),
        };
        let settings = match settings {
            Some(layout) => layout.config(),
            None => Config::parse(&origin.path, &origin.settings)
                .map_err(|_| ReadError::Settings(origin.program.clone()))?,
        };
        let entries = Entries { blocks, rest: &[], ending: Ending::Open };
        Ok(Self { origin, settings, start, supplement, entries })
    }
}

/// Reads the state with which a segment of this version begins.
fn read_start(said: &[u8], version: u32) -> Option<(Start, Option<Addition>)> {
    match version {
        1 => whole(said).map(|start| (start, None)),
        2 => whole(said).map(|(start, addition)| (start, Some(addition))),
        7.. => {
            let (has_storage_fences, earlier) = said.split_last()?;
            let (start, addition) = read_start(earlier, 6)?;
            let engine = start.engine.with_storage_fences(whole(&[*has_storage_fences])?);
            Some((Start { engine, ..start }, addition))
        }
        _ => {
            let (((start, addition, steadiness), agreement), floors): (((Start, _, _), _), _) =
                match version {
                    3 => ((whole(said)?, Agreement::default()), FloorSnapshot::default()),
                    4 => (whole(said)?, FloorSnapshot::default()),
                    _ => whole(said)?,
                };
            let engine = start
                .engine
                .with_steadiness(steadiness)
                .with_agreement(agreement)
                .with_floors(floors);
            Some((Start { engine, ..start }, Some(addition)))
        }
    }
}

/// Returns the engine of a segment with keys.
///
/// # Errors
/// Its state is inconsistent.
pub(super) fn restored(
    engine: Engine,
    supplement: Option<Box<Supplement>>,
    keyring: Keyring,
) -> Result<Engine, ReadError> {
    let engine = engine.with_keyring(keyring).map_err(|_| ReadError::Contradiction)?;
    let Some(supplement) = supplement else { return Ok(engine) };
    engine.with_supplement(*supplement).map_err(|_| ReadError::Contradiction)
}

/// Returns the content of the next block, which must be of this kind.
fn expect<'f>(blocks: &mut Blocks<'f>, kind: Kind) -> Result<&'f [u8], ReadError> {
    match blocks.next_block().map_err(ReadError::Format)? {
        Next::Block(found, said) if found == kind => Ok(said),
        Next::Block(..) => Err(ReadError::Format(FormatError::Damaged { at: blocks.position() })),
        Next::Over | Next::Torn(_) => Err(ReadError::NoState),
    }
}

/// Returns the value that `bytes` encode, without a rest.
fn whole<'de, T: serde::Deserialize<'de>>(bytes: &'de [u8]) -> Option<T> {
    let (value, rest) = postcard::take_from_bytes(bytes).ok()?;
    rest.is_empty().then_some(value)
}

/// The entries of a segment.
#[derive(Clone, Debug)]
pub struct Entries<'f> {
    blocks: Blocks<'f>,
    rest: &'f [u8],
    ending: Ending,
}

/// How a segment ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ending {
    /// After its last entry: the next segment continues, or the daemon was killed.
    Open,
    /// With an end mark: the daemon has left the cluster.
    Left,
    /// In an unfinished entry.
    Torn,
}

impl<'f> Entries<'f> {
    /// Returns the next entry, or `None` after the last.
    ///
    /// # Errors
    /// The next entry is damaged or unknown.
    pub fn next_entry(&mut self) -> Result<Option<Entry<'f>>, ReadError> {
        while self.rest.is_empty() {
            match self.blocks.next_block().map_err(ReadError::Format)? {
                Next::Block(Kind::Entries, said) if self.ending == Ending::Open => self.rest = said,
                Next::Block(Kind::End, []) if self.ending == Ending::Open => {
                    self.ending = Ending::Left;
                }
                Next::Block(..) => {
                    let at = self.blocks.position();
                    return Err(ReadError::Format(FormatError::Damaged { at }));
                }
                Next::Over => return Ok(None),
                Next::Torn(_) => {
                    self.ending = Ending::Torn;
                    return Ok(None);
                }
            }
        }
        let (entry, rest) = postcard::take_from_bytes(self.rest)
            .map_err(|_| ReadError::NotUnderstood(String::new()))?;
        self.rest = rest;
        Ok(Some(entry))
    }

    /// Returns how the segment ends. Call this after the last entry was read.
    #[must_use]
    pub const fn ending(&self) -> Ending {
        self.ending
    }
}

/// Why a segment, or a part of it, cannot be read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReadError {
    /// The format is wrong.
    Format(FormatError),
    /// The file ends before its first state.
    NoState,
    /// The content is unknown; with the version of the program that wrote it, if that is known.
    NotUnderstood(String),
    /// Its settings are refused; with the version of the program that accepted them.
    Settings(String),
    /// Its state is inconsistent.
    Contradiction,
}

impl fmt::Display for ReadError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let own = env!("CARGO_PKG_VERSION");
        match self {
            Self::Format(error) => error.fmt(formatter),
            Self::NoState => formatter.write_str("the file ends before its first state"),
            Self::NotUnderstood(program) if program.is_empty() => {
                formatter.write_str("an entry is unknown to this version of lifesign")
            }
            Self::NotUnderstood(program) => write!(
                formatter,
                "the format of its state is unknown: it was recorded by lifesign {program}, and \
                 this is {own}"
            ),
            Self::Settings(program) => write!(
                formatter,
                "lifesign {program} accepted its configuration, but this lifesign {own} does not"
            ),
            Self::Contradiction => formatter.write_str("its state is inconsistent"),
        }
    }
}

impl core::error::Error for ReadError {}
