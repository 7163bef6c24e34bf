//! The released `Try`, which also makes HTTP requests.

use lifesign_core::node::NodeId;
use lifesign_core::time::Duration;
use lifesign_host::config::health_check;
use lifesign_host::process::probe;
use serde::{Deserialize, Serialize};

use crate::settings::ready::Probe;

/// What is to be looked at.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Try {
    /// Where to look.
    pub probe: Probe,
    /// On which node.
    pub me: NodeId,
    /// How long an answer may take.
    pub limit: Duration,
    /// How long a program that runs is watched: the try ends before that if the program does.
    pub watch: Duration,
}

impl Try {
    /// Looks, and returns what there is to say.
    ///
    /// # Errors
    /// What does not work, in one line.
    pub fn run(&self) -> Result<String, String> {
        let (probe, &Self { me, limit, watch, .. }) = (self.probe.inner(), self);
        let health_check::Probe::Http(address) = &probe else {
            return probe::Try { probe, me, limit, watch }.run();
        };
        let status = lifesign_web::http::check(address, limit).map_err(|it| it.to_string())?;
        Ok(format!("answers with status {status}"))
    }
}
