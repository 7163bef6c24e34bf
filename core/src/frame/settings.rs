//! What a frame of version 2 says of the settings: who the sender is by its name, which settings it
//! has in force, and how far a change has come.

use serde::{Deserialize, Serialize};

use crate::change::Next;
use crate::group::Token;
use crate::node::{MemberName, NodeId};

/// How far the sender has come with a change of the settings.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Progress(u8);

impl Progress {
    /// The sender has accepted the change that it names, and saved that.
    pub const ACCEPTED: Self = Self(1);
    /// The sender is new and has no memory: it promises and claims nothing.
    pub const NEW: Self = Self(2);
    /// The sender hears so many members that no later settings can be in force.
    pub const INFORMED: Self = Self(4);
    /// The sender can hold nothing, and has no vote: the settings in force do not name it, or it
    /// does not know them yet.
    pub const OUTSIDE: Self = Self(8);
    /// The sender agrees on settings from the first meeting, and says the next two when they are
    /// so. Earlier releases ignore all three.
    pub(crate) const FOUNDS: Self = Self(16);
    /// The sender has not lost its disk, or was taught since.
    pub(crate) const REMEMBERS: Self = Self(32);
    /// Every quorum has a member that remembers the sender's settings.
    pub(crate) const ESTABLISHED: Self = Self(64);
    /// The sender keeps [floors](crate::floor). Earlier releases ignore this.
    pub(crate) const KEEPS_FLOORS: Self = Self(128);

    /// What a [quorum disk](crate::quorum_disk) says. It is outside of every change.
    pub(crate) const OF_A_DISK: Self =
        Self(Self::OUTSIDE.0 | Self::FOUNDS.0 | Self::REMEMBERS.0 | Self::KEEPS_FLOORS.0);

    /// Returns this and `other`, if `is_so`.
    #[must_use]
    pub const fn with_if(self, other: Self, is_so: bool) -> Self {
        if is_so { Self(self.0 | other.0) } else { self }
    }

    /// Returns whether the sender takes no part: it has no memory, or is no member.
    #[must_use]
    pub const fn is_outside(self) -> bool {
        self.has(Self::NEW) || self.has(Self::OUTSIDE)
    }

    /// Returns whether all of `other` is so.
    #[must_use]
    pub const fn has(self, other: Self) -> bool {
        self.0 & other.0 == other.0
    }
}

/// What a frame of version 2 says of the settings. Their digest is in the frame's body.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct SettingsMessage {
    /// Who the sender is. The numbers of members in a frame are those that its sender uses.
    pub name: MemberName,
    /// How far it has come with a change.
    pub progress: Progress,
    /// The epoch of the settings in force.
    pub epoch: u32,
    /// The change whose votes the sender counts. With ballot 0: the settings that it has read,
    /// which are not in force.
    pub next: Option<Next>,
    /// The sender's claim of the change lock: its token, and the length of the promise that it asks
    /// for, in milliseconds.
    pub lock: Option<(Token, u32)>,
    /// To whom the sender has promised the change lock, and the token of that promise, or else the
    /// largest one of any promise before. Told while somebody wants the lock, or has begun a change
    /// under an older token, and always after the first change.
    pub locked: Option<(Option<NodeId>, Token)>,
}

impl SettingsMessage {
    /// Returns the message with a token of the change lock of at least `last`, which no holder of
    /// an earlier epoch has exceeded. A promise under a smaller one is of use to nobody.
    pub(crate) fn with_earlier_token(self, last: Token) -> Self {
        let told = self.locked.map(|(_, token)| token).unwrap_or_default();
        if self.epoch > 0 && told < last {
            Self { locked: Some((None, last)), ..self }
        } else {
            self
        }
    }
}

/// The length of the longest message, in bytes. A varint holds 7 bits a byte.
pub const MAX_SETTINGS_LEN: usize = 4 + 1 + 5 + (1 + 5 + 4) + (1 + 5 + 5) + (1 + 2 + 5);

#[cfg(test)]
mod tests {
    use super::*;
    use crate::auth::{KEY_LEN, Key, KeyId, Keyring};
    use crate::frame::{self, Echo, MAX_FRAME_LEN, VERSION_2, VoterStatus, Want};
    use crate::group::GroupId;
    use crate::node::{BootId, ClusterId, LinkId, LinkSet};

