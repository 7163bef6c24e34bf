//! Released types whose inner ones have changed, and the functions that take them.
//!
//! Each copy has its released fields and methods, and lets the inner type do the work: `inner`
//! converts it to that, and `from_inner` back.

#![allow(
    clippy::missing_errors_doc,
    clippy::must_use_candidate,
    reason = "the inner methods of the same names have the documentation"
)]

pub(crate) mod agent;
pub(crate) mod commands;
pub(crate) mod control;
pub(crate) mod conversion;
pub(crate) mod displays;
pub(crate) mod dongle;
pub(crate) mod numbers;
pub(crate) mod probe;
pub(crate) mod report;
pub(crate) mod settings;
pub(crate) mod settings_methods;
pub(crate) mod state;
pub(crate) mod supervisor;
pub(crate) mod url;
pub(crate) mod view;
