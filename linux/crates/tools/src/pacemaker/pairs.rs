//! Sets of names and values: properties, meta-attributes and parameters.

use core::cmp::Reverse;
use std::collections::BTreeSet;

use super::rule::{self, Node};
use super::value;
use super::xml::Element;

#[derive(Clone, Copy, Debug)]
pub(super) struct Pair<'c> {
    pub(super) name: &'c str,
    pub(super) value: &'c str,
    pub(super) element: Element<'c>,
    /// The nodes for which it counts, one bit each.
    nodes: u32,
}

/// The pairs that apply to something. The first of a name counts.
#[derive(Clone, Debug, Default)]
pub(super) struct Pairs<'c>(Vec<Pair<'c>>);

impl<'c> Pairs<'c> {
    /// Returns the pairs in the sets with a `tag` of these `owners`. Sets with a rule are left.
    pub(super) fn of(owners: impl IntoIterator<Item = Element<'c>>, tag: &'static str) -> Self {
        Self::on_nodes(owners, tag, &[])
    }

    /// Does the same, with the sets whose rules only choose among `nodes`.
    pub(super) fn on_nodes(
        owners: impl IntoIterator<Item = Element<'c>>,
        tag: &'static str,
        nodes: &[Node<'c>],
    ) -> Self {
        let mut all = Vec::new();
        for owner in owners {
            let mut sets: Vec<_> = owner.named(tag).collect();
            let score = |it: &Element<'c>| it.get_if("score", value::score).unwrap_or(0);
            sets.sort_by_cached_key(|it| (it.id() != "cib-bootstrap-options", Reverse(score(it))));
            for set in sets {
                let Some(nodes) = chosen_nodes(set, nodes) else { continue };
                all.extend(set.take().children().filter_map(|element| {
                    let meant = element.peek("id-ref").map_or(Some(element), |id| set.find(id))?;
                    let name = element.peek("name").or_else(|| meant.peek("name"))?;
                    let value = meant.peek("value").filter(|it| *it != "#default")?;
                    element.spend((name.len() + value.len()) / 16);
                    (element.tag() == "nvpair").then_some(Pair { name, value, element, nodes })
                }));
            }
        }
        Self(all)
    }

    fn called(&self, name: &str) -> impl Iterator<Item = &Pair<'c>> {
        let may_go_on = self.0.first().is_some_and(|it| it.element.spend(self.0.len() / 16));
        self.0.iter().take_while(move |_| may_go_on).filter(move |it| it.name == name)
    }

    /// Returns the pair that counts on all nodes, without taking it.
    pub(super) fn peek(&self, name: &str) -> Option<Pair<'c>> {
        self.called(name).find(|it| it.nodes == u32::MAX).copied()
    }

    pub(super) fn get(&self, name: &str) -> Option<&'c str> {
        self.get_if(name, Some)
    }

    /// Takes that pair if `parse` makes something of its value.
    pub(super) fn get_if<T>(
        &self,
        name: &str,
        parse: impl FnOnce(&'c str) -> Option<T>,
    ) -> Option<T> {
        let pair = self.peek(name)?;
        parse(pair.value).inspect(|_| pair.take())
    }

    /// Takes the first of several names that Pacemaker has had for one option.
    pub(super) fn any<T>(&self, names: &[&str], parse: fn(&'c str) -> Option<T>) -> Option<T> {
        names.iter().find_map(|name| self.get_if(name, parse))
    }

    /// Takes the value that counts on the node with the index `node`.
    pub(super) fn on_node(&self, name: &str, node: usize) -> Option<&'c str> {
        self.called(name).for_each(|it| it.take());
        self.called(name).find(|it| it.nodes >> node & 1 == 1).map(|it| it.value)
    }

    pub(super) fn names(&self) -> BTreeSet<&'c str> {
        self.0.iter().map(|it| it.name).collect()
    }
}

impl Pair<'_> {
    pub(super) fn take(self) {
        let _taken = ["name", "value", "id-ref"].map(|name| self.element.take().get(name));
    }
}

/// Returns the nodes for which a set counts, unless that depends on more than the node.
fn chosen_nodes<'c>(set: Element<'c>, nodes: &[Node<'c>]) -> Option<u32> {
    let Some(rule) = set.named("rule").next() else { return Some(u32::MAX) };
    let holds = rule::on_each(rule, nodes).filter(|_| !nodes.is_empty())?;
    let _without_effect = rule.get("score");
    Some(holds.iter().rev().fold(0, |bits, holds| bits << 1 | u32::from(*holds)))
}
