//! Arguments and help of `lifesign init`.

use std::path::PathBuf;

use clap::Args;
use lifesign_core::time::Duration;
use lifesign_host::config::value::span_said;
use lifesign_tools::init::{Given, KEY_FILE, Places};

pub(super) const INIT_EXAMPLES: &str = "\
Examples:
  lifesign init                                     on the first node: asks three questions
  lifesign init --join 10.77.0.1                    on the other node, and on the witness server
  lifesign init --peer beta=10.77.0.2 --address 10.77.0.100 --witness 10.77.0.9 --offer
  lifesign init --offer                             offer an existing configuration";

#[derive(Debug, Args)]
pub(crate) struct InitArgs {
    /// Configuration file [default: /etc/lifesign.toml; /etc/lifesign-witness.toml on a witness
    /// server]
    #[arg(value_parser = super::whole_path())]
    file: Option<PathBuf>,
    /// The other node: its host name, its address, or NAME=ADDRESS
    #[arg(long, value_name = "NODE")]
    peer: Option<String>,
    /// The virtual IP: an unused address in the nodes' network
    #[arg(long, value_name = "ADDRESS")]
    address: Option<String>,
    /// The witness that decides when the nodes lose contact: the address of a witness server,
    /// `dongle`, `dongle=DEVICE`, `disk=DEVICE` or `nobody`
    #[arg(long, value_name = "WHO")]
    witness: Option<String>,
    /// Offer the configuration and the key to the other members over the network, without asking
    #[arg(long)]
    offer: bool,
    /// How long the offer stays open
    #[arg(long, value_name = "TIME", default_value = "10m", value_parser = span_said)]
    pub(crate) wait: Duration,
    /// Fetch the configuration and the key from the first node, which is at this address
    #[arg(long, value_name = "ADDRESS",
        conflicts_with_all = ["peer", "address", "witness", "offer", "wait"])]
    pub(crate) join: Option<String>,
    /// The code that `lifesign init` shows on the first node
    #[arg(long, value_name = "CODE", requires = "join")]
    pub(crate) code: Option<String>,
    /// Key file
    #[arg(long, value_name = "FILE", default_value = KEY_FILE, value_parser = super::whole_path())]
    key_file: PathBuf,
    /// Replace existing files, and keep the old ones with the suffix `.old`
    #[arg(long)]
    force: bool,
}

impl InitArgs {
    /// Returns where files go.
    pub(crate) fn places(&self) -> Places {
        let (file, key_file) = (self.file.clone(), self.key_file.clone());
        Places { file, key_file, may_replace: self.force }
    }

    /// Returns the answers.
    pub(crate) fn given(&self) -> Given {
        let Self { peer, address, witness, offer, .. } = self;
        let [peer, address, witness] = [peer, address, witness].map(Clone::clone);
        Given { peer, address, witness, offer: offer.then_some(true) }
    }
}
