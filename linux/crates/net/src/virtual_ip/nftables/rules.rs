//! The lease's tables: their chains and rules.
//!
//! An address is *closed* while it is in a set `own` and not in `live`. Elements of both time out.
//! Those of `own` outlast the address's own lifetime, so the address is silent until the kernel has
//! deleted it. A ruleset that somebody has saved silences nothing for longer than that when it is
//! restored, with or without lifesign.
//!
//! | table | chain | drops |
//! |-------|-------|-------|
//! | inet | prerouting | packets *to* a closed address that is installed here, before NAT |
//! | inet | input | packets to a closed address |
//! | inet | output | packets *from* it, also once it is gone, and to it while it is here |
//! | inet | postrouting | packets from a closed address that is installed here, after NAT |
//! | arp | input | ARP to a closed address; announcements by another holder pass |
//! | arp | output | ARP from it; ARP of a group with a MAC address from another one |
//! | netdev | `out..` | frames from a group's MAC address that is not `live` |
//!
//! Neighbour discovery needs no rule: an advertisement comes from the address that it is about.
//!
//! No rule needs connection tracking, which would switch that on for the whole host. What NAT does
//! with an address that is not installed is a matter of [another table](super::nat).
//!
//! A table of another name, of ARP alone, has the sets `own4` (addresses that may be on one of
//! several adapters) and `adapters`: ARP from such an address leaves by no other adapter, as
//! [`arp_filter`](super::arp_filter) tells.
//!
//! Every rule is one that `nft` lists in a form that it reads back. Interfaces are named and not
//! numbered, so that they need not exist then, apart from those of `netdev` chains.

use super::super::subject::{InterfaceName, Subject};
use super::batch::{Batch, DELETE_ELEMENT, Hook, NEW_ELEMENT};
use super::expression::{
    ACCEPT, DROP, ETHERNET, IPV4, IPV6, LOCAL_DESTINATION, LOCAL_SOURCE, META_FAMILY, META_IN_NAME,
    META_OUT_NAME, NETWORK, Rule,
};
use super::set::{
    BOUND, FIRST_BOUND, Family, SPEAKER_SETS, SPEAKERS, Standing, bound, bound_set, key_of, octets,
};

impl Batch {
    /// Adds the tables of `families` for `subjects`; with `lookup`, also the rules that need to
    /// know which addresses are installed.
    pub(super) fn add_tables(&mut self, families: &[Family], subjects: &[Subject], lookup: bool) {
        for family in families.iter().copied() {
            self.add_table(family, family.sets());
        }
        self.add(Standing::Known, subjects, None);
        self.add_arp_rules(subjects);
        self.add_local_rules();
        if lookup {
            self.add_translation_rules();
            self.add_standby_rules();
        }
    }

    /// Adds the table by which ARP from `services` leaves only by the adapters in its set, which is
    /// empty.
    pub(super) fn add_speakers(&mut self, services: &[Subject]) {
        self.add_table(Family::Arp, &SPEAKER_SETS);
        let keys: Vec<Vec<u8>> = services.iter().map(|service| octets(*service)).collect();
        if !keys.is_empty() {
            self.change_set(Family::Arp, NEW_ELEMENT, "own4", &keys, None);
        }
        self.add_chain(Family::Arp, "output", hook(ARP_OUTPUT, FIRST));
        self.add_rule(Family::Arp, "output", |rule| {
            rule.arp_sender().within("own4").out_name().outside(SPEAKERS).verdict(DROP);
        });
    }

    /// Adds an adapter to those by which ARP may leave.
    pub(super) fn add_speaker(&mut self, name: InterfaceName) {
        self.change_set(Family::Arp, NEW_ELEMENT, SPEAKERS, &[name.0], None);
    }

    /// Deletes it from them.
    pub(super) fn delete_speaker(&mut self, name: InterfaceName) {
        self.change_set(Family::Arp, DELETE_ELEMENT, SPEAKERS, &[name.0], None);
    }

    /// Adds the chain called `chain` for what leaves by the adapter called `adapter`.
    pub(super) fn add_adapter(&mut self, chain: &str, adapter: &str, subjects: &[Subject]) {
        let egress = Hook { interface: Some(adapter), ..hook(EGRESS, FIRST) };
        self.add_chain(Family::Netdev, chain, egress);
        for subject in subjects {
            let Subject::Mac(mac) = subject else { continue };
            self.add_rule(Family::Netdev, chain, |rule| {
                rule.payload(ETHERNET, 6, 6).equal(mac);
                rule.constant(key_of(*mac)).outside("live").verdict(DROP);
            });
        }
    }

