//! A change that guards a service, while one that it no longer runs on every node may be running.
//!
//! Whatever their names are, the holder could start a second instance of it. No promise covers such
//! an instance, and a node runs it without a quorum. So the change needs the consent of each node,
//! which goes through these steps:
//!
//! 1. It runs those services as before, until the change can end.
//! 2. It stops them, whether or not its record has them. Their health checks stay, so the groups
//!    that need them leave first.
//! 3. Once its record is free of them, it saves the file's text, and then offers the file.
//! 4. It starts them no more, whatever becomes of its file or its daemon, until the active
//!    configuration is another one or all nodes have shown that the change does not go on.

use std::mem;

use lifesign_core::change::Digest;
use lifesign_core::node::NodeId;
use lifesign_node::Node;
use lifesign_node::engine::Driven;
use lifesign_node::reload::{File, Proposal};

use super::{Agreement, Known, Running};
use crate::config::change::moves::{self, ServiceSet};
use crate::config::health_check::{Check, Probe};
use crate::config::{Config, Group};
use crate::process::everywhere::Everywhere;
use crate::state::active_config::Text;
use crate::state::started::Instance;

/// What such a change waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Obstacle {
    /// The running nodes cannot make the change, for a reason that is told elsewhere.
    Impossible,
    /// The file is older than the active configuration, and no other node wants it.
    Outdated,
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
    /// Returns whether this is why the node does not offer its file.
    pub(super) const fn holds_offer(self) -> bool {
        !matches!(self, Self::Impossible | Self::Others | Self::Withdrawn)
    }

    /// Says what it is and what to do, with the names of the active `settings`, unless the
    /// usual words on a waiting file do.
    pub fn remedy(self, settings: &Config) -> Option<String> {
        let rest = match self {
            Self::Absent(node) => &format!(
                "{} is absent: start lifesign there, or first remove that node in a change of its own",
                settings.name_of(node)
            ),
            Self::Impossible | Self::Outdated => return None,
            Self::Maintenance => "end the maintenance of the groups that need it",
            Self::Running => "it has yet to stop on this node",
            Self::Unsaved => "this node has yet to save its consent in state_dir",
            Self::Others => {
                "each node has to read this file and stop it: see `lifesign status` on the others"
            }
            Self::Withdrawn => {
                return Some(
                    "this node has consented to a file that may guard them, so they start only \
                        when all nodes are present, or the absent ones are removed"
                        .to_owned(),
                );
            }
        };
        Some(format!("this file may guard a service that runs with `everywhere`; {rest}"))
    }
}

/// A file of that kind to which this node may have consented since the last change.
#[derive(Clone, Debug, PartialEq, Eq)]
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
    // The stop for a removed group comes after the agreement, and would end a successor too.
    let removed = active.groups.iter().filter(|old| file.group(&old.name).is_none());
    let going = ServiceSet::new(removed.flat_map(|old| &old.everywhere));
    let mut coming = file.groups.iter().flat_map(|new| &new.everywhere);
    let is_moved = coming.any(|new| going.has_program_of(new));
    let is_kept = is_moved || moves::gives_everywhere_to_holder(active, file);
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
    let take_out = |Group { name, everywhere, .. }: &mut Group| {
        everywhere.extract_if(.., |service| !moves::stays_everywhere(next, name, service)).count()
    };
    own.groups.iter_mut().map(take_out).sum::<usize>() > 0
}

impl Agreement {
    /// Returns why it would be too early to stop anything for a `file`.
    pub(super) fn too_early_for(&self, file: &Known, node: &Node<impl Driven>) -> Option<Obstacle> {
        let (facts, active) = (node.consent_facts(), &self.in_force.agreed);
        let needs_lost_service = |check: &Check| {
            let Probe::Service { group, name } = &check.probe else { return false };
            let owners = active.groups.iter().filter(|owner| owner.name == *group);
            let mut named = owners.flat_map(|owner| &owner.everywhere);
            named.any(|old| old.name == *name && !moves::stays_everywhere(&file.agreed, group, old))
        };
        let is_worked_on = active.groups().any(|(id, group)| {
            facts.in_maintenance.contains(id) && group.ready.iter().any(needs_lost_service)
        });
        let absent = facts.absent.iter().next().map(Obstacle::Absent);
        let obstacle = absent.or_else(|| is_worked_on.then_some(Obstacle::Maintenance));
        obstacle.filter(|_| self.in_force.compare(file).needs_all_nodes())
    }

