//! The agents that are part of lifesign, and what the settings tell them.
//!
//! What they do is in [`process::agent::own`](crate::process::agent::built_in).

pub mod dns;
pub mod route;

use core::fmt;
use core::str::FromStr;

use serde::{Deserialize, Serialize};

use self::dns::Plan;
use self::route::RoutePlan;

/// Which of our own agents.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Own {
    /// Records of a name server.
    Dns,
    /// A host route.
    Route,
}

impl Own {
    /// Every one.
    pub const ALL: [Self; 2] = [Self::Dns, Self::Route];

    /// Returns its word in the settings, after `lifesign:`.
    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Self::Dns => "dns",
            Self::Route => "route",
        }
    }

    /// Returns the names of its parameters, each with whether nodes may have different ones.
    #[must_use]
    pub const fn parameters(self) -> &'static [(&'static str, bool)] {
        match self {
            Self::Dns => Plan::PARAMETERS,
            Self::Route => RoutePlan::PARAMETERS,
        }
    }
}

impl fmt::Display for Own {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.word())
    }
}

impl FromStr for Own {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let found = Self::ALL.into_iter().find(|own| own.word() == text);
        found.ok_or_else(|| {
            let known = Self::ALL.map(Self::word);
            format!("there is no such agent; known: {}", known.join(", "))
        })
    }
}

/// What is wrong with parameters: which of them, if it is one, why, and what to do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fault {
    /// The parameter's name; none where one is missing.
    pub name: Option<String>,
    /// What is wrong.
    pub why: String,
    /// What to do.
    pub hint: String,
}

impl Fault {
    pub(crate) fn of(name: &str, why: impl Into<String>, hint: impl Into<String>) -> Self {
        Self { name: Some(name.to_owned()), why: why.into(), hint: hint.into() }
    }

    /// The parameter `name` is not there; it could be `example`.
    pub(crate) fn missing(name: &str, example: &str) -> Self {
        let why = format!("the parameter `{name}` is missing");
        Self { name: None, why, hint: format!("add `parameters = {{ {name} = {example} }}`") }
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.name {
            Some(name) => write!(formatter, "{name}: {}; {}", self.why, self.hint),
            None => write!(formatter, "{}; {}", self.why, self.hint),
        }
    }
}
