//! The engine's reasons and obstacles as sentences, and what would change them.
//!
//! "The group" is the one that is explained, "this node" the one that reports. Sentences have no
//! full stop.

use lifesign_core::engine::{CommandRefusal, Obstacle};
use lifesign_core::group::{GroupId, Reason};
use lifesign_core::node::{NodeId, NodeSet};
use lifesign_core::time::Instant;
use lifesign_os::text::{list, span};

/// Why a group is claimed that has had no holder.
pub(crate) const UNHELD: &str = "no node has held the group since this node started";

const STALE: &str = "the replica on this node may lack acknowledged writes";

/// A sentence, and what would have to happen to change it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Explanation {
    /// The present state.
    pub what: String,
    /// What would change it; one of these may be enough.
    pub would_change: Vec<String>,
}

pub use lifesign_host::state::recording::entry::Penalty;

/// How members and groups are called.
#[derive(Clone, Copy)]
pub struct Names<'n> {
    /// Gives the name of a node or witness.
    pub member: &'n dyn Fn(NodeId) -> String,
    /// Gives the name of a group.
    pub group: &'n dyn Fn(GroupId) -> String,
}

impl core::fmt::Debug for Names<'_> {
    fn fmt(&self, formatter: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        formatter.debug_struct("Names").finish_non_exhaustive()
    }
}

/// Returns `reason` as a sentence.
#[must_use]
pub fn reason(reason: Reason, names: Names<'_>) -> String {
    let Names { member: name, group } = names;
    match reason {
        Reason::Start => "nothing has changed since this node started".to_owned(),
        Reason::Unheld => UNHELD.to_owned(),
        Reason::Free => "no node has taken the group since this node released it".to_owned(),
        Reason::HolderLost(node) => format!("the holder {} fell silent on every link", name(node)),
        Reason::Released(node) => format!("{} released the group", name(node)),
        Reason::Asked => "the operator asked this node to take the group".to_owned(),
        Reason::Granted => "a quorum supports the claim, and every live node agrees".to_owned(),
        Reason::Disputed(node) => format!(
            "a quorum supports the claim; {} withheld its consent for the whole dispute time",
            name(node)
        ),
        Reason::Started => "the group has started".to_owned(),
        Reason::StartFailed => "the group could not be started".to_owned(),
        Reason::Failed => "a resource of the group has failed".to_owned(),
        Reason::Unable => "this node could not serve the group".to_owned(),
        Reason::AuthorityLost => {
            "no quorum renewed its promises, so the authority of this node ended".to_owned()
        }
        Reason::HandedTo(node) => format!("the group was handed to {}", name(node)),
        Reason::Leaving => "this node is leaving the cluster".to_owned(),
        Reason::Stopped => "the group has stopped".to_owned(),
        Reason::StopFailed => "the group could not be stopped".to_owned(),
        Reason::BetterClaim(node) => {
            format!("{} also claims the group, and has precedence", name(node))
        }
        Reason::HeldBy(node) => format!("{} holds the group", name(node)),
        Reason::Unanswered => "no quorum supported the claim in time".to_owned(),
        Reason::Standby => {
            "the operator has put this node in standby mode for the group".to_owned()
        }
        Reason::Failback(node) => {
            format!("the group is offered to its preferred node {}", name(node))
        }
        Reason::NoTaker => "the group was offered, but no node took it".to_owned(),
        Reason::With(leader) => format!(
            "the group runs with {}, which is not on this node or is about to leave it",
            group(leader)
        ),
        Reason::Apart(first) => format!(
            "the group runs apart from {}, which is or will be on this node and has precedence",
            group(first)
        ),
        Reason::Occupied(other) => format!(
            "{} had to stop so that this group could run here, but could not be stopped",
            group(other)
        ),
        Reason::Disabled => "the operator has disabled the group".to_owned(),
        Reason::Unready => UNREADY.to_owned(),
        Reason::Settings => "the next configuration moves or restarts the group".to_owned(),
        Reason::Stale => STALE.to_owned(),
        Reason::Unfenced(node) => format!("this node could not fence {}", name(node)),
        Reason::Ready => "this node is ready again".to_owned(),
        Reason::Maintenance => "the group is in maintenance, so it is not moved".to_owned(),
        other => format!("{other:?}"),
    }
}

