//! Why settings do not change, and what a change does to the groups that are held.

use lifesign_control::view::View;
use lifesign_core::change::LOCK;
use lifesign_core::engine::{ChangeObstacle, RecoveryRefusal};
use lifesign_core::group::GroupId;
use lifesign_core::node::NodeSet;
use lifesign_host::agreement::Known;
use lifesign_host::config::Config;
use lifesign_node::alert::Alert;
use lifesign_node::apply::Refusal;
use lifesign_node::outlook::holder;
use lifesign_os::text::{list, span};

use crate::node::Node;

fn names(members: NodeSet, settings: &Config) -> String {
    let names = settings.members().filter(|(member, _)| members.contains(*member));
    list(&names.map(|(_, name)| name).collect::<Vec<_>>())
}

/// Returns what keeps a file from coming into force, and what to do.
pub(crate) fn obstacle(obstacle: ChangeObstacle, settings: &Config) -> String {
    let name = |member| settings.name_of(member);
    let group = |id: GroupId| settings.groups.get(id.index()).map_or("a group", |it| &it.name);
    match obstacle {
        ChangeObstacle::Outdated => {
            "it does not have the active configuration: see `lifesign why` there".to_owned()
        }
        ChangeObstacle::UnderWay => "another change is under way: see `lifesign status`".to_owned(),
        ChangeObstacle::Unread(server) => {
            format!("{} has not read the file, or has not consented: see its status", name(server))
        }
        ChangeObstacle::Absent(server) => format!(
            "{} is absent and has not consented: start it with this file, or give the file to \
             `lifesign apply`, which goes on without it",
            name(server)
        ),
        ChangeObstacle::ShortPromise(voter, most, needed) => format!(
            "{} promises at most {most}, and a group needs {needed}: remove or raise \
             longest_promise there",
            name(voter)
        ),
        ChangeObstacle::NoQuorum(missing) if settings.quorum_disk().is_some() => format!(
            "a quorum disk has no vote on the configuration: start {}",
            names(missing.intersection(settings.quorum.nodes()), settings)
        ),
        ChangeObstacle::NoQuorum(missing) => format!(
            "there is no quorum without {}: start the missing members, or see `lifesign status`",
            names(missing, settings)
        ),
        ChangeObstacle::NoNextQuorum(missing) if settings.witnesses.is_empty() => format!(
            "the new configuration has no quorum without {}: start a new node with the new file \
             first; to rename a node, remove it first",
            names(missing, settings)
        ),
        ChangeObstacle::NoNextQuorum(missing) => format!(
            "the new configuration has no quorum without {}: start the missing members first; a \
             witness counts only in a tie, and not if the change moves it",
            names(missing, settings)
        ),
        ChangeObstacle::Unfenced(server) => format!(
            "{} is silent and could still run a guarded group: start it, or have it fenced",
            name(server)
        ),
        ChangeObstacle::Maintenance(id) => {
            format!("{} would stop: end its maintenance first", group(id))
        }
        ChangeObstacle::FencesNewNode(id) => format!(
            "{} would move, and its next holder would fence the new or renamed node, which is not \
             running yet: move the group first, with `lifesign standby` on its holder",
            group(id)
        ),
        _ => "a member runs an earlier lifesign or firmware that cannot take part: upgrade it \
              first, or stop the cluster to change the configuration"
            .to_owned(),
    }
}

/// Returns why a server does not take a file.
pub(crate) fn refusal(refusal: &Refusal, settings: &Config) -> String {
    match refusal {
        Refusal::Cluster(what) => return obstacle(*what, settings),
        Refusal::Said(why) => why,
        Refusal::Rival => "another file is being applied at the same time",
        Refusal::NoFile => "it runs with the files of Linux-HA heartbeat",
        Refusal::Forgotten => "its daemon has restarted meanwhile",
        Refusal::CalledOff => "the change was cancelled, or replaced by another",
        Refusal::Unanswered => "the voters have not answered in time: see `lifesign status`",
        _ => "it does not answer",
    }
    .to_owned()
}

