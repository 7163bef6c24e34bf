//! Changes of tables, chains, rules and sets as netlink messages.

use super::super::message::Writer;
use super::super::subject::Subject;
use super::expression::{ACCEPT, DATA_VALUE, LIST_ITEM, Rule};
use super::set::{Family, GUARD, Set, Standing, octets};

/// Messages that the kernel applies together.
#[derive(Debug)]
pub(super) struct Batch {
    pub(super) table: &'static str,
    writer: Writer,
    first: u32,
    sequence: u32,
    /// Whether the kernel may accept it as no change, and so not raise the ruleset's generation.
    pub(super) may_be_void: bool,
}

/// Where a chain sees packets.
#[derive(Clone, Copy, Debug)]
pub(super) struct Hook<'a> {
    pub(super) number: u32,
    pub(super) priority: i32,
    /// For the family `netdev`.
    pub(super) interface: Option<&'a str>,
}

impl Batch {
    /// Returns an empty batch about the tables named `table`.
    pub(super) fn new(table: &'static str) -> Self {
        Self { table, writer: Writer::default(), first: 0, sequence: 0, may_be_void: false }
    }

    /// Forgets the batch before and begins one.
    pub(super) fn begin(&mut self) {
        self.writer.clear();
        self.may_be_void = false;
        self.first = self.sequence.wrapping_add(1);
        self.frame(BATCH_BEGIN);
    }

    /// Ends the batch; returns its bytes and the numbers of its first and last message, or nothing
    /// if it has no change.
    ///
    /// The last change asks for the acknowledgement. Before Linux 6.10 the messages around a batch
    /// get none, so an empty batch would never be answered.
    pub(super) fn finish(&mut self) -> Option<(&[u8], u32, u32)> {
        if self.sequence == self.first {
            return None;
        }
        self.writer.acknowledge();
        self.frame(BATCH_END);
        Some((self.writer.finish(), self.first, self.sequence))
    }

    /// Removes tables, whether or not they are there.
    pub(super) fn remove_tables(&mut self, families: &[Family]) {
        let table = self.table;
        for family in families.iter().copied() {
            for message in [NEW_TABLE, DELETE_TABLE] {
                self.message(family, message, 0).text(TABLE_NAME, table);
            }
        }
    }

    /// Puts subjects into their sets, for `timeout_ms` or for good. Those that are there stay as
    /// they are.
    pub(super) fn add(
        &mut self,
        standing: Standing,
        subjects: &[Subject],
        timeout_ms: Option<u64>,
    ) {
        self.elements(NEW_ELEMENT, standing, subjects, timeout_ms);
    }

    /// Deletes subjects from their sets; the batch fails if one is not there.
    pub(super) fn delete(&mut self, standing: Standing, subjects: &[Subject]) {
        self.elements(DELETE_ELEMENT, standing, subjects, None);
    }

    /// Deletes subjects from sets with timeouts, whether or not they are there.
    pub(super) fn discard(&mut self, standing: Standing, subjects: &[Subject]) {
        self.add(standing, subjects, Some(BRIEFLY_MS));
        self.delete(standing, subjects);
    }

    /// Has subjects in their sets for `timeout_ms` from now on, whether or not they are there.
    pub(super) fn put(&mut self, standing: Standing, subjects: &[Subject], timeout_ms: u64) {
        self.discard(standing, subjects);
        self.add(standing, subjects, Some(timeout_ms));
    }

    /// Empties the sets that subjects of these kinds are in.
    pub(super) fn flush(&mut self, standing: Standing, kinds: &[Subject]) {
        for subject in kinds.iter().copied() {
            for family in Family::of(subject).iter().copied() {
                if family.sets().iter().any(|set| set.name == standing.set(subject)) {
                    self.flush_set(family, standing.set(subject));
                }
            }
        }
    }

    /// Empties a set.
    pub(super) fn flush_set(&mut self, family: Family, set: &str) {
        self.may_be_void = true;
        let table = self.table;
        let writer = self.message(family, DELETE_ELEMENT, 0);
        writer.text(ELEMENT_TABLE, table);
        writer.text(ELEMENT_SET, set);
    }

    /// Adds subjects to, or deletes them from, their sets: one message for each
    /// set, as a message for each subject would not fit into what the kernel takes at once.
    fn elements(
        &mut self,
        message: u8,
        standing: Standing,
        subjects: &[Subject],
        timeout_ms: Option<u64>,
    ) {
        for family in Family::ALL {
            for set in family.sets().iter().filter(|set| standing.has(set)) {
                let is_in = |subject: &&Subject| {
                    Family::of(**subject).contains(&family) && standing.set(**subject) == set.name
                };
                let subjects = subjects.iter().filter(is_in);
                let keys: Vec<Vec<u8>> = subjects.map(|subject| octets(*subject)).collect();
                if !keys.is_empty() {
                    self.change_set(family, message, set.name, &keys, timeout_ms);
                }
            }
        }
    }

