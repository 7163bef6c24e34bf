//! The agents for replicated data.

pub(crate) mod drbd;
mod listeners;
pub(crate) mod postgres;
pub(crate) mod redis;

use lifesign_host::config::model::built_in::Operation;
use lifesign_host::process::agent::ocf;

use crate::{Reply, Request, request};
