//! Tests a reset line: has the dongle reset a server that runs, and hears whether it did.
//!
//! The dongle reads back its own pin, and not what is behind it. So the server itself is the proof:
//! its heartbeats end, and come again with another boot id. Only a line that was tested so counts
//! for `fence` groups.

use std::path::PathBuf;

use lifesign_core::auth::{Keyring, TAG_LEN};
use lifesign_core::dongle::{self, MAX_MESSAGE_LEN, PURPOSE, Reply, Request, Signed};
use lifesign_core::frame::{self, Flags, Frame};
use lifesign_core::group::GroupId;
use lifesign_core::node::{BootId, ClusterId, MemberName, NodeId};
use lifesign_core::reset::{Arm, Asker, Outcome, Refusal, RequestId, ResetAnswer, Step, TEST};
use lifesign_core::stream::{Deframer, MAX_LINE_LEN, enframe, line_len};
use lifesign_core::time::{Duration, Instant};
use lifesign_host::config::Config;
use lifesign_host::config::key::ServerKeys;
use lifesign_host::config::safety::cluster_id;
use lifesign_host::state::tested_lines::TestedLines;
use lifesign_os::clock;
use lifesign_os::text::list;

use super::DongleError;
use super::line::Line;
use super::state::short;

/// How often a step is repeated that the dongle has not answered, and how often it is asked whom it
/// hears.
const EVERY: Duration = Duration::from_millis(500);
/// How long the dongle may take to pull the line: after another pulse or its own start it waits.
const PATIENCE: Duration = Duration::from_millis(30_000);
/// Frames that were sent before the reset may arrive for so long after it.
const UNDERWAY: Duration = Duration::from_millis(3000);

/// A server whose reset line is tested, and who tests it.
#[derive(Debug)]
pub struct ResetTest {
    line: Line,
    deframer: Box<Deframer<{ MAX_LINE_LEN - 2 }>>,
    keys: ServerKeys,
    /// Of the kind under which the dongle relays frames.
    control: Keyring,
    cluster: ClusterId,
    me: NodeId,
    target: NodeId,
    name: String,
    dead: Duration,
    tested: TestedLines,
}

/// A message that says something about the test.
#[derive(Clone, Debug)]
enum Heard {
    /// The target in this start; whether it leaves, and what it holds.
    Target { boot: BootId, leaves: bool, holds: Vec<GroupId> },
    /// The dongle's answer to a step.
    Answer(ResetAnswer),
    /// Whether the dongle hears the target.
    Hears(bool),
    /// The dongle has an earlier firmware, which knows servers by numbers alone.
    NotUnderstood,
}

/// What the target does after the pulse.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Watch {
    /// The start that was reset.
    boot: BootId,
    pulsed: Instant,
    /// Silence for so long is certain.
    silence: Duration,
    /// When that start was heard last.
    last: Instant,
    has_left: bool,
    /// Whether another start was heard.
    is_back: bool,
}

/// What a test has shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Verdict {
    /// The server was reset.
    Works,
    /// It goes on as if nothing had happened.
    NotReset,
    /// It has left in good order meanwhile, so nothing is shown.
    Left,
}

impl Watch {
    fn handle(&mut self, boot: BootId, leaves: bool, now: Instant) {
        if boot == self.boot {
            self.last = now;
            self.has_left |= leaves;
        } else {
            self.is_back = true;
        }
    }

    /// Judges what was heard, and whether the dongle `hears` the target: what is replayed on the
    /// line does not convince it.
    fn verdict(&self, hears: bool, now: Instant) -> Option<Verdict> {
        if self.has_left {
            return Some(Verdict::Left);
        }
        if self.last.since(self.pulsed) > self.silence {
            return Some(Verdict::NotReset);
        }
        let is_silent = now.since(self.pulsed.max(self.last)) > self.silence;
        (is_silent && self.is_back && hears).then_some(Verdict::Works)
    }
}