    /// Adds a guard for `timeout_ms`.
    pub(super) fn add_guard(&mut self, key: u32, timeout_ms: u64) {
        let key = [key.to_be_bytes()];
        self.change_set(Family::Inet, NEW_ELEMENT, GUARD, &key, Some(timeout_ms));
    }

    /// Deletes a guard.
    pub(super) fn delete_guard(&mut self, key: u32) {
        self.change_set(Family::Inet, DELETE_ELEMENT, GUARD, &[key.to_be_bytes()], None);
    }

    /// Adds a table with its sets.
    pub(super) fn add_table(&mut self, family: Family, sets: &[Set]) {
        let table = self.table;
        self.message(family, NEW_TABLE, CREATE).text(TABLE_NAME, table);
        for (number, set) in (1..).zip(sets) {
            self.add_set(family, number, (set.name, set));
        }
    }

    /// Adds a set.
    pub(super) fn add_set(&mut self, family: Family, number: u32, (name, set): (&str, &Set)) {
        let table = self.table;
        let writer = self.message(family, NEW_SET, CREATE);
        writer.text(SET_TABLE, table);
        writer.text(SET_NAME, name);
        writer.number(SET_FLAGS, if set.times_out { SET_TIMES_OUT } else { 0 });
        writer.number(SET_KEY_KIND, set.key_kind);
        writer.number(SET_KEY_LEN, set.key_len);
        writer.number(SET_NUMBER, number);
        if set.is_in_host_order() {
            writer.attribute(SET_NOTES, &[&[0, 4], &1_u32.to_ne_bytes()[..]].concat());
        }
    }

    /// Adds a chain at a hook which lets pass what no rule drops.
    pub(super) fn add_chain(&mut self, family: Family, chain: &str, hook: Hook<'_>) {
        self.add_base_chain(family, chain, hook).text(CHAIN_KIND, "filter");
    }

    /// Adds a chain at a hook that sees the first packet of each connection, and may translate it.
    pub(super) fn add_nat_chain(&mut self, family: Family, chain: &str, hook: Hook<'_>) {
        self.add_base_chain(family, chain, hook).text(CHAIN_KIND, "nat");
    }

    /// Adds a chain that rules can jump to.
    pub(super) fn add_regular_chain(&mut self, family: Family, chain: &str) -> &mut Writer {
        let table = self.table;
        let writer = self.message(family, NEW_CHAIN, CREATE);
        writer.text(CHAIN_TABLE, table);
        writer.text(CHAIN_NAME, chain);
        writer
    }

    fn add_base_chain(&mut self, family: Family, chain: &str, hook: Hook<'_>) -> &mut Writer {
        let writer = self.add_regular_chain(family, chain);
        writer.nest(CHAIN_HOOK, |inside| {
            inside.number(HOOK_NUMBER, hook.number);
            inside.number(HOOK_PRIORITY, hook.priority.cast_unsigned());
            if let Some(interface) = hook.interface {
                inside.text(HOOK_ADAPTER, interface);
            }
        });
        writer.number(CHAIN_POLICY, ACCEPT);
        writer
    }

