//! Machines beyond the cluster, asked whether they are there: echo requests of ICMP, RFC 792 and
//! RFC 4443.
//!
//! Each is asked over a socket that is connected to it, so nobody else can wake the daemon. An
//! answer counts if it repeats what this start has drawn at random.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::num::NonZeroU32;
use std::os::fd::{AsFd, BorrowedFd};

use lifesign_core::time::{Duration, Instant};
use lifesign_net::echo::{self, Answer};
use nix::errno::Errno;
use nix::sys::epoll::{Epoll, EpollCreateFlags, EpollEvent, EpollFlags};
use socket2::{Domain, Socket, Type};

/// The machines that are asked.
#[derive(Debug)]
pub(crate) struct Pinger {
    targets: Vec<Target>,
    every: Duration,
    next: Instant,
    secret: [u8; SECRET_LEN],
    /// What all sockets wait in.
    epoll: Epoll,
}

/// Whom to ask, and by which way.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Probe {
    pub(super) target: IpAddr,
    /// The index of the interface that request and answer must take; `None` for any.
    pub(super) interface: Option<NonZeroU32>,
}

/// One machine that is asked.
#[derive(Debug)]
pub(super) struct Target {
    pub(super) probe: Probe,
    /// When it last answered.
    pub(super) answered: Option<Instant>,
    /// Why it cannot be asked, if it cannot.
    pub(super) failure: Option<Errno>,
    /// With its source address.
    socket: Option<(Socket, IpAddr)>,
    sequence: u16,
    /// Whether the last request is without an answer.
    is_waiting: bool,
}

const SECRET_LEN: usize = 16;
const REQUEST_LEN: usize = echo::HEADER_LEN + SECRET_LEN;
/// An answer counts if it is to one of this many requests.
const RECENT: u16 = 4;
/// The longest answer that is looked at.
const LONGEST: usize = echo::LONGEST_IPV4_HEADER + REQUEST_LEN;

impl Pinger {
    /// Makes a pinger that asks by each of `probes` `every` so often.
    pub(super) fn new(probes: &[Probe], every: Duration, now: Instant) -> io::Result<Self> {
        let mut secret = [0; SECRET_LEN];
        getrandom::fill(&mut secret).map_err(|error| io::Error::other(error.to_string()))?;
        let targets = probes.iter().copied().map(Target::new).collect();
        let epoll = Epoll::new(EpollCreateFlags::EPOLL_CLOEXEC)?;
        Ok(Self { targets, every, next: now, secret, epoll })
    }

    /// Asks by each of `probes` `every` so often from now on. Who was asked before stays known.
    pub(super) fn take_up(&mut self, probes: &[Probe], every: Duration) {
        let mut known = std::mem::take(&mut self.targets);
        let target = |probe: &Probe| {
            let at = known.iter().position(|target| target.probe == *probe);
            at.map_or_else(|| Target::new(*probe), |at| known.swap_remove(at))
        };
        self.targets = probes.iter().map(target).collect();
        self.every = every;
    }

    /// Asks everybody if it is time.
    pub(crate) fn handle_timeout(&mut self, now: Instant) {
        if self.targets.is_empty() || !now.has_reached(self.next) {
            return;
        }
        self.next = now + self.every;
        for target in &mut self.targets {
            target.failure = target.ask(&self.secret, &self.epoll).err().map(|error| errno(&error));
        }
    }

    /// Reads the answers that have come.
    pub(crate) fn handle_readable(&mut self, now: Instant) {
        for target in &mut self.targets {
            if target.has_answered(&self.secret) {
                target.answered = Some(now);
                target.is_waiting = false;
            }
        }
    }

    /// Returns when the machines are asked next, if there are any.
    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        (!self.targets.is_empty()).then_some(self.next)
    }

    /// Returns whether a probe was answered within the last three rounds.
    pub(super) fn is_answered(&self, probe: Probe, now: Instant) -> bool {
        let own = self.targets.iter().filter(|target| target.probe == probe);
        own.filter_map(|target| target.answered).any(|at| now.since(at) < self.patience())
    }

    /// Returns after how long a machine that was there counts as gone.
    pub(super) fn patience(&self) -> Duration {
        self.every.times(3)
    }

    /// Returns who is asked.
    pub(super) fn targets(&self) -> &[Target] {
        &self.targets
    }
}

