//! What is known of the dongle on each serial link, and what is said to it.

use std::os::unix::net::UnixStream;

use lifesign_control::report::{DongleReport, FLASH_FAILS, millis};
use lifesign_core::auth::Keyring;
use lifesign_core::dongle::provisioning::{self, Provisioning};
use lifesign_core::dongle::{
    self, Info, Lock, MAX_MESSAGE_LEN, Reply, Request, Signed, VERSION, decode, encode,
    encode_signed,
};
use lifesign_core::frame::Flags;
use lifesign_core::node::{BootId, ClusterId, LinkId, MemberName, NodeId};
use lifesign_core::reset::{ResetAnswer, Step};
use lifesign_core::time::{Duration, Instant};
use lifesign_host::config::Config;
use lifesign_host::config::safety::cluster_id;
use lifesign_host::config::witness::place_of_witness;
use lifesign_host::state::wiring::Identity;
use lifesign_net::link::Link;
use lifesign_net::link::serial::line_time;

use super::tunnel::Tunnel;
use crate::alert::Alert;
use crate::node::Node;

/// The dongles of the settings.
#[derive(Debug)]
pub(crate) struct Dongles {
    all: Vec<Dongle>,
    /// Under which they are spoken to.
    keys: Keyring,
    /// The same for those that have derived keys.
    derived: Vec<(NodeId, Keyring)>,
    tunnels: Vec<Tunnel>,
    /// Until then a reset has the lines for itself.
    resets_until: Instant,
}

/// A dongle that is a witness.
#[derive(Debug)]
struct Dongle {
    link: LinkId,
    witness: NodeId,
    /// How often it is asked how it is.
    every: Duration,
    next: Instant,
    /// What it said last, and when.
    said: Option<(Instant, Box<Info>)>,
    rate: Rate,
    /// What it said last of its provisioning.
    provisioning: Option<Provisioning>,
}

impl Dongle {
    /// Returns whether it is heard, and may be another dongle than the one that was asked last.
    fn is_unknown(&self, node: &Node) -> bool {
        let session = node.engine().member().peers.session(self.witness);
        session.is_some_and(|heard| self.provisioning.is_none_or(|known| known.boot != heard.boot))
    }
}

/// How fast a dongle's clock goes, as seen from here.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Rate {
    /// When its clock showed what, in which start.
    begun: Option<(BootId, Instant, Instant)>,
    /// By how many millionths it is fast, or slow if less than nothing, as far as is certain.
    off: Option<i64>,
}

/// How often a dongle is asked how it is, at most.
const ASK: Duration = Duration::from_millis(10_000);
/// How many times as often it is asked while something is wrong with it.
const IMPATIENCE: u64 = 5;
/// What an answer takes on a line at most, in bytes.
const ANSWER_LEN: usize = MAX_MESSAGE_LEN + 8;
/// A request takes the place of one that waits, so others keep away from it for so long.
const RIGHT_OF_WAY: Duration = Duration::from_millis(200);
/// How many commands can talk to dongles at once.
const MOST_TUNNELS: usize = 4;
/// An answer may come this much later than another.
const JITTER: Duration = Duration::from_millis(200);
/// A clock is judged over at least this time.
const LEAST_SPAN: Duration = Duration::from_millis(60_000);

impl Rate {
    /// Judges the clock of the start `boot`, which showed `theirs` about `ours`.
    fn note(&mut self, boot: BootId, theirs: Instant, ours: Instant) {
        let Some((_, then_theirs, then_ours)) = self.begun.filter(|(begun, ..)| *begun == boot)
        else {
            *self = Self { begun: Some((boot, theirs, ours)), off: None };
            return;
        };
        let (theirs, ours) = (theirs.since(then_theirs), ours.since(then_ours));
        if ours < LEAST_SPAN {
            return;
        }
        let [theirs, ours] = [theirs, ours].map(|span| i128::from(span.as_micros()));
        let jitter = i128::from(JITTER.as_micros());
        let gain = theirs - ours;
        // What a late answer may account for is not held against the clock.
        let certain = gain.signum() * (gain.abs() - jitter).max(0);
        self.off = i64::try_from(certain * 1_000_000 / ours.max(1)).ok();
    }
}

