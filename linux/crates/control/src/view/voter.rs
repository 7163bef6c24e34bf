//! The answer of each voter to a claim of this node, and why a voter does not support the claim.

use lifesign_core::engine::Group as State;
use lifesign_core::frame::{Flags, Progress};
use lifesign_core::group::GroupId;
use lifesign_core::node::NodeId;
use lifesign_core::time::Instant;

use super::View;
use crate::report::{VoterReport, millis};

impl View<'_> {
    pub(super) fn voters(&self, group: GroupId, state: &State, now: Instant) -> Vec<VoterReport> {
        let authority = self
            .engine
            .config()
            .groups
            .get(group.index())
            .map(|group| group.authority)
            .unwrap_or_default();
        let wants = state.role().token().is_some();
        self.settings
            .members()
            .map(|(node, name)| {
                let sent = if node == self.me() { Some(now) } else { state.support().of(node) };
                let age = sent.filter(|_| wants).map(|sent| now.since(sent));
                let supports = age.is_some_and(|age| age < authority);
                VoterReport {
                    name: name.to_owned(),
                    supports,
                    age_ms: age.map(|age| millis(age.as_micros())),
                    why_not: if supports { None } else { Some(self.why_not(group, node, wants)) },
                }
            })
            .collect()
    }

    fn why_not(&self, group: GroupId, node: NodeId, wants: bool) -> String {
        let is_disk = self.settings.quorum_disk() == Some(node);
        let Some(session) = self.engine.member().peers.session(node) else {
            return if node == self.me() {
                "this node does not claim the group".to_owned()
            } else if is_disk {
                "the disk cannot be used here: `lifesign status` says why".to_owned()
            } else {
                match self.around.unheard(node) {
                    None => "no heartbeats arrive from it".to_owned(),
                    Some(why) => format!("no heartbeats arrive from it: {why}"),
                }
            };
        };
        if !wants {
            return "this node does not claim the group".to_owned();
        }
        let to = session.body.voter_status(group).and_then(|word| word.to);
        if is_disk && to.is_none() {
            return "the quorum disk votes one promise duration after this node has written its \
                claim to it"
                .to_owned();
        } else if session.body.flags.has(Flags::BOOTING) && !is_disk {
            return "it has just started and makes no promises yet".to_owned();
        }
        let told = self.engine.member().peers.settings(node).map(|(_, told)| told.progress);
        if told.is_some_and(|progress| progress.has(Progress::NEW)) {
            return "it has an empty state directory, and has not learned the configuration yet"
                .to_owned();
        } else if ![[0; 4], self.engine.settings_in_force().0.digest].contains(&session.body.digest)
        {
            return "it has another configuration".to_owned();
        }
        let asked = self.settings.groups.get(group.index()).map(|group| group.promise.as_millis());
        let longest = u64::from(session.body.longest_promise_ms);
        if asked.is_some_and(|asked| asked > longest) {
            return format!(
                "its longest promise is {longest} ms, and this group needs a longer one"
            );
        }
        if node.is_witness() && !session.body.favours.contains(self.me()) {
            return "it favours the other half of the cluster".to_owned();
        }
        match to {
            Some(to) if to != self.me() => {
                format!("it has promised the group to {}", self.settings.name_of(to))
            }
            Some(_) => "its promise is too old".to_owned(),
            None => "it has not promised the group".to_owned(),
        }
    }
}