/// Returns why members are not declared gone.
pub(crate) fn recovery(refusal: RecoveryRefusal, view: View<'_>) -> String {
    let name = |member| view.settings.name_of(member);
    match refusal {
        RecoveryRefusal::Settling(until) => format!(
            "this node has just started and is waiting for its peers: try again in {}",
            span(until.since(view.engine.now()).as_millis())
        ),
        RecoveryRefusal::Heard(member) => {
            format!(
                "{} still sends heartbeats, so it is not gone: see `lifesign why`",
                name(member)
            )
        }
        RecoveryRefusal::Silent(server) => format!(
            "{} is silent: start it, or if it is gone for good run `{}`",
            name(server),
            view.recover_command()
        ),
        RecoveryRefusal::KnowsMore(server) => {
            format!("{} has the active configuration: see `lifesign why` there", name(server))
        }
        RecoveryRefusal::UnknownHolder => {
            "a witness supports another node, which this node's file may not list: copy the \
             configuration from that node, and restart lifesign here"
                .to_owned()
        }
        _ => "the cluster has a quorum: `lifesign apply` removes members without a risk".to_owned(),
    }
}

/// Returns the text of an alert on the agreement.
pub(super) fn alert(alert: Alert, node: &Node) -> Option<String> {
    let (engine, name) = (node.engine(), |member| node.settings.name_of(member));
    Some(match alert {
        Alert::OtherBindings(server) => format!(
            "{} has another witness, or other services in a guarded group, so this node claims \
             nothing: give both nodes the same file, from `lifesign settings --write` there",
            name(server)
        ),
        Alert::OtherWitness(server) => format!(
            "{} uses another host as its witness, so a partition could cause a split brain: stop \
             one of these witnesses",
            name(server)
        ),
        Alert::Doubled(member) => format!("two machines run or have run as {}", name(member)),
        Alert::NoVote(member) if engine.gone().contains(member) && !member.is_witness() => format!(
            "{} was declared gone and has no vote: `lifesign apply` admits it again",
            name(member)
        ),
        Alert::NoVote(member) => format!(
            "{} has an empty state directory, and has no vote until it has learned the \
             configuration",
            name(member)
        ),
        Alert::SettingsUnknown if engine.member().change.is_new() => {
            "this node has an empty state directory, and neither votes nor holds groups until it \
             has learned the configuration"
                .to_owned()
        }
        Alert::SettingsUnknown => format!(
            "the nodes have agreed on another configuration ({:08x}), which this node does not \
             have yet: it votes, and holds no group",
            u32::from_le_bytes(engine.settings_in_force().0.digest)
        ),
        _ => return None,
    })
}

/// Returns which groups the `next` settings take from their holders, in sentences.
pub(crate) fn moves(next: &Known, node: &Node) -> Vec<String> {
    let (next, is_change) = (&next.agreed, next.numbered.digest != node.engine().config().digest);
    let alive = node.engine().member().peers.alive().with(node.id);
    let new = next.quorum.nodes().difference(node.engine().config().quorum.nodes());
    let moves = next.groups().filter_map(|(id, group)| {
        let from = holder(node.engine(), id).filter(|holder| !group.prefer.contains(holder))?;
        let (name, from) = (&group.name, node.settings.name_of(from));
        // Which of them takes it depends on their health, and on who learns of the change first.
        let takers = group.prefer.iter().filter(|it| alive.union(new).contains(**it));
        Some(match takers.map(|it| next.name_of(*it)).collect::<Vec<_>>().join(" or ") {
            to if to.is_empty() => format!("{name} stops on {from}, and no live node may hold it"),
            to => format!("{name} moves from {from} to {to}"),
        })
    });
    let last = node.settings.groups().filter(|(id, _)| *id == LOCK && is_change);
    let last =
        last.map(|(_, it)| format!("{} stops during the change, as the 32nd group", it.name));
    moves.chain(last).collect()
}