    /// Appends a rule of what `write` adds.
    pub(super) fn add_rule(
        &mut self,
        family: Family,
        chain: &str,
        write: impl FnOnce(&mut Rule<'_>),
    ) {
        let table = self.table;
        let writer = self.message(family, NEW_RULE, CREATE | APPEND);
        writer.text(RULE_TABLE, table);
        writer.text(RULE_CHAIN, chain);
        writer.nest(RULE_EXPRESSIONS, |writer| write(&mut Rule::new(writer)));
    }

    /// Adds or deletes elements of a set.
    pub(super) fn change_set(
        &mut self,
        family: Family,
        message: u8,
        set: &str,
        keys: &[impl AsRef<[u8]>],
        timeout_ms: Option<u64>,
    ) {
        let flags = if message == NEW_ELEMENT { CREATE } else { 0 };
        let table = self.table;
        let writer = self.message(family, message, flags);
        writer.text(ELEMENT_TABLE, table);
        writer.text(ELEMENT_SET, set);
        writer.nest(ELEMENTS, |list| {
            for key in keys {
                list.nest(LIST_ITEM, |element| {
                    element.nest(ELEMENT_KEY, |value| value.attribute(DATA_VALUE, key.as_ref()));
                    if let Some(timeout_ms) = timeout_ms {
                        element.attribute(ELEMENT_TIMEOUT, &timeout_ms.to_be_bytes());
                    }
                });
            }
        });
    }

    /// Begins a message about a table of `family`.
    fn message(&mut self, family: Family, message: u8, flags: u16) -> &mut Writer {
        self.sequence = self.sequence.wrapping_add(1);
        self.writer.begin(SUBSYSTEM << 8 | u16::from(message), REQUEST | flags, self.sequence);
        self.writer.put(&[family as u8, 0, 0, 0]);
        &mut self.writer
    }

    /// Writes one of the messages around the batch.
    fn frame(&mut self, kind: u16) {
        self.sequence = self.sequence.wrapping_add(1);
        self.writer.begin(kind, REQUEST, self.sequence);
        let [high, low] = SUBSYSTEM.to_be_bytes();
        self.writer.put(&[0, 0, high, low]);
    }
}

/// The kernel describes an object by the message that adds one, which comes before the question.
pub(super) const fn answer_to(question: u16) -> u16 {
    question - 1
}

pub(super) const GET_TABLE: u16 = SUBSYSTEM << 8 | 1;
pub(super) const GET_CHAIN: u16 = SUBSYSTEM << 8 | 4;
pub(super) const GET_RULE: u16 = SUBSYSTEM << 8 | 7;
pub(super) const GET_SET: u16 = SUBSYSTEM << 8 | 10;
pub(super) const GET_ELEMENT: u16 = SUBSYSTEM << 8 | 13;
pub(super) const GET_GENERATION: u16 = SUBSYSTEM << 8 | 16;
const SUBSYSTEM: u16 = 10;
const BATCH_BEGIN: u16 = 16;
const BATCH_END: u16 = 17;
const NEW_TABLE: u8 = 0;
const DELETE_TABLE: u8 = 2;
const NEW_CHAIN: u8 = 3;
const NEW_RULE: u8 = 6;
const NEW_SET: u8 = 9;
pub(super) const NEW_ELEMENT: u8 = 12;
pub(super) const DELETE_ELEMENT: u8 = 14;

const REQUEST: u16 = 0x001;
const CREATE: u16 = 0x400;
const APPEND: u16 = 0x800;

pub(super) const TABLE_NAME: u16 = 1;
pub(super) const TABLE_FLAGS: u16 = 2;
pub(super) const CHAIN_TABLE: u16 = 1;
pub(super) const CHAIN_NAME: u16 = 3;
pub(super) const CHAIN_HOOK: u16 = 4;
pub(super) const CHAIN_POLICY: u16 = 5;
pub(super) const CHAIN_KIND: u16 = 7;
pub(super) const HOOK_NUMBER: u16 = 1;
const HOOK_PRIORITY: u16 = 2;
const HOOK_ADAPTER: u16 = 3;
pub(super) const RULE_TABLE: u16 = 1;
pub(super) const RULE_CHAIN: u16 = 2;
pub(super) const RULE_EXPRESSIONS: u16 = 4;
const SET_TABLE: u16 = 1;
pub(super) const SET_NAME: u16 = 2;
pub(super) const SET_FLAGS: u16 = 3;
const SET_KEY_KIND: u16 = 4;
const SET_KEY_LEN: u16 = 5;
const SET_NUMBER: u16 = 10;
/// What the kernel keeps for `nft`: a kind, a length and a value each.
const SET_NOTES: u16 = 13;
const SET_TIMES_OUT: u32 = 0x10;
pub(super) const ELEMENT_TABLE: u16 = 1;
pub(super) const ELEMENT_SET: u16 = 2;
pub(super) const ELEMENTS: u16 = 3;
pub(super) const ELEMENT_KEY: u16 = 1;
pub(super) const ELEMENT_TIMEOUT: u16 = 4;

/// A timeout for elements that are deleted in the batch which adds them.
const BRIEFLY_MS: u64 = 1000;

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the types of the messages that ask for an acknowledgement.
    fn acknowledged(mut bytes: &[u8]) -> Vec<u16> {
        let mut kinds = Vec::new();
        while let Some(len) = bytes.first_chunk().copied().map(u32::from_ne_bytes) {
            let [kind, flags] = [4, 6].map(|at| u16::from_ne_bytes([bytes[at], bytes[at + 1]]));
            kinds.extend((i32::from(flags) & libc::NLM_F_ACK != 0).then_some(kind));
            bytes = &bytes[len as usize..];
        }
        kinds
    }

    #[test]
    fn no_batch_is_empty_and_only_a_change_is_acknowledged() {
        let mut batch = Batch::new("test");
        let mut delete = |subjects: &[Subject]| {
            batch.begin();
            batch.delete(Standing::Live, subjects);
            batch.finish().map(|(bytes, ..)| acknowledged(bytes))
        };
        let address = std::net::IpAddr::from([10, 77, 0, 100]).into();
        let deletion = SUBSYSTEM << 8 | u16::from(DELETE_ELEMENT);
        assert_eq!(delete(&[]), None);
        assert_eq!(delete(&[address, Subject::Vacant]), Some(vec![deletion]));
        assert_eq!(delete(&[Subject::Vacant]), None);
    }
}
