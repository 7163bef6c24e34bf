//! The power switch of the laboratory, and who asked it for what.
//!
//! Each server is fenced by an agent like those of Pacemaker. It asks by a file, and ends when the
//! file is gone: by then everything on the machine is dead and its cables are pulled. A machine
//! whose power was on starts again.

use std::fs;
use std::os::unix::fs::MetadataExt;

use super::scenery::{DISK, GROUPS};
use super::shape::Shape;
use super::stage::{Outcome, Stage};
use super::view::State;

/// A fence that was asked for, and done.
#[derive(Clone, Copy, Debug)]
pub(super) struct Fence {
    pub(super) asker: &'static str,
    pub(super) target: &'static str,
    /// When it was done, by the boot clock.
    pub(super) at_us: u64,
}

/// How long it may take until a member that can be heard again is heard, in microseconds.
const HEARD_US: u64 = 500_000;

/// What stands in the settings of each server.
pub(super) const TABLE: &str = "[[node.fence]]\nagent = \"DIRECTORY/fence_lab\"\n";

/// The agent. It names itself by its process namespace and its number there, and says when it
/// began.
pub(super) const AGENT: &str = "#!/bin/sh
while IFS== read -r key value; do
    case $key in action) action=$value ;; nodename) node=$value ;; esac
done
case $action in
metadata) cat <<END
<resource-agent name=\"lab\"><parameters/><actions><action name=\"on\" automatic=\"0\"/>
<action name=\"off\"/><action name=\"reboot\"/><action name=\"status\"/><action name=\"monitor\"/>
</actions></resource-agent>
END
;;
reboot)
    [ ! -e DIRECTORY/$node.FenceFails ] || exit 1
    read -r up rest </proc/uptime
    me=$(stat -Lc %i /proc/self/ns/pid).$$
    ask=DIRECTORY/fences/$me
    echo \"$node $up\" >DIRECTORY/$me && mv DIRECTORY/$me $ask
    while [ -e $ask ]; do sleep 0.02; done ;;
monitor | status) ;;
*) exit 1 ;;
esac
";

impl Stage {
    /// Does what agents have asked for since the last call, if it is due.
    ///
    /// # Errors
    /// Somebody is fenced who is not to be.
    pub(super) fn serve_fences(&mut self) -> Outcome {
        let place = self.trial.cluster().directory().join("fences");
        for entry in fs::read_dir(place).into_iter().flatten().flatten() {
            let path = entry.path();
            let text = fs::read_to_string(&path).unwrap_or_default();
            let asker = self.machine_of(&entry.file_name().to_string_lossy());
            let done = match (asker, asked(self.shape, &text)) {
                // It has been ended meanwhile, as somebody is back.
                (None, Some(_)) => Ok(()),
                (Some(asker), Some((target, at_us))) => self.serve_fence(
                    asker,
                    target,
                    lifesign_os::clock::from_kernel_us(at_us).as_micros(),
                ),
                (_, None) => Err(format!("the agent asks for {text:?}")),
            };
            // The agent waits for this.
            drop(fs::remove_file(path));
            done?;
        }
        Ok(())
    }

    fn serve_fence(&mut self, asker: &'static str, target: &'static str, at_us: u64) -> Outcome {
        // Who is heard again is known after a few heartbeats.
        let before = self.view_at(at_us.saturating_sub(HEARD_US)).objection(asker, target, at_us);
        let objection = self.view_at(at_us).objection(asker, target, at_us);
        if let Some(why) = before.and(objection).filter(|_| !self.storm.is_on) {
            return Err(format!("{asker} has {target} fenced, and {why}"));
        }
        self.note_deed(format!("{target} is fenced for {asker}"));
        let had_power = matches!(self.state(target), State::Up | State::Frozen);
        self.crash(target);
        self.change(|view| view.note_fenced(asker, target));
        self.fences.push(Fence { asker, target, at_us: self.trial.lab().now_us() });
        if had_power {
            self.start(target);
        }
        Ok(())
    }

    /// Returns the server on whose machine an `agent` runs.
    fn machine_of(&mut self, agent: &str) -> Option<&'static str> {
        let name_of = |id: i32| {
            let space = fs::metadata(format!("/proc/{id}/ns/pid")).ok()?.ino();
            let status = fs::read_to_string(format!("/proc/{id}/status")).ok()?;
            let numbers = status.lines().find_map(|line| line.strip_prefix("NSpid:"))?;
            Some(format!("{space}.{}", numbers.split_whitespace().last()?))
        };
        let lab = self.trial.cluster_mut().lab_mut();
        self.shape.nodes().iter().copied().find(|name| {
            let ids = lab.machine(name).process_ids().unwrap_or_default();
            ids.into_iter().filter_map(name_of).any(|process| process == agent)
        })
    }

    /// Says if the holder of the group that is fenced for took it without a fence that it needed.
    pub(super) fn audit_fences(&mut self, holder: Option<&'static str>) -> Option<String> {
        self.change(|view| view.holder = holder);
        let holder = holder?;
        let at = GROUPS.iter().position(|group| *group == DISK)?;
        let token = self.trial.status(holder)["groups"][at]["token"].as_u64()?;
        let (before, since_us) = self.audited.replace((token, self.trial.lab().now_us()))?;
        if before == token {
            return None;
        }
        let view = self.view();
        let is_fenced = |other: &str| {
            let of = |it: &Fence| it.asker == holder && it.target == other && it.at_us >= since_us;
            view.is_fenced(holder, other) || self.fences.iter().any(of)
        };
        let could = |other: &&&'static str| **other != holder && view.could_hold(holder, other);
        let other = self.shape.nodes().iter().filter(could).find(|other| !is_fenced(other))?;
        Some(format!(
            "{DISK}: {holder} has taken it, while {other} is {:?} and was not fenced",
            view.state(other)
        ))
    }
}

/// Reads what an agent has written: whom it is to fence, and when it began, by the boot clock.
fn asked(shape: Shape, text: &str) -> Option<(&'static str, u64)> {
    let (target, up) = text.trim().split_once(' ')?;
    let target = shape.nodes().iter().find(|name| **name == target)?;
    let (seconds, hundredths) = up.split_once('.')?;
    let at_us = seconds.parse::<u64>().ok()? * 1_000_000 + hundredths.parse::<u64>().ok()? * 10_000;
    Some((target, at_us))
}

#[cfg(test)]
mod tests {
    use super::super::shape::Voters;
    use super::*;

    #[test]
    fn what_an_agent_asks_for_is_read_with_its_time() {
        assert_eq!(asked(Shape::of(Voters::Pair), "beta 61.25\n"), Some(("beta", 61_250_000)));
        for wrong in ["", "beta", "gamma 61.25", "beta 61", "beta x.25"] {
            assert_eq!(asked(Shape::of(Voters::Pair), wrong), None, "{wrong}");
        }
    }
}
