//! The programs as the kernel would run them, on frames made by hand.

use std::net::{IpAddr, Ipv6Addr};

use super::interpreter::{MAP, Packet, run};
use super::*;

const FIRST: [u8; 4] = [10, 77, 0, 100];
const HIGH: [u8; 4] = [200, 255, 3, 129];
const SIX: &str = "fd00::100";
/// The interface of the addresses, and two others.
const LAN: u32 = 2;
const GUEST: u32 = 3;
const TUNNEL: u32 = 4;
const NOW: u64 = 999;

/// A host on which every subject is installed on [`LAN`] and closed.
struct Host {
    subjects: Vec<Subject>,
    words: Vec<u64>,
}

impl Host {
    fn of(subjects: &[Subject]) -> Self {
        let words = vec![0; Field::Deadline.of(subjects.len())];
        let mut host = Self { subjects: subjects.to_vec(), words };
        for place in 0..subjects.len() {
            host.set(place, Field::Installed, 5000).set(place, Field::Base, LAN.into());
        }
        host
    }

    fn new() -> Self {
        Self::of(&[FIRST.into(), SIX.parse::<IpAddr>().unwrap(), HIGH.into()].map(Subject::from))
    }

    fn set(&mut self, place: usize, field: Field, value: u64) -> &mut Self {
        self.words[field.of(place)] = value;
        self
    }

    fn passes(&mut self, role: Role, packet: &mut Packet) -> bool {
        match run(&program(role, &self.subjects, MAP), packet, &mut self.words, NOW) {
            VERDICT_NEXT => true,
            VERDICT_DROP => false,
            other => panic!("verdict {other}"),
        }
    }

    /// Whether a frame passes that comes by one interface and leaves, as `sent`, by another.
    fn forwards(&mut self, [came, sent]: [&[u8]; 2], [from, to]: [u32; 2], keeps: bool) -> bool {
        let mut came = Packet { interface: from, ..packet(came) };
        self.passes(Ingress, &mut came) && {
            let tc_index = if keeps { came.tc_index } else { 0 };
            let mut sent = Packet { arrived_on: from, interface: to, tc_index, ..packet(sent) };
            self.passes(Egress, &mut sent)
        }
    }
}

fn packet(frame: &[u8]) -> Packet {
    let protocol = frame.get(12..14).map_or(0, |kind| u16::from_be_bytes([kind[0], kind[1]]));
    Packet { bytes: frame.to_vec(), network: 14, protocol, interface: LAN, ..Packet::default() }
}

/// Whether the frame passes with only `live` open for one more nanosecond.
fn passes(role: Role, frame: &[u8], live: &[usize]) -> bool {
    let until = |deadline, mut packet| {
        let mut host = Host::new();
        live.iter().for_each(|place| _ = host.set(*place, Field::Deadline, deadline));
        host.passes(role, &mut packet)
    };
    assert_eq!(until(NOW, packet(frame)), until(0, packet(frame)), "closed at the deadline");
    let verdict = until(NOW + 1, packet(frame));
    let in_fragments = frame.len().saturating_sub(14);
    assert_eq!(until(NOW + 1, Packet { in_fragments, ..packet(frame) }), verdict, "in fragments");
    let bytes = frame.get(14..).unwrap_or_default().to_vec();
    assert_eq!(until(NOW + 1, Packet { bytes, network: 0, ..packet(frame) }), verdict, "bare IP");
    verdict
}

fn ethernet(kind: u16, payload: &[u8]) -> Vec<u8> {
    let mut frame = vec![2; 12];
    frame.extend(kind.to_be_bytes());
    frame.extend(payload);
    frame
}

fn ipv4(source: [u8; 4], destination: [u8; 4]) -> Vec<u8> {
    let mut packet = vec![0x45, 0, 0, 20, 0, 0, 0, 0, 64, 17, 0, 0];
    packet.extend(source);
    packet.extend(destination);
    ethernet(0x0800, &packet)
}

