//! A report as metrics in the `OpenMetrics` format, for Prometheus and whatever else reads it.
//!
//! Every server reports on itself, so that the metrics of a cluster can be added up. All series of
//! a server have the labels `cluster` and `node`. A state is a value and never a label, so no
//! series ends because something has changed. What a report of an earlier release does not say is
//! left out.

mod exposition;
mod network;
mod node;
mod replication;
mod witness;

use lifesign_control::protocol::Picture;

/// The media type of the text that [`render`] returns.
pub const CONTENT_TYPE: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

/// Returns the metrics of a daemon or a witness server.
pub fn render(picture: &Picture) -> String {
    match picture {
        Picture::Report(report) => exposition::text(
            node::of_itself(report)
                .into_iter()
                .chain(node::of_groups(report))
                .chain(replication::families(report, &report.overview.replicas))
                .chain(network::families(report)),
        ),
        Picture::Witness(report) => exposition::text(witness::families(report)),
    }
}

/// Returns an `OpenMetrics` exposition in the text format of Prometheus. There a family is called
/// like its samples, and has neither a unit nor the type `info`.
pub(super) fn classic(text: &str) -> String {
    let mut suffix = "";
    let lines = text.lines().filter_map(|line| match line.splitn(4, ' ').collect::<Vec<_>>()[..] {
        ["#", "TYPE", name, kind] => {
            let classic;
            (classic, suffix) = match kind {
                "counter" => (kind, "_total"),
                "info" => ("gauge", "_info"),
                _ => (kind, ""),
            };
            Some(format!("# TYPE {name}{suffix} {classic}\n"))
        }
        ["#", "HELP", name, help] => Some(format!("# HELP {name}{suffix} {help}\n")),
        ["#", "UNIT", ..] => None,
        _ => Some(format!("{line}\n")),
    });
    lines.collect()
}

#[cfg(test)]
mod tests;
