//! `lifesign replay`: the same engine gets the recorded input, and must decide the same again.
//!
//! Every result is compared with the recorded one: the verdict on each received frame, every event,
//! every frame that was sent, and the whole state at each boundary between segments. At any moment
//! the engine can explain a group, in the same words as the daemon.
//!
//! | file | what it is |
//! |---|---|
//! | [`segment`] | one file of a recording, read and checked |
//! | [`player`] | an engine that gets the recorded entries |
//! | [`moment`] | times on the command line |
//! | `notes` | recorded facts from outside the engine |
//! | `output` | the text that is printed |

pub mod moment;
mod notes;
mod output;
pub mod player;
pub mod segment;

use core::fmt;
use std::path::{Path, PathBuf};
use std::{fs, io};

use lifesign_core::time::Instant;
use lifesign_host::state::recording::entry::Entry;
use lifesign_host::state::recording::writer;
use lifesign_os::error_text;
use lifesign_os::text::Page;

use self::moment::Moment;
use self::player::{Difference, Player, Step};
use self::segment::{Ending, ReadError, Segment};

/// The options of a replay.
#[derive(Clone, Debug)]
pub struct ReplayOptions {
    /// Decisions before this moment are not shown.
    pub from: Option<Moment>,
    /// Decisions after this moment are not shown.
    pub until: Option<Moment>,
    /// The group to explain, instead of showing decisions.
    pub why: Option<String>,
    /// The time of the explanation; the end of the recording if there is none.
    pub at: Option<Moment>,
    /// Whether to print JSON.
    pub json: bool,
    /// How explanations are formatted.
    pub page: Page,
}

impl ReplayOptions {
    /// Returns the options to show all decisions as text, formatted for `page`.
    #[must_use]
    pub const fn new(page: Page) -> Self {
        Self { from: None, until: None, why: None, at: None, json: false, page }
    }
}

/// The result of a replay.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Outcome {
    /// How many inputs were replayed.
    pub inputs: u64,
    /// How many frames were reproduced.
    pub frames: u64,
    /// How many decisions were reproduced.
    pub decisions: u64,
    /// The first difference, if there is one, as a sentence.
    pub difference: Option<String>,
    /// The part of the recording that could not be read, if it is damaged.
    pub damage: Option<String>,
}

impl Outcome {
    /// Returns the result as JSON.
    #[must_use]
    pub fn to_json(&self) -> String {
        let Self { inputs, frames, decisions, .. } = self;
        let counts = serde_json::json!({
            "inputs": inputs,
            "frames": frames,
            "decisions": decisions,
            "as_recorded": self.is_good(),
        });
        counts.to_string()
    }

    /// Returns whether everything could be read and was reproduced.
    #[must_use]
    pub const fn is_good(&self) -> bool {
        self.difference.is_none() && self.damage.is_none()
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { inputs, frames, decisions, difference, damage } = self;
        let head = format!("reproduced {inputs} inputs, {frames} frames, {decisions} decisions");
        match difference {
            None => write!(formatter, "{head}: all as recorded")?,
            Some(difference) => write!(formatter, "{head}, then a difference: {difference}")?,
        }
        match damage {
            None => Ok(()),
            Some(damage) => write!(formatter, "; {damage}"),
        }
    }
}

/// Why nothing can be replayed.
#[derive(Debug)]
pub enum ReplayError {
    /// A file or directory cannot be read.
    Unreadable(PathBuf, io::Error),
    /// A file is not a valid segment.
    Bad(PathBuf, ReadError),
    /// There is no segment in the directory.
    Empty(PathBuf),
    /// The recording does not have what was asked for.
    Absent(String),
}

impl fmt::Display for ReplayError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unreadable(path, error) => {
                write!(formatter, "read {}: {}", path.display(), error_text(error))
            }
            Self::Bad(path, error) => write!(formatter, "read {}: {error}", path.display()),
            Self::Empty(path) => write!(formatter, "there is no recording in {}", path.display()),
            Self::Absent(what) => formatter.write_str(what),
        }
    }
}

impl core::error::Error for ReplayError {}

/// The longest file that is read, in bytes.
const LONGEST_FILE: u64 = 1 << 32;