fn arp(operation: u8, sender: [u8; 4], target: [u8; 4]) -> Vec<u8> {
    let mut packet = vec![0, 1, 8, 0, 6, 4, 0, operation, 1, 1, 1, 1, 1, 1];
    packet.extend(sender);
    packet.extend([0; 6]);
    packet.extend(target);
    ethernet(0x0806, &packet)
}

fn ipv6(source: &str, destination: &str, next: u8, payload: &[u8]) -> Vec<u8> {
    let mut packet = vec![0x60, 0, 0, 0, 0, u8::try_from(payload.len()).unwrap(), next, 255];
    packet.extend(source.parse::<Ipv6Addr>().unwrap().octets());
    packet.extend(destination.parse::<Ipv6Addr>().unwrap().octets());
    packet.extend(payload);
    ethernet(0x86dd, &packet)
}

fn neighbour(kind: u8, target: &str) -> Vec<u8> {
    let mut payload = vec![kind, 0, 0, 0, 0, 0, 0, 0];
    payload.extend(target.parse::<Ipv6Addr>().unwrap().octets());
    ipv6("fe80::1", "ff02::1:ff00:100", 58, &payload)
}

use Role::{Egress, Ingress, IngressOnly};

const OTHER: [u8; 4] = [10, 77, 0, 9];

#[test]
fn ipv4_to_a_service_address_enters_only_while_it_is_live() {
    for (slot, address) in [(0, FIRST), (2, HIGH)] {
        let frame = ipv4(OTHER, address);
        assert!(!passes(Ingress, &frame, &[]));
        assert!(!passes(Ingress, &frame, &[2 - slot]), "another lease opens nothing");
        assert!(passes(Ingress, &frame, &[slot]));
        assert!(passes(Egress, &frame, &[]), "a client here may ask the holder elsewhere");
    }
}

#[test]
fn ipv4_from_a_service_address_leaves_only_while_it_is_live() {
    for (slot, address) in [(0, FIRST), (2, HIGH)] {
        let frame = ipv4(address, OTHER);
        assert!(!passes(Egress, &frame, &[]));
        assert!(passes(Egress, &frame, &[slot]));
        assert!(passes(Ingress, &frame, &[]), "the holder elsewhere may answer");
    }
}

#[test]
fn without_an_egress_hook_arp_questions_and_probes_are_unheard_while_closed() {
    for frame in [arp(1, OTHER, FIRST), arp(1, [0; 4], FIRST), arp(2, OTHER, FIRST)] {
        assert!(!passes(IngressOnly, &frame, &[]));
        assert!(passes(IngressOnly, &frame, &[0]));
        assert!(passes(Ingress, &frame, &[]), "a guest may ask for the holder elsewhere");
        assert!(passes(Egress, &frame, &[]), "we may ask, and probe");
    }
}

#[test]
fn arp_answers_and_announcements_leave_only_while_live() {
    for operation in [1, 2] {
        for frame in [arp(operation, FIRST, OTHER), arp(operation, FIRST, FIRST)] {
            assert!(!passes(Egress, &frame, &[]));
            assert!(passes(Egress, &frame, &[0]));
            assert!(passes(Ingress, &frame, &[]), "another holder's is heard");
        }
    }
}

#[test]
fn an_address_that_another_machine_announces_is_closed_at_once() {
    let stranger = [2, 0, 0, 0, 0, 9];
    let own = [2, 0xff, 0xff, 0xff, 0xff, 0xff];
    let after_on = |interface, frame: Vec<u8>, source| {
        let mut host = Host::new();
        host.words[OWN_MACS - 1] = word::of_mac(own);
        (0..3).for_each(|place| _ = host.set(place, Field::Deadline, 1000));
        let mut packet = Packet { interface, ..packet(&from(source, frame)) };
        assert!(host.passes(Ingress, &mut packet), "it is heard");
        [0, 1, 2].map(|place| host.words[Field::Deadline.of(place)])
    };
    let after = |frame, source| after_on(LAN, frame, source);
    assert_eq!(after_on(TUNNEL, neighbour(136, SIX), stranger), [1000; 3], "on another network");
    for operation in [1, 2] {
        assert_eq!(after(arp(operation, FIRST, FIRST), stranger), [999, 1000, 1000]);
        assert_eq!(after(arp(operation, HIGH, OTHER), stranger), [1000, 1000, 999]);
        assert_eq!(after(arp(operation, FIRST, FIRST), own), [1000; 3], "by another adapter");
        assert_eq!(after(arp(operation, OTHER, FIRST), stranger), [1000; 3], "a question");
    }
    assert_eq!(after(neighbour(136, SIX), stranger), [1000, 999, 1000]);
    assert_eq!(after(neighbour(136, SIX), own), [1000; 3]);
    assert_eq!(after(neighbour(135, SIX), stranger), [1000; 3]);
    assert_eq!(after(neighbour(136, "fd00::9"), stranger), [1000; 3]);
}

