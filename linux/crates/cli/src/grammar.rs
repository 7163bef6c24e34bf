//! The command line: commands, options and their help texts.

pub(super) mod advise;
pub(super) mod agent;
pub(super) mod cluster;
pub(super) mod demo;
pub(super) mod dongle;
pub(super) mod drill;
pub(super) mod explain;
pub(super) mod fence;
pub(super) mod heartbeat;
pub(super) mod init;
pub(super) mod keygen;
pub(super) mod notify;
pub(super) mod quorum_disk;
pub(super) mod replay;
pub(super) mod run;
pub(super) mod settings;
pub(super) mod top;
pub(super) mod watch;

use std::path::{Path, PathBuf};

use clap::builder::{PathBufValueParser, TypedValueParser};
use clap::{Args, Parser, Subcommand};
use clap_complete::Shell;
use lifesign_tools::init::{CONTROL, SETTINGS, WITNESS_CONTROL, WITNESS_SETTINGS};
use lifesign_web::webhook::Address;

use self::advise::{ADVISE_EXAMPLES, AdviseArgs};
use self::agent::{AGENT_EXAMPLE, AgentArgs, POST_EXAMPLE, STOP_UNIT_EXAMPLE, UnitArgs};
use self::cluster::ClusterCommand;
use self::demo::{DEMO_EXAMPLES, DemoArgs};
use self::dongle::DongleCommand;
use self::drill::{DRILL_EXAMPLES, DrillArgs};
use self::explain::{ExplainCommand, LAYERS_EXAMPLES};
use self::fence::FenceCommand;
use self::heartbeat::{
    CL_STATUS_EXAMPLES, ClStatusArgs, HB_STANDBY_EXAMPLES, HB_TAKEOVER_EXAMPLES, IMPORT_EXAMPLES,
    ImportArgs, SetArgs,
};
use self::init::{INIT_EXAMPLES, InitArgs};
use self::keygen::{KEYGEN_EXAMPLES, KeygenArgs};
use self::notify::NotifyCommand;
use self::quorum_disk::QuorumDiskCommand;
use self::replay::{REPLAY_EXAMPLES, ReplayArgs};
use self::run::{RUN_EXAMPLES, RunArgs};
use self::settings::{
    APPLY_EXAMPLES, ApplyArgs, RECOVER_EXAMPLES, RecoverArgs, SETTINGS_EXAMPLES, SettingsArgs,
};
use self::top::{TOP_EXAMPLES, TopArgs};
use self::watch::{WATCH_EXAMPLES, WatchArgs};

/// Returns what reads a path that may be relative to the present directory, and gives it whole.
pub(super) fn whole_path() -> impl TypedValueParser<Value = PathBuf> {
    PathBufValueParser::new().try_map(std::path::absolute::<PathBuf>)
}

/// Failover manager: moves virtual IPs to another node when one fails, never to two at once
#[derive(Debug, Parser)]
#[command(name = "lifesign", version, max_term_width = 100, after_help = AFTER_HELP)]
pub(super) struct Cli {
    #[command(subcommand)]
    pub(super) command: Command,
}

const AFTER_HELP: &str = "\
First steps:
  lifesign init                           configure two nodes: three questions
  lifesign check /etc/lifesign.toml       check the configuration; changes nothing
  lifesign demo                           watch failovers on this host, without any configuration

When something is wrong:
  lifesign status                         the state of the cluster: GOOD, DEGRADED or DOWN, and why
  lifesign why GROUP                      why a group is where it is, and what would move it

Exit status: 0 success, 1 failure, 2 wrong usage or invalid configuration.";

