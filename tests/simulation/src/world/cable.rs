//! A server's serial ports: its own frames go out of each, what comes in at one goes once out of
//! the others. And its word with a dongle on the line, when somebody has to be reset.

use lifesign_core::auth::Keyring;
use lifesign_core::dongle::{self, MAX_MESSAGE_LEN, Reply, Request, Signed};
use lifesign_core::member::{Heard, Rejected};
use lifesign_core::node::{LinkId, NodeId};
use lifesign_core::relay::{Origin, PortId, PortSet, Relay};
use lifesign_core::reset::Step;
use lifesign_core::stream::MAX_LINE_LEN;
use lifesign_core::time::Instant;
use lifesign_node::input::Input;
use lifesign_node::witness_keys::WitnessKeys;

use super::Daemon;
use super::line::Reader;
use super::server::hear;

/// The serial link of a server.
#[derive(Clone, Debug)]
pub(super) struct Cable {
    link: LinkId,
    ports: usize,
    relay: Box<Relay<2, 8, MAX_LINE_LEN, 8>>,
    readers: Vec<Reader>,
    control: Keyring,
}

impl Cable {
    pub(super) fn new(link: LinkId, ports: usize, keys: &Keyring) -> Self {
        Self {
            link,
            ports,
            relay: Box::default(),
            readers: vec![Reader::new(); ports],
            control: keys.derive(dongle::PURPOSE),
        }
    }

    pub(super) const fn link(&self) -> LinkId {
        self.link
    }

    /// Takes other keys for its word with a dongle.
    pub(super) fn set_keyring(&mut self, keys: &Keyring) {
        self.control = keys.derive(dongle::PURPOSE);
    }

    /// Takes in what came at `port`, as the daemon does: only frames with a right tag are passed
    /// on, and never own ones. Returns the frames, and what the engine said to each.
    pub(super) fn hear(
        &mut self,
        port: PortId,
        bytes: &[u8],
        node: &mut Daemon,
        keys: &mut WitnessKeys,
        now: Instant,
    ) -> Vec<(Vec<u8>, Result<Heard, Rejected>)> {
        let mut heard = Vec::new();
        let Some(reader) = self.readers.get_mut(port.index()) else { return heard };
        let mut messages = Vec::new();
        for byte in bytes {
            if let Some(Ok(message)) = reader.push(*byte) {
                messages.push(message.to_vec());
            }
        }
        for message in messages {
            if dongle::is_dongle_message(&message) {
                let read = dongle::decode::<Reply>(&message, Some(&self.control));
                if let Ok((Reply::Reset(answer), Signed::Yes)) = read {
                    node.handle(Input::Reset(answer), now);
                }
                continue;
            }
            let result = hear(node, keys, self.link, &message, now);
            let passes = match result {
                Ok(_) => true,
                Err(rejected) => rejected.is_authentic() && rejected != Rejected::Loop,
            };
            if passes && self.ports > 1 {
                let _seen = self.relay.forward(&message, port);
            }
            heard.push((message, result));
        }
        heard
    }

    /// Sends an own frame.
    pub(super) fn send(&mut self, me: NodeId, frame: &[u8]) {
        let _too_long = self.relay.send(Origin::Node(me), frame, PortSet::first(self.ports));
    }

    /// Sends the dongle a step of a reset.
    pub(super) fn ask(&mut self, step: Step) {
        let request = match step {
            Step::Arm(arm) => Request::Arm(arm),
            Step::Fire(fire) => Request::Fire(fire),
        };
        let mut buffer = [0; MAX_MESSAGE_LEN];
        let len = dongle::encode_signed(&request, &self.control, &mut buffer);
        if let Some((len, first)) = len.zip(PortId::new(0)) {
            let _too_long =
                self.relay.send(Origin::Answer(first), &buffer[..len], PortSet::first(1));
        }
    }

    pub(super) fn pending(&mut self, port: PortId) -> &[u8] {
        self.relay.pending(port)
    }

    pub(super) fn sent(&mut self, port: PortId, count: usize) {
        self.relay.sent(port, count);
    }
}
