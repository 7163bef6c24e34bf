//! Families: primitives that must run on one node, or clones that depend on each other, in the
//! order of their start.

use std::collections::{BTreeMap, BTreeSet};

use lifesign_core::group::MAX_GROUPS;

use super::constraint::{Constraints, Relation};
use super::location::Locations;
use super::resource::{Kind, Mode, Resource, Resources};
use super::value::{self, INFINITY, Role};
use super::xml::Element;
use crate::import::account::{Remark, open, settled, shown};

const STOPPED: Remark<'_> = open(
    "Pacemaker runs these nowhere: they are disabled, banned from all nodes, or need a resource \
     that is. They are left out. To have them, enable them and import again.",
);
const BOUND_CLONE: Remark<'_> =
    settled("These clones are colocated with a resource that runs once, so they run once too.");
const UNORDERED: Remark<'_> = settled(
    "No mandatory order puts these after the service before them in their group. Here they wait \
     for its start, and are restarted with it.",
);

#[derive(Debug)]
pub(super) struct Family {
    pub(super) name: String,
    pub(super) members: Vec<usize>,
    pub(super) is_everywhere: bool,
    /// Its score on each node.
    pub(super) scores: Vec<i64>,
}

#[derive(Debug)]
pub(super) struct Families {
    pub(super) all: Vec<Family>,
    /// The family of each primitive that has one.
    pub(super) of: BTreeMap<usize, usize>,
}

pub(super) fn all(
    top: Element<'_>,
    resources: &mut Resources<'_>,
    constraints: &Constraints<'_>,
    locations: &Locations,
) -> Families {
    let all = &mut resources.all[..];
    bind_clones(all, constraints);
    stop_dependents(all, constraints, locations);
    let mut roots: Vec<usize> = (0..all.len()).collect();
    for it in constraints.colocations.iter().filter(|it| it.joins(all)).chain(
        constraints
            .orders
            .iter()
            .filter(|it| it.joins(all) && all[it.then].mode == Mode::Everywhere),
    ) {
        let (one, other) =
            (roots[it.first].min(roots[it.then]), roots[it.first].max(roots[it.then]));
        if one != other {
            roots.iter_mut().filter(|it| **it == other).for_each(|it| *it = one);
        }
    }
    let mut members: BTreeMap<usize, Vec<usize>> = BTreeMap::new();
    for at in start_order(all, constraints) {
        members.entry(roots[at]).or_default().push(at);
    }
    let mut families = Families { all: Vec::new(), of: BTreeMap::new() };
    for members in members.into_values() {
        let is_written = |at: &&usize| matches!(all[**at].kind, Kind::Service | Kind::Address);
        let written = || members.iter().filter(is_written).map(|at| &all[*at]);
        let Some(head) =
            written().min_by_key(|it| (it.outer.tag() != "group", it.kind != Kind::Service))
        else {
            continue;
        };
        let is_free = families.all.iter().all(|it| it.name != head.outer.id());
        let name = value::name(if is_free { head.outer.id() } else { head.element.id() });
        let (is_everywhere, scores) = (head.mode == Mode::Everywhere, locations.of(&members));
        families.of.extend(members.iter().map(|at| (*at, families.all.len())));
        families.all.push(Family { name, members, is_everywhere, scores });
    }
    match families.all.len() {
        0 => top.fault(
            "Pacemaker would run no resource of it",
            "export the CIB while they are enabled",
        ),
        1..=MAX_GROUPS => families.all.iter().for_each(|it| it.note_added_order(all, constraints)),
        count => top.leave(&format!("it needs {count} groups, and lifesign has {MAX_GROUPS}")),
    }
    families
}