    fn add_arp_rules(&mut self, subjects: &[Subject]) {
        self.add_chain(Family::Arp, "input", hook(ARP_INPUT, FIRST));
        self.add_rule(Family::Arp, "input", |rule| {
            rule.arp_sender().within("own4").verdict(ACCEPT);
        });
        self.add_rule(Family::Arp, "input", |rule| {
            rule.payload(NETWORK, ARP_TARGET, 4).closed(V4).verdict(DROP);
        });
        self.add_chain(Family::Arp, "output", hook(ARP_OUTPUT, FIRST));
        self.add_rule(Family::Arp, "output", |rule| rule.arp_sender().closed(V4).verdict(DROP));
        for (number, (mac, keys)) in (0..).zip(bound(subjects)) {
            let name = bound_set(number);
            self.add_set(Family::Arp, FIRST_BOUND + number, (&name, &BOUND));
            self.change_set(Family::Arp, NEW_ELEMENT, &name, &keys, None);
            self.add_rule(Family::Arp, "output", |rule| {
                rule.arp_sender().within(&name).within("own4");
                rule.payload(NETWORK, ARP_SENDER_MAC, 6).differs(&mac).verdict(DROP);
            });
        }
    }

    /// Adds the rules for packets of this machine itself.
    fn add_local_rules(&mut self) {
        self.add_chain(Family::Inet, "input", hook(INPUT, FIRST));
        self.add_for_both("input", |rule, ip| rule.destination(ip).closed(ip).verdict(DROP));
        self.add_rule(Family::Inet, "input", |rule| {
            rule.destination(V6).and_name(META_IN_NAME).closed_on_link().verdict(DROP);
        });
        self.add_chain(Family::Inet, "output", hook(OUTPUT, FIRST));
        self.add_for_both("output", |rule, ip| rule.source(ip).closed(ip).verdict(DROP));
        self.add_rule(Family::Inet, "output", |rule| {
            rule.source(V6).and_name(META_OUT_NAME).closed_on_link().verdict(DROP);
        });
    }

    /// Adds the rules for packets whose address is translated on a host that has it.
    fn add_translation_rules(&mut self) {
        self.add_chain(Family::Inet, "prerouting", hook(PREROUTING, FIRST));
        for chain in ["prerouting", "output"] {
            self.add_for_both(chain, |rule, ip| {
                rule.destination(ip).closed(ip).local(LOCAL_DESTINATION).verdict(DROP);
            });
        }
        self.add_chain(Family::Inet, "postrouting", hook(POSTROUTING, LAST));
        self.add_for_both("postrouting", |rule, ip| {
            rule.source(ip).closed(ip).local(LOCAL_SOURCE).verdict(DROP);
        });
    }

    /// Adds the rules for sockets that send from an address which has been deleted, in a VRF too.
    fn add_standby_rules(&mut self) {
        self.add_for_both("output", |rule, ip| {
            rule.source(ip).within(ip.known).outside(ip.live).remote(LOCAL_SOURCE).verdict(DROP);
        });
    }

    /// Appends a rule for each version of IP.
    fn add_for_both(&mut self, chain: &str, write: impl Fn(&mut Rule<'_>, Version)) {
        for ip in [V4, V6] {
            self.add_rule(Family::Inet, chain, |rule| write(rule, ip));
        }
    }
}

/// Where a version of IP has its addresses, and the sets of those.
#[derive(Clone, Copy, Debug)]
pub(super) struct Version {
    family: u8,
    /// The offset of the source, which the destination follows.
    pub(super) source: u32,
    pub(super) len: u32,
    pub(super) known: &'static str,
    own: &'static str,
    live: &'static str,
}

pub(super) const V4: Version =
    Version { family: IPV4, source: 12, len: 4, known: "known4", own: "own4", live: "live4" };
pub(super) const V6: Version =
    Version { family: IPV6, source: 8, len: 16, known: "known6", own: "own6", live: "live6" };

impl Rule<'_> {
    fn source(&mut self, ip: Version) -> &mut Self {
        self.meta(META_FAMILY, ip.family).payload(NETWORK, ip.source, ip.len)
    }

    fn destination(&mut self, ip: Version) -> &mut Self {
        self.meta(META_FAMILY, ip.family).payload(NETWORK, ip.source + ip.len, ip.len)
    }

    fn arp_sender(&mut self) -> &mut Self {
        self.payload(NETWORK, ARP_SENDER, 4)
    }

    /// Goes on where what is loaded is a service address that may not answer.
    fn closed(&mut self, ip: Version) -> &mut Self {
        self.within(ip.own).outside(ip.live)
    }

    /// The same for a link-local address with its interface.
    fn closed_on_link(&mut self) -> &mut Self {
        self.within("own_link").outside("live_link")
    }
}

pub(super) const fn hook(number: u32, priority: i32) -> Hook<'static> {
    Hook { number, priority, interface: None }
}

pub(super) const PREROUTING: u32 = 0;
pub(super) const INPUT: u32 = 1;
pub(super) const OUTPUT: u32 = 3;
pub(super) const POSTROUTING: u32 = 4;
pub(super) const ARP_INPUT: u32 = 0;
pub(super) const ARP_OUTPUT: u32 = 1;
const EGRESS: u32 = 1;
/// The priority before connection tracking and NAT.
pub(super) const FIRST: i32 = -310;
/// The priority behind connection tracking and NAT.
pub(super) const LAST: i32 = 310;

const ARP_SENDER_MAC: u32 = 8;
pub(super) const ARP_SENDER: u32 = 14;
pub(super) const ARP_TARGET: u32 = 24;
