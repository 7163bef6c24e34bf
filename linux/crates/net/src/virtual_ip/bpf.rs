//! The kernel lease as BPF programs: they let a packet pass or drop it, by records in shared
//! memory.
//!
//! [`program`] returns the instructions as plain values, so tests run them in an interpreter on
//! packets made by hand. [`programs`](super::programs) loads them into the kernel. They count from
//! the network header, so the same ones serve Ethernet, tunnels and loopback.
//!
//! An address is *closed* once `CLOCK_BOOTTIME` has reached its deadline. Then this is dropped:
//!
//! | packet | when |
//! |---|---|
//! | arriving IP to the address | while it may be installed, unless it is for another MAC address |
//! | leaving IP from it | unless it is in transit, or the address is there for direct routing |
//! | leaving ARP or advertisement of it | the same, but once it is gone only on its own interface |
//! | leaving IP of a local program to it | if DNAT has led it elsewhere |
//! | leaving frame from a closed MAC address | unless it is in transit |
//!
//! A packet is *in transit* if it had that source when it arrived, and did not get it here by NAT.
//! The ingress program stamps such packets in `tc_index`. Other people's filters may overwrite the
//! stamp, so it notes the interface too: what came in by that one and leaves by another passes,
//! unless the address may be installed: replies that NAT has made may take the same way.
//!
//! An address that another machine announces on its interface, by ARP or by neighbour discovery, is
//! closed at once: its deadline becomes the time of that. So a machine that was paused, whose
//! clocks stood still, falls silent when it comes to what has arrived meanwhile. [`word::extend`]
//! tells when it is opened again. An answer to an ARP probe and a solicited advertisement announce
//! nothing: every node asks for them all the time, and the last holder's may come late.
//!
//! A frame with the tag of a VLAN passes the programs of the parent interface too. There it
//! announces nothing, and has none of the parent's link-local addresses.
//!
//! ARP for an address of a group with a MAC address leaves from that MAC address alone.
//!
//! Every other packet passes on to the next program, as do packets too short to have the fields,
//! which the kernel's own stack drops.

mod assembler;
mod search;
pub(super) mod word;

use super::subject::Subject;

pub(super) use self::assembler::Instruction;
use self::assembler::{
    AND_IMMEDIATE, Assembler, BUFFER, CALL, CALL_BOOT_TIME, CONTEXT, FRAME, JUMP_EQUAL,
    JUMP_EQUAL_REGISTER, JUMP_LESS_REGISTER, JUMP_NOT_EQUAL, JUMP_NOT_EQUAL_REGISTER,
    JUMP_NOT_LESS_REGISTER, KEY, LOAD_BYTE, LOAD_DOUBLE, LOAD_HALF, LOAD_WORD, Label, MOVE,
    MOVE_IMMEDIATE, OR, PACKET_ARRIVED_ON, PACKET_INTERFACE, PACKET_PRIORITY, PACKET_PROTOCOL,
    PACKET_TC_INDEX, PACKET_TYPE, PASS, RECORD, STORE_DOUBLE, STORE_WORD,
};
use self::word::{ARRIVALS, Field, OWN_MACS};

/// Where a program runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    /// On what comes from an interface.
    Ingress,
    /// On what goes to an interface.
    Egress,
    /// On what comes from an interface that has no egress hook. Nothing could drop the answers, so
    /// ARP requests and neighbour solicitations are dropped like packets to the address.
    IngressOnly,
}

impl Role {
    pub(crate) const ALL: [Self; 3] = [Self::Ingress, Self::Egress, Self::IngressOnly];
}

/// Returns the program in which `subjects[n]` is judged by record `n` of the map with the
/// descriptor `map`.
pub(crate) fn program(role: Role, subjects: &[Subject], map: u32) -> Vec<Instruction> {
    let mut writer = ProgramWriter { code: Assembler::new(), role, subjects, map };
    writer.code.emit(MOVE, CONTEXT, 1, 0, 0);
    // The kernel refuses instructions that nothing reaches, so each part needs its subjects.
    if subjects.iter().any(Subject::is_mac) {
        writer.judge_mac();
    }
    if role == Role::Egress && subjects.iter().any(|it| matches!(it, Subject::Ip(..))) {
        writer.drop_translated();
    }
    if writer.ipv4().next().is_some() {
        writer.for_protocol(libc::ETH_P_IP, ProgramWriter::judge_ipv4);
        writer.for_protocol(libc::ETH_P_ARP, ProgramWriter::judge_arp);
    }
    if writer.ipv6().next().is_some() {
        writer.for_protocol(libc::ETH_P_IPV6, ProgramWriter::judge_ipv6);
    }
    writer.code.place(PASS);
    writer.code.exit(VERDICT_NEXT);
    writer.code.link()
}

