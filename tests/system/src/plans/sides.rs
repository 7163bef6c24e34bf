//! The audit from every side: who answers as a virtual IP to the client on the LAN, and to the
//! programs, the container and the tunnel of each server.
//!
//! Each server and each container has a UDP echo that answers with the server's name. The audit
//! serves these itself while it waits for answers.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddrV4, UdpSocket};

use lifesign::lab::machine::Machine;
use lifesign_test_runner::TWO_HOLDERS;
use socket2::{Domain, Socket, Type};

use super::gateway::{CONTAINER, Gateway, HOST_PORT, PUBLISHED_PORT};
use super::scenery::{GROUPS, address_of};
use super::stage::{Outcome, Stage};
use super::view::State;
use crate::trial::{Trial, pause};

/// The gateways of all servers, and their echoes.
#[derive(Debug)]
pub(super) struct Sides {
    gateways: BTreeMap<&'static str, Gateway>,
    echoes: Vec<(&'static str, UdpSocket)>,
}

/// From where a question is asked; the name is a server's.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Side {
    Client,
    Program(&'static str),
    Container(&'static str),
    Tunnel(&'static str),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Question {
    side: Side,
    group: usize,
    port: u16,
}

/// Which server has answered each question that was answered.
type Answers = BTreeMap<Question, &'static str>;

/// How often a question is sent for a glance, and if it has to be answered.
const GLANCE: usize = 1;
const INSIST: usize = 100;
/// How long an answer is waited for before the question is sent again, in milliseconds.
const RESEND_MS: usize = 10;
/// Two servers that both answer in so many passes in a row are not explained by a move.
const PASSES: usize = 3;

impl Side {
    /// Returns the server through which it reaches the network.
    const fn server(self) -> Option<&'static str> {
        match self {
            Self::Client => None,
            Self::Program(name) | Self::Container(name) | Self::Tunnel(name) => Some(name),
        }
    }

    fn ports(self) -> &'static [u16] {
        match self {
            Self::Client | Self::Tunnel(_) => &[HOST_PORT, PUBLISHED_PORT],
            // These would need hairpin NAT to reach the container.
            Self::Program(_) | Self::Container(_) => &[HOST_PORT],
        }
    }
}

impl Sides {
    /// Makes a gateway of each server.
    pub(super) fn build(trial: &mut Trial, servers: &[&'static str]) -> Self {
        let mut sides = Self { gateways: BTreeMap::new(), echoes: Vec::new() };
        for name in servers {
            let gateway = Gateway::build(trial, name);
            let server = trial.cluster_mut().lab_mut().machine(name);
            let own = (0..GROUPS.len()).map(|group| open(server, address_of(group), HOST_PORT));
            let published = open(&gateway.container, CONTAINER, PUBLISHED_PORT);
            sides.echoes.extend(own.chain([published]).map(|socket| (*name, socket)));
            sides.gateways.insert(name, gateway);
        }
        sides
    }
}

impl Stage {
    /// Fails if two servers answer as one address, from whatever sides.
    pub(super) fn demand_one_from_all_sides(&mut self) -> Outcome {
        let answers = self.ask(&self.questions(), GLANCE);
        let Some(mut both) = disagreement(&answers) else { return Ok(()) };
        for _ in 1..PASSES {
            let again = self.ask(&both.map(|(question, _)| question), INSIST / 10);
            let Some(still) = disagreement(&again) else { return Ok(()) };
            both = still;
        }
        Err(format!("{TWO_HOLDERS} for {}: {both:?}", GROUPS[both[0].0.group]))
    }

    /// Says which sides do not reach the holder of a group although they could, or reach another
    /// server.
    pub(super) fn audit_sides(
        &mut self,
        holders: &BTreeMap<&str, Option<&'static str>>,
    ) -> Vec<String> {
        for name in self.shape.nodes() {
            // A server that was cut off has missed announcements.
            self.trial.run_on(name, "ip neigh flush to 10.77.0.96/27");
        }
        let expected = |question: &Question| {
            let holder = holders.get(GROUPS[question.group]).copied().flatten()?;
            let through = question.side.server();
            through.is_none_or(|server| self.view().hear(server, holder)).then_some(holder)
        };
        let all: Vec<_> = self.questions().iter().map(|it| (*it, expected(it))).collect();
        let asked = |is_answered: bool| -> Vec<Question> {
            all.iter().filter(|(_, by)| by.is_some() == is_answered).map(|(it, _)| *it).collect()
        };
        let mut answers = self.ask(&asked(true), INSIST);
        answers.append(&mut self.ask(&asked(false), GLANCE));
        let complaint = |(question, expected): &(Question, Option<&str>)| {
            let (found, Question { side, group, port }) =
                (answers.get(question).copied(), question);
            let group = GROUPS[*group];
            (found != *expected).then(|| {
                format!("{group}: at port {port}, {side:?} reaches {found:?} and not {expected:?}")
            })
        };
        all.iter().filter_map(complaint).collect()
    }

