//! What a changed setting waits for.

use core::fmt;

/// What has to happen before a setting is in force; the later ones bring the earlier ones about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Needs {
    /// Its group starts on this server.
    GroupStart,
    /// The daemon of this server is restarted.
    Restart,
    /// All living servers read the same file.
    Agreement,
    /// Nothing: the servers have agreed on other settings since this file was written.
    Outdated,
    /// The daemons of all servers are restarted, one after the other.
    RestartOfEach,
    /// The whole cluster is stopped in between.
    ClusterStop,
}

impl Needs {
    /// Returns its word in reports.
    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Self::GroupStart => "group-start",
            Self::Restart => "restart",
            Self::Agreement => "agreement",
            Self::Outdated => "outdated",
            Self::RestartOfEach => "restart-of-each",
            Self::ClusterStop => "cluster-stop",
        }
    }
}

/// Says what to do.
impl fmt::Display for Needs {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::GroupStart => {
                "active when the group next starts here, or by `lifesign restart GROUP`"
            }
            Self::Restart => "restart lifesign on this node",
            Self::Agreement => {
                "active once all live nodes have read the same file: install it there, and reload \
                 lifesign"
            }
            Self::Outdated => {
                "the nodes have agreed on a newer configuration: `lifesign settings --write` \
                 writes it to the file"
            }
            Self::RestartOfEach => {
                "install the same file on all nodes, and restart lifesign on one after the other"
            }
            Self::ClusterStop => {
                "install the same file on all nodes, stop lifesign on all of them, and start it \
                 again"
            }
        })
    }
}
