//! The present state as HTML: a whole page, or its part that changes.
//!
//! The page is complete without its script, which replaces the changing part by each event.

mod actions;
mod cluster;
mod history;
mod list;
mod rehearsal;
mod text;
mod witness;

use core::fmt::Write;

use lifesign_control::follow::Sight;
use lifesign_control::protocol::Picture;
use lifesign_control::verdict::Health;

use self::list::Mark;
use self::text::Text;
use super::response::{Kind, Response, Status};

/// The style, as it stands in the page.
pub(super) const STYLE: &str = include_str!("page/style.css");
/// The script, as it stands in the page.
pub(super) const SCRIPT: &str = include_str!("page/script.js");

/// Returns the whole page, with a form if there `are_actions`.
pub(super) fn document(sight: &Sight, are_actions: bool) -> String {
    let mut body = format!("<p id=\"lost\" role=\"alert\" hidden></p>\n{}\n", state(sight));
    if let Sight::Picture(Picture::Report(report)) = sight
        && are_actions
    {
        actions::write(&mut body, report);
    }
    let _ = write!(body, "<script>{SCRIPT}</script>");
    // Without the script, a form must stay long enough to be filled in.
    let refresh_s = if are_actions { 60 } else { 5 };
    let head =
        format!("<noscript><meta http-equiv=\"refresh\" content=\"{refresh_s}\"></noscript>");
    frame(&title(sight), &head, &body)
}

/// Returns a refusal, or another answer in a sentence, as a page for a client that shows pages.
/// What was asked for stays as it is.
pub(super) fn for_reader(response: Response, accepts_html: bool) -> Response {
    if response.kind != Kind::Text || response.status == Status::Ok || !accepts_html {
        return response;
    }
    let text = response.body.trim_end();
    let body = format!(
        "<main><header><h1>{}</h1><p><a href=\"./\">Back to the page</a></p></header></main>",
        Text(text)
    );
    Response::new(response.status, Kind::Html, frame(response.status.line(), "", &body))
}

/// Returns a page with what every page has.
fn frame(title: &str, head: &str, body: &str) -> String {
    format!(
        "<!doctype html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n\
         <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n\
         <meta name=\"color-scheme\" content=\"light dark\">\n<title>{}</title>\n\
         <link rel=\"icon\" href=\"data:,\">\n{head}\n\
         <style>{STYLE}</style>\n</head>\n<body>\n{body}\n</body>\n</html>\n",
        Text(title)
    )
}

/// Returns the part of the page that changes, in one line.
pub(super) fn state(sight: &Sight) -> String {
    let mut html = format!("<main data-title=\"{}\">", Text(&title(sight)));
    match sight {
        Sight::Picture(Picture::Report(report)) => cluster::write(&mut html, report),
        Sight::Picture(Picture::Witness(report)) => witness::write(&mut html, report),
        Sight::Gone(why) => {
            let verdict = Verdict { mark: Mark::Bad, word: "NO ANSWER", why };
            verdict.write(&mut html, "The page resumes as soon as a daemon answers.");
        }
    }
    html.push_str("</main>");
    html
}

/// Returns the title of the window: how things are, and where.
fn title(sight: &Sight) -> String {
    match sight {
        Sight::Picture(Picture::Report(report)) => {
            let (health, _) = lifesign_control::verdict::judge(report);
            format!("{}: {}", health.word(), report.cluster)
        }
        Sight::Picture(Picture::Witness(_)) => "witness server".to_owned(),
        Sight::Gone(_) => "NO ANSWER: lifesign".to_owned(),
    }
}

/// The sentence that everybody reads first.
struct Verdict<'v> {
    mark: Mark,
    word: &'v str,
    why: &'v str,
}

impl<'v> Verdict<'v> {
    const fn new(health: Health, why: &'v str) -> Self {
        Self { mark: Mark::of(health), word: health.word(), why }
    }

    fn write(&self, html: &mut String, below: &str) {
        let Self { mark, word, why } = self;
        let class = mark.class();
        let _ = write!(
            html,
            "<header class=\"{class}\"><h1 aria-live=\"polite\"><b>{mark} {}</b> \
             <span>{}</span></h1><p>{}</p></header>",
            Text(word),
            Text(why),
            Text(below)
        );
    }
}

/// Writes the beginning of a part of the page.
fn heading(html: &mut String, id: &str, text: &str) {
    let _ = write!(html, "<section aria-labelledby=\"{id}\"><h2 id=\"{id}\">{}</h2>", Text(text));
}

#[cfg(test)]
mod tests;
