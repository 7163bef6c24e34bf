//! What lifesign promises, tried in virtual time.
//!
//! [`world`] runs the real nodes and the real witness in virtual time, with clocks that disagree,
//! links that lose, delay, duplicate and reorder, and processes that are killed, paused and
//! restarted. It watches from outside which node answers for each group: the kernel lease is an
//! actor of its own with its own clock. [`fault`] lists what can go wrong in it. What is [`seen`]
//! there goes to the [`oracle`], which judges it by what the README promises and never looks into
//! an engine. [`story`] has the words in which tests tell what happens there.
//!
//! A [`plan`] is one run as data: a seed draws it while it is played, [`shrink`] makes one small
//! that shows a fault, and those that have taught something are kept. [`trace`] tells a run one
//! event a line, with the marks of the [`scene`]; a [`campaign`] plays many seeds and counts, with
//! the [`coverage`] and the [`pairs`], what they met. The program `simulate` does all of that.
//!
//! [`explore`] tries everything that can happen in small clusters, [`reservation`] each order of a
//! shared disk's commands, and [`fuzz`] what any bytes do.
//! Nothing here needs the daemon, a privilege or a network.
//!
//! Tests of the daemon are in the package `lifesign-system-tests`. They use from here a [`scratch`]
//! for what they write, [`random`] numbers, and the list of programs that this project [`needs`].

pub mod campaign;
pub mod coverage;
pub mod explore;
pub mod fault;
pub mod fuzz;
pub mod oracle;
pub mod pairs;
pub mod plan;
pub mod random;
pub mod reservation;
pub mod scene;
pub mod scratch;
pub mod seen;
pub mod shrink;
pub mod story;
pub mod trace;
pub mod world;

use std::path::PathBuf;

pub use lifesign_test_runner::needs;

/// Returns the folder of the project's sources.
#[must_use]
pub fn sources() -> PathBuf {
    concat!(env!("CARGO_MANIFEST_DIR"), "/../..").into()
}
