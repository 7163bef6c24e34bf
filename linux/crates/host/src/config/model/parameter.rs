//! A parameter of an agent.

use core::ops::Range;

use serde::{Deserialize, Serialize};

/// One thing that an agent is told of a service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Parameter {
    /// Its name.
    pub name: String,
    /// Its value.
    pub value: String,
    /// Where its name stands in the settings, in bytes.
    pub span: Range<usize>,
}
