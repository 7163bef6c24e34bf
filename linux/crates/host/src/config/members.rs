//! The members as other tables name them, and names that must be unique.

use core::net::IpAddr;
use std::path::PathBuf;

use lifesign_core::node::NodeId;
use toml::Spanned;

use super::mistake::{Mistakes, did_you_mean};
use super::model::{DnsName, Witness, WitnessKind};
use super::table::Table;
use super::{Link, Node, value};

/// Who takes part, and the ways between them.
#[derive(Debug)]
pub(super) struct Members {
    pub(super) nodes: Vec<Node>,
    pub(super) witnesses: Vec<String>,
    /// The first witness that is a disk, with its path.
    pub(super) disk: Option<(NodeId, Spanned<PathBuf>)>,
    /// The DNS names of witnesses.
    pub(super) dns_names: Vec<(NodeId, DnsName)>,
    pub(super) links: Vec<Link>,
    /// Every address of a member, with its place.
    pub(super) addresses: Vec<Spanned<IpAddr>>,
    /// Every serial device of a node, with its place.
    pub(super) devices: Vec<(NodeId, Spanned<PathBuf>)>,
}

impl Members {
    /// Returns the node called `name`, or notes that there is none.
    pub(super) fn node(&self, name: &Spanned<&str>, mistakes: &mut Mistakes) -> Option<NodeId> {
        let at = self.nodes.iter().position(|node| node.name == *name.get_ref());
        if at.is_none() {
            let known = self.nodes.iter().map(|node| node.name.as_str());
            note_stranger("node", name, known, mistakes);
        }
        NodeId::at(at?)
    }

    /// Returns the witness called `name`, or notes that there is none.
    pub(super) fn witness(&self, name: &Spanned<&str>, mistakes: &mut Mistakes) -> Option<NodeId> {
        let is_it = |other: &String| other == name.get_ref();
        let at = self.witnesses.iter().position(is_it);
        if at.is_none() {
            if self.nodes.iter().any(|node| is_it(&node.name)) {
                mistakes
                    .add(name.span(), format!("{:?} is a node", name.get_ref()))
                    .label("a dongle is a `[[witness]]`");
            } else if self.witnesses.is_empty() {
                mistakes
                    .add(name.span(), "there is no witness")
                    .label("unknown here")
                    .hint("add a `[[witness]]` of this name for the dongle");
            } else {
                let known = self.witnesses.iter().map(String::as_str);
                note_stranger("witness", name, known, mistakes);
            }
        }
        at.and_then(|at| u8::try_from(at).ok()).and_then(NodeId::witness)
    }

    /// Returns the node or witness called `name`, or notes that there is none.
    pub(super) fn member(&self, name: &Spanned<&str>, mistakes: &mut Mistakes) -> Option<NodeId> {
        let is_it = |other: &String| other == name.get_ref();
        if let Some(at) = self.witnesses.iter().position(is_it) {
            return u8::try_from(at).ok().and_then(NodeId::witness);
        }
        let at = self.nodes.iter().position(|node| is_it(&node.name));
        if at.is_none() {
            let known = self.nodes.iter().map(|node| &node.name).chain(&self.witnesses);
            note_stranger("node or witness", name, known.map(String::as_str), mistakes);
        }
        NodeId::at(at?)
    }

    /// Returns every witness with its name.
    pub(super) fn witness_ids(&self) -> impl Iterator<Item = (NodeId, &str)> {
        (0..).map_while(NodeId::witness).zip(self.witnesses.iter().map(String::as_str))
    }

    /// Returns the witnesses with all that the file says of them.
    pub(super) fn whole_witnesses(&self) -> Vec<Witness> {
        let whole = |(id, name): (NodeId, &str)| {
            let mut witness = Witness::on_links(name.to_owned(), id, &self.links);
            match &mut witness.kind {
                WitnessKind::Server { dns_names } => {
                    let own = self.dns_names.iter().filter(|(owner, _)| *owner == id);
                    dns_names.extend(own.map(|(_, name)| name.clone()));
                }
                WitnessKind::Disk { path } => {
                    path.extend(self.disk.iter().map(|(_, path)| path.get_ref()));
                }
                WitnessKind::Dongle => {}
            }
            witness
        };
        self.witness_ids().map(whole).collect()
    }

    /// Returns every node with its name.
    pub(super) fn node_ids(&self) -> impl Iterator<Item = (NodeId, &str)> {
        NodeId::all().zip(self.nodes.iter().map(|node| node.name.as_str()))
    }
}

pub(super) fn note_stranger<'a>(
    what: &str,
    name: &Spanned<&str>,
    known: impl Iterator<Item = &'a str> + Clone,
    mistakes: &mut Mistakes,
) {
    let all = known.clone().collect::<Vec<_>>().join(", ");
    let hint = did_you_mean(name.get_ref(), known).unwrap_or_else(|| match all.as_str() {
        "" => format!("add a `[[{what}]]` of this name"),
        all => format!("known: {all}"),
    });
    let shown = super::table::printable(name.get_ref());
    mistakes
        .add(name.span(), format!("there is no {what} \"{shown}\""))
        .label("unknown here")
        .hint(hint);
}

/// Names that must differ, with their places.
#[derive(Debug)]
pub(super) struct Names {
    what: &'static str,
    taken: Vec<Spanned<String>>,
}

impl Names {
    /// Starts with no name of a `what`.
    pub(super) const fn new(what: &'static str) -> Self {
        Self { what, taken: Vec::new() }
    }

    /// Reads the `name` of `table` and notes if it is taken. A table without a right name gets an
    /// empty one.
    pub(super) fn read(&mut self, table: &mut Table<'_>, mistakes: &mut Mistakes) -> String {
        let Some(name) = table.required("name", "\"..\"", mistakes, value::name) else {
            return String::new();
        };
        match self.taken.iter().find(|other| other.get_ref() == name.get_ref()) {
            Some(first) => {
                let what = self.what;
                mistakes
                    .add(name.span(), format!("{what} {:?} appears twice", name.get_ref()))
                    .label("the second")
                    .other(first.span(), "the first");
            }
            None => self.taken.push(name.clone()),
        }
        name.into_inner()
    }
}
