//! Requests for addresses of one family on one interface, and the count of their answers.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::os::fd::AsFd;

use lifesign_core::time::Duration;
use lifesign_node::rehearsal::clients::Tally;
use lifesign_os::clock;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};

use crate::virtual_ip::error::Error;
use crate::virtual_ip::mac::Mac;
use crate::virtual_ip::netlink::Installed;
use crate::virtual_ip::packet::PacketSocket;
use crate::virtual_ip::{arp, is_link_local, ndp, same_subnet};

/// How long the rounds of one step take together, and how long the last answers are waited for.
const STEP: Duration = Duration::from_millis(1000);
const PATIENCE: Duration = Duration::from_millis(150);
/// After so many requests there is a pause, so that no queue fills.
const BURST: usize = 8;
const BURST_PAUSE: Duration = Duration::from_millis(10);
/// The most machines that are told apart for one address, and the most frames read at a time.
const MOST_MACHINES: usize = 8;
const MOST_FRAMES: usize = 256;

/// How an IPv4 address is asked for. IPv6 has one form: its probes make the owner announce.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Form {
    /// Without a sender's address. A host that is just booting could take that for a conflict, so
    /// other people's addresses are never asked for so.
    Probe,
    /// From the node's own address, if it has one in the subnet.
    Ordinary,
}

pub(super) struct Segment {
    socket: PacketSocket,
    mac: Mac,
    /// The node's own addresses here, and the MAC addresses of all its interfaces.
    own: Vec<Installed>,
    own_macs: Vec<Mac>,
    /// The source of solicitations.
    link_local: Ipv6Addr,
    /// For each address, its requests, and the answers of each machine.
    counts: BTreeMap<IpAddr, (u16, BTreeMap<Mac, u16>)>,
}

impl Segment {
    pub(super) fn open(
        (index, mac): (u32, Mac),
        is_ipv4: bool,
        own: Vec<Installed>,
        own_macs: &[Mac],
    ) -> Result<Self, Error> {
        let [a, b, c, d, e, f] = mac;
        let mut link_local =
            Ipv6Addr::from([0xfe, 0x80, 0, 0, 0, 0, 0, 0, a ^ 2, b, c, 0xff, 0xfe, d, e, f]);
        let mut senders = vec![Ipv4Addr::UNSPECIFIED];
        for address in &own {
            match address.ip {
                IpAddr::V4(ip) if sender(&own, address.ip) == Some(address.ip) => senders.push(ip),
                IpAddr::V6(ip) if ip.is_unicast_link_local() => link_local = ip,
                _ => {}
            }
        }
        let socket = match is_ipv4 {
            true => PacketSocket::open(index, arp::ETHERTYPE, &arp::filter(&senders, &[])),
            false => PacketSocket::open(index, ndp::ETHERTYPE, &ndp::filter(&[link_local], &[])),
        }?;
        Ok(Self {
            socket,
            mac,
            own,
            own_macs: own_macs.to_vec(),
            link_local,
            counts: BTreeMap::new(),
        })
    }

    pub(super) fn own(&self) -> impl Iterator<Item = &Installed> {
        self.own.iter()
    }

    /// Returns whether `ip` is that of another host on this link.
    pub(super) fn can_ask(&self, ip: IpAddr) -> bool {
        let is_near = ip.is_ipv6() && is_link_local(ip) && self.own().any(|it| it.ip.is_ipv6());
        (is_near || sender(&self.own, ip).is_some()) && self.own().all(|it| it.ip != ip)
    }

    /// Returns how the machine that answers best for `ip` has done so.
    pub(super) fn tally(&self, ip: IpAddr) -> Tally {
        let Some((asked, answers)) = self.counts.get(&ip) else { return Tally::default() };
        Tally { asked: *asked, answered: answers.values().max().map_or(0, |it| *it.min(asked)) }
    }

    /// Returns the other machines that have answered for `ip`.
    pub(super) fn strangers(&self, ip: IpAddr) -> impl Iterator<Item = Mac> {
        let all = self.counts.get(&ip).into_iter().flat_map(|it| it.1.keys().copied());
        all.filter(|mac| !self.own_macs.contains(mac))
    }

