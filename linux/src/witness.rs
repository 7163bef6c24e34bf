//! The released names below `lifesign::witness`.

pub use lifesign_daemon::witness_server::{Options, WitnessError, run};
