//! The effect of a watchdog on the inequality of a group with `guard = "stop"`.

use lifesign_core::config::Lease;
use lifesign_core::group::Guard;
use lifesign_core::node::NodeId;
use lifesign_core::time::Duration;
use lifesign_core::watchdog::overshoot;
use lifesign_host::config::safety::promise_for;
use lifesign_host::config::watchdog::{RESET_LIMIT, TIMEOUT};
use lifesign_host::config::{Config, Group, written_span};
use lifesign_host::process::watchdog::device::{TWOFOLD, identity};
use lifesign_os::text::list;
use serde::Serialize;

use super::millis;

/// The term K of a group with and without a watchdog, and the promise that each of them needs.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct WatchdogCheck {
    /// Whether there is a watchdog; if not, the times are the defaults.
    pub present: bool,
    /// W.
    pub timeout_ms: f64,
    /// F.
    pub reset_limit_ms: f64,
    /// K in the other case: without the watchdog, or with one.
    pub other_overshoot_ms: f64,
    /// L that leaves the same authority in the other case.
    pub other_promise_ms: f64,
}

impl WatchdogCheck {
    /// Returns the check of `group`, with the terms `lease` and the authority `authority`, if it
    /// has `guard = "stop"`.
    pub(super) fn new(
        settings: &Config,
        group: &Group,
        kernel: Duration,
        lease: &Lease,
        authority: Duration,
    ) -> Option<Self> {
        if group.guard != Guard::Stop {
            return None;
        }
        let present = settings.enforcing_watchdog(group);
        let known = settings.watchdog.as_ref();
        let (timeout, reset_limit) =
            known.map_or((TIMEOUT, RESET_LIMIT), |known| (known.timeout, known.reset_limit));
        let without = settings.lease_without_watchdog(group, kernel).overshoot;
        let other = match present {
            Some(_) => without,
            None => without.max(overshoot(timeout, reset_limit)),
        };
        let spent = authority + lease.stop + lease.granularity + other;
        Some(Self {
            present: present.is_some(),
            timeout_ms: millis(timeout),
            reset_limit_ms: millis(reset_limit),
            other_overshoot_ms: millis(other),
            other_promise_ms: millis(promise_for(spent, settings.clock_error)),
        })
    }

    /// Returns the source of K, if the watchdog sets it.
    pub(super) fn source(&self) -> Option<String> {
        let Self { present, timeout_ms, reset_limit_ms, .. } = self;
        present
            .then(|| format!("2 W + F of the watchdog, W {timeout_ms} ms, F {reset_limit_ms} ms"))
    }

    /// Returns what would change without the watchdog, or with one.
    pub(super) fn otherwise(&self) -> String {
        let (k, promise) = (self.other_overshoot_ms, self.other_promise_ms);
        if self.present {
            format!("without the watchdog K is {k} ms, and L = {promise} ms leaves the same D")
        } else {
            let (w, f) = (self.timeout_ms, self.reset_limit_ms);
            format!(
                "with a watchdog, W {w} ms and F {f} ms, K is {k} ms, and L = {promise} ms leaves \
                 the same D"
            )
        }
    }
}

/// Returns warnings about groups that nothing stops if the daemon hangs, and about an unused
/// watchdog.
pub(super) fn warnings(settings: &Config) -> Vec<String> {
    let unwatched = settings
        .groups
        .iter()
        .filter(|group| group.guard == Guard::Stop && settings.enforcing_watchdog(group).is_none());
    let unwatched: Vec<&str> = unwatched.map(|group| group.name.as_str()).collect();
    let mut warnings = Vec::new();
    if !unwatched.is_empty() {
        let plural = if unwatched.len() > 1 { "groups" } else { "group" };
        warnings.push(format!(
            "{plural} {}: guard \"stop\" relies only on stop commands: if the daemon hangs, \
             services keep running while they start on another node; add a `[watchdog]`, or use \
             guard = \"fence\"",
            list(&unwatched)
        ));
    }
    if let Some(watchdog) = &settings.watchdog {
        if !settings.groups.iter().any(|group| group.watchdog) {
            warnings.push(
                "the watchdog is not used: no group has guard = \"stop\" or watchdog = true"
                    .to_owned(),
            );
        } else if !watchdog.required {
            warnings.push(
                "the watchdog is not required: a node that cannot arm it still takes the groups, \
                 and then the inequality relies only on stop commands"
                    .to_owned(),
            );
        }
    }
    warnings
}

/// Returns a warning if the driver of the watchdog of node `me`, which is this machine, needs a
/// longer timeout.
pub(super) fn too_short_here(settings: &Config, me: NodeId) -> Option<String> {
    let watchdog = settings.watchdog.as_ref()?;
    let device = watchdog.device(me)?;
    let seconds = i32::try_from(watchdog.timeout.as_micros() / 1_000_000).ok()?;
    let why = TWOFOLD.refusal(&identity(device)?, seconds)?;
    Some(format!("watchdog {}: {why}", device.display()))
}

/// Returns the assumption about a watchdog.
pub(super) fn assumption(settings: &Config) -> Option<String> {
    let watchdog = settings.watchdog.as_ref()?;
    let enforces = settings.groups.iter().any(|it| settings.enforcing_watchdog(it).is_some());
    let span = written_span(watchdog.reset_limit);
    enforces.then(|| {
        format!(
            "a host is silent {span} after its watchdog has expired: a hardware watchdog resets at \
             once; softdog is a kernel timer, and does not help if the kernel hangs"
        )
    })
}
