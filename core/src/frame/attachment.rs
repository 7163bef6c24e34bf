//! Bytes that a server adds to a frame of version 2 for other servers. No engine or witness reads
//! them, and a dongle relays them with the frame.
//!
//! They follow two zeros, which stand in for a missing extension and missing floors. Their length,
//! a varint, comes first.

use heapless::Vec;

use super::{Body, HEADER_LEN, MAX_FRAME_LEN, SettingsMessage, Tail, VERSION_2, peek, take};
use crate::admin::AdminMessage;
use crate::auth::{Keyring, TAG_LEN};

/// Room for a frame.
type Room = Vec<u8, MAX_FRAME_LEN>;

/// Returns an own `frame` with an attachment, unless it is of version 1 or there is no room.
///
/// Send only one of the two: they have the same nonce.
#[must_use]
pub fn add(frame: &[u8], attachment: &[u8], keyring: &Keyring) -> Option<Room> {
    let (mut room, mut buffer) = (Room::new(), [0; MAX_FRAME_LEN]);
    let mut longer = Room::from_slice(frame.get(..HEADER_LEN)?).ok()?;
    longer.extend_from_slice(open(frame, keyring, &mut room)?).ok()?;
    let added = postcard::to_slice(&([0_u8; 2], attachment), &mut buffer).ok()?;
    longer.extend_from_slice(added).ok()?;
    let tag = keyring.seal(&mut longer);
    longer.extend_from_slice(&tag).ok()?;
    // A frame for a dongle with a derived key gets a second tag.
    (longer.len() <= MAX_FRAME_LEN - TAG_LEN).then_some(longer)
}

/// Returns the attachment of a `frame` whose tag is right.
#[must_use]
pub fn read<'a>(frame: &'a [u8], keyring: &Keyring, room: &'a mut Room) -> Option<&'a [u8]> {
    let body = open(frame, keyring, room)?;
    let (_, tail) = take::<(Body, SettingsMessage, Option<AdminMessage>)>(body).ok()?;
    let ([0, 0, rest @ ..] | [0, rest @ ..] | rest) = Tail::default().read(tail);
    take(rest).ok().map(|(attachment, _)| attachment)
}

fn open<'a>(frame: &'a [u8], keyring: &Keyring, room: &'a mut Room) -> Option<&'a [u8]> {
    let (message, tag) = frame.split_last_chunk().filter(|_| frame.first() == Some(&VERSION_2))?;
    keyring.open(peek(frame).ok()?.key, message, tag, room).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::auth::{Key, KeyId};
    use crate::floor::{Entry, Purpose};
    use crate::frame::{Extension, Frame, Header, LinkClass, encode_extended, read_extended};
    use crate::node::{BootId, ClusterId, LinkId, NodeId};

    #[test]
    fn it_is_found_behind_any_tail_and_changes_nothing_else() {
        let keys = &Keyring::new(&[(KeyId(1), Key::new([1; 32]))], KeyId(1)).unwrap();
        let header = Header {
            class: LinkClass::Serial,
            link: LinkId::new(0).unwrap(),
            sender: NodeId::new(0).unwrap(),
            key: KeyId(1),
            cluster: ClusterId(1),
            boot: BootId::new(1),
            sequence: 1,
        };
        let (settings, _): (SettingsMessage, _) = take(&[0; 32]).unwrap();
        let extension = Extension { heartbeat_us: 1, dead_us: 4, bindings: Default::default() };
        let entry = Entry { name: 7.into(), floor: None, purpose: Purpose::Question };
        let all_else = |frame: &[u8]| {
            let mut tail = Tail::default();
            let frame: Frame = read_extended(frame, header.cluster, keys, &mut tail).unwrap();
            (frame, tail.extension, tail.floors)
        };
        for extension in [None, Some(extension)] {
            for floors in [Vec::new(), Vec::from([entry])] {
                let (tail, mut buffer) = (Tail { extension, floors }, [0; MAX_FRAME_LEN]);
                let (body, more) = (<Body>::default(), (&settings, None, &tail));
                let len = encode_extended::<true, _, _, _>(&header, body, more, keys, &mut buffer);
                let plain = &buffer[..len.unwrap()];
                let longer = add(plain, &[0, 5], keys).unwrap();
                assert_eq!(read(&longer, keys, &mut Room::new()), Some(&[0, 5][..]));
                assert_eq!(read(plain, keys, &mut Room::new()), None);
                assert_eq!(all_else(&longer), all_else(plain));
                assert_eq!(add(plain, &[1; 950], keys), None);
            }
        }
    }
}