/// Returns `obstacle` as a sentence, with what would remove it, at `now`.
#[must_use]
pub fn obstacle(obstacle: &Obstacle, names: Names<'_>, now: Instant) -> Explanation {
    let Names { member: name, group } = names;
    let left = |until: Instant| span(until.since(now).as_millis());
    let (what, would_change) = match obstacle {
        Obstacle::NotInOrder => (
            "the configuration does not allow the group on this node".to_owned(),
            vec!["`prefer` of the group includes this node".to_owned()],
        ),
        Obstacle::Leaving => (
            "this node is leaving the cluster".to_owned(),
            vec!["the daemon on this node is restarted".to_owned()],
        ),
        Obstacle::Unable => (
            "this node cannot serve the group at present".to_owned(),
            vec!["the interfaces and services that the group needs work on this node".to_owned()],
        ),
        Obstacle::Settling(until) => (
            "this node has just started and is waiting for its peers".to_owned(),
            vec![format!("another {} pass", left(*until))],
        ),
        Obstacle::Waiting(until) => (
            "this node has just given up the group, or its claim to it".to_owned(),
            vec![format!("another {} pass; then this node tries again", left(*until))],
        ),
        Obstacle::Unreserved(_) => (
            "the next token is not yet saved on disk".to_owned(),
            vec!["the state directory can be written again".to_owned()],
        ),
        Obstacle::HeldBy(node) => held_by(&name(*node)),
        Obstacle::ClaimedBy(node) => claimed_by(&name(*node)),
        Obstacle::Promised(promise) => (
            format!("this node has promised the group to {}", name(promise.to.node)),
            vec![format!("the promise expires, in {} at most", left(promise.until))],
        ),
        Obstacle::Rank(until) => (
            "a node that the group prefers gets time to claim it first".to_owned(),
            vec![format!("another {} pass", left(*until))],
        ),
        Obstacle::NoQuorum(missing) => no_quorum(*missing, name),
        Obstacle::Consent(node, until) => (
            format!("a quorum supports the claim; {} is alive and does not agree", name(*node)),
            vec![
                format!(
                    "{} agrees, because it is no longer in contact with another holder",
                    name(*node)
                ),
                format!("another {} pass; then the quorum decides without it", left(*until)),
            ],
        ),
        Obstacle::Unfenced(node) => unfenced(&name(*node)),
        Obstacle::With(_) | Obstacle::Apart(_) | Obstacle::Occupied(_) => {
            misplaced(obstacle, group)
        }
        Obstacle::Outdated | Obstacle::OtherBindings(_) => unagreed(obstacle, name),
        Obstacle::FloorUnknown(voters) => floor_unknown(*voters, name),
        other => forbidden(other, now),
    };
    Explanation { what, would_change }
}

fn floor_unknown(voters: NodeSet, name: &dyn Fn(NodeId) -> String) -> (String, Vec<String>) {
    let names: Vec<String> = voters.iter().map(name).collect();
    (
        format!(
            "too few voters know which replicas are current, so the group waits for {}",
            names.join(" or ")
        ),
        vec!["enough voters answer, with their `state_dir` and this release".to_owned()],
    )
}

fn unagreed(obstacle: &Obstacle, name: &dyn Fn(NodeId) -> String) -> (String, Vec<String>) {
    match obstacle {
        Obstacle::OtherBindings(node) => (
            format!("{} has another witness, or other services in a guarded group", name(*node)),
            vec!["the node with the wrong file is installed anew".to_owned()],
        ),
        _ => (
            "this node does not have the active configuration".to_owned(),
            vec![
                "a node with the active configuration is in contact, with enough other members"
                    .to_owned(),
                "the operator copies the active configuration here, and restarts lifesign"
                    .to_owned(),
            ],
        ),
    }
}

fn claimed_by(node: &str) -> (String, Vec<String>) {
    (
        format!("{node} also claims the group, and has precedence"),
        vec![format!("{node} withdraws its claim, or falls silent")],
    )
}

/// What is said of a node on which a check of the group has failed.
const UNREADY: &str = "this node is not ready";