/// Whether an arriving packet closes one of the addresses.
fn closes(mut host: Host, mut packet: Packet) -> bool {
    (0..3).for_each(|place| _ = host.set(place, Field::Deadline, NOW + 1));
    assert!(host.passes(Ingress, &mut packet), "it is heard");
    (0..3).any(|place| host.words[Field::Deadline.of(place)] == NOW)
}

#[test]
fn an_answer_to_a_rehearsal_closes_nothing() {
    let closes = |frame: &[u8]| closes(Host::new(), packet(frame));
    assert!(!closes(&arp(2, FIRST, [0; 4])));
    assert!(closes(&arp(1, FIRST, [0; 4])));
    assert!(closes(&arp(2, FIRST, [10, 77, 0, 0])) && closes(&arp(2, FIRST, [0, 0, 0, 1])));
    for (flags, is_announcement) in [(0x40, false), (0xe0, false), (0x20, true), (0xa0, true)] {
        let mut frame = neighbour(136, SIX);
        frame[14 + 40 + 4] = flags;
        assert_eq!(closes(&frame), is_announcement, "{flags:#x}");
    }
}

#[test]
fn a_frame_of_a_vlan_is_not_of_the_parent_interface() {
    for (has_tag, tag, is_native) in [(true, 10, false), (true, 0xf000, true), (false, 10, true)] {
        let tagged = |frame: &[u8]| Packet { has_tag, tag, ..packet(frame) };
        for frame in [arp(1, FIRST, FIRST), neighbour(136, SIX)] {
            assert_eq!(closes(Host::new(), tagged(&frame)), is_native, "{tag}");
        }
        for role in Role::ALL {
            let mut host = Host::of(&["fe80::1".parse::<IpAddr>().unwrap().into()]);
            let mut local = tagged(&ipv6("fe80::1", "fe80::1", 17, &[]));
            assert_eq!(host.passes(role, &mut local), !is_native, "{role:?}, {tag}");
            assert!(!Host::new().passes(role, &mut tagged(&ipv6(SIX, SIX, 17, &[]))), "global");
        }
    }
}

#[test]
fn an_announcement_with_the_own_trailer_closes_nothing() {
    let six = super::super::ndp::announcement([2; 6], SIX.parse().unwrap(), false);
    for frame in [arp(1, FIRST, FIRST), six] {
        for (own, trailer, is_foreign) in [(7, 7, false), (7, 9, true), (0, 0, true)] {
            let mut host = Host::new();
            host.words[0] = word::of_mac([own; 6]);
            assert_eq!(closes(host, packet(&[&frame[..], &[trailer; 6]].concat())), is_foreign);
        }
    }
}

#[test]
fn ipv6_follows_the_same_rule() {
    let to = ipv6("fd00::9", SIX, 17, &[0; 8]);
    let from = ipv6(SIX, "fd00::9", 17, &[0; 8]);
    assert!(!passes(Ingress, &to, &[]) && passes(Ingress, &to, &[1]));
    assert!(!passes(Egress, &from, &[]) && passes(Egress, &from, &[1]));
    assert!(passes(Ingress, &from, &[]) && passes(Egress, &to, &[]));
}

