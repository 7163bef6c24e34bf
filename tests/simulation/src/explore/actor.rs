//! One host as the exploration sees it: the real node or witness, and what its kernel has up.

use lifesign_core::engine::Engine;
use lifesign_core::frame::MAX_FRAME_LEN;
use lifesign_core::group::{GroupId, Role, Token};
use lifesign_core::node::NodeId;
use lifesign_core::promise::Promise;
use lifesign_core::reset::{self, Arm, Resetter, Step};
use lifesign_core::time::{Duration, Instant};
use lifesign_core::witness::Witness;
use lifesign_node::effect::{Effect, Lease, LeaseStep, Save};
use lifesign_node::engine::Unrecorded;
use lifesign_node::first_sweep::Swept;
use lifesign_node::input::{Input as NodeInput, Leased};
use lifesign_node::{Node, Start, Wake};

use super::setup::{Flaw, HOSTS, LAST_KEYS, LINK, Order, PROMISE, PULSE, Setup, boot, keyring};

/// A server of the clusters explored.
pub type Server = Node<Unrecorded>;
/// A witness of the clusters explored.
pub type Arbiter = Witness<HOSTS, 2, 1, 1>;

/// The only group.
pub const GROUP: GroupId = match GroupId::new(0) {
    Some(group) => group,
    None => panic!("there is a first group"),
};
const FRAME_LEN: usize = 256;
/// The end of what no kernel ends.
const NEVER: Instant = Instant::from_micros(1 << 50);

/// What runs on a host.
#[derive(Clone, Debug, Hash)]
pub enum Brain {
    /// A server's process.
    Server(Box<Server>),
    /// A witness's.
    Witness(Box<Arbiter>),
    /// Nothing: its reset line has been active.
    Nothing,
}

/// Something on its way from one host to another.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Message {
    /// Who sent it.
    pub from: u8,
    /// To whom.
    pub to: u8,
    /// What it says.
    pub parcel: Parcel,
}

/// What a message says.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Parcel {
    /// A frame, as it is on the wire.
    Frame(Vec<u8>),
    /// A step towards a reset.
    Step(Step),
    /// What the dongle says to it.
    Answer(reset::Answer),
}

/// What happens to a host.
#[derive(Clone, Copy, Debug)]
pub enum Input<'m> {
    /// It is time.
    Wake,
    /// A message comes.
    Hear(&'m Message),
    /// The operator wants something.
    Order(Order),
    /// Its process is killed and starts anew.
    Restart,
    /// Its reset line becomes active.
    Reset,
}

/// What a host has up: its kernel answers for the group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Answering {
    /// Under which token.
    pub token: Token,
    /// Until when by its own clock, if nothing moves the end.
    pub until: Instant,
}

/// One host.
#[derive(Clone, Debug, Hash)]
pub struct Actor {
    /// Which.
    pub host: usize,
    /// Its process.
    pub brain: Brain,
    /// How often its process was started.
    pub starts: u8,
    /// What answers.
    pub answering: Option<Answering>,
    /// Tokens up to this one are saved as used.
    saved: Token,
    /// What earlier starts have promised and this one does not remember.
    pub forgotten: Vec<(NodeId, Token, Instant)>,
    /// How many steps of a key rotation it has made.
    pub keys: u8,
    /// Until when a server sleeps. One that has left is not woken.
    sleep: Option<Instant>,
    resetter: Option<Resetter>,
    /// How many numbers the dongle has drawn.
    draws: u64,
}

/// What a host did with an input, besides changing.
#[derive(Debug, Default)]
pub struct Deeds {
    /// What it sends.
    pub sent: Vec<Message>,
    /// The token under which it began to hold the group.
    pub begun: Option<Token>,
}

impl Actor {
    /// Makes the host; no process runs there yet.
    #[must_use]
    pub const fn new(host: usize) -> Self {
        Self {
            host,
            brain: Brain::Nothing,
            starts: 0,
            answering: None,
            saved: Token(0),
            forgotten: Vec::new(),
            keys: 0,
            sleep: None,
            resetter: None,
            draws: 0,
        }
    }

