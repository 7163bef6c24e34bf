//! Whether tables still contain what was put into them.
//!
//! Kernels differ in how they list a rule. So tables are read back right after each change, and
//! later compared with that. Both steps use the generation of the ruleset, which the kernel raises
//! by one for each batch: what is read back counts only if nobody else has sent a batch meanwhile,
//! and nothing is compared until somebody has.
//!
//! No request here takes the ruleset's lock, or lists the rules or chains of other tables.

use std::collections::BTreeSet;

use super::super::error::Error;
use super::super::message::{Attributes, Message, NETFILTER_HEADER_LEN};
use super::super::netlink::Netlink;
use super::super::subject::Subject;
use super::Nftables;
use super::batch::{
    CHAIN_HOOK, CHAIN_KIND, CHAIN_NAME, CHAIN_POLICY, ELEMENT_KEY, ELEMENT_SET, ELEMENT_TIMEOUT,
    ELEMENTS, GET_CHAIN, GET_ELEMENT, GET_GENERATION, GET_RULE, GET_SET, GET_TABLE, RULE_CHAIN,
    RULE_EXPRESSIONS, SET_FLAGS, SET_NAME, TABLE_FLAGS, TABLE_NAME, answer_to,
};
use super::expression::DATA_VALUE;
use super::set::{Family, Standing, octets};

/// The tables as they were after their last change by this connection.
#[derive(Debug)]
pub(super) struct Intended {
    tables: Vec<(Family, Content)>,
    /// How many batches others had sent when the tables were last seen so.
    foreign: u32,
}

/// What has become of the tables.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Finding {
    /// Nobody else has changed the ruleset.
    Untouched,
    /// Somebody has. Of these tables, only elements with a timeout may differ.
    Intact,
    /// They differ, are gone, or cannot be compared.
    Altered,
}

/// One table, without handles and without the elements that time out.
#[derive(Debug, Default, PartialEq, Eq)]
struct Content {
    /// Its flags, and its number of chains, sets and other objects.
    table: Vec<Fields>,
    rules: Vec<Fields>,
    chains: Vec<Fields>,
    sets: Vec<Fields>,
    /// Each with the name of its set. The kernel lists them in no fixed order.
    elements: BTreeSet<(Vec<u8>, Vec<u8>)>,
}

/// The values of some attributes of an object. A missing one is empty.
type Fields = Vec<Vec<u8>>;

impl Nftables {
    /// Compares the tables with what they were after their last change.
    pub(super) fn inspect(&mut self) -> Finding {
        let (Some(intended), Ok(foreign)) = (self.intended.take(), self.foreign_batches()) else {
            return Finding::Altered;
        };
        let finding = if foreign == intended.foreign {
            Finding::Untouched
        } else if intended.tables.iter().all(|(at, it)| self.read(*at).as_ref() == Ok(it)) {
            Finding::Intact
        } else {
            return Finding::Altered;
        };
        self.intended = Some(Intended { foreign, ..intended });
        finding
    }

    /// Lets `install` replace the tables of `families`, and remembers the result.
    pub(super) fn replace_tables(
        &mut self,
        families: &[Family],
        install: impl FnOnce(&mut Self) -> Result<(), Error>,
    ) -> Result<(), Error> {
        self.intended = None;
        let foreign = self.foreign_batches()?;
        install(self)?;
        self.remember(families, foreign);
        Ok(())
    }

    /// Lets `change` add to the tables or take from them. Tables that were altered before stay so.
    pub(super) fn amend_tables(
        &mut self,
        change: impl FnOnce(&mut Self) -> Result<(), Error>,
    ) -> Result<(), Error> {
        self.inspect();
        let before = self.intended.take();
        let outcome = change(self);
        if let Some(Intended { tables, foreign }) = before {
            let families: Vec<Family> = tables.iter().map(|(family, _)| *family).collect();
            self.remember(&families, foreign);
        }
        outcome
    }

    /// Returns the elements of all sets of a table that do not time out.
    pub(super) fn permanent_keys(&mut self, family: Family) -> Result<Vec<Vec<u8>>, Error> {
        Ok(self.read(family)?.elements.into_iter().map(|(_, key)| key).collect())
    }

    /// Takes in that the sets `known` have `subjects`. To read that back would fail beside a batch
    /// of somebody else, and new tables close every address for a moment.
    pub(super) fn intend_known(&mut self, subjects: &[Subject]) {
        let known = subjects.iter().filter(|it| matches!(it, Subject::Ip(..)));
        let element =
            |it: &Subject| ([Standing::Known.set(*it), "\0"].concat().into(), octets(*it));
        let mut tables = self.intended.iter_mut().flat_map(|it| &mut it.tables);
        if let Some((_, content)) = tables.find(|(family, _)| *family == Family::Inet) {
            // The elements of its other sets time out.
            content.elements = known.map(element).collect();
        }
    }

