//! How each group has come to its present holder, as far as this node has seen it. The status, the
//! history and the counts of takeovers all have it from here.

use std::collections::BTreeMap;

use lifesign_control::report::HistoryReport;
use lifesign_control::report::overview::Move;
use lifesign_core::engine::Condition;
use lifesign_core::group::{GroupId, Reason, Role, Token};
use lifesign_core::node::{BootId, LinkId, NodeId};
use lifesign_core::peer::Session;
use lifesign_core::time::{Duration, Instant};
use lifesign_host::config::Config;
use lifesign_host::state::history::Holder;
use lifesign_node::outlook;

use super::takeovers::{Cause, Takeovers};
use super::{Groups, Timeline};
use crate::node::Node;

/// What has become of a holder that holds no more; the later, the more it explains.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum End {
    Released,
    /// Its daemon is another one, and the one before has said no farewell.
    Restarted,
    Silent,
    Left,
    Killed,
}

/// The holders of one group.
#[derive(Clone, Debug, Default)]
pub(super) struct Moves {
    /// The last holder with the start of its daemon, and its end once it has one.
    holder: Option<(NodeId, BootId, Option<End>)>,
    /// The name of that holder, which the configuration may have lost since.
    holder_name: String,
    /// The token of that holder, if it is a peer.
    peer_token: Option<Token>,
    /// Why a server has offered or stopped the group, or has claimed it as the operator asked.
    reason: Option<String>,
    /// Whether that is this server, and the others have yet to be told.
    is_untold: bool,
    /// Whether the reason is a claim of this node, so that it ends with that claim.
    is_asked: bool,
    /// The name of the holder before, when the group moved, and why.
    last: Option<(String, Instant, String)>,
    /// What the timeline was last told.
    noted: Seen,
    /// When the holder has ended, until the timeline has its successor or has lost sight of it.
    ended: Option<Instant>,
    /// Whether this node has seen that end, and all since then.
    is_watched: bool,
    /// Whether this node has lost the group by surprise, and so has not seen when its outage began.
    was_displaced: bool,
    /// When the group could first have been claimed. The wait until then is no outage.
    claimable: Option<Instant>,
    takeovers: Takeovers,
}

/// Who holds a group.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Seen {
    Node(NodeId, BootId),
    Nobody,
    #[default]
    Unknown,
}

/// For so long after the end of a holder, its successor is waited for before that counts as an
/// entry of its own.
const TAKEOVER: Duration = Duration::from_millis(3000);

impl Moves {
    fn observe(&mut self, id: GroupId, timeline: &mut Timeline, node: &Node) {
        self.look(id, node);
        if node.settings.groups().any(|(used, _)| used == id) {
            self.note(id, timeline, node);
        }
        if self.holder.is_some_and(|(holder, _, end)| holder != node.id && end.is_none()) {
            self.takeovers.down_since = None;
        }
    }

    fn look(&mut self, id: GroupId, node: &Node) {
        let engine = node.engine();
        let boot = |server| match engine.member().peers.session(server) {
            Some(session) => session.boot,
            None => engine.member().sequence.boot(),
        };
        let present = outlook::holder(engine, id).map(|server| (server, boot(server), None));
        let session = present.and_then(|(peer, ..)| engine.member().peers.session(peer));
        let peer_token = session.and_then(|it| Some(it.body.want(id)?.token));
        // A peer that is heard again with the same token has never given the group up.
        if let Some((before, boot, Some(End::Silent))) = self.holder
            && (present, peer_token) == (Some((before, boot, None)), self.peer_token)
        {
            (self.holder, self.ended) = (present, None);
        }
        if let Some((before, boot, end)) = self.holder.filter(|_| self.holder != present) {
            let seen = match engine.condition(before) {
                _ if node.core.is_killed(before) => End::Killed,
                Condition::Left(_) => End::Left,
                Condition::Lost(_) => End::Silent,
                Condition::Alive(other) if other != boot => End::Restarted,
                Condition::Alive(_) | Condition::Unmet => End::Released,
            };
            if end.is_none() {
                let last_sign = last_heard(node, before).filter(|_| seen == End::Silent);
                let last_sign = last_sign.unwrap_or(node.now);
                self.ended.get_or_insert(last_sign);
                self.takeovers.end(last_sign);
            }
            let end = end.map_or(seen, |end| end.max(seen));
            self.holder = Some((before, boot, Some(end)));
            if let Some((to, ..)) = present {
                let reason = self.reason.take().filter(|_| end == End::Released);
                // Why it has stopped does not say why it runs here again.
                let past = if to == before { "it had stopped because " } else { "" };
                let reason = reason.map(|reason| format!("{past}{reason}"));
                let why = reason.unwrap_or_else(|| sentence(end, &self.holder_name));
                self.last = Some((self.holder_name.clone(), node.now, why));
            }
        }
        if let Some((holder, ..)) = present {
            if self.holder != present {
                self.holder_name = node.settings.name_of(holder);
            }
            (self.holder, self.peer_token) = (present, peer_token);
        }
    }