impl ResetTest {
    /// Prepares the test of the line to the server `target`, from the node `me` and over `line`.
    ///
    /// # Errors
    /// The names or the key file do not fit the settings.
    pub fn new(
        line: Line,
        settings: &Config,
        (me, target): (&str, &str),
        state_dir: Option<PathBuf>,
    ) -> Result<Self, DongleError> {
        let server = |name: &str| settings.known_node(name).map_err(DongleError::Unfit);
        let (me, target) = (server(me)?, server(target)?);
        let (own, name) = (settings.name_of(me), settings.name_of(target));
        if me == target {
            return Err(DongleError::Unfit(format!(
                "{name} is this host, which cannot see its own reset: run this on another node"
            )));
        }
        let keys =
            ServerKeys::load(settings).map_err(|error| DongleError::Unfit(error.to_string()))?;
        let state_dir = state_dir.unwrap_or_else(|| settings.state_dir.clone());
        Ok(Self {
            line,
            deframer: Box::default(),
            control: keys.cluster.derive(PURPOSE),
            keys,
            cluster: cluster_id(&settings.cluster),
            me,
            target,
            name,
            dead: settings.timing.dead,
            tested: TestedLines::new(&state_dir, &own),
        })
    }

    /// Waits until the server is heard, and returns its start.
    ///
    /// # Errors
    /// It is not heard, or holds groups; `name_of` returns their names.
    pub fn find(&mut self, name_of: impl Fn(GroupId) -> String) -> Result<BootId, DongleError> {
        // What has waited here may be of an earlier start.
        while self.line.read(&mut [0; 256], clock::now())? > 0 {}
        let until = clock::now() + self.dead.times(3).max(UNDERWAY);
        let mut held = Vec::new();
        while let Some(heard) = self.next(until)? {
            let Heard::Target { boot, leaves: false, holds } = heard else { continue };
            if holds.is_empty() {
                return Ok(boot);
            }
            // The line may lag behind a move that has just ended.
            held = holds.into_iter().collect();
        }
        if !held.is_empty() {
            let names: Vec<String> = held.into_iter().map(name_of).collect();
            let names: Vec<&str> = names.iter().map(String::as_str).collect();
            return Err(DongleError::Failed(format!(
                "{} holds {}: move it to another node first (`lifesign takeover` here)",
                self.name,
                list(&names)
            )));
        }
        Err(DongleError::Failed(format!(
            "{} sends no heartbeats over the dongle: start lifesign there, and see `lifesign \
             dongle info`",
            self.name
        )))
    }

    /// Has the server reset in its start `boot`, and waits for it to come back, `limit` at most.
    /// Returns the file in which it is noted that the line works.
    ///
    /// # Errors
    /// Says why the line does not count from now on.
    pub fn run(&mut self, boot: BootId, limit: Duration) -> Result<PathBuf, DongleError> {
        // An earlier test says nothing about the cable of today.
        self.tested.set(&self.name, false).map_err(DongleError::Failed)?;
        let (mut watch, is_pulled) = self.pull(boot)?;
        if !is_pulled {
            return Err(
                self.fails("the dongle's reset pin does not change its level: check its wiring")
            );
        }
        let until = watch.pulsed + limit;
        let (mut asked, mut hears) = (watch.pulsed, false);
        loop {
            let now = clock::now();
            match watch.verdict(hears, now) {
                Some(Verdict::Works) => break,
                Some(Verdict::NotReset) => {
                    return Err(self.fails(
                        "it is still running: the cable is loose, or leads to another node",
                    ));
                }
                Some(Verdict::Left) => {
                    return Err(self.fails("lifesign was stopped there meanwhile: test again"));
                }
                None if now.has_reached(until) => {
                    return Err(self.fails(
                        "it has not come back in time: start it, and test again with a longer \
                         --limit",
                    ));
                }
                None => {}
            }
            if now.since(asked) >= EVERY {
                asked = now;
                hears = false;
                self.say(&Request::Info, false)?;
            }
            match self.next(now + EVERY)? {
                Some(Heard::Target { boot, leaves, .. }) => {
                    watch.handle(boot, leaves, clock::now());
                }
                Some(Heard::Hears(is_heard)) => hears = is_heard,
                Some(Heard::Answer(_) | Heard::NotUnderstood) | None => {}
            }
        }
        self.tested.set(&self.name, true).map_err(DongleError::Failed)?;
        Ok(self.tested.path().to_owned())
    }

