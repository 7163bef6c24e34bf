//! `lifesign top`: the state of a cluster on a screen that follows it, and what the keys do.
//!
//! The terminal belongs to the command line. Here is what it shows, and what a key means.

pub mod action;
mod line;
mod overview;

use lifesign_control::follow::Sight;
use lifesign_control::protocol::Picture;
use lifesign_control::report::Status;
use lifesign_os::text::{Page, Paint};

use crate::operate::Outcome;
use crate::{status, why};

pub use self::action::Action;
use self::line::Line;

/// A key, as far as this command knows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Key {
    /// The arrow up.
    Up,
    /// The arrow down.
    Down,
    /// Escape.
    Escape,
    /// A letter.
    Letter(char),
}

/// What follows from a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Nothing but what is shown.
    Show,
    /// The action is carried out; tell [`Top::finish`] its result.
    Do(Action),
    /// The program ends.
    Quit,
}

/// What fills the screen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum View {
    Overview,
    Why,
    Help,
}

/// What is shown, and what was asked.
#[derive(Debug)]
pub struct Top {
    sight: Option<Sight>,
    /// The chosen group, counted from 1; 0 is all groups.
    chosen: usize,
    view: View,
    /// How many lines of a long text are above the screen.
    above: usize,
    /// The action that waits for a yes.
    question: Option<Action>,
    /// The action that is being carried out.
    doing: Option<Action>,
    /// The result of the last action, after a word in a colour.
    said: Option<(Paint, &'static str, String)>,
}

const KEYS: &str = "s standby  t takeover  m maintenance  w why  ? help  q quit";

const HELP: &str = "\
up, down   choose a group, or all groups
s          standby: move it away from this node
t          takeover: move it to this node
m          start maintenance for an hour, or end it
w          why the group is where it is, and what would move it
q          quit

Actions ask first: y for yes, any other key for no. Any key leaves this page.
Each action is also a command: `lifesign standby`, `lifesign takeover`,
`lifesign maintenance`, `lifesign why`.";

impl Default for Top {
    fn default() -> Self {
        Self {
            sight: None,
            chosen: 0,
            view: View::Overview,
            above: 0,
            question: None,
            doing: None,
            said: None,
        }
    }
}

impl Top {
    /// Takes in the present state.
    pub fn see(&mut self, sight: Sight) {
        self.sight = Some(sight);
        let groups = self.report().map_or(0, |report| report.groups.len());
        self.chosen = self.chosen.min(groups);
    }

    /// Takes in the result of an action.
    pub fn finish(&mut self, result: Result<Outcome, String>) {
        self.doing = None;
        let (paint, word, text) = match result {
            Ok(outcome) if outcome.has_moved => (Paint::Good, "DONE", outcome.text),
            Ok(outcome) => (Paint::Bad, "NOT DONE", outcome.text),
            Err(why) => (Paint::Bad, "NOT DONE", why),
        };
        self.said = Some((paint, word, text.replace('\n', "; ")));
    }

    fn report(&self) -> Option<&Status> {
        match &self.sight {
            Some(Sight::Picture(Picture::Report(report))) => Some(report),
            _ => None,
        }
    }

    /// Returns the name of the chosen group, or nothing if all are chosen.
    fn group(&self) -> Option<&str> {
        let chosen = self.chosen.checked_sub(1)?;
        self.report()?.groups.get(chosen).map(|group| group.name.as_str())
    }

    /// Returns whether the next key answers a question.
    #[must_use]
    pub const fn asks(&self) -> bool {
        self.question.is_some()
    }

