//! What an operator should do where the cluster does not become GOOD by itself.
//! `status` and `why` put it into words, and a simulated operator follows it.

use lifesign_core::node::{NodeId, NodeSet};
use serde::{Deserialize, Serialize};

/// One thing to do. The harmless and the likely come first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Advice {
    /// What it is.
    pub remedy: Remedy,
    /// Whom it is about, if not this node.
    pub members: NodeSet,
}

/// What is advised.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Remedy {
    /// No link of this node is up: give it its address, or write its address into its file.
    RepairLinks,
    /// This node is no member: stop it, or apply a file that has it on a member.
    StopOrAdd,
    /// A service does not stop on the members: end it, or correct its command.
    MendStop,
    /// The members cannot be fenced: repair the device, or confirm that they are off.
    MendFence,
    /// Two machines run as each of the members: switch the copy off.
    SwitchOffCopy,
    /// A copy has displaced the members: restart them, once it is off.
    Restart,
    /// The members do not answer: open their firewalls, or else restart this node.
    OpenFirewall,
    /// The members are silent: start or replace them, correct their addresses, open firewalls.
    /// A witness is also silent to a node that a copy has displaced: restart that node.
    Reach,
    /// Copy the active configuration from another node, and restart this one.
    FetchFile,
    /// The members were installed with other services or witnesses: install the wrong side anew.
    Reinstall,
    /// This node's file waits for the members: apply it, or else write the active one.
    ApplyFile,
    /// The members were declared gone, and are back: write the active file, and apply it.
    Readmit,
    /// Declare the members gone, if they are so for good.
    Recover,
    /// A later release has a name for it.
    #[serde(other)]
    Other,
}

impl Remedy {
    pub(crate) const fn here(self) -> Advice {
        Advice { remedy: self, members: NodeSet::EMPTY }
    }

    /// Returns the advice, unless there are no `members`.
    pub(crate) fn about(self, members: impl IntoIterator<Item = NodeId>) -> Option<Advice> {
        let members: NodeSet = members.into_iter().collect();
        (!members.is_empty()).then_some(Advice { remedy: self, members })
    }
}