    fn start(&mut self, setup: &Setup, now: Instant) {
        let boot = boot(self.host, self.starts);
        let keys = keyring(self.keys);
        let is_hasty = setup.flaw == Some(Flaw::NoBootWait) && self.starts > 1;
        let begun = if is_hasty { now - PROMISE } else { now };
        self.sleep = Some(now);
        self.brain = if self.host < usize::from(setup.servers) {
            let engine = Engine::new(setup.config(self.host), keys, boot, self.saved, begun);
            let mut start = Start::new(Swept::default());
            start.tested_lines = setup.quorum().nodes();
            Brain::Server(Box::new(Node::new(Unrecorded::new(engine), setup.node_config(), start)))
        } else {
            let witness = Arbiter::new(&setup.witness(), keys, boot, self.saved, begun);
            let lines = setup.has_reset_lines;
            self.resetter = lines.then(|| Resetter::new(PULSE, PULSE, now));
            Brain::Witness(Box::new(witness))
        };
    }

    /// Lets the host take in `input` at the true time `at`.
    pub fn take(&mut self, setup: &Setup, input: &Input<'_>, at: u16) -> Deeds {
        let now = setup.local(self.host, at);
        match input {
            Input::Restart => {
                self.end(now);
                self.starts += 1;
                self.start(setup, now);
            }
            Input::Reset => {
                self.end(now);
                self.brain = Brain::Nothing;
            }
            Input::Order(Order::Rekey) => {
                let skips = setup.flaw == Some(Flaw::KeysAtOnce);
                self.keys = if skips { LAST_KEYS } else { self.keys + 1 };
            }
            Input::Wake | Input::Hear(_) | Input::Order(_) => {}
        }
        self.forgotten.retain(|(_, _, until)| !now.has_reached(*until));
        let mut deeds = Deeds::default();
        match std::mem::replace(&mut self.brain, Brain::Nothing) {
            Brain::Server(mut node) => {
                if self.sleep.is_some() {
                    self.sleep = self.run_server(&mut node, setup, input, now, &mut deeds);
                }
                self.brain = Brain::Server(node);
            }
            Brain::Witness(mut witness) => {
                self.run_witness(&mut witness, setup, input, now, &mut deeds);
                self.brain = Brain::Witness(witness);
            }
            Brain::Nothing => {}
        }
        deeds
    }

    /// Ends its process. What it has promised holds on, and nobody there knows of it.
    fn end(&mut self, now: Instant) {
        if let Some(Promise { to, until, .. }) = self.promise(now) {
            self.forgotten.push((to.node, to.token, until));
        }
        self.answering = None;
    }

    /// Carries out one turn of a node in no time, and returns until when it sleeps.
    fn run_server(
        &mut self,
        node: &mut Server,
        setup: &Setup,
        input: &Input<'_>,
        now: Instant,
        deeds: &mut Deeds,
    ) -> Option<Instant> {
        let mut buffer = [0; MAX_FRAME_LEN];
        node.wake(if matches!(input, Input::Order(_)) { Wake::Host } else { Wake::Links }, now);
        loop {
            match (node.poll(now, &mut buffer), input) {
                (Effect::Sleep(until), _) => return Some(until),
                (Effect::Exit(_), _) => return None,
                (Effect::ReadLinks, Input::Hear(message)) => match &message.parcel {
                    Parcel::Frame(bytes) => _ = node.handle_frame(LINK, bytes, now),
                    Parcel::Answer(answer) => node.handle(NodeInput::Reset(*answer), now),
                    Parcel::Step(_) => {}
                },
                (Effect::TendHost, Input::Order(order)) => match order {
                    Order::Standby => _ = node.order_standby(None, now),
                    Order::Takeover => _ = node.order_takeover(None, now),
                    Order::Leave => node.handle(NodeInput::Leave, now),
                    Order::Rekey => node.engine_mut().get_mut().set_keyring(keyring(self.keys)),
                },
                (Effect::Send { len, .. }, _) => {
                    for to in (0..HOSTS).filter(|to| *to != self.host) {
                        deeds.send(self.host, to, Parcel::Frame(buffer[..len].to_vec()));
                    }
                }
                (Effect::Reset(_, step, _), _) => {
                    deeds.send(self.host, setup.servers.into(), Parcel::Step(step));
                }
                (Effect::Lease(lease), _) => {
                    self.lease(lease, node.engine(), setup, deeds);
                    node.handle(NodeInput::Leased(lease, Leased::Held), now);
                }
                (Effect::Silence(_), _) => self.release(setup, now),
                (Effect::Release(group), _) => {
                    self.release(setup, now);
                    node.handle(NodeInput::Released(group, true), now);
                }
                (Effect::Save(save @ Save::Tokens(token)), _) => {
                    self.saved = token;
                    node.handle(NodeInput::Saved(save, Ok(())), now);
                }
                _ => {}
            }
        }
    }