/// Returns how often a dongle is asked over a line of this speed: an answer may fill a hundredth of
/// it.
fn every(speed: u32) -> Duration {
    line_time(ANSWER_LEN, speed).times(100).max(ASK)
}

impl Dongles {
    /// Returns every dongle of `settings`, with the keys of a cluster.
    pub(crate) fn new(settings: &Config, keyring: &Keyring, now: Instant) -> Self {
        let keys = control_keys(keyring);
        let mut dongles = Self {
            all: Vec::new(),
            keys,
            derived: Vec::new(),
            tunnels: Vec::new(),
            resets_until: now,
        };
        dongles.take_up(settings, now);
        dongles
    }

    /// Goes on with the dongles of changed `settings`.
    pub(super) fn take_up(&mut self, settings: &Config, now: Instant) {
        let mut before = std::mem::take(&mut self.all);
        self.all.extend(settings.links().filter_map(|(link, settings)| {
            let serial = settings.serial()?;
            let (witness, every, rate) = (serial.witness?, every(serial.speed), Rate::default());
            Some(
                match before.extract_if(.., |it| (it.link, it.witness) == (link, witness)).next() {
                    Some(known) => Dongle { every, ..known },
                    None => Dongle {
                        link,
                        witness,
                        every,
                        next: now,
                        said: None,
                        rate,
                        provisioning: None,
                    },
                },
            )
        }));
        self.tunnels.retain(|tunnel| self.all.iter().any(|dongle| dongle.link == tunnel.link));
    }

    pub(crate) fn has_room_for_tunnel(&self) -> bool {
        self.tunnels.len() < MOST_TUNNELS
    }

    /// Lets a client talk to the dongle on `link`.
    pub(crate) fn add_tunnel(&mut self, link: LinkId, stream: UnixStream) {
        self.tunnels.push(Tunnel::new(link, stream));
    }

    /// Sends what clients ask of dongles. Returns whether one has left that tested a reset line.
    pub(crate) fn read_tunnels(&mut self, links: &mut [Link], now: Instant) -> bool {
        let testers = |tunnels: &[Tunnel]| tunnels.iter().filter(|it| it.tests_line).count();
        let before = testers(&self.tunnels);
        self.tunnels.retain_mut(|tunnel| {
            let dongle = self.all.iter_mut().find(|dongle| dongle.link == tunnel.link);
            let Some((dongle, link)) = dongle.zip(links.get_mut(tunnel.link.index())) else {
                return false;
            };
            tunnel.read(|request| {
                if now.has_reached(self.resets_until) {
                    dongle.next = dongle.next.max(now + RIGHT_OF_WAY);
                    link.ask(request, now);
                }
            })
        });
        testers(&self.tunnels) < before
    }

    /// Gives clients a copy of what has come over `link`.
    pub(crate) fn copy(&self, link: LinkId, message: &[u8]) {
        self.tunnels.iter().filter(|it| it.link == link).for_each(|it| it.write(message));
    }

    /// Takes other keys of the cluster from now on.
    pub(crate) fn set_keyring(&mut self, keyring: &Keyring) {
        self.keys = control_keys(keyring);
    }

    /// Speaks to these witnesses under their derived keys from now on.
    pub(crate) fn set_derived_keys<'k>(
        &mut self,
        keys: impl Iterator<Item = (NodeId, &'k Keyring)>,
    ) {
        self.derived = keys.map(|(witness, keyring)| (witness, control_keys(keyring))).collect();
    }

    fn keys_on(&self, link: LinkId) -> &Keyring {
        let witness = self.all.iter().find(|dongle| dongle.link == link).map(|it| it.witness);
        self.derived.iter().find(|it| Some(it.0) == witness).map_or(&self.keys, |(_, keys)| keys)
    }

