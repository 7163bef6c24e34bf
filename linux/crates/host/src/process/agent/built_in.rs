//! The agents that are part of lifesign: what shows clients the way to a group that has started.
//!
//! | agent | start | stop |
//! |---|---|---|
//! | `lifesign:dns` | writes A and AAAA records, with the token beside them | takes them away |
//! | `lifesign:route` | adds a host route, which a routing daemon passes on | deletes it |
//!
//! Order, limits, monitors and failures are those of every service. They run as children of the
//! executor, as `lifesign agent dns start NAME=VALUE..`, and say in one line what is wrong.
//!
//! Messages and signatures are our own code. `hickory-proto` 0.26 cannot sign with `hmac-sha1`,
//! which key files may name, and would bring 40 more crates in place of 600 lines.
//!
//! | file | what it is |
//! |---|---|
//! | [`record`] | a name's records: who may change them, and how |
//! | [`primary`] | signed questions and updates to a name server |
//! | `message` | messages of the domain name system, written and read |
//! | `tsig` | their signatures |
//! | [`route`] | a host route that a routing daemon passes on |
//! | [`secret`] | the files in which keys of name servers stand |

mod message;
pub mod primary;
pub mod record;
pub mod route;
pub mod secret;
pub mod tsig;

use self::record::Plan;
use super::Parameter;

/// Returns what this machine lacks for `lifesign:dns` with these parameters, in one line.
pub fn inspect_dns(parameters: &[Parameter]) -> Result<(), String> {
    let plan = Plan::read(parameters).map_err(|fault| fault.to_string())?;
    secret::read(&plan.key_file).map(|_| ())
}
