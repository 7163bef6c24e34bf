//! The part of a status page about the members, and on which links they are heard.

use core::fmt::Write;

use lifesign_control::report::{PeerReport, Status};
use lifesign_control::summary::member::Member;
use lifesign_os::text::{Page, Paint, WIDTH};

use super::{Detail, column, write_row};

/// Writes a row for each member, and the marks of their links if these say more than the rows.
pub(super) fn write(text: &mut String, report: &Status, page: Page, detail: Detail) {
    let members = Member::all(report);
    let names = column("MEMBER", members.iter().map(|it| it.name), 16);
    let (firsts, addresses) = address_column(&members);
    let heading = format!("{:names$}{:11}{:addresses$}ROLE", "MEMBER", "STATE", "ADDRESS");
    let _ = writeln!(text, "{}", page.paint(Paint::Heading, &heading));
    for (member, address) in members.iter().zip(firsts) {
        let state = page.paint(member.health.paint(), &format!("{:11}", member.state));
        let row = format!("{}  {state}{address:addresses$}", page.fit(member.name, names - 2));
        write_row(text, (&row, names + 11 + addresses), &member.role);
        for address in member.addresses.iter().skip(1).filter(|_| detail.is_verbose()) {
            let _ = writeln!(text, "{:names$}{:11}{address}", "", "");
        }
    }
    text.push('\n');
    let is_partly_heard =
        |peer: &PeerReport| has_broken_link(peer) && peer.links.iter().any(|link| link.heard);
    if !report.peers.is_empty() && detail.shows(report.peers.iter().any(is_partly_heard)) {
        write_marks(text, report, page, names);
    }
}

/// Returns the first address of each member, and the width of their column.
pub(crate) fn address_column(members: &[Member<'_>]) -> (Vec<String>, usize) {
    let firsts = members.iter().map(|member| member.addresses.first());
    let cells: Vec<String> =
        firsts.map(|ip| ip.map_or_else(|| "-".to_owned(), ToString::to_string)).collect();
    let width = column("ADDRESS", cells.iter().map(String::as_str), usize::MAX);
    (cells, width)
}

fn has_broken_link(peer: &PeerReport) -> bool {
    peer.links.iter().any(|link| !(link.heard && link.hears_us))
}

fn write_marks(text: &mut String, report: &Status, page: Page, names: usize) {
    let share = WIDTH.saturating_sub(names) / report.links.len().max(1);
    let width = |link: &str| (link.chars().count() + 2).min(share).max(4);
    let mut heading = format!("{:names$}", "HEARD");
    for link in &report.links {
        let _ = write!(heading, "{}  ", page.fit(&link.name, width(&link.name) - 2));
    }
    let _ = writeln!(text, "{}", page.paint(Paint::Heading, heading.trim_end()));
    for peer in &report.peers {
        let mut line = format!("{}  ", page.fit(&peer.name, names - 2));
        for link in &report.links {
            let _ = write!(line, "{:1$}", mark(peer, &link.name, page), width(&link.name));
        }
        let _ = writeln!(text, "{}", line.trim_end());
    }
    if report.peers.iter().any(has_broken_link) {
        let (both, one, none) = mark_of(page);
        let legend = format!("{both} heard both ways, {one} one way, {none} silent");
        let _ = writeln!(text, "{:names$}{}", "", page.paint(Paint::Heading, &legend));
    }
    text.push('\n');
}

/// Returns the marks for a link that works both ways, one way, and not at all.
const fn mark_of(page: Page) -> (char, char, char) {
    if page.is_ascii { ('*', '/', 'x') } else { ('●', '◐', '✗') }
}

pub(crate) fn mark(peer: &PeerReport, link: &str, page: Page) -> char {
    let (both, one, none) = mark_of(page);
    match peer.links.iter().find(|other| other.link == link) {
        None => '-',
        Some(link) => match (link.heard, link.hears_us) {
            (true, true) => both,
            (true, false) | (false, true) => one,
            (false, false) => none,
        },
    }
}
