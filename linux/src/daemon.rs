//! The released names below `lifesign::daemon`.

pub use lifesign_daemon::options::{Options, StartError};
pub use lifesign_daemon::startup::run;