    pub(super) fn is_same_machine(&self, one: IpAddr, other: IpAddr) -> bool {
        self.strangers(one).any(|mac| self.strangers(other).any(|it| it == mac))
    }

    pub(super) fn forget(&mut self, ip: IpAddr) {
        self.counts.remove(&ip);
    }

    fn ask(&mut self, ip: IpAddr, form: Form) {
        self.counts.entry(ip).or_default().0 += 1;
        // What the interface does not take is lost like any other frame.
        let _sent = match (ip, sender(&self.own, ip).filter(|_| form == Form::Ordinary)) {
            (IpAddr::V4(ip), Some(IpAddr::V4(own))) => {
                self.socket.send(&arp::question(self.mac, own, None, ip))
            }
            (IpAddr::V4(ip), _) => self.socket.send(&arp::probe(self.mac, ip)),
            (IpAddr::V6(ip), _) => {
                self.socket.send(&ndp::question(self.mac, self.link_local, None, ip))
            }
        };
    }

    fn read(&mut self) {
        let mut buffer = [0; 256];
        for _ in 0..MOST_FRAMES {
            let Ok(Some(len)) = self.socket.receive(&mut buffer) else { return };
            let frame = buffer.get(..len).unwrap_or_default();
            let arp =
                arp::read(frame).filter(|it| it.is_answer).map(|it| (it.sender.into(), it.mac));
            let ndp = || ndp::read(frame).filter(|it| it.is_advertisement);
            // A hub shows the answers to other nodes too.
            if frame.first_chunk().is_some_and(|to| *to == self.mac || *to == [0xff; 6])
                && let Some((ip, mac)) = arp.or_else(|| ndp().map(|it| (it.target.into(), it.mac)))
                && let Some((_, answers)) = self.counts.get_mut(&ip)
                && (answers.len() < MOST_MACHINES || answers.contains_key(&mac))
            {
                answers.entry(mac).and_modify(|it| *it = it.saturating_add(1)).or_insert(1);
            }
        }
    }

    fn is_answered(&self) -> bool {
        self.counts.keys().map(|ip| self.tally(*ip)).all(|it| it.answered == it.asked)
    }
}

/// Returns the `own` address from which `ip` is asked for.
fn sender(own: &[Installed], ip: IpAddr) -> Option<IpAddr> {
    own.iter().find(|it| same_subnet(it.ip, ip, it.prefix)).map(|it| it.ip)
}

/// Sends what `choose` returns on each segment, in so many `rounds`, and counts the answers.
pub(super) fn exchange<T>(
    all: &mut [(T, Segment)],
    rounds: usize,
    choose: impl Fn(&T, &Segment) -> Vec<(IpAddr, Form)>,
    is_cancelled: &dyn Fn() -> bool,
) {
    let chosen = all.iter().enumerate().flat_map(|(at, (site, segment))| {
        choose(site, segment).into_iter().map(move |request| (at, request))
    });
    let requests: Vec<_> = chosen.collect();
    for round in (1..=rounds).filter(|_| !requests.is_empty()) {
        for (number, (at, (ip, form))) in (1..).zip(&requests) {
            if is_cancelled() {
                return;
            }
            all[*at].1.ask(*ip, *form);
            if number % BURST == 0 {
                listen(all, BURST_PAUSE, false);
            }
        }
        let is_last = round == rounds;
        listen(all, if is_last { PATIENCE } else { STEP.scaled(1, rounds as u64) }, is_last);
    }
}

/// Reads answers for `span`, or only until all have come if it `may_end_early`.
fn listen<T>(all: &mut [(T, Segment)], span: Duration, may_end_early: bool) {
    let until = clock::now() + span;
    loop {
        let left = until.since(clock::now()).as_millis();
        all.iter_mut().for_each(|(_, segment)| segment.read());
        if left == 0 || (may_end_early && all.iter().all(|(_, segment)| segment.is_answered())) {
            return;
        }
        let sockets = all.iter().map(|(_, it)| PollFd::new(it.socket.as_fd(), PollFlags::POLLIN));
        let timeout = PollTimeout::try_from(left).unwrap_or(PollTimeout::ZERO);
        let _woken = poll(&mut sockets.collect::<Vec<_>>(), timeout);
    }
}
