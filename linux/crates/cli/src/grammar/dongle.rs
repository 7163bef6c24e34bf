//! Arguments and help of `lifesign dongle`.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use lifesign_core::time::Duration;
use lifesign_host::config::value;
use lifesign_net::link::serial::SPEED;

#[derive(Debug, Subcommand)]
pub(crate) enum DongleCommand {
    /// Copy the firmware to a Raspberry Pi Pico
    ///
    /// Hold the BOOTSEL button of the Pico while you plug it in. This command finds the Pico's USB
    /// drive, mounts it if necessary, and copies the firmware. It then waits until the firmware
    /// runs. A Pico that was a dongle before keeps its configuration.
    #[command(after_help = FLASH_EXAMPLES)]
    Flash(FlashArgs),
    /// Show the state of a dongle: its cluster, the nodes that it hears, its ports and its capacity
    ///
    /// Needs no key and changes nothing. With --settings it also checks whether the dongle belongs
    /// to that cluster and is large enough for it.
    #[command(after_help = INFO_EXAMPLES, mut_arg("settings", |settings| settings.help(
        "Configuration file of the cluster to which the dongle should belong",
    )))]
    Info(QueryArgs),
    /// Store the cluster, timing, keys and port names in a dongle
    ///
    /// Reads these values from the configuration and the key file, shows them, and asks for
    /// confirmation. The dongle stores everything in one step. If that step fails, the dongle keeps
    /// its previous configuration, and this command reports the failure.
    ///
    /// The keys go over the cable in clear text. Use a host and a cable that you trust.
    ///
    /// A new dongle accepts any configuration. A dongle that belongs to a cluster accepts only a
    /// configuration that is signed with a key of that cluster. Without that key, hold the dongle's
    /// unlock pin while you run this command (connect GP22 of a Pico, or PA0 of an STM32F405, to
    /// 3.3 V).
    #[command(after_help = PROVISION_EXAMPLES)]
    Provision(ProvisionArgs),
    /// Show the last 64 events of a dongle, including those before its last reset
    #[command(after_help = LOG_EXAMPLES, mut_arg("settings", |settings| settings.help(
        "Configuration file of the cluster, to show the names of its nodes",
    )))]
    Log(QueryArgs),
    /// Test the serial line to a dongle, and the dongle's clock
    ///
    /// Measures round-trip times, throughput, losses and errors. Needs no key and changes nothing.
    /// Recognises a loopback plug, a wrong speed, and a line without a dongle. Exit status 0 means
    /// that nothing was lost, and that the dongle's clock is accurate to within the `clock_error`
    /// of the configuration.
    #[command(after_help = TEST_EXAMPLES, mut_arg("settings", |settings| settings.help(
        "Configuration file whose `clock_error` is the limit for the dongle's clock",
    )))]
    Test(TestArgs),
    /// Test a reset line: reset a running node, and see whether it restarts
    ///
    /// A dongle cannot tell which node a reset line is connected to. Groups with guard = "fence"
    /// therefore rely on a line only after it has passed this test. The result is stored only on
    /// this node, in `state_dir`. So on every node, test the lines to all other nodes. Repeat the
    /// tests whenever you change a cable.
    ///
    /// The node is reset at once, without a shutdown. If cables are swapped, another node is reset
    /// instead, perhaps this one. Exit status 0 means that the line works.
    #[command(after_help = TRY_RESET_EXAMPLES)]
    TryReset(TryResetArgs),
    /// Emulate a dongle on this host, to test without hardware
    ///
    /// Runs the dongle's firmware behind pseudo-terminals. Each port is a device in a directory,
    /// and is used like a serial port with a real dongle. A file replaces the dongle's flash
    /// memory. Needs no privileges. Exits on SIGINT or SIGTERM.
    #[command(after_help = EMULATE_EXAMPLES)]
    Emulate(EmulateArgs),
}

pub(super) const AFTER_HELP: &str = "\
First steps:
  lifesign dongle flash                 turn a Raspberry Pi Pico into a dongle
  lifesign dongle test /dev/ttyUSB0     test the serial line
  lifesign dongle info /dev/ttyUSB0     show the state of the dongle
  lifesign dongle try-reset /dev/ttyUSB0 beta     test the reset line of beta
  lifesign dongle emulate               try a dongle without hardware

