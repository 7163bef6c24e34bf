//! What a server does with a [shared disk](crate::storage).

use lifesign_core::fence::{FenceAction, FenceDevice, FenceMethod};
use lifesign_core::time::Duration;
use lifesign_node::config::Config;
use lifesign_node::effect::{Effect, Job};
use lifesign_node::input::{Input, Outcome, Said};
use lifesign_node::service::Action;

use super::Member;
use super::server::Server;
use crate::storage::Command;
use crate::texts::host_of;

impl Member {
    /// Makes the fences of all servers storage fences, if there is a disk.
    pub(super) fn with_storage_fences(&self, mut config: Config) -> Config {
        if let Some(initiator) = self.initiator.as_ref().filter(|it| !it.has_power_fence_alone) {
            config.retry = Duration::from_millis(10);
            for fence in &mut config.fences {
                (fence.devices[0].manner, fence.storage) = (FenceMethod::Off, vec![0]);
                if initiator.has_power_fence {
                    let power =
                        FenceDevice { manner: FenceMethod::Reboot, level: 0, ..fence.devices[0] };
                    fence.devices.insert(0, power);
                    fence.storage = vec![1];
                }
            }
        }
        config
    }

    /// Returns whether an effect was one for the disk.
    pub(super) fn carry_out_for_disk(&mut self, server: &mut Server, effect: &Effect) -> bool {
        let Some(initiator) = &mut self.initiator else { return false };
        match *effect {
            Effect::Run(id, Job::Service(it, _)) if it.action == Action::Start => {
                initiator.begin(id, Command::Mount(it.group.index()));
            }
            Effect::Run(id, Job::Service(it, _)) if it.action == Action::Stop => {
                initiator.begin(id, Command::Unmount(it.group.index()));
            }
            Effect::Run(_, Job::Fence(.., order))
                if initiator.has_power_fence && order.means == 0 =>
            {
                return false;
            }
            Effect::Run(id, Job::Fence(.., order)) if order.deed == FenceAction::Status => {
                initiator.begin(id, Command::Status);
            }
            Effect::Run(id, Job::Fence(_, target, ..)) => {
                let target = host_of(&server.config, target).expect("a fence for a known node");
                initiator.begin(id, Command::Preempt(target));
            }
            Effect::Run(id, Job::PowerOn(..)) => initiator.begin(id, Command::Register),
            Effect::Cancel(id) if initiator.cancel(id) => {
                server.later(0, Input::Ended(id, Outcome::Cancelled, Said::default()));
            }
            _ => return false,
        }
        true
    }
}
