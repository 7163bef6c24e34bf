//! Arguments and help of `lifesign explain`.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use lifesign_core::time::Duration;
use lifesign_host::config::value::span_said;

pub(super) const LAYERS_EXAMPLES: &str = "\
Examples:
  lifesign explain layers /etc/lifesign.toml
  lifesign explain layers --neighbours 4h /etc/lifesign.toml     if a router caches ARP for 4 h
  lifesign explain layers --json /etc/lifesign.toml | jq .groups";

#[derive(Debug, Subcommand)]
pub(crate) enum ExplainCommand {
    /// Show how clients find the new holder after a failover, and how long that takes at most
    ///
    /// For each group, lists the network layers that direct clients to the holder: interfaces, MAC
    /// addresses, neighbour caches, routes, DNS names and TCP connections. Shows how long each
    /// layer can keep pointing to the old holder.
    ///
    /// Then adds these delays to the longest outage that `lifesign check` prints. The result is the
    /// longest time that a client goes without an answer. It is shown for clients in the same
    /// subnet, in another subnet, and behind a router.
    #[command(after_help = LAYERS_EXAMPLES)]
    Layers(LayersArgs),
}

#[derive(Debug, Args)]
pub(crate) struct LayersArgs {
    /// Configuration file
    pub(crate) file: PathBuf,
    /// How long hosts and routers in the subnet keep an old MAC address in their ARP or neighbour
    /// cache [default: 53s, as Linux does]
    #[arg(long, value_name = "DURATION", value_parser = span_said)]
    pub(crate) neighbours: Option<Duration>,
    /// How long switches remember the port of a silent MAC address [default: 300s]
    #[arg(long, value_name = "DURATION", value_parser = span_said)]
    pub(crate) switches: Option<Duration>,
    /// Print JSON, for scripts
    #[arg(long)]
    pub(crate) json: bool,
}