    /// Has the line pulled, and returns whether the dongle's own pin has followed.
    fn pull(&mut self, boot: BootId) -> Result<(Watch, bool), DongleError> {
        let bits = getrandom::u64()
            .map_err(|error| DongleError::Failed(format!("get a random number: {error}")))?;
        let id = RequestId { asker: self.me, boot: BootId::new(bits), number: 1 };
        let group = GroupId::all().next().ok_or(DongleError::TooLong)?;
        let arm = Arm { id, group, token: TEST, target: self.target, target_boot: Some(boot) };
        let begun = clock::now();
        let (mut asker, mut knows_names) = (Asker::new(arm, EVERY, begun), true);
        loop {
            let now = clock::now();
            match asker.outcome() {
                Some(Outcome::Refused(Refusal::TooSoon | Refusal::Busy | Refusal::NotArmed)) => {}
                Some(Outcome::Refused(Refusal::NotPromised)) => {
                    return Err(DongleError::Failed(
                        "this dongle cannot test its reset lines: flash the firmware of this \
                         release"
                            .to_owned(),
                    ));
                }
                Some(Outcome::Refused(refusal)) if refusal != Refusal::LineStuck => {
                    return Err(DongleError::Failed(format!("the dongle refuses: {refusal}")));
                }
                Some(outcome @ (Outcome::Done | Outcome::Refused(_))) => {
                    let silence = self.dead.times(2).max(UNDERWAY);
                    let (has_left, is_back) = (false, false);
                    let watch = Watch { boot, pulsed: now, silence, last: now, has_left, is_back };
                    return Ok((watch, outcome == Outcome::Done));
                }
                Some(Outcome::Armed { .. } | Outcome::Pulsing) | None => {}
            }
            if now.since(begun) > PATIENCE {
                return Err(DongleError::Failed(match asker.outcome() {
                    Some(Outcome::Refused(refusal)) => format!("the dongle refuses: {refusal}"),
                    _ => "the dongle does not answer".to_owned(),
                }));
            }
            match asker.poll_transmit(now) {
                Some(Step::Arm(arm)) if knows_names => {
                    self.say(&(Request::Arm(arm), self.member_name()), true)?;
                }
                Some(Step::Arm(arm)) => self.say(&Request::Arm(arm), true)?,
                Some(Step::Fire(fire)) => self.say(&Request::Fire(fire), true)?,
                None => {}
            }
            match self.next(now + EVERY)? {
                Some(Heard::Answer(answer)) => _ = asker.handle_answer(&answer, clock::now()),
                Some(Heard::NotUnderstood) => knows_names = false,
                _ => {}
            }
        }
    }

    fn member_name(&self) -> MemberName {
        MemberName::of(self.target, &self.name)
    }

    fn fails(&self, why: &str) -> DongleError {
        let name = &self.name;
        DongleError::Failed(format!(
            "{name} was not seen to be reset, so its reset line is not used for fencing: {why}"
        ))
    }

    /// Returns the next message that says something, or `None` at `until`.
    fn next(&mut self, until: Instant) -> Result<Option<Heard>, DongleError> {
        let mut byte = [0];
        // A byte at a time, so that nothing after a message is lost.
        while !clock::now().has_reached(until) && self.line.read(&mut byte, until)? > 0 {
            let Some(Ok(message)) = self.deframer.push(byte[0]) else { continue };
            let message = message.to_vec();
            if let Some(heard) = self.understand(&message) {
                return Ok(Some(heard));
            }
        }
        Ok(None)
    }