impl AsFd for Pinger {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.epoll.0.as_fd()
    }
}

impl Probe {
    /// Returns the address from which the kernel would send the request.
    ///
    /// # Errors
    /// There is no route, or no such interface.
    pub(super) fn source(self) -> io::Result<IpAddr> {
        let domain = Domain::for_address(SocketAddr::new(self.target, 0));
        let socket = self.connect(Socket::new(domain, Type::DGRAM, None)?)?;
        let source = socket.local_addr()?.as_socket().map(|source| source.ip());
        source.ok_or_else(|| Errno::EADDRNOTAVAIL.into())
    }

    fn connect(self, socket: Socket) -> io::Result<Socket> {
        if self.interface.is_some() {
            // On Linux this is one option for both families.
            socket.bind_device_by_index_v4(self.interface)?;
        }
        socket.connect(&SocketAddr::new(self.target, 0).into())?;
        Ok(socket)
    }
}

impl Target {
    const fn new(probe: Probe) -> Self {
        Self { probe, answered: None, failure: None, socket: None, sequence: 0, is_waiting: true }
    }

    fn ask(&mut self, secret: &[u8; SECRET_LEN], epoll: &Epoll) -> io::Result<()> {
        if std::mem::replace(&mut self.is_waiting, true) {
            self.follow_source(epoll)?;
        }
        let Some((socket, _)) = &self.socket else { return Ok(()) };
        self.sequence = self.sequence.wrapping_add(1);
        socket.send(&request(self.probe.target, self.sequence, secret)).map(|_| ())
    }

    /// Opens a socket, unless there is one with the right source address. None is closed without
    /// need: on older kernels, closing one of `ICMPv6` waits for the RTNL lock.
    fn follow_source(&mut self, epoll: &Epoll) -> io::Result<()> {
        let source = self.probe.source()?;
        if self.socket.as_ref().is_none_or(|(_, known)| *known != source) {
            let socket = self.probe.connect(echo::open(self.probe.target)?)?;
            epoll.add(socket.as_fd(), EpollEvent::new(EpollFlags::EPOLLIN, 0))?;
            self.socket = Some((socket, source));
        }
        Ok(())
    }

    fn has_answered(&self, secret: &[u8; SECRET_LEN]) -> bool {
        let Some((socket, _)) = &self.socket else { return false };
        let mut buffer = [0; LONGEST];
        let mut has_answered = false;
        // What is wrong with the socket is found when it is asked over next.
        while let Ok(len) = io::Read::read(&mut &*socket, &mut buffer) {
            let answer = sequence_of(self.probe.target, &buffer[..len], secret);
            has_answered |=
                answer.is_some_and(|answer| self.sequence.wrapping_sub(answer) < RECENT);
        }
        has_answered
    }
}

fn errno(error: &io::Error) -> Errno {
    error.raw_os_error().map_or(Errno::UnknownErrno, Errno::from_raw)
}

/// Returns an echo request. Its identity is the beginning of the secret.
fn request(ip: IpAddr, number: u16, secret: &[u8; SECRET_LEN]) -> [u8; REQUEST_LEN] {
    let mut packet = [0; REQUEST_LEN];
    packet[echo::HEADER_LEN..].copy_from_slice(secret);
    echo::write_header(&mut packet, ip, identity(secret), number);
    packet
}

/// Returns the number of the request that `bytes` answer, if they do.
fn sequence_of(ip: IpAddr, bytes: &[u8], secret: &[u8; SECRET_LEN]) -> Option<u16> {
    let Answer { identity: found, number, rest } = Answer::read(ip, bytes)?;
    (found == identity(secret) && rest == secret).then_some(number)
}

