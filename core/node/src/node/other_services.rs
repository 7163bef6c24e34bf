//! Nodes whose files have different services. The digest of a first configuration omits those.

use lifesign_core::group::GroupId;
use lifesign_core::node::NodeId;

use super::Node;
use crate::engine::Driven;
use crate::fingerprint::Fingerprint;
use crate::outlook;
use crate::rehearsal::condition::{Cause, Condition, Impact, Kind, State};
use crate::rehearsal::evidence::Known;

impl<E: Driven> Node<E> {
    /// Returns what stands for the names of all services, unless a change of them waits.
    pub(super) fn service_names(&self) -> Option<[u8; 2]> {
        let names = self.groups().flat_map(|it| &it.1.config.services).map(|it| it.name);
        (!self.reload.waits_for_group).then(|| Fingerprint::sum(names))
    }

    /// Returns a living node that has other services than this one.
    pub(super) fn node_with_other_services(&self) -> Option<NodeId> {
        let own = self.service_names()?;
        let mut summaries = self.rehearsing.evidence.summaries(&self.engine);
        summaries.find(|it| it.1.services.is_some_and(|it| it != own)).map(|it| it.0)
    }

    pub(super) fn of_other_services(&self) -> Option<Condition> {
        let blank = Condition::new(Kind::Configuration, None);
        let blank = blank.about(self.node_with_other_services()?);
        let counts = self.groups.iter().map(|group| group.config.services.len());
        Some(blank.with(State::Fails, Cause::OtherServices(counts.collect())))
    }

    /// Notes whether the holder of a group runs more services than this node has. That outlasts the
    /// holder, whose clients would miss them here.
    pub(super) fn compare_services(&mut self, id: GroupId) {
        let holder = outlook::holder(&self.engine, id).filter(|it| *it != self.me());
        let differs = self.node_with_other_services().is_some();
        let Some(group) = self.groups.get_mut(id.index()) else { return };
        let (own, known) = (group.config.services.len(), &mut group.rehearsal.lacks_services_of);
        let Some(other) = known.or(holder) else { return };
        if let Some(Known::Fresh(_, told)) = self.rehearsing.evidence.of(other, &self.engine) {
            let has_more = told.iter().flatten().find_map(|it| match &it.cause {
                Cause::OtherServices(counts) => Some(*counts.get(id.index())? > own),
                _ => None,
            });
            *known = has_more.unwrap_or_else(|| differs && known.is_some()).then_some(other);
        }
    }

    pub(super) fn of_missing_services(&self, id: GroupId) -> Option<Condition> {
        let blank = Condition::new(Kind::Configuration, Some(id));
        let blank = blank.about(self.group(id)?.rehearsal.lacks_services_of?);
        let failed = blank.with(State::Fails, Cause::MissingServices);
        Some(Condition { impact: Impact::Service, ..failed })
    }
}
