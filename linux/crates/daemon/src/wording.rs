//! What the node has decided and found, in words and with the names of the settings.

pub(super) mod actions;
pub(super) mod advice;
pub(super) mod change;
pub(super) mod checks;
pub(super) mod conditions;
pub(super) mod failures;
pub(super) mod fencing;
pub(super) mod replicas;
pub(super) mod replication;

use lifesign_core::group::GroupId;
use lifesign_node::alert::Alert as Kind;
use lifesign_node::config::Fingerprint;
use lifesign_node::effect::{Job, News};
use lifesign_node::everywhere::Trouble;
use lifesign_node::reload::Restart;
use lifesign_node::service::{Action, State};
use lifesign_node::sweep::Fate;
use lifesign_os::text::list;

use super::alert::Alert;
use super::node::Node;

/// Lets the alerts of the journal that follow from the node's state be those that do so now.
pub(super) fn update_alerts(node: &mut Node) {
    let alerts = node.core.alerts().into_iter();
    let alerts = alerts.filter_map(|(it, said)| Some((Alert::Node(it), alert(it, said, node)?)));
    node.replace_alerts(|alert| matches!(alert, Alert::Node(_)), alerts.collect());
}

/// Says that another machine answers for a group, and how the group starts if that is a proxy.
fn conflict(group: GroupId, said: &str, node: &Node) -> String {
    let advice = match node.answering().contains(group) {
        true => "",
        false => "; if that is a router which answers every probe, set conflict_probe = \"off\"",
    };
    format!("{}: {said}{advice}", node.group_name(group.index()))
}

/// Returns what is wrong with the service `name`, whose agent has `said` this.
fn trouble(name: &str, trouble: Trouble, said: &str) -> String {
    match trouble {
        Trouble::Failed(Action::Verify) => {
            format!(
                "{name}: after stop {said}; if its stop only leaves a record, see `verify_stop`"
            )
        }
        Trouble::Failed(action) => format!("{name}: {action} {said}"),
        Trouble::Unstopped => format!(
            "{name} may still run by an earlier configuration: stop {said}; stop it by hand, and \
             restart lifesign"
        ),
        Trouble::Unanswered => format!("{name}: systemd does not answer: {said}"),
        Trouble::Degraded => format!("{name}: it runs, but is {said}"),
        Trouble::Unmonitored => {
            format!("{name}: its script does not report running: it is not monitored")
        }
        Trouble::Restarted => format!("failing: {name} was lately restarted here"),
    }
}

/// Returns the same of a service that runs on every node.
fn everywhere(program: Fingerprint, what: Trouble, said: &str, node: &Node) -> String {
    let text = trouble(&node.everywhere.name(program), what, said);
    match node.everywhere.started.id(program).filter(|_| what == Trouble::Unstopped) {
        Some(id) => {
            let file = id.pattern(&node.settings);
            format!("{text}; if its stop can never succeed, remove {} first", file.display())
        }
        None => text,
    }
}

/// Returns the text of an alert, of which a program has `said` this.
#[deny(clippy::wildcard_enum_match_arm, reason = "no alert may be dropped")]
fn alert(alert: Kind, said: &str, node: &Node) -> Option<String> {
    let service = |group, at| node.settings.service_name(group, at);
    Some(match alert {
        Kind::ServiceFailed(id, at, it) => trouble(&service(id, at), Trouble::Failed(it), said),
        Kind::ServiceUnanswered(id, at) => trouble(&service(id, at), Trouble::Unanswered, said),
        Kind::ServiceUnmonitored(id, at) => trouble(&service(id, at), Trouble::Unmonitored, said),
        Kind::ServiceDegraded(id, at) => trouble(&service(id, at), Trouble::Degraded, said),
        Kind::Everywhere(program, it) => everywhere(program, it, said, node),
        Kind::Stray(group, at) => format!("{STRAY}: {}", service(group, at)),
        Kind::RunsTwice(group, at) => format!("{} {RUNS_TWICE}", service(group, at)),
        Kind::ServiceRestarted(group, at) => failures::restarted(group, at, node)?,
        Kind::GroupFailed(group) => failures::failed(group, node)?,
        Kind::Conflict(group) => conflict(group, said, node),
        Kind::ActionBlocked(group) => actions::blocked(group, node),
        Kind::Unfed(group) => format!(
            "watchdog: not fed any more, the host will be reset: {} has not stopped",
            node.group_name(group.index())
        ),
        Kind::CheckUnanswered(..)
        | Kind::WeightLost(_)
        | Kind::Unready(_)
        | Kind::Damped(_)
        | Kind::Untaken(_) => checks::alert(alert, node)?,
        Kind::ReplicaFailed(..)
        | Kind::ReplicaPromoted(_)
        | Kind::ReplicaDown(_)
        | Kind::Objection(..) => replicas::alert(alert, said, node)?,
        Kind::Replication(..)
        | Kind::ReplicationUnknown(_)
        | Kind::Overruled(_)
        | Kind::Barred(_)
        | Kind::NoFloor(..)
        | Kind::FloorMissing(..) => replication::alert(alert, node)?,
        Kind::Unfenceable(..)
        | Kind::Unmet(..)
        | Kind::FenceFailed(..)
        | Kind::ResetFailed(..)
        | Kind::LeftOff(..)
        | Kind::UnfencingFailed(_)
        | Kind::UnfencingWaits(_)
        | Kind::LineUntested(_)
        | Kind::LineBroken(_)
        | Kind::LinesUnsaved => fencing::alert(alert, said, node)?,
        Kind::QuorumDisk(fault) => node.quorum_disk.sentence(fault, &node.settings),
        Kind::Killed(server) => format!("{}: {KILLED}", node.settings.name_of(server)),
        Kind::TokensUnsaved
        | Kind::RecordUnsaved
        | Kind::AdminStateUnsaved
        | Kind::FloorsUnsaved
        | Kind::StampsUnsaved => format!("{}: {said}", unsaved(alert)),
        Kind::FileWrong => format!("the old configuration stays active: {said}"),
        Kind::SettingsUnknown
        | Kind::Doubled(_)
        | Kind::OtherBindings(_)
        | Kind::OtherWitness(_)
        | Kind::NoVote(_) => change::alert(alert, node)?,
        _ => return None,
    })
}