    /// Reads the tables back. That counts if others have still sent only `foreign` batches.
    fn remember(&mut self, families: &[Family], foreign: u32) {
        let tables = families.iter().map(|at| Some((*at, self.read(*at).ok()?)));
        let tables: Option<Vec<_>> = tables.collect();
        let is_undisturbed = self.foreign_batches() == Ok(foreign);
        self.intended =
            tables.filter(|_| is_undisturbed).map(|tables| Intended { tables, foreign });
    }

    /// Returns a number that grows with each batch that this connection has not counted.
    fn foreign_batches(&mut self) -> Result<u32, Error> {
        let mut generation = None;
        self.netlink.begin(GET_GENERATION, 0).put(&[0; NETFILTER_HEADER_LEN]);
        self.netlink.ask(
            || READ.to_owned(),
            |answer| generation = answer.attributes(NETFILTER_HEADER_LEN).number(GENERATION),
        )?;
        let generation = generation.ok_or_else(|| Error::NoAnswer { what: READ.to_owned() })?;
        Ok(generation.wrapping_sub(self.own_batches))
    }

    fn read(&mut self, family: Family) -> Result<Content, Error> {
        let mut table = Reader { netlink: &mut self.netlink, family, name: self.batch.table };
        let mut content = Content::default();
        table
            .get(GET_TABLE, None, |it| content.table.push(fields(it, &[TABLE_FLAGS, TABLE_USE])))?;
        table.list(GET_RULE, None, |it| {
            content.rules.push(fields(it, &[RULE_CHAIN, RULE_EXPRESSIONS]));
        })?;
        // Each of our chains has a rule, and a further one shows in the table's count.
        for name in names(&content.rules) {
            table.get(GET_CHAIN, Some((CHAIN_NAME, name)), |it| {
                content.chains.push(fields(it, &[CHAIN_HOOK, CHAIN_POLICY, CHAIN_KIND]));
            })?;
        }
        table.list(GET_SET, None, |it| content.sets.push(fields(it, &[SET_NAME, SET_FLAGS])))?;
        for name in names(&content.sets) {
            table.list(GET_ELEMENT, Some((ELEMENT_SET, name)), |it| {
                content
                    .elements
                    .extend(permanent_keys(it).map(|key| (name.to_vec(), key.to_vec())));
            })?;
        }
        Ok(content)
    }
}

/// Asks about one table.
struct Reader<'a> {
    netlink: &'a mut Netlink,
    family: Family,
    name: &'static str,
}

/// The attribute that names a chain or set, and the name.
type Named<'a> = Option<(u16, &'a [u8])>;

impl Reader<'_> {
    fn get(
        &mut self,
        question: u16,
        named: Named<'_>,
        handle: impl FnMut(&Message<'_>),
    ) -> Result<(), Error> {
        self.begin(question, 0, named);
        self.netlink.ask(|| READ.to_owned(), handle)
    }

    /// The kernel marks the list as interrupted when any table changes, which does not matter here.
    fn list(
        &mut self,
        question: u16,
        named: Named<'_>,
        mut handle: impl FnMut(&Message<'_>),
    ) -> Result<(), Error> {
        self.begin(question, libc::NLM_F_DUMP, named);
        let handle = |message: &Message<'_>| {
            handle(message);
            true
        };
        self.netlink.dump_while(READ, answer_to(question), handle).map(drop)
    }

    fn begin(&mut self, question: u16, flags: i32, named: Named<'_>) {
        let writer = self.netlink.begin(question, flags);
        writer.put(&[self.family as u8, 0, 0, 0]);
        // Each kind of object names its table by this attribute.
        writer.text(TABLE_NAME, self.name);
        if let Some((kind, name)) = named {
            writer.attribute(kind, name);
        }
    }
}

fn fields(message: &Message<'_>, kinds: &[u16]) -> Fields {
    let attributes = message.attributes(NETFILTER_HEADER_LEN);
    kinds.iter().map(|kind| attributes.value(*kind).unwrap_or_default().to_vec()).collect()
}

/// Returns the first field of each object, once.
fn names(objects: &[Fields]) -> BTreeSet<&[u8]> {
    objects.iter().filter_map(|fields| fields.first()).map(Vec::as_slice).collect()
}

fn permanent_keys<'a>(message: &Message<'a>) -> impl Iterator<Item = &'a [u8]> {
    let list = message.attributes(NETFILTER_HEADER_LEN).value(ELEMENTS).unwrap_or_default();
    let elements = Attributes::new(list).map(|(_, element)| Attributes::new(element));
    let times_out = |it: &Attributes<'_>| it.value(ELEMENT_TIMEOUT).is_some_and(|ms| ms != [0; 8]);
    let key = |it: Attributes<'a>| Attributes::new(it.value(ELEMENT_KEY)?).value(DATA_VALUE);
    elements.filter(move |it| !times_out(it)).map(move |it| key(it).unwrap_or_default())
}

const READ: &str = "read lifesign's nftables tables";
const GENERATION: u16 = 1;
const TABLE_USE: u16 = 3;

#[cfg(test)]
mod tests;
