//! Processes beside the decision thread, and the programs that they run.
//!
//! | module | what it is |
//! |---|---|
//! | [`executor`] | runs commands and writes files for the daemon |
//! | `process_tracking` | runs the commands of a replica in turn, and kills one that hangs |
//! | [`supervisor`] | outlives a killed daemon and cleans up behind it |
//! | [`watchdog`] | feeds the device that resets a machine on which services do not stop in time |
//! | `quorum_disk` | reads and writes the disk that is the witness, and may hang |
//! | [`agent`] | service and fence agents: their command lines, and what their exit codes mean |
//! | [`commands`], [`everywhere`] | the jobs of the node as commands, and what their ends mean |
//! | [`started_services`] | what the daemon tells its supervisor and its record |
//! | [`teardown`], [`leftovers`], [`sweeps`] | stop what a dead daemon has left |
//! | [`probe`] | looks whether what clients need works on this machine |
//! | [`http_helper`] | the command that makes an HTTP request for the daemon |
//! | `keepalived` | finds a keepalived on this machine that has one of our virtual IPs |

pub mod agent;
pub mod commands;
pub mod everywhere;
pub mod executor;
pub mod http_helper;
pub mod keepalived;
pub mod leftovers;
pub mod output;
pub mod probe;
pub mod process_tracking;
pub mod quorum_disk;
pub mod started_services;
pub mod supervisor;
pub mod sweeps;
pub mod teardown;
pub mod watchdog;

/// Why a process ends that may not go on.
pub const SET_BACK: &str = "this host was rolled back to an earlier state, such as a \
     snapshot, or runs twice: start lifesign again";