/// Returns the priority by which the [table for NAT](super::nftables::nat) tells the programs that
/// a local packet was for the address in `place` before DNAT. No interface sees that address.
pub(super) fn translated_priority(place: usize) -> u32 {
    STAMP << 16 | u32::try_from(place).unwrap_or(0)
}

/// A program that is being written.
#[derive(Debug)]
struct ProgramWriter<'a> {
    code: Assembler,
    role: Role,
    subjects: &'a [Subject],
    map: u32,
}

impl ProgramWriter<'_> {
    /// Writes a part that decides on all packets of one protocol.
    fn for_protocol(&mut self, protocol: i32, write: fn(&mut Self)) {
        let [_, _, high, low] = protocol.to_be_bytes();
        let other = self.code.label();
        self.code.emit(LOAD_WORD, 1, CONTEXT, PACKET_PROTOCOL, 0);
        self.code.jump(JUMP_NOT_EQUAL, 1, u16::from_ne_bytes([high, low]).into(), other);
        write(self);
        self.code.place(other);
    }

    fn judge_mac(&mut self) {
        let payload = self.code.label();
        self.find_mac(payload);
        if self.role == Role::Egress {
            self.go_if_open(payload);
            self.go_if_from_arrival(payload);
            self.code.exit(VERDICT_DROP);
        } else {
            self.note_arrival();
        }
        self.code.place(payload);
    }

    fn judge_ipv4(&mut self) {
        self.code.load_network(0, IPV4_HEADER_LEN);
        if self.role == Role::Egress {
            self.find_ipv4(IPV4_SOURCE, PASS);
            return self.judge_sent();
        }
        let destination = self.code.label();
        self.find_ipv4(IPV4_SOURCE, destination);
        self.stamp();
        self.code.place(destination);
        self.find_ipv4(IPV4_DESTINATION, PASS);
        self.judge_received();
    }

    fn judge_arp(&mut self) {
        if self.role == Role::Egress {
            self.code.load_network(ARP_SENDER, 4);
            self.drop_arp_from_other_macs();
            self.find_ipv4(0, PASS);
            return self.judge_advertised();
        }
        let request = self.code.label();
        self.code.load_network(ARP_OPERATION, ARP_LEN - ARP_OPERATION);
        self.find_ipv4(OPERATION_TO_SENDER, request);
        self.stamp();
        self.pass_probe_reply();
        self.close_for_others(ARP_LEN);
        self.code.place(request);
        if self.role == Role::Ingress {
            return self.code.go(PASS);
        }
        self.code.load_network(ARP_TARGET, 4);
        self.find_ipv4(0, PASS);
        self.judge_received();
    }

    /// Lets ARP pass that answers a probe. It is loaded from its operation on.
    fn pass_probe_reply(&mut self) {
        let other = self.code.label();
        self.code.emit(LOAD_BYTE, 1, FRAME, BUFFER + 1, 0);
        self.code.jump(JUMP_NOT_EQUAL, 1, ARP_REPLY, other);
        // In halves, since the kernel refuses loads from the stack that are not aligned.
        self.code.emit(LOAD_HALF, 1, FRAME, BUFFER + OPERATION_TO_TARGET, 0);
        self.code.emit(LOAD_HALF, 2, FRAME, BUFFER + OPERATION_TO_TARGET + 2, 0);
        self.code.emit(OR, 1, 2, 0, 0);
        self.code.jump(JUMP_EQUAL, 1, 0, PASS);
        self.code.place(other);
    }

    fn judge_ipv6(&mut self) {
        let discovery = self.code.label();
        self.code.load_network(0, IPV6_HEADER_LEN);
        if self.role == Role::Egress {
            self.find_ipv6(IPV6_SOURCE, discovery);
            self.judge_sent();
        } else {
            let destination = self.code.label();
            self.find_ipv6(IPV6_SOURCE, destination);
            self.stamp();
            self.code.place(destination);
            self.find_ipv6(IPV6_DESTINATION, discovery);
            self.judge_received();
        }
        self.code.place(discovery);
        self.judge_discovery();
    }

    /// Decides on IPv6 whose header is loaded, and has no service address that counts.
    fn judge_discovery(&mut self) {
        self.code.emit(LOAD_BYTE, 1, FRAME, BUFFER + IPV6_NEXT_HEADER, 0);
        self.code.jump(JUMP_NOT_EQUAL, 1, ICMPV6, PASS);
        self.code.load_network(IPV6_HEADER_LEN, DISCOVERY_LEN);
        self.code.emit(LOAD_BYTE, 1, FRAME, BUFFER, 0);
        if self.role == Role::IngressOnly {
            let other = self.code.label();
            self.code.jump(JUMP_NOT_EQUAL, 1, NEIGHBOUR_SOLICITATION, other);
            self.find_ipv6(DISCOVERY_TARGET, PASS);
            self.judge_received();
            self.code.place(other);
        }
        self.code.jump(JUMP_NOT_EQUAL, 1, NEIGHBOUR_ADVERTISEMENT, PASS);
        self.find_ipv6(DISCOVERY_TARGET, PASS);
        if self.role == Role::Egress {
            return self.judge_advertised();
        }
        self.stamp();
        self.code.emit(LOAD_BYTE, 1, FRAME, BUFFER + DISCOVERY_FLAGS, 0);
        self.code.emit(AND_IMMEDIATE, 1, 0, 0, SOLICITED);
        self.code.jump(JUMP_NOT_EQUAL, 1, 0, PASS);
        self.close_for_others(IPV6_HEADER_LEN + DISCOVERY_LEN + MAC_OPTION_LEN);
    }

    /// Decides on a packet to the address that was found.
    fn judge_received(&mut self) {
        self.code.emit(LOAD_WORD, 1, CONTEXT, PACKET_TYPE, 0);
        self.code.jump(JUMP_EQUAL, 1, libc::PACKET_OTHERHOST.into(), PASS);
        self.go_if_open(PASS);
        self.load(1, Field::Installed);
        self.code.jump_register(JUMP_NOT_LESS_REGISTER, 0, 1, PASS);
        self.code.exit(VERDICT_DROP);
    }

    /// Decides on a packet from the address that was found.
    fn judge_sent(&mut self) {
        self.go_if_open(PASS);
        self.code.emit(LOAD_WORD, 1, CONTEXT, PACKET_TC_INDEX, 0);
        self.code.jump(JUMP_EQUAL, 1, STAMP, PASS);
        let installed = self.code.label();
        self.load(1, Field::Installed);
        self.code.jump_register(JUMP_LESS_REGISTER, 0, 1, installed);
        self.go_if_from_arrival(PASS);
        self.code.place(installed);
        self.drop_unless_direct(PASS);
    }

    /// Drops a local packet that DNAT has led away from a closed address. The replies would get the
    /// address back behind the last interface.
    fn drop_translated(&mut self) {
        let other = self.code.label();
        self.find_translated(other);
        // The priority was meant for this program, not for a qdisc.
        self.code.emit(MOVE_IMMEDIATE, 1, 0, 0, 0);
        self.code.emit(STORE_WORD, CONTEXT, 1, PACKET_PRIORITY, 0);
        self.go_if_open(other);
        self.drop_unless_direct(other);
        self.code.place(other);
    }

    /// Jumps if the address is there only for direct routing at the time in register 0; else drops.
    fn drop_unless_direct(&mut self, to: Label) {
        let drop = self.code.label();
        self.load(1, Field::DirectRouting);
        self.code.jump(JUMP_EQUAL, 1, 0, drop);
        self.load(1, Field::Installed);
        self.code.jump_register(JUMP_NOT_LESS_REGISTER, 0, 1, to);
        self.code.place(drop);
        self.code.exit(VERDICT_DROP);
    }

    /// Decides on a packet that says where the address is that was found. The host may be a proxy
    /// for the holder, except where the holder answers itself.
    fn judge_advertised(&mut self) {
        let own_link = self.code.label();
        self.load_segment(1);
        self.load(2, Field::Base);
        self.code.jump_register(JUMP_EQUAL_REGISTER, 1, 2, own_link);
        self.load(1, Field::Installed);
        self.code.jump(JUMP_EQUAL, 1, 0, PASS);
        self.code.place(own_link);
        self.judge_sent();
    }

    /// Jumps while the lease is open; else goes on with the time in register 0.
    fn go_if_open(&mut self, to: Label) {
        // A word is read in one piece, so a deadline that moves meanwhile is the old or the new.
        // It is read first: an announcement that closes it then is earlier than the time.
        self.load(KEY, Field::Deadline);
        self.code.emit(CALL, 0, 0, 0, CALL_BOOT_TIME);
        self.code.jump_register(JUMP_LESS_REGISTER, 0, KEY, to);
    }

    /// Jumps if the packet came by another interface on which packets from the subject arrive.
    fn go_if_from_arrival(&mut self, to: Label) {
        let no = self.code.label();
        self.code.emit(LOAD_WORD, 1, CONTEXT, PACKET_ARRIVED_ON, 0);
        self.code.jump(JUMP_EQUAL, 1, 0, no);
        self.code.emit(LOAD_WORD, 2, CONTEXT, PACKET_INTERFACE, 0);
        self.code.jump_register(JUMP_EQUAL_REGISTER, 1, 2, no);
        self.go_if_arrival(to);
        self.code.place(no);
    }

    /// Jumps if packets from the subject arrive on the interface in register 1.
    fn go_if_arrival(&mut self, to: Label) {
        for at in 0..ARRIVALS {
            self.code.emit(LOAD_DOUBLE, 2, RECORD, arrival(at), 0);
            self.code.jump_register(JUMP_EQUAL_REGISTER, 1, 2, to);
        }
    }

    /// Stamps a packet that arrives with the address that was found as its source.
    fn stamp(&mut self) {
        self.code.emit(MOVE_IMMEDIATE, 1, 0, 0, STAMP);
        self.code.emit(STORE_WORD, CONTEXT, 1, PACKET_TC_INDEX, 0);
        self.note_arrival();
    }

    /// Notes the packet's interface in place of the oldest one, unless it is known.
    fn note_arrival(&mut self) {
        let known = self.code.label();
        self.code.emit(LOAD_WORD, 1, CONTEXT, PACKET_INTERFACE, 0);
        self.go_if_arrival(known);
        for at in (1..ARRIVALS).rev() {
            self.code.emit(LOAD_DOUBLE, 2, RECORD, arrival(at - 1), 0);
            self.code.emit(STORE_DOUBLE, RECORD, 2, arrival(at), 0);
        }
        self.code.emit(STORE_DOUBLE, RECORD, 1, arrival(0), 0);
        self.code.place(known);
    }

    /// Closes the address that was found, if another machine speaks for it on its interface. The
    /// packet passes. One that this process has written is `len` bytes long.
    fn close_for_others(&mut self, len: u32) {
        let home = self.code.label();
        self.load_segment(1);
        self.load(2, Field::Base);
        self.code.jump_register(JUMP_EQUAL_REGISTER, 1, 2, home);
        self.load(2, Field::Seat);
        self.code.jump_register(JUMP_NOT_EQUAL_REGISTER, 1, 2, PASS);
        self.code.place(home);
        self.load_source_mac();
        self.code.load_pointer(2, self.map, 0);
        for at in (0..OWN_MACS).filter_map(|at| i16::try_from(at * 8).ok()) {
            self.code.emit(LOAD_DOUBLE, 1, 2, at, 0);
            self.code.jump_register(JUMP_EQUAL_REGISTER, KEY, 1, PASS);
        }
        self.pass_own_trailer(len);
        self.code.emit(CALL, 0, 0, 0, CALL_BOOT_TIME);
        self.code.emit(STORE_DOUBLE, RECORD, 0, Field::Deadline.offset(), 0);
        self.code.go(PASS);
    }

    /// Loads a word of the record that was found.
    fn load(&mut self, register: u8, field: Field) {
        self.code.emit(LOAD_DOUBLE, register, RECORD, field.offset(), 0);
    }
}

