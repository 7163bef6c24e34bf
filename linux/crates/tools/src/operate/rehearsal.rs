//! What commands that move groups wait for, so that neither they nor the next command meet an
//! outdated result of the rehearsal.

use std::path::Path;

use lifesign_control::client::give_order;
use lifesign_control::protocol::Order;
use lifesign_control::report::evidence::{EvidenceReport, State};
use lifesign_core::time::Duration;
use lifesign_os::clock;

use super::{EACH, LIMIT, report};

/// How long a move waits for repeated tests, and for the first results after it.
const BEFORE: Duration = Duration::from_millis(10_000);
const AFTER: Duration = Duration::from_millis(1000);

/// Has the tests run again if one of `group` has failed, since that may just have been mended.
pub(super) fn repeat_if_failed(control: &Path, group: Option<&str>) -> Result<(), String> {
    let has_failed = |evidence: &EvidenceReport| {
        let failed =
            evidence.findings().filter(|it| it.state == State::Fails && it.kind.is_tested());
        failed.filter_map(|it| it.group.as_deref()).any(|it| group.is_none_or(|name| it == name))
    };
    if report(control)?.evidence.as_ref().is_some_and(has_failed) {
        give_order(control, Order::Rehearse { begin: true }, LIMIT).map_err(|it| it.to_string())?;
        wait_while(control, BEFORE, |it| has_failed(it) && !it.rehearsing.is_empty());
    }
    Ok(())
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
