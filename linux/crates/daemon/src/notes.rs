//! The notes of other servers on the wire: messages about settings, and how their groups are.

use lifesign_control::report::overview::GroupElsewhere;
use lifesign_core::auth::Keyring;
use lifesign_core::node::ClusterId;
use lifesign_host::state::wiring::Identity;
use lifesign_net::config_transfer::{FileId, Message, cut, encode, seal};
use lifesign_net::connections::note::{self, NoteError, Origin};
use lifesign_node::replication::Report;
use postcard::from_bytes;

/// The state of a service or a check is not cut to fewer bytes than this.
const SHORTEST_STATE: usize = 16;
/// The kind of a note on a group.
const GROUP: u8 = 64;
/// The kind of a note on the reason for a move.
const REASON: u8 = 65;
/// The kinds of notes on the end of an `apply`.
const CLOSE: u8 = 66;
const CLOSED: u8 = 67;
/// The kind of a note on a replica.
const REPLICA: u8 = 68;
/// The kind of a note with conditions.
const EVIDENCE: u8 = 69;
/// The kind of a note on the sender's machine.
const MACHINE: u8 = 70;

/// The longest reason, in bytes.
const REASON_LEN: usize = 500;

/// All that such a note can say.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Said {
    Message(Message),
    /// A page of the sender's conditions. Behind [`EVIDENCE`].
    Evidence(Vec<u8>),
    /// Which machine the sender is. Behind [`MACHINE`].
    Machine(Identity),
    /// How a replica is on the sender. Behind [`REPLICA`].
    Replica(Box<Report>),
    /// How a group is on the sender. It comes behind [`GROUP`], where a message has its kind, so a
    /// daemon that knows no such kind drops the note.
    Group(GroupElsewhere),
    /// Why the sender has the group of this name move, or that it does not any more. Behind
    /// [`REASON`].
    Reason(String, Option<String>),
    /// All servers are to confirm a file if it stays, and else to withdraw it. Behind [`CLOSE`].
    Close {
        file: FileId,
        stays: bool,
    },
    /// The sender has done so, or why not. Behind [`CLOSED`].
    Closed {
        file: FileId,
        stays: bool,
        refusal: Option<String>,
    },
}

impl Said {
    /// Writes a note. What programs have said of a group is cut until it fits.
    pub(super) fn encode(&self, origin: &Origin, cluster: ClusterId, keys: &Keyring) -> Vec<u8> {
        let mut group = match self {
            Self::Message(message) => return encode(origin, cluster, message, keys),
            Self::Reason(group, reason) => {
                let reason = reason.as_deref().map(|it| cut(it, REASON_LEN));
                return seal(origin, cluster, &(REASON, group, reason), keys);
            }
            Self::Close { file, stays } => {
                return seal(origin, cluster, &(CLOSE, file, stays), keys);
            }
            Self::Closed { file, stays, refusal } => {
                let refusal = refusal.as_deref().map(|it| cut(it, REASON_LEN));
                return seal(origin, cluster, &(CLOSED, file, stays, refusal), keys);
            }
            Self::Replica(report) => return seal(origin, cluster, &(REPLICA, report), keys),
            Self::Evidence(page) => return seal(origin, cluster, &(EVIDENCE, page), keys),
            Self::Machine(identity) => return seal(origin, cluster, &(MACHINE, identity), keys),
            Self::Group(group) => group.clone(),
        };
        let mut most = note::MAX_NOTE_LEN;
        loop {
            let bytes = seal(origin, cluster, &(GROUP, &group), keys);
            if bytes.len() <= note::MAX_NOTE_LEN {
                return bytes;
            }
            most /= 2;
            if most < SHORTEST_STATE {
                if group.checks.pop().is_none() && group.services.pop().is_none() {
                    return bytes;
                }
                continue;
            }
            let states = group.services.iter_mut().map(|service| &mut service.state);
            let checks = group.checks.iter_mut().flat_map(|it| [&mut it.name, &mut it.said]);
            states.chain(checks).for_each(|text| *text = cut(text, most).to_owned());
        }
    }

    /// Reads the body of a note.
    pub(super) fn decode(body: &[u8]) -> Result<Self, NoteError> {
        let (kind, rest) = body.split_first().ok_or(NoteError::Form)?;
        let said = match *kind {
            GROUP => from_bytes(rest).map(Self::Group),
            REASON => from_bytes(rest).map(|(group, reason)| Self::Reason(group, reason)),
            CLOSE => from_bytes(rest).map(|(file, stays)| Self::Close { file, stays }),
            CLOSED => {
                from_bytes(rest).map(|(file, stays, refusal)| Self::Closed { file, stays, refusal })
            }
            REPLICA => from_bytes(rest).map(Self::Replica),
            EVIDENCE => from_bytes(rest).map(Self::Evidence),
            MACHINE => from_bytes(rest).map(Self::Machine),
            _ => from_bytes(body).map(Self::Message),
        };
        said.map_err(|_| NoteError::Form)
    }
}

/// Returns whether the body of a note is a report on a group.
pub(super) fn is_report(body: &[u8]) -> bool {
    body.first() == Some(&GROUP)
}

#[cfg(test)]
mod tests {
    use lifesign_control::report::ServiceReport;
    use lifesign_core::auth::{Key, KeyId};
    use lifesign_core::node::{BootId, NodeId};
    use lifesign_net::config_transfer::{VERSION, decode};

    use super::*;

    #[test]
    fn a_note_on_a_group_fits_and_is_no_message_to_an_earlier_release() {
        let keys = Keyring::new(&[(KeyId(1), Key::new([7; 32]))], KeyId(1)).unwrap();
        let (sender, boot) = (NodeId::new(0).unwrap(), BootId::new(1));
        let (origin, cluster) = (Origin { sender, boot, number: 1 }, ClusterId(5));
        for (count, len, kept) in [(2, 9, 2), (16, 900, 16), (500, 900, 30)] {
            let service = |at| ServiceReport { name: format!("s{at}"), state: "ä".repeat(len) };
            let services = (0..count).map(service).collect();
            let (node, group) = ("alpha".to_owned(), "www".to_owned());
            let said = Said::Group(GroupElsewhere { node, group, services, checks: Vec::new() });
            let bytes = said.encode(&origin, cluster, &keys);
            assert_eq!(decode(&bytes, cluster, &keys), Err(NoteError::Form));
            let read = note::unseal(VERSION, &bytes, cluster, &keys, |_, body| Said::decode(body));
            let Ok(Said::Group(read)) = read else { panic!() };
            assert!(read.services.len() >= kept, "{count}: {}", read.services.len());
            assert!(len > 9 || Said::Group(read) == said);
        }
    }
}