    /// Tells the timeline what has changed since the last look.
    fn note(&mut self, id: GroupId, timeline: &mut Timeline, node: &Node) {
        let settled = node.now.max(node.started + node.settings.timing.settle);
        let claimable = *self.claimable.get_or_insert(settled);
        let seen = match self.holder {
            Some((holder, boot, None)) => Seen::Node(holder, boot),
            _ if node.now.since(self.ended.unwrap_or(claimable)) < TAKEOVER => return,
            _ if outlook::is_unheld(node.engine(), id) => Seen::Nobody,
            _ => Seen::Unknown,
        };
        if seen == self.noted && (self.ended.is_none() || !matches!(seen, Seen::Node(..))) {
            return;
        }
        // A start that has failed is an entry of its own, and a voter may have heard the holder.
        let began = self.ended.and_then(|ended| Some(ended).max(self.takeovers.down_since));
        let since = began.unwrap_or(node.now);
        let (holder, cause) = match (seen, self.holder) {
            (Seen::Node(to, _), _) => {
                let was_displaced = began.is_some() && std::mem::take(&mut self.was_displaced);
                let watched = began.filter(|_| self.is_watched && !was_displaced);
                let outage = watched.map(|since| node.now.since(since));
                let why = self.last.as_ref().filter(|_| began.is_some()).map(|it| it.2.clone());
                let holder = Holder::Node(node.settings.name_of(to));
                ((holder, node.now), (why.unwrap_or_default(), outage))
            }
            (Seen::Nobody, Some((.., Some(end)))) => {
                let why = self.reason.clone().filter(|_| end == End::Released);
                let why = why.unwrap_or_else(|| sentence(end, &self.holder_name));
                ((Holder::Nobody, since), (why, None))
            }
            (Seen::Nobody, _) => ((Holder::Nobody, since), (String::new(), None)),
            (Seen::Unknown, _) => {
                ((Holder::Unknown, self.ended.unwrap_or(since)), (String::new(), None))
            }
        };
        // What happens out of sight may end the outage.
        self.ended = (seen == Seen::Nobody).then_some(since);
        self.is_watched =
            matches!(seen, Seen::Node(..)) || (self.is_watched && seen == Seen::Nobody);
        self.was_displaced &= seen != Seen::Unknown;
        self.noted = seen;
        timeline.note(node.group_name(id.index()), holder, cause, node);
    }
}

/// Returns when `peer` was last heard on any link.
fn last_heard(node: &Node, peer: NodeId) -> Option<Instant> {
    let peer = node.engine().member().peers.get(peer)?;
    LinkId::all().filter_map(|link| peer.link(link)?.expectation.heard()).max()
}

fn sentence(end: End, holder: &str) -> String {
    match end {
        End::Released => format!("{holder} released the group"),
        End::Restarted => format!("the daemon on {holder} started again without a graceful stop"),
        End::Silent => format!("{holder} fell silent on every link"),
        End::Left => format!("the daemon on {holder} was stopped gracefully"),
        End::Killed => format!("the daemon on {holder} was killed or has crashed"),
    }
}

impl Groups {
    pub(crate) fn look_at_holders(&mut self, node: &Node) {
        let is_after_gap = self.timeline.note_look();
        for (id, group) in GroupId::all().zip(&mut self.all) {
            if is_after_gap {
                (group.moves.noted, group.moves.is_watched) = (Seen::Unknown, false);
            }
            group.moves.observe(id, &mut self.timeline, node);
        }
    }

    /// Ends the history of each group that the configuration had `before`, and has no more.
    pub(super) fn note_removed(&mut self, before: &Config, node: &Node) {
        for (_, group) in before.groups() {
            if node.settings.groups().all(|(_, it)| it.name != group.name) {
                let holder = (Holder::Unknown, node.now);
                self.timeline.note(group.name.clone(), holder, (String::new(), None), node);
            }
        }
    }

