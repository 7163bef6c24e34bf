//! What the keys of `lifesign top` can do to groups.

use std::path::Path;

use lifesign_control::report::Status;
use lifesign_core::time::Duration;
use lifesign_os::text::span;

use crate::operate::{AdminCommand, Move, Outcome, relocate, run_admin_command};

/// How long maintenance lasts that was started by a key.
const MAINTENANCE: Duration = Duration::from_millis(3_600_000);

/// Something that is done to a group, or to all groups.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Action {
    group: Option<String>,
    node: String,
    deed: Deed,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Deed {
    Standby,
    Takeover,
    Maintain,
    Resume,
}

impl Action {
    /// Returns what `letter` stands for, if it stands for anything.
    pub(super) fn of(letter: char, report: &Status, group: Option<&str>) -> Option<Self> {
        let mut chosen = report.groups.iter().filter(|it| group.is_none_or(|name| it.name == name));
        let deed = match letter {
            's' => Deed::Standby,
            't' => Deed::Takeover,
            'm' if chosen.any(|it| it.maintenance_left_ms.is_some()) => Deed::Resume,
            'm' => Deed::Maintain,
            _ => return None,
        };
        (!report.groups.is_empty()).then(|| Self {
            group: group.map(str::to_owned),
            node: report.node.clone(),
            deed,
        })
    }

    /// Returns what would be done, as a sentence.
    pub(super) fn question(&self) -> String {
        let (node, what) = (&self.node, self.group.as_deref().unwrap_or("all groups"));
        match self.deed {
            Deed::Standby => format!("move {what} away from {node}"),
            Deed::Takeover => format!("move {what} to {node}"),
            Deed::Maintain => {
                let lasting = span(MAINTENANCE.as_millis());
                format!("maintenance of {what} for {lasting}: what is served is not moved")
            }
            Deed::Resume => format!("end maintenance of {what}"),
        }
    }

    /// Has the daemon at `control` do it, and waits for the result.
    ///
    /// # Errors
    /// Says why the daemon refused, or why the result is unknown.
    pub fn run(&self, control: &Path) -> Result<Outcome, String> {
        let group = self.group.as_deref();
        match self.deed {
            Deed::Standby => relocate(control, group, Move::Away),
            Deed::Takeover => relocate(control, group, Move::Here),
            Deed::Maintain => {
                run_admin_command(control, group, &AdminCommand::Maintain(MAINTENANCE))
            }
            Deed::Resume => run_admin_command(control, group, &AdminCommand::Resume),
        }
    }
}