If the daemon is using the serial port, commands go through it. Only `test` needs a free port.

Exit status: 0 success, 1 failure, 2 wrong usage or invalid configuration, 3 the device cannot be
used, 4 no dongle answers, 5 the dongle belongs to another cluster or has another protocol
version.";

const FLASH_EXAMPLES: &str = "\
Examples:
  lifesign dongle flash
  lifesign dongle flash --drive /media/RPI-RP2 --image lifesign-dongle-rp2040.uf2";

const INFO_EXAMPLES: &str = "\
Examples:
  lifesign dongle info
  lifesign dongle info /dev/ttyUSB0
  lifesign dongle info /dev/ttyUSB0 --settings /etc/lifesign.toml
  lifesign dongle info --json /dev/ttyUSB0 | jq .ports";

const PROVISION_EXAMPLES: &str = "\
Examples:
  lifesign dongle provision /dev/ttyUSB0 --settings /etc/lifesign.toml \\
      --port 1=alpha --port 2=beta
  lifesign dongle provision /dev/ttyUSB0 --settings /etc/lifesign.toml \\
      --port 1=alpha --port 2=beta --witness dongle --resets alpha,beta --pulse 500ms";

const LOG_EXAMPLES: &str = "\
Examples:
  lifesign dongle log /dev/ttyUSB0
  lifesign dongle log --json /dev/ttyUSB0";

const TEST_EXAMPLES: &str = "\
Examples:
  lifesign dongle test /dev/ttyUSB0
  lifesign dongle test --seconds 60 --settings /etc/lifesign.toml /dev/ttyUSB0";

const TRY_RESET_EXAMPLES: &str = "\
Examples:
  lifesign dongle try-reset /dev/ttyUSB0 beta
  lifesign dongle try-reset /dev/ttyUSB0 beta --settings /etc/lifesign.toml --limit 5m";

const EMULATE_EXAMPLES: &str = "\
Examples:
  lifesign dongle emulate
  lifesign dongle emulate --ports 3 --dir /run/user/1000/dongle \\
      --on-reset 'echo reset of $LIFESIGN_NAME'";

/// The serial line to a dongle.
#[derive(Debug, Args)]
pub(crate) struct DeviceArgs {
    /// Serial device, such as /dev/ttyUSB0, or socket of an emulator
    pub(crate) device: PathBuf,
    #[command(flatten)]
    pub(crate) line: SpeedArgs,
}

#[derive(Debug, Args)]
pub(crate) struct DaemonArgs {
    /// Control socket of a daemon that uses the device [default: `control` of the configuration]
    #[arg(long, value_name = "PATH")]
    pub(crate) control: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub(crate) struct FlashArgs {
    /// Mount point or partition of the board's USB drive [default: the only such drive]
    #[arg(long, value_name = "PATH")]
    pub(crate) drive: Option<PathBuf>,
    /// Firmware as a UF2 file [default: the firmware in the lifesign package]
    #[arg(long, value_name = "FILE")]
    pub(crate) image: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub(crate) struct SpeedArgs {
    /// Speed of the line in baud, 300 to 4000000
    #[arg(long, value_name = "BAUD", default_value_t = SPEED,
          value_parser = clap::value_parser!(u32).range(300..=4_000_000))]
    pub(crate) speed: u32,
}

#[derive(Debug, Args)]
pub(crate) struct QueryArgs {
    /// Serial device, or socket of an emulator [default: the dongle of the running daemon]
    pub(crate) device: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) line: SpeedArgs,
    #[command(flatten)]
    pub(crate) daemon: DaemonArgs,
    #[command(flatten)]
    pub(crate) output: OutputArgs,
}

