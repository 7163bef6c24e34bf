//! Requests of people and servers, and what is answered.

use heapless::String;
use lifesign_core::auth::TAG_LEN;
use lifesign_core::dongle::provisioning::{self, Provisioning};
use lifesign_core::dongle::{
    self, Extension, Info, Lock, MAX_MESSAGE_LEN, MAX_NAME_LEN, NotAMessage, NotProvisioned,
    PortInfo, Provision, Reply, Request, SIGNED, Signed, VERSION, What,
};
use lifesign_core::node::MemberName;
use lifesign_core::relay::{Origin, PortId, PortSet};
use lifesign_core::reset::Step;

use super::Dongle;
use super::reset_lines::Target;
use super::saving::Offer;
use super::setup::Setup;

impl<
    const PORTS: usize,
    const MEMBERS: usize,
    const ECHOES: usize,
    const GROUPS: usize,
    const SLOTS: usize,
    const LINE: usize,
    const HELD: usize,
> Dongle<'_, PORTS, MEMBERS, ECHOES, GROUPS, SLOTS, LINE, HELD>
{
    /// Takes in what is asked at `port`.
    pub(super) fn handle_request(&mut self, port: PortId, message: &[u8]) {
        let is_understood = match dongle::open(message, self.setup.as_ref().map(|it| &it.control)) {
            Ok((body, signed)) => self.obey(port, body, signed),
            // Signed by a key that is not the present one, or forged.
            Err(NotAMessage::Key | NotAMessage::Tag) => {
                if !self.obey(port, unverified(message), Signed::No) {
                    self.count(port, |arrivals| &mut arrivals.refused);
                }
                return;
            }
            Err(_) => false,
        };
        if !is_understood {
            self.reply(port, &Reply::NotUnderstood, Signed::No);
        }
    }

    /// Carries out the request in `body`, and returns whether it is one.
    fn obey(&mut self, port: PortId, body: &[u8], signed: Signed) -> bool {
        match postcard::take_from_bytes(body) {
            Ok((Request::Info, [])) => self.reply(port, &Reply::Info(self.info(port)), Signed::No),
            Ok((Request::Log { from }, [])) => {
                self.reply(port, &Reply::Log(self.ring.log(from)), Signed::No);
            }
            Ok((Request::Echo { number, filler }, [])) => {
                self.reply(port, &Reply::Echo { number, filler }, Signed::No);
            }
            Ok((Request::Provision(provision), [])) => {
                self.provision(port, provision, Extension::default(), signed);
            }
            Ok((Request::Provision(provision), rest)) if self.memory.has_journal => {
                let Ok((extension, [])) = postcard::take_from_bytes(rest) else { return false };
                self.provision(port, provision, extension, signed);
            }
            Ok((Request::Arm(arm), [])) => self.reset(port, Step::Arm(arm), None, signed),
            Ok((Request::Arm(arm), rest)) => {
                let Ok((name, [])) = postcard::take_from_bytes(rest) else { return false };
                self.reset(port, Step::Arm(arm), Some(name), signed);
            }
            Ok((Request::Fire(fire), [])) => self.reset(port, Step::Fire(fire), None, signed),
            _ if body == [provisioning::KIND] => self.tell_provisioning(port),
            Ok(_) | Err(_) => return false,
        }
        true
    }

    /// Takes in a step of the reset of the server called `name`.
    fn reset(&mut self, port: PortId, step: Step, name: Option<MemberName>, signed: Signed) {
        let (nonce, now) = (self.draw(), self.now);
        let setup = self.setup.as_ref().filter(|_| signed == Signed::Yes);
        let Some((witness, setup)) = self.witness.as_mut().zip(setup) else {
            return self.alarm(port, What::Forged(port.number()));
        };
        witness.handle_timeout(now);
        let (member, allows) = (witness.member(), |arm: &_, name| witness.allows_named(arm, name));
        let (answer, what) = match step {
            Step::Arm(arm) => {
                let by_start = || member.names().name_of(member.peers.by_start(arm.target_boot?)?);
                let has_changed = member.change.version().epoch > 0;
                let target = Target::find(arm.target, name.or_else(by_start), has_changed, setup);
                self.reset_lines.arm(&arm, target, allows, nonce, now)
            }
            Step::Fire(fire) => self.reset_lines.fire(&fire, port, allows, now),
        };
        if let Some(what) = what {
            self.note(what);
        }
        self.reply(port, &Reply::Reset(answer), Signed::Yes);
    }

    fn tell_provisioning(&mut self, port: PortId) {
        let salt = self.setup.as_ref().map(|setup| setup.extension.salt).unwrap_or_default();
        let answer = Provisioning { boot: self.boot, challenge: self.challenge, salt };
        let mut buffer = [0; MAX_MESSAGE_LEN];
        let len = dongle::encode(&(provisioning::KIND, answer), &mut buffer);
        self.answer(port, len.and_then(|len| buffer.get(..len)).unwrap_or_default());
    }

    fn lock(&self) -> Lock {
        match &self.setup {
            None => Lock::Unprovisioned,
            Some(_) if self.pins.unlocked => Lock::Unlocked,
            Some(_) => Lock::Locked,
        }
    }

    fn provision(
        &mut self,
        port: PortId,
        provision: Provision,
        extension: Extension,
        signed: Signed,
    ) {
        let Provision { challenge, settings } = provision;
        let setup = if self.lock() == Lock::Locked && signed == Signed::No {
            Err(NotProvisioned::Locked)
        } else if challenge != self.challenge {
            Err(NotProvisioned::Challenge)
        } else {
            Setup::new(settings, extension, PORTS, MEMBERS)
        };
        match setup {
            // The answer comes when they are stored.
            Ok(setup) => {
                let is_same = self.setup.as_ref().is_some_and(|old| old.member() == setup.member());
                let is_same_member = is_same && signed == Signed::Yes;
                self.memory.offer = Some(Offer { setup, port, is_same_member });
            }
            Err(wrong) => {
                self.note(What::NotProvisioned(wrong));
                self.reply(port, &Reply::Provisioned(Err(wrong)), Signed::No);
            }
        }
    }

    fn info(&self, port: PortId) -> Info {
        let mut named = self.settings().map(|it| it.ports.as_slice()).unwrap_or_default().iter();
        let ports = PortId::all().zip(&self.arrivals).map(|(id, arrivals)| {
            let counters = self.relay.counters(id);
            let settings = named.next();
            PortInfo {
                name: settings.map(|port| port.name.clone()).unwrap_or_default(),
                resets: settings.and_then(|port| port.resets),
                received: arrivals.received,
                garbage: arrivals.garbage,
                refused: arrivals.refused,
                overruns: arrivals.overruns,
                sent: counters.sent,
                lost: counters.displaced.saturating_add(counters.dropped),
            }
        });
        let mut board: String<MAX_NAME_LEN> = String::new();
        let _room = board.push_str(self.board.name);
        Info {
            version: VERSION,
            firmware: crate::VERSION,
            board,
            port: port.number(),
            lock: self.lock(),
            challenge: self.challenge,
            member: self.setup.as_ref().map(Setup::member),
            longest_promise_ms: self.longest_promise_ms(),
            promises: self.promises(),
            uptime: self.now,
            cause: self.board.cause,
            starts: self.memory.starts.filter(|_| !self.memory.has_failed).unwrap_or(0),
            boot: self.boot,
            limits: Self::LIMITS,
            hears: self.heard,
            ports: ports.take(dongle::MAX_PORTS).collect(),
        }
    }

    /// Returns how long its promises last: as it was provisioned, or longer if servers ask.
    fn longest_promise_ms(&self) -> u32 {
        let learned = self.witness().map(|it| it.member().voter.longest().as_millis());
        let learned = learned.and_then(|millis| u32::try_from(millis).ok()).unwrap_or(0);
        learned.max(self.settings().map_or(0, |it| it.longest_promise_ms))
    }

    /// Nodes, groups, and bytes in a frame.
    #[expect(clippy::cast_possible_truncation, reason = "all are small")]
    const LIMITS: (u8, u8, u16) = {
        assert!(MEMBERS < 256 && GROUPS < 256 && LINE < 65536, "limits are told in few bits");
        let mut len = LINE;
        while lifesign_core::stream::line_len(len) > LINE {
            len = len.saturating_sub(1);
        }
        (MEMBERS as u8, GROUPS as u8, len as u16)
    };

    /// Sends `reply` out of `port`.
    pub(super) fn reply(&mut self, port: PortId, reply: &Reply, sealed: Signed) {
        let mut buffer = [0; MAX_MESSAGE_LEN];
        let control = self.setup.as_ref().map(|setup| &setup.control);
        let len = match (sealed, control) {
            (Signed::Yes, Some(control)) => dongle::encode_signed(reply, control, &mut buffer),
            (Signed::Yes | Signed::No, _) => dongle::encode(reply, &mut buffer),
        };
        self.answer(port, len.and_then(|len| buffer.get(..len)).unwrap_or_default());
    }

    fn answer(&mut self, port: PortId, message: &[u8]) {
        // It has room: the longest reply of this dongle fits a slot.
        let _room = self.relay.send(Origin::Answer(port), message, PortSet::EMPTY.with(port));
    }
}

/// Returns the body of a message whose tag is not right.
fn unverified(message: &[u8]) -> &[u8] {
    match message.split_last_chunk::<TAG_LEN>() {
        Some(([SIGNED, _key, body @ ..], _tag)) => body,
        _ => &[],
    }
}
