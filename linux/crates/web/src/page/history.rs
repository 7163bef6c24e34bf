//! The history: for each group its availability and a bar of its holders, and a line for each move.

use core::fmt::Write;
use core::ops::Range;

use lifesign_control::report::Status;
use lifesign_host::state::history::{Entry, History, Holder, KEPT_MS};
use lifesign_os::log::WallTime;
use lifesign_os::text::span;

use super::heading;
use super::list::{self, SHOWN};
use super::text::Text;

/// The width of a bar in its own units.
const WIDTH: u64 = 720;
/// How many colours the style has for nodes.
const COLOURS: usize = 6;
const DAY_MS: u64 = 86_400_000;

/// A group with its entries, the oldest first.
type Group<'h> = (&'h str, Vec<&'h Entry>);
/// A time in which a group had one holder, or none.
type Period<'h> = (Range<u64>, &'h Holder);

pub(super) fn write(html: &mut String, report: &Status, history: &History, now_ms: u64) {
    let entries = |name| history.entries.iter().filter(|it| it.group == name).collect();
    let groups: Vec<Group<'_>> =
        report.groups.iter().map(|it| (it.name.as_str(), entries(it.name.as_str()))).collect();
    let Some(first_ms) = groups.iter().flat_map(|it| &it.1).map(|it| it.at_ms).min() else {
        return;
    };
    let age_ms = now_ms.saturating_sub(first_ms).clamp(1000, KEPT_MS);
    let last = |length_ms| now_ms.saturating_sub(length_ms)..now_ms;
    heading(html, "history", "History");
    html.push_str("<p><small>A group counts as available while it has a holder.</small></p>");
    html.push_str(&chart("bars", &groups, &last(age_ms)));
    if age_ms > DAY_MS {
        list::fold(html, "day", "The last 24 hours", &chart("day's bars", &groups, &last(DAY_MS)));
    }
    let mut moves: Vec<(u64, String)> = groups.iter().flat_map(|it| lines(&it.1)).collect();
    moves.retain(|(at_ms, _)| *at_ms >= last(age_ms).start);
    moves.sort_by_key(|(at_ms, _)| *at_ms);
    moves.reverse();
    let items: Vec<String> = moves.iter().map(|(at_ms, line)| move_item(*at_ms, line)).collect();
    list::write(html, "history", &items, SHOWN);
    html.push_str("</section>");
}

fn node(entry: &Entry) -> Option<&str> {
    match &entry.holder {
        Holder::Node(name) => Some(name),
        Holder::Nobody | Holder::Unknown => None,
    }
}

/// Returns the bars of all groups for the time `window`, with their legend.
fn chart(key: &str, groups: &[Group<'_>], window: &Range<u64>) -> String {
    let mut nodes: Vec<&str> =
        groups.iter().flat_map(|it| &it.1).copied().filter_map(node).collect();
    nodes.sort_unstable();
    nodes.dedup();
    let bars: Vec<String> = groups.iter().map(|group| bar(group, &nodes, window)).collect();
    let mut html = String::new();
    list::write(&mut html, key, &bars, SHOWN);
    let ago = span(window.end - window.start);
    let _ = write!(html, "<p class=\"ends\"><small>{ago} ago</small><small>now</small></p>");
    html.push_str("<p class=\"legend\">");
    let named = nodes.iter().enumerate().map(|(at, name)| (format!("s{}", at % COLOURS), *name));
    let others = [("outage", "outage"), ("unknown", "not known")];
    for (class, name) in named.chain(others.map(|(class, name)| (class.to_owned(), name))) {
        let _ = write!(html, "<small><i class=\"{class}\"></i>{}</small>", Text(name));
    }
    html + "</p>"
}

/// Returns the periods within `window` of which the entries of one group know something.
fn periods<'h>(entries: &[&'h Entry], window: &Range<u64>) -> Vec<Period<'h>> {
    let mut all = Vec::new();
    let within = |from: u64, to: u64| from.max(window.start)..to.min(window.end);
    for (at, entry) in entries.iter().enumerate() {
        let next = entries.get(at + 1);
        let end_ms = next.map_or(window.end, |next| next.at_ms);
        let outage_ms = next.and_then(|next| next.outage_ms).unwrap_or(0);
        let lost_ms = end_ms.saturating_sub(outage_ms).max(entry.at_ms);
        all.push((within(entry.at_ms, lost_ms), &entry.holder));
        all.push((within(lost_ms, end_ms), &Holder::Nobody));
    }
    all.retain(|(time, holder)| !time.is_empty() && **holder != Holder::Unknown);
    all
}

