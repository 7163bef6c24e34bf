//! Which features have met each other and which faults, and which edits were made.
//!
//! Two features can meet unless they are in one of the `FAMILIES`, or `APART` says why not.

use std::collections::BTreeSet;
use std::fmt;
use std::ops::Range;
use std::sync::LazyLock;

use lifesign_core::group::{Failback, Guard};

use crate::coverage::{KINDS, name};
use crate::fault::Edit;
use crate::plan::{Card, Draw, Plan, Report, is_possible};
use crate::world::{Replication, Setup, Wiring};

/// Something that a world may have.
#[derive(Clone, Copy, Debug)]
struct Feature {
    name: &'static str,
    is_in: fn(&Setup) -> bool,
}

const fn feature(name: &'static str, is_in: fn(&Setup) -> bool) -> Feature {
    Feature { name, is_in }
}

/// A world has at most one feature of each family.
const FAMILIES: &[&[Feature]] = &[
    &[
        feature("guard address", |setup| setup.guard == Guard::Address),
        feature("guard stop", |setup| setup.guard == Guard::Stop),
        feature("guard fence", |setup| setup.guard == Guard::Fence),
    ],
    &[
        feature("majority", |setup| setup.witnesses == 0 && setup.nodes > 2),
        feature("witness server", |setup| setup.witnesses == 1 && !has_dongle(setup)),
        feature("three witnesses", |setup| setup.witnesses == 3),
        feature("dongle", has_dongle),
        feature("quorum disk", |setup| setup.has_quorum_disk),
        feature("fenced pair", |setup| setup.fence_delay_ms.is_some()),
    ],
    &[
        feature("power fence", |setup| setup.has_fence_agents && setup.storage_fence.is_none()),
        feature("storage fence", |setup| setup.storage_fence.is_some()),
    ],
    &[
        feature("synchronous data", |setup| setup.data == Some(Replication::Synchronous)),
        feature("asynchronous data", |setup| setup.data == Some(Replication::Asynchronous)),
        feature("scored data", |setup| setup.data == Some(Replication::Scored)),
        feature("replicas without data", |setup| setup.has_replicas),
        feature("no services", |setup| setup.is_bare),
    ],
    &[
        feature("agreement", |setup| setup.has_agreement),
        feature("first release", |setup| !setup.has_agreement),
    ],
    &[
        feature("spare server", |setup| setup.spare_servers > 0),
        feature("spare witness", |setup| setup.spare_witnesses > 0),
        feature("serial line", |setup| setup.wiring.is_some()),
    ],
    &[feature("watchdog", Setup::has_watchdog)],
    &[feature("fence_if_stuck", |setup| setup.fences_if_stuck)],
    &[feature("remote", |setup| setup.has_remote)],
    &[feature("readers", |setup| setup.has_readers)],
    &[feature("everywhere", |setup| setup.has_everywhere)],
    &[feature("with", |setup| !setup.with.is_empty())],
    &[feature("apart", |setup| !setup.apart.is_empty())],
    &[feature("failback", |setup| setup.failback != Failback::Off)],
    &[feature("weight", |setup| setup.weight.is_some())],
    &[feature("require_ready", |setup| setup.requires_ready)],
    &[feature("actions", |setup| setup.action_us.is_some())],
    &[feature("OCF agents", |setup| setup.has_agents)],
    &[feature("delegated starts", |setup| setup.delegates_starts)],
];

fn has_dongle(setup: &Setup) -> bool {
    setup.wiring == Some(Wiring::Dongle)
}

const DATA: &[&str] =
    &["synchronous data", "asynchronous data", "scored data", "remote", "readers"];