#[test]
fn addresses_which_share_half_are_told_apart() {
    for near in ["fd00::101", "fd01::100", "fd00:1::100"] {
        assert!(passes(Ingress, &ipv6("fd00::9", near, 17, &[0; 8]), &[]), "{near}");
    }
    assert!(passes(Ingress, &ipv4(OTHER, [200, 255, 3, 128]), &[]));
    assert!(passes(Ingress, &ipv4(OTHER, [10, 77, 1, 100]), &[]));
}

#[test]
fn neighbour_discovery_is_silent_while_closed() {
    let (asked, told) = (neighbour(135, SIX), neighbour(136, SIX));
    assert!(!passes(IngressOnly, &asked, &[]) && passes(IngressOnly, &asked, &[1]));
    assert!(!passes(Egress, &told, &[]) && passes(Egress, &told, &[1]));
    assert!(passes(Egress, &asked, &[]), "we may ask who has it");
    assert!(passes(Ingress, &told, &[]), "another holder's is heard");
    assert!(passes(IngressOnly, &neighbour(135, "fd00::9"), &[]));
    assert!(passes(IngressOnly, &neighbour(128, SIX), &[]), "an echo has no target");
}

#[test]
fn frames_cut_short_and_other_traffic_pass() {
    let whole = [ipv4(OTHER, FIRST), arp(1, OTHER, FIRST), ipv6("::1", SIX, 17, &[])];
    for frame in whole {
        let dropped_from = (0..=frame.len()).find(|len| !passes(IngressOnly, &frame[..*len], &[]));
        assert!(dropped_from.is_some_and(|len| len > 33), "{dropped_from:?}");
    }
    for kind in [0x88cc, 0x8100, 0x88a8, 0x0008] {
        let mut frame = ipv4(FIRST, FIRST);
        frame[12..14].copy_from_slice(&u16::to_be_bytes(kind));
        assert!(passes(Ingress, &frame, &[]) && passes(Egress, &frame, &[]), "{kind:#x}");
    }
    assert!(passes(Ingress, &[], &[]) && passes(Egress, &[0; 13], &[]));
}

#[test]
fn the_bytes_of_an_instruction_are_those_of_the_kernel() {
    let instruction =
        Instruction { code: 0x85, target: 1, source: 2, offset: -2, immediate: 0x0102_0304 };
    if cfg!(target_endian = "little") {
        assert_eq!(instruction.bytes(), [0x85, 0x21, 0xfe, 0xff, 4, 3, 2, 1]);
    }
}

#[test]
fn the_longest_program_is_within_reach_of_every_jump() {
    let last = |n: u16| IpAddr::from([0xfe80, 2, 3, 4, 5, 6, 7, n]).into();
    let mut host = Host::of(&(0..512).map(last).collect::<Vec<Subject>>());
    for role in Role::ALL {
        let program = program(role, &host.subjects, MAP);
        assert!(program.iter().all(|i| i.offset >= 0 || i.code & 7 != 5), "no jump goes back");
        let last = "fe80:2:3:4:5:6:7:1ff";
        assert!(!host.passes(role, &mut packet(&ipv6(last, last, 17, &[]))));
    }
}

#[test]
fn what_comes_from_the_holder_passes_through_and_what_nat_makes_does_not() {
    let (reply, translated) = (ipv4(FIRST, OTHER), ipv4([172, 17, 0, 2], OTHER));
    let mut host = Host::new();
    assert!(host.forwards([&reply, &reply], [LAN, GUEST], true));
    assert!(!host.forwards([&translated, &reply], [LAN, GUEST], true), "a target on the LAN");
    host.set(0, Field::Installed, NOW);
    for keeps_stamp in [true, false] {
        assert!(host.forwards([&reply, &reply], [LAN, GUEST], keeps_stamp));
        assert!(!host.forwards([&translated, &reply], [GUEST, LAN], keeps_stamp));
        assert!(!host.forwards([&translated, &reply], [LAN, LAN], keeps_stamp));
    }
    assert!(host.forwards([&reply, &reply], [LAN, LAN], true), "a router with one interface");
    for told in [arp(2, FIRST, OTHER), neighbour(136, SIX)] {
        assert!(host.forwards([&told, &told], [LAN, GUEST], true));
    }
}