/// Returns what cannot be saved, and what follows from that.
const fn unsaved(alert: Kind) -> &'static str {
    match alert {
        Kind::TokensUnsaved => "tokens cannot be saved, so no group with services can be claimed",
        Kind::RecordUnsaved => "a configuration change cannot be saved, so it waits",
        Kind::FloorsUnsaved => {
            "the record of stale replicas (floors) cannot be saved, so this node has no vote on \
             replicas"
        }
        Kind::StampsUnsaved => {
            "the versions of replicas (stamps) cannot be saved, so no replica here follows or is \
             promoted"
        }
        _ => "operator commands cannot be saved, and a restart of this node would lose them",
    }
}

const STRAY: &str = "may run here without its group, and cannot be stopped";
const RUNS_TWICE: &str =
    "runs here although another node holds its group: stop it here, or end the maintenance";
/// What is said of a server whose supervisor has said farewell for it.
pub(super) const KILLED: &str = "its daemon was killed or has crashed";

/// Returns news as a sentence, if it is one that the journal gets as a decision.
pub(super) fn news(news: &News, node: &Node) -> Option<String> {
    let name = |group: &GroupId| node.group_name(group.index());
    match news {
        News::Leaving(None) => Some("leaving gracefully on a signal".to_owned()),
        News::Leaving(Some(why)) => Some(restart(*why).to_owned()),
        News::Restarting(group, at) => failures::restarting(*group, *at, node),
        News::PenaltyOver(group) => {
            Some(format!("tries {} again: its failures here have expired", name(group)))
        }
        News::LastResort(group) => Some(format!(
            "tries {} in spite of its failures here: no other live node can take it",
            name(group)
        )),
        News::Swept(group, at, fate) => {
            Some(swept(&node.settings.service_name(*group, *at), *fate))
        }
        News::Election(group, score, verdict) => replicas::election(*group, *score, *verdict, node),
        news => replication::news(news, node).or_else(|| fencing::news(news, node)),
    }
}

/// Returns what this node holds, and its latest alert.
pub(super) fn status_line(node: &Node) -> String {
    let up = node.up();
    let held = node.settings.groups().filter(|(id, _)| up.contains(*id));
    let held: Vec<&str> = held.map(|(_, group)| group.name.as_str()).collect();
    let held = if held.is_empty() { "no group".to_owned() } else { list(&held) };
    let alert = node.journal.alerts().next().map(|(.., text)| format!("; alert: {text}"));
    format!("holds {held}{}", alert.unwrap_or_default())
}

/// Says that a job has begun, if that is worth a line.
pub(super) fn tell_begun(job: Job, node: &mut Node) {
    let text = match job {
        Job::Replica(group, task, servers) => {
            replicas::begun(group, task, servers.iter().next(), node)
        }
        Job::Everywhere(it) if it.action.is_change() => Some(format!(
            "{}s {}, which runs on every node",
            it.action,
            node.everywhere.name(it.program)
        )),
        Job::Action(..) => actions::begun(job, node),
        Job::Fence(group, server, _, order) => fencing::begun(group, server, order, node),
        _ => None,
    };
    text.into_iter().for_each(|text| node.decided(text));
}

/// Returns why a daemon ends that is to be started again at once.
pub(super) const fn restart(restart: Restart) -> &'static str {
    match restart {
        Restart::Numbers => "the other nodes use different member ids: this daemon restarts",
        _ => {
            "the active configuration has other networks, MAC addresses or watchdogs: this daemon \
             restarts"
        }
    }
}

/// Returns what has become of the service `name`, which has run without its group.
pub(super) fn swept(name: &str, fate: Fate) -> String {
    match fate {
        Fate::Stopped => format!("stopped {name}: its group is not up here"),
        Fate::AlwaysWell => format!(
            "the monitor of {name} succeeds after its stop, so it is monitored only on the holder \
             of its group"
        ),
        _ => format!("could not stop {name}"),
    }
}

/// Returns how each service of a group is, in a few words.
pub(super) fn service_states(id: GroupId, node: &Node) -> Vec<String> {
    let (Some(group), Some(state)) = (node.core.group(id), node.engine().group(id)) else {
        return Vec::new();
    };
    let words = group.services().iter().enumerate().map(|(at, service)| match service.state() {
        State::Stopped if group.is_stray(at) => "stop failed: it may still run".to_owned(),
        state => service_state(state),
    });
    let replica = group.replica().map(|replica| replica.role(state.role()).word().to_owned());
    let progress =
        node.journal.progress.line(id).map(|line| format!(" ({line})")).unwrap_or_default();
    let replica = replica.map(|role| role + &progress);
    replica.clone().into_iter().chain(words.skip(usize::from(replica.is_some()))).collect()
}

fn service_state(state: &State) -> String {
    match state {
        State::Busy(action) => format!("{action} is running"),
        State::Started(said) if said.is_empty() => "started".to_owned(),
        State::Started(said) => format!("started, {said}"),
        State::Unmonitored => "started, not monitored".to_owned(),
        State::Failed(Action::Verify, said) => format!("stop failed: {said}"),
        State::Failed(action, said) => format!("{action} failed: {said}"),
        _ => "stopped".to_owned(),
    }
}
