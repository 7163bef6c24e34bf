//! Whether each process has, after a change, the plan that it would have after a fresh start.

use lifesign_core::group::GroupId;
use lifesign_host::agreement::{Outset, Unfit};
use lifesign_host::config::Config;
use lifesign_host::process::watchdog::feeder::decisions;
use lifesign_host::state::started::Started;

use super::World;
use super::file::member_name;
use super::host::Host;
use super::server::Process;

impl World {
    /// Returns which process of a settled cluster has another plan, although no alert says so.
    pub(super) fn stale_plan(&self) -> Option<String> {
        self.servers().find_map(|host| {
            let process = host.process().filter(|process| !process.has_exited)?;
            let by_settings = || stale_process(host, process, &self.fresh_settings(host, process)?);
            let stale =
                keeps_passed_text(host, process).then_some("daemon").or_else(by_settings)?;
            Some(format!("the {stale} of {} has not the plan of a fresh start", host.number))
        })
    }

    /// Returns what a daemon would start with, unless its status says that a part of it waits.
    fn fresh_settings(&self, host: &Host, process: &Process) -> Option<Config> {
        let (reload, files) = (process.reload.as_ref()?, host.files.as_ref()?);
        let is_changing =
            reload.agreement.read.is_some() || process.node.engine().missing_settings().is_some();
        if reload.is_waiting || is_changing || host.executor.is_none() {
            return None;
        }
        let (name, file) = (member_name(host.name), &reload.file.loaded);
        let parse = |source: &str| Ok::<_, Unfit>(self.text_with(source).loaded.clone());
        let outset = Outset::new(file, (process.me(), &name), files.memory.clone(), parse).ok()?;
        (outset.read.is_none() && outset.refusal.is_none()).then(|| outset.running())
    }
}

/// Returns whether a daemon has a configuration that is not active, not coming and not in its file.
fn keeps_passed_text(host: &Host, process: &Process) -> bool {
    let Some(reload) = process.reload.as_ref().filter(|reload| !reload.is_waiting) else {
        return false;
    };
    let mut read = reload.agreement.read.iter();
    read.any(|read| read.file.source != reload.file.loaded.source)
        && process.node.engine().member().change.latest().is_none()
        && host.executor.is_some()
}

fn stale_process(host: &Host, process: &Process, fresh: &Config) -> Option<&'static str> {
    let me = process.me();
    let is_up = |group: &&Started| group.token.is_some() && !group.services.is_empty();
    // What an earlier daemon could not stop stays in the record, which errs on the safe side.
    let is_own = |(id, _): &(GroupId, &Started)| process.started.supervision(*id).token.is_some();
    let recorded = GroupId::all().zip(&host.record).filter(is_own).map(|(_, group)| group);
    let told = host.supervisor.as_ref().map(|supervisor| supervisor.groups.iter().filter(is_up));
    let lacks_device =
        host.feeder.as_ref().map_or(!process.had_feeder, |feeder| !feeder.has_device());
    let names = |settings: &Config| -> Vec<_> {
        settings.groups().map(|(_, group)| group.clone()).collect()
    };
    if names(fresh) != names(&process.settings) || fresh.timing != process.settings.timing {
        Some("daemon")
    } else if told.is_some_and(|told| !told.eq(recorded.filter(is_up))) {
        Some("supervisor")
    } else {
        (decisions::is_needed(fresh, me) && lacks_device).then_some("feeder")
    }
}
