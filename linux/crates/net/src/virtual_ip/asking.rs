//! Asks for virtual IPs as a client would, by ARP and neighbour solicitation.
//! [`lifesign_node::rehearsal::clients`] judges the answers. This waits, so it is not for the
//! decision thread.
//!
//! Switches may limit the rate of ARP. So each step is taken only where the one before has left a
//! doubt:
//!
//! 1. Probes for the virtual IPs, which teach no cache, and one request for the router.
//! 2. Ordinary requests for what has not answered, since some networks drop probes.
//! 3. Requests for other hosts, to find one that answers.
//! 4. Many requests for one virtual IP and that host, to measure the loss.

pub mod loopback;
mod segment;

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use lifesign_core::group::GroupId;
use lifesign_node::rehearsal::clients::{Answers, Tally};
use lifesign_node::rehearsal::schedule::Outcome;
use serde::{Deserialize, Serialize};

use self::segment::{Form, Segment, exchange};
use super::error::Error;
use super::mac::{Mac, written};
use super::netlink::Netlink;
pub use super::nftables::host_rules::{Passage, arp_passages};
use super::{ServiceAddress, same_subnet};

/// How many requests an interface gets at least in step 1, and each host in steps 2 and 3.
const FEW: usize = 4;
/// How many each gets in step 4.
const MANY: usize = 40;
/// The most other hosts that are tried on an interface.
const MOST_HOSTS: usize = 4;
/// Addresses that are kept for documents, so that only a proxy answers for them.
const UNUSED: [IpAddr; 2] = [IpAddr::V4(Ipv4Addr::new(203, 0, 113, 213)), IpAddr::V6(UNUSED_IPV6)];
const UNUSED_IPV6: Ipv6Addr = Ipv6Addr::new(0x2001, 0xdb8, 0x4c53, 0, 0, 0, 0, 0xd5);

/// What is to be asked.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Survey {
    pub targets: Vec<Target>,
    /// Hosts that should answer where they are on the link, the most reliable first.
    pub hosts: Vec<IpAddr>,
    /// The virtual IPs of all groups.
    pub virtual_ips: Vec<IpAddr>,
    /// The gateways of the groups' default routes.
    pub gateways: Vec<IpAddr>,
}

/// One virtual IP.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Target {
    pub group: GroupId,
    pub address: ServiceAddress,
    /// The index of its interface on this node.
    pub index: u32,
    /// The holder's own addresses, unless this node is the holder.
    pub holder: Option<Vec<IpAddr>>,
    /// Whether loss is to be measured even if the first requests are answered.
    pub is_suspected: bool,
}

/// The virtual IPs of one family on one interface.
struct Site<'s> {
    targets: Vec<&'s Target>,
    interface: String,
    /// The router, or the outcome where there is none to ask.
    router: Result<IpAddr, Outcome>,
    /// The hosts that are asked for comparison.
    hosts: Vec<IpAddr>,
}

impl Survey {
    /// Asks, for a few seconds at most unless `is_cancelled`.
    pub fn run(&self, is_cancelled: &dyn Fn() -> bool) -> Result<Vec<Answers>, Error> {
        let mut netlink = Netlink::open()?;
        let mut all = self.open(&mut netlink)?;
        exchange(&mut all, 1, Site::first_requests, is_cancelled);
        for (site, segment) in &mut all {
            let silent = site.elsewhere().filter(|ip| segment.tally(*ip).answered == 0);
            silent.collect::<Vec<_>>().into_iter().for_each(|ip| segment.forget(ip));
        }
        exchange(&mut all, FEW, Site::second_requests, is_cancelled);
        for (site, segment) in all.iter_mut().filter(|it| it.0.is_in_doubt(&it.1)) {
            site.hosts = self.hosts_of(site, segment, &mut netlink)?;
        }
        exchange(&mut all, FEW, Site::third_requests, is_cancelled);
        exchange(&mut all, MANY, Site::last_requests, is_cancelled);
        let answers = |target: &Target| {
            let found = all.iter().find(|(site, _)| place(site.targets[0]) == place(target));
            found.map_or_else(|| unasked(target), |(site, segment)| site.answers(target, segment))
        };
        Ok(self.targets.iter().map(answers).collect())
    }

