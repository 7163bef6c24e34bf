//! What can be said with the derived key of a witness.

use lifesign_core::admin::{AdminMessage, Stamp};
use lifesign_core::auth::{Key, KeyId, Keyring, TAG_LEN};
use lifesign_core::engine::Engine;
use lifesign_core::frame::{
    self, Body, Frame, Header, LinkClass, MAX_FRAME_LEN, Progress, SettingsMessage,
};
use lifesign_core::group::{GroupSet, Token};
use lifesign_core::node::{BootId, LinkId, MemberName, NodeId};
use lifesign_node::witness_keys::{Arrival, Room, WitnessKeys, derived_id};

use super::*;

/// A server, and the key of its witness.
struct Gate {
    engine: Engine,
    keys: WitnessKeys,
    derived: Keyring,
}

/// What a frame says.
type Said = (Header, SettingsMessage, Option<AdminMessage>);

impl Gate {
    fn both_kinds() -> [Self; 2] {
        let world = running(TWO_AND_WITNESS, Guard::Address);
        [Key::new, Key::encrypting].map(|kind| {
            let keyring = |id: KeyId| Keyring::new(&[(id, kind([id.0; 32]))], id).unwrap();
            let mut engine = Engine::clone(world.node(0).unwrap().engine());
            engine.set_keyring(keyring(KeyId(1)));
            let derived = keyring(derived_id(KeyId(1), FIRST_WITNESS));
            Self { engine, keys: WitnessKeys::new(vec![(FIRST_WITNESS, derived.clone())]), derived }
        })
    }

    /// Returns a vote of the witness after a `change`, under `keys`.
    fn frame(&self, keys: &Keyring, change: fn(&mut Said)) -> Vec<u8> {
        let (class, link, sender) = (LinkClass::Udp, LinkId::new(0).unwrap(), FIRST_WITNESS);
        let (cluster, boot) = (self.engine.config().cluster, BootId::new(7));
        let header = Header { class, link, sender, key: keys.signer(), cluster, boot, sequence: 1 };
        let (name, progress) = (MemberName::of(sender, ""), Progress::default());
        let told =
            SettingsMessage { name, progress, epoch: 0, next: None, lock: None, locked: None };
        let (mut said, mut buffer) = ((header, told, None), [0; MAX_FRAME_LEN]);
        change(&mut said);
        let (body, messages) = (Body::<0, 0>::default(), (&said.1, said.2.as_ref()));
        let len = frame::encode_2::<true, _, _, _>(&said.0, body, messages, keys, &mut buffer);
        buffer[..len.unwrap()].to_vec()
    }

    fn is_read(&self, bytes: &[u8], keys: &Keyring) -> bool {
        frame::read(bytes, self.engine.config().cluster, keys).is_ok_and(|_: Frame| true)
    }

    fn believes(&self, bytes: &[u8]) -> bool {
        let mut room = Room::new();
        let is_opened = self.keys.open(bytes, &self.engine, &mut room) == Arrival::Opened;
        self.is_read(if is_opened { &room } else { bytes }, self.engine.member().keyring())
    }
}

fn server() -> NodeId {
    NodeId::at(1).unwrap()
}

#[test]
fn a_derived_key_votes_and_says_nothing_else() {
    let more: [fn(&mut Said); 7] = [
        |said| said.0.sender = server(),
        |said| said.0.sender = NodeId::witness(1).unwrap(),
        |said| said.1.name = MemberName::of(server(), "beta"),
        |said| said.1.lock = Some((Token(9), 10)),
        |said| said.1.epoch = u32::MAX,
        |said| said.1.progress = Progress::INFORMED,
        |said| {
            let (stamp, disabled) = (Stamp { number: 9, by: server() }, GroupSet::EMPTY);
            said.2 = Some(AdminMessage { stamp, disabled, maintenance: None, moving: None });
        },
    ];
    for gate in Gate::both_kinds() {
        assert!(gate.believes(&gate.frame(&gate.derived, |_| {})));
        for (at, change) in more.into_iter().enumerate() {
            let frame = gate.frame(&gate.derived, change);
            assert!(gate.is_read(&frame, &gate.derived) && !gate.believes(&frame), "{at}");
        }
    }
}

#[test]
fn a_damaged_vote_does_not_get_the_tag_of_the_cluster() {
    for gate in Gate::both_kinds() {
        let vote = gate.frame(&gate.derived, |_| {});
        for at in 0..vote.len() {
            let (mut damaged, mut room) = (vote.clone(), Room::new());
            damaged[at] ^= 1;
            assert_eq!(gate.keys.open(&damaged, &gate.engine, &mut room), Arrival::Plain, "{at}");
            assert!(room.is_empty(), "{at}");
        }
    }
}

#[test]
fn a_dongle_relays_frames_that_it_cannot_change() {
    fn of_server(said: &mut Said) {
        (said.0.class, said.0.sender) = (LinkClass::Serial, server());
    }
    for gate in Gate::both_kinds() {
        let (frame, mut room) =
            (gate.frame(gate.engine.member().keyring(), of_server), Room::new());
        let sent = gate.keys.seal(&frame, FIRST_WITNESS, &gate.engine, &mut room).unwrap();
        let (for_dongle, tag) = sent.split_last_chunk::<TAG_LEN>().unwrap();
        assert!(gate.is_read(for_dongle, &gate.derived) && gate.believes(sent));
        let changed = gate.frame(&gate.derived, |said| {
            of_server(said);
            said.1.epoch = 1;
        });
        assert!(!gate.believes(&changed) && !gate.believes(&[&changed[..], tag].concat()));
    }
}
