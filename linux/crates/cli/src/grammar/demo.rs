//! Arguments and help of `lifesign demo`.

use clap::Args;

pub(super) const DEMO_EXAMPLES: &str = "\
Examples:
  lifesign demo
  lifesign demo --json
  lifesign demo --dongle
  lifesign demo --ipv6
  lifesign demo --scene switchover --scene server-crashed";

#[derive(Debug, Args)]
pub(crate) struct DemoArgs {
    /// Use a dongle on serial lines as the witness, instead of a witness server
    ///
    /// Runs the real firmware in QEMU if `qemu-system-arm` is installed and `firmware/build` has
    /// made the image. Otherwise emulates the firmware on this host.
    #[arg(long)]
    pub(crate) dongle: bool,
    /// Use IPv6 instead of IPv4 for addresses, links, the witness and the clients
    #[arg(long)]
    pub(crate) ipv6: bool,
    /// Print only the measured results, in JSON
    #[arg(long)]
    pub(crate) json: bool,
    /// Play only this scene; can be given several times
    #[arg(long = "scene", value_name = "NAME")]
    pub(crate) scenes: Vec<String>,
    /// Use no root privileges, even when run as root
    #[arg(long)]
    pub(crate) unprivileged: bool,
}
