//! What a seed stands for.

use lifesign_tests::fault::Delivery;
use lifesign_tests::random::Random;

use super::kind::Kind;
use super::plan::{Accident, Edit, Group, Manner, Member, Part, Plan, Step};
use super::shape::{Database, Shape, Voters};

const ROUNDS: u64 = 7;
const STORMS: usize = 3;
const MOST_ACCIDENTS: u64 = 7;
/// About how long an accident is left alone, in milliseconds: from less than a heartbeat to more
/// than a failover.
const PAUSES_MS: [u64; 8] = [0, 50, 400, 1100, 1500, 3800, 5000, 9000];

const EDITS: [Edit; 10] = [
    Edit::Votes,
    Edit::Promise,
    Edit::StopTimeout,
    Edit::Guard,
    Edit::Failback,
    Edit::SwapAddresses,
    Edit::RenameGroups,
    Edit::RenameServices,
    Edit::RemoveService,
    Edit::Successor,
];
const DELIVERIES: [Delivery; 4] =
    [Delivery::Saved, Delivery::Reloaded, Delivery::ReloadedOnAll, Delivery::Applied];
const MANNERS: [Manner; 5] = [
    Manner::SlowStart,
    Manner::FailingStart,
    Manner::SlowStop,
    Manner::FailingStop,
    Manner::FailingMonitor,
];

/// Returns the edits that make another valid file. A fenced pair has equal votes, and one guard.
pub(super) fn edits_of(shape: Shape) -> Vec<Edit> {
    let is_possible = |edit: &Edit| {
        shape.voters != Voters::FencedPair || !matches!(edit, Edit::Votes | Edit::Guard)
    };
    EDITS.into_iter().filter(is_possible).collect()
}

impl Plan {
    /// Draws the modes independently, then rounds if the shape is plain, and then storms.
    #[must_use]
    pub fn draw(seed: u64) -> Self {
        let mut random = Random::new(seed);
        let voters = random.pick(&[
            Voters::Three,
            Voters::Three,
            Voters::Pair,
            Voters::Pair,
            Voters::FencedPair,
            Voters::Weighted,
        ]);
        let database =
            random.pick(&[Database::Postgres, Database::UnguardedPostgres, Database::Redis]);
        let has_database = random.chance(50) && matches!(voters, Voters::Three | Voters::Pair);
        let database = has_database.then_some(database);
        let shape = Shape { voters, has_watchdog: random.chance(40), database };
        let mut plan = Self::with_storms(shape, STORMS, random.bits());
        let rounds = (0..ROUNDS)
            .filter(|_| shape.is_plain())
            .map(|_| Step::Round { kind: random.pick(&Kind::ALL), pick: random.below(1 << 32) });
        plan.steps.splice(..0, rounds);
        plan
    }

    /// Draws so many storms for a cluster of this shape.
    #[must_use]
    pub fn with_storms(shape: Shape, count: usize, seed: u64) -> Self {
        let mut draw = Draw { shape, random: Random::new(seed), steps: Vec::new() };
        (0..count).for_each(|_| draw.storm());
        Self { shape, steps: draw.steps }
    }
}

struct Draw {
    shape: Shape,
    random: Random,
    steps: Vec<Step>,
}

impl Draw {
    /// Half of a storm's accidents meet the node that holds the groups at its beginning.
    fn storm(&mut self) {
        let (holder, mut open) = (self.one_of(self.shape.nodes()), Vec::new());
        self.steps.push(Step::Gather { member: holder });
        for _ in 0..2 + self.random.below(MOST_ACCIDENTS - 1) {
            let accidents = if self.random.chance(4) {
                let all = members(&self.shape.members()).into_iter();
                all.map(|member| Accident::Crash { member }).collect()
            } else {
                vec![self.accident(holder)]
            };
            self.steps.extend(accidents.iter().copied().map(Step::Cause));
            open.extend(accidents.into_iter().filter(|accident| accident.lasts()));
            self.pause(&PAUSES_MS);
            while !open.is_empty() && self.random.chance(35) {
                self.mend_one(&mut open);
            }
        }
        self.pause(&PAUSES_MS);
        while !open.is_empty() {
            self.mend_one(&mut open);
        }
        self.steps.push(Step::Audit);
    }

