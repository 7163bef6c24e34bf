//! Where families run: their scores, and the constraints between them.

use core::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::constraint::Relation;
use super::family::Family;
use super::resource::{Kind, Mode};
use super::value::{self, INFINITY, Role};
use super::write::Cluster;
use crate::import::account::{Remark, open, settled};
use crate::import::text::{Text, listed, quoted};

const LOST_COLOCATION: Remark<'_> = open(
    "lifesign adds no scores, and places no clone or replica by another group, so these \
     colocations are left out. If two groups must be on one node, write `with`.",
);
const LOST_ORDER: Remark<'_> = open(
    "These orders are left out: lifesign orders only within a group, and replicas start before all \
     else. Make it one group if they may share a node, or let the later service wait by itself.",
);
const NEEDS_CLONE: Remark<'_> = settled(
    "The group needs the instance on its own node. When that fails, the group moves at once if \
     another node is ready, where Pacemaker may wait for the restart.",
);
const SOFT: Remark<'_> = settled(
    "These count before `prefer` and stickiness, whatever their scores. Remove them if that is \
     too much.",
);

/// What places one family.
#[derive(Debug, Default)]
pub(super) struct Placement {
    /// Its nodes, the best first.
    pub(super) prefer: Vec<usize>,
    apart: BTreeSet<usize>,
    avoid: BTreeSet<usize>,
    /// Health checks as key and value, each with whether it is required.
    checks: BTreeMap<(&'static str, String), bool>,
    /// The families that run on every node, and that it needs.
    needs: BTreeSet<usize>,
}

impl Cluster<'_> {
    pub(super) fn placements(&self) -> Vec<Placement> {
        let families = &self.families.all;
        let mut all: Vec<Placement> = families.iter().map(|_| Placement::default()).collect();
        self.constraints.colocations.iter().for_each(|it| self.colocate(it, &mut all));
        self.constraints.orders.iter().for_each(|it| self.order(it, &mut all));
        for (at, sensor, bans) in &self.locations.sensed {
            let sensor = Some(&self.resources[*sensor]).filter(|it| it.kind == Kind::Carrier);
            if let Some((family, name)) =
                self.families.of.get(at).zip(sensor.and_then(|it| it.parameters.get("interface")))
            {
                *all[*family].checks.entry(("interface", name.to_owned())).or_default() |= bans;
            }
        }
        // Among equal nodes, Pacemaker takes the one with the fewest resources so far.
        let mut load = vec![0; self.nodes.len()];
        for (family, placement) in families.iter().zip(&mut all) {
            let needed = || placement.needs.iter().map(|at| &families[*at]).chain([family]);
            let mut prefer: Vec<_> =
                (0..load.len()).filter(|node| needed().all(|it| it.scores[*node] >= 0)).collect();
            prefer.sort_by_key(|node| (Reverse(family.scores[*node]), load[*node]));
            match prefer.first() {
                Some(node) if !family.is_everywhere => load[*node] += family.members.len(),
                Some(_) => {}
                None => self.resources[family.members[0]].outer.fault(
                    "no node may run it together with all that is colocated with it",
                    "correct its location constraints",
                ),
            }
            placement.prefer = prefer;
        }
        all
    }

    /// Returns the families of both sides. A side without one has a remark of its own.
    fn sides(&self, it: &Relation<'_>) -> Option<(usize, usize)> {
        let sides = self.families.of.get(&it.first).zip(self.families.of.get(&it.then));
        if sides.is_none() && it.element.tag() != "group" {
            it.element
                .note(settled("These constraints are about resources that become no service."));
        }
        sides.map(|(first, then)| (*first, *then))
    }

    fn colocate(&self, it: &Relation<'_>, all: &mut [Placement]) {
        let Some((first, then)) = self.sides(it).filter(|_| it.score != 0) else { return };
        match (it.run_once(&self.resources), it.score) {
            (_, 1..) if first == then => {}
            _ if first == then => it.element.note(LOST_COLOCATION),
            ([true, true], ..=0) => {
                // Of two that keep away from each other, one has to come first.
                let is_mutual =
                    all[first].apart.contains(&then) || all[first].avoid.contains(&then);
                let (own, other) = if is_mutual { (first, then) } else { (then, first) };
                if it.score == -INFINITY {
                    all[own].apart.insert(other);
                } else {
                    all[own].avoid.insert(other);
                    it.element.note(SOFT);
                }
            }
            ([false, true], 1..) if self.families.all[first].is_everywhere => {
                self.need(it, first, &mut all[then]);
            }
            ([false, true], 1..) if it.roles[0] == Role::Unpromoted => {
                all[then].avoid.insert(first);
                all[then].needs.insert(first);
                all[then].checks.insert(("replica", self.families.all[first].name.clone()), true);
                it.element
                    .note(settled("The group goes to the primary while no standby keeps up."));
            }
            _ => it.element.note(LOST_COLOCATION),
        }
    }

