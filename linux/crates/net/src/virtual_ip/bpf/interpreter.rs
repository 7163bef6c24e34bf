//! Runs programs as the kernel would, as far as they use it.

use super::assembler::*;

/// The descriptor of the map in programs that are run here.
pub(super) const MAP: u32 = 77;

/// A packet with what the kernel knows of it.
#[derive(Clone, Debug, Default)]
pub(super) struct Packet {
    pub(super) bytes: Vec<u8>,
    /// Where its network header begins.
    pub(super) network: usize,
    /// How many bytes at its end are outside of its linear part.
    pub(super) in_fragments: usize,
    pub(super) protocol: u16,
    pub(super) is_for_other_host: bool,
    pub(super) has_tag: bool,
    pub(super) tag: u16,
    pub(super) arrived_on: u32,
    pub(super) interface: u32,
    pub(super) tc_index: u32,
    pub(super) priority: u32,
    /// How many instructions have run for it.
    pub(super) steps: usize,
}

struct Machine<'a> {
    register: [u64; 11],
    stack: [u8; STACK_LEN],
    packet: &'a mut Packet,
    words: &'a mut [u64],
    now: u64,
}

/// Returns the verdict of a program at the time `now`; `words` are those of the map.
pub(super) fn run(
    program: &[Instruction],
    packet: &mut Packet,
    words: &mut [u64],
    now: u64,
) -> u32 {
    let mut machine = Machine { register: [0; 11], stack: [0; STACK_LEN], packet, words, now };
    (machine.register[1], machine.register[10]) = (PACKET, STACK + STACK_LEN as u64);
    let mut at = 0;
    while program[at].code != EXIT {
        let jump = machine.step(program[at], program[at + 1].immediate);
        machine.packet.steps += 1;
        at += 1 + usize::try_from(jump).expect("no jump goes back");
    }
    u32::try_from(machine.register[0] & 0xffff_ffff).unwrap()
}

impl Machine<'_> {
    /// Returns how many instructions to skip; `high` is the constant of the next one.
    fn step(&mut self, i: Instruction, high: u32) -> i16 {
        let (left, right) = (self.register[i.target as usize], self.register[i.source as usize]);
        let wide = i64::from(i.immediate.cast_signed()).cast_unsigned();
        let [from, to] = [right, left].map(|base| base.wrapping_add_signed(i.offset.into()));
        let when = |is_taken: bool| if is_taken { i.offset } else { 0 };
        self.register[i.target as usize] = match i.code {
            MOVE => right,
            MOVE_IMMEDIATE => wide,
            ADD_IMMEDIATE => left.wrapping_add(wide),
            AND_IMMEDIATE => left & wide,
            SHIFT_LEFT => left << i.immediate,
            MULTIPLY => left.wrapping_mul(right),
            OR => left | right,
            LOAD_BYTE => self.load(from, 1),
            LOAD_HALF => self.load(from, 2),
            LOAD_WORD => self.load(from, 4),
            LOAD_DOUBLE => self.load(from, 8),
            LOAD_CONSTANT if i.source == MARK_MAP_VALUE => {
                assert_eq!(i.immediate, MAP);
                WORDS + u64::from(high)
            }
            LOAD_CONSTANT => u64::from(high) << 32 | u64::from(i.immediate),
            STORE_WORD | STORE_DOUBLE => {
                self.store(to, right);
                left
            }
            CALL => self.call(i.immediate),
            JUMP => return when(true),
            JUMP_EQUAL => return when(left == wide),
            JUMP_NOT_EQUAL => return when(left != wide),
            JUMP_NOT_EQUAL_32 => return when(left & 0xffff_ffff != u64::from(i.immediate)),
            JUMP_LESS => return when(left < wide),
            JUMP_EQUAL_REGISTER => return when(left == right),
            JUMP_NOT_EQUAL_REGISTER => return when(left != right),
            JUMP_LESS_REGISTER => return when(left < right),
            JUMP_NOT_LESS_REGISTER => return when(left >= right),
            code => panic!("instruction {code:#x}"),
        };
        (i.code == LOAD_CONSTANT).into()
    }

    fn load(&self, pointer: u64, len: usize) -> u64 {
        let (at, packet) = (offset(pointer), &self.packet);
        match (pointer & !0xffff_ffff, i16::try_from(at).unwrap_or(-1), len) {
            (WORDS, _, 8) => self.words[at / 8],
            (STACK, _, 1) => self.stack[at].into(),
            (STACK, _, 2) => u16::from_ne_bytes(*self.stack[at..].first_chunk().unwrap()).into(),
            (STACK, _, 4) => u32::from_ne_bytes(*self.stack[at..].first_chunk().unwrap()).into(),
            (STACK, _, 8) => u64::from_ne_bytes(*self.stack[at..].first_chunk().unwrap()),
            (PACKET, PACKET_LEN, 4) => packet.bytes.len() as u64,
            (PACKET, PACKET_TYPE, 4) => 3 * u64::from(packet.is_for_other_host),
            (PACKET, PACKET_PROTOCOL, 4) => packet.protocol.to_be().into(),
            (PACKET, PACKET_HAS_TAG, 4) => packet.has_tag.into(),
            (PACKET, PACKET_TAG, 4) => packet.tag.into(),
            (PACKET, PACKET_ARRIVED_ON, 4) => packet.arrived_on.into(),
            (PACKET, PACKET_INTERFACE, 4) => packet.interface.into(),
            (PACKET, PACKET_TC_INDEX, 4) => packet.tc_index.into(),
            (PACKET, PACKET_PRIORITY, 4) => packet.priority.into(),
            _ => panic!("loads {len} bytes from {pointer:#x}"),
        }
    }

    fn store(&mut self, pointer: u64, value: u64) {
        let (at, low) = (offset(pointer), u32::try_from(value & 0xffff_ffff).unwrap());
        match pointer & !0xffff_ffff {
            WORDS => self.words[at / 8] = value,
            STACK => self.stack[at..at + 4].copy_from_slice(&low.to_ne_bytes()),
            PACKET if i16::try_from(at) == Ok(PACKET_TC_INDEX) => self.packet.tc_index = low,
            PACKET if i16::try_from(at) == Ok(PACKET_PRIORITY) => self.packet.priority = low,
            _ => panic!("stores at {pointer:#x}"),
        }
    }

    fn call(&mut self, helper: u32) -> u64 {
        let [from, to, len] = [2, 3, 4].map(|at| offset(self.register[at]));
        // The kernel forgets these over a call, so a program that reads them is wrong.
        self.register[1..6].fill(0xdead_beef_dead_beef);
        let packet = &mut *self.packet;
        let linear = &packet.bytes[..packet.bytes.len() - packet.in_fragments];
        let bytes = match helper {
            CALL_BOOT_TIME => return self.now,
            CALL_PULL => {
                packet.in_fragments = packet.in_fragments.min(packet.bytes.len() - from);
                return 0;
            }
            CALL_LOAD_BYTES => packet.bytes.get(from..from + len),
            CALL_LOAD_RELATIVE => linear.get(packet.network + from..packet.network + from + len),
            _ => panic!("helper {helper}"),
        };
        let Some(bytes) = bytes else { return (-14_i64).cast_unsigned() };
        self.stack[to..to + len].copy_from_slice(bytes);
        0
    }
}

fn offset(pointer: u64) -> usize {
    usize::try_from(pointer & 0xffff_ffff).unwrap()
}

// What a pointer points into stands in its upper half.
const PACKET: u64 = 1 << 32;
const STACK: u64 = 2 << 32;
const WORDS: u64 = 3 << 32;
const STACK_LEN: usize = 512;