#[test]
fn local_packets_that_dnat_has_led_away_from_an_address_leave_only_while_it_answers() {
    for (place, frame) in [(2, ipv4(OTHER, OTHER)), (1, ipv6("fd00::1", "fd00::9", 17, &[0; 8]))] {
        let mut host = Host::new();
        let with = |priority| Packet { priority, ..packet(&frame) };
        let translated = || with(translated_priority(place));
        assert!(!host.set(0, Field::Deadline, NOW + 1).passes(Egress, &mut translated()));
        for priority in [0, 6, 0x1_0002, translated_priority(3), u32::MAX] {
            let mut other = with(priority);
            assert!(host.passes(Egress, &mut other) && other.priority == priority, "{priority:x}");
        }
        let mut sent = translated();
        assert!(host.set(place, Field::Deadline, NOW + 1).passes(Egress, &mut sent));
        assert_eq!(sent.priority, 0);
        host.set(place, Field::Deadline, 0).set(place, Field::Installed, 0);
        assert!(!host.passes(Egress, &mut translated()), "on a standby");
        host.set(place, Field::DirectRouting, 1);
        assert!(host.passes(Egress, &mut translated()), "with direct routing");
    }
}

#[test]
fn requests_pass_once_the_address_is_gone_and_on_their_way_over_a_bridge() {
    let (request, mut host) = (packet(&ipv4(OTHER, FIRST)), Host::new());
    assert!(host.passes(Ingress, &mut Packet { is_for_other_host: true, ..request.clone() }));
    for (installed, is_proxy_heard) in [(NOW, false), (0, true)] {
        host.set(0, Field::Installed, installed);
        assert!(host.passes(Ingress, &mut request.clone()));
        assert!(!host.passes(Egress, &mut packet(&ipv4(FIRST, OTHER))), "if the kernel is late");
        let answer = |interface| Packet { interface, ..packet(&arp(2, FIRST, OTHER)) };
        assert_eq!(host.passes(Egress, &mut answer(GUEST)), is_proxy_heard);
        assert!(!host.passes(Egress, &mut answer(LAN)), "there the holder answers");
    }
}

#[test]
fn direct_routing_answers_unless_lifesign_may_have_the_address_too() {
    let mut host = Host::new();
    for (installed, answers) in [(NOW + 1, false), (NOW, true), (0, true)] {
        host.set(0, Field::DirectRouting, 1).set(0, Field::Installed, installed);
        assert_eq!(host.passes(Egress, &mut packet(&ipv4(FIRST, OTHER))), answers);
    }
}

#[test]
fn a_link_local_address_is_closed_on_its_interface_and_on_loopback() {
    let mut host = Host::of(&["fe80::1".parse::<IpAddr>().unwrap().into(); 2]);
    host.set(0, Field::Base, GUEST.into()).set(0, Field::Deadline, NOW + 1);
    let reply = packet(&ipv6("fe80::1", "fe80::9", 17, &[]));
    for (interface, passes) in [(GUEST, true), (LAN, false), (TUNNEL, true), (1, false)] {
        assert_eq!(host.passes(Egress, &mut Packet { interface, ..reply.clone() }), passes);
    }
}

/// Else the verifier of Linux 6.1 follows each match through all later addresses, and gives up.
#[test]
fn the_search_ends_at_a_link_local_address_of_another_interface() {
    let steps = |count: u16| {
        let subject = |last| Subject::from(IpAddr::from([0xfe80, 0, 0, 0, 0, 0, 0, last]));
        let subjects: Vec<_> = (1..=count).map(subject).collect();
        let mut sent = Packet { interface: GUEST, ..packet(&ipv6("fe80::1", SIX, 17, &[0; 8])) };
        assert!(Host::of(&subjects).passes(Egress, &mut sent));
        sent.steps
    };
    assert_eq!(steps(512), steps(2));
}