    fn order(&self, it: &Relation<'_>, all: &mut [Placement]) {
        let Some((first, then)) = self.sides(it) else { return };
        let [before, after] = [first, then].map(|at| &self.families.all[at]);
        let place = |at| before.members.iter().position(|member| *member == at);
        let covers = || after.scores.iter().zip(&before.scores).all(|it| *it.0 < 0 || *it.1 >= 0);
        let is_replica = |at: usize| self.resources[at].mode == Mode::Promotable;
        let is_kept = first == then
            && place(it.first) <= place(it.then)
            && is_replica(it.first) >= is_replica(it.then);
        if it.score > 0
            && before.is_everywhere
            && it.run_once(&self.resources)[1]
            && (covers() || all[then].needs.contains(&first))
        {
            self.need(it, first, &mut all[then]);
        } else if !is_kept {
            it.element.note(LOST_ORDER);
        }
    }

    /// Gives a `placement` the health check of a clone in the family `first`.
    fn need(&self, it: &Relation<'_>, first: usize, placement: &mut Placement) {
        let Family { name, members, .. } = &self.families.all[first];
        let earlier = members.iter().rev().skip_while(|at| **at != it.first);
        let Some(service) =
            earlier.map(|at| &self.resources[*at]).find(|it| it.kind == Kind::Service)
        else {
            return it.element.note(LOST_COLOCATION);
        };
        let check = ("service", format!("{name}/{}", value::name(service.element.id())));
        *placement.checks.entry(check).or_default() |= it.score == INFINITY;
        placement.needs.insert(first);
        it.element.note(if it.score == INFINITY { NEEDS_CLONE } else { SOFT });
    }

    pub(super) fn write_placement(&self, text: &mut Text, family: &Family, placement: &Placement) {
        let names: Vec<_> = placement.prefer.iter().map(|at| self.nodes[*at].name).collect();
        text.key("prefer", &listed(&names));
        self.write_failback(text, family, placement);
        for (key, others) in
            [("apart", &placement.apart), ("avoid", &(&placement.avoid - &placement.apart))]
        {
            let names: Vec<_> = others.iter().map(|at| &self.families.all[*at].name).collect();
            if !names.is_empty() {
                text.key(key, &listed(&names));
            }
        }
        if placement.checks.iter().any(|(check, is_required)| *is_required && check.0 != "service")
        {
            text.key("require_ready", "true");
        }
    }

    fn write_failback(&self, text: &mut Text, family: &Family, placement: &Placement) {
        let usual = self.properties.get_if("default-resource-stickiness", value::score);
        let members = family.members.iter().map(|at| &self.resources[*at]);
        let each = members.map(|it| it.meta.get_if("resource-stickiness", value::score).or(usual));
        let stickiness = each.flatten().fold(0, value::sum);
        let scores: Vec<_> = placement.prefer.iter().map(|at| family.scores[*at]).collect();
        let returns = |better: i64, worse: i64| better > value::sum(worse, stickiness);
        let head = self.resources[family.members[0]].outer;
        let has_rivals = self.families.all.iter().filter(|it| !it.is_everywhere).count() > 1;
        match scores[..] {
            _ if family.is_everywhere => {}
            [best, .., worst] if returns(best, worst) => {
                text.key("failback", &quoted("on"));
                text.key("hold_off", &quoted("5s"));
                if !scores.windows(2).all(|it| returns(it[0], it[1])) {
                    head.note(settled(
                        "These return to any node that is earlier in `prefer`, \
                                       whatever the scores.",
                    ));
                }
            }
            [_, _, ..] if stickiness <= 0 && has_rivals => head.note(settled(
                "Without stickiness, Pacemaker moves these to even out the number of resources on \
                 the nodes. lifesign does not; `failback` or `avoid` come close.",
            )),
            [best, next, ..] if best == next && has_rivals => {
                text.guess(
                    "the order of `prefer`. Among equal nodes Pacemaker takes the least busy.",
                );
            }
            _ => {}
        }
    }
}

impl Placement {
    pub(super) fn write_checks(&self, text: &mut Text) {
        for ((key, value), is_required) in &self.checks {
            text.table("[[group.ready]]");
            text.key(key, &quoted(value));
            if !is_required {
                text.key("weight", "1");
            }
        }
    }
}