    fn lease(&mut self, lease: Lease, engine: &Engine, setup: &Setup, deeds: &mut Deeds) {
        let token = engine.group(GROUP).and_then(|state| state.role().token()).unwrap_or_default();
        let until = if setup.has_kernel_lease { lease.until } else { NEVER };
        self.answering = Some(Answering { token, until });
        if lease.step == LeaseStep::Take {
            deeds.begun = Some(token);
        }
    }

    fn release(&mut self, setup: &Setup, now: Instant) {
        let until = now + Duration::from_micros(setup.rates[self.host]);
        let late = self.answering.filter(|_| setup.flaw == Some(Flaw::StopsLate));
        self.answering = late.map(|answering| Answering { until, ..answering });
    }

    fn run_witness(
        &mut self,
        witness: &mut Arbiter,
        setup: &Setup,
        input: &Input<'_>,
        now: Instant,
        deeds: &mut Deeds,
    ) {
        match input {
            Input::Hear(Message { parcel: Parcel::Frame(bytes), .. }) => {
                let _rejected = witness.handle_frame(LINK, bytes, now);
            }
            Input::Hear(Message { parcel: Parcel::Step(step), from, .. }) => {
                witness.handle_timeout(now);
                if let Some(answer) = self.judge(witness, step, now) {
                    deeds.send(self.host, (*from).into(), Parcel::Answer(answer));
                }
            }
            Input::Order(Order::Rekey) => witness.set_keyring(keyring(self.keys)),
            Input::Hear(_) | Input::Order(_) | Input::Wake | Input::Restart | Input::Reset => {}
        }
        witness.handle_timeout(now);
        let ended = self.resetter.as_mut().and_then(|resetter| resetter.handle_timeout(true, now));
        if let Some(answer) = ended {
            let to = setup.host(answer.id.asker);
            deeds.send(self.host, to, Parcel::Answer(answer));
        }
        if let Some(token) = witness.poll_reserve() {
            self.saved = token;
            witness.handle_reserved(token, now);
        }
        let mut buffer = [0; FRAME_LEN];
        while let Some(answer) = witness.poll_transmit(now, &mut buffer) {
            let frame = Parcel::Frame(buffer[..answer.len].to_vec());
            deeds.send(self.host, setup.host(answer.to), frame);
        }
    }

    fn judge(&mut self, witness: &Arbiter, step: &Step, now: Instant) -> Option<reset::Answer> {
        let resetter = self.resetter.as_mut()?;
        let allows = |arm: &Arm| witness.allows(arm);
        Some(match step {
            Step::Arm(arm) => {
                self.draws += 1;
                resetter.handle_arm(arm, allows, self.draws, now)
            }
            Step::Fire(fire) => resetter.handle_fire(fire, allows, now),
        })
    }

    /// Returns when it next has something to do by itself.
    #[must_use]
    pub fn wake(&self) -> Option<Instant> {
        match &self.brain {
            Brain::Server(_) => self.sleep,
            Brain::Witness(witness) => {
                let pulse = self.resetter.as_ref().and_then(Resetter::poll_timeout);
                Some(pulse.into_iter().fold(witness.poll_timeout(), Instant::min))
            }
            Brain::Nothing => None,
        }
    }

    /// Returns what it has promised, as a voter, and remembers.
    #[must_use]
    pub fn promise(&self, now: Instant) -> Option<Promise> {
        match &self.brain {
            Brain::Server(node) => node.engine().member().voter.promise(GROUP, now),
            Brain::Witness(witness) => witness.member().voter.promise(GROUP, now),
            Brain::Nothing => None,
        }
    }

    /// Returns whose reset line it holds active.
    #[must_use]
    pub fn line(&self) -> Option<NodeId> {
        self.resetter.as_ref().and_then(Resetter::line)
    }

    /// Returns the part it plays for the group.
    #[must_use]
    pub fn role(&self) -> Option<Role> {
        match &self.brain {
            Brain::Server(node) => node.engine().group(GROUP).map(|state| state.role()),
            Brain::Witness(_) | Brain::Nothing => None,
        }
    }
}

impl Deeds {
    fn send(&mut self, from: usize, to: usize, parcel: Parcel) {
        let number = |host: usize| u8::try_from(host).unwrap_or(u8::MAX);
        self.sent.push(Message { from: number(from), to: number(to), parcel });
    }
}