#[derive(Debug, Args)]
pub(crate) struct OutputArgs {
    /// Configuration file of the cluster
    #[arg(long, value_name = "FILE")]
    pub(crate) settings: Option<PathBuf>,
    /// Print JSON, for scripts
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Debug, Args)]
pub(crate) struct ProvisionArgs {
    #[command(flatten)]
    pub(crate) at: DeviceArgs,
    #[command(flatten)]
    pub(crate) daemon: DaemonArgs,
    /// Configuration file of the cluster
    #[arg(long, value_name = "FILE")]
    pub(crate) settings: PathBuf,
    /// Node that is connected to a port of the dongle, such as 1=alpha; repeat for each port
    #[arg(long = "port", value_name = "PORT=NODE", required = true, value_parser = port)]
    pub(crate) ports: Vec<(u8, String)>,
    /// Name of this dongle among the witnesses of the configuration [default: the only witness, if
    /// there is exactly one]
    #[arg(long, value_name = "NAME")]
    pub(crate) witness: Option<String>,
    /// Nodes that the dongle can reset by its reset lines, such as alpha,beta
    #[arg(long, value_name = "NODES", value_delimiter = ',')]
    pub(crate) resets: Vec<String>,
    /// How long a reset pulse lasts
    #[arg(long, value_name = "DURATION", default_value = "500ms", value_parser = value::span_said)]
    pub(crate) pulse: Duration,
    /// Store the cluster's own key, instead of a key derived for the witness; see upgrading.md in
    /// the manual
    #[arg(long)]
    pub(crate) cluster_key: bool,
    /// Do not ask for confirmation
    #[arg(long)]
    pub(crate) yes: bool,
}

#[derive(Debug, Args)]
pub(crate) struct TestArgs {
    #[command(flatten)]
    pub(crate) at: DeviceArgs,
    #[command(flatten)]
    pub(crate) output: OutputArgs,
    /// How long to test, 1 to 3600 s; a longer test measures the clock more exactly
    #[arg(long, value_name = "SECONDS", default_value_t = 10,
          value_parser = clap::value_parser!(u32).range(1..=3600))]
    pub(crate) seconds: u32,
}

#[derive(Debug, Args)]
pub(crate) struct TryResetArgs {
    #[command(flatten)]
    pub(crate) at: DeviceArgs,
    #[command(flatten)]
    pub(crate) daemon: DaemonArgs,
    /// Node to reset
    #[arg(value_name = "NODE")]
    pub(crate) target: String,
    /// Configuration file of the cluster
    #[arg(long, value_name = "FILE", default_value = "/etc/lifesign.toml")]
    pub(crate) settings: PathBuf,
    /// Name of this node in the configuration [default: the host name]
    #[arg(long, value_name = "NAME")]
    pub(crate) node: Option<String>,
    /// Directory for the result [default: `state_dir` of the configuration]
    #[arg(long, value_name = "DIR", value_parser = super::whole_path())]
    pub(crate) state_dir: Option<PathBuf>,
    /// How long the node may take to restart
    #[arg(long, value_name = "DURATION", default_value = "10m", value_parser = value::span_said)]
    pub(crate) limit: Duration,
    /// Do not ask for confirmation
    #[arg(long)]
    pub(crate) yes: bool,
}

#[derive(Debug, Args)]
pub(crate) struct EmulateArgs {
    /// Number of ports, 1 to 5
    #[arg(long, value_name = "COUNT", default_value_t = 2,
          value_parser = clap::value_parser!(u8).range(1..=5))]
    pub(crate) ports: u8,
    /// Directory for the devices port1, port2 and so on; created if it does not exist
    #[arg(long, value_name = "DIR", default_value = "lifesign-dongle")]
    pub(crate) dir: PathBuf,
    /// File that stands in for the dongle's flash memory [default: `flash` in --dir]
    #[arg(long, value_name = "FILE")]
    pub(crate) state: Option<PathBuf>,
    /// Accept only this speed, as a real dongle does [default: the speed that the program at the
    /// other end sets]
    #[arg(long, value_name = "BAUD",
          value_parser = clap::value_parser!(u32).range(300..=4_000_000))]
    pub(crate) speed: Option<u32>,
    /// Behave as if the unlock pin were held
    #[arg(long)]
    pub(crate) unlock: bool,
    /// Shell command to run when a reset line fires; it finds `LIFESIGN_PORT` and
    /// `LIFESIGN_NAME` in its environment
    #[arg(long, value_name = "COMMAND")]
    pub(crate) on_reset: Option<String>,
    /// Print JSON, for scripts: one event per line
    #[arg(long)]
    pub(crate) json: bool,
}

fn port(text: &str) -> Result<(u8, String), String> {
    let (number, name) = text.split_once('=').ok_or("write PORT=NODE, such as 1=alpha")?;
    let number = number.parse().map_err(|_| format!("{number:?} is not a port number"))?;
    if name.is_empty() {
        return Err("the node name is missing".to_owned());
    }
    Ok((number, name.to_owned()))
}