    /// Returns a question for each group and port from each side that has power.
    fn questions(&self) -> Vec<Question> {
        let servers = self.shape.nodes().iter().filter(|name| self.state(name) != State::Dead);
        let sides =
            servers.flat_map(|it| [Side::Program(it), Side::Container(it), Side::Tunnel(it)]);
        let mut questions = Vec::new();
        for side in sides.chain([Side::Client]) {
            for group in 0..GROUPS.len() {
                questions.extend(side.ports().iter().map(|&port| Question { side, group, port }));
            }
        }
        questions
    }

    /// Sends each question until it is answered, so many times at most.
    fn ask(&mut self, questions: &[Question], times: usize) -> Answers {
        // New sockets, so that neither late answers nor tracked connections count.
        let mut waiting: Vec<(Question, UdpSocket)> = Vec::new();
        for same in questions.chunk_by(|one, other| one.side == other.side) {
            let open_all =
                || same.iter().map(|it| Ok((*it, bind(Ipv4Addr::UNSPECIFIED, 0)?))).collect();
            let sockets: Vec<_> = self.origin(same[0].side).within(open_all).expect("sockets");
            waiting.extend(sockets);
        }
        let mut answers = Answers::new();
        for step in 0..times * RESEND_MS {
            if waiting.is_empty() {
                break;
            }
            for (question, socket) in waiting.iter().filter(|_| step % RESEND_MS == 0) {
                // A question that cannot be sent stays without an answer.
                drop(socket.send_to(b"?", (address_of(question.group), question.port)));
            }
            pause(1);
            self.echo();
            waiting.retain(|(question, socket)| {
                let server = self.read_answer(socket);
                answers.extend(server.map(|server| (*question, server)));
                server.is_none()
            });
        }
        answers
    }

    /// Answers the questions that have reached servers and containers with power.
    fn echo(&self) {
        for (name, socket) in &self.sides.echoes {
            while let Ok((_, from)) = socket.recv_from(&mut [0; 1]) {
                if self.state(name) != State::Dead {
                    // The kernel refuses this if the address has gone meanwhile.
                    drop(socket.send_to(name.as_bytes(), from));
                }
            }
        }
    }

    fn read_answer(&self, socket: &UdpSocket) -> Option<&'static str> {
        let mut buffer = [0; 16];
        let len = socket.recv(&mut buffer).ok()?;
        self.shape.nodes().iter().copied().find(|name| name.as_bytes() == &buffer[..len])
    }

    fn origin(&mut self, side: Side) -> &Machine {
        match side {
            Side::Client => self.trial.cluster_mut().lab_mut().machine("client"),
            Side::Program(name) => self.trial.cluster_mut().lab_mut().machine(name),
            Side::Container(name) => &self.sides.gateways[name].container,
            Side::Tunnel(name) => &self.sides.gateways[name].remote,
        }
    }
}

/// Returns two answers that different servers have given as the same address.
fn disagreement(answers: &Answers) -> Option<[(Question, &'static str); 2]> {
    let all = || answers.iter().map(|(question, server)| (*question, *server));
    all().find_map(|one| {
        let other = all().find(|other| other.0.group == one.0.group && other.1 != one.1)?;
        Some([one, other])
    })
}

fn open(machine: &Machine, ip: Ipv4Addr, port: u16) -> UdpSocket {
    machine.within(|| bind(ip, port)).expect("a socket")
}

/// Returns a socket that never blocks, at an address that may come later.
fn bind(ip: Ipv4Addr, port: u16) -> std::io::Result<UdpSocket> {
    let socket = Socket::new(Domain::IPV4, Type::DGRAM.nonblocking(), None)?;
    socket.set_freebind_v4(true)?;
    socket.bind(&SocketAddrV4::new(ip, port).into())?;
    Ok(socket.into())
}
