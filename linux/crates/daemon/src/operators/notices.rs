//! What the engine decides, as notices in the words of the field.

use lifesign_control::notice::{Kind, Notice};
use lifesign_core::engine::{Condition, Event};
use lifesign_core::group::{GroupId, Role};
use lifesign_core::node::NodeId;
use lifesign_host::config::Config;

use crate::node::Node;

/// What was announced of each group, by its index.
#[derive(Debug)]
pub(crate) struct EventNotices(Vec<Announced>);

/// What was announced of one group.
#[derive(Clone, Copy, Debug, Default)]
struct Announced {
    /// That it is up here.
    is_up: bool,
    /// That it is held here, whether it is offered or not.
    is_held: bool,
    /// While the group is ours, its acquisition.
    acquisition: Option<Acquisition>,
}

/// How a group has come to this node.
#[derive(Clone, Copy, Debug)]
struct Acquisition {
    is_from_another: bool,
    is_announced: bool,
}

impl EventNotices {
    /// Begins with nothing announced of the groups of `settings`.
    pub(crate) fn new(settings: &Config) -> Self {
        Self(vec![Announced::default(); settings.groups.len()])
    }

    /// Announces a decision of the engine: `text` says it, `reason` why.
    pub(crate) fn handle_event(
        &mut self,
        event: &Event,
        (text, reason): (String, String),
        node: &mut Node,
    ) {
        match *event {
            Event::Group { group, role, .. } => {
                self.handle_role(group, role, (text, reason), node);
            }
            Event::Peer { node: peer, condition } => {
                handle_condition(peer, condition, text, node);
            }
            _ => {}
        }
    }

    fn handle_role(
        &mut self,
        group: GroupId,
        role: Role,
        (text, reason): (String, String),
        node: &mut Node,
    ) {
        let Some(announced) = self.0.get_mut(group.index()) else { return };
        let is_held = matches!(role, Role::Holding { .. });
        let was_held = core::mem::replace(&mut announced.is_held, is_held);
        let is_news = match role {
            // Neither a claim nor an offer that comes to nothing is news.
            Role::Claiming(_) => false,
            Role::Holding { offered_until: None, .. } if was_held => false,
            role => core::mem::replace(&mut announced.is_up, role.is_up()) || role != Role::Idle,
        };
        let mut notice = Notice {
            kind: Kind::Group,
            subject: node.group_name(group.index()),
            state: state(role).to_owned(),
            text,
            reason,
            token: role.token().map(|token| token.0),
            hook: announced.hook(group, role, node),
            ..Notice::default()
        };
        if !was_held && matches!(role, Role::Holding { offered_until: Some(_), .. }) {
            // A server that offers a group from the first moment holds it all the same.
            let text = format!("holds {}, and offers it", notice.subject);
            let holding = Notice { state: "holding".to_owned(), text, ..notice.clone() };
            node.journal.announce(holding, true);
            notice.hook = "";
        }
        node.journal.announce(notice, is_news);
    }
}

impl Announced {
    /// Returns what becomes of the service addresses of a group, in the words of the field.
    fn hook(&mut self, group: GroupId, role: Role, node: &Node) -> &'static str {
        let settings = node.settings.groups.get(group.index());
        if settings.is_none_or(|group| group.addresses.is_empty()) {
            return "";
        }
        match (role, &mut self.acquisition) {
            // The engine knows the last holder until this node holds the group.
            (Role::Claiming(_) | Role::Starting(_), acquisition @ None) => {
                let holder = node.engine().group(group).and_then(|state| state.last_holder());
                let is_from_another = holder.is_some_and(|(holder, _)| holder != node.id);
                *acquisition = Some(Acquisition { is_from_another, is_announced: false });
                ""
            }
            (Role::Holding { .. }, Some(acquisition)) if !acquisition.is_announced => {
                acquisition.is_announced = true;
                if acquisition.is_from_another { "acquire_takeover" } else { "acquire_service" }
            }
            (Role::Idle, acquisition) => {
                let was_announced = acquisition.take().is_some_and(|it| it.is_announced);
                if was_announced { "release_service" } else { "" }
            }
            _ => "",
        }
    }
}

fn handle_condition(peer: NodeId, condition: Condition, text: String, node: &mut Node) {
    let (state, hook) = match condition {
        Condition::Unmet => return,
        Condition::Alive(_) => ("alive", "node_up"),
        Condition::Lost(_) => ("lost", "node_down"),
        Condition::Left(_) => ("left", "node_down"),
    };
    let (subject, state) = (node.settings.name_of(peer), state.to_owned());
    let notice = Notice { kind: Kind::Peer, subject, state, text, hook, ..Notice::default() };
    node.journal.announce(notice, true);
}

const fn state(role: Role) -> &'static str {
    match role {
        Role::Idle => "idle",
        Role::Claiming(_) => "claiming",
        Role::Starting(_) => "starting",
        Role::Holding { offered_until: None, .. } => "holding",
        Role::Holding { .. } => "offering",
        Role::Stopping(_) => "stopping",
        Role::Stuck(_) => "stuck",
    }
}