impl Relation<'_> {
    /// Returns whether both sides mean what runs on one node only, or both mean plain clones.
    pub(super) fn is_alike(&self, all: &[Resource<'_>]) -> bool {
        let [first, then] = self.run_once(all);
        (first && then)
            || [self.first, self.then].iter().all(|at| all[*at].mode == Mode::Everywhere)
    }

    pub(super) fn run_once(&self, all: &[Resource<'_>]) -> [bool; 2] {
        [(self.first, self.roles[0]), (self.then, self.roles[1])].map(|(at, role)| {
            all[at].mode == Mode::Single
                || (all[at].mode, role) == (Mode::Promotable, Role::Promoted)
        })
    }

    fn joins(&self, all: &[Resource<'_>]) -> bool {
        self.score == INFINITY
            && self.is_alike(all)
            && !all[self.first].is_stopped
            && !all[self.then].is_stopped
    }
}

impl Family {
    fn note_added_order(&self, all: &[Resource<'_>], constraints: &Constraints<'_>) {
        let services: Vec<_> =
            self.members.iter().filter(|at| all[**at].kind == Kind::Service).collect();
        let orders = followers(constraints.orders.iter().filter(|it| it.score > 0));
        for pair in services.windows(2) {
            let passes = |at: usize| at == *pair[0] || all[at].kind != Kind::Service;
            if !reach(&orders, [*pair[0]], passes).contains(pair[1]) {
                all[*pair[1]].element.note(UNORDERED);
            }
        }
    }
}

type Followers = BTreeMap<usize, BTreeSet<usize>>;

fn followers<'r, 'c: 'r>(relations: impl Iterator<Item = &'r Relation<'c>>) -> Followers {
    let mut all = Followers::new();
    for it in relations.filter(|it| it.first != it.then) {
        all.entry(it.first).or_default().insert(it.then);
    }
    all
}

/// Returns `start`, and all that follows it by way of primitives that the search `passes`.
fn reach(
    followers: &Followers,
    start: impl IntoIterator<Item = usize>,
    passes: impl Fn(usize) -> bool,
) -> BTreeSet<usize> {
    let (mut found, mut open): (_, Vec<_>) = (BTreeSet::new(), start.into_iter().collect());
    while let Some(at) = open.pop() {
        if found.insert(at) && passes(at) {
            open.extend(followers.get(&at).into_iter().flatten());
        }
    }
    found
}

/// A clone that must be with a single resource has one instance.
fn bind_clones(all: &mut [Resource<'_>], constraints: &Constraints<'_>) {
    let binding = || {
        let colocations = constraints.colocations.iter();
        colocations.filter(|it| it.score == INFINITY && all[it.then].mode == Mode::Everywhere)
    };
    let start = binding().filter(|it| it.run_once(all)[0]).map(|it| it.then);
    for at in reach(&followers(binding()), start, |_| true) {
        all[at].mode = Mode::Single;
        all[at].outer.note(BOUND_CLONE);
    }
}

fn stop_dependents(all: &mut [Resource<'_>], constraints: &Constraints<'_>, locations: &Locations) {
    let needs = constraints.colocations.iter().chain(&constraints.orders);
    let is_banned = |at: usize| locations.of(&[at]).iter().all(|score| *score < 0);
    let start = (0..all.len())
        .filter(|at| all[*at].kind != Kind::Fence && (all[*at].is_stopped || is_banned(*at)));
    for at in reach(&followers(needs.filter(|it| it.score == INFINITY)), start, |_| true) {
        all[at].is_stopped = true;
        all[at].omit(STOPPED);
    }
}

/// Returns all primitives as they start. Where no mandatory order decides, optional ones do, and
/// then colocations. Replicas and addresses come as early as they may.
fn start_order(all: &[Resource<'_>], constraints: &Constraints<'_>) -> Vec<usize> {
    // The start of a replica is no part of its group's.
    let counts =
        |it: &&Relation<'_>| all[it.then].mode != Mode::Promotable || it.roles[1] == Role::Promoted;
    let orders = || constraints.orders.iter().filter(counts);
    let order: Vec<usize> = (0..all.len()).collect();
    let colocations = constraints.colocations.iter().filter(|it| it.joins(all));
    let mut order = sorted(&order, colocations).unwrap_or_else(|circle| {
        circle
            .element
            .note(settled("These colocations form a circle. Its resources are one group."));
        order
    });
    order.sort_by_key(|at| (all[*at].mode != Mode::Promotable, all[*at].kind != Kind::Address));
    let mandatory = |_| sorted(&order, orders().filter(|it| it.score > 0));
    sorted(&order, orders()).or_else(mandatory).unwrap_or_else(|circle| {
        let what = format!(
            "the order is circular: {} waits for itself",
            shown(all[circle.then].element.id())
        );
        circle.element.fault(&what, "remove a constraint of that circle");
        order
    })
}

/// Returns `order` with the fewest delays that obey the `relations`, or one of these in a circle.
fn sorted<'r, 'c: 'r>(
    order: &[usize],
    relations: impl Iterator<Item = &'r Relation<'c>> + Clone,
) -> Result<Vec<usize>, &'r Relation<'c>> {
    let (followers, mut waits) = (followers(relations.clone()), vec![0_usize; order.len()]);
    followers.values().flatten().for_each(|at| waits[*at] += 1);
    let (mut rest, mut done) = (order.to_vec(), Vec::new());
    while let Some(next) = rest.iter().position(|at| waits[*at] == 0).map(|it| rest.remove(it)) {
        followers.get(&next).into_iter().flatten().for_each(|at| waits[*at] -= 1);
        done.push(next);
    }
    let blocked = relations.filter(|it| waits[it.first] > 0 && it.first != it.then);
    let blockers: BTreeMap<_, _> = blocked.map(|it| (it.then, it)).collect();
    // Whoever goes back so often has left what only hangs on the circle.
    let mut back = core::iter::successors(blockers.values().next(), |it| blockers.get(&it.first));
    back.nth(order.len()).map_or(Ok(done), |circle| Err(*circle))
}
