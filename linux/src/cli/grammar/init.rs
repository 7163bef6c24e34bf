//! Arguments and help of `lifesign init`.

use std::path::PathBuf;

use clap::Args;
use lifesign_core::time::Duration;

use crate::commands::init::{Given, KEY_FILE, Places};
use crate::settings::value::span_said;

pub(super) const INIT_EXAMPLES: &str = "\
Examples:
  lifesign init                                     on the first server: asks, then offers
  lifesign init --join 10.77.0.1                    on the other one, and on a quorum server
  lifesign init --peer beta=10.77.0.2 --address 10.77.0.100 --witness 10.77.0.9 --offer
  lifesign init --offer                             offer settings that are there already";

#[derive(Debug, Args)]
pub(in crate::cli) struct InitArgs {
    /// Settings file [default: /etc/lifesign.toml; /etc/lifesign-witness.toml on a quorum server]
    #[arg(value_parser = super::whole_path())]
    file: Option<PathBuf>,
    /// The other server: its host name, its address, or NAME=ADDRESS
    #[arg(long, value_name = "SERVER")]
    peer: Option<String>,
    /// The service address: a free one in the servers' network
    #[arg(long, value_name = "ADDRESS")]
    address: Option<String>,
    /// Who decides when the servers lose each other: the address of a quorum server, `dongle`,
    /// `dongle=DEVICE`, `disk=DEVICE` or `nobody`
    #[arg(long, value_name = "WHO")]
    witness: Option<String>,
    /// Offer the settings and the key to the others over the network, without a question
    #[arg(long)]
    offer: bool,
    /// How long the offer stands
    #[arg(long, value_name = "TIME", default_value = "10m", value_parser = span_said)]
    pub(in crate::cli) wait: Duration,
    /// Fetch settings and key from the first server, which is at this address
    #[arg(long, value_name = "ADDRESS",
        conflicts_with_all = ["peer", "address", "witness", "offer", "wait"])]
    pub(in crate::cli) join: Option<String>,
    /// The code that the first server shows
    #[arg(long, value_name = "CODE", requires = "join")]
    pub(in crate::cli) code: Option<String>,
    /// Key file
    #[arg(long, value_name = "FILE", default_value = KEY_FILE, value_parser = super::whole_path())]
    key_file: PathBuf,
    /// Replace files that are there, and keep them with `.old` behind their names
    #[arg(long)]
    force: bool,
}

impl InitArgs {
    /// Returns where files go.
    pub(in crate::cli) fn places(&self) -> Places {
        let (file, key_file) = (self.file.clone(), self.key_file.clone());
        Places { file, key_file, may_replace: self.force }
    }

    /// Returns the answers.
    pub(in crate::cli) fn given(&self) -> Given {
        let Self { peer, address, witness, offer, .. } = self;
        let [peer, address, witness] = [peer, address, witness].map(Clone::clone);
        Given { peer, address, witness, offer: offer.then_some(true) }
    }
}
