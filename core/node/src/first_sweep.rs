//! The sweep of all groups at the start of a daemon. It comes before the first frame, which says
//! that this server holds nothing: a [`Node`](crate::Node) cannot be made without its result.

use alloc::vec::Vec;
use core::cmp::Reverse;

use lifesign_core::group::{GroupId, GroupSet, Guard, Token};
use lifesign_core::node::NodeId;
use lifesign_core::time::Instant;

use crate::config::{Config, GroupConfig};
use crate::effect::ServiceCommand;
use crate::sweep::finding::{Fate, Finding};
use crate::sweep::{Occasion, Pass};

/// The sweep that is under way.
#[derive(Clone, Debug)]
pub struct FirstSweep {
    /// The passes that are not over. The last has its turn: groups stop before those that they
    /// follow.
    passes: Vec<Pass>,
    /// The groups of which others take a frame or the watchdog for proof that nothing runs.
    strict: Vec<GroupId>,
    /// For each group by its number, the first of the groups that it follows, or else itself.
    families: Vec<GroupId>,
    /// Those that start nowhere else before this server is fenced.
    fenced: GroupSet,
    swept: Swept,
}

/// What the first sweep has found.
#[derive(Clone, Debug, Default)]
pub struct Swept(pub(crate) Vec<(GroupId, usize, Fate)>);

impl FirstSweep {
    /// Begins on the server `me`, which has used tokens up to `reserved`.
    #[must_use]
    pub fn new(config: &Config, me: NodeId, reserved: Token) -> Self {
        let groups = GroupId::all().zip(&config.groups);
        let mut groups: Vec<_> = groups.filter(|(_, group)| group.nodes.contains(&me)).collect();
        groups.sort_by_key(|(id, group)| (leaders(group, config).count(), Reverse(*id)));
        let pass = |(id, group): &(GroupId, &GroupConfig)| {
            let occasion = match group.guard {
                Guard::Address => Occasion::Routine,
                _ if reserved > Token(0) => Occasion::Suspicion,
                _ => Occasion::FirstStart,
            };
            Pass::new(*id, group, occasion, |_| true)
        };
        let strict =
            groups.iter().filter(|(_, it)| it.guard == Guard::Fence || it.watchdog.is_some());
        Self {
            passes: groups.iter().map(pass).collect(),
            strict: strict.map(|(id, _)| *id).collect(),
            families: GroupId::all()
                .zip(&config.groups)
                .map(|(id, group)| leaders(group, config).last().unwrap_or(id))
                .collect(),
            fenced: groups.iter().filter(|it| it.1.guard == Guard::Fence).map(|it| it.0).collect(),
            swept: Swept::default(),
        }
    }

    /// Divides it into sweeps that can run side by side: one for each group with its followers.
    #[cfg(feature = "__internal")]
    #[must_use]
    pub fn divided(&self) -> Vec<Self> {
        let heads = GroupId::all().zip(&self.families).filter(|(id, head)| id == *head);
        let part = |(head, _)| {
            let is_in = |pass: &&Pass| self.families.get(pass.group.index()) == Some(&head);
            Self { passes: self.passes.iter().filter(is_in).cloned().collect(), ..self.clone() }
        };
        heads.map(part).collect()
    }

    /// Takes in what such a part has found.
    #[cfg(feature = "__internal")]
    pub fn join(&mut self, part: Self) {
        self.swept.0.extend(part.swept.0);
    }

    /// Takes in that a service is known to have run, and has not stopped.
    #[cfg(feature = "__internal")]
    pub fn add_stuck(&mut self, group: GroupId, service: usize) {
        self.swept.0.push((group, service, Fate::Stuck));
    }

    /// Returns the command that is to run now, until the sweep is over.
    pub fn poll_command(&mut self, now: Instant) -> Option<ServiceCommand> {
        loop {
            if let Some(command) = self.passes.last_mut()?.poll_command(now) {
                return Some(command);
            }
            self.passes.pop();
        }
    }

    /// Takes in what that command has shown, and returns what has become of its service.
    pub fn handle(&mut self, finding: Finding) -> Option<Fate> {
        let pass = self.passes.last_mut()?;
        let (service, fate) = pass.handle(finding)?;
        self.swept.0.push((pass.group, service, fate));
        // What is left of them may carry this service, and the server will not start anyway.
        if fate == Fate::Stuck && self.fenced.contains(pass.group) {
            self.passes.retain(|pass| !self.fenced.contains(pass.group));
        }
        Some(fate)
    }

    /// Ends the sweep.
    ///
    /// # Errors
    /// This service of a group may still run, and the server must not start: others would take its
    /// frames for proof that it does not, or the watchdog would be disarmed.
    pub fn finish(self) -> Result<Swept, (GroupId, usize)> {
        let mut fates = self.swept.0.iter();
        match fates.find(|(group, _, fate)| *fate == Fate::Stuck && self.strict.contains(group)) {
            Some((group, service, _)) => Err((*group, *service)),
            None => Ok(self.swept),
        }
    }
}

/// Returns the groups that a group follows, one after the other.
fn leaders(group: &GroupConfig, config: &Config) -> impl Iterator<Item = GroupId> {
    let leader = |id: &GroupId| config.groups.get(id.index())?.with;
    core::iter::successors(group.with, leader).take(config.groups.len())
}
