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

use core::str::FromStr;

use lifesign_core::group::Token;

use self::primary::Primary;
use self::record::{Holder, Plan};
use self::route::RoutePlan;
use super::Parameter;

pub use crate::config::model::built_in::{Fault, Own};

impl Own {
    /// Looks whether this machine has what the agent needs with `parameters`.
    ///
    /// # Errors
    /// What it has not, in one line.
    pub fn inspect(self, parameters: &[Parameter]) -> Result<(), String> {
        match self {
            Self::Dns => {
                let plan = Plan::read(parameters).map_err(|fault| fault.to_string())?;
                secret::read(&plan.key_file).map(|_| ())
            }
            Self::Route => Ok(()),
        }
    }
}

/// What an agent is asked to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Deed {
    /// To show the way to this node.
    Start,
    /// To show it no longer.
    Stop,
    /// To say whether it is shown.
    Monitor,
}

impl FromStr for Deed {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, &'static str> {
        match text {
            "start" => Ok(Self::Start),
            "stop" => Ok(Self::Stop),
            "monitor" => Ok(Self::Monitor),
            _ => Err("write start, stop or monitor"),
        }
    }
}

/// Does `deed` with the parameters `words`, each `NAME=VALUE`, for node `node` under `token`, and
/// returns what there is to say about it.
///
/// # Errors
/// Why it is not done, or not as it should be, in one line.
pub fn run(
    own: Own,
    deed: Deed,
    words: &[String],
    node: &str,
    token: Token,
) -> Result<String, String> {
    let parameters = words.iter().map(|word| parameter(word)).collect::<Result<Vec<_>, _>>()?;
    match own {
        Own::Dns => {
            let plan = Plan::read(&parameters).map_err(|fault| fault.to_string())?;
            let mut primary = Primary::open(&plan)?;
            let holder = Holder { token, node: node.to_owned() };
            let addresses = plan.addresses_of(node);
            match deed {
                Deed::Start => record::take(&mut primary, &holder, &addresses),
                Deed::Stop => record::give_up(&mut primary, &holder),
                Deed::Monitor => record::look(&mut primary, &holder, &addresses),
            }
        }
        Own::Route => {
            let plan = RoutePlan::read(&parameters).map_err(|fault| fault.to_string())?;
            match deed {
                Deed::Start => plan.start(),
                Deed::Stop => plan.stop(),
                Deed::Monitor => plan.monitor(),
            }
        }
    }
}

fn parameter(word: &str) -> Result<Parameter, String> {
    let (name, value) =
        word.split_once('=').ok_or_else(|| format!("{word:?}: write NAME=VALUE"))?;
    Ok(Parameter { name: name.to_owned(), value: value.to_owned(), span: 0..0 })
}
