//! Checks whether a machine has the fence agents that its groups may need, and whether they know
//! their parameters.
//!
//! Only agents that this node would run are checked: against other nodes, and to unfence itself. An
//! agent is only asked for its metadata.

use std::path::Path;

use lifesign_core::fence::{FenceAction, FenceMethod};
use lifesign_core::node::NodeId;

use super::{Inspector, Subject, deprecated};
use crate::config::Config;
use crate::config::model::fence::KindExt;
use crate::config::model::parameter::Parameter;
use crate::process::agent::fence::{Fence, Kind, disable_timeouts};
use crate::process::agent::metadata::Metadata;
use crate::process::executor::secret::first_line;

impl Inspector {
    /// Looks at what node `me` would run against others, if it may hold a group that waits for it.
    pub(super) fn look_at_fences(&mut self, settings: &mut Config, me: NodeId) {
        let waits =
            |group: &crate::config::Group| group.fences_servers() && group.prefer.contains(&me);
        if !settings.groups.iter().any(waits) {
            return;
        }
        for (id, node) in NodeId::all().zip(&mut settings.nodes) {
            let name = format!("node {}", node.name);
            let levels: Vec<u8> = node.fence.iter().map(|fence| fence.level).collect();
            let runs_here = |kind: &Kind| kind.is_storage() || (id != me && *kind != Kind::Dongle);
            for fence in node.fence.iter_mut().filter(|fence| runs_here(&fence.kind)) {
                let is_together = levels.iter().filter(|level| **level == fence.level).count() > 1;
                fence.program = fence.kind.program();
                fence.tells = self.look_at_fence(fence, is_together, &name);
                if let Some(Ok(metadata)) = self.known.get(&*fence.program.to_string_lossy()) {
                    disable_timeouts(fence, metadata);
                }
            }
        }
    }

    /// Looks at one agent and returns whether it can tell if the server has power. It `is_together`
    /// with others of its level.
    fn look_at_fence(&mut self, fence: &Fence, is_together: bool, name: &str) -> bool {
        let subject = subject(fence);
        let program = fence.program.display().to_string();
        if !self.is_there(&subject, &program) {
            return false;
        }
        for secret in &fence.secrets {
            if let Err(why) = first_line(Path::new(&secret.value)) {
                self.lacks_secret(secret, &why);
            }
        }
        let ask = || Metadata::ask_fence(&fence.kind, &program);
        let mut metadata = match self.known.entry(program.clone()).or_insert_with(ask) {
            Ok(metadata) => metadata.clone(),
            Err(why) => {
                let why = format!("its metadata cannot be read: {why}");
                self.lacks(&subject, &why, Some(format!("try `{program}` by hand")));
                return false;
            }
        };
        let told: Vec<&Parameter> = fence.parameters.iter().chain(&fence.secrets).collect();
        if fence.kind.is_storage() {
            // `fence_scsi` calls its `plug` required, and takes the node's name and `key` for it.
            metadata.parameters.iter_mut().for_each(|known| known.is_required = false);
        }
        self.check_parameters((&subject, name), &told, &metadata);
        self.advice.extend(deprecated(&subject, &told, &metadata, name));
        self.check_deeds(fence, is_together, &metadata);
        if let Some((_, why)) = TRIALS.iter().find(|(kind, _)| *kind == fence.kind.to_string()) {
            self.advice.push(format!("{name}: {} {why}", fence.kind));
        }
        metadata.actions.iter().any(|action| action == "status")
    }

    /// Notes what the agent is wanted for and cannot do.
    fn check_deeds(&mut self, fence: &Fence, is_together: bool, metadata: &Metadata) {
        let kind = &fence.kind;
        if metadata.must_let_in && !kind.is_storage() {
            self.mistakes
                .add(fence.span.clone(), format!("{kind} must unfence a node that is back"))
                .label("lifesign does that only for fence_scsi and fence_mpath")
                .hint("use one of these, or an agent that switches the node off");
            return;
        }
        let deeds: &[FenceAction] = match (fence.manner, is_together) {
            (FenceMethod::Reboot, false) => &[FenceAction::Reboot],
            (FenceMethod::Reboot, true) => &[FenceAction::Off, FenceAction::On],
            (FenceMethod::Off | FenceMethod::Line, _) => &[FenceAction::Off],
        };
        let can = |word: &str| metadata.actions.iter().any(|action| action == word);
        let words = deeds.iter().filter_map(|deed| kind.word(*deed));
        for word in words.filter(|word| !can(word)) {
            let other = if fence.manner == FenceMethod::Off { "reboot" } else { "off" };
            let known = metadata.actions.join(", ");
            let other_word = if other == "off" { FenceAction::Off } else { FenceAction::Reboot };
            let helps = kind.word(other_word).is_some_and(can) && !is_together;
            self.mistakes
                .add(fence.span.clone(), format!("{kind} cannot do `{word}`"))
                .label(format!("it can do {known}"))
                .maybe_hint(helps.then(|| format!("write action = \"{other}\"")));
        }
    }

    pub(super) fn lacks_secret(&mut self, secret: &Parameter, why: &str) {
        match self.lack {
            super::Lack::Noted => self.advice.push(why.to_owned()),
            super::Lack::Refused => {
                let title = format!("`{}` cannot be read", secret.name);
                self.mistakes.add(secret.span.clone(), title).label(why);
            }
        }
    }
}

fn subject(fence: &Fence) -> Subject<'_> {
    let source = match &fence.kind {
        Kind::Rhcs(name) if !name.starts_with('/') => Some("install the package fence-agents"),
        Kind::External(name) if !name.starts_with('/') => Some("install the package cluster-glue"),
        Kind::Rhcs(_) | Kind::External(_) | Kind::Dongle => None,
    };
    Subject { name: fence.kind.to_string(), span: &fence.span, source: source.map(str::to_owned) }
}

/// Agents that may be tried and not relied upon, and why.
const TRIALS: [(&str, &str); 2] = [
    ("fence_dummy", "is for tests: it does not fence"),
    ("external/ssh", "needs the node to be alive and responsive, which a failed node is not"),
];

#[cfg(test)]
mod tests;
