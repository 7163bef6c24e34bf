//! What the node tells once, on its way to the journal and to the parts that have to know.

use lifesign_core::engine::{Condition, Event};
use lifesign_core::group::Reason;
use lifesign_node::effect::News;

use super::alert::Alert;
use super::stop_time::longest_end;
use super::{Daemon, wording};

impl Daemon {
    pub(super) fn tell(&mut self, news: News) {
        if let Some(text) = wording::news(&news, &self.node) {
            match news {
                News::LossAccepted(group) => {
                    self.node.alert_event(Alert::LossAccepted(group), text);
                }
                _ => self.node.decided(text),
            }
        }
        match news {
            News::Event(event) => self.tell_event(&event),
            News::Fitness => {
                self.note_surroundings();
                self.elsewhere.hasten(self.node.now);
                wording::update_alerts(&mut self.node);
            }
            News::Leaving(_) => {
                self.instance.tell_end();
                let longest = longest_end(&self.node.settings);
                self.companions.manager.handle_leaving(longest, self.node.now);
            }
            News::Unguarded(group) => {
                let why = self.companions.watchdog.refusal(group.index(), &self.node);
                let why = why.unwrap_or_else(|| "its watchdog is not armed in time".to_owned());
                let text = format!("{}: {why}", self.node.group_name(group.index()));
                self.node.alert_event(Alert::Unguarded(group), text);
            }
            News::Fenced(attempt) => {
                let notice = wording::fencing::notice(&attempt, &self.node);
                self.node.journal.announce(notice, true);
            }
            _ => {}
        }
    }

    /// Tells people what the engine has decided.
    fn tell_event(&mut self, event: &Event) {
        if let Some(text) = self.view().event_text(event) {
            let reason = match event {
                Event::Group { group, reason, .. } => self.view().reason_text(*group, *reason),
                _ => String::new(),
            };
            if let Event::Group { group, role, reason: cause } = *event {
                self.groups.note_role(group, (role, cause), &self.node);
                self.groups.note_reason(group, (role, cause), &reason, &self.node);
                self.elsewhere.hasten(self.node.now);
            }
            self.operators.notices.handle_event(event, (text.clone(), reason), &mut self.node);
            self.node.decided(text);
        }
        match *event {
            Event::Group { group, reason: Reason::Disputed(peer), .. } => {
                let (name, peer) =
                    (self.node.group_name(group.index()), self.node.settings.name_of(peer));
                let text = format!("{name}: taken by quorum alone; {peer} withheld its consent");
                self.node.alert_event(Alert::Disputed(group), text);
            }
            Event::Peer { node: peer, condition: Condition::Lost(_) } => {
                self.reachability.peers.handle_lost(peer, &mut self.node);
            }
            _ => {}
        }
    }
}
