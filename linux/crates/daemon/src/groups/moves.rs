//! How each group has come to its present holder, as far as this server has seen it.

use lifesign_control::report::overview::Move;
use lifesign_core::engine::Condition;
use lifesign_core::group::{GroupId, Reason, Role};
use lifesign_core::node::{BootId, NodeId};
use lifesign_core::time::{Duration, Instant};
use lifesign_host::state::history::Holder;
use lifesign_node::outlook;

use super::takeovers::last_heard;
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
    /// Why a server has offered or stopped the group, or has claimed it as the operator asked.
    reason: Option<String>,
    /// Whether that is this server, and the others have yet to be told.
    is_untold: bool,
    /// From whom to whom, when, and why.
    last: Option<(NodeId, NodeId, Instant, String)>,
    /// What the timeline was last told.
    noted: Seen,
    /// Since when nobody has held it, if this server knows.
    down_since: Option<Instant>,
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
    fn look(&mut self, id: GroupId, node: &Node) {
        let engine = node.engine();
        let boot = |server| match engine.member().peers.session(server) {
            Some(session) => session.boot,
            None => engine.member().sequence.boot(),
        };
        let present = outlook::holder(engine, id).map(|server| (server, boot(server), None));
        if let Some((before, boot, end)) = self.holder.filter(|_| self.holder != present) {
            let seen = match engine.condition(before) {
                _ if node.core.is_killed(before) => End::Killed,
                Condition::Left(_) => End::Left,
                Condition::Lost(_) => End::Silent,
                Condition::Alive(other) if other != boot => End::Restarted,
                Condition::Alive(_) | Condition::Unmet => End::Released,
            };
            let end = end.map_or(seen, |end| end.max(seen));
            self.holder = Some((before, boot, Some(end)));
            if let Some((to, ..)) = present {
                let reason = self.reason.take().filter(|_| end == End::Released);
                // Why it has stopped does not say why it runs here again.
                let past = if to == before { "it had stopped because " } else { "" };
                let reason = reason.map(|reason| format!("{past}{reason}"));
                let why = reason.unwrap_or_else(|| sentence(end, &node.settings.name_of(before)));
                self.last = Some((before, to, node.now, why));
            }
        }
        self.holder = present.or(self.holder);
    }

    /// Tells the timeline what has changed since the last look.
    fn note(&mut self, id: GroupId, timeline: &mut Timeline, node: &Node) {
        if let Seen::Node(before, boot) = self.noted
            && self.down_since.is_none()
            && self.holder != Some((before, boot, None))
        {
            let is_lost = matches!(node.engine().condition(before), Condition::Lost(_));
            self.down_since = last_heard(node, before).filter(|_| is_lost).or(Some(node.now));
        }
        let seen = match self.holder {
            Some((holder, boot, None)) => Seen::Node(holder, boot),
            _ if node.now.since(self.down_since.unwrap_or(node.started)) < TAKEOVER => return,
            _ if outlook::is_unheld(node.engine(), id) => Seen::Nobody,
            _ => Seen::Unknown,
        };
        if seen == self.noted && (self.down_since.is_none() || !matches!(seen, Seen::Node(..))) {
            return;
        }
        let since = self.down_since.unwrap_or(node.now);
        let (holder, cause) = match (seen, self.holder) {
            (Seen::Node(to, _), _) => {
                let outage = self.down_since.take().map(|since| node.now.since(since));
                let why = self.last.as_ref().filter(|_| outage.is_some()).map(|it| it.3.clone());
                let holder = Holder::Node(node.settings.name_of(to));
                ((holder, node.now), (why.unwrap_or_default(), outage))
            }
            (Seen::Nobody, Some((before, _, Some(end)))) => {
                let why = self.reason.clone().filter(|_| end == End::Released);
                let why = why.unwrap_or_else(|| sentence(end, &node.settings.name_of(before)));
                ((Holder::Nobody, since), (why, None))
            }
            (Seen::Nobody, _) => ((Holder::Nobody, since), (String::new(), None)),
            (Seen::Unknown, _) => ((Holder::Unknown, since), (String::new(), None)),
        };
        // What happens out of sight may end the outage.
        self.down_since = (seen == Seen::Nobody).then_some(since);
        self.noted = seen;
        timeline.note(node.group_name(id.index()), holder, cause, node);
    }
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
        for (id, group) in GroupId::all().zip(&mut self.all) {
            group.moves.look(id, node);
            if node.settings.groups().any(|(used, _)| used == id) {
                group.moves.note(id, &mut self.timeline, node);
            }
        }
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
            (_, Reason::NoTaker | Reason::Unanswered | Reason::Ready) => None,
            (Role::Stopping(_) | Role::Holding { offered_until: Some(_), .. }, _)
            | (_, Reason::Asked) => Some(text.replacen("this node", &node.name(), 1)),
            _ => return,
        };
        group.moves.is_untold = true;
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
            group.moves.reason = reason;
        }
    }

    /// Returns the last move of each group that is where that move has taken it.
    pub(crate) fn move_reports(&self, node: &Node) -> Vec<Move> {
        let moves = self.all.iter().enumerate().filter_map(|(at, group)| {
            let (Some((.., None)), Some((from, to, when, why))) =
                (group.moves.holder, &group.moves.last)
            else {
                return None;
            };
            Some(Move {
                group: node.group_name(at),
                from: node.settings.name_of(*from),
                to: node.settings.name_of(*to),
                ago_ms: node.now.since(*when).as_millis(),
                why: why.clone(),
            })
        });
        moves.collect()
    }
}
