//! Notes that travel as attachments of frames, since rings and dongles relay nothing else: those on
//! replicas if all links are serial, and the summary of conditions wherever notes do not arrive.
//!
//! Heartbeats may fill half of a line. Notes take turns, and add at most half as much again.

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::mem::{Discriminant, discriminant};

use lifesign_core::engine::Engine;
use lifesign_core::floor::GroupName;
use lifesign_core::frame::{MAX_FRAME_LEN, VERSION_2, attachment};
use serde::{Deserialize, Serialize};

use crate::effect::Note;
use crate::replication::Report;
use crate::standing::Standing;
use crate::witness_keys::Room;

#[derive(Clone, Debug, Hash, Serialize, Deserialize)]
pub(crate) enum SerialNote {
    Standings(u32, Vec<Standing>),
    Replica(Box<Report>),
    Evidence(Vec<u8>),
}

impl SerialNote {
    /// A note replaces one with the same subject that still waits.
    fn subject(&self) -> (Discriminant<Self>, Option<GroupName>) {
        (
            discriminant(self),
            if let Self::Replica(report) = self { Some(report.name) } else { None },
        )
    }
}

/// The notes that wait for a frame.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct SerialNotes {
    waiting: VecDeque<SerialNote>,
    /// The number of the newest frame, and what its copies carry.
    sequence: u64,
    attached: Option<Vec<u8>>,
    /// How many bytes of frames have to pass before the next note.
    pause: usize,
}

impl SerialNotes {
    pub(crate) fn push(&mut self, note: Note) {
        let note = match note {
            Note::Replica(report) => SerialNote::Replica(report),
            Note::Standings(digest, mut all) => {
                all.retain(|standing| standing.replica.is_some());
                SerialNote::Standings(digest, all)
            }
            _ => return,
        };
        self.enqueue(note);
    }

    pub(crate) fn enqueue(&mut self, note: SerialNote) {
        match self.waiting.iter_mut().find(|it| it.subject() == note.subject()) {
            Some(older) => *older = note,
            None => self.waiting.push_back(note),
        }
    }

    /// Adds a note, if one is due, to the frame that `engine` has just written into the first `len`
    /// bytes of `buffer`. Returns the new length.
    pub(crate) fn attach(
        &mut self,
        buffer: &mut [u8; MAX_FRAME_LEN],
        len: usize,
        engine: &Engine,
    ) -> usize {
        let sequence = engine.member().sequence.newest();
        if core::mem::replace(&mut self.sequence, sequence) != sequence {
            (self.pause, self.attached) = (self.pause.saturating_sub(len), None);
            if self.pause == 0 && buffer[0] == VERSION_2 && !self.waiting.is_empty() {
                self.take_next();
            }
        }
        if self.attached.is_some() { self.add_to(buffer, len, engine) } else { len }
    }

    #[inline(never)]
    fn take_next(&mut self) {
        let note = self.waiting.pop_front();
        self.attached = note.and_then(|note| postcard::to_extend(&note, Vec::new()).ok());
        self.pause += self.attached.as_ref().map_or(0, |bytes| 2 * bytes.len());
    }

    #[inline(never)]
    fn add_to(&self, buffer: &mut [u8; MAX_FRAME_LEN], len: usize, engine: &Engine) -> usize {
        let add = |bytes| attachment::add(buffer.get(..len)?, bytes, engine.member().keyring());
        let Some(frame) = self.attached.as_deref().and_then(add) else { return len };
        buffer[..frame.len()].copy_from_slice(&frame);
        frame.len()
    }
}

/// Returns the note in a `frame`.
#[inline(never)]
pub(crate) fn read(frame: &[u8], engine: &Engine) -> Option<SerialNote> {
    let mut room = Room::new();
    let bytes = attachment::read(frame, engine.member().keyring(), &mut room)?;
    postcard::from_bytes(bytes).ok()
}