/// Returns in which share of the known time a group had a holder, and how long the rest was.
fn availability(periods: &[Period<'_>], window_ms: u64) -> String {
    let length = |(time, _): &Period<'_>| time.end - time.start;
    let known_ms: u64 = periods.iter().map(length).sum();
    let outage_ms: u64 = periods.iter().filter(|it| *it.1 == Holder::Nobody).map(length).sum();
    // Rounded down, so that only a time without any outage has 100 %.
    let mut text = match ((known_ms - outage_ms) * 100_000).checked_div(known_ms) {
        None => return "availability not known".to_owned(),
        Some(100_000) => "available 100 %".to_owned(),
        Some(share) => format!("available {}.{:03} %", share / 1000, share % 1000),
    };
    let _ = write!(text, " of {}", span(known_ms));
    if outage_ms > 0 {
        let _ = write!(text, ", outage {}", span(outage_ms));
    }
    if let unknown_ms @ 1.. = window_ms.saturating_sub(known_ms) {
        let _ = write!(text, "; another {} not known", span(unknown_ms));
    }
    text
}

fn bar((group, entries): &Group<'_>, nodes: &[&str], window: &Range<u64>) -> String {
    let (mut periods, window_ms) = (periods(entries, window), window.end - window.start);
    let age_ms = entries.first().map_or(0, |first| window.end.saturating_sub(first.at_ms));
    let mut html = format!(
        "<li><p class=\"ends\"><b>{0}</b> <small>{1}</small></p><svg class=\"bar\" role=\"img\" \
         aria-label=\"holders of {0}\" viewBox=\"0 0 {WIDTH} 6\" preserveAspectRatio=\"none\">\
         <rect class=\"unknown\" width=\"{WIDTH}\" y=\"1\" height=\"4\"/>",
        Text(group),
        availability(&periods, window_ms.min(age_ms))
    );
    let place = |at_ms: u64| (at_ms - window.start) * WIDTH / window_ms;
    // Outages lie on top, and are taller than the rest.
    periods.sort_by_key(|it| *it.1 == Holder::Nobody);
    for (time, holder) in periods {
        let (class, shape) = match holder {
            Holder::Node(name) => {
                let number = nodes.partition_point(|it| *it < name.as_str());
                (format!("s{}", number % COLOURS), "y=\"1\" height=\"4\"")
            }
            Holder::Nobody | Holder::Unknown => ("outage".to_owned(), "height=\"6\""),
        };
        // However short, it can be seen.
        let x = place(time.start).min(WIDTH - 2);
        let width = place(time.end).saturating_sub(x).max(2);
        let _ = write!(html, "<rect class=\"{class}\" x=\"{x}\" width=\"{width}\" {shape}/>");
    }
    html + "</svg></li>"
}

/// Returns the time and the HTML of each move among the entries of one group.
fn lines(entries: &[&Entry]) -> Vec<(u64, String)> {
    let (mut lines, mut before, mut was_unheld) = (Vec::new(), None, false);
    for entry in entries {
        let way = match (&entry.holder, before) {
            (Holder::Unknown, _) => continue,
            (Holder::Nobody, _) => "has no holder".to_owned(),
            (Holder::Node(to), Some(from)) if from != to => format!("{from} → {to}"),
            (Holder::Node(_), Some(_)) if entry.outage_ms.is_none() && !was_unheld => continue,
            (Holder::Node(to), Some(_)) => format!("back on {to}"),
            (Holder::Node(to), None) => format!("on {to}"),
        };
        let outage = match entry.outage_ms {
            Some(outage_ms) => format!("outage {}", span(outage_ms)),
            None if before.is_some() && node(entry).is_some() => "outage not known".to_owned(),
            None => String::new(),
        };
        (before, was_unheld) = (node(entry).or(before), entry.holder == Holder::Nobody);
        let colon = if entry.why.is_empty() { "" } else { ": " };
        let (group, way, why) = (Text(&entry.group), Text(&way), Text(&entry.why));
        let line = format!("<span><b>{group}</b> {way}{colon}{why}</span> <small>{outage}</small>");
        lines.push((entry.at_ms, line));
    }
    lines
}

fn move_item(at_ms: u64, line: &str) -> String {
    let time = WallTime { micros: at_ms.saturating_mul(1000) }.to_string().replace('T', " ");
    let time = time.split('.').next().unwrap_or_default();
    format!("<li class=\"move\"><small>{time} UTC</small> {line}</li>")
}

#[cfg(test)]
mod tests {
    use lifesign_control::report::sample::good;

    use super::*;

    fn on(name: &str) -> Holder {
        Holder::Node(name.to_owned())
    }

    fn page(entries: &[(u64, Holder, Option<u64>)], now_ms: u64) -> String {
        let entries = entries.iter().cloned().map(|(at_ms, holder, outage_ms)| Entry {
            group: "www".to_owned(),
            at_ms,
            holder,
            why: "<b>fire".to_owned(),
            outage_ms,
        });
        let mut html = String::new();
        write(&mut html, &good(), &History { revision: 1, entries: entries.collect() }, now_ms);
        html
    }

    #[test]
    fn each_move_is_one_line_with_reason_and_outage() {
        let entries = [
            (DAY_MS, on("alpha"), None),
            (20 * DAY_MS, on("beta"), Some(2500)),
            (22 * DAY_MS, Holder::Unknown, None),
            (23 * DAY_MS, on("beta"), None),
        ];
        let html = page(&entries, 35 * DAY_MS);
        let line = "<small>1970-01-21 00:00:00 UTC</small> <span><b>www</b> alpha → beta: \
                    &lt;b&gt;fire</span> <small>outage 2.5 s</small></li>";
        assert!(html.contains(line) && html.matches("\"move\"").count() == 1, "{html}");
        for part in [
            "s0\" x=\"0\" width=\"359\"",
            "s1\" x=\"360\" width=\"48\"",
            "s1\" x=\"432\" width=\"288\"",
            "99.999 % of 29 days 0 h",
            "100 % of 1 day 0 h",
        ] {
            assert!(html.contains(part), "{part}: {html}");
        }
    }

    #[test]
    fn the_return_of_a_holder_is_listed_above_its_loss() {
        let entries =
            [(1000, on("alpha"), None), (5000, Holder::Nobody, None), (5000, on("alpha"), None)];
        let html = page(&entries, 9000);
        assert!(html.find("back on alpha").unwrap() < html.find("has no holder").unwrap());
    }

    #[test]
    fn a_new_cluster_fills_the_bar() {
        let html = page(&[(10_000, on("alpha"), None), (20_000, on("beta"), Some(1000))], 30_000);
        for part in
            ["20 s ago", "outage\" x=\"324\" width=\"36\"", "95.000 % of 20 s, outage 1.0 s<"]
        {
            assert!(html.contains(part), "{part}: {html}");
        }
    }

    #[test]
    fn time_without_data_is_not_available() {
        let entries = [
            (10_000, on("alpha"), None),
            (25_000, Holder::Nobody, None),
            (30_000, Holder::Unknown, None),
        ];
        let html = page(&entries, 80_000);
        assert!(html.contains("75.000 % of 20 s, outage 5.0 s; another 50 s not known"), "{html}");
        // The wall clock was set back, or all that is known is too old.
        for now_ms in [0, 5000, 2 * KEPT_MS] {
            assert!(!page(&entries, now_ms).contains('%'), "{now_ms}");
        }
    }
}
