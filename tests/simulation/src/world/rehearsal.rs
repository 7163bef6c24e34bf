//! What can be wrong with a machine without any event, and the tests by which its node finds that.

use lifesign_core::group::GroupId;
use lifesign_core::node::NodeId;
use lifesign_core::time::{Duration, Instant};
use lifesign_node::config::Fingerprint;
use lifesign_node::rehearsal::clients::{Answers, Question, Tally};
use lifesign_node::rehearsal::condition::{Condition, Impact, Kind};
use lifesign_node::rehearsal::schedule::{Outcome, Test};

use super::file::server_named;
use super::server::Process;
use super::{Daemon, Micros, World};
use crate::fault::Helper;

const PERIOD: Duration = Duration::from_millis(2000);
/// How long a test may take.
pub const TEST_TIMEOUT: Micros = 1_000_000;
const REQUESTS: u16 = 40;

/// Something that is wrong with a machine. Those with a number concern that group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mishap {
    /// The service would not start.
    Program(u8),
    /// The start command succeeds, and the service ends at once.
    Abort(u8),
    /// The service starts, and refuses its clients.
    Refusal(u8),
    /// A route of the host takes the clients' packets.
    Route(u8),
    /// Its firewall drops requests for the virtual IP, by a rule that is not understood.
    Filter(u8),
    /// The switch drops its answers for all virtual IPs.
    Inspection,
    /// Another machine answers for the virtual IP.
    Stranger(u8),
    /// Its port towards the clients loses so many percent.
    Port(u16),
    /// It has lost its default route.
    NoDefaultRoute,
    /// Its router does not answer, and other hosts do.
    SilentRouter,
    /// It cannot reach the fence devices.
    Fence,
    /// Its tests take so long.
    Lag(Micros),
    /// Its tests do not end.
    Hang,
    /// Its notes are lost, and its frames are not.
    Notes,
    /// Its notes arrive in a form that nobody understands.
    Garbled,
}

/// What a test has found when it began.
#[derive(Clone, Debug)]
pub(super) struct Tested {
    id: Fingerprint,
    ends: Micros,
    result: Result<Outcome, Vec<Answers>>,
}

impl World {
    /// Lets a machine have a mishap, or not any more.
    pub fn set_mishap(&mut self, number: u8, mishap: Mishap, is_on: bool) {
        self.note(format!("{number} has {mishap:?}: {is_on}"));
        self.by_hand();
        self.mishaps.retain(|it| *it != (number, mishap));
        self.mishaps.extend(is_on.then_some((number, mishap)));
    }

    pub(super) fn has(&self, number: u8, mishap: Mishap) -> bool {
        self.mishaps.contains(&(number, mishap))
    }

    fn mishaps_of(&self, number: u8) -> impl Iterator<Item = Mishap> {
        self.mishaps.iter().filter(move |it| it.0 == number).map(|it| it.1)
    }

    fn loss(&self, number: u8) -> u16 {
        let loss = |it| if let Mishap::Port(percent) = it { percent } else { 0 };
        self.mishaps_of(number).map(loss).max().unwrap_or(0)
    }

    /// Returns whether clients would get through to a group on a machine.
    pub(super) fn is_reachable(&self, number: u8, group: u8) -> bool {
        let obstacles = [
            Mishap::Refusal(group),
            Mishap::Route(group),
            Mishap::Filter(group),
            Mishap::Inspection,
            Mishap::NoDefaultRoute,
            Mishap::Stranger(group),
        ];
        self.loss(number) < 25 && !obstacles.iter().any(|it| self.has(number, *it))
    }

    /// Tells a node its tests, unless it is one that does not rehearse.
    pub(super) fn name_tests(&mut self, place: usize, process: &mut Process, now: Instant) {
        let (number, is_earlier) =
            (self.hosts.at(place).number, self.hosts.at(place).quirks.is_earlier);
        if !is_earlier && !self.setup.without_rehearsal.contains(&number) {
            process.node.set_tests(Self::tests(process), now);
        }
    }

