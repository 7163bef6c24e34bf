//! `with`, `apart` and `avoid`: groups whose place depends on other groups.

use lifesign_core::group::{Failback, GroupId, GroupSet, decided_by, decision_order};
use lifesign_core::node::NodeId;
use lifesign_os::text::list;
use toml::Spanned;

use super::Group;
use super::mistake::{Mistakes, did_you_mean};
use super::table::Table;

/// What a group says of its place, as written.
#[derive(Debug)]
pub(super) struct Place {
    with: Option<Spanned<String>>,
    apart: Vec<Spanned<String>>,
    avoid: Vec<Spanned<String>>,
    /// The groups that its health checks name by `replica`.
    pub(super) replicas: Vec<Spanned<String>>,
    /// The services that they name by `service`.
    pub(super) services: Vec<Spanned<String>>,
}

impl Place {
    /// Reads `with`, `apart` and `avoid`. A group that follows another has no order of its own.
    pub(super) fn read(table: &mut Table<'_>, mistakes: &mut Mistakes) -> Self {
        let owned = |text: &Spanned<&str>| Spanned::new(text.span(), (*text.get_ref()).to_owned());
        let with = table.text("with", mistakes).map(|text| owned(&text));
        let [apart, avoid] = ["apart", "avoid"].map(|key| {
            let texts = table.texts(key, mistakes);
            texts.iter().flat_map(Spanned::get_ref).map(owned).collect()
        });
        if with.is_some() {
            for key in ["prefer", "failback", "hold_off", "avoid"] {
                let hint = "a group with `with` follows the other group: leave this key out";
                table.refuse(key, "a group that follows another", hint, mistakes);
            }
        }
        Self { with, apart, avoid, replicas: Vec::new(), services: Vec::new() }
    }

    /// Returns whether the group follows another.
    pub(super) const fn follows(&self) -> bool {
        self.with.is_some()
    }
}

/// Tells each group on which others its place depends, as `places` says of each.
pub(super) fn resolve(groups: &mut [Group], places: &[Place], mistakes: &mut Mistakes) {
    for at in 0..groups.len().min(places.len()) {
        let with = places[at].with.as_ref().and_then(|name| find(groups, at, name, mistakes));
        let apart = find_all(groups, at, ("apart", &places[at].apart), mistakes);
        let avoid = find_all(groups, at, ("avoid", &places[at].avoid), mistakes);
        (groups[at].with, groups[at].apart, groups[at].avoid) = (with, apart, avoid);
        for name in &places[at].replicas {
            check_replica(groups, at, name, mistakes);
        }
        for name in &places[at].services {
            super::everywhere::check_name(groups, &groups[at], name, mistakes);
        }
    }
    let all = All { groups, places };
    let order: Vec<usize> =
        decision_order(|group| all.decided_by(group.index())).map(GroupId::index).collect();
    if order.len() < groups.len() {
        return all.blame_ring(&order, mistakes);
    }
    if all.blame_contradictions(mistakes) {
        return;
    }
    for at in &order {
        if let Some(leader) = groups[*at].with {
            let Group { prefer, home, remote, .. } = groups[leader.index()].clone();
            let followed = (prefer, home, remote, Failback::Off);
            let own = &mut groups[*at];
            (own.prefer, own.home, own.remote, own.failback) = followed;
        }
    }
    All { groups, places }.blame_crowding(&order, mistakes);
}

/// Returns the other groups that a key names.
fn find_all(
    groups: &[Group],
    own: usize,
    (key, names): (&str, &[Spanned<String>]),
    mistakes: &mut Mistakes,
) -> GroupSet {
    let mut all = GroupSet::EMPTY;
    for name in names {
        let Some(other) = find(groups, own, name, mistakes) else { continue };
        if all.contains(other) {
            mistakes.add(name.span(), format!("`{key}` names {:?} twice", name.get_ref()));
        }
        all.insert(other);
    }
    all
}

/// Notes unless the group called `name` has a replica on each node of the one at `own`.
fn check_replica(groups: &[Group], own: usize, name: &Spanned<String>, mistakes: &mut Mistakes) {
    let Some(other) = find(groups, own, name, mistakes) else { return };
    let (own, other) = (&groups[own], &groups[other.index()]);
    if !other.has_data() {
        mistakes
            .add(name.span(), format!("{} has no replicated data", other.name))
            .hint("name a group with a promotable service");
    } else if own.prefer.iter().any(|node| !other.prefer.contains(node)) {
        mistakes
            .add(
                name.span(),
                format!("{} has no replica on some nodes of {}", other.name, own.name),
            )
            .hint(format!("let `prefer` of {} name only nodes of {}", own.name, other.name));
    }
}

/// Returns the other group called `name`, or notes that there is none.
fn find(
    groups: &[Group],
    own: usize,
    name: &Spanned<String>,
    mistakes: &mut Mistakes,
) -> Option<GroupId> {
    let named = name.get_ref().as_str();
    let found = groups.iter().position(|group| group.name == named);
    match found {
        Some(at) if at == own => {
            mistakes
                .add(name.span(), format!("{named:?} is this group itself"))
                .hint("name another group");
            None
        }
        Some(at) => GroupId::at(at),
        None => {
            let others: Vec<&str> = groups.iter().map(|group| group.name.as_str()).collect();
            let hint = did_you_mean(named, others.iter().copied());
            mistakes
                .add(name.span(), format!("there is no group {named:?}"))
                .hint(hint.unwrap_or_else(|| format!("known: {}", list(&others))));
            None
        }
    }
}

