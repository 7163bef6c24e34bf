//! `lifesign rehearse`: has all nodes test their conditions now, and shows the table.

use std::fmt::Write;
use std::path::Path;
use std::thread::sleep;
use std::time::Duration;

use lifesign_control::client::give_order;
use lifesign_control::protocol::{Order, Response};
use lifesign_control::report::Status;
use lifesign_control::report::evidence::{ConditionReport, kind_name};
use lifesign_os::text::{Page, Paint, wrap};

use crate::operate::{self, LIMIT, MISMATCH};
use crate::status::{column, evidence, first_line};

const PAUSE: Duration = Duration::from_millis(150);
/// After so many pauses people are told who is waited for.
const QUIET_PAUSES: usize = 20;

/// Returns the status with all conditions once every living node has run its tests. Each test has a
/// timeout, so that ends.
pub fn rehearse(control: &Path, tell: &mut dyn FnMut(&[String])) -> Result<Status, String> {
    if operate::report(control)?.evidence.is_none() {
        return Err(
            "the running daemon is of an earlier release, and does not rehearse; restart it"
                .to_owned(),
        );
    }
    let (mut pauses, mut was_done) = (0, false);
    loop {
        let answer = give_order(control, Order::Rehearse { begin: pauses == 0 }, LIMIT);
        let report = match answer.map_err(|error| error.to_string())? {
            Response::Report { report } => *report,
            Response::Refused { reason } => return Err(reason),
            _ => return Err(MISMATCH.to_owned()),
        };
        let busy = report.evidence.as_ref().map_or(&[][..], |it| &it.rehearsing);
        // One node's result can make another one test again.
        if std::mem::replace(&mut was_done, busy.is_empty()) && was_done {
            return Ok(report);
        } else if pauses == QUIET_PAUSES && !was_done {
            tell(busy);
        }
        pauses += 1;
        sleep(PAUSE);
    }
}

/// Returns the verdict, the conditions by node and group, and the forecast.
pub fn render(report: &Status, page: Page) -> String {
    let mut all: Vec<&ConditionReport> =
        report.evidence.iter().flat_map(|it| &it.conditions).collect();
    all.sort_by_key(|it| (&it.node, &it.group, it.kind));
    let what = |it: &ConditionReport| {
        let words = [&kind_name(it.kind), &it.subject, it.member.as_deref().unwrap_or_default()];
        words.into_iter().filter(|word| !word.is_empty()).collect::<Vec<&str>>().join(" ")
    };
    let names: Vec<String> = all.iter().map(|it| what(it)).collect();
    let nodes = column("NODE", all.iter().map(|it| it.node.as_str()), 16);
    let groups = column("GROUP", all.iter().filter_map(|it| it.group.as_deref()), 16);
    let kinds = column("CONDITION", names.iter().map(String::as_str), 30);
    let heading = format!("{:nodes$}{:groups$}{:kinds$}RESULT", "NODE", "GROUP", "CONDITION");
    let mut text =
        format!("{}\n{}\n", first_line(report, page), page.paint(Paint::Heading, &heading));
    for (it, name) in all.iter().zip(&names) {
        let cells =
            [(&*it.node, nodes), (it.group.as_deref().unwrap_or("-"), groups), (name, kinds)];
        let cells = cells.map(|(cell, width)| page.fit(cell, width - 2)).join("  ");
        let _ = writeln!(text, "{cells}  {}", page.paint(evidence::paint(it), it.word()));
        if !it.reason.is_empty() {
            text.push_str(&wrap("    ", &it.reason));
        }
    }
    text + "\n" + &evidence::forecast(report)
}
