//! What the importers share.
//!
//! | file | what it is |
//! |---|---|
//! | `account` | errors and remarks, by file and line |
//! | `text` | TOML with comments |
//! | `output` | that text, with the line of the input that each part is from |
//! | `cluster` | the head of the file, quorum, witness and link |

pub(crate) mod account;
pub(crate) mod cluster;
pub(crate) mod output;
pub(crate) mod text;
