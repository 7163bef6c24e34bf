//! The [quorum disk](lifesign_core::quorum_disk): its requests become effects, and its answers
//! frames of the witness.

use alloc::boxed::Box;

use lifesign_core::frame::MAX_FRAME_LEN;
use lifesign_core::quorum_disk::{Block, CONTENT_LEN, Fault, LINK, QuorumDisk};

use super::Node;
use crate::config::Config;
use crate::effect::Effect;
use crate::engine::Driven;

impl<E: Driven> Node<E> {
    /// Forgets the disk if the `next` configuration has another one, or none.
    pub(super) fn configure_quorum_disk(&mut self, next: &Config) {
        if next.quorum_disk != self.config.quorum_disk {
            self.quorum_disk.get_or_insert_default().forget();
        }
    }

    /// Returns the next request, if one is due.
    #[inline(never)]
    pub(super) fn poll_quorum_disk(&mut self) -> Option<Effect> {
        let mut block = [0; CONTENT_LEN];
        let request =
            self.quorum_disk.as_mut()?.poll_request(&self.engine, self.clock, &mut block)?;
        Some(Effect::QuorumDisk(request, Box::new(block)))
    }

    pub(super) fn handle_disk_answer(&mut self, answer: Option<&[Block]>) {
        let (Some(disk), mut frame) = (&mut self.quorum_disk, [0; MAX_FRAME_LEN]) else { return };
        if let Some(len) = disk.handle_answer(answer, &self.engine, self.clock, &mut frame) {
            self.turn.has_events = true;
            // A frame that is rejected is no vote, like one that was lost.
            _ = self.engine.handle_frame(LINK, &frame[..len], self.now);
        }
    }

    pub(super) fn disk_fault(&self) -> Option<Fault> {
        self.disk()?.fault(&self.engine, self.now)
    }

    /// Returns the disk while it is the witness.
    pub(super) fn disk(&self) -> Option<&QuorumDisk> {
        self.config.quorum_disk.and(self.quorum_disk.as_deref())
    }
}
