//! Instructions of BPF, and jumps to places that are not yet known.
//!
//! The instruction set is RFC 9669.

/// One instruction of eight bytes, as the kernel reads it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::virtual_ip) struct Instruction {
    /// What to do.
    pub(in crate::virtual_ip) code: u8,
    /// The register changed or compared.
    pub(in crate::virtual_ip) target: u8,
    /// The register read, or a mark of what `immediate` means.
    pub(in crate::virtual_ip) source: u8,
    /// The distance of a jump in instructions, or of a memory access in bytes.
    pub(in crate::virtual_ip) offset: i16,
    /// The constant.
    pub(in crate::virtual_ip) immediate: u32,
}

impl Instruction {
    /// Returns the bytes of the instruction in this machine's order.
    pub(in crate::virtual_ip) fn bytes(self) -> [u8; 8] {
        let registers = if cfg!(target_endian = "little") {
            self.source << 4 | self.target
        } else {
            self.target << 4 | self.source
        };
        let [o0, o1] = self.offset.to_ne_bytes();
        let [i0, i1, i2, i3] = self.immediate.to_ne_bytes();
        [self.code, registers, o0, o1, i0, i1, i2, i3]
    }
}

/// Instructions with jumps to places that are not yet known.
#[derive(Debug)]
pub(super) struct Assembler {
    code: Vec<Instruction>,
    jumps: Vec<(usize, Label)>,
    places: Vec<Option<usize>>,
}

/// A place to jump to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Label(usize);

/// The end of every program, which lets the packet pass.
pub(super) const PASS: Label = Label(0);

impl Assembler {
    pub(super) fn new() -> Self {
        Self { code: Vec::new(), jumps: Vec::new(), places: vec![None] }
    }

    /// Returns a new label, which is to be [placed](Self::place) behind the jumps to it.
    pub(super) fn label(&mut self) -> Label {
        self.places.push(None);
        Label(self.places.len() - 1)
    }

    /// Makes the next instruction the one that jumps to `label` reach.
    pub(super) fn place(&mut self, label: Label) {
        if let Some(place) = self.places.get_mut(label.0) {
            *place = Some(self.code.len());
        }
    }

    /// Copies bytes of the Ethernet frame to [`BUFFER`]; jumps if it is too short.
    pub(super) fn load_ethernet(&mut self, offset: u32, len: u32, short: Label) {
        self.call_copy(CALL_LOAD_BYTES, offset, len);
        self.jump(JUMP_NOT_EQUAL, 0, 0, short);
    }

    /// Copies bytes to [`BUFFER`] that are counted from the network header, whatever is in front of
    /// that; a shorter packet passes.
    pub(super) fn load_network(&mut self, offset: u32, len: u32) {
        let (loaded, pull) = (self.label(), self.label());
        self.call_copy(CALL_LOAD_RELATIVE, offset, len);
        self.jump(JUMP_EQUAL, 0, 0, loaded);
        // The helper reads only the linear part, and some drivers leave headers in fragments.
        self.emit(MOVE, 1, CONTEXT, 0, 0);
        self.emit(LOAD_WORD, 2, CONTEXT, PACKET_LEN, 0);
        self.jump(JUMP_LESS, 2, LONGEST_HEADERS, pull);
        self.emit(MOVE_IMMEDIATE, 2, 0, 0, LONGEST_HEADERS);
        self.place(pull);
        self.emit(CALL, 0, 0, 0, CALL_PULL);
        self.call_copy(CALL_LOAD_RELATIVE, offset, len);
        self.jump(JUMP_NOT_EQUAL, 0, 0, PASS);
        self.place(loaded);
    }

    fn call_copy(&mut self, helper: u32, offset: u32, len: u32) {
        self.emit(MOVE, 1, CONTEXT, 0, 0);
        self.emit(MOVE_IMMEDIATE, 2, 0, 0, offset);
        self.emit(MOVE, 3, FRAME, 0, 0);
        self.emit(ADD_IMMEDIATE, 3, 0, 0, i32::from(BUFFER).cast_unsigned());
        self.emit(MOVE_IMMEDIATE, 4, 0, 0, len);
        self.emit(MOVE_IMMEDIATE, 5, 0, 0, FROM_NETWORK_HEADER);
        self.emit(CALL, 0, 0, 0, helper);
    }

    /// Loads a constant of 64 bits.
    pub(super) fn load_constant(&mut self, register: u8, value: u64) {
        let [a, b, c, d, e, f, g, h] = value.to_le_bytes();
        self.emit(LOAD_CONSTANT, register, 0, 0, u32::from_le_bytes([a, b, c, d]));
        self.emit(0, 0, 0, 0, u32::from_le_bytes([e, f, g, h]));
    }

    /// Loads a pointer to a word of the map.
    pub(super) fn load_pointer(&mut self, register: u8, map: u32, word: usize) {
        self.emit(LOAD_CONSTANT, register, MARK_MAP_VALUE, 0, map);
        self.emit(0, 0, 0, 0, u32::try_from(word * 8).unwrap_or(u32::MAX));
    }

    /// Compares `register` with a constant and jumps.
    pub(super) fn jump(&mut self, code: u8, register: u8, immediate: u32, to: Label) {
        self.jumps.push((self.code.len(), to));
        self.emit(code, register, 0, 0, immediate);
    }

