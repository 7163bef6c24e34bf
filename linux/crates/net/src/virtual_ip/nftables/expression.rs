//! The expressions of an nftables rule: load a value, compare it, decide.

use super::super::message::Writer;
use super::set::Family;

/// Which way a packet of a tracked connection goes.
#[derive(Clone, Copy, Debug)]
pub(super) enum Direction {
    Original = 0,
    Reply = 1,
}

/// The expressions of a rule; what is loaded goes through the first register.
#[derive(Debug)]
pub(super) struct Rule<'a> {
    writer: &'a mut Writer,
}

impl<'a> Rule<'a> {
    /// Returns a rule without expressions, to be written by `writer`.
    pub(super) const fn new(writer: &'a mut Writer) -> Self {
        Self { writer }
    }

    /// Loads bytes of a header.
    pub(super) fn payload(&mut self, base: u32, offset: u32, len: u32) -> &mut Self {
        self.payload_to(REGISTER, base, offset, len)
    }

    /// Loads them behind the name of an interface that is loaded.
    pub(super) fn and_payload(&mut self, base: u32, offset: u32, len: u32) -> &mut Self {
        self.payload_to(REGISTER + 1, base, offset, len)
    }

    fn payload_to(&mut self, register: u32, base: u32, offset: u32, len: u32) -> &mut Self {
        self.expression("payload", |data| {
            for (kind, value) in (1..).zip([register, base, offset, len]) {
                data.number(kind, value);
            }
        })
    }

    /// Goes on where what the kernel knows of the packet is `value`.
    pub(super) fn meta(&mut self, key: u32, value: u8) -> &mut Self {
        self.load(key).equal(&[value])
    }

    /// Loads the name of the interface by which the packet leaves.
    pub(super) fn out_name(&mut self) -> &mut Self {
        self.load(META_OUT_NAME)
    }

    /// Loads the name of the interface by which it has come.
    pub(super) fn in_name(&mut self) -> &mut Self {
        self.load(META_IN_NAME)
    }

    /// Loads the name of an interface behind an IPv6 address that is loaded.
    pub(super) fn and_name(&mut self, key: u32) -> &mut Self {
        self.expression("meta", |data| {
            data.number(1, REGISTER + 1);
            data.number(2, key);
        })
    }

    /// Goes on where the packet has come by no interface. In `postrouting` that needs Linux 5.5.
    pub(super) fn sent_here(&mut self) -> &mut Self {
        self.load(META_IN_INDEX).equal(&[0; 4])
    }

    /// Gives the packet a priority.
    pub(super) fn set_priority(&mut self, priority: u32) -> &mut Self {
        self.set(META_PRIORITY, priority)
    }

    /// Gives the packet a mark.
    pub(super) fn set_mark(&mut self, mark: u32) -> &mut Self {
        self.set(META_MARK, mark)
    }

    fn set(&mut self, key: u32, value: u32) -> &mut Self {
        self.expression("immediate", |data| {
            data.number(1, REGISTER);
            data.nest(2, |inside| inside.attribute(DATA_VALUE, &value.to_ne_bytes()));
        })
        .expression("meta", |data| {
            data.number(2, key);
            data.number(3, REGISTER);
        })
    }

    /// Goes on where the packet goes this way in its connection.
    pub(super) fn direction(&mut self, direction: Direction) -> &mut Self {
        self.tracked(CT_DIRECTION, None).equal(&[direction as u8])
    }

    /// Goes on where the packet's connection has this flag.
    pub(super) fn status(&mut self, flag: u32) -> &mut Self {
        self.tracked(CT_STATUS, None).bitwise(flag.to_ne_bytes(), [0; 4]).differs(&[0; 4])
    }

    /// Loads the destination that the packet's connection had before NAT.
    pub(super) fn original_destination(&mut self, family: Family) -> &mut Self {
        let key = if family == Family::Ipv4 { CT_DESTINATION_IPV4 } else { CT_DESTINATION_IPV6 };
        self.tracked(key, Some(Direction::Original))
    }

    /// Ends by making the address that is loaded the destination of the connection.
    pub(super) fn dnat(&mut self, family: Family) {
        self.expression("nat", |data| {
            for (kind, value) in (1..).zip([NAT_DESTINATION, family as u32, REGISTER]) {
                data.number(kind, value);
            }
        });
    }

    /// Loads what connection tracking knows of the packet.
    fn tracked(&mut self, key: u32, direction: Option<Direction>) -> &mut Self {
        self.expression("ct", |data| {
            data.number(1, REGISTER);
            data.number(2, key);
            if let Some(direction) = direction {
                data.attribute(3, &[direction as u8]);
            }
        })
    }

    /// Loads what the kernel knows of the packet.
    fn load(&mut self, key: u32) -> &mut Self {
        self.expression("meta", |data| {
            data.number(1, REGISTER);
            data.number(2, key);
        })
    }

    /// Goes on where what is loaded is `value`.
    pub(super) fn equal(&mut self, value: &[u8]) -> &mut Self {
        self.compare(0, value)
    }