    fn understand(&mut self, message: &[u8]) -> Option<Heard> {
        if dongle::is_dongle_message(message) {
            return match dongle::decode::<Reply>(message, Some(&self.control)).ok()? {
                (Reply::Reset(answer), Signed::Yes) => Some(Heard::Answer(answer)),
                (Reply::Info(info), _) => {
                    let named = info.ports.iter().filter(|port| port.name == short(&self.name));
                    let number =
                        named.filter_map(|port| port.resets).min_by_key(|it| *it != self.target);
                    Some(Heard::Hears(info.hears.contains(number.unwrap_or(self.target))))
                }
                (Reply::NotUnderstood, _) => Some(Heard::NotUnderstood),
                _ => None,
            };
        }
        let (relayed, _tag_for_daemons) = message.split_last_chunk::<TAG_LEN>()?;
        let derived = self.keys.witnesses.iter().map(|(_, keys)| (relayed, keys));
        let (Frame { header, body, settings, .. }, keys): (Frame, _) = derived
            .chain([(message, &self.keys.cluster)])
            .find_map(|(bytes, keys)| Some((frame::read(bytes, self.cluster, keys).ok()?, keys)))?;
        self.control = keys.derive(PURPOSE);
        let holds = body.wants.iter().filter(|want| want.phase.is_held());
        let is_target =
            settings.map_or(header.sender == self.target, |it| it.name == self.member_name());
        is_target.then(|| Heard::Target {
            boot: header.boot,
            leaves: body.flags.has(Flags::FAREWELL),
            holds: holds.map(|want| want.group).collect(),
        })
    }

    fn say(&mut self, request: &impl serde::Serialize, is_signed: bool) -> Result<(), DongleError> {
        let mut buffer = [0; MAX_MESSAGE_LEN];
        let len = if is_signed {
            dongle::encode_signed(request, &self.control, &mut buffer)
        } else {
            dongle::encode(request, &mut buffer)
        };
        let message = len.and_then(|len| buffer.get(..len)).ok_or(DongleError::TooLong)?;
        let mut line = [0; line_len(MAX_MESSAGE_LEN)];
        let len = enframe(message, &mut line).ok_or(DongleError::TooLong)?;
        let limit = self.line.line_time(line.len()) + EVERY;
        Ok(self.line.write(line.get(..len).unwrap_or_default(), limit)?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(millis: u64) -> Instant {
        Instant::ZERO + Duration::from_millis(millis)
    }

    fn watch() -> Watch {
        let (boot, silence) = (BootId::new(1), Duration::from_millis(3000));
        let pulsed = at(10_000);
        Watch { boot, pulsed, silence, last: pulsed, has_left: false, is_back: false }
    }

    #[test]
    fn a_server_that_comes_back_in_another_start_was_reset() {
        let mut watch = watch();
        watch.handle(BootId::new(1), false, at(11_000));
        assert_eq!(watch.verdict(true, at(13_500)), None, "frames may have been under way");
        watch.handle(BootId::new(2), false, at(60_000));
        assert_eq!(watch.verdict(false, at(60_001)), None, "the dongle does not believe it yet");
        assert_eq!(watch.verdict(true, at(60_500)), Some(Verdict::Works));
    }

    #[test]
    fn a_server_that_goes_on_or_leaves_was_not_reset() {
        let mut goes_on = watch();
        goes_on.handle(BootId::new(2), false, at(12_000));
        goes_on.handle(BootId::new(1), false, at(13_001));
        assert_eq!(goes_on.verdict(true, at(60_000)), Some(Verdict::NotReset));
        let mut leaves = watch();
        leaves.handle(BootId::new(1), true, at(10_100));
        leaves.handle(BootId::new(2), false, at(20_000));
        assert_eq!(leaves.verdict(true, at(20_001)), Some(Verdict::Left));
        assert_eq!(watch().verdict(true, at(100_000)), None, "it does not come back");
    }
}
