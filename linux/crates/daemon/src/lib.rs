//! The daemon: one thread that waits, reads, and carries out what a [`lifesign_node::Node`]
//! decides. It never waits for anything but the next event.
//!
//! Each part has a struct of its own. A method of a part gets what else it needs as an argument:
//! the node in most cases, and the jobs where it may run something. What concerns another part
//! comes back as a value. Only the files that stand beside the folders of the parts know all of
//! them.
//!
//! | part | what it owns |
//! |---|---|
//! | `Node` | what decides, the settings, the quorum disk, and the journal of alerts |
//! | `Jobs` | the executor, and what each of its jobs is for |
//! | `Disk` | the files that outlive the daemon |
//! | `Agreement`, `Reload` | the settings on which the servers agree, and the file that was read |
//! | `Texts`, `Given` | files of settings from and to other servers |
//! | `Groups` | addresses and their leases, routes, the record, the way to the supervisor |
//! | `Reachability` | links, dongles, pings, networks with several adapters |
//! | `Rehearsal` | what the tests of the rehearsal stand for |
//! | `Operators` | the control socket, notifications |
//! | `Companions` | client programs, clients' connections, the watchdog, the service manager |
//! | `WakeUps` | the epoll set, the timer and the signals |
//!
//! `event_loop` carries out the node's effects. `wording` says what it has found. `startup` makes
//! the parts, `reload` has them go on with changed settings, and `leaving` ends them once the node
//! has left.
#![cfg(any(test, feature = "__internal"))]
#![allow(
    missing_docs,
    missing_debug_implementations,
    clippy::missing_errors_doc,
    clippy::missing_panics_doc,
    clippy::must_use_candidate,
    reason = "only the workspace uses this crate"
)]

mod alert;
mod apply;
mod clean;
mod companions;
mod config_transfer;
mod disk;
mod event_loop;
mod exchange;
mod files;
mod first_sweep;
mod groups;
mod history_file;
mod jobs;
mod journal;
mod keepalived;
mod keys;
mod leaving;
mod leftovers;
mod link_trial;
mod loading;
mod namesakes;
mod news;
mod node;
mod notes;
mod operators;
pub mod options;
mod order;
mod overview;
mod preflight;
mod prerequisites;
mod processes;
pub mod program;
mod programs;
mod progress;
mod quorum_disk;
mod reachability;
mod recovery;
mod rehearsal;
mod reload;
mod report;
mod requests;
mod restart;
mod service_restart;
mod single_instance;
pub mod startup;
mod stop_time;
mod test_run;
mod wake_ups;
mod wiring;
pub mod witness_server;
mod witnesses;
mod wording;

use lifesign_core::node::NodeSet;
use lifesign_core::time::Instant;
use lifesign_host::agreement::Agreement;

use self::companions::Companions;
use self::config_transfer::Texts;
use self::disk::Disk;
use self::files::{Given, Reload};
use self::groups::Groups;
use self::jobs::Jobs;
use self::node::Node;
use self::operators::Operators;
use self::overview::Elsewhere;
use self::reachability::Reachability;
use self::rehearsal::Rehearsal;
use self::single_instance::SingleInstance;
use self::wake_ups::{Ready, WakeUps};

pub use self::clean::clean;
pub use self::options::{Options, StartError};
pub use self::startup::run;

/// Everything the decision thread works with.
#[derive(Debug)]
struct Daemon {
    node: Node,
    jobs: Jobs,
    disk: Disk,
    agreement: Agreement,
    texts: Texts,
    elsewhere: Elsewhere,
    rehearsal: Rehearsal,
    given: Given,
    groups: Groups,
    reachability: Reachability,
    operators: Operators,
    companions: Companions,
    wake_ups: WakeUps,
    /// What has something to read in this turn.
    ready: Ready,
    reload: Reload,
    /// Keeps another daemon away from this machine, and lets it know when this one ends.
    instance: SingleInstance,
    /// When the parts last looked whether people should know of something.
    last_look: Instant,
    /// The witnesses to which supervisor and dongles speak under derived keys.
    derived_key_users: NodeSet,
}
