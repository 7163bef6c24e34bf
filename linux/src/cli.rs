//! The released names below `lifesign::cli`.

pub use lifesign_cli::{command, main};
