//! What an operator does to the machines by hand, as far as the manual allows it.

use lifesign_core::admin::AdminCommand;
use lifesign_core::node::BootId;
use lifesign_core::time::Duration;
use lifesign_node::alert::Alert;

use super::World;
use super::file::member_name;
use super::host::{Files, Host};
use super::programs::{Appearance, ProgramId, read};
use crate::seen::Seen;

/// The time of day at which a world begins, in seconds since 1970.
pub(super) const TIME_OF_DAY: u64 = 1_800_000_000;
/// A second of the time of day passes in so many microseconds: no person is as quick as a plan.
const SECOND: u64 = 100;
/// How long a maintenance for work by hand lasts.
const WORK: Duration = Duration::from_millis(3_600_000);

impl World {
    /// Switches off each server whose fence the one at `place` waits for, and runs `lifesign fence
    /// confirm` there.
    pub(super) fn switch_off_and_confirm(&mut self, place: usize) {
        let (number, time_of_day) = (self.hosts.at(place).number, TIME_OF_DAY + self.now / SECOND);
        // A new server that has met nobody would begin a cluster of its own.
        if self.has_other_members && self.hosts.at(place).record().is_none() {
            return;
        }
        for target in 0..self.setup.servers() {
            if self.has_ended_pair(target, number) {
                continue;
            }
            let Some(process) = self.hosts.at(place).process() else { return };
            let node = &process.node;
            let named = process.settings.node(&member_name(target));
            let is_awaited = |id: &_| node.fencing().awaited(*id, node.engine()).is_some();
            let Some(id) = named.filter(is_awaited) else { continue };
            let boot = node.engine().condition(id).start_to_fence().flatten().map(BootId::bits);
            self.crash(target);
            self.see(Seen::Vouched { to: number, target, boot });
            self.command(number, |node, now| node.confirm_fenced_at(id, time_of_day, now));
        }
    }

    /// Returns whether a server has ended its fenced pair with one that has missed this change.
    /// To confirm there that it is off is an exception of `safety.md`.
    fn has_ended_pair(&self, server: u8, absent: u8) -> bool {
        let files = |number: u8| self.hosts.get(number)?.files.as_ref();
        let is_paired = |files: &Files| {
            let file = &files.active.file;
            file.fence_delay_ms.is_some() && file.servers.contains(&absent)
        };
        files(server).zip(files(absent)).is_some_and(|(later, earlier)| {
            later.epoch > earlier.epoch && is_paired(earlier) && !is_paired(later)
        })
    }

    /// Puts a group into maintenance, and starts its guarded service on a standby. That instance
    /// has data of its own, so that only its monitor tells of it.
    pub(super) fn work_by_hand(&mut self, place: usize, group: u8) {
        let host = self.hosts.at(place);
        let (number, Some(id)) = (host.number, host.ids[usize::from(group)]) else { return };
        self.say(number, &AdminCommand::Maintain(Some(id), WORK));
        let is_allowed = self.engine(number).is_some_and(|it| it.maintenance_end(id).is_some());
        let host = self.hosts.at(place);
        if let Some(program) = host.idle_program(group).filter(|_| is_allowed) {
            host.programs[program.index()].appearance.get_or_insert(Appearance::ByHand);
        }
    }

    /// Returns a server of a settled cluster on which such an instance runs beside that of the
    /// holder, although no alert says so.
    pub(super) fn unshown_instance(&self) -> Option<String> {
        let is_unshown = |host: &Host, group: u8| {
            let (node, id) = (&host.process()?.node, host.ids[usize::from(group)]?);
            let program = host.programs[host.idle_program(group)?.index()];
            let is_about_it = |alert: &Alert| matches!(alert, Alert::RunsTwice(of, _) if *of == id);
            let is_asked = host.executor.is_some() && !node.engine().is_leaving();
            let is_shown = node.alerts().iter().any(|(alert, _)| is_about_it(alert));
            let is_heard = lifesign_node::outlook::holder(node.engine(), id).is_some();
            let is_second = program.appearance == Some(Appearance::ByHand)
                && self.serving_hosts(group).next().is_some();
            (is_second && is_asked && is_heard && !is_shown).then_some(())
        };
        self.servers().find_map(|host| {
            let group = (0..self.setup.groups).find(|group| is_unshown(host, *group).is_some())?;
            Some(format!("no alert says that group {group} also runs on {}", host.number))
        })
    }
}

impl Host {
    /// Returns the program of a guarded service without a replica, on a standby of its group.
    fn idle_program(&self, group: u8) -> Option<ProgramId> {
        let (process, id) = (self.process()?, self.ids[usize::from(group)]?);
        let written = process.settings.groups.get(id.index())?;
        let is_standby = written.prefer.contains(&process.me());
        let is_up = process.node.engine().group(id)?.role().is_up();
        let file = &self.files.as_ref()?.active.file;
        let programs = written.services.iter().filter_map(|service| read(&service.start.words));
        let program = programs.map(|(program, _)| program).find(|program| file.guards(*program))?;
        let is_idle = is_standby && !is_up && !self.programs[program.index()].runs;
        (is_idle && written.promotable().is_none()).then_some(program)
    }
}