#[test]
fn frames_of_the_holder_with_a_mac_address_reach_guests_on_a_bridge() {
    let mac = [2, 0xff, 0xff, 0xff, 0xff, 0xff];
    let (mut host, frame) = (Host::of(&[Subject::Mac(mac)]), from(mac, ipv4(OTHER, OTHER)));
    assert!(host.forwards([&frame, &frame], [LAN, GUEST], true));
    assert!(!host.forwards([&frame, &frame], [LAN, LAN], true));
    assert!(!host.forwards([&ipv4(OTHER, OTHER), &frame], [TUNNEL, LAN], true));
}

/// Whether a frame leaves at 999, where the address is open or not, and then the hardware address.
fn leaves(frame: &[u8], open: [bool; 2]) -> bool {
    let mac = [2, 0xff, 0xff, 0xff, 0xff, 0xff];
    let other = [2, 0xff, 0xff, 0xff, 0xff, 0xfe];
    let subjects = [
        Subject::Ip(FIRST.into(), Some(mac)),
        Subject::Ip(HIGH.into(), None),
        Subject::Mac(mac),
        Subject::Mac(other),
    ];
    let mut host = Host::of(&subjects);
    for (place, is_open) in [open[0], true, open[1]].into_iter().enumerate() {
        host.set(place, Field::Deadline, if is_open { NOW + 1 } else { 0 });
    }
    let leaves = host.passes(Egress, &mut packet(frame));
    assert!(host.passes(Ingress, &mut packet(frame)));
    leaves
}

/// Returns the frame as sent from another source.
fn from(source: [u8; 6], mut frame: Vec<u8>) -> Vec<u8> {
    frame[6..12].copy_from_slice(&source);
    frame
}

#[test]
fn nothing_leaves_from_a_hardware_address_that_is_closed() {
    let mac = [2, 0xff, 0xff, 0xff, 0xff, 0xff];
    let listeners = ipv6("::", "ff02::16", 0, &[0; 36]);
    for frame in [ethernet(0x88cc, &[1, 2]), ipv4(OTHER, OTHER), arp(1, OTHER, OTHER), listeners] {
        assert!(!leaves(&from(mac, frame.clone()), [true, false]));
        assert!(leaves(&from(mac, frame.clone()), [false, true]));
        for near in [[2, 0xff, 0xff, 0xff, 0xff, 0xfd], [3, 0xff, 0xff, 0xff, 0xff, 0xff]] {
            assert!(leaves(&from(near, frame.clone()), [false, false]), "{near:x?}");
        }
    }
    assert!(!leaves(&from(mac, ipv4(FIRST, OTHER)), [false, true]), "the address counts too");
    assert!(leaves(&from(mac, ipv4(FIRST, OTHER)), [true, true]));
}

#[test]
fn arp_of_a_group_with_a_hardware_address_leaves_from_there_alone() {
    let mac = [2, 0xff, 0xff, 0xff, 0xff, 0xff];
    for operation in [1, 2] {
        let frame = arp(operation, FIRST, OTHER);
        assert!(leaves(&from(mac, frame.clone()), [true, true]));
        for near in [[2, 0xff, 0xff, 0xff, 0xff, 0], [2, 0, 0xff, 0xff, 0xff, 0xff]] {
            assert!(!leaves(&from(near, frame.clone()), [true, true]), "{near:x?}");
        }
    }
    assert!(leaves(&arp(1, HIGH, OTHER), [true, true]), "a virtual IP of another group");
    assert!(leaves(&ipv4(FIRST, OTHER), [true, true]), "it need not be the source of packets");
}

#[test]
fn a_free_place_says_nothing_and_the_others_keep_their_deadlines() {
    let free = [Subject::Vacant; 3];
    for role in Role::ALL {
        assert_eq!(program(role, &free, MAP), program(role, &[], MAP));
    }
    let mut host = Host::of(&[Subject::Vacant, Subject::Ip(FIRST.into(), None), Subject::Vacant]);
    host.set(0, Field::Deadline, 1000).set(2, Field::Deadline, 1000);
    assert!(!host.passes(Egress, &mut packet(&ipv4(FIRST, OTHER))));
    assert!(host.set(1, Field::Deadline, 1000).passes(Egress, &mut packet(&ipv4(FIRST, OTHER))));
}