/// Returns what the operator does not want, or what does not work here, and how that ends.
fn forbidden(obstacle: &Obstacle, now: Instant) -> (String, Vec<String>) {
    match obstacle {
        Obstacle::Unready => (
            UNREADY.to_owned(),
            vec![
                "the health checks of the group (`[[group.ready]]`) pass on this node".to_owned(),
                "`lifesign rehearse` passes for this node".to_owned(),
                "no other live node takes the group".to_owned(),
            ],
        ),
        Obstacle::Standby => (
            "the operator has put this node in standby mode for the group".to_owned(),
            vec![
                "no other live node can hold the group".to_owned(),
                "the operator runs `lifesign takeover` on this node".to_owned(),
            ],
        ),
        Obstacle::Stale => (
            STALE.to_owned(),
            vec!["a node with all data holds the group, and this replica catches up".to_owned()],
        ),
        Obstacle::Disabled => (
            "the operator has disabled the group on every node".to_owned(),
            vec!["the operator runs `lifesign enable GROUP` on any node".to_owned()],
        ),
        Obstacle::Maintenance(until) => (
            maintenance(*until, now),
            vec![
                "the operator runs `lifesign maintenance off` on any node".to_owned(),
                format!("another {} pass", span(until.since(now).as_millis())),
            ],
        ),
        other => (format!("{other:?}"), Vec::new()),
    }
}

/// Returns the sentence for maintenance that lasts until `until`.
#[must_use]
pub fn maintenance(until: Instant, now: Instant) -> String {
    let left = span(until.since(now).as_millis());
    format!("the group is in maintenance for another {left}, so it is not moved")
}

/// Returns why a command for the whole cluster is refused; `node` is the target of a move.
#[must_use]
pub fn unsaid(unsaid: &CommandRefusal, node: &str, now: Instant) -> String {
    match unsaid {
        CommandRefusal::Leaving => {
            "this node is leaving the cluster; run the command on another node".to_owned()
        }
        CommandRefusal::Settling(until) => format!(
            "this node has just started and may not know the last command; wait {}, or run the \
             command on another node",
            span(until.since(now).as_millis())
        ),
        CommandRefusal::NotInOrder => {
            format!("the configuration does not allow the group on {node}")
        }
        CommandRefusal::NotAlive => {
            format!("{node} is not alive, has just started, or has another configuration")
        }
        CommandRefusal::Standby => {
            format!("{node} is in standby mode; run `lifesign takeover` there first")
        }
        CommandRefusal::Disabled => {
            "the group is disabled; run `lifesign enable GROUP` first".to_owned()
        }
        CommandRefusal::Maintenance(until) => maintenance(*until, now),
        CommandRefusal::Exhausted => {
            "this cluster has used up the sequence numbers for operator commands".to_owned()
        }
        other => format!("{other:?}"),
    }
}

/// Returns the explanation for a node that clients cannot reach, as `what` says.
#[must_use]
pub fn cut_off(what: String) -> Explanation {
    let would_change = [
        "a peer or a witness is heard on an IP link again, or a ping is answered",
        "no peer is alive on a link without IP either, so that no other node could serve",
    ];
    Explanation { what, would_change: would_change.map(str::to_owned).to_vec() }
}

/// Returns the explanation for a node that lacks a working interface, as `what` says.
#[must_use]
pub fn unplaced(what: String) -> Explanation {
    let would_change = [
        "this node has the interface, with a carrier and an address in that subnet, and a peer, a \
         witness or a ping target answers on it",
        "clients follow a name or a route instead, which need no common subnet (`lifesign:dns`, \
         `lifesign:route`)",
    ];
    Explanation { what, would_change: would_change.map(str::to_owned).to_vec() }
}

/// Returns the explanation for a node whose replica could not be promoted, as `what` says.
pub(super) fn unpromotable(what: String) -> Explanation {
    let runs = "the replica runs unpromoted; an alert says what has failed".to_owned();
    Explanation { what, would_change: vec![runs] }
}

/// Returns the explanation for a node that is not ready for a group that runs only where it is.
pub(super) fn unready(why: &str, has_key: bool) -> Explanation {
    let key = if has_key { ", and the group has `require_ready`" } else { "" };
    let what = format!("{UNREADY}{key}: {why}");
    Explanation { what, would_change: vec!["its health checks pass on this node".to_owned()] }
}

