//! What commands that move groups wait for, so that neither they nor the next command meet an
//! outdated result of the rehearsal.

use std::path::Path;

use lifesign_control::client::give_order;
use lifesign_control::protocol::Order;
use lifesign_control::report::Status;
use lifesign_control::report::evidence::{EvidenceReport, State};
use lifesign_core::time::Duration;
use lifesign_os::clock;

use super::{EACH, LIMIT, report};

/// How long a move waits for repeated tests, and for the first results after it.
const BEFORE: Duration = Duration::from_millis(10_000);
const AFTER: Duration = Duration::from_millis(1000);

/// Returns a report. If a test of `group` has failed, all run again first, since it may just have
/// been mended.
pub(super) fn report_after_repair(control: &Path, group: Option<&str>) -> Result<Status, String> {
    let has_failed = |evidence: &EvidenceReport| {
        let failed =
            evidence.findings().filter(|it| it.state == State::Fails && it.kind.is_tested());
        failed.filter_map(|it| it.group.as_deref()).any(|it| group.is_none_or(|name| it == name))
    };
    let first = report(control)?;
    if !first.evidence.as_ref().is_some_and(has_failed) {
        return Ok(first);
    }
    give_order(control, Order::Rehearse { begin: true }, LIMIT).map_err(|it| it.to_string())?;
    wait_while(control, BEFORE, |it| has_failed(it) && !it.rehearsing.is_empty());
    report(control)
}

/// Waits a moment for the nodes to test in their new roles.
pub(super) fn await_results(control: &Path) {
    wait_while(control, AFTER, |it| it.findings().any(|it| it.state == State::Unknown));
}

fn wait_while(control: &Path, limit: Duration, is_open: impl Fn(&EvidenceReport) -> bool) {
    let until = clock::now() + limit;
    let evidence = || report(control).ok()?.evidence;
    while clock::now() < until && evidence().as_ref().is_some_and(&is_open) {
        std::thread::sleep(std::time::Duration::from_micros(EACH.as_micros()));
    }
}
