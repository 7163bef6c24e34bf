//! The daemon: one thread that decides, and never waits for anything but the next event.
//!
//! Each part has a struct of its own. A method of a part gets what else it needs as an argument:
//! the node in most cases, and the jobs where it may run something. What concerns another part
//! comes back as a value. Only the files that stand beside the folders of the parts know all of
//! them.
//!
//! | part | what it owns |
//! |---|---|
//! | `Node` | the settings, the engine, and the journal of what people are told |
//! | `Jobs` | the executor, and what each of its jobs is for |
//! | `Tokens` | the tokens that are saved as used |
//! | `Agreement` | the settings on which the servers agree, and the file that was read |
//! | `Texts`, `Apply` | files of settings from and to other servers, and what becomes of them |
//! | `Groups` | the groups on this node, their addresses and leases, the way to the supervisor |
//! | `Strays` | services that run here without their group |
//! | `Fencing` | who is being fenced, by agents and by reset lines |
//! | `Reachability` | links, dongles, the IP side, networks with several adapters |
//! | `Readiness` | the checks that say whether this server is ready for its groups |
//! | `Replicas` | promotable services while their groups are elsewhere |
//! | `Standings` | what servers tell each other of their checks and replicas |
//! | `Operators` | the control socket, notifications, what was said to the whole cluster |
//! | `Companions` | client programs, clients' connections, the watchdog, the service manager |
//! | `WakeUps` | the epoll set, the timer and the signals |
//!
//! The path of one wake-up, in `event_loop`:
//!
//! ```text
//! authority   the engine gives up what this node may not hold any more
//! input       frames, addresses, jobs that have ended, signals; then timers, then requests. Where
//!             nothing but heartbeats has come or is due, leases and frames are all that moves
//! decisions   a role begins the steps of its group (`steps`), a dead server is fenced, tokens are
//!             saved, until the engine has decided nothing more
//! leases      move to the end of each group's authority, and so does the limit of the watchdog
//! output      frames, notifications, those who watch
//! sleep       until the earliest deadline of any part
//! ```
//!
//! Whether this machine can serve a group is asked of every part, in `serving`, and whether another
//! one is better in `fitness`. `startup` makes the parts, `reload` has them go on with changed
//! settings, and `leaving` ends them once the node has left.

mod agreement;
mod apply;
mod clean;
mod companions;
mod event_loop;
mod fencing;
mod fitness;
mod groups;
mod jobs;
mod journal;
mod kept;
mod keys;
mod leaving;
mod loading;
mod node;
mod operators;
mod preflight;
mod processes;
mod reachability;
mod readiness;
mod reload;
mod replicas;
mod report;
mod requests;
mod results;
mod serving;
mod signals;
mod single_instance;
mod standings;
mod startup;
mod steps;
mod strays;
mod texts;
mod tokens;
mod wake_ups;

use lifesign_core::time::Instant;

use self::agreement::Agreement;
use self::apply::Apply;
use self::companions::Companions;
use self::fencing::Fencing;
use self::groups::Groups;
use self::jobs::Jobs;
use self::node::Node;
use self::operators::Operators;
use self::reachability::Reachability;
use self::readiness::Readiness;
use self::reload::Reload;
use self::replicas::Replicas;
use self::single_instance::SingleInstance;
use self::standings::Standings;
use self::strays::Strays;
use self::texts::Texts;
use self::tokens::Tokens;
use self::wake_ups::WakeUps;

pub(crate) use self::clean::clean;
pub use self::startup::{Options, StartError, run};

/// Everything the decision thread works with.
#[derive(Debug)]
struct Daemon {
    node: Node,
    jobs: Jobs,
    tokens: Tokens,
    agreement: Agreement,
    texts: Texts,
    apply: Apply,
    groups: Groups,
    strays: Strays,
    fencing: Fencing,
    reachability: Reachability,
    readiness: Readiness,
    replicas: Replicas,
    standings: Standings,
    operators: Operators,
    companions: Companions,
    wake_ups: WakeUps,
    reload: Reload,
    /// Keeps another daemon away from this machine, and lets it know when this one ends.
    instance: SingleInstance,
    /// When the parts last looked whether people should know of something.
    last_look: Instant,
    /// When all parts were last asked for their deadlines.
    parts_asked: Instant,
    /// The first of those.
    parts_due: Option<Instant>,
}