    /// Goes on where what is loaded is not `value`.
    pub(super) fn differs(&mut self, value: &[u8]) -> &mut Self {
        self.compare(1, value)
    }

    /// Compares what is loaded with `value`.
    fn compare(&mut self, how: u32, value: &[u8]) -> &mut Self {
        self.expression("cmp", |data| {
            data.number(1, REGISTER);
            data.number(2, how);
            data.nest(3, |inside| inside.attribute(DATA_VALUE, value));
        })
    }

    /// Goes on where what is loaded is in a set.
    pub(super) fn within(&mut self, set: &str) -> &mut Self {
        self.lookup(set, 0)
    }

    /// Goes on where what is loaded is not in a set.
    pub(super) fn outside(&mut self, set: &str) -> &mut Self {
        self.lookup(set, 1)
    }

    /// Loads a constant, in the only way that `nft` can write: a mark with all its bits replaced.
    pub(super) fn constant(&mut self, value: [u8; 4]) -> &mut Self {
        self.load(META_MARK).bitwise([0; 4], value)
    }

    /// Keeps the bits `mask` of what is loaded, and then inverts the bits `inverted`.
    fn bitwise(&mut self, mask: [u8; 4], inverted: [u8; 4]) -> &mut Self {
        self.expression("bitwise", |data| {
            for (kind, number) in (1..).zip([REGISTER, REGISTER, 4]) {
                data.number(kind, number);
            }
            for (kind, bytes) in [(4, mask), (5, inverted)] {
                data.nest(kind, |inside| inside.attribute(DATA_VALUE, &bytes));
            }
        })
    }

    /// Goes on where the address that `which` names is installed on this machine.
    pub(super) fn local(&mut self, which: u32) -> &mut Self {
        self.address_type(which).equal(&LOCAL)
    }

    /// Goes on where it is not.
    pub(super) fn remote(&mut self, which: u32) -> &mut Self {
        self.address_type(which).differs(&LOCAL)
    }

    fn address_type(&mut self, which: u32) -> &mut Self {
        self.expression("fib", |data| {
            for (kind, value) in (1..).zip([REGISTER, 3, which]) {
                data.number(kind, value);
            }
        })
    }

    /// Ends with a verdict.
    pub(super) fn verdict(&mut self, verdict: u32) {
        self.decide(verdict, None);
    }

    /// Ends by running a regular chain.
    pub(super) fn jump(&mut self, chain: &str) {
        self.decide(JUMP, Some(chain));
    }

    fn decide(&mut self, code: u32, chain: Option<&str>) {
        let write = |verdict: &mut Writer| {
            verdict.number(1, code);
            chain.into_iter().for_each(|chain| verdict.text(2, chain));
        };
        self.expression("immediate", |data| {
            data.number(1, 0);
            data.nest(2, |inside| inside.nest(2, write));
        });
    }

    /// Goes on where what is loaded is in a set, or by the flag of 1 where it is not.
    fn lookup(&mut self, set: &str, flags: u32) -> &mut Self {
        self.expression("lookup", |data| {
            data.text(1, set);
            data.number(2, REGISTER);
            data.number(5, flags);
        })
    }

    /// Adds an expression.
    fn expression(&mut self, name: &str, write: impl FnOnce(&mut Writer)) -> &mut Self {
        self.writer.nest(LIST_ITEM, |item| {
            item.text(1, name);
            item.nest(2, write);
        });
        self
    }
}

pub(super) const DATA_VALUE: u16 = 1;
pub(super) const LIST_ITEM: u16 = 1;
pub(super) const DROP: u32 = 0;
pub(super) const ACCEPT: u32 = 1;
pub(super) const JUMP: u32 = (-3_i32).cast_unsigned();
/// The first register of sixteen bytes.
pub(super) const REGISTER: u32 = 1;
pub(super) const ETHERNET: u32 = 0;
pub(super) const NETWORK: u32 = 1;
const META_PRIORITY: u32 = 2;
const META_MARK: u32 = 3;
const META_IN_INDEX: u32 = 4;
pub(super) const META_IN_NAME: u32 = 6;
pub(super) const META_OUT_NAME: u32 = 7;
pub(super) const META_FAMILY: u32 = 15;
pub(super) const IPV4: u8 = 2;
pub(super) const IPV6: u8 = 10;
/// `RTN_LOCAL`
const LOCAL: [u8; 4] = 2_u32.to_ne_bytes();
pub(super) const LOCAL_SOURCE: u32 = 1;
pub(super) const LOCAL_DESTINATION: u32 = 2;
/// With one of those: only an address of the interface by which the packet leaves is local.
pub(super) const ON_WAY_OUT: u32 = 16;
const CT_DIRECTION: u32 = 1;
const CT_STATUS: u32 = 2;
const CT_DESTINATION_IPV4: u32 = 20;
const CT_DESTINATION_IPV6: u32 = 22;
const NAT_DESTINATION: u32 = 1;
