//! The elements of a CIB, which know what was taken of them and where they stand.

use core::cell::{Cell, RefCell};
use std::collections::{HashMap, HashSet};

use lifesign_host::config::keepalived::{Fault, FaultExt, Place};
use roxmltree::{Document, NodeId};

use crate::import::account::{Account, ImportError, Remark, shown};
use crate::import::text::Text;

pub(super) const LEAVE: &str = "this cluster is better left on Pacemaker";
/// References and defaults have an element read many times. This bounds that work.
const MOST_VISITS: usize = 2_000_000;

/// A parsed CIB, with the account of its import.
#[derive(Debug)]
pub(super) struct Cib<'c> {
    document: Document<'c>,
    place: &'c Place,
    line_ends: Vec<usize>,
    by_id: HashMap<String, NodeId>,
    /// The elements and attributes that were taken, by their offsets.
    taken: RefCell<HashSet<usize>>,
    visits: Cell<usize>,
    account: RefCell<Account>,
}

impl<'c> Cib<'c> {
    pub(super) fn parse(text: &'c str, place: &'c Place) -> Result<Self, Fault> {
        // The parser's own words may quote a password.
        let document = Document::parse(text).map_err(|error| {
            let place = Place { line: error.pos().row as usize, ..place.clone() };
            Fault::new(&place, "this is not well-formed XML", super::input::EXPORT)
        })?;
        let all = document.descendants();
        let by_id = all.filter_map(|it| Some((it.attribute("id")?.to_owned(), it.id()))).collect();
        let line_ends = text.match_indices('\n').map(|it| it.0).collect();
        let (taken, visits, account) = Default::default();
        Ok(Self { document, place, line_ends, by_id, taken, visits, account })
    }

    pub(super) fn root(&'c self) -> Element<'c> {
        Element { cib: self, node: self.document.root_element() }
    }

    /// Returns the errors so far.
    pub(super) fn check(&self) -> Result<(), ImportError> {
        if self.visits.get() > MOST_VISITS {
            let what = "its references and defaults expand too far";
            return Err(ImportError::Faults(vec![Fault::new(self.place, what, LEAVE)]));
        }
        self.account.borrow_mut().check()
    }

    pub(super) fn write_remarks(&self, text: &mut Text) {
        self.account.borrow().write(text);
    }
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Element<'c> {
    cib: &'c Cib<'c>,
    node: roxmltree::Node<'c, 'c>,
}

impl<'c> Element<'c> {
    pub(super) fn tag(self) -> &'c str {
        self.node.tag_name().name()
    }

    /// Returns its id, or that of the nearest element around it.
    pub(super) fn id(self) -> &'c str {
        self.node.ancestors().find_map(|it| it.attribute("id")).unwrap_or_else(|| self.tag())
    }

    pub(super) fn place(self) -> Place {
        let line = self.cib.line_ends.partition_point(|end| *end < self.node.range().start) + 1;
        Place { line, ..self.cib.place.clone() }
    }

    /// Returns an attribute without taking it.
    pub(super) fn peek(self, name: &str) -> Option<&'c str> {
        self.node.attribute(name)
    }

    /// Takes an attribute.
    pub(super) fn get(self, name: &str) -> Option<&'c str> {
        self.get_if(name, Some)
    }

    /// Takes an attribute if `parse` makes something of it.
    pub(super) fn get_if<T>(
        self,
        name: &str,
        parse: impl FnOnce(&'c str) -> Option<T>,
    ) -> Option<T> {
        let attribute = self.node.attribute_node(name)?;
        let parsed = parse(attribute.value())?;
        self.cib.taken.borrow_mut().insert(attribute.range().start);
        Some(parsed)
    }

    /// Takes the element with its id and description, which have no effect, and nothing else of it.
    pub(super) fn take(self) -> Self {
        self.cib.taken.borrow_mut().insert(self.node.range().start);
        let _without_effect = ["id", "description"].map(|name| self.get(name));
        self
    }

    pub(super) fn take_whole(self) {
        self.take().node.attributes().for_each(|it| _ = self.get(it.name()));
        self.children().for_each(Self::take_whole);
    }

    pub(super) fn is_taken(self) -> bool {
        self.cib.taken.borrow().contains(&self.node.range().start)
    }

    /// Returns the attributes that were not taken, with their values.
    pub(super) fn left(self) -> impl Iterator<Item = (&'c str, &'c str)> {
        let all = self.node.attributes();
        let left = all.filter(move |it| !self.cib.taken.borrow().contains(&it.range().start));
        left.map(|it| (it.name(), it.value()))
    }

    /// Counts so much work, and returns whether the import may go on.
    pub(super) fn spend(self, visits: usize) -> bool {
        self.cib.visits.set(self.cib.visits.get().saturating_add(visits));
        self.cib.visits.get() <= MOST_VISITS
    }

    pub(super) fn children(self) -> impl Iterator<Item = Self> {
        let all = self.node.children().take_while(move |_| self.spend(1));
        all.filter(|it| it.is_element()).map(move |node| Self { node, ..self })
    }

    /// Returns the children with a tag, and for an `id-ref` the element that it stands for.
    pub(super) fn named(self, tag: &'static str) -> impl Iterator<Item = Self> {
        self.children().filter(move |it| it.tag() == tag).map(move |child| {
            let meant = child.get_if("id-ref", |id| self.find(id).filter(|it| it.tag() == tag));
            meant.inspect(|_| _ = child.take()).unwrap_or(child)
        })
    }

    /// Takes those.
    pub(super) fn parts(self, tag: &'static str) -> impl Iterator<Item = Self> {
        self.named(tag).map(Self::take)
    }

    /// Returns the element of the CIB that has an id.
    pub(super) fn find(self, id: &str) -> Option<Self> {
        Some(Self { node: self.cib.document.get_node(*self.cib.by_id.get(id)?)?, ..self })
    }

    pub(super) fn note(self, remark: Remark<'_>) {
        self.cib.account.borrow_mut().note(&self.place(), self.id(), remark);
    }

    /// Adds a remark on the option `name`. Its value is never shown: it may be a password.
    pub(super) fn note_option(self, name: &str, remark: Remark<'_>) {
        if self.id().ends_with(name) && shown(self.id()) == self.id() {
            return self.note(remark);
        }
        self.cib.account.borrow_mut().note(
            &self.place(),
            &format!("{name} of {}", self.id()),
            remark,
        );
    }

    /// Takes all of it, and says why it is not converted.
    pub(super) fn set_aside(self, remark: Remark<'_>) {
        self.take_whole();
        self.note(remark);
    }

    pub(super) fn fault(self, what: &str, remedy: &str) {
        let what = format!("{}: {what}", shown(self.id()));
        self.cib.account.borrow_mut().fault(Fault::new(&self.place(), what, remedy));
    }

    /// Refuses the cluster for what lifesign leaves out on purpose.
    pub(super) fn leave(self, why: &str) {
        self.fault(why, LEAVE);
    }
}