#[derive(Debug, Subcommand)]
pub(super) enum Command {
    /// Configure two nodes: asks three questions, and sends the files to the other members
    ///
    /// On the first node, asks for the other node, for the virtual IP, and for the witness that
    /// decides when the nodes lose contact. Writes the configuration and a key, checks them, and
    /// says what comes next. Each option answers one question in advance.
    ///
    /// If you agree, it then shows a code and offers the files over the network, encrypted. Fetch
    /// them on each other member with `--join` and that code. Three wrong codes end the offer.
    #[command(after_help = INIT_EXAMPLES)]
    Init(InitArgs),
    /// Run the daemon on this node
    ///
    /// Checks the configuration and the host first. If something is wrong, prints the error and
    /// exits with a non-zero status before it has changed anything.
    ///
    /// On SIGTERM or SIGINT, the daemon hands all its groups over to other nodes and exits. On
    /// SIGHUP, it reloads the configuration and the key file. Changes on which the nodes must agree
    /// become active once all nodes have read the same file.
    #[command(after_help = RUN_EXAMPLES)]
    Run(RunArgs),
    /// Remove what a daemon has left in the kernel after all its processes were killed
    ///
    /// Removes the kernel lease, virtual IPs, MAC addresses, and the routes and rules of groups. A
    /// daemon that stops or starts does this itself. Services are not stopped.
    #[command(after_help = "Example:\n  lifesign clean /etc/lifesign.toml")]
    Clean {
        /// Configuration file
        file: PathBuf,
    },
    /// Run a witness server, which breaks a tie between equal halves of a cluster
    ///
    /// One witness server can serve many clusters. You do not have to configure their nodes or
    /// groups in its file. On SIGHUP, it reloads the key files.
    #[command(after_help = WITNESS_EXAMPLE)]
    Witness {
        /// Configuration file of the witness server
        file: PathBuf,
        /// Directory for state that must survive a restart, instead of `state_dir` in the
        /// configuration
        #[arg(long, value_name = "DIR", value_parser = whole_path())]
        state_dir: Option<PathBuf>,
        /// Control socket, instead of `control` in the configuration
        #[arg(long, value_name = "PATH")]
        control: Option<PathBuf>,
    },
    /// Check a configuration: errors, safety, and the longest outage after each kind of failure
    ///
    /// Reads the file and changes nothing. Shows every error with its line and a hint.
    ///
    /// For each group, prints the safety inequality, which shows that two nodes never answer for
    /// the group at the same time. A configuration that does not satisfy it is refused with exit
    /// status 2. Also prints the longest outage after a crash, after a killed daemon, and in a
    /// graceful move. Exit status 1 means that lifesign would run, but a service is not safe.
    ///
    /// Also recognises and checks the configuration file of a witness server.
    #[command(after_help = CHECK_EXAMPLES)]
    Check(CheckArgs),
    /// Recommend timing for this host, its network and the other nodes
    ///
    /// Asks the daemon how late heartbeats have arrived since its start. If no daemon is running,
    /// measures this host's scheduling delays for a minute.
    ///
    /// Prints for each profile how many false failovers a day those delays would cause, and which
    /// timing to use. Changes nothing.
    #[command(after_help = ADVISE_EXAMPLES)]
    Advise(AdviseArgs),
    /// Explain the effects of the configuration
    #[command(subcommand, after_help = LAYERS_EXAMPLES)]
    Explain(ExplainCommand),
    /// Show the state of the cluster, as this node sees it
    ///
    /// The first line gives the verdict (GOOD, DEGRADED or DOWN) and the reason for it. The page
    /// verdict.md of the manual defines the verdicts.
    #[command(after_help = STATUS_EXAMPLES)]
    Status(StatusArgs),
    /// Explain why a group runs where it does, and what would make it move
    #[command(after_help = WHY_EXAMPLES)]
    Why(WhyArgs),
    /// Show the state of the cluster full-screen, with keys for common commands
    ///
    /// The live view shows the holder of each group, the members and links, the last moves, and
    /// what the next failure would do. Keys that change anything ask for confirmation first.
    #[command(after_help = TOP_EXAMPLES)]
    Top(TopArgs),
    /// Show the state of the cluster, then every event as it happens
    ///
    /// Events are numbered, and come in order. If the reader is too slow, the daemon leaves events
    /// out, says how many, and then sends the whole state again.
    ///
    /// Exits when the daemon exits: with exit status 0 after a graceful stop, else 1.
    #[command(after_help = WATCH_EXAMPLES)]
    Watch(WatchArgs),
    /// Replay a recording of a daemon: show its decisions, or explain one of them
    ///
    /// A daemon records if its configuration has `record = "16MiB"`, or after `lifesign run
    /// --record 16MiB`. It writes the input and the output of its decision engine to `NODE.record`
    /// in its `state_dir`. When the space is used up, the oldest part is deleted.
    ///
    /// Replay feeds the recorded input to the same engine and prints the decisions with their
    /// times. It compares every decision and every frame that was sent with the recording, bit for
    /// bit. Exit status 1 means that something differs or cannot be read.
    ///
    /// A recording contains no keys. Replay needs neither configuration nor keys.
    #[command(after_help = REPLAY_EXAMPLES)]
    Replay(ReplayArgs),
    /// Move a group, or all groups, away from this node, in a graceful switchover
    ///
    /// Hands the group over as soon as another node can take it, and puts this node into standby
    /// mode for the group. In standby mode, the node still votes, but holds the group only if no
    /// other node can. Standby mode lasts until `lifesign takeover`, even through a reboot. To keep
    /// a group stopped on all nodes, use `lifesign disable`.
    ///
    /// Waits for the result, then prints where the groups are and how long the move took. Exit
    /// status 1 means that a group has not moved.
    #[command(after_help = STANDBY_EXAMPLES)]
    Standby(MoveArgs),
    /// Move a group, or all groups, to this node, in a graceful switchover; ends standby mode
    ///
    /// If another node holds the group, that node gives it up first.
    ///
    /// Waits for the result, then prints where the groups are and how long the move took. Exit
    /// status 1 means that a group has not moved.
    #[command(after_help = TAKEOVER_EXAMPLES)]
    Takeover(MoveArgs),
    /// Restart the services of a group that this node holds, and activate changes to them
    ///
    /// The virtual IPs stay up. If you name a service, only that service and the later services of
    /// the group are restarted. A promotable service and a disk reservation keep running.
    ///
    /// Waits until the services have started, and exits with status 1 if they do not start. If a
    /// service fails to stop or to start, the group moves to another node.
    #[command(after_help = "Examples:\n  lifesign restart www\n  lifesign restart www/nginx")]
    Restart {
        #[command(flatten)]
        at: ControlArgs,
        /// The group, or one of its services
        #[arg(value_name = "GROUP[/SERVICE]")]
        what: String,
    },
    /// Replace the PostgreSQL replica on this node with a new copy of the primary
    ///
    /// Another node must be serving the group. The old data is set aside when the new copy has
    /// arrived. The command does not wait for the copy: `lifesign status` shows its progress.
    #[command(after_help = "Examples:\n  lifesign reinit db")]
    Reinit {
        #[command(flatten)]
        at: ControlArgs,
        /// The group
        group: String,
    },
    #[command(flatten)]
    Cluster(ClusterCommand),
    /// Move a group to another node and back, and measure what its clients notice
    ///
    /// Runs only if the verdict is GOOD. Pings up to four virtual IPs of the group every
    /// millisecond from this host, and prints the longest outage during each move.
    ///
    /// Exit status 1 means that the group did not move, that an outage was longer than the
    /// configuration allows, or that the verdict is not GOOD afterwards.
    #[command(after_help = DRILL_EXAMPLES)]
    Drill(DrillArgs),
    /// Test now, on all nodes, whether groups are served and could fail over; move nothing
    ///
    /// Each holder verifies that it serves its groups. Each standby tests what a takeover needs,
    /// and probes the virtual IPs as a client would. The daemons run these tests by themselves at
    /// least once a minute. This command waits for fresh results, and prints every condition.
    ///
    /// Exit status 1 means that the verdict is not GOOD.
    #[command(after_help = "Examples:\n  lifesign rehearse\n  lifesign rehearse --json")]
    Rehearse(RehearseArgs),
    /// Apply a new configuration file on all nodes, while the cluster runs
    ///
    /// Every live node validates the file. If any node refuses it, nothing changes anywhere.
    /// Otherwise each node installs the file and keeps its old file as a backup. The nodes then
    /// vote to activate the new configuration. Groups that are not affected keep running.
    ///
    /// For security, a file is refused if it adds or changes programs that the nodes run. Copy such
    /// a file to every node yourself, and reload lifesign there.
    ///
    /// Waits for the result, and prints it for each node. Exit status 1 means that the file is not
    /// active. If an earlier `apply` on this node has been waiting for three seconds or more, that
    /// change is cancelled first.
    #[command(after_help = APPLY_EXAMPLES)]
    Apply(ApplyArgs),
    /// Show the active configuration
    ///
    /// The active configuration is the one on which the nodes have agreed. It can be newer than
    /// this node's file, for example if this node was off during a change.
    #[command(after_help = SETTINGS_EXAMPLES)]
    Settings(SettingsArgs),
    /// Declare members permanently lost, so that the remaining nodes can serve without their votes
    ///
    /// After a disaster, run this on one surviving node. The members that you name lose their
    /// votes. Switch them off first: if they are still running and cannot hear this node, a group
    /// can have two holders (split brain).
    ///
    /// Without names, activates this node's configuration without a vote. Use this if the other
    /// members have lost their disks, or remember a configuration that no node has any more.
    ///
    /// The command is refused while a named member sends heartbeats, or the cluster has a quorum.
    #[command(after_help = RECOVER_EXAMPLES)]
    Recover(RecoverArgs),
    /// Create a key file, or rotate its keys
    ///
    /// Without an option, writes a new file with one random key. Only the owner can read the file,
    /// and an existing file is not replaced. Every node of a cluster needs the same file. A witness
    /// server needs a file of its own, which --for-witness derives from the nodes' file.
    ///
    /// Rotate keys in three steps: --add a key, --sign with it, and --remove the old key. After
    /// each step, distribute the key files and reload lifesign (SIGHUP) on all members. The cluster
    /// keeps working, because members that are one step apart accept each other's frames.
    ///
    /// To encrypt what the members send each other, rotate to a key that was added with --encrypt.
    #[command(after_help = KEYGEN_EXAMPLES)]
    Keygen(KeygenArgs),
    /// Convert a configuration of Pacemaker, keepalived or Linux-HA heartbeat
    ///
    /// Prints a complete configuration that lifesign accepts, with a comment wherever the
    /// conversion had to choose.
    ///
    /// If the input has errors that prevent a conversion, prints each with what to do about it, and
    /// exits with status 2. In that case no configuration is printed and no file is written.
    #[command(after_help = IMPORT_EXAMPLES)]
    Import(ImportArgs),
    /// Answer like the tool `cl_status` of Linux-HA heartbeat
    ///
    /// Exit status: 0 success, 1 failure, 11 unknown query or name.
    #[command(name = "cl_status", after_help = CL_STATUS_EXAMPLES)]
    ClStatus(ClStatusArgs),
    /// Move groups away from this node, like the tool `hb_standby` of Linux-HA heartbeat
    #[command(name = "hb_standby", after_help = HB_STANDBY_EXAMPLES)]
    HbStandby(SetArgs),
    /// Move groups to this node, like the tool `hb_takeover` of Linux-HA heartbeat
    #[command(name = "hb_takeover", after_help = HB_TAKEOVER_EXAMPLES)]
    HbTakeover(SetArgs),
    /// Set up, test or emulate a dongle
    ///
    /// A dongle is a microcontroller on serial ports of the nodes. It relays heartbeats between
    /// them, votes as their witness, and can reset a node that does not answer.
    #[command(subcommand, after_help = dongle::AFTER_HELP)]
    Dongle(DongleCommand),
    /// Test fence agents, fence a node, or confirm that a node is off
    #[command(subcommand, after_help = fence::AFTER_HELP)]
    Fence(FenceCommand),
    /// Prepare a shared disk as the witness of two nodes
    #[command(subcommand, after_help = quorum_disk::EXAMPLES)]
    QuorumDisk(QuorumDiskCommand),
    /// Show on this host what happens to a virtual IP when nodes fail
    ///
    /// Builds two nodes, a witness, a switch and a client in network namespaces, runs the real
    /// daemons there, and makes them fail in several ways. Needs neither root nor a configuration,
    /// and leaves nothing behind. A split brain or too long an outage gives exit status 1.
    #[command(after_help = DEMO_EXAMPLES)]
    Demo(DemoArgs),
    /// Test the hooks, mail addresses and webhooks of the configuration
    #[command(subcommand, after_help = notify::EXAMPLES)]
    Notify(NotifyCommand),
    /// Request a page, as the daemon does for a health check with `http`
    #[command(hide = true, after_help = "Example:\n  lifesign get http://127.0.0.1/health")]
    Get {
        /// URL of the page
        address: Address,
    },
    /// Post an event from standard input to a web server
    ///
    /// The daemon runs this for each `webhook` in its configuration.
    #[command(hide = true, after_help = POST_EXAMPLE)]
    Post {
        /// Address of the web server, as in the configuration
        address: Address,
    },
    /// Run one of lifesign's own agents
    ///
    /// The daemon runs this for services with `agent = "lifesign:..."`.
    #[command(hide = true, after_help = AGENT_EXAMPLE)]
    Agent(AgentArgs),
    /// The same as `agent`, with errors on standard output
    #[command(hide = true, after_help = agent::REPLICA_EXAMPLE)]
    Replica(AgentArgs),
    /// The same as `replica reservation ACTION cluster=CLUSTER disk=DISK`
    #[command(hide = true, after_help = agent::RESERVATION_EXAMPLE)]
    Reservation(agent::ReservationArgs),
    /// Stop a systemd unit, as the daemon does for `agent = "systemd:..."`
    #[command(hide = true, after_help = STOP_UNIT_EXAMPLE)]
    StopUnit(UnitArgs),
    /// Run a program as another user, as the daemon does for health checks and hooks with `user`
    #[command(hide = true, after_help = agent::RUN_AS_EXAMPLE)]
    RunAs(agent::RunAsArgs),
    /// Run a replica's command once its previous command has ended, as the daemon does
    #[command(hide = true, after_help = agent::IN_TURN_EXAMPLE)]
    InTurn(agent::InTurnArgs),
    /// Print a completion script for a shell
    #[command(after_help = COMPLETIONS_EXAMPLE)]
    Completions {
        /// The shell
        shell: Shell,
    },
    /// Write the manual pages to a directory
    #[command(after_help = MANUAL_EXAMPLE)]
    Manual {
        /// An existing directory
        directory: PathBuf,
    },
}