    fn open(&self, netlink: &mut Netlink) -> Result<Vec<(Site<'_>, Segment)>, Error> {
        let (interfaces, mut own) = (netlink.adapters()?, netlink.addresses()?);
        own.retain(|it| !self.virtual_ips.contains(&it.ip));
        let macs: Vec<Mac> = interfaces.iter().filter_map(|it| it.mac).collect();
        let (mut targets, mut all): (Vec<&Target>, _) = (self.targets.iter().collect(), Vec::new());
        targets.sort_by_key(|target| place(target));
        for targets in targets.chunk_by(|one, next| place(one) == place(next)) {
            let (index, is_ipv4) = place(targets[0]);
            let interface = interfaces.iter().find(|it| it.index == index && !it.loopback);
            let Some((interface, mac)) = interface.and_then(|it| Some((it.name.clone(), it.mac?)))
            else {
                continue;
            };
            let own = own.iter().filter(|it| (it.index, it.ip.is_ipv4()) == (index, is_ipv4));
            let segment = Segment::open((index, mac), is_ipv4, own.copied().collect(), &macs)?;
            let router = self.router_of(targets, &segment, netlink);
            let site = Site { targets: targets.to_vec(), interface, router, hosts: Vec::new() };
            all.push((site, segment));
        }
        Ok(all)
    }

    fn router_of(
        &self,
        targets: &[&Target],
        segment: &Segment,
        netlink: &mut Netlink,
    ) -> Result<IpAddr, Outcome> {
        let (index, is_ipv4) = place(targets[0]);
        let mut gateways = self.gateways.iter().copied().filter(|it| it.is_ipv4() == is_ipv4);
        let has_gateway = gateways.clone().next().is_some();
        let gateway = gateways.find(|ip| targets.iter().any(|it| it.address.covers(*ip)));
        match gateway.or_else(|| netlink.router(index, is_ipv4).ok()?) {
            Some(ip) if segment.can_ask(ip) && !self.virtual_ips.contains(&ip) => Ok(ip),
            None if !has_gateway && !matches!(netlink.router(0, is_ipv4), Ok(Some(_))) => {
                let family = if is_ipv4 { "IPv4" } else { "IPv6" };
                let why = "so clients behind the router get no answer from this node";
                Err(Outcome::Absent(format!("there is no {family} default route, {why}")))
            }
            _ => Err(Outcome::Skipped),
        }
    }

    /// Returns the holders' own addresses on the link, and some other hosts there.
    fn hosts_of(
        &self,
        site: &Site<'_>,
        segment: &Segment,
        netlink: &mut Netlink,
    ) -> Result<Vec<IpAddr>, Error> {
        let holders = site.targets.iter().flat_map(|it| it.holder.iter().flatten().copied());
        let mut hosts: Vec<IpAddr> = holders.filter(|ip| segment.can_ask(*ip)).collect();
        hosts.sort_unstable();
        hosts.dedup();
        let most = hosts.len() + MOST_HOSTS;
        let neighbours = netlink.neighbours(place(site.targets[0]).0)?;
        let named = site.router.iter().chain(&self.hosts).copied();
        for ip in named.chain(neighbours.iter().map(|it| it.ip)) {
            let is_new = hosts.len() < most && !hosts.contains(&ip);
            hosts.extend(
                Some(ip)
                    .filter(|_| is_new && segment.can_ask(ip) && !self.virtual_ips.contains(&ip)),
            );
        }
        Ok(hosts)
    }
}