/// Returns where in a record one of the interfaces is on which packets have arrived.
const fn arrival(at: u8) -> i16 {
    Field::Arrivals.offset() + at as i16 * 8
}

/// The verdict that lets the next program decide, and delivers the packet after the last.
const VERDICT_NEXT: u32 = u32::MAX;
/// The verdict that drops the packet.
const VERDICT_DROP: u32 = 2;
/// The `tc_index` of packets that arrived with a service address as their source.
const STAMP: u32 = 0x4c53;

const ARP_OPERATION: u32 = 6;
const ARP_SENDER: u32 = 14;
const ARP_TARGET: u32 = 24;
const ARP_LEN: u32 = 28;
const ARP_REPLY: u32 = 2;
const OPERATION_TO_SENDER: i16 = 8;
const OPERATION_TO_TARGET: i16 = 18;
const IPV4_HEADER_LEN: u32 = 20;
const IPV4_SOURCE: i16 = 12;
const IPV4_DESTINATION: i16 = 16;
const IPV6_HEADER_LEN: u32 = 40;
const IPV6_NEXT_HEADER: i16 = 6;
const IPV6_SOURCE: i16 = 8;
const IPV6_DESTINATION: i16 = 24;
const DISCOVERY_LEN: u32 = 24;
const MAC_OPTION_LEN: u32 = 8;
const DISCOVERY_FLAGS: i16 = 4;
const SOLICITED: u32 = 0x40;
const DISCOVERY_TARGET: i16 = 8;
const ICMPV6: u32 = 58;
const NEIGHBOUR_SOLICITATION: u32 = 135;
const NEIGHBOUR_ADVERTISEMENT: u32 = 136;

#[cfg(test)]
mod interpreter;
#[cfg(test)]
mod tests;