/// All groups, and what they say of their places.
#[derive(Clone, Copy, Debug)]
struct All<'g> {
    groups: &'g [Group],
    places: &'g [Place],
}

impl All<'_> {
    fn decided_by(&self, at: usize) -> Option<GroupSet> {
        let group = self.groups.get(at)?;
        Some(decided_by(group.with, group.apart.union(group.avoid)))
    }

    /// Notes that groups wait for each other: a ring among those that are not in `order`.
    fn blame_ring(&self, order: &[usize], mistakes: &mut Mistakes) {
        let next = |at: usize| {
            let mut others = self.decided_by(at)?.iter().map(GroupId::index);
            others.find(|other| !order.contains(other))
        };
        let mut ring: Vec<usize> = Vec::new();
        let mut at = (0..self.groups.len()).find(|at| !order.contains(at));
        while let Some(group) = at.filter(|at| !ring.contains(at)) {
            ring.push(group);
            at = next(group);
        }
        let Some(first) = at else { return };
        let begin = ring.iter().position(|group| *group == first).unwrap_or_default();
        let ring = &ring[begin..];
        let names: Vec<&str> = ring.iter().map(|at| self.groups[*at].name.as_str()).collect();
        let second = names.get(1).copied().unwrap_or_default();
        let (named, others) = self.word(first, second);
        let mistake =
            mistakes.add(named, format!("{} depend on each other's placement", list(&names)));
        let avoids = ring.iter().any(|at| !self.groups[*at].avoid.is_empty());
        let keys = if avoids { "`with`, `apart` or `avoid`" } else { "`with` or `apart`" };
        mistake
            .label("here")
            .hint(format!("one of the groups must be placed first: remove {keys} from that group"));
        if let Some(other) = others {
            mistake.other(other, "and here");
        }
    }

    /// Returns where the group at `at` names `other`, and where `other` names a group.
    fn word(
        &self,
        at: usize,
        other: &str,
    ) -> (core::ops::Range<usize>, Option<core::ops::Range<usize>>) {
        let spans = |place: &Place, name: Option<&str>| {
            let mut words = place.with.iter().chain(&place.apart).chain(&place.avoid);
            let found = words.find(|word| name.is_none_or(|name| word.get_ref() == name));
            found.map(Spanned::span)
        };
        let theirs = self.groups.iter().position(|group| group.name == other);
        let theirs = theirs.and_then(|at| spans(&self.places[at], None));
        (spans(&self.places[at], Some(other)).unwrap_or_default(), theirs)
    }

    /// Returns the group that the one at `at` follows in the end, itself if it follows none.
    fn root(&self, at: usize) -> usize {
        let mut root = at;
        while let Some(leader) = self.groups[root].with {
            root = leader.index();
        }
        root
    }

    /// Notes where groups run together and are kept apart, and returns whether any are.
    fn blame_contradictions(&self, mistakes: &mut Mistakes) -> bool {
        let mut is_wrong = false;
        for (at, place) in self.places.iter().enumerate() {
            for name in &place.apart {
                let first = self.groups.iter().position(|group| group.name == *name.get_ref());
                let is_other = |first: &usize| *first == at || self.root(*first) != self.root(at);
                if first.as_ref().is_none_or(is_other) {
                    continue;
                }
                is_wrong = true;
                let root = &self.groups[self.root(at)].name;
                let own = &self.groups[at].name;
                mistakes
                    .add(name.span(), format!("{own} runs where {} runs", name.get_ref()))
                    .label("so they cannot be apart")
                    .hint(format!("both groups follow {root} by `with`: remove `with` or `apart`"));
            }
        }
        is_wrong
    }

    /// Notes which groups have no place even when every node is up and every group is where it
    /// prefers to be.
    fn blame_crowding(&self, order: &[usize], mistakes: &mut Mistakes) {
        let mut nodes: Vec<Option<NodeId>> = vec![None; self.groups.len()];
        for at in order {
            let group = &self.groups[*at];
            let is_free =
                |node: &&NodeId| !group.apart.iter().any(|it| nodes[it.index()] == Some(**node));
            let free = match group.with {
                Some(leader) => nodes[leader.index()].as_ref().filter(is_free).copied(),
                None => group.prefer.iter().find(is_free).copied(),
            };
            nodes[*at] = free;
            let is_led = group.with.is_none_or(|leader| nodes[leader.index()].is_some());
            if free.is_none() && is_led && !group.apart.is_empty() && !group.prefer.is_empty() {
                let firsts = group.apart.iter().map(|it| self.groups[it.index()].name.as_str());
                let firsts: Vec<&str> = firsts.collect();
                let span = self.places[*at].apart.first().map(Spanned::span).unwrap_or_default();
                let verb = if firsts.len() == 1 { "comes" } else { "come" };
                mistakes
                    .add(
                        span,
                        format!("{} has no node to run on even when every node is up", group.name),
                    )
                    .label(format!("{} {verb} first wherever it may run", list(&firsts)))
                    .hint("let `prefer` of one of them name another node");
            }
        }
    }
}