    /// Notes what becomes of a group, now that the engine has another role for this node.
    pub(crate) fn note_role(&mut self, id: GroupId, (role, reason): (Role, Reason), node: &Node) {
        let Some(group) = self.all.get_mut(id.index()) else { return };
        let (takeovers, now) = (&mut group.moves.takeovers, node.engine().now());
        match role {
            Role::Claiming(_) => {
                Cause::of_claim(reason).into_iter().for_each(|it| takeovers.take(it));
            }
            Role::Starting(_) if takeovers.cause.is_none() => {
                let holder = node.engine().group(id).and_then(|state| state.last_holder());
                takeovers.take(Cause::of_last_holder(holder, node.id));
            }
            Role::Holding { .. } => {
                // The old holder may have ended in this very turn.
                group.moves.observe(id, &mut self.timeline, node);
                group.moves.takeovers.started(now);
            }
            Role::Stopping(_) => {
                takeovers.stopping(reason, now);
                group.moves.was_displaced |=
                    matches!(reason, Reason::AuthorityLost | Reason::HeldBy(_));
            }
            Role::Idle => takeovers.cause = None,
            Role::Starting(_) | Role::Stuck(_) => {}
        }
    }

    /// Looks whether voters still promise a group to a holder that this node does not hear: what
    /// the newest frame of a voter says was so a dead time ago, and the promise was asked for
    /// before.
    pub(crate) fn look_at_silent_holders(&mut self, node: &Node, now: Instant) {
        let peers = &node.engine().member().peers;
        for ((id, group), settings) in GroupId::all().zip(&mut self.all).zip(&node.settings.groups)
        {
            let Some((holder, _, Some(End::Silent))) = group.moves.holder else { continue };
            let is_promised = |session: &Session| {
                session.body.voter_status(id).is_some_and(|status| status.to == Some(holder))
            };
            if peers.session(holder).is_none() && peers.sessions().any(|(_, it)| is_promised(it)) {
                group.moves.takeovers.vouch(now - settings.promise - peers.dead());
            }
        }
    }

    /// Returns what the status says of how a group has come to this node.
    pub(crate) fn history_report(&self, id: GroupId) -> Option<HistoryReport> {
        self.all.get(id.index()).map(|group| group.moves.takeovers.report())
    }

    /// Keeps the `text` of this server's reason for a new role, if it explains a move.
    pub(crate) fn note_reason(
        &mut self,
        id: GroupId,
        why: (Role, Reason),
        text: &str,
        node: &Node,
    ) {
        let Some(group) = self.all.get_mut(id.index()) else { return };
        group.moves.reason = match why {
            (_, Reason::HandedTo(_)) => return,
            (_, Reason::NoTaker | Reason::Ready) => None,
            (_, Reason::Unanswered) if group.moves.is_asked => None,
            // That another node holds the group is the move itself, and not its reason.
            (Role::Stopping(_), Reason::HeldBy(_)) => {
                Some(format!("{} had stalled or had no quorum", node.name()))
            }
            (Role::Stopping(_) | Role::Holding { offered_until: Some(_), .. }, _)
            | (_, Reason::Asked) => Some(text.replacen("this node", &node.name(), 1)),
            _ => return,
        };
        (group.moves.is_untold, group.moves.is_asked) = (true, why.1 == Reason::Asked);
    }

    /// Returns the name of a group, and what the other servers are to be told of its next move.
    pub(crate) fn poll_reason(&mut self, node: &Node) -> Option<(String, Option<String>)> {
        let (at, group) = self.all.iter_mut().enumerate().find(|(_, it)| it.moves.is_untold)?;
        group.moves.is_untold = false;
        Some((node.group_name(at), group.moves.reason.clone()))
    }

    /// Keeps what another server says of the next move of a group.
    pub(crate) fn handle_reason(&mut self, id: GroupId, reason: Option<String>) {
        if let Some(group) = self.all.get_mut(id.index()) {
            (group.moves.reason, group.moves.is_asked) = (reason, false);
        }
    }

    /// Returns the last move of each group that is where that move has taken it.
    pub(crate) fn move_reports(&self, node: &Node) -> Vec<Move> {
        let moves = self.all.iter().enumerate().filter_map(|(at, group)| {
            let (Some((to, _, None)), Some((from, when, why))) =
                (group.moves.holder, &group.moves.last)
            else {
                return None;
            };
            Some(Move {
                group: node.group_name(at),
                from: from.clone(),
                to: node.settings.name_of(to),
                ago_ms: node.now.since(*when).as_millis(),
                why: why.clone(),
            })
        });
        moves.collect()
    }

    /// Returns for how long each group has had no holder, if this node has seen all of that time.
    pub(crate) fn unheld_ms(&self, node: &Node) -> BTreeMap<String, u64> {
        let times = node.settings.groups().filter_map(|(id, group)| {
            let moves = &self.all.get(id.index())?.moves;
            let is_known = moves.is_watched && outlook::is_unheld(node.engine(), id);
            let ended = moves.ended.filter(|_| is_known)?;
            Some((group.name.clone(), node.now.since(ended).as_millis()))
        });
        times.collect()
    }
}