    /// Asks each dongle how it is, if it is time.
    pub(crate) fn handle_timeout(&mut self, links: &mut [Link], settings: &Config, now: Instant) {
        for dongle in &mut self.all {
            if !now.has_reached(dongle.next) {
                continue;
            }
            let is_well =
                dongle.said.is_some() && faults(dongle, &Demands::of(settings)).is_empty();
            let pause = if is_well { dongle.every } else { dongle.every.scaled(1, IMPATIENCE) };
            dongle.next = now + pause;
            let mut buffer = [0; MAX_MESSAGE_LEN];
            if let Some(len) = encode(&Request::Info, &mut buffer)
                && let Some(link) = links.get_mut(dongle.link.index())
            {
                link.ask(&buffer[..len], now);
            }
        }
    }

    /// Sends a step of a reset to the dongle on `link`.
    pub(crate) fn reset(
        &mut self,
        (link, step): (LinkId, Step),
        links: &mut [Link],
        node: &Node,
        now: Instant,
    ) {
        let dongle = self.all.iter().find(|dongle| dongle.link == link);
        // The step is repeated, and by then a test of another dongle is forgotten.
        if dongle.is_some_and(|dongle| dongle.is_unknown(node)) {
            return;
        }
        let session = dongle.and_then(|it| node.engine().member().peers.session(it.witness));
        let knows_names = session.is_some_and(|it| it.body.flags.has(Flags::SPEAKS_2));
        let (keys, mut buffer) = (self.keys_on(link), [0; MAX_MESSAGE_LEN]);
        let len = match step {
            Step::Arm(arm) if knows_names => {
                let name = MemberName::of(arm.target, &node.settings.name_of(arm.target));
                encode_signed(&(Request::Arm(arm), name), keys, &mut buffer)
            }
            Step::Arm(arm) => encode_signed(&Request::Arm(arm), keys, &mut buffer),
            Step::Fire(fire) => encode_signed(&Request::Fire(fire), keys, &mut buffer),
        };
        self.resets_until = now + RIGHT_OF_WAY;
        if let Some(len) = len
            && let Some(link) = links.get_mut(link.index())
        {
            link.ask(&buffer[..len], now);
        }
    }

    /// Notes what dongles say of themselves, and returns the next answer to a reset that was asked
    /// for.
    pub(crate) fn poll_answer(&mut self, links: &mut [Link], now: Instant) -> Option<ResetAnswer> {
        for (id, link) in LinkId::all().zip(links) {
            while let Some(answer) = link.poll_reply() {
                let dongle = self.all.iter_mut().find(|dongle| dongle.link == id);
                if let Ok(((provisioning::KIND, told), _)) = decode(&answer.bytes, None) {
                    dongle.into_iter().for_each(|dongle| dongle.provisioning = Some(told));
                    continue;
                }
                self.copy(id, &answer.bytes);
                match decode::<Reply>(&answer.bytes, Some(self.keys_on(id))) {
                    Ok((Reply::Reset(answer), Signed::Yes)) => {
                        self.resets_until = now;
                        return Some(answer);
                    }
                    Ok((Reply::Info(info), _)) => self.handle_info((id, link), info, now),
                    // An answer that was not asked for, or that has no right tag.
                    Ok(_) | Err(_) => {}
                }
            }
        }
        None
    }

    fn handle_info(&mut self, (id, link): (LinkId, &mut Link), info: Info, now: Instant) {
        let Some(dongle) = self.all.iter_mut().find(|dongle| dongle.link == id) else { return };
        let Info { boot, challenge, .. } = info;
        if info.firmware < provisioning::SINCE {
            // All that it shows is whether it has settings.
            let salt = [u8::from(info.lock == Lock::Unprovisioned); 8];
            dongle.provisioning = Some(Provisioning { boot, challenge, salt });
        } else if dongle.provisioning.is_none_or(|it| (it.boot, it.challenge) != (boot, challenge))
        {
            link.ask(&[dongle::OPEN, provisioning::KIND], now);
        }
        dongle.rate.note(boot, info.uptime, now);
        dongle.said = Some((now, Box::new(info)));
    }

    /// Returns which provisioning the dongle on `link` has, once it has said so.
    pub(crate) fn identity(&self, link: LinkId) -> Option<Identity> {
        let dongle = self.all.iter().find(|dongle| dongle.link == link)?;
        Some(Identity(dongle.provisioning?.salt))
    }