const fn identity(secret: &[u8; SECRET_LEN]) -> u16 {
    u16::from_be_bytes([secret[0], secret[1]])
}

#[cfg(test)]
mod tests {
    use lifesign_net::namespace::elsewhere::Elsewhere;
    use lifesign_net::namespace::{self, Users, cable};
    use lifesign_os::clock;

    use super::*;

    const SECRET: [u8; SECRET_LEN] = *b"0123456789abcdef";
    const V4: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(10, 77, 0, 254));
    const V6: IpAddr = IpAddr::V6(std::net::Ipv6Addr::LOCALHOST);

    #[test]
    fn only_an_answer_with_the_secret_counts() {
        let answer = |ip: IpAddr| {
            let mut packet = request(ip, 7, &SECRET).to_vec();
            packet[0] = if ip.is_ipv4() { 0 } else { 129 };
            if ip.is_ipv4() {
                let mut whole = vec![0x46; 24];
                whole.append(&mut packet);
                packet = whole;
            }
            packet
        };
        for ip in [V4, V6] {
            let good = answer(ip);
            assert_eq!(sequence_of(ip, &good, &SECRET), Some(7));
            assert_eq!(sequence_of(ip, &good, &[0; SECRET_LEN]), None);
            assert_eq!(sequence_of(ip, &request(ip, 7, &SECRET), &SECRET), None, "a request");
            for len in 0..good.len() {
                assert_eq!(sequence_of(ip, &good[..len], &SECRET), None, "{len} bytes");
            }
            let mut longer = good;
            longer.push(0);
            assert_eq!(sequence_of(ip, &longer, &SECRET), None);
        }
    }

    #[test]
    fn machines_of_both_families_answer_and_nobody_else_does() {
        let name =
            "reachability::ping::tests::machines_of_both_families_answer_and_nobody_else_does";
        if namespace::enter(name, Users::New).unwrap().is_none() {
            return;
        }
        let every = Duration::from_millis(20);
        let probe = |target, index| Probe { target, interface: NonZeroU32::new(index) };
        let v4 = IpAddr::V4(std::net::Ipv4Addr::LOCALHOST);
        let other = cable::lay_silent("near", "far", &[([10, 77, 0, 1].into(), 24)]).unwrap();
        let elsewhere = Elsewhere::open().unwrap();
        let router = IpAddr::from([10, 78, 0, 254]);
        let (near, far) = ([([10, 78, 0, 1].into(), 24)], [(router, 24)]);
        let right = cable::lay_to(&elsewhere, ("cable", &near), ("router", &far)).unwrap();
        let (there, astray) =
            ([probe(v4, 0), probe(V6, 0), probe(router, right)], probe(router, other));
        let away = probe("192.0.2.1".parse().unwrap(), 0);
        let probes = [there[0], there[1], away, there[2], astray];
        let mut pinger = Pinger::new(&probes, every, clock::now()).unwrap();
        let (begun, mut now) = (clock::now(), clock::now());
        while !there.iter().all(|probe| pinger.is_answered(*probe, now)) {
            assert!(now.since(begun) < Duration::from_millis(30_000), "{pinger:?}");
            pinger.handle_timeout(clock::now());
            std::thread::sleep(core::time::Duration::from_millis(10));
            now = clock::now();
            pinger.handle_readable(now);
        }
        assert!(!pinger.is_answered(away, now) && !pinger.is_answered(astray, now));
        assert!(!pinger.is_answered(there[0], now + pinger.patience()));
        assert_eq!(pinger.targets()[2].failure, Some(Errno::ENETUNREACH));
    }

    #[test]
    fn nobody_is_asked_where_nobody_is_named() {
        let mut pinger = Pinger::new(&[], Duration::from_millis(100), Instant::ZERO).unwrap();
        pinger.handle_timeout(Instant::ZERO);
        assert_eq!(pinger.poll_timeout(), None);
        assert!(!pinger.is_answered(Probe { target: V4, interface: None }, Instant::ZERO));
    }
}
