//! The ports of serial links: what is told of each, and what is worth an alert.

use lifesign_control::report::{LineErrorsReport, PortReport};
use lifesign_core::node::LinkId;
use lifesign_core::time::Instant;
use lifesign_net::link::serial::diagnosis::Diagnosis;
use lifesign_net::link::serial::port::Port;
use lifesign_net::link::serial::terminal::LowLatency;
use lifesign_net::link::{Link, State};

use crate::alert::Alert;
use crate::node::Node;

/// Raises an alert for each port that cannot be had or hears what it should not, and ends the
/// others.
pub(super) fn look_at_ports(links: &[Link], node: &mut Node, now: Instant) {
    let faults = LinkId::all().zip(links).flat_map(|(id, link)| {
        link.ports().iter().enumerate().filter_map(move |(at, port)| {
            Some((
                Alert::Port(id, at),
                format!("port {} (link {})", fault(port, now)?, link.name()),
            ))
        })
    });
    node.replace_alerts(|alert| matches!(alert, Alert::Port(..)), faults.collect());
}

/// Returns what the status says of the ports of a link.
pub(super) fn reports(links: &[Link], link: LinkId, now: Instant) -> Vec<PortReport> {
    let ports = links.get(link.index()).map(|link| link.ports()).unwrap_or_default();
    ports.iter().map(|port| report(port, now)).collect()
}

/// Returns what is wrong at a port, if it is worth an alert. That nothing comes in is none: with a
/// peer that is alive, redundancy is lost and that is told.
fn fault(port: &Port, now: Instant) -> Option<String> {
    if port.state() != State::Up {
        return Some(port.to_string());
    }
    let diagnosis = port.diagnosis(now);
    match diagnosis {
        Diagnosis::Good | Diagnosis::Silent | Diagnosis::Noisy | Diagnosis::DongleAlone => None,
        Diagnosis::Noise
        | Diagnosis::Loopback
        | Diagnosis::Swapped
        | Diagnosis::Foreign
        | Diagnosis::OtherVersion => Some(format!("{}: {diagnosis}", port.device().display())),
    }
}

fn report(port: &Port, now: Instant) -> PortReport {
    let statistics = port.statistics();
    let is_up = port.state() == State::Up;
    let said = port.to_string();
    let state = said.strip_prefix(&format!("{}: ", port.device().display())).unwrap_or(&said);
    PortReport {
        device: port.device().display().to_string(),
        state: if is_up { "up".to_owned() } else { format!("down: {state}") },
        diagnosis: is_up.then(|| port.diagnosis(now).to_string()),
        sent: statistics.sent,
        received: statistics.received,
        relayed: statistics.relayed,
        copies: statistics.copies,
        returned: statistics.returned,
        low_latency: match port.low_latency() {
            Some(LowLatency::On) => Some(true),
            Some(LowLatency::Off | LowLatency::Refused) => Some(false),
            Some(LowLatency::Unknown) | None => None,
        },
        latency_timer_ms: port.latency_timer_ms(),
        lost: statistics.displaced + statistics.dropped,
        garbage: statistics.garbage.total(),
        line_errors: statistics.line_errors.map(|errors| LineErrorsReport {
            framing: errors.framing,
            parity: errors.parity,
            overruns: errors.overruns,
            breaks: errors.breaks,
        }),
        hang_ups: statistics.hang_ups,
        reopened: statistics.reopened,
    }
}
