//! The evidence on which GOOD rests: the holder reads back what serves, each standby rehearses its
//! takeover, and all tell each other. It says which node should have a group, never whether one
//! may.
//!
//! | module | decides |
//! |---|---|
//! | [`condition`] | nothing: it has the rows of the table |
//! | [`schedule`] | when the host tests a precondition, and for how long the result counts |
//! | [`clients`] | what the answers for a virtual IP prove, and whose port is bad |
//! | [`evidence`] | when other nodes are told, and for how long their word counts |

pub mod clients;
pub mod condition;
pub mod evidence;
pub mod schedule;