const WITNESS_EXAMPLE: &str = "\
Example:
  lifesign witness /etc/lifesign-witness.toml";

const CHECK_EXAMPLES: &str = "\
Examples:
  lifesign check /etc/lifesign.toml
  lifesign check --node alpha --json /etc/lifesign.toml";

const STATUS_EXAMPLES: &str = "\
Examples:
  lifesign status
  lifesign status --verbose
  lifesign status --watch
  lifesign status --check
  lifesign status --json | jq .groups
  lifesign status --control /run/lifesign/witness         ask a witness server";

const WHY_EXAMPLES: &str = "\
Examples:
  lifesign why
  lifesign why www";

const STANDBY_EXAMPLES: &str = "\
Examples:
  lifesign standby          before work on this host
  lifesign standby www";

const TAKEOVER_EXAMPLES: &str = "\
Examples:
  lifesign takeover         after work on this host
  lifesign takeover www";

const MANUAL_EXAMPLE: &str = "\
Example:
  lifesign manual /usr/local/share/man/man1";

const COMPLETIONS_EXAMPLE: &str = "\
Example:
  lifesign completions bash > /etc/bash_completion.d/lifesign";

#[derive(Debug, Args)]
pub(crate) struct RehearseArgs {
    #[command(flatten)]
    pub(crate) at: ControlArgs,
    /// Print JSON, for scripts
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Debug, Args)]
pub(super) struct CheckArgs {
    /// Configuration file of a node or a witness server
    #[arg(default_value = if is_witness_server() { WITNESS_SETTINGS } else { SETTINGS })]
    pub(super) file: PathBuf,
    /// Print JSON, for scripts
    #[arg(long)]
    pub(super) json: bool,
    /// Also check that this host has the interfaces, keys, devices and agents of the named node
    /// [default: the node whose name is the host name, if there is one]
    #[arg(long, value_name = "NAME")]
    pub(super) node: Option<String>,
}

