//! Lines of a screen: pieces with colours, cut where the screen ends.

use lifesign_os::text::{Page, Paint, wrap_to};

/// A line.
#[derive(Clone, Debug, Default)]
pub(super) struct Line(Vec<(Option<Paint>, String)>);

impl From<&str> for Line {
    fn from(text: &str) -> Self {
        Self(vec![(None, text.to_owned())])
    }
}

impl Line {
    /// Returns a line in one colour.
    pub(super) fn painted(paint: Paint, text: &str) -> Self {
        Self(vec![(Some(paint), text.to_owned())])
    }

    /// Adds a piece.
    pub(super) fn add(&mut self, paint: Option<Paint>, text: impl Into<String>) {
        self.0.push((paint, text.into()));
    }

    /// Returns the line for a screen. What is no letter does not reach the terminal.
    pub(super) fn draw(&self, page: Page, width: usize) -> String {
        let mut left = width;
        let mut drawn = String::new();
        for (paint, text) in &self.0 {
            let text = text.replace(char::is_control, " ");
            let len = text.chars().count();
            let text = if len > left { page.fit(&text, left) } else { text };
            left = left.saturating_sub(len);
            drawn.push_str(&paint.map_or_else(|| text.clone(), |paint| page.paint(paint, &text)));
            if left == 0 {
                break;
            }
        }
        drawn
    }
}

/// Returns `text` after a word in a colour, on as many lines as it needs.
pub(super) fn wrapped(paint: Paint, word: &str, text: &str, width: usize) -> Vec<Line> {
    let first = format!("{word}  ");
    let text = wrap_to(width, &first, text);
    let mut lines: Vec<Line> = text.lines().map(Line::from).collect();
    if let Some(line) = lines.first_mut() {
        let rest = text.lines().next().unwrap_or_default()[first.len()..].to_owned();
        *line = Line::painted(paint, word);
        line.add(None, format!("  {rest}"));
    }
    lines
}