    fn mend_one(&mut self, open: &mut Vec<Accident>) {
        let accident = self.random.pick(open);
        open.retain(|other| *other != accident);
        self.steps.push(Step::Mend(accident));
        self.pause(&[0, 0, 300, 1000, 4500]);
    }

    fn pause(&mut self, choices_ms: &[u64]) {
        let ms = self.random.pick(choices_ms) + self.random.below(200);
        self.steps.push(Step::Wait { ms });
    }

    fn accident(&mut self, holder: Member) -> Accident {
        let (nodes, members) = (self.shape.nodes(), self.shape.members());
        let is_on_holder = self.random.chance(50);
        let member = if is_on_holder { holder } else { self.one_of(nodes) };
        let any = if is_on_holder { holder } else { self.one_of(&members) };
        let (other, part) = (self.one_of(&members), self.part());
        let group = self.random.pick(&[Group::Www, Group::App, Group::App, Group::Disk]);
        let (edit, delivery) =
            (self.random.pick(&edits_of(self.shape)), self.random.pick(&DELIVERIES));
        let manner = self.random.pick(&MANNERS);
        let mut choices = vec![
            Accident::Crash { member: any },
            Accident::Stop { member: any },
            Accident::Split { member: any, other: any },
            Accident::Split { member, other },
            Accident::Deaf { member: any },
            Accident::Loss { percent: self.random.pick(&[5, 30, 60]) },
            Accident::Freeze { member: any, part: Part::Machine },
            Accident::Freeze { member, part },
            Accident::Kill { member, part: self.random.pick(&[Part::Daemon, Part::Services]) },
            Accident::FenceFails { member },
            Accident::Move { member, group },
        ];
        choices.extend((member != other).then_some(Accident::Cut { member, other }));
        choices.extend([Accident::Kill { member, part }; 2]);
        choices.extend([Accident::Commands { member, group, manner }; 3]);
        choices.extend([Accident::Edit { member, edit, delivery }; 4]);
        if self.shape.database.is_some() {
            choices.extend([Accident::Lag { member }; 3]);
            choices.extend([
                Accident::Kill { member, part: Part::Database },
                Accident::Freeze { member, part: Part::Database },
                Accident::Move { member, group: Group::Db },
            ]);
        }
        if self.shape.has_postgres() {
            choices.extend([Accident::Overload { member }, Accident::Report]);
        }
        self.random.pick(&choices)
    }

    fn part(&mut self) -> Part {
        let mut parts = vec![Part::Lifesign, Part::Daemon, Part::Executor, Part::Supervisor];
        parts.extend(self.shape.has_watchdog.then_some(Part::Feeder));
        self.random.pick(&parts)
    }

    fn one_of(&mut self, names: &[&str]) -> Member {
        self.random.pick(&members(names))
    }
}

fn members(names: &[&str]) -> Vec<Member> {
    Member::ALL.into_iter().filter(|member| names.contains(&member.name())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seed_has_one_plan_which_its_text_keeps() {
        for seed in 0..200 {
            let plan = Plan::draw(seed);
            assert_eq!(plan.to_string().parse(), Ok(Plan::draw(seed)));
            assert_ne!(plan, Plan::draw(seed + 1));
        }
    }

    #[test]
    fn every_shape_and_every_kind_of_round_is_drawn() {
        let plans: Vec<Plan> = (0..400).map(Plan::draw).collect();
        let mut shapes: Vec<String> =
            plans.iter().map(|plan| format!("{:?}", plan.shape)).collect();
        shapes.sort_unstable();
        shapes.dedup();
        assert_eq!(shapes.len(), 2 * (4 + 4 + 1 + 1));
        for wanted in Kind::ALL {
            let mut steps = plans.iter().flat_map(|plan| &plan.steps);
            assert!(steps.any(|step| matches!(step, Step::Round { kind, .. } if *kind == wanted)));
        }
    }
}