    /// Does what a key means.
    pub fn press(&mut self, key: Key) -> Effect {
        if let Some(action) = self.question.take() {
            if key == Key::Letter('y') || key == Key::Letter('Y') {
                self.doing = Some(action.clone());
                return Effect::Do(action);
            }
            return Effect::Show;
        }
        self.said = None;
        match (self.view, key) {
            (_, Key::Letter('q')) => return Effect::Quit,
            (View::Why, Key::Up) => self.above = self.above.saturating_sub(1),
            (View::Why, Key::Down) => self.above += 1,
            (View::Why | View::Help, _) => self.view = View::Overview,
            (View::Overview, Key::Up) => self.chosen = self.chosen.saturating_sub(1),
            (View::Overview, Key::Down) => {
                let groups = self.report().map_or(0, |report| report.groups.len());
                self.chosen = (self.chosen + 1).min(groups);
            }
            (View::Overview, Key::Letter('w')) => (self.view, self.above) = (View::Why, 0),
            (View::Overview, Key::Letter('?' | 'h')) => self.view = View::Help,
            (View::Overview, Key::Letter(letter)) => self.ask(letter),
            (View::Overview, Key::Escape) => {}
        }
        Effect::Show
    }

    /// Asks whether to do what a letter stands for.
    fn ask(&mut self, letter: char) {
        let action = self.report().and_then(|report| Action::of(letter, report, self.group()));
        let is_one = "stm".contains(letter);
        let refusal = match (&self.doing, &action) {
            _ if !is_one => None,
            (Some(_), _) => Some("the last action is not finished yet"),
            (None, None) => Some("there is nothing here to act on"),
            _ => None,
        };
        self.said = refusal.map(|why| (Paint::Warning, "NOT DONE", why.to_owned()));
        self.question = action.filter(|_| refusal.is_none());
    }

    /// Returns the screen: at most `height` lines of at most `width` letters.
    #[must_use]
    pub fn draw(&self, page: Page, width: usize, height: usize) -> Vec<String> {
        let mut lines = match (&self.sight, self.view) {
            (_, View::Help) => HELP.lines().map(Line::from).collect(),
            (None, _) => vec![Line::from("asking the daemon")],
            (Some(Sight::Gone(why)), _) => {
                let why = format!("{why}; waiting for the next one");
                line::wrapped(Paint::Bad, "NO ANSWER", &why, width)
            }
            (Some(Sight::Picture(Picture::Witness(report))), _) => {
                let plain = Page { is_coloured: false, ..page };
                let text = status::witness::render(report, plain, status::Detail::Verbose);
                text.lines().map(Line::from).collect()
            }
            (Some(Sight::Picture(Picture::Report(report))), View::Why) => {
                let plain = Page { is_coloured: false, ..page };
                let text = why::render(report, self.group(), plain).unwrap_or_else(|why| why);
                let lines: Vec<&str> = text.lines().collect();
                let above = self.above.min(lines.len().saturating_sub(1));
                lines[above..].iter().copied().map(Line::from).collect()
            }
            (Some(Sight::Picture(Picture::Report(report))), View::Overview) => {
                overview::lines(report, self.chosen, page, width)
            }
        };
        let below = self.foot(width);
        lines.truncate(height.saturating_sub(below.len()));
        lines.resize_with(height.saturating_sub(below.len()), Line::default);
        lines.extend(below);
        lines.iter().take(height).map(|line| line.draw(page, width)).collect()
    }

    /// Returns the last lines: what was asked or done, and the keys.
    fn foot(&self, width: usize) -> Vec<Line> {
        let mut lines = match (&self.question, &self.doing, &self.said) {
            (Some(action), _, _) => line::wrapped(
                Paint::Warning,
                "SURE?",
                &format!("{} [y/N]", action.question()),
                width,
            ),
            (None, Some(action), _) => {
                line::wrapped(Paint::Warning, "NOW", &action.question(), width)
            }
            (None, None, Some((paint, word, text))) => line::wrapped(*paint, word, text, width),
            (None, None, None) => Vec::new(),
        };
        // A long answer must not hide what it is about.
        lines.truncate(4);
        lines.push(Line::painted(Paint::Heading, KEYS));
        lines
    }
}

#[cfg(test)]
mod tests;