    /// Compares two registers and jumps.
    pub(super) fn jump_register(&mut self, code: u8, left: u8, right: u8, to: Label) {
        self.jumps.push((self.code.len(), to));
        self.emit(code, left, right, 0, 0);
    }

    /// Jumps in any case.
    pub(super) fn go(&mut self, to: Label) {
        self.jump(JUMP, 0, 0, to);
    }

    /// Ends the program with a verdict.
    pub(super) fn exit(&mut self, verdict: u32) {
        self.emit(MOVE_IMMEDIATE, 0, 0, 0, verdict);
        self.emit(EXIT, 0, 0, 0, 0);
    }

    /// Adds an instruction.
    pub(super) fn emit(&mut self, code: u8, target: u8, source: u8, offset: i16, immediate: u32) {
        self.code.push(Instruction { code, target, source, offset, immediate });
    }

    /// Gives each jump its distance, counted from the instruction behind it.
    pub(super) fn link(mut self) -> Vec<Instruction> {
        for (at, label) in self.jumps {
            let place = self.places.get(label.0).copied().flatten();
            if let Some(instruction) = self.code.get_mut(at) {
                // A distance too great loops here, and the kernel refuses the program.
                let distance = place.and_then(|place| place.checked_sub(at + 1));
                instruction.offset = distance.and_then(|it| i16::try_from(it).ok()).unwrap_or(-1);
            }
        }
        self.code
    }
}

/// Register that keeps the packet's handle over calls.
pub(super) const CONTEXT: u8 = 6;
/// Register with what is looked for, or its first half.
pub(super) const KEY: u8 = 7;
/// Register with the second half.
pub(super) const KEY_LOW: u8 = 8;
/// Register that points to the record of what was found.
pub(super) const RECORD: u8 = 9;
/// Register with the end of the stack.
pub(super) const FRAME: u8 = 10;
/// Where on the stack bytes of the packet are copied to.
pub(super) const BUFFER: i16 = -40;

// Fields of `struct __sk_buff`.
pub(super) const PACKET_LEN: i16 = 0;
pub(super) const PACKET_TYPE: i16 = 4;
pub(super) const PACKET_PROTOCOL: i16 = 16;
pub(super) const PACKET_HAS_TAG: i16 = 20;
pub(super) const PACKET_TAG: i16 = 24;
pub(super) const PACKET_PRIORITY: i16 = 32;
pub(super) const PACKET_ARRIVED_ON: i16 = 36;
pub(super) const PACKET_INTERFACE: i16 = 40;
pub(super) const PACKET_TC_INDEX: i16 = 44;

pub(super) const MOVE: u8 = 0xbf;
pub(super) const MOVE_IMMEDIATE: u8 = 0xb7;
pub(super) const ADD_IMMEDIATE: u8 = 0x07;
pub(super) const AND_IMMEDIATE: u8 = 0x57;
pub(super) const LOAD_BYTE: u8 = 0x71;
pub(super) const LOAD_HALF: u8 = 0x69;
pub(super) const LOAD_WORD: u8 = 0x61;
pub(super) const LOAD_DOUBLE: u8 = 0x79;
pub(super) const LOAD_CONSTANT: u8 = 0x18;
pub(super) const STORE_WORD: u8 = 0x63;
pub(super) const STORE_DOUBLE: u8 = 0x7b;
pub(super) const SHIFT_LEFT: u8 = 0x67;
pub(super) const MULTIPLY: u8 = 0x2f;
pub(super) const OR: u8 = 0x4f;
pub(super) const JUMP: u8 = 0x05;
pub(super) const JUMP_EQUAL: u8 = 0x15;
pub(super) const JUMP_NOT_EQUAL: u8 = 0x55;
pub(super) const JUMP_NOT_EQUAL_32: u8 = 0x56;
pub(super) const JUMP_LESS: u8 = 0xa5;
pub(super) const JUMP_EQUAL_REGISTER: u8 = 0x1d;
pub(super) const JUMP_NOT_EQUAL_REGISTER: u8 = 0x5d;
pub(super) const JUMP_LESS_REGISTER: u8 = 0xad;
pub(super) const JUMP_NOT_LESS_REGISTER: u8 = 0x3d;
pub(super) const CALL: u8 = 0x85;
pub(super) const EXIT: u8 = 0x95;
/// In the source field of a constant: it is the place of a map's value.
pub(super) const MARK_MAP_VALUE: u8 = 2;
/// `bpf_skb_load_bytes`, since Linux 4.5.
pub(super) const CALL_LOAD_BYTES: u32 = 26;
/// `bpf_skb_pull_data`, since Linux 4.9.
pub(super) const CALL_PULL: u32 = 39;
/// `bpf_skb_load_bytes_relative`, since Linux 4.18.
pub(super) const CALL_LOAD_RELATIVE: u32 = 68;
/// `bpf_ktime_get_boot_ns`, since Linux 5.8.
pub(super) const CALL_BOOT_TIME: u32 = 125;
/// `BPF_HDR_START_NET`
const FROM_NETWORK_HEADER: u32 = 1;
/// Enough for a tunnel's outer headers, an IPv6 header and a neighbour advertisement.
const LONGEST_HEADERS: u32 = 192;