/// Replays the file or directory `path`, and passes the text to print to `print`.
///
/// # Errors
/// Nothing could be replayed.
pub fn run(
    path: &Path,
    options: &ReplayOptions,
    print: &mut (dyn FnMut(&str) + Send),
) -> Result<Outcome, ReplayError> {
    // An engine with room for the largest cluster is read as one value, and the compiler may keep
    // several copies of it on the stack.
    std::thread::scope(|scope| {
        let thread = std::thread::Builder::new().stack_size(STACK_LEN);
        let playing = thread.spawn_scoped(scope, move || play(path, options, print));
        let unreadable = |error| ReplayError::Unreadable(path.to_owned(), error);
        let played = playing.map_err(unreadable)?.join();
        played.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}

/// The stack size of the thread that replays.
const STACK_LEN: usize = 64 << 20;

fn play(
    path: &Path,
    options: &ReplayOptions,
    print: &mut (dyn FnMut(&str) + Send),
) -> Result<Outcome, ReplayError> {
    let unreadable = |error| ReplayError::Unreadable(path.to_owned(), error);
    let paths = if fs::metadata(path).map_err(unreadable)?.is_dir() {
        let paths = writer::segments(path).map_err(unreadable)?;
        if paths.is_empty() {
            return Err(ReplayError::Empty(path.to_owned()));
        }
        paths
    } else {
        vec![path.to_owned()]
    };
    let mut replay = Replay { options, print, outcome: Outcome::default(), has_explained: false };
    let mut before = None;
    for path in paths {
        let file = match read(&path) {
            Ok(file) => file,
            // The oldest segment may have been deleted meanwhile.
            Err(ReplayError::Unreadable(_, error)) if error.kind() == io::ErrorKind::NotFound => {
                before = None;
                continue;
            }
            Err(error) => return Err(error),
        };
        let segment = Segment::read(&file);
        let segment = match segment {
            Ok(segment) => segment,
            // The segment has just been created, or the machine crashed at that moment.
            Err(ReadError::NoState) if replay.outcome.inputs > 0 => {
                replay.say(&format!("{}: the file ends before its first state", path.display()));
                continue;
            }
            Err(error) => return Err(ReplayError::Bad(path, error)),
        };
        before = replay.play(&path, segment, before.take())?;
        if !replay.outcome.is_good() {
            break;
        }
    }
    replay.explain_at_end(before.as_ref())?;
    Ok(replay.outcome)
}

fn read(path: &Path) -> Result<Vec<u8>, ReplayError> {
    let unreadable = |error| ReplayError::Unreadable(path.to_owned(), error);
    let len = fs::metadata(path).map_err(unreadable)?.len();
    if len > LONGEST_FILE {
        return Err(unreadable(io::ErrorKind::FileTooLarge.into()));
    }
    fs::read(path).map_err(unreadable)
}

/// A replay while its output is printed.
struct Replay<'q> {
    options: &'q ReplayOptions,
    print: &'q mut (dyn FnMut(&str) + Send),
    outcome: Outcome,
    /// Whether the explanation was already printed.
    has_explained: bool,
}

impl Replay<'_> {
    /// Replays one segment, which should continue where `before` ended. Returns its player if the
    /// next segment can continue from it.
    fn play(
        &mut self,
        path: &Path,
        segment: Segment<'_>,
        before: Option<Player>,
    ) -> Result<Option<Player>, ReplayError> {
        let bad = |error| ReplayError::Bad(path.to_owned(), error);
        let (mut player, mut entries) = Player::new(segment).map_err(bad)?;
        self.print_boundary(&player, before.as_ref());
        if let (Some(0), Some(before)) = (player.lost(), &before)
            && before.is_complete()
            && !player.goes_on_from(before)
        {
            let number = path.file_stem().unwrap_or_default().to_string_lossy().into_owned();
            let what = format!("the state at the beginning of segment {number} differs");
            self.outcome.difference = Some(format!("{what}, {}", player.stamp()));
            return Ok(None);
        }
        let ending = loop {
            let entry = match entries.next_entry() {
                Ok(Some(entry)) => entry,
                Ok(None) => break Ok(entries.ending()),
                Err(error) => break Err(error),
            };
            self.explain_before(&player, &entry)?;
            match player.feed(&entry) {
                Ok(step) => self.print_step(&player, &step)?,
                Err(difference) => {
                    self.count(&player);
                    self.outcome.difference = Some(output::difference(&player, &difference));
                    return Ok(None);
                }
            }
        };
        if let Err(difference) = player.finish() {
            self.outcome.difference = Some(output::difference(&player, &difference));
        }
        self.count(&player);
        match ending {
            Ok(ending) => {
                self.print_ending(&player, ending);
                player.set_complete(ending != Ending::Torn);
            }
            Err(error) => {
                let name = path.display();
                self.outcome.damage = Some(format!("the rest of {name} cannot be read: {error}"));
            }
        }
        Ok(Some(player))
    }

    fn count(&mut self, player: &Player) {
        let counts = player.counts();
        self.outcome.inputs += counts.inputs;
        self.outcome.frames += counts.frames;
        self.outcome.decisions += counts.decisions;
    }

    /// Prints what happened between two segments.
    fn print_boundary(&mut self, player: &Player, before: Option<&Player>) {
        let text = match (player.lost(), before) {
            (None, _) => "the recording begins: the daemon has started".to_owned(),
            (Some(0), Some(_)) => return,
            (Some(0), None) => {
                "the recording begins; older entries were deleted to make room".to_owned()
            }
            (Some(lost), _) => {
                format!("{lost} entries before this are lost: the disk was too slow")
            }
        };
        self.print_remark(player, &text);
    }

    fn print_ending(&mut self, player: &Player, ending: Ending) {
        match ending {
            Ending::Left => self.print_remark(player, "the recording ends: the daemon has stopped"),
            Ending::Torn => self.print_remark(
                player,
                "the recording ends in an unfinished entry: the host crashed, or the daemon is \
                 still running",
            ),
            Ending::Open => {}
        }
    }

    fn print_remark(&mut self, player: &Player, text: &str) {
        if self.options.why.is_none() && self.is_in_range(player) {
            let line = output::line(player, text, None, self.options.json);
            self.say(&line);
        }
    }

    fn print_step(&mut self, player: &Player, step: &Step) -> Result<(), ReplayError> {
        if matches!(step, Step::Told) && self.is_explained_at(player, player.now()) {
            self.explain(player, player.now())?;
        }
        if self.options.why.is_some() || !self.is_in_range(player) {
            return Ok(());
        }
        if let Some((text, event)) = output::step(player, step) {
            let line = output::line(player, &text, event.as_ref(), self.options.json);
            self.say(&line);
        }
        Ok(())
    }

    fn is_in_range(&self, player: &Player) -> bool {
        let ReplayOptions { from, until, .. } = self.options;
        from.is_none_or(|from| player.now().has_reached(player.clock(from)))
            && until.is_none_or(|until| player.clock(until).has_reached(player.now()))
    }

    /// Returns whether the explanation is for exactly this time.
    fn is_explained_at(&self, player: &Player, now: Instant) -> bool {
        self.options.at.is_some_and(|at| player.clock(at) == now)
    }

    /// Prints the explanation if `entry` is later than its time.
    fn explain_before(&mut self, player: &Player, entry: &Entry<'_>) -> Result<(), ReplayError> {
        let Some(at) = self.options.at.map(|at| player.clock(at)) else { return Ok(()) };
        let next = player.moment_of(entry).unwrap_or_else(|| player.now());
        if !at.has_reached(next) && at.has_reached(player.now()) {
            self.explain(player, at)?;
        }
        Ok(())
    }

    fn explain(&mut self, player: &Player, at: Instant) -> Result<(), ReplayError> {
        let Some(group) = self.options.why.as_deref().filter(|_| !self.has_explained) else {
            return Ok(());
        };
        self.has_explained = true;
        let text = output::why(player, group, at, self.options).map_err(ReplayError::Absent)?;
        self.say(&text);
        Ok(())
    }

    fn explain_at_end(&mut self, last: Option<&Player>) -> Result<(), ReplayError> {
        if self.options.why.is_none() || self.has_explained || !self.outcome.is_good() {
            return Ok(());
        }
        let Some(last) = last else { return Ok(()) };
        let at = self.options.at.map_or_else(|| last.now(), |at| last.clock(at));
        if at.has_reached(last.now()) && (self.options.at.is_none() || at == last.now()) {
            return self.explain(last, at);
        }
        Err(ReplayError::Absent(format!(
            "that moment is not in the recording, which ends {}",
            last.stamp()
        )))
    }

    fn say(&mut self, text: &str) {
        (self.print)(text);
    }
}

impl From<Difference> for String {
    fn from(difference: Difference) -> Self {
        let Difference { what, recorded, came_out } = difference;
        format!("{what}: recorded was {recorded}, the replay gives {came_out}")
    }
}