    fn tests(process: &Process) -> Vec<Test> {
        let of_groups = process.settings.groups().flat_map(|(id, _)| {
            [
                (Kind::Program, Impact::Start),
                (Kind::Route, Impact::Service),
                (Kind::Address, Impact::Service),
            ]
            .map(|(kind, impact)| Condition { impact, ..Condition::new(kind, Some(id)) })
        });
        let nodes = NodeId::all().zip(&process.settings.nodes);
        let others = nodes.filter(|(id, node)| *id != process.me() && !node.fence.is_empty());
        let fences = others
            .map(|(id, _)| Condition { member: Some(id), ..Condition::new(Kind::Fence, None) });
        let all = of_groups.chain(fences).chain([Condition::new(Kind::Clients, None)]);
        let timeout = Duration::from_micros(TEST_TIMEOUT);
        let test = |condition: Condition| {
            let group = condition.group.map_or(0, GroupId::number);
            let subject = u64::from(group + condition.member.map_or(0, NodeId::number));
            let id = (100 * subject + condition.kind as u64).into();
            Test { id, condition, timeout, period: PERIOD }
        };
        all.map(test).collect()
    }

    pub(super) fn begin_test(
        &self,
        number: u8,
        id: Fingerprint,
        process: &Process,
    ) -> Option<Tested> {
        let Condition { kind, group, .. } =
            Self::tests(process).into_iter().find(|it| it.id == id)?.condition;
        let unless = |mishap| match self.has(number, mishap) {
            true => Ok(Outcome::Fails(format!("{mishap:?}"))),
            false => Ok(Outcome::Holds),
        };
        let result = match kind {
            Kind::Address if self.has(number, Mishap::Filter(group?.number())) => {
                Ok(Outcome::Unverified(String::new()))
            }
            Kind::Address => Ok(Outcome::Holds),
            Kind::Program if self.has(number, Mishap::Refusal(group?.number())) => {
                Ok(Outcome::Unserved(String::new()))
            }
            Kind::Program => unless(Mishap::Program(group?.number())),
            Kind::Route => unless(Mishap::Route(group?.number())),
            Kind::Fence => unless(Mishap::Fence),
            _ => Err(process
                .node
                .questions()
                .iter()
                .map(|it| self.answers(number, it, process))
                .collect()),
        };
        let lag =
            self.mishaps_of(number).map(|it| if let Mishap::Lag(span) = it { span } else { 0 });
        Some(Tested { id, ends: self.now + lag.max().unwrap_or(0), result })
    }

    fn answers(&self, number: u8, question: &Question, process: &Process) -> Answers {
        let holder = server_named(&process.settings.name_of(question.holder)).unwrap_or(u8::MAX);
        let group = question.group.number();
        let tally = |loss: u16| Tally { asked: REQUESTS, answered: REQUESTS * (100 - loss) / 100 };
        let between = self.loss(number).max(self.loss(holder));
        let is_silent = question.holder == process.me()
            || self.has(holder, Mishap::Filter(group))
            || self.has(holder, Mishap::Inspection);
        Answers {
            group: question.group,
            ip: [10, 0, 0, group].into(),
            virtual_ip: tally(if is_silent { 100 } else { between }),
            holder: tally(between),
            others: tally(self.loss(number)),
            stranger: self.has(holder, Mishap::Stranger(group)).then(|| "a stranger".to_owned()),
            has_proxy: false,
            router: match self.loss(number) {
                _ if self.has(number, Mishap::NoDefaultRoute) => Outcome::Absent(String::new()),
                _ if self.has(number, Mishap::SilentRouter) => Outcome::Suspect(String::new()),
                100 => Outcome::Suspect(String::new()),
                _ => Outcome::Holds,
            },
        }
    }

    /// Gives a node the results that are due. They wait for its next turn.
    pub(super) fn end_tests(
        &self,
        number: u8,
        running: &mut Vec<Tested>,
        node: &mut Daemon,
        now: Instant,
    ) {
        let is_run = self.hosts.get(number).is_some_and(|host| {
            host.executor.is_some() && host.stalled[Helper::Executor as usize] <= self.now
        });
        let has_ended =
            |it: &mut Tested| it.ends <= self.now && is_run && !self.has(number, Mishap::Hang);
        for Tested { id, result, .. } in running.extract_if(.., has_ended) {
            match result {
                Ok(outcome) => node.handle_tested(id, Some(outcome), now),
                Err(answers) => node.handle_answers(id, &answers, now),
            }
        }
    }
}
