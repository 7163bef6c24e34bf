//! The form for actions, beside the part of the page that changes.

use core::fmt::Write;

use lifesign_control::report::{PeerKind, Status};

use super::text::Text;

/// Writes the form; it works without the script.
pub(super) fn write(html: &mut String, report: &Status) {
    let node = &report.node;
    let mut actions = vec![
        ("standby".to_owned(), format!("move away from {node} (standby mode)")),
        ("takeover".to_owned(), format!("move to {node} (takeover)")),
    ];
    let others = report.peers.iter().filter(|peer| peer.kind == PeerKind::Node);
    actions.extend(
        others.map(|peer| (format!("move {}", peer.name), format!("move to {}", peer.name))),
    );
    actions.extend(
        [
            ("maintenance on 1h", "start maintenance for an hour"),
            ("maintenance off", "end maintenance"),
        ]
        .map(|(value, text)| (value.to_owned(), text.to_owned())),
    );
    html.push_str(
        "<details><summary>Act</summary><form method=\"post\" action=\"actions\">\
         <label>What <select name=\"action\">",
    );
    for (value, text) in &actions {
        let _ = write!(html, "<option value=\"{}\">{}</option>", Text(value), Text(text));
    }
    html.push_str("</select></label><label>Group <select name=\"group\">");
    html.push_str("<option value=\"\">all groups</option>");
    for group in &report.groups {
        let _ = write!(html, "<option>{}</option>", Text(&group.name));
    }
    html.push_str(
        "</select></label><label>Access token <input type=\"password\" name=\"token\" required \
         autocomplete=\"current-password\"></label><button>Do it</button>\
         <output role=\"status\"></output></form></details>\n",
    );
}