impl Site<'_> {
    /// Returns the virtual IPs that other nodes hold.
    fn elsewhere(&self) -> impl Iterator<Item = IpAddr> {
        self.targets.iter().filter(|it| it.holder.is_some()).map(|it| it.address.ip)
    }

    fn first_requests(&self, _: &Segment) -> Vec<(IpAddr, Form)> {
        let repeats = FEW.div_ceil(self.elsewhere().count().max(1));
        let probes = self.targets.iter().flat_map(|target| {
            let count = if target.holder.is_some() { repeats } else { 1 };
            std::iter::repeat_n((target.address.ip, Form::Probe), count)
        });
        probes.chain(ordinary(self.router.iter().copied())).collect()
    }

    fn second_requests(&self, segment: &Segment) -> Vec<(IpAddr, Form)> {
        let all = self.elsewhere().chain(self.router.iter().copied());
        let is_open = |it: Tally| it.answered < it.asked.max(1);
        let mut requests = ordinary(all.filter(|ip| is_open(segment.tally(*ip))));
        let mut held = self.targets.iter().filter(|it| it.holder.is_none());
        if held.any(|it| segment.strangers(it.address.ip).next().is_some()) {
            requests.extend(self.unused(segment).map(|ip| (ip, Form::Probe)));
        }
        requests
    }

    /// The virtual IPs are asked for again, so that all are compared over the same time.
    fn third_requests(&self, segment: &Segment) -> Vec<(IpAddr, Form)> {
        let doubtful =
            self.doubtful(segment).filter(|it| it.holder.is_some() && !self.hosts.is_empty());
        ordinary(self.hosts.iter().copied().chain(doubtful.map(|it| it.address.ip)))
    }

    /// Returns addresses for which no other machine should answer.
    fn unused(&self, segment: &Segment) -> impl Iterator<Item = IpAddr> {
        let first = &self.targets[0].address;
        let own = segment.own().find(|it| same_subnet(it.ip, first.ip, it.prefix));
        own.map(|it| it.ip).into_iter().chain([UNUSED[usize::from(first.ip.is_ipv6())]])
    }

    /// A single lost frame is no reason to measure.
    fn doubtful(&self, segment: &Segment) -> impl Iterator<Item = &Target> {
        self.targets.iter().copied().filter(|target| {
            let Tally { asked, answered } = segment.tally(target.address.ip);
            target.is_suspected || (target.holder.is_some() && (asked - answered) * 4 >= asked)
        })
    }

    fn is_in_doubt(&self, segment: &Segment) -> bool {
        let lacks_router = self.router.iter().any(|ip| segment.tally(*ip).answered == 0);
        let holds = self.targets.iter().any(|it| it.holder.is_none());
        (holds && lacks_router) || self.doubtful(segment).next().is_some()
    }

    /// Returns the virtual IP by which the loss towards the holder of `target` is measured.
    fn sample(&self, target: &Target, segment: &Segment) -> Option<IpAddr> {
        let same = self.doubtful(segment).filter(|it| it.holder == target.holder);
        let mut ips = same.filter(|it| it.holder.is_some()).map(|it| it.address.ip);
        ips.find(|ip| segment.tally(*ip).answered > 0)
    }

    /// Returns the host that answers best: among the holder's own addresses, or among the others.
    fn best(&self, target: &Target, is_holder: bool, segment: &Segment) -> Option<IpAddr> {
        let is_holders = |ip: &IpAddr| {
            target.holder.as_ref().is_some_and(|own| {
                let mut known = own.iter().chain([&target.address.ip]);
                known.any(|known| known == ip || segment.is_same_machine(*known, *ip))
            })
        };
        let hosts = self.hosts.iter().copied().filter(|ip| is_holders(ip) == is_holder);
        hosts.max_by_key(|ip| segment.tally(*ip).answered)
    }

    fn last_requests(&self, segment: &Segment) -> Vec<(IpAddr, Form)> {
        let (mut all, mut holders) = (Vec::new(), Vec::new());
        for target in self.doubtful(segment) {
            if holders.contains(&&target.holder) {
                continue;
            }
            holders.push(&target.holder);
            let sample = self.sample(target, segment);
            // Silence is measured only where it is news, or an ordinary state would cost much.
            if sample.is_some() || target.is_suspected {
                all.extend(sample.or_else(|| target.holder.as_ref().map(|_| target.address.ip)));
                all.extend([true, false].iter().filter_map(|it| self.best(target, *it, segment)));
            }
        }
        all.sort_unstable();
        all.dedup();
        ordinary(all.into_iter())
    }

    fn answers(&self, target: &Target, segment: &Segment) -> Answers {
        let ip = target.address.ip;
        let tally = |ip: Option<IpAddr>| ip.map(|ip| segment.tally(ip)).unwrap_or_default();
        // A few requests prove silence at most. Loss is that of the address that was measured.
        let same = self.targets.iter().filter(|it| it.holder == target.holder);
        let measured = same.map(|it| segment.tally(it.address.ip)).filter(|it| it.answered > 0);
        let measured =
            measured.max_by_key(|it| it.asked).filter(|_| segment.tally(ip).answered > 0);
        let is_proxy =
            |mac| self.unused(segment).any(|ip| segment.strangers(ip).any(|other| other == mac));
        let strangers = || segment.strangers(ip).filter(|_| target.holder.is_none());
        let stranger = strangers().find(|mac| !is_proxy(*mac));
        Answers {
            virtual_ip: measured.unwrap_or_else(|| segment.tally(ip)),
            holder: tally(self.best(target, true, segment)),
            others: tally(self.best(target, false, segment)),
            stranger: stranger.map(|mac| format!("{ip} is used by another host, {}", written(mac))),
            has_proxy: strangers().any(is_proxy),
            router: match &self.router {
                Ok(router) if segment.tally(*router).answered > 0 => Outcome::Holds,
                Ok(router) => Outcome::Suspect(format!(
                    "the router {router} does not answer on {}",
                    self.interface
                )),
                Err(outcome) => outcome.clone(),
            },
            ..unasked(target)
        }
    }
}

const fn place(target: &Target) -> (u32, bool) {
    (target.index, target.address.ip.is_ipv4())
}

fn ordinary(hosts: impl Iterator<Item = IpAddr>) -> Vec<(IpAddr, Form)> {
    hosts.map(|ip| (ip, Form::Ordinary)).collect()
}

fn unasked(target: &Target) -> Answers {
    Answers {
        group: target.group,
        ip: target.address.ip,
        virtual_ip: Tally::default(),
        holder: Tally::default(),
        others: Tally::default(),
        stranger: None,
        has_proxy: false,
        router: Outcome::Skipped,
    }
}
