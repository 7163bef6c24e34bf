//! How the daemon, which has no HTTP client, has a request made.
//!
//! It runs `lifesign get SERVER` or `lifesign post SERVER`. All else is in the environment,
//! because every user can read a command line.

use std::env;

use lifesign_core::time::Duration;
use serde::{Deserialize, Serialize};

use crate::config::http::Options;
use crate::config::model::agent::OURSELVES;
use crate::config::webhook::Address;
use crate::process::executor::message::{Command, Place, Secret};

/// The exit status if the receiver will refuse the same request again.
pub const REFUSED: u8 = 3;
/// The variable with the [`Call`].
const CALL: &str = "LIFESIGN_HTTP";
/// How much longer than its request the program may take, to start and to report.
const MARGIN: Duration = Duration::from_millis(500);

/// What is done with an address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Method {
    /// It is checked.
    Get,
    /// It gets the event on standard input.
    Post,
}

impl Method {
    const fn word(self) -> &'static str {
        match self {
            Self::Get => "get",
            Self::Post => "post",
        }
    }
}

/// One request.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(from = "Wire", into = "Wire")]
pub struct Call {
    pub address: Address,
    pub timeout: Duration,
}

/// The format of a [`Call`]. After an upgrade of the package, the daemon of one release runs the
/// program of the next.
#[derive(Serialize, Deserialize)]
struct Wire {
    address: WireAddress,
    timeout: Duration,
}

/// The format of an [`Address`]: its options follow the path after a space, which no path has.
#[derive(Serialize, Deserialize)]
pub struct WireAddress {
    authority: String,
    host: String,
    port: u16,
    path: String,
}

impl From<Call> for Wire {
    fn from(Call { address, timeout }: Call) -> Self {
        Self { address: address.into(), timeout }
    }
}

impl From<Wire> for Call {
    fn from(Wire { address, timeout }: Wire) -> Self {
        Self { address: address.into(), timeout }
    }
}

impl From<Address> for WireAddress {
    fn from(Address { authority, host, port, mut path, options }: Address) -> Self {
        if *options != Options::default() {
            path = format!("{path} {}", serde_json::to_string(&options).unwrap_or_default());
        }
        Self { authority, host, port, path }
    }
}

impl From<WireAddress> for Address {
    fn from(WireAddress { authority, host, port, path }: WireAddress) -> Self {
        let (path, options) = path.split_once(' ').unwrap_or((&path, ""));
        let options = serde_json::from_str(options).unwrap_or_default();
        Self { authority, host, port, path: path.to_owned(), options }
    }
}

impl Call {
    /// Returns the call that the daemon has put into the environment.
    pub fn of_environment() -> Option<serde_json::Result<Self>> {
        env::var(CALL).ok().map(|text| serde_json::from_str(&text))
    }

    /// Makes this call the program of `command`.
    pub fn put_into(&self, command: &mut Command, method: Method) {
        command.arguments = vec![OURSELVES.into(), method.word().into(), self.address.server()];
        command.environment.push((CALL.into(), serde_json::to_string(self).unwrap_or_default()));
        command.limit_us = (self.timeout + MARGIN).as_micros();
        let secrets = self.address.options.secrets.iter().map(|it| Secret {
            name: secret_variable(&it.name),
            path: it.path.clone(),
            place: Place::Environment,
        });
        command.secrets = secrets.collect();
    }
}

/// Returns the variable in which the program finds the secret `name`.
pub fn secret_variable(name: &str) -> String {
    format!("LIFESIGN_SECRET_{name}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_format_of_an_address_keeps_the_options_and_is_the_released_one_without_them() {
        let stored = |it: Address| postcard::to_extend(&WireAddress::from(it), Vec::new()).unwrap();
        assert_eq!(stored("http://a/b".parse().unwrap()), b"\x01a\x01a\x50\x02/b");
        let mut address: Address = "https://a/b".parse().unwrap();
        address.options.text = Some("all is well".to_owned());
        let read: WireAddress = postcard::from_bytes(&stored(address.clone())).unwrap();
        assert_eq!(Address::from(read), address);
    }
}
