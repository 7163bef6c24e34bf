//! The last 30 days: a bar for each group that shows who held it, and a line for each move.

use core::fmt::Write;

use lifesign_control::report::Status;
use lifesign_host::state::history::{Entry, History, Holder, KEPT_MS};
use lifesign_os::log::WallTime;
use lifesign_os::text::span;

use super::heading;
use super::text::Text;

/// The width of a bar in its own units, of which each is an hour.
const WIDTH: u64 = 720;
/// How many colours the style has for servers.
const COLOURS: usize = 6;
/// How many moves are shown without a click.
const SHOWN: usize = 10;

pub(super) fn write(html: &mut String, report: &Status, history: &History, now_ms: u64) {
    let begin_ms = now_ms.saturating_sub(KEPT_MS);
    let mut servers: Vec<&str> = history.entries.iter().filter_map(server).collect();
    servers.sort_unstable();
    servers.dedup();
    heading(html, "history", "Last 30 days");
    let mut moves = Vec::new();
    for group in &report.groups {
        let entries: Vec<&Entry> =
            history.entries.iter().filter(|it| it.group == group.name).collect();
        write_bar(html, &group.name, &entries, &servers, now_ms);
        moves.extend(lines(&entries).into_iter().filter(|(at_ms, _)| *at_ms >= begin_ms));
    }
    html.push_str("<p class=\"legend\"><small>30 days ago</small><small>");
    let named = servers.iter().enumerate().map(|(at, name)| (format!("s{}", at % COLOURS), *name));
    let others = [("outage", "outage"), ("unknown", "not known")];
    for (class, name) in named.chain(others.map(|(class, name)| (class.to_owned(), name))) {
        let _ = write!(html, "<i class=\"{class}\" aria-hidden=\"true\"></i>{}", Text(name));
    }
    html.push_str("</small><small>now</small></p>");
    moves.sort_by_key(|(at_ms, _)| core::cmp::Reverse(*at_ms));
    let (recent, earlier) = moves.split_at(moves.len().min(SHOWN));
    write_moves(html, recent);
    if !earlier.is_empty() {
        let _ = write!(html, "<details><summary>{} earlier</summary>", earlier.len());
        write_moves(html, earlier);
        html.push_str("</details>");
    }
    html.push_str("</section>");
}

fn server(entry: &Entry) -> Option<&str> {
    match &entry.holder {
        Holder::Node(name) => Some(name),
        Holder::Nobody | Holder::Unknown => None,
    }
}

fn write_bar(html: &mut String, group: &str, entries: &[&Entry], servers: &[&str], now_ms: u64) {
    let _ = write!(
        html,
        "<p><b>{0}</b></p><svg class=\"bar\" role=\"img\" aria-label=\"holders of {0}\" \
         viewBox=\"0 0 {WIDTH} 1\" preserveAspectRatio=\"none\">",
        Text(group)
    );
    let place = |at_ms: u64| WIDTH - now_ms.saturating_sub(at_ms).min(KEPT_MS) * WIDTH / KEPT_MS;
    let mut part = |class: &str, from_ms: u64, to_ms: u64| {
        // However short, it can be seen.
        let (x, end) = (place(from_ms).min(WIDTH - 2), place(to_ms));
        let width = end.saturating_sub(x).max(2);
        if end > 0 {
            let _ =
                write!(html, "<rect class=\"{class}\" x=\"{x}\" width=\"{width}\" height=\"1\"/>");
        }
    };
    for (at, entry) in entries.iter().enumerate() {
        let class = match server(entry).and_then(|it| servers.binary_search(&it).ok()) {
            Some(number) => format!("s{}", number % COLOURS),
            None if entry.holder == Holder::Nobody => "outage".to_owned(),
            None => "unknown".to_owned(),
        };
        part(&class, entry.at_ms, entries.get(at + 1).map_or(now_ms, |next| next.at_ms));
    }
    for entry in entries {
        // A move that clients hardly notice is no outage here.
        if let Some(outage_ms) = entry.outage_ms.filter(|it| *it >= 1000) {
            part("outage", entry.at_ms.saturating_sub(outage_ms), entry.at_ms);
        }
    }
    html.push_str("</svg>");
}

/// Returns the time and the HTML of each move among the entries of one group.
fn lines(entries: &[&Entry]) -> Vec<(u64, String)> {
    let (mut lines, mut before) = (Vec::new(), None);
    for entry in entries {
        let way = match (&entry.holder, before) {
            (Holder::Unknown, _) => continue,
            (Holder::Nobody, _) => "has no holder".to_owned(),
            (Holder::Node(to), Some(from)) if from != to => format!("{from} → {to}"),
            (Holder::Node(_), Some(_)) if entry.outage_ms.is_none() => continue,
            (Holder::Node(to), Some(_)) => format!("back on {to}"),
            (Holder::Node(to), None) => format!("on {to}"),
        };
        let outage = match entry.outage_ms {
            Some(outage_ms) => format!("outage {}", span(outage_ms)),
            None if before.is_some() && server(entry).is_some() => "outage not known".to_owned(),
            None => String::new(),
        };
        before = server(entry).or(before);
        let colon = if entry.why.is_empty() { "" } else { ": " };
        let (group, way, why) = (Text(&entry.group), Text(&way), Text(&entry.why));
        let line = format!("<span><b>{group}</b> {way}{colon}{why}</span> <small>{outage}</small>");
        lines.push((entry.at_ms, line));
    }
    lines
}

fn write_moves(html: &mut String, moves: &[(u64, String)]) {
    html.push_str("<ol class=\"history\">");
    for (at_ms, line) in moves {
        let time = WallTime { micros: at_ms.saturating_mul(1000) }.to_string().replace('T', " ");
        let time = time.split('.').next().unwrap_or_default();
        let _ = write!(html, "<li><small>{time} UTC</small> {line}</li>");
    }
    html.push_str("</ol>");
}

#[cfg(test)]
mod tests {
    use lifesign_control::report::sample::good;

    use super::*;

    #[test]
    fn each_move_is_one_line_with_reason_and_outage() {
        let entry = |day: u64, holder, why: &str, outage_ms| Entry {
            group: "www".to_owned(),
            at_ms: day * KEPT_MS / 30,
            holder,
            why: why.to_owned(),
            outage_ms,
        };
        let node = |name: &str| Holder::Node(name.to_owned());
        let entries = vec![
            entry(1, node("alpha"), "", None),
            entry(20, node("beta"), "<b>fire", Some(2500)),
            entry(22, Holder::Unknown, "", None),
            entry(23, node("beta"), "", None),
        ];
        let mut html = String::new();
        write(&mut html, &good(), &History { revision: 1, entries }, KEPT_MS * 35 / 30);
        let line = "<li><small>1970-01-21 00:00:00 UTC</small> <span><b>www</b> alpha → beta: \
                    &lt;b&gt;fire</span> <small>outage 2.5 s</small></li>";
        assert!(html.contains(line) && html.matches("<li>").count() == 1, "{html}");
        for part in ["s0\" x=\"0\" width=\"360\"", "unknown\" x=\"408\" width=\"24\""] {
            assert!(html.contains(part), "{part}: {html}");
        }
    }
}