/// Which features cannot meet which, each with its reason above it.
const APART: &[(&[&str], &[&str])] = &[
    // These are for the guard `fence`.
    (&["guard address", "guard stop"], &["fenced pair", "storage fence", "fence_if_stuck"]),
    // A guard other than `address` is about services.
    (
        &["no services"],
        &["guard stop", "guard fence", "fenced pair", "storage fence", "fence_if_stuck"],
    ),
    // A fenced pair needs a fence that ends its peer.
    (&["fenced pair"], &["storage fence"]),
    // Each replica has its own disk.
    (&["storage fence"], DATA),
    (&["storage fence"], &["replicas without data"]),
    // No floor survives where each node is a quorum.
    (&["fenced pair"], DATA),
    (&["fenced pair"], &["replicas without data"]),
    // A node whose check has a weight is always ready.
    (&["weight"], &["require_ready"]),
    // lifesign ends all that works for a replica.
    (&["replicas without data"], &["delegated starts"]),
    // These are about a database.
    (&["remote", "readers"], &["replicas without data", "no services"]),
    // That release had no floors, changes or disks.
    (&["first release"], DATA),
    (&["first release"], &["quorum disk", "spare server", "spare witness"]),
    // Only a single witness server is replaced.
    (&["spare witness"], &["majority", "three witnesses", "dongle", "quorum disk", "fenced pair"]),
    // The world has room for five members, and no cable for another server.
    (&["spare server"], &["three witnesses", "dongle"]),
    // A promotable service is the first of its group, which follows no other.
    (&["replicas without data"], &["with", "everywhere"]),
    (&["everywhere"], DATA),
];

/// Something that is to be played.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Pair {
    Features(&'static str, &'static str),
    Fault(&'static str, &'static str),
    Edit(String),
}

/// What runs have played.
#[derive(Clone, Debug, Default)]
pub struct Pairs(BTreeSet<Pair>);

fn features(setup: &Setup) -> Vec<&'static str> {
    let all = FAMILIES.iter().copied().flatten();
    all.filter(|feature| (feature.is_in)(setup)).map(|feature| feature.name).collect()
}

