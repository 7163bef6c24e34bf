//! `lifesign recover`: tells the daemon which members are gone for good.

use std::path::Path;

use lifesign_control::protocol::Order;
use lifesign_os::clock;
use lifesign_os::text::list;

use super::operate::{order, report};

/// How often the daemon is asked whether it has saved the recovery.
const EACH: std::time::Duration = std::time::Duration::from_millis(20);

/// Returns what a person has to know before the members called `gone` are declared so.
///
/// # Errors
/// Why the daemon at `control` would refuse that.
pub fn risk(control: &Path, gone: &[String]) -> Result<String, String> {
    order(control, Order::Recover { gone: gone.to_vec(), dry_run: true })?;
    let report = report(control)?;
    let replicas = match report.overview.replicas.is_empty() {
        true => "",
        false => "\nA replicated group then waits for `lifesign takeover GROUP --lose-data`.",
    };
    let (me, names) = (&report.node, list(&gone.iter().map(String::as_str).collect::<Vec<_>>()));
    let what = if report.settings.known { "its saved configuration" } else { "its own file" };
    let (without, who) = match gone {
        [] => (String::new(), "If a node unknown to it still runs".to_owned()),
        _ => (format!(", and without {names}"), format!("If {names} can still run, now or later")),
    };
    Ok(format!(
        "{me} will activate {what} without a vote{without}.\n\
         {who}, and cannot hear {me}, there may be two holders (split brain): both answer for the \
         virtual IPs, and both write to the data.\n\
         Writes and configuration changes that have not reached the survivors are lost.{replicas}"
    ))
}

/// Declares them gone, and returns what was done once it is on the disk.
///
/// # Errors
/// Why that is refused, or that the disk fails.
pub fn declare(control: &Path, gone: &[String]) -> Result<String, String> {
    let until =
        clock::now() + order(control, Order::Recover { gone: gone.to_vec(), dry_run: false })?;
    loop {
        std::thread::sleep(EACH);
        let report = report(control)?;
        let done = format!("active as configuration #{}", report.settings.epoch);
        if report.overview.settings_saved {
            let next = "; once they are back or replaced, `lifesign apply` gives them their votes";
            return Ok(done + if gone.is_empty() { "" } else { next });
        } else if clock::now().has_reached(until) {
            return Err(format!("{done}, but not saved: repair the disk before a restart"));
        }
    }
}
