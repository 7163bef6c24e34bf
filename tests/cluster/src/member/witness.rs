//! The process of a quorum server. The first one has the cluster's key, the second a derived one.

use lifesign_core::change::Record;
use lifesign_core::floor::Floors;
use lifesign_core::frame::{LinkClass, MAX_FRAME_LEN};
use lifesign_core::node::{BootId, LinkId};
use lifesign_core::time::Duration;
use lifesign_core::witness::{Witness, WitnessConfig};

use super::{Member, derived_keys};
use crate::files::{DEAD, HEARTBEAT, LONGEST, STOP_TIME, cluster, name, witness_id};
use crate::{GROUPS, Parcel, SERVERS, Sent, WITNESS};
use lifesign_tests::world::keyring;

#[derive(Debug)]
pub(super) struct QuorumServer {
    pub(super) witness: Witness<{ SERVERS + 1 }, { SERVERS + 1 }, GROUPS, 1>,
    /// What is being written, and until when.
    record: Option<(u64, Record)>,
    longest: Option<(u64, Duration)>,
    floors: Option<(u64, Floors<GROUPS>)>,
}

impl Member {
    pub(super) fn start_witness(&mut self, boot: BootId) -> Box<QuorumServer> {
        let (now, millis) = (self.now(), Duration::from_millis);
        let config = WitnessConfig {
            cluster: cluster(),
            me: witness_id(),
            class: LinkClass::Udp,
            longest_promise: millis(LONGEST + STOP_TIME + 2),
            heartbeat: millis(HEARTBEAT),
            dead: millis(DEAD),
        };
        let keys = if self.host == WITNESS { keyring() } else { derived_keys() };
        let mut witness = Witness::new(&config, keys, boot, self.disk.reserved, now);
        match self.disk.record {
            Some(record) => witness.handle_saved_settings(record, now),
            None if self.disk.is_upgraded => {}
            None => witness.handle_empty_disk(),
        }
        if self.is_earlier {
            self.disk.longest = config.longest_promise;
        } else {
            witness.set_name(name(self.host));
            witness.allow_steady();
            witness.learn_from_cluster(self.limit, self.disk.longest);
        }
        if self.keeps_floors {
            witness.keep_floors(self.disk.floors.clone());
        }
        Box::new(QuorumServer { witness, record: None, longest: None, floors: None })
    }

    pub(super) fn run_witness(
        &mut self,
        QuorumServer { witness, record, longest, floors }: &mut QuorumServer,
        arrived: Vec<Parcel>,
        sent: &mut Vec<Parcel>,
        time: u64,
    ) {
        let (now, link) = (self.now(), LinkId::new(0).expect("a first link"));
        if let Some((_, record)) = record.take_if(|(due, _)| time >= *due) {
            self.disk.record = Some(record);
            witness.handle_saved_record(record, now);
        }
        if let Some((_, longest)) = longest.take_if(|(due, _)| time >= *due) {
            self.disk.longest = longest;
            witness.handle_saved_longest(longest, now);
        }
        if let Some((_, floors)) = floors.take_if(|(due, _)| time >= *due) {
            self.disk.floors = floors.all().to_vec();
            floors.unsaved().into_iter().for_each(|it| witness.handle_saved_floors(it, now));
        }
        for (_, parcel) in arrived {
            let Sent::Frame(bytes) = parcel else { panic!("a witness gets {parcel:?}") };
            _ = witness.handle_frame(link, &bytes, now);
        }
        witness.handle_timeout(now);
        if let Some(token) = witness.poll_reserve() {
            self.disk.reserved = token;
            witness.handle_reserved(token, now);
        }
        *record = record.or_else(|| Some((time + self.latency, witness.poll_record()?)));
        *longest = longest.or_else(|| Some((time + self.latency, witness.poll_longest()?)));
        if floors.is_none() && witness.member().floors().unsaved().is_some() {
            *floors = Some((time + self.latency, witness.member().floors().clone()));
        }
        let mut buffer = [0; MAX_FRAME_LEN];
        while let Some(len) = witness.poll_broadcast(now, &mut buffer) {
            sent.extend((0..SERVERS).map(|to| (to, Sent::Frame(buffer[..len].to_vec()))));
        }
    }
}