/// Returns the explanation for a node whose watchdog cannot be armed, as `what` says.
#[must_use]
pub fn unguarded(what: String) -> Explanation {
    let would_change = [
        "the watchdog device can be opened; this node tries again every few seconds",
        "the configuration has `required = false` in `[watchdog]`, or `watchdog = false` in the \
         group",
    ];
    Explanation { what, would_change: would_change.map(str::to_owned).to_vec() }
}

/// Returns the explanation for a node that leaves `group` alone because of `penalty`, at `now`.
#[must_use]
pub fn penalised(penalty: &Penalty, group: &str, now: Instant) -> Explanation {
    let left = span(penalty.until.since(now).as_millis());
    let would_change = vec![
        format!("another {left} pass; then this node tries again"),
        format!(
            "the operator runs `lifesign takeover {group}` on this node, which clears these \
             failures"
        ),
        "no other live node can take the group; then this node tries once".to_owned(),
    ];
    Explanation { what: penalty.what.clone(), would_change }
}

/// Returns the explanation for two obstacles at once.
#[must_use]
pub fn both(one: Explanation, other: Explanation) -> Explanation {
    let what = format!("{}; and {}", one.what, other.what);
    let either = [one.would_change, other.would_change].concat();
    Explanation { what, would_change: either }
}

fn misplaced(obstacle: &Obstacle, name: &dyn Fn(GroupId) -> String) -> (String, Vec<String>) {
    match obstacle {
        Obstacle::With(leader) => (
            format!(
                "the group runs with {}, which is not on this node or is about to leave it",
                name(*leader)
            ),
            vec![format!(
                "the operator runs `lifesign takeover {}` on this node, which brings both groups",
                name(*leader)
            )],
        ),
        Obstacle::Apart(first) => (
            format!(
                "the group runs apart from {}, which is or will be on this node and has precedence",
                name(*first)
            ),
            vec![format!("{} moves to another node", name(*first))],
        ),
        Obstacle::Occupied(other) => (
            format!("{} still runs on this node and must stop first", name(*other)),
            vec![format!("{} stops", name(*other))],
        ),
        other => (format!("{other:?}"), Vec::new()),
    }
}

fn held_by(holder: &str) -> (String, Vec<String>) {
    (
        format!("{holder} holds the group and is alive"),
        vec![
            format!("{holder} falls silent on every link, or releases the group"),
            "the operator runs `lifesign takeover` on this node".to_owned(),
        ],
    )
}

fn unfenced(node: &str) -> (String, Vec<String>) {
    (
        format!("{node} could still be holding the group"),
        vec![
            format!("{node} is fenced"),
            format!("{node} comes back and does not hold the group"),
            format!(
                "{node} is certainly off, and the operator runs `lifesign fence confirm {node}` \
                 on this node"
            ),
        ],
    )
}