    /// Raises an alert for whatever is wrong with a dongle, and ends the others.
    pub(crate) fn look(&mut self, node: &mut Node) {
        let mut wrong = Vec::new();
        for dongle in &mut self.all {
            if dongle.is_unknown(node) {
                dongle.next = node.now;
            }
            let name = node.dongle_name(dongle.link);
            let faults = faults(dongle, &Demands::of(&node.settings)).into_iter();
            let alert =
                |(at, fault)| (Alert::Dongle(dongle.link, at), format!("dongle {name}: {fault}"));
            wrong.extend(faults.enumerate().map(alert));
        }
        node.replace_alerts(|alert| matches!(alert, Alert::Dongle(..)), wrong);
    }

    /// Returns when a dongle is asked next how it is.
    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        self.all.iter().map(|dongle| dongle.next).min()
    }

    /// Returns what the status says of the dongle on `link`, if there is one.
    pub(super) fn report(
        &self,
        link: LinkId,
        settings: &Config,
        now: Instant,
    ) -> Option<DongleReport> {
        let dongle = self.all.iter().find(|dongle| dongle.link == link)?;
        let said = dongle.said.as_ref();
        let info = said.map(|(_, info)| info);
        Some(DongleReport {
            witness: settings.name_of(dongle.witness),
            said_ms: said.map(|(at, _)| now.since(*at).as_millis()),
            firmware: info.map(|info| info.firmware.map(|part| part.to_string()).join(".")),
            board: info.map(|info| info.board.to_string()),
            uptime_ms: said
                .map(|(at, info)| (info.uptime.since(Instant::ZERO) + now.since(*at)).as_millis()),
            starts: info.map(|info| info.starts),
            promises: info.map(|info| info.promises),
            clock_off_percent: dongle.rate.off.map(percent),
            faults: faults(dongle, &Demands::of(settings)),
        })
    }
}

/// Returns millionths as a percentage.
fn percent(millionths: i64) -> f64 {
    let size = millis(millionths.unsigned_abs()) / 10.0;
    if millionths < 0 { -size } else { size }
}

/// What a cluster demands of its dongle.
#[derive(Clone, Copy, Debug)]
struct Demands {
    cluster: ClusterId,
    /// By how many millionths its clock may be wrong.
    clock_error: u32,
    nodes: usize,
    groups: usize,
    /// The longest frame, in bytes.
    frame: usize,
}

impl Demands {
    fn of(settings: &Config) -> Self {
        Self {
            cluster: cluster_id(&settings.cluster),
            clock_error: settings.clock_error,
            nodes: settings.members().filter(|(member, _)| !member.is_witness()).count(),
            groups: settings.groups().count(),
            frame: settings.longest_frame().max(settings.longest_witness_frame()),
        }
    }
}

/// Returns what is wrong with a dongle by what it says of itself, in sentences.
fn faults(dongle: &Dongle, demands: &Demands) -> Vec<String> {
    let mut faults = Vec::new();
    let Some((_, info)) = &dongle.said else { return faults };
    if info.version != VERSION {
        faults.push(format!(
            "it speaks version {} of the dongle protocol, and this lifesign version {VERSION}",
            info.version
        ));
    }
    match info.member {
        _ if info.lock == Lock::Unprovisioned => faults.push(
            "it is not provisioned, so it forwards nothing: run `lifesign dongle provision`"
                .to_owned(),
        ),
        Some((other, _)) if other != demands.cluster => {
            faults.push("it belongs to another cluster".to_owned());
        }
        Some((_, witness)) if witness != dongle.witness => faults.push(format!(
            "it is provisioned as witness {}, not {}",
            place_of_witness(witness),
            place_of_witness(dongle.witness)
        )),
        _ => {}
    }
    if info.starts == 0 {
        faults.push(FLASH_FAILS.to_owned());
    }
    let (nodes, groups, frame) = info.limits;
    let room = [nodes.into(), groups.into(), frame.into()];
    let needed = [demands.nodes, demands.groups, demands.frame];
    if room.iter().zip(&needed).any(|(room, needed): (&usize, &usize)| room < needed) {
        let [nodes, groups, frame] = room;
        faults.push(format!(
            "it has room for {nodes} nodes, {groups} groups and frames of {frame} bytes, and this \
             cluster needs {}, {} and {}",
            demands.nodes, demands.groups, demands.frame
        ));
    }
    if let Some(off) =
        dongle.rate.off.filter(|off| off.unsigned_abs() > u64::from(demands.clock_error))
    {
        let direction = if off < 0 { "slow" } else { "fast" };
        faults.push(format!(
            "its clock is {:.2} % {direction} as seen from here, and clock_error covers {:.2} %",
            percent(off).abs(),
            percent(i64::from(demands.clock_error))
        ));
    }
    faults
}

