//! A change that guards a service, while one that it no longer runs on every node may be running.
//!
//! Whatever their names are, the holder could start a second instance of it. No promise covers such
//! an instance, and a node runs it without a quorum. So the change needs the consent of each node,
//! which goes through these steps:
//!
//! 1. It runs those services as before, until the change can end.
//! 2. It stops them. Their health checks stay, so the groups that need them leave first.
//! 3. Once its record is free of them, it saves the file's text, and then offers the file.
//! 4. It starts them no more, whatever becomes of its file or its daemon, until the active
//!    configuration is another one or all nodes have shown that the change does not go on.

use std::mem;

use lifesign_core::change::Digest;
use lifesign_core::node::NodeId;
use lifesign_node::Node;
use lifesign_node::engine::Driven;

use super::{Agreement, Known};
use crate::config::change::moves;
use crate::config::{Config, Service};
use crate::process::everywhere::started::StartedInstances;
use crate::state::active_config::Text;

/// What such a change waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Obstacle {
    /// This node is absent.
    Absent(NodeId),
    Maintenance,
    /// An instance has not stopped here.
    Running,
    /// The text is not on the disk.
    Unsaved,
    /// This node has consented, and another has not.
    Others,
    /// This node has consented to an earlier file.
    Withdrawn,
}

impl Obstacle {
    /// Returns whether this node does not offer its file.
    pub(super) const fn holds_offer(self) -> bool {
        !matches!(self, Self::Others | Self::Withdrawn)
    }

    /// Says what it is and what to do, with the names of the active `settings`.
    pub fn remedy(self, settings: &Config) -> String {
        let rest = match self {
            Self::Absent(node) => &format!(
                "{} is absent: start lifesign there, or first remove that node in a change of its own",
                settings.name_of(node)
            ),
            Self::Maintenance => "end the maintenance of its group",
            Self::Running => "it has yet to stop on this node",
            Self::Unsaved => "this node has yet to save its consent in state_dir",
            Self::Others => {
                "each node has to read this file and stop it: see `lifesign status` on the others"
            }
            Self::Withdrawn => {
                return "this node has consented to a file that may guard them, so they start only \
                        when all nodes are present, or the absent ones are removed"
                    .to_owned();
            }
        };
        format!("this file may guard a service that runs with `everywhere`; {rest}")
    }
}

/// A file of that kind to which this node may have consented since the last change.
#[derive(Clone, Debug)]
pub(super) struct Consent {
    pub(super) digest: Digest,
    settings: Config,
}

impl Consent {
    /// Returns those among the saved `texts`, of which one may be that of the `active` settings.
    pub(super) fn all_in(texts: &[Text], active: &Known) -> Vec<Self> {
        // Both sides are parsed alike: a daemon completes what it is going to run.
        let parse = |source: &str| Config::parse("", source).ok();
        let consent = |text: &Text| {
            let (before, settings) = parse(&active.file.source).zip(parse(&text.source))?;
            moves::guards_former_everywhere(&before, &settings)
                .then_some(Self { digest: text.digest, settings })
        };
        texts.iter().filter(|text| text.digest != active.digest()).filter_map(consent).collect()
    }
}

/// Lets this node's `own` settings keep the `active` services of every node and health checks, as
/// far as they rest on a `file` that has to be agreed on.
pub(super) fn keep(own: &mut Config, active: &Config, file: &Config) {
    let is_kept = moves::gives_everywhere_to_holder(active, file);
    for (group, old) in own.groups.iter_mut().zip(&active.groups) {
        let is_removed = !old.everywhere.is_empty() && file.group(&old.name).is_none();
        if group.name == old.name && (is_kept || is_removed) {
            (group.everywhere, group.ready) = (old.everywhere.clone(), old.ready.clone());
        }
    }
}

/// Takes out of them what its `consents` forbid, and returns whether there was any.
pub(super) fn honour(own: &mut Config, consents: &[Consent]) -> bool {
    consents.iter().filter(|consent| give_up(own, &consent.settings)).count() > 0
}

/// Takes out of them the services of every node that `next` lacks, and returns whether it has.
fn give_up(own: &mut Config, next: &Config) -> bool {
    let is_lost = |service: &mut Service| !moves::runs_everywhere(next, service);
    let groups = own.groups.iter_mut();
    groups.map(|group| group.everywhere.extract_if(.., is_lost).count()).sum::<usize>() > 0
}

impl Agreement {
    /// Returns why it would be too early to stop anything for a `file`.
    pub(super) fn too_early_for(&self, file: &Known, node: &Node<impl Driven>) -> Option<Obstacle> {
        let (facts, next) = (node.consent_facts(), &file.agreed);
        let is_lost = |service: &Service| !moves::runs_everywhere(next, service);
        let is_worked_on = self.in_force.agreed.groups().any(|(id, group)| {
            facts.in_maintenance.contains(id) && group.everywhere.iter().any(is_lost)
        });
        let absent = facts.absent.iter().next().map(Obstacle::Absent);
        let obstacle = absent.or_else(|| is_worked_on.then_some(Obstacle::Maintenance));
        obstacle.filter(|_| self.in_force.compare(file).needs_all_nodes())
    }

    /// Takes the next step for a `file` whose own part is active, and returns what is waited for.
    pub(super) fn step_towards(
        &mut self,
        file: &Known,
        started: &StartedInstances,
        node: &mut Node<impl Driven>,
    ) -> Option<Obstacle> {
        self.forget_consents(file.digest(), node);
        let early = self.too_early_for(file, node);
        let needs_all_nodes = self.in_force.compare(file).needs_all_nodes();
        let (active, own) = (&self.in_force.agreed, &mut self.in_force.numbered.settings);
        if early.is_none() && moves::gives_everywhere_to_holder(active, &file.agreed) {
            give_up(own, &file.agreed);
        }
        let is_withheld = honour(own, &self.consents);
        let is_running = moves::guards_more(active, &file.agreed)
            && started.running().any(|old| !moves::runs_everywhere(&file.agreed, &old.service));
        if early.is_some() || is_running {
            return early.or(Some(Obstacle::Running));
        } else if !needs_all_nodes {
            return is_withheld.then_some(Obstacle::Withdrawn);
        }
        if self.consents.iter().all(|consent| consent.digest != file.digest()) {
            self.consents.push(Consent { digest: file.digest(), settings: file.agreed.clone() });
            self.keep(file);
            node.save_texts();
        }
        let is_offered = self.read.as_ref().is_some_and(|read| read.digest() == file.digest());
        Some(if is_offered || node.consent_facts().is_saved {
            Obstacle::Others
        } else {
            Obstacle::Unsaved
        })
    }

    /// Forgets the consents on which no change can rest any more, except to the `present` file.
    fn forget_consents(&mut self, present: Digest, node: &mut Node<impl Driven>) {
        let is_calm = node.consent_facts().is_calm;
        let (void, valid): (Vec<_>, _) = mem::take(&mut self.consents)
            .into_iter()
            .partition(|consent| is_calm && consent.digest != present);
        self.consents = valid;
        if !void.is_empty() {
            self.spare.retain(|text| void.iter().all(|consent| consent.digest != text.digest));
            node.save_texts();
        }
    }
}
