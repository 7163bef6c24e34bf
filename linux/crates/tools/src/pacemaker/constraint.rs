//! Colocation and order, from groups, constraints and resource sets, as pairs of primitives.

use core::ops::Range;

use super::pairs::Pairs;
use super::resource::Resources;
use super::value::{self, INFINITY, Role};
use super::xml::Element;
use crate::import::account::open;

/// The primitive `then` is placed by `first`, or starts after it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Relation<'c> {
    pub(super) element: Element<'c>,
    pub(super) first: usize,
    pub(super) then: usize,
    /// The roles of both.
    pub(super) roles: [Role; 2],
    /// Of an order, [`INFINITY`] unless it is optional.
    pub(super) score: i64,
}

#[derive(Debug, Default)]
pub(super) struct Constraints<'c> {
    pub(super) colocations: Vec<Relation<'c>>,
    pub(super) orders: Vec<Relation<'c>>,
}

/// One side of a constraint.
#[derive(Debug)]
struct Set {
    members: Vec<Range<usize>>,
    is_sequential: bool,
    role: Role,
    /// Whether an order is about its stop or demotion.
    is_ending: bool,
}

impl<'c> Constraints<'c> {
    pub(super) fn read(top: Element<'c>, resources: &Resources<'c>) -> Self {
        let mut all = Self::default();
        for (element, members) in &resources.groups {
            let meta = Pairs::of([*element], "meta_attributes");
            let members: Vec<_> = members.clone().map(|at| at..at + 1).collect();
            let set = Set { members, is_sequential: true, role: Role::Promoted, is_ending: false };
            for (name, list) in [("collocated", &mut all.colocations), ("ordered", &mut all.orders)]
            {
                if meta.get_if(name, value::boolean) != Some(false) {
                    list.extend(relations(*element, core::slice::from_ref(&set), INFINITY));
                }
            }
        }
        for element in top.parts("constraints").flat_map(Element::children) {
            let (list, read) = match element.tag() {
                "rsc_colocation" => (&mut all.colocations, colocation(element, resources)),
                "rsc_order" => (&mut all.orders, order(element, resources)),
                "rsc_ticket" => {
                    element.leave("lifesign has no tickets");
                    continue;
                }
                _ => continue,
            };
            let remark = "lifesign has no such form of a constraint, and it is left out. Put what \
                          belongs together into one group, in its order.";
            match read {
                Some((sets, score)) => list.extend(relations(element.take(), &sets, score)),
                None => element.set_aside(open(remark)),
            }
        }
        all
    }
}

/// Returns the sides of a colocation, those that are placed first before the others, and its score.
fn colocation<'c>(element: Element<'c>, resources: &Resources<'c>) -> Option<(Vec<Set>, i64)> {
    let score = element.get("score").map_or(Some(0), value::score)?;
    let mut sets = sets(element, [("rsc", "rsc-role"), ("with-rsc", "with-rsc-role")], resources)?;
    sets.reverse();
    element.get("node-attribute").is_none_or(|it| it == "#uname").then_some((sets, score))
}

/// Returns the sides of an order as they start, and its score.
fn order<'c>(element: Element<'c>, resources: &Resources<'c>) -> Option<(Vec<Set>, i64)> {
    let score = match (element.get("kind"), element.get_if("score", value::score)) {
        (Some("Optional"), _) | (None, Some(0)) => 0,
        (Some("Mandatory") | None, _) => INFINITY,
        _ => return None,
    };
    let mut sets = sets(element, [("first", "first-action"), ("then", "then-action")], resources)?;
    if let ([first, then], Some(_), None) =
        (&mut sets[..], element.peek("then"), element.peek("then-action"))
    {
        (then.role, then.is_ending) = (first.role, first.is_ending);
    }
    if sets.iter().any(|it| it.is_ending) {
        // A group stops in the reverse order of its start, so this is only a wish for that.
        sets.reverse();
        sets.iter_mut().for_each(|set| set.members.reverse());
        return sets.iter().all(|it| it.is_ending).then_some((sets, 0));
    }
    Some((sets, score))
}

/// Returns the resource sets of a constraint, or else the two `sides` that its attributes name.
fn sets<'c>(
    element: Element<'c>,
    sides: [(&str, &str); 2],
    resources: &Resources<'c>,
) -> Option<Vec<Set>> {
    let set = |members, is_sequential, word: Option<&str>| {
        let (role, is_ending) = match word.unwrap_or("start") {
            "start" => (Role::Started, false),
            "promote" => (Role::Promoted, false),
            "stop" | "demote" => (Role::Started, true),
            role => (value::role(role)?, false),
        };
        Some(Set { members, is_sequential, role, is_ending })
    };
    let of_set = |it: Element<'c>| {
        let members = it.parts("resource_ref").flat_map(|it| resources.meant(element, it.id()));
        let is_sequential = it.get_if("sequential", value::boolean) != Some(false);
        let word = it.get(if element.tag() == "rsc_order" { "action" } else { "role" });
        set(members.collect(), is_sequential, word)
    };
    let of_side =
        |(id, word)| set(resources.meant(element, element.get(id)?), false, element.get(word));
    match element.named("resource_set").next() {
        Some(_) => element.parts("resource_set").map(of_set).collect(),
        None => sides.into_iter().map(of_side).collect(),
    }
}

/// Returns the pairs within and between `sets`. What depends on a group depends on its last member.
fn relations<'c>(element: Element<'c>, sets: &[Set], score: i64) -> Vec<Relation<'c>> {
    /// A pair is looked at once for each group.
    const COST: usize = 32;
    let mut all = Vec::new();
    let mut add = |firsts: &[Range<usize>], then: &Range<usize>, roles| {
        let firsts = firsts.iter().take_while(|_| element.spend(COST));
        all.extend(firsts.map(|it| Relation {
            element,
            first: it.end - 1,
            then: then.start,
            roles,
            score,
        }));
    };
    for (at, set) in sets.iter().enumerate() {
        for (place, member) in set.members.iter().enumerate() {
            let from = if score < 0 { 0 } else { place.saturating_sub(1) };
            if set.is_sequential {
                add(&set.members[from..place], member, [set.role; 2]);
            }
            if let Some(before) = sets[..at].last() {
                add(&before.members, member, [before.role, set.role]);
            }
        }
    }
    all
}