fn is_witness_server() -> bool {
    !Path::new(SETTINGS).exists() && Path::new(WITNESS_SETTINGS).exists()
}

/// A node whose daemon is down must not show the status of a witness server on the same host.
fn usual_control() -> &'static str {
    if is_witness_server() && !Path::new(CONTROL).exists() { WITNESS_CONTROL } else { CONTROL }
}

/// Where to reach the daemon.
#[derive(Clone, Debug, Args)]
pub(super) struct ControlArgs {
    /// Control socket of the daemon
    #[arg(long, value_name = "PATH", default_value = usual_control())]
    pub(super) control: PathBuf,
}

#[derive(Debug, Args)]
pub(super) struct StatusArgs {
    #[command(flatten)]
    pub(super) at: ControlArgs,
    /// Print JSON, for scripts
    #[arg(long)]
    pub(super) json: bool,
    /// Also show details when they are healthy: links, counters, quorum, lease, recent decisions
    #[arg(long, conflicts_with_all = ["json", "check"])]
    pub(super) verbose: bool,
    /// Refresh the display every second, until interrupted
    #[arg(long, conflicts_with = "json")]
    pub(super) watch: bool,
    /// Print one line for monitoring; exit status 0 GOOD, 1 DEGRADED, 2 DOWN, 3 no answer
    #[arg(long, conflicts_with_all = ["json", "watch"])]
    pub(super) check: bool,
}

#[derive(Debug, Args)]
pub(super) struct WhyArgs {
    #[command(flatten)]
    pub(super) at: ControlArgs,
    /// Name of the group [default: all groups]
    pub(super) group: Option<String>,
}

#[derive(Debug, Args)]
pub(super) struct MoveArgs {
    #[command(flatten)]
    pub(super) at: ControlArgs,
    /// Name of the group [default: all groups]
    pub(super) group: Option<String>,
    /// Accept the loss of acknowledged writes. With `takeover`, promote this node's stale replica.
    /// With `standby` on the former primary, let the new primary overwrite this node's data
    #[arg(long, requires = "group")]
    pub(super) lose_data: bool,
}
