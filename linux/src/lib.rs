//! The Linux side of lifesign around `lifesign-core`: the daemon, the quorum server and every
//! command.
//!
//! # Areas
//!
//! An area imports only areas on lower floors; neighbours on one floor do not know each other.
//! Tests may also use the laboratory.
//!
//! | floor | area | what it is |
//! |---|---|---|
//! | 1 | [`cli`] | the command line: grammar, printing, exit status |
//! | 2 | [`lab`] | machines, cables and hardware in software, for the demonstration and for tests |
//! | 3 | [`daemon`] | one thread that decides, and never waits for anything but the next event |
//! | 3 | [`witness`] | the quorum server |
//! | 3 | [`commands`] | what all other commands do |
//! | 3 | [`web`] | the programs `lifesign-web` and `lifesign-http` |
//! | 4 | [`control`] | the control socket: requests, reports, events, explanations |
//! | 5 | [`process`] | processes beside the decision thread, and the programs that they run |
//! | 6 | [`state`] | what outlives the daemon, on disk |
//! | 7 | [`settings`] | the settings files, checked in full before anything is touched |
//! | 8 | [`net`] | heartbeat links, service addresses, connections of clients |
//! | 9 | [`system`] | clocks, logs, files, and every system call without a safe wrapper |
//!
//! # The path of a heartbeat
//!
//! [`net::link`] receives a datagram, an Ethernet frame or bytes from a serial line. The daemon's
//! event loop hands the frame to the engine of `lifesign-core`, which checks its signature and
//! counts promises. What the engine decides (to hold a group, to let it go) comes back as events.
//! [`net::address`] extends the kernel lease of the service addresses, adds or deletes them, and
//! the engine's own heartbeat leaves by every link.
//!
//! # The path of an order
//!
//! `lifesign standby www` becomes a request of [`control::protocol`] on the control socket. The
//! daemon asks its engine, answers that the order is accepted or why not, and
//! [`commands::operate`] asks for reports until the group has moved.
//!
//! # The processes of one node
//!
//! | process | what it does | when the daemon dies |
//! |---|---|---|
//! | daemon, [`daemon`] | decides, with real-time priority and locked memory; never starts a program or writes a file | |
//! | executor, [`process::executor`] | runs commands, writes files and log lines, for the other two | goes on for the supervisor |
//! | supervisor, [`process::supervisor`] | waits for the daemon's end | takes addresses down, stops services, tells the peers |
//! | watchdog feeder, [`process::watchdog`] | feeds the hardware watchdog, where there is one | stops feeding if services are left running |

pub mod cli;
pub mod commands;
pub mod control;
pub mod daemon;
pub mod lab;
pub mod net;
pub mod process;
mod released;
pub mod settings;
pub mod state;
pub mod system;
pub mod web;
pub mod witness;

#[doc(hidden)]
pub use released::*;
