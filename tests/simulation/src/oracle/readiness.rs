//! Which servers are ready for which groups: what people want there works behind them.

use super::terms::Terms;

/// For which groups each server is not ready.
#[derive(Clone, Debug)]
pub(super) struct Readiness {
    /// By server and group.
    unready: Vec<Vec<bool>>,
}

impl Readiness {
    pub(super) fn new(terms: &Terms) -> Self {
        Self { unready: vec![vec![false; terms.groups.into()]; terms.nodes.into()] }
    }

    /// A server is ready for one group or for all, or is not.
    pub(super) fn told(&mut self, host: u8, group: Option<u8>, is_ready: bool) {
        let Some(groups) = self.unready.get_mut(usize::from(host)) else { return };
        for (_, unready) in (0..).zip(groups).filter(|(at, _)| group.is_none_or(|it| it == *at)) {
            *unready = !is_ready;
        }
    }

    pub(super) fn is_ready(&self, host: u8, group: u8) -> bool {
        let groups = self.unready.get(usize::from(host));
        !groups.and_then(|groups| groups.get(usize::from(group))).copied().unwrap_or_default()
    }

    /// Returns whether any server is not ready for a group.
    pub(super) fn is_limited(&self, terms: &Terms, group: u8) -> bool {
        (0..terms.nodes).any(|host| terms.may_be_member(host) && !self.is_ready(host, group))
    }

    /// Returns whether a group may have to wait until a server is ready, and others with it. Of a
    /// database, only one replica may be current.
    pub(super) fn may_bar(&self, terms: &Terms) -> bool {
        let lacks_server = (0..terms.groups).any(|group| !self.has_choice(terms, group));
        let lacks_room = terms.ties.iter().any(|(group, _)| self.is_limited(terms, *group));
        terms.requires_ready
            && (lacks_server || lacks_room || (terms.has_data && self.is_limited(terms, 0)))
    }

    /// Returns whether some server is ready for a group.
    pub(super) fn has_choice(&self, terms: &Terms, group: u8) -> bool {
        let is_remote = |host: u8| group == 0 && terms.remote.contains(&host);
        terms.certain_nodes().any(|host| !is_remote(host) && self.is_ready(host, group))
    }
}
