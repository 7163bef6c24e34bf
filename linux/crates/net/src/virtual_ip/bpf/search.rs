//! The parts of a program that find the subject which a packet names.
//!
//! Each goes on with [`RECORD`] pointing to the subject's record, or jumps to `otherwise`.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use super::super::netlink::LOOPBACK;
use super::super::subject::Subject;
use super::assembler::{
    AND_IMMEDIATE, BUFFER, CALL, CALL_BOOT_TIME, CONTEXT, FRAME, JUMP_EQUAL, JUMP_EQUAL_REGISTER,
    JUMP_LESS, JUMP_LESS_REGISTER, JUMP_NOT_EQUAL, JUMP_NOT_EQUAL_32, JUMP_NOT_EQUAL_REGISTER, KEY,
    KEY_LOW, LOAD_DOUBLE, LOAD_HALF, LOAD_WORD, Label, MOVE_IMMEDIATE, MULTIPLY, OR,
    PACKET_HAS_TAG, PACKET_INTERFACE, PACKET_PRIORITY, PACKET_TAG, PASS, RECORD, SHIFT_LEFT,
    STORE_WORD,
};
use super::word::{self, Field};
use super::{ProgramWriter, Role, VERDICT_DROP, translated_priority};

impl<'a> ProgramWriter<'a> {
    /// Returns the IPv4 addresses with their places.
    pub(super) fn ipv4(&self) -> impl Iterator<Item = (usize, Ipv4Addr)> + use<'a> {
        self.subjects.iter().enumerate().filter_map(|(place, subject)| match subject {
            Subject::Ip(IpAddr::V4(ip), _) => Some((place, *ip)),
            _ => None,
        })
    }

    /// Returns the IPv6 addresses with their places.
    pub(super) fn ipv6(&self) -> impl Iterator<Item = (usize, Ipv6Addr)> + use<'a> {
        self.subjects.iter().enumerate().filter_map(|(place, subject)| match subject {
            Subject::Ip(IpAddr::V6(ip), _) | Subject::LinkLocal(ip, _) => Some((place, *ip)),
            _ => None,
        })
    }

    /// Finds the MAC address from which the frame comes.
    pub(super) fn find_mac(&mut self, otherwise: Label) {
        let found = self.code.label();
        self.load_source_mac();
        for (place, subject) in self.subjects.iter().enumerate() {
            if let Subject::Mac(mac) = subject {
                let next = self.code.label();
                self.code.load_constant(1, word::of_mac(*mac));
                self.code.jump_register(JUMP_NOT_EQUAL_REGISTER, KEY, 1, next);
                self.point_to(place);
                self.code.go(found);
                self.code.place(next);
            }
        }
        self.code.go(otherwise);
        self.code.place(found);
    }

    /// Finds the address that the packet's [priority](translated_priority) names.
    pub(super) fn find_translated(&mut self, otherwise: Label) {
        self.code.emit(LOAD_WORD, KEY, CONTEXT, PACKET_PRIORITY, 0);
        self.code.jump(JUMP_LESS, KEY, translated_priority(0), otherwise);
        let addresses =
            self.subjects.iter().enumerate().filter(|it| matches!(it.1, Subject::Ip(..)));
        self.find_word(addresses.map(|(place, _)| (place, translated_priority(place))), otherwise);
    }

    /// Finds the IPv4 address at `offset` of the loaded bytes.
    pub(super) fn find_ipv4(&mut self, offset: i16, otherwise: Label) {
        self.code.emit(LOAD_WORD, KEY, FRAME, BUFFER + offset, 0);
        let keys = self.ipv4().map(|(place, ip)| (place, u32::from_ne_bytes(ip.octets())));
        self.find_word(keys, otherwise);
    }

    /// Finds the place whose key is in [`KEY`].
    fn find_word(&mut self, keys: impl Iterator<Item = (usize, u32)>, otherwise: Label) {
        let found = self.code.label();
        for (place, key) in keys {
            let next = self.code.label();
            // Compared in 32 bits: a key is never sign-extended, and the constant would be.
            self.code.jump(JUMP_NOT_EQUAL_32, KEY, key, next);
            self.point_to(place);
            self.code.go(found);
            self.code.place(next);
        }
        self.code.go(otherwise);
        self.code.place(found);
    }

    /// Finds the IPv6 address at `offset` of the loaded bytes.
    pub(super) fn find_ipv6(&mut self, offset: i16, otherwise: Label) {
        let found = self.code.label();
        if self.ipv6().any(|(_, ip)| ip.is_unicast_link_local()) {
            self.prepare_link_local();
        }
        self.code.emit(LOAD_DOUBLE, KEY, FRAME, BUFFER + offset, 0);
        self.code.emit(LOAD_DOUBLE, KEY_LOW, FRAME, BUFFER + offset + 8, 0);
        let mut distinct = BTreeMap::<Ipv6Addr, Vec<usize>>::new();
        self.ipv6().for_each(|(place, ip)| distinct.entry(ip).or_default().push(place));
        // No match goes on to other addresses: the verifier would follow each through all of them.
        for (ip, places) in distinct {
            let next = self.code.label();
            for (key, half) in [KEY, KEY_LOW].into_iter().zip(halves(ip)) {
                self.code.load_constant(1, half);
                self.code.jump_register(JUMP_NOT_EQUAL_REGISTER, key, 1, next);
            }
            let is_link_local = ip.is_unicast_link_local();
            for place in places {
                self.point_to(place);
                if is_link_local {
                    self.go_if_on_its_link(found);
                }
            }
            self.code.go(if is_link_local { otherwise } else { found });
            self.code.place(next);
        }
        self.code.go(otherwise);
        self.code.place(found);
    }

    /// Loads the segment into register 3. On egress, register 0 gets the time if the interface
    /// is loopback, else the end of time.
    fn prepare_link_local(&mut self) {
        if self.role == Role::Egress {
            let prepared = self.code.label();
            self.code.emit(MOVE_IMMEDIATE, 0, 0, 0, u32::MAX);
            self.code.emit(LOAD_WORD, 3, CONTEXT, PACKET_INTERFACE, 0);
            self.code.jump(JUMP_NOT_EQUAL, 3, LOOPBACK, prepared);
            self.code.emit(CALL, 0, 0, 0, CALL_BOOT_TIME);
            self.code.place(prepared);
        }
        self.load_segment(3);
    }

    /// Loads the packet's interface, with the id of its VLAN in the upper half: so a tagged frame
    /// is of no interface. Overwrites register 2, and has no jump for the verifier to follow.
    pub(super) fn load_segment(&mut self, register: u8) {
        self.code.emit(LOAD_WORD, register, CONTEXT, PACKET_TAG, 0);
        self.code.emit(AND_IMMEDIATE, register, 0, 0, VLAN_ID);
        // Older kernels remove a tag by clearing only this flag.
        self.code.emit(LOAD_WORD, 2, CONTEXT, PACKET_HAS_TAG, 0);
        self.code.emit(MULTIPLY, register, 2, 0, 0);
        self.code.emit(SHIFT_LEFT, register, 0, 0, 32);
        self.code.emit(LOAD_WORD, 2, CONTEXT, PACKET_INTERFACE, 0);
        self.code.emit(OR, register, 2, 0, 0);
    }

    /// Jumps to `found` if the packet is on the interface of a link-local address. Packets on
    /// loopback do not say which interface they mean, so there any that is closed counts.
    fn go_if_on_its_link(&mut self, found: Label) {
        let next = self.code.label();
        for field in [Field::Base, Field::Seat] {
            self.load(1, field);
            self.code.jump_register(JUMP_EQUAL_REGISTER, 3, 1, found);
        }
        if self.role == Role::Egress {
            for (field, to) in [(Field::Deadline, next), (Field::Installed, found)] {
                self.load(1, field);
                self.code.jump_register(JUMP_LESS_REGISTER, 0, 1, to);
            }
        }
        self.code.place(next);
    }

    /// Drops ARP whose loaded sender belongs to a group with another MAC address than the frame's.
    /// The sender stays loaded.
    pub(super) fn drop_arp_from_other_macs(&mut self) {
        if !self.subjects.iter().any(|subject| subject.bound().is_some()) {
            return;
        }
        self.code.emit(LOAD_WORD, RECORD, FRAME, BUFFER, 0);
        self.load_source_mac();
        for (ip, mac) in self.subjects.iter().filter_map(Subject::bound) {
            let next = self.code.label();
            self.code.jump(JUMP_NOT_EQUAL_32, RECORD, u32::from_ne_bytes(ip.octets()), next);
            self.code.load_constant(1, word::of_mac(mac));
            self.code.jump_register(JUMP_EQUAL_REGISTER, KEY, 1, next);
            self.code.exit(VERDICT_DROP);
            self.code.place(next);
        }
        self.code.emit(STORE_WORD, FRAME, RECORD, BUFFER, 0);
    }

    /// Loads the source of the frame into [`KEY`], as [`word::of_mac`] has it.
    pub(super) fn load_source_mac(&mut self) {
        self.load_mac(SOURCE_MAC, PASS);
    }

    /// Lets a frame pass that has this process's trailer behind a packet of `len` bytes.
    pub(super) fn pass_own_trailer(&mut self, len: u32) {
        let other = self.code.label();
        self.load_mac(ETHERNET_HEADER_LEN + len, other);
        // Padding is no trailer, even while the map has none.
        self.code.jump(JUMP_EQUAL, KEY, 0, other);
        self.code.load_pointer(2, self.map, 0);
        self.code.emit(LOAD_DOUBLE, 1, 2, 0, 0);
        self.code.jump_register(JUMP_EQUAL_REGISTER, KEY, 1, PASS);
        self.code.place(other);
    }

    /// Loads six bytes of the frame into [`KEY`]; jumps if it is too short.
    fn load_mac(&mut self, offset: u32, short: Label) {
        self.code.load_ethernet(offset, 6, short);
        self.code.emit(LOAD_WORD, KEY, FRAME, BUFFER, 0);
        self.code.emit(LOAD_HALF, KEY_LOW, FRAME, BUFFER + 4, 0);
        self.code.emit(SHIFT_LEFT, KEY_LOW, 0, 0, 32);
        self.code.emit(OR, KEY, KEY_LOW, 0, 0);
    }

    fn point_to(&mut self, place: usize) {
        self.code.load_pointer(RECORD, self.map, Field::Deadline.of(place));
    }
}

/// Returns an address as two words in the order in which memory has them.
fn halves(address: Ipv6Addr) -> [u64; 2] {
    let [a, b, c, d, e, f, g, h, rest @ ..] = address.octets();
    [u64::from_ne_bytes([a, b, c, d, e, f, g, h]), u64::from_ne_bytes(rest)]
}

const SOURCE_MAC: u32 = 6;
const ETHERNET_HEADER_LEN: u32 = 14;
/// The bits of a tag that name the VLAN. If they are 0, the tag only gives a priority.
const VLAN_ID: u32 = 0xfff;
