//! The released URL of a health check or a webhook.

use core::fmt;
use core::str::FromStr;

use lifesign_host::config::webhook;
use lifesign_host::process::http_helper::WireAddress;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// Where a request goes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Address(pub(crate) webhook::Address);

impl Serialize for Address {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        WireAddress::from(self.0.clone()).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Address {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        WireAddress::deserialize(deserializer).map(|address| Self(address.into()))
    }
}

impl FromStr for Address {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, &'static str> {
        text.parse().map(Self)
    }
}

impl fmt::Display for Address {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(formatter)
    }
}

/// Posts `body`, which is JSON, and waits for the answer.
pub fn post(address: &Address, body: &str) -> Result<(), String> {
    lifesign_web::webhook::post(&address.0, body)
}