    /// Returns that, or why the nodes are not going to agree on it anyway.
    fn hindrance(&self, file: &Known, node: &mut Node<impl Driven>) -> Option<Obstacle> {
        let compared = Some(self.in_force.compare(file)).filter(File::needs_all_nodes)?;
        if self.outlasting(file, node).is_some() {
            return Some(Obstacle::Impossible);
        }
        let is_wanted = node.consent_facts().proposed.contains(&file.digest());
        let proposal = node.propose(compared);
        match proposal {
            Proposal::Offer { is_outdated: true, .. } if !is_wanted => Some(Obstacle::Outdated),
            Proposal::Offer { .. } => self.too_early_for(file, node),
            _ => self.too_early_for(file, node).or(Some(Obstacle::Impossible)),
        }
    }

    /// Takes the next step for a `file` whose own part is active, and returns what is waited for.
    pub(super) fn step_towards(
        &mut self,
        file: &Known,
        everywhere: &mut Everywhere,
        to: &mut Running<'_, impl Driven>,
    ) -> Option<Obstacle> {
        let hindrance = self.hindrance(file, to.node);
        self.forget_consents(hindrance.is_none().then(|| file.digest()), to.node);
        let needs_all_nodes = self.in_force.compare(file).needs_all_nodes();
        let (active, own) = (&self.in_force.agreed, &mut self.in_force.numbered.settings);
        if hindrance.is_none() && moves::gives_everywhere_to_holder(active, &file.agreed) {
            give_up(own, &file.agreed);
        }
        let is_withheld = honour(own, &self.consents);
        let guards_more = moves::guards_more(active, &file.agreed);
        if guards_more {
            everywhere.stop_unrecorded(own, &self.name, to.node);
        }
        let is_lost =
            |old: &Instance| !moves::stays_everywhere(&file.agreed, &old.group, &old.service);
        let is_running = guards_more && everywhere.started.running().any(is_lost);
        let obstacle = hindrance.or_else(|| is_running.then_some(Obstacle::Running));
        if obstacle.is_none() && !needs_all_nodes {
            return is_withheld.then_some(Obstacle::Withdrawn);
        }
        // A digest leaves out the services of every node, so another text may have been offered.
        let offered = self.read.as_ref().filter(|read| read.digest() == file.digest());
        let is_offered = offered.is_some_and(|read| read.file.source == file.file.source);
        if offered.is_some() && (obstacle.is_some() || !is_offered) {
            self.withdraw(to);
        }
        obstacle.or_else(|| {
            self.save_consent(file, to.node);
            let is_saved = is_offered || to.node.consent_facts().is_saved;
            Some(if is_saved { Obstacle::Others } else { Obstacle::Unsaved })
        })
    }

    /// Offers the active configuration again, unless the change is under way.
    fn withdraw(&mut self, to: &mut Running<'_, impl Driven>) {
        let epoch = to.node.engine().settings_in_force().0.epoch;
        let to = Running { node: to.node, promises: to.promises, now: to.now };
        let _it_has_room = self.offer(self.in_force.clone(), Some(epoch), to);
    }

    fn save_consent(&mut self, file: &Known, node: &mut Node<impl Driven>) {
        let consent = Consent { digest: file.digest(), settings: file.agreed.clone() };
        if !self.consents.contains(&consent) {
            self.consents.push(consent);
            self.keep(file);
            node.save_texts();
        }
    }

    /// Forgets the consents on which no change can rest any more, except to the `present` file.
    fn forget_consents(&mut self, present: Option<Digest>, node: &mut Node<impl Driven>) {
        let is_calm = node.consent_facts().is_calm;
        let (void, valid): (Vec<_>, _) = mem::take(&mut self.consents)
            .into_iter()
            .partition(|consent| is_calm && Some(consent.digest) != present);
        self.consents = valid;
        if !void.is_empty() {
            self.spare.retain(|text| void.iter().all(|consent| consent.digest != text.digest));
            node.save_texts();
        }
    }

    /// Forgets the texts of past proposals, if a `file` that is active at once adds a service of
    /// every node. They lack that, and the next daemon would take them for consents.
    pub(super) fn forget_texts_before(&mut self, file: &Config, node: &Node<impl Driven>) {
        let is_added = !moves::former_everywhere(file, &self.in_force.agreed).is_empty();
        if is_added && node.consent_facts().is_calm {
            self.spare.clear();
        }
    }
}
