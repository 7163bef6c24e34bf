//! When the connections of clients to a released group are ended. A holder that has only lost its
//! quorum may resume, so it keeps them until another node holds the group.

use lifesign_core::group::{GroupId, Reason};

use super::Node;
use crate::engine::Driven;
use crate::outlook;

impl<E: Driven> Node<E> {
    pub(super) fn handle_released(&mut self, id: GroupId, is_gone: bool) {
        let may_resume =
            self.engine.group(id).is_some_and(|it| it.reason().0 == Reason::AuthorityLost);
        if is_gone && may_resume {
            self.kept_connections.insert(id);
        } else if is_gone {
            self.end_connections(id);
        }
        self.advance(id, |group| group.lifecycle.released(is_gone));
    }

    pub(super) fn review_connections(&mut self) {
        for id in self.kept_connections.iter() {
            let has_moved = outlook::holder(&self.engine, id).is_some_and(|it| it != self.me());
            if self.group(id).is_some_and(|group| group.lifecycle.has_addresses()) {
                self.kept_connections = self.kept_connections.without(id);
            } else if has_moved || self.engine.is_disabled(id) {
                self.end_connections(id);
            }
        }
    }

    fn end_connections(&mut self, id: GroupId) {
        self.kept_connections = self.kept_connections.without(id);
        self.out.push(crate::effect::Effect::EndConnections(id));
    }
}
