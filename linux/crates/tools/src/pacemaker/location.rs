//! Location constraints: the score of each primitive on each node.

use core::cell::Cell;
use core::ops::Range;
use std::collections::{BTreeMap, BTreeSet};

use super::pairs::Pairs;
use super::resource::{Kind, Mode, Resource, Resources};
use super::rule::{self, Attribute, Node};
use super::value::{self, INFINITY, Role};
use super::xml::Element;
use crate::import::account::{Remark, open};

const LEFT_BY_MOVE: Remark<'_> = open(
    "A `move` or `ban` has left these constraints behind, and they count in `prefer`. If they were \
     forgotten, clear them and import again.",
);
const CHANGING: Remark<'_> = open(
    "These constraints depend on the date, a pattern, a role or an attribute that changes, and are \
     left out. Write `prefer`, or a `[[group.ready]]` that tests the same.",
);
const ONLY_PROMOTION: Remark<'_> = open(
    "A node that is not in `prefer` has no replica either. To keep it, add the node, and \
          see `remote`.",
);

#[derive(Debug)]
pub(super) struct Locations {
    /// By primitive and node; none where no constraint names that pair.
    scores: Vec<Vec<Option<i64>>>,
    is_opt_in: bool,
    /// Primitives, each with a `ping` or `ethmonitor` that places it, and whether that can ban it.
    pub(super) sensed: BTreeSet<(usize, usize, bool)>,
}

/// What a constraint does.
enum Effect {
    Scores(Vec<Option<i64>>),
    /// It prefers the nodes on which this primitive succeeds, or bans the others.
    Sensor(usize, bool),
}

impl Locations {
    pub(super) fn read<'c>(
        top: Element<'c>,
        resources: &Resources<'c>,
        nodes: &[Node<'c>],
        properties: &Pairs<'c>,
    ) -> Self {
        let mut all = Self {
            scores: vec![vec![None; nodes.len()]; resources.all.len()],
            is_opt_in: properties.get_if("symmetric-cluster", value::boolean) == Some(false),
            sensed: BTreeSet::new(),
        };
        let sensors = resources.all.iter().enumerate();
        let sensors = sensors.filter_map(|(at, it)| Some((it.attribute()?, at))).collect();
        for element in top.parts("constraints").flat_map(|it| it.parts("rsc_location")) {
            let listed = element.parts("resource_set").flat_map(|it| it.parts("resource_ref"));
            let ids = element.get("rsc").into_iter().chain(listed.map(Element::id));
            let meant: Vec<_> = ids.flat_map(|id| resources.meant(element, id)).collect();
            let of_rules = element.named("rule").map(|it| (it, of_rule(it, nodes, &sensors)));
            let own = element.get("node").map(|name| (element, of_node(element, name, nodes)));
            for (part, effect) in own.into_iter().chain(of_rules) {
                let role = part.get("role").or_else(|| element.get("role"));
                let role = role.map_or(Some(Role::Started), value::role);
                let is_plain =
                    element.peek("rsc-pattern").is_none() && role != Some(Role::Unpromoted);
                let Some((effect, role)) = effect.zip(role).filter(|_| is_plain) else {
                    element.set_aside(CHANGING);
                    continue;
                };
                for members in meant.iter().take_while(|it| element.spend(it.len())) {
                    all.add((element, role), &effect, members.clone(), &resources.all);
                }
            }
        }
        all
    }

    fn add(
        &mut self,
        (element, role): (Element<'_>, Role),
        effect: &Effect,
        members: Range<usize>,
        all: &[Resource<'_>],
    ) {
        let first = &all[members.start];
        let scores = match effect {
            // Only the promotion of a clone looks at these.
            _ if role == Role::Promoted && first.mode != Mode::Promotable => {
                return element.note(CHANGING);
            }
            Effect::Sensor(sensor, bans) => {
                self.sensed.insert((members.start, *sensor, *bans));
                return;
            }
            Effect::Scores(scores) => scores,
        };
        if element.id().starts_with("cli-") && first.kind != Kind::Fence {
            element.note(LEFT_BY_MOVE);
        } else if element.id().starts_with("drbd-fence-by-handler") {
            let remedy = "let it synchronise, and export the CIB again";
            element.fault("DRBD has marked a copy as stale", remedy);
        } else if role == Role::Promoted && scores.iter().flatten().any(|it| *it < 0) {
            element.note(ONLY_PROMOTION);
        }
        for at in members.clone() {
            for (own, score) in self.scores[at].iter_mut().zip(scores) {
                let score = score.map(|it| if at == members.start { it } else { 0 });
                *own = score.map(|it| value::sum(it, own.unwrap_or(0))).or(*own);
            }
        }
    }

    /// Returns the score on each node of primitives that run together.
    pub(super) fn of(&self, members: &[usize]) -> Vec<i64> {
        let unnamed = if self.is_opt_in { -INFINITY } else { 0 };
        let score = |node: usize| {
            members.iter().map(|at| self.scores[*at][node].unwrap_or(unnamed)).fold(0, value::sum)
        };
        (0..self.scores.first().map_or(0, Vec::len)).map(score).collect()
    }
}

fn of_node(element: Element<'_>, name: &str, nodes: &[Node<'_>]) -> Option<Effect> {
    let score = element.get_if("score", value::score)?;
    if !nodes.iter().any(|it| it.is(name)) {
        element.note(open("These name a node that does not exist: look for a typo."));
    }
    Some(Effect::Scores(nodes.iter().map(|it| it.is(name).then_some(score)).collect()))
}

fn of_rule<'c>(
    rule: Element<'c>,
    nodes: &[Node<'c>],
    sensors: &BTreeMap<String, usize>,
) -> Option<Effect> {
    let score = |attribute: &dyn Fn(&str) -> Attribute<'c>| {
        let score = match rule.get("score-attribute").map(attribute) {
            None => rule.get_if("score", value::score)?,
            Some(Attribute::Is(text)) => value::score(text)?,
            Some(Attribute::Undefined) => -INFINITY,
            Some(Attribute::Unknown) => return None,
        };
        Some(rule::holds(rule, attribute, 0)?.then_some(score))
    };
    let sensor = Cell::new(None);
    let [failed, one, many] = ["0", "1", "100000"].map(|result| {
        score(&|name| match sensors.get(name) {
            Some(at) if sensor.replace(Some(*at)).is_none_or(|it| it == *at) => {
                Attribute::Is(result)
            }
            _ => Attribute::Unknown,
        })
        .map(|score| score.unwrap_or(0))
    });
    if let Some(sensor) = sensor.get() {
        return (failed? < one?.max(many?)).then_some(Effect::Sensor(sensor, failed? < 0));
    }
    let scores = nodes.iter().map(|node| score(&|name| node.attribute(name, nodes)));
    scores.collect::<Option<_>>().map(Effect::Scores)
}
