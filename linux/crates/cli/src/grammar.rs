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
    /// Then shows a code and waits, if you agree. On each other member, `--join` fetches the
    /// configuration and the key with that code, encrypted. Three wrong codes end the offer.
    #[command(after_help = INIT_EXAMPLES)]
    Init(InitArgs),
    /// Run the daemon on this node
    ///
    /// Checks the configuration and the host first. If something is wrong, prints one line that
    /// says what, and exits with a non-zero exit status before it changes anything.
    ///
    /// SIGTERM and SIGINT hand all groups over to other nodes and then stop the daemon. SIGHUP
    /// reads the configuration and the key file again; what all nodes must agree on becomes active
    /// once all have read the same file.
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
    /// Run a witness node, which breaks a tie between equal halves of a cluster
    ///
    /// One witness server can serve many clusters. It needs to know neither their nodes nor their
    /// groups. SIGHUP reads the key files again.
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
    /// For each group, prints the safety inequality term by term: the condition under which two
    /// nodes never answer for the group at the same time. Also prints the longest time without an
    /// answer after a crash, after a killed daemon, and in a planned switchover. A configuration
    /// that does not satisfy the inequality is refused with exit status 2.
    ///
    /// The configuration file of a witness server can be checked too; it is recognised by its
    /// content.
    #[command(after_help = CHECK_EXAMPLES)]
    Check(CheckArgs),
    /// Recommend timing for this host, its network and the other nodes
    ///
    /// Asks the daemon how late heartbeats were since it started. Without a daemon, measures this
    /// host's scheduling delays for a minute.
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
    /// The first line is GOOD (every group is served, and its failover has been rehearsed),
    /// DEGRADED (something is missing or unknown on a node) or DOWN (a group is not served), with
    /// the reason.
    #[command(after_help = STATUS_EXAMPLES)]
    Status(StatusArgs),
    /// Explain why a group is where it is, why not elsewhere, and what would change that
    #[command(after_help = WHY_EXAMPLES)]
    Why(WhyArgs),
    /// Show the state of the cluster full-screen, with keys for common actions
    ///
    /// The screen follows the cluster: who holds what, since when and why, what the next failure
    /// would do, members and links, and the last moves. Each action asks first.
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
    /// This node offers the group, and hands it over as soon as another node can take it.
    /// Afterwards this node takes the group again only if no other node can, until `lifesign
    /// takeover`, also after a reboot. Without a group, this applies to all groups; the node still
    /// votes. To keep a group stopped on all nodes, use `lifesign disable`.
    ///
    /// Waits for the result, then prints where the groups are and how long it took. Exit status 1
    /// means that they have not moved.
    #[command(after_help = STANDBY_EXAMPLES)]
    Standby(MoveArgs),
    /// Move a group, or all groups, to this node, in a graceful switchover; ends standby
    ///
    /// If another node holds the group, that node gives it up first.
    ///
    /// Waits for the result, then prints where the groups are and how long it took. Exit status 1
    /// means that they have not moved.
    #[command(after_help = TAKEOVER_EXAMPLES)]
    Takeover(MoveArgs),
    /// Restart the services of a group on this node, which holds it; activates changed services
    ///
    /// The virtual IPs stay up. With a service, restarts that one and those after it. A promotable
    /// service and a reservation keep running.
    ///
    /// Waits until the services have started. Exit status 1 means that they have not; if a stop or
    /// a start has failed, the group moves to another node.
    #[command(after_help = "Examples:\n  lifesign restart www\n  lifesign restart www/nginx")]
    Restart {
        #[command(flatten)]
        at: ControlArgs,
        /// The group, or one of its services
        #[arg(value_name = "GROUP[/SERVICE]")]
        what: String,
    },
    /// Replace the PostgreSQL standby on this node by a new copy of the primary
    ///
    /// The old data is set aside when the new copy has arrived. Refused unless another node serves
    /// the group. Does not wait for the copy: `lifesign status` shows its progress.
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
    /// Runs only if the cluster is healthy. Pings the virtual IPs of the group each millisecond
    /// from this host, and prints the longest time without an answer for each move.
    ///
    /// Exit status 1 means that the group did not move, that a move took longer than promised, or
    /// that something is wrong afterwards.
    #[command(after_help = DRILL_EXAMPLES)]
    Drill(DrillArgs),
    /// Test now, on all nodes, whether groups are served and could fail over; move nothing
    ///
    /// The holder of each group reads back what serves. Each standby tests what a takeover needs,
    /// and asks for the virtual IPs as a client would. The daemons do all that by themselves at
    /// least once a minute; this command waits for fresh results, and prints every condition.
    ///
    /// Exit status 1 means that the verdict is not GOOD.
    #[command(after_help = "Examples:\n  lifesign rehearse\n  lifesign rehearse --json")]
    Rehearse(RehearseArgs),
    /// Apply a new configuration file on all nodes, while the cluster runs
    ///
    /// Every live node validates the file. If one refuses it, nothing changes anywhere. Otherwise
    /// each installs the file in place of its own, keeps the old one beside it, and the nodes agree
    /// on it. What does not change is not touched.
    ///
    /// Programs are run only if a node's own file names them: copy a file with new programs to
    /// every node, and reload lifesign there.
    ///
    /// Waits for the result, and prints it for each node. Exit status 1 means that the file is not
    /// active. A file that has been waiting on this node for three seconds is cancelled first.
    #[command(after_help = APPLY_EXAMPLES)]
    Apply(ApplyArgs),
    /// Show the active configuration
    ///
    /// It can be newer than the configuration file of this node, for example after it was off while
    /// the others agreed on a new file.
    #[command(after_help = SETTINGS_EXAMPLES)]
    Settings(SettingsArgs),
    /// Declare members gone for good, so that the survivors serve without a quorum
    ///
    /// Run this on one survivor after a disaster. The members that you name lose their votes. If
    /// they still run and cannot hear this node, there are two holders (split brain): switch them
    /// off first.
    ///
    /// Without names, this node's configuration becomes active although the other members have lost
    /// their disks, or know of a configuration that no node has any more.
    ///
    /// The command is refused while a named member sends heartbeats, or the cluster has a quorum.
    #[command(after_help = RECOVER_EXAMPLES)]
    Recover(RecoverArgs),
    /// Create a key file, or rotate its keys
    ///
    /// Without an option, writes a new file with one random key. Only the owner can read the file,
    /// and an existing file is not replaced. Every node of a cluster needs the same file; a witness
    /// gets the one that --for-witness derives from it.
    ///
    /// To rotate keys, finish each step on all members before the next: --add a key, --sign with
    /// it, --remove the old key. After each step, copy the file and reload lifesign (SIGHUP). The
    /// cluster keeps working meanwhile: members that are one step apart accept each other.
    ///
    /// To encrypt what the members send each other, rotate to a key that was added with --encrypt.
    #[command(after_help = KEYGEN_EXAMPLES)]
    Keygen(KeygenArgs),
    /// Convert a configuration of Pacemaker, keepalived or Linux-HA heartbeat
    ///
    /// Prints a complete configuration that lifesign accepts, with a comment wherever the
    /// conversion had to choose.
    ///
    /// If anything cannot be converted, prints every such line with what to do about it, and exits
    /// with exit status 2. Then no configuration is printed and no file is written.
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
    /// Test fence agents, or confirm that a node is off
    #[command(subcommand, after_help = fence::AFTER_HELP)]
    Fence(FenceCommand),
    /// Prepare a shared disk as the witness of two nodes
    #[command(subcommand, after_help = quorum_disk::EXAMPLES)]
    QuorumDisk(QuorumDiskCommand),
    /// Show on this host what happens to a virtual IP when nodes fail
    ///
    /// Builds two nodes, a witness, a switch and a client in network namespaces, runs the real
    /// daemons there, and makes them fail in several ways. Needs neither root nor a configuration,
    /// and leaves nothing behind. Exit status 0 means that every promised time limit was kept.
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
    /// Run a command of a replica after the one before it has ended, as the daemon does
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
    /// Also check this host as this node: interfaces, keys, devices, agents [default: the node with
    /// this host's host name, if there is one]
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
    /// Also print what is in order: links and their counters, quorum, lease and recent decisions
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
    /// Discard acknowledged writes: `takeover` promotes a stale replica, and `standby` then lets
    /// the replica that was passed over be overwritten
    #[arg(long, requires = "group")]
    pub(super) lose_data: bool,
}
