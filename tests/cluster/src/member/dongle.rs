//! The firmware of a dongle with a derived key and a port for each server. It was provisioned with
//! the timing of the fastest file.

use lifesign_core::dongle::{
    Cause, Extension, MAX_MESSAGE_LEN, PortSettings, Provision, Reply, Request, Settings, decode,
    encode,
};
use lifesign_core::frame::MAX_FRAME_LEN;
use lifesign_core::node::BootId;
use lifesign_core::relay::PortId;
use lifesign_core::stream::{self, Deframer, line_len};
use lifesign_core::time::Duration;
use lifesign_firmware::dongle::{self, Board, Pins};
use lifesign_firmware::events::Ring;
use lifesign_firmware::store::Store;

use super::{Member, derived_keys};
use crate::files::{cluster, witness_id};
use crate::{GROUPS, Parcel, SERVERS, Sent};
use lifesign_tests::world::dongle::Flash;

const LINE: usize = line_len(MAX_FRAME_LEN);
type Firmware = dongle::Dongle<'static, SERVERS, 5, 5, GROUPS, 10, LINE, { LINE - 2 }>;

#[derive(Debug)]
pub(super) struct Dongle {
    pub(super) firmware: Firmware,
    store: Store<Flash>,
}

impl Member {
    pub(super) fn start_dongle(&mut self, boot: BootId) -> Box<Dongle> {
        let board = Board { name: "simulated", cause: Cause::Unknown };
        // It borrows its ring for good, as on a board; a start costs the test half a kilobyte.
        let firmware =
            Firmware::idle(board, Box::leak(Box::new(Ring::new())), boot.bits(), self.now());
        let store = Store::open(self.disk.flash.as_deref().cloned().unwrap_or_else(Flash::blank));
        let mut dongle = Box::new(Dongle { firmware, store });
        dongle.firmware.load(&mut dongle.store);
        if dongle.firmware.settings().is_none() {
            self.provision(&mut dongle);
        }
        self.disk.flash = Some(Box::new(dongle.store.medium().clone()));
        dongle
    }

    fn provision(&mut self, dongle: &mut Dongle) {
        let (keys, mut extension) = (derived_keys(), Extension::default());
        extension.is_derived = true;
        let settings = Settings {
            cluster: cluster(),
            me: witness_id(),
            heartbeat_ms: 3,
            dead_ms: 10,
            longest_promise_ms: 20,
            keys: keys.secrets().map(|(id, bytes)| (id, *bytes)).collect(),
            signer: keys.signer(),
            pulse_ms: 10,
            distance_ms: 10,
            ports: (0..SERVERS).map(|_| PortSettings::default()).collect(),
        };
        let (mut buffer, mut replies) = ([0; MAX_MESSAGE_LEN], Vec::new());
        let len = encode(&Request::Info, &mut buffer).expect("a short request");
        self.run_dongle(dongle, vec![(0, Sent::Frame(buffer[..len].to_vec()))], &mut replies);
        let Some((_, Sent::Frame(reply))) = replies.pop() else { panic!("the dongle is silent") };
        let Ok((Reply::Info(info), _)) = decode(&reply, None) else { panic!("it says {reply:?}") };
        let request = Request::Provision(Provision { challenge: info.challenge, settings });
        let len = encode(&(request, extension), &mut buffer).expect("a request that fits");
        self.run_dongle(dongle, vec![(0, Sent::Frame(buffer[..len].to_vec()))], &mut replies);
    }

    pub(super) fn run_dongle(
        &mut self,
        dongle: &mut Dongle,
        arrived: Vec<Parcel>,
        sent: &mut Vec<Parcel>,
    ) {
        let (Dongle { firmware, store }, now) = (dongle, self.now());
        for (from, parcel) in arrived {
            let Sent::Frame(bytes) = parcel else { panic!("a dongle gets {parcel:?}") };
            let mut line = [0; LINE];
            let len = stream::enframe(&bytes, &mut line).expect("a frame that fits");
            firmware.handle_bytes(PortId::at(from).expect("a server"), &line[..len], now);
        }
        firmware.handle_timeout(Pins::default(), now);
        firmware.save(store, now);
        let member = firmware.witness().map(|witness| witness.member());
        let record = member.map(|it| it.change.record()).filter(|it| *it != Default::default());
        let reserved = member.map(|it| it.voter.saved()).unwrap_or_default();
        let (saved, disk) =
            ((record, reserved, Duration::from_millis(store.wait_ms().into())), &mut self.disk);
        let floors = member.map(|it| it.floors().all()).unwrap_or_default();
        if saved != (disk.record, disk.reserved, disk.longest) || floors != disk.floors {
            disk.floors = floors.to_vec();
            (disk.record, disk.reserved, disk.longest) = saved;
            disk.flash = Some(Box::new(store.medium().clone()));
        }
        for (to, port) in PortId::all().take(SERVERS).enumerate() {
            while let line @ [_, ..] = firmware.pending(port) {
                let (mut deframer, len) = (Deframer::<LINE>::new(), line.len());
                let message =
                    line.iter().find_map(|byte| Some(deframer.push(*byte)?.ok()?.to_vec()));
                sent.extend(message.map(|message| (to, Sent::Frame(message))));
                firmware.sent(port, len);
            }
        }
    }
}