/// Returns the pairs that the features of one world make with each other and with faults.
fn pairs_of(
    features: &[&'static str],
    kinds: impl Iterator<Item = &'static str>,
) -> impl Iterator<Item = Pair> {
    let with_later = |(at, one): (usize, &&'static str)| {
        let one = *one;
        features[at + 1..].iter().map(move |other| Pair::Features(one, other))
    };
    let with_all = move |kind| features.iter().map(move |feature| Pair::Fault(feature, kind));
    features.iter().enumerate().flat_map(with_later).chain(kinds.flat_map(with_all))
}

fn can_meet(one: &str, other: &str) -> bool {
    !APART.iter().any(|(some, others)| {
        (some.contains(&one) && others.contains(&other))
            || (some.contains(&other) && others.contains(&one))
    })
}

/// A fault can meet a feature if it is possible in one of so many setups with that feature.
const SETUPS: u64 = 20_000;

static POSSIBLE: LazyLock<Pairs> = LazyLock::new(|| {
    let mut all = Pairs::default();
    for (at, family) in FAMILIES.iter().enumerate() {
        let later = || FAMILIES[at + 1..].iter().copied().flatten();
        let pairs = family.iter().flat_map(|one| later().map(|other| (one.name, other.name)));
        all.0.extend(
            pairs
                .filter(|(one, other)| can_meet(one, other))
                .map(|(one, other)| Pair::Features(one, other)),
        );
    }
    let shapes = (0..SETUPS).map(Draw::setup_of).map(|setup| {
        (
            features(&setup),
            KINDS.into_iter().filter(|kind| is_possible(kind, &setup)).collect::<Vec<_>>(),
        )
    });
    let mut kinds = std::collections::BTreeMap::<_, BTreeSet<_>>::new();
    shapes.for_each(|(features, possible)| kinds.entry(possible).or_default().extend(features));
    for (kinds, features) in kinds {
        all.add_faults(&Vec::from_iter(features), kinds.into_iter());
    }
    all.add_edits(Edit::all());
    all
});

impl Pairs {
    /// Returns what a run has played.
    #[must_use]
    pub fn played(plan: &Plan, report: &Report) -> Self {
        Self::of(
            &plan.setup,
            plan.steps.iter().map(|(_, fault)| name(fault)),
            report.edits.iter().copied(),
        )
    }

    /// Returns what a seed is certain to try.
    fn promised(seed: u64) -> Self {
        let draw = Draw::new(seed, None);
        let kinds = draw
            .deck()
            .iter()
            .filter_map(|card| if let Card::Kind(kind) = card { Some(*kind) } else { None });
        let edits = draw
            .deck()
            .iter()
            .filter_map(|card| if let Card::Edit { edit, .. } = card { Some(*edit) } else { None });
        if draw.deck().is_empty() { Self::default() } else { Self::of(draw.setup(), kinds, edits) }
    }

    fn of(
        setup: &Setup,
        kinds: impl Iterator<Item = &'static str>,
        edits: impl Iterator<Item = Edit>,
    ) -> Self {
        let kinds = kinds.filter(|kind| KINDS.contains(kind));
        let mut pairs = Self(pairs_of(&features(setup), kinds).collect());
        pairs.add_edits(edits);
        pairs
    }

    fn add_faults(&mut self, features: &[&'static str], kinds: impl Iterator<Item = &'static str>) {
        self.0.extend(
            kinds.flat_map(|kind| features.iter().map(move |feature| Pair::Fault(feature, kind))),
        );
    }

    fn add_edits(&mut self, edits: impl Iterator<Item = Edit>) {
        self.0.extend(edits.map(|edit| Pair::Edit(format!("{edit:?}"))));
    }

    /// Adds what another run has played.
    pub fn add(&mut self, other: Self) {
        self.0.extend(other.0);
    }

    /// Takes seeds from the beginning of a range, and returns a few that promise the missing pairs.
    #[must_use]
    pub fn choose(&self, seeds: &mut Range<u64>) -> Vec<u64> {
        let (mut expected, mut offers) = (self.clone(), Vec::new());
        let mut edits = Self::default();
        edits.add_edits(Edit::all());
        while expected.0.len() < POSSIBLE.0.len()
            && let Some(seed) = seeds.next()
        {
            // To draw edits takes long, so only those seeds are drawn whose world could add a pair.
            let setup = Draw::setup_of(seed);
            let kinds = KINDS.into_iter().filter(|kind| is_possible(kind, &setup));
            let lacks_edit = || edits.0.iter().any(|edit| !expected.0.contains(edit));
            let is_new = |pair: Pair| !expected.0.contains(&pair);
            if !(lacks_edit() || pairs_of(&features(&setup), kinds).any(is_new)) {
                continue;
            }
            let promised = Self::promised(seed);
            if !promised.0.is_subset(&expected.0) {
                offers.push(Offer { seed, pairs: &promised.0 - &self.0 });
                expected.add(promised);
            }
        }
        richest(offers)
    }

    /// Returns whether every possible pair was played, and none that is called impossible.
    #[must_use]
    pub fn are_complete(&self) -> bool {
        self.0 == POSSIBLE.0
    }
}

/// A seed, and the missing pairs that it promises.
struct Offer {
    seed: u64,
    pairs: BTreeSet<Pair>,
}

/// Takes the seed that adds most, again and again, until the others add nothing.
fn richest(mut offers: Vec<Offer>) -> Vec<u64> {
    let mut chosen = Vec::new();
    offers.sort_by_key(|offer| offer.pairs.len());
    while let Some(best) = offers.pop().filter(|offer| !offer.pairs.is_empty()) {
        for offer in &mut offers {
            offer.pairs.retain(|pair| !best.pairs.contains(pair));
        }
        offers.sort_by_key(|offer| offer.pairs.len());
        chosen.push(best.seed);
    }
    chosen
}

impl fmt::Display for Pairs {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        const MOST_NAMED: usize = 40;
        let count = |pairs: &Self| {
            let mut counts = [0; 3];
            for pair in &pairs.0 {
                counts[match pair {
                    Pair::Features(..) => 0,
                    Pair::Fault(..) => 1,
                    Pair::Edit(_) => 2,
                }] += 1;
            }
            counts
        };
        let ([features, faults, edits], [all_features, all_faults, all_edits]) =
            (count(self), count(&POSSIBLE));
        for pair in POSSIBLE.0.difference(&self.0).take(MOST_NAMED) {
            writeln!(formatter, "not played: {pair:?}")?;
        }
        for pair in self.0.difference(&POSSIBLE.0) {
            writeln!(formatter, "played, although it is called impossible: {pair:?}")?;
        }
        write!(
            formatter,
            "played {features} of {all_features} pairs of features, {faults} of {all_faults} pairs of a feature and a fault, {edits} of {all_edits} edits"
        )
    }
}
