//! The result of a check as text, with every term of the inequality.

use core::fmt;

use super::{Bounds, Check, GroupCheck};

impl fmt::Display for Check {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(formatter, "{}, digest {}", self.heading, self.digest)?;
        for group in &self.groups {
            writeln!(formatter)?;
            let routing = self.routing.get(&group.name).map_or(&[][..], Vec::as_slice);
            group.write(formatter, &self.enforcer, routing)?;
            if let Some(bounds) = &group.bounds {
                group.write_bounds(formatter, bounds, self.no_failover.get(&group.name))?;
                match (self.is_fenced_pair, bounds.isolated_silent_ms) {
                    (true, _) => {
                        writeln!(formatter, "  an isolated holder serves until it is fenced")?;
                    }
                    (false, ms) => writeln!(
                        formatter,
                        "  an isolated holder is silent {ms:.1} ms after its last answered heartbeat"
                    )?,
                }
            }
        }
        for line in &self.lines {
            write!(formatter, "\n{line}")?;
        }
        if let Some(bytes) = self.record_bytes {
            let most = bytes >> 20;
            writeln!(
                formatter,
                "\nrecording: up to {most} MiB on each node, for `lifesign replay`"
            )?;
        }
        if !self.assumptions.is_empty() {
            writeln!(formatter)?;
        }
        for assumption in &self.assumptions {
            writeln!(formatter, "assumes: {assumption}")?;
        }
        if !self.warnings.is_empty() {
            writeln!(formatter)?;
        }
        for warning in &self.warnings {
            writeln!(formatter, "warning: {warning}")?;
        }
        for error in &self.errors {
            writeln!(formatter, "error: {error}")?;
        }
        writeln!(formatter)?;
        formatter.write_str(self.verdict())
    }
}

impl Check {
    /// Returns the result in one line, the last of the page.
    #[must_use]
    pub const fn verdict(&self) -> &'static str {
        verdict(self.accepted, self.safe, self.has_hazards())
    }
}

impl GroupCheck {
    fn write(
        &self,
        formatter: &mut fmt::Formatter<'_>,
        enforcer: &str,
        routing: &[String],
    ) -> fmt::Result {
        let terms = &self.terms;
        writeln!(
            formatter,
            "group {}, guard {}, on {}",
            self.name,
            self.guard,
            self.nodes.join(", ")
        )?;
        if let Some(mac) = &self.mac {
            writeln!(formatter, "  MAC address {mac}")?;
        }
        routing.iter().try_for_each(|entry| writeln!(formatter, "  {entry}"))?;
        let rho = f64::from(terms.clock_error_ppm) / 10_000.0;
        let stop = match self.guard {
            "stop" => "stop timeouts and margins",
            "fence" => "nodes that could still hold it are fenced",
            _ => "the kernel silences the virtual IPs",
        };
        let granularity = if terms.granularity_ms == 0.0 {
            "the kernel enforces the deadline"
        } else {
            "one heartbeat"
        };
        let watchdog = self.watchdog.and_then(|watchdog| watchdog.source());
        let enforcer = watchdog.as_deref().unwrap_or(enforcer);
        let overshoot = if watchdog.is_some() { "overshoot" } else { "kernel overshoot" };
        for (letter, name, value, unit, why) in [
            ("L", "promise", terms.promise_ms, "ms", "on the clock of a voter"),
            ("rho", "clock drift", rho, "% ", "of every clock"),
            ("S", "stop budget", terms.stop_ms, "ms", stop),
            ("g", "daemon lateness", terms.granularity_ms, "ms", granularity),
            ("K", overshoot, terms.overshoot_ms, "ms", enforcer),
            ("D", "authority", terms.authority_ms, "ms", "what is left"),
        ] {
            writeln!(formatter, "  {letter:<3}  {name:<20} {value:>11.3} {unit}  {why}")?;
        }
        let sum = terms.authority_ms + terms.stop_ms + terms.granularity_ms + terms.overshoot_ms;
        let relation = if self.bounds.is_some() { "<=" } else { "leaves D too short within" };
        writeln!(
            formatter,
            "  D + S + g + K = {:.3} ms {relation} L * (1 - rho) / (1 + rho) = {:.3} ms",
            sum, terms.secured_ms
        )?;
        if let Some(watchdog) = &self.watchdog {
            writeln!(formatter, "  {}", watchdog.otherwise())?;
        }
        Ok(())
    }

    fn write_bounds(
        &self,
        formatter: &mut fmt::Formatter<'_>,
        bounds: &Bounds,
        no_failover: Option<&String>,
    ) -> fmt::Result {
        writeln!(
            formatter,
            "  tolerates {} lost in a row before a peer counts as dead, {} before the holder \
             gives up",
            heartbeats(self.survives.dead),
            self.survives.authority,
        )?;
        writeln!(formatter, "  longest time without an answer")?;
        let sum: Vec<String> = bounds
            .crash_terms
            .iter()
            .filter(|(_, term)| *term > 0.0)
            .map(|(name, term)| format!("{term:.1} {name}"))
            .collect();
        let times = [
            ("crash of the holder", no_failover.is_none().then_some(bounds.crash_ms)),
            ("daemon killed", no_failover.is_none().then_some(bounds.daemon_killed_ms)),
            ("graceful switchover", (self.nodes.len() > 1).then_some(bounds.switchover_ms)),
            ("interface unplugged", bounds.swap.map(|swap| swap.no_carrier_ms)),
            ("interface silent", bounds.swap.map(|swap| swap.silent_ms)),
        ];
        let times = times.into_iter().filter_map(|(what, value)| Some((what, value?)));
        for (what, value) in times {
            writeln!(formatter, "    {what:<23} {value:>11.1} ms")?;
        }
        match no_failover {
            Some(why) => writeln!(formatter, "    after a crash: no failover: {why}")?,
            None => writeln!(formatter, "    after a crash: {}", sum.join(" + "))?,
        }
        if bounds.services_start_ms > 0.0 {
            let start = bounds.services_start_ms;
            writeln!(formatter, "    plus up to {start} ms until its services have started")?;
        }
        Ok(())
    }
}

fn heartbeats(count: u64) -> String {
    if count == 1 { "1 heartbeat".to_owned() } else { format!("{count} heartbeats") }
}

/// Returns the last line of the page.
pub const fn verdict(is_accepted: bool, is_safe: bool, has_hazards: bool) -> &'static str {
    match (is_accepted, is_safe) {
        (true, _) if has_hazards => {
            "NOT SAFE: a service can damage data or its node; a warning names the line to write"
        }
        (true, true) => "SAFE: no two nodes can answer for one virtual IP",
        (true, false) => {
            "NOT SAFE, as this configuration accepts: two nodes can answer for one virtual IP"
        }
        (false, _) => "REFUSED: lifesign does not run with this configuration",
    }
}