/// Returns the keys under which a dongle is spoken to.
fn control_keys(keyring: &Keyring) -> Keyring {
    keyring.derive(dongle::PURPOSE)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(millis: u64) -> Instant {
        Instant::ZERO + Duration::from_millis(millis)
    }

    #[test]
    fn a_clock_is_judged_by_what_is_certain() {
        let boot = BootId::new(1);
        let mut rate = Rate::default();
        rate.note(boot, at(5000), at(1000));
        rate.note(boot, at(35_000), at(31_000));
        assert_eq!(rate.off, None, "too soon");
        // 3 % fast over 100 s, of which 0.2 s may be the answer's delay.
        rate.note(boot, at(5000 + 103_000), at(1000 + 100_000));
        assert_eq!(rate.off, Some(28_000));
        rate.note(boot, at(5000 + 97_000), at(1000 + 100_000));
        assert_eq!(rate.off, Some(-28_000));
        rate.note(boot, at(5000 + 100_150), at(1000 + 100_000));
        assert_eq!(rate.off, Some(0), "as much may be delay");
        rate.note(BootId::new(2), at(10), at(200_000));
        assert_eq!(rate.off, None, "another start has another clock");
    }

    #[test]
    fn what_a_dongle_says_of_itself_is_compared_with_the_settings() {
        let cluster = cluster_id("web");
        let witness = NodeId::witness(0).unwrap();
        let info = Info {
            version: VERSION,
            firmware: [0, 1, 0],
            board: heapless::String::new(),
            port: 0,
            lock: Lock::Locked,
            challenge: 1,
            member: Some((cluster, witness)),
            longest_promise_ms: 1000,
            promises: true,
            uptime: at(9),
            cause: dongle::Cause::Power,
            starts: 1,
            boot: BootId::new(1),
            limits: (16, 32, 1024),
            hears: lifesign_core::node::NodeSet::EMPTY,
            ports: heapless::Vec::new(),
        };
        let said = |info: Info, off: Option<i64>| {
            let dongle = Dongle {
                link: LinkId::new(0).unwrap(),
                witness,
                every: ASK,
                next: at(0),
                said: Some((at(0), Box::new(info))),
                rate: Rate { begun: None, off },
                provisioning: None,
            };
            let demands = Demands { cluster, clock_error: 10_000, nodes: 2, groups: 3, frame: 130 };
            faults(&dongle, &demands).join("; ")
        };
        assert_eq!(said(info.clone(), Some(-9000)), "");
        assert_eq!(
            said(info.clone(), Some(-28_000)),
            "its clock is 2.80 % slow as seen from here, and clock_error covers 1.00 %"
        );
        let other = NodeId::witness(2).unwrap();
        assert_eq!(
            said(Info { member: Some((cluster, other)), ..info.clone() }, None),
            "it is provisioned as witness 3, not 1"
        );
        let stranger = cluster_id("mail");
        assert_eq!(
            said(Info { member: Some((stranger, witness)), ..info.clone() }, None),
            "it belongs to another cluster"
        );
        assert_eq!(
            said(Info { limits: (8, 2, 130), ..info.clone() }, None),
            "it has room for 8 nodes, 2 groups and frames of 130 bytes, and this cluster needs 2, \
             3 and 130"
        );
        let new = Info { lock: Lock::Unprovisioned, member: None, version: 9, ..info };
        assert!(said(new, None).contains("version 9"));
    }
}