    /// The heartbeat of [`vectors`](crate::vectors) in version 2, while settings change. The bytes
    /// were not made by this code.
    const FRAME: [u8; 104] = [
        0x02, 0x32, 0x00, 0x01, 0x04, 0x03, 0x02, 0x01, 0x18, 0x17, 0x16, 0x15, 0x14, 0x13, 0x12,
        0x11, 0x05, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x01, 0x02, 0x03, 0x04, 0xe8,
        0x07, 0x00, 0x00, 0x01, 0x01, 0x28, 0x27, 0x26, 0x25, 0x24, 0x23, 0x22, 0x21, 0xc0, 0x84,
        0x01, 0x03, 0x02, 0x00, 0x02, 0x03, 0xe8, 0x07, 0x01, 0x00, 0xac, 0x02, 0xdc, 0x0b, 0x02,
        0x00, 0x01, 0x00, 0x03, 0x01, 0x00, 0x07, 0x09, 0x08, 0x07, 0x06, 0x01, 0xac, 0x02, 0x01,
        0xe9, 0x07, 0x05, 0x06, 0x07, 0x08, 0x00, 0x01, 0x01, 0x01, 0xe9, 0x07, 0x00, 0xf5, 0xdb,
        0x5b, 0x8e, 0xed, 0x96, 0xdc, 0x78, 0x1b, 0xee, 0xa6, 0xa9, 0xa8, 0x8f, 0xed, 0xa9,
    ];

    fn parts() -> (frame::Header, frame::Body, SettingsMessage) {
        let group = |number| GroupId::new(number).unwrap();
        let echo = Echo {
            node: NodeId::new(1).unwrap(),
            boot: BootId::new(0x2122_2324_2526_2728),
            sequence: 1_000_000,
            links: LinkSet::first(2),
        };
        let want = |number, phase, token, promise_ms| Want {
            group: group(number),
            phase,
            token: Token(token),
            promise_ms,
        };
        let status =
            |number, to, token| VoterStatus { group: group(number), to, token: Token(token) };
        let header = frame::Header {
            class: frame::LinkClass::Serial,
            link: LinkId::new(2).unwrap(),
            sender: NodeId::new(0).unwrap(),
            key: KeyId(1),
            cluster: ClusterId(0x0102_0304),
            boot: BootId::new(0x1112_1314_1516_1718),
            sequence: 5,
        };
        let body = frame::Body {
            digest: [1, 2, 3, 4],
            longest_promise_ms: 1000,
            echoes: [echo].into_iter().collect(),
            wants: [
                want(0, frame::Phase::Holding, 3, 1000),
                want(1, frame::Phase::Claiming, 300, 1500),
            ]
            .into_iter()
            .collect(),
            words: [status(0, NodeId::new(0), 3), status(1, None, 7)].into_iter().collect(),
            ..frame::Body::default()
        };
        let settings = SettingsMessage {
            name: MemberName([9, 8, 7, 6]),
            progress: Progress::ACCEPTED,
            epoch: 300,
            next: Some(Next { ballot: Token(1001), digest: [5, 6, 7, 8] }),
            lock: None,
            locked: Some((NodeId::new(1), Token(1001))),
        };
        (header, body, settings)
    }

    #[test]
    fn a_frozen_frame_of_version_2_is_written_and_read() {
        let keyring = Keyring::new(&[(KeyId(1), Key::new([0x5a; KEY_LEN]))], KeyId(1)).unwrap();
        let (header, mut body, settings) = parts();
        let mut buffer = [0; MAX_FRAME_LEN];
        let messages = (&settings, None);
        let len = frame::encode_2::<true, _, _, _>(
            &header,
            body.clone(),
            messages,
            &keyring,
            &mut buffer,
        );
        assert_eq!(&buffer[..len.unwrap()], FRAME);
        assert_eq!(FRAME[0], VERSION_2);
        body.echoes[0].sequence &= 0xffff;
        let read = frame::read(&FRAME, header.cluster, &keyring);
        assert_eq!(read, Ok(frame::Frame { header, body, settings: Some(settings), admin: None }));
        assert_eq!(
            frame::decode::<18, 32>(&FRAME, header.cluster, &keyring),
            Err(frame::FrameError::Version),
            "an earlier release refuses it",
        );
    }
}