fn no_quorum(missing: NodeSet, name: &dyn Fn(NodeId) -> String) -> (String, Vec<String>) {
    let names: Vec<String> = missing.iter().map(name).collect();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    (
        format!("the claim has no quorum: it lacks the vote of {}", list(&names)),
        vec![format!("enough of {} answer and promise the group to this node", list(&names))],
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use lifesign_core::group::Token;
    use lifesign_core::node::BootId;
    use lifesign_core::promise::{Promise, Supported};

    const NAMES: Names<'static> = Names { member: &name, group: &group };

    fn group(group: GroupId) -> String {
        ["db", "web"].get(group.index()).map_or("test", |name| name).to_owned()
    }

    fn name(node: NodeId) -> String {
        ["alpha", "beta"].get(node.index()).map_or("quorum", |name| name).to_owned()
    }

    const NOW: Instant = Instant::from_micros(1_000_000);
    const LATER: Instant = Instant::from_micros(1_060_000);

    fn db() -> GroupId {
        GroupId::new(0).unwrap()
    }

    fn beta() -> NodeId {
        NodeId::new(1).unwrap()
    }

    #[test]
    fn every_obstacle_is_a_sentence_and_says_what_would_change_it() {
        let to = Supported { node: beta(), boot: BootId::new(7), token: Token(3) };
        let promise = Promise { to, renewed_by: 9, until: LATER };
        let voters = [beta(), NodeId::witness(0).unwrap()].into_iter().collect();
        for (given, expected) in [
            (Obstacle::NotInOrder, "the configuration does not allow the group on this node"),
            (Obstacle::Leaving, "this node is leaving the cluster"),
            (Obstacle::Standby, "the operator has put this node in standby mode for the group"),
            (Obstacle::Disabled, "the operator has disabled the group on every node"),
            (
                Obstacle::Maintenance(LATER),
                "the group is in maintenance for another 60 ms, so it is not moved",
            ),
            (Obstacle::Settling(LATER), "this node has just started and is waiting for its peers"),
            (Obstacle::Waiting(LATER), "this node has just given up the group, or its claim to it"),
            (Obstacle::Unreserved(Token(1)), "the next token is not yet saved on disk"),
            (Obstacle::HeldBy(beta()), "beta holds the group and is alive"),
            (Obstacle::ClaimedBy(beta()), "beta also claims the group, and has precedence"),
            (Obstacle::Promised(promise), "this node has promised the group to beta"),
            (Obstacle::Rank(LATER), "a node that the group prefers gets time to claim it first"),
            (
                Obstacle::NoQuorum(voters),
                "the claim has no quorum: it lacks the vote of beta and quorum",
            ),
            (
                Obstacle::Consent(beta(), LATER),
                "a quorum supports the claim; beta is alive and does not agree",
            ),
            (Obstacle::Unfenced(beta()), "beta could still be holding the group"),
            (
                Obstacle::With(db()),
                "the group runs with db, which is not on this node or is about to leave it",
            ),
            (
                Obstacle::Apart(db()),
                "the group runs apart from db, which is or will be on this node and has precedence",
            ),
            (Obstacle::Occupied(db()), "db still runs on this node and must stop first"),
        ] {
            let said = obstacle(&given, NAMES, NOW);
            assert_eq!(said.what, expected);
            assert!(!said.would_change.is_empty(), "{given:?}");
        }
        let said = obstacle(&Obstacle::Promised(promise), NAMES, NOW);
        assert_eq!(said.would_change, ["the promise expires, in 60 ms at most"]);
    }

    #[test]
    fn a_penalty_says_how_long_it_lasts_and_how_to_end_it() {
        let penalty = Penalty { what: "it has failed here once".to_owned(), until: LATER };
        let explained = penalised(&penalty, "www", NOW);
        let left = span(LATER.since(NOW).as_millis());
        assert_eq!(
            explained.would_change[0],
            format!("another {left} pass; then this node tries again")
        );
        let by_hand = "the operator runs `lifesign takeover www` on this node";
        assert!(explained.would_change[1].starts_with(by_hand));
        let both = both(explained, cut_off("this node's IP side is down".to_owned()));
        assert_eq!(both.what, "it has failed here once; and this node's IP side is down");
        assert_eq!(both.would_change.len(), 5);
    }

    #[test]
    fn every_reason_is_a_sentence() {
        for given in [
            Reason::Start,
            Reason::Unheld,
            Reason::HolderLost(beta()),
            Reason::Released(beta()),
            Reason::Asked,
            Reason::Granted,
            Reason::Disputed(beta()),
            Reason::Started,
            Reason::StartFailed,
            Reason::AuthorityLost,
            Reason::HandedTo(beta()),
            Reason::Leaving,
            Reason::Stopped,
            Reason::StopFailed,
            Reason::BetterClaim(beta()),
            Reason::HeldBy(beta()),
            Reason::Unanswered,
            Reason::Unfenced(beta()),
            Reason::Standby,
            Reason::Failback(beta()),
            Reason::NoTaker,
            Reason::With(db()),
            Reason::Apart(db()),
            Reason::Occupied(db()),
            Reason::Disabled,
            Reason::Maintenance,
        ] {
            let said = reason(given, NAMES);
            assert!(said.contains(' ') && !said.ends_with('.'), "{given:?}: {said}");
            let is_about_beta = format!("{given:?}").contains("NodeId");
            assert_eq!(said.contains("beta"), is_about_beta, "{given:?}: {said}");
            let is_about_db = format!("{given:?}").contains("GroupId");
            let mut words = said.split([' ', ',']);
            assert_eq!(words.any(|word| word == "db"), is_about_db, "{given:?}: {said}");
        }
    }
}
