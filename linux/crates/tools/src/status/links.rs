//! The part of a status page about links, with the ports and dongles of serial links.

use core::fmt::Write;

use lifesign_control::report::{DongleReport, LinkReport, NetworkReport, PortReport, Status};
use lifesign_os::text::{Page, Paint, list, span, wrap};

use super::column;

/// Writes a row for each link, and details below it.
pub(super) fn write(text: &mut String, report: &Status, page: Page) {
    let names = column("LINK", report.links.iter().map(|link| link.name.as_str()), 10);
    let heading = format!(
        "{:names$}{:16}{:>11}{:>11}{:>9}{:>10}  STATE",
        "LINK", "INTERFACE", "SENT", "RECEIVED", "DROPPED", "REJECTED"
    );
    let _ = writeln!(text, "{}", page.paint(Paint::Heading, &heading));
    for link in &report.links {
        let rejected: u64 = link.rejected.values().sum();
        let _ = writeln!(
            text,
            "{}  {}{:>11}{:>11}{:>9}{rejected:>10}  {}",
            page.fit(&link.name, names - 2),
            page.fit(&adapter_text(link), 16),
            link.sent,
            link.received,
            link.drops,
            if link.is_up() { "up".to_owned() } else { page.paint(Paint::Bad, "down") },
        );
        if !link.is_up() && link.ports.is_empty() {
            text.push_str(&wrap("    ", &link.state));
        }
        for port in &link.ports {
            text.push_str(&wrap("    ", &port_text(port)));
        }
        if let Some(dongle) = &link.dongle {
            text.push_str(&wrap("    ", &dongle_text(dongle)));
        }
        let kinds: Vec<String> =
            link.rejected.iter().map(|(kind, count)| format!("{count} {kind}")).collect();
        if !kinds.is_empty() {
            text.push_str(&wrap("    rejected: ", &kinds.join(", ")));
        }
    }
    for network in &report.networks {
        text.push_str(&wrap("", &network_text(network)));
    }
    text.push('\n');
}

/// Writes a line for each link, port, dongle and network that is not in order.
pub(super) fn write_faults(text: &mut String, report: &Status) {
    for link in &report.links {
        let is_down = !link.is_up() && link.ports.is_empty();
        let ports = link.ports.iter().filter(|port| port.diagnosis.as_deref() != Some("good"));
        let dongle =
            link.dongle.iter().filter(|it| it.promises != Some(true) || !it.faults.is_empty());
        let faults = is_down.then(|| link.state.clone()).into_iter();
        for fault in faults.chain(ports.map(port_text)).chain(dongle.map(dongle_text)) {
            text.push_str(&wrap("link        ", &format!("{}: {fault}", link.name)));
        }
    }
    for network in &report.networks {
        if !network.is_able || network.adapters.iter().any(|it| it.verdict != "well") {
            text.push_str(&wrap("", &network_text(network)));
        }
    }
}

/// Returns the state of the adapters of a network as a sentence.
fn network_text(network: &NetworkReport) -> String {
    let adapters = network.adapters.iter().map(|seat| {
        let serves: Vec<&str> = seat.serves.iter().map(String::as_str).collect();
        let serves =
            if serves.is_empty() { String::new() } else { format!(" ({})", list(&serves)) };
        format!("{}{serves} {}", seat.adapter, seat.why)
    });
    format!("network {}: {}", network.name, adapters.collect::<Vec<_>>().join("; "))
}

/// Returns the adapter of a link, or its kind and speed.
fn adapter_text(link: &LinkReport) -> String {
    match link.speed {
        Some(speed) => format!("serial {speed}"),
        None => link.adapter.clone(),
    }
}

/// Returns the state of a port as one line.
fn port_text(port: &PortReport) -> String {
    let said = port.diagnosis.as_deref().unwrap_or(&port.state);
    let errors = port.line_errors;
    let counts = [
        (port.lost, "lost"),
        (port.garbage, "damaged"),
        (errors.map_or(0, |errors| errors.framing), "framing errors"),
        (errors.map_or(0, |errors| errors.parity), "parity errors"),
        (errors.map_or(0, |errors| errors.overruns), "overruns"),
        (errors.map_or(0, |errors| errors.breaks), "breaks"),
        (port.hang_ups, "hang-ups"),
    ];
    let counts = counts.iter().filter(|(count, _)| *count > 0);
    let mut counts: Vec<String> = counts.map(|(count, what)| format!("{count} {what}")).collect();
    match (port.latency_timer_ms, port.low_latency) {
        (Some(wait), _) if wait > 1 => {
            counts.push(format!("adapter delays bytes by up to {wait} ms"));
        }
        (_, Some(false)) => counts.push("driver delays bytes".to_owned()),
        _ => {}
    }
    if counts.is_empty() {
        return format!("{}: {said}", port.device);
    }
    format!("{}: {said} ({})", port.device, counts.join(", "))
}

/// Returns the name and state of a dongle as one line.
fn dongle_text(dongle: &DongleReport) -> String {
    let name = &dongle.witness;
    let (Some(firmware), Some(board)) = (&dongle.firmware, &dongle.board) else {
        return format!("dongle {name}: has not answered");
    };
    let uptime = dongle.uptime_ms.map(span).unwrap_or_default();
    let promises =
        if dongle.promises == Some(true) { "makes promises" } else { "makes no promises yet" };
    let mut said =
        format!("dongle {name}: {promises}, up {uptime}, firmware {firmware} on {board}");
    for fault in &dongle.faults {
        let _ = write!(said, "; {fault}");
    }
    said
}
