//! What happens to the machines of a [`Cluster`], and to their disks.

use std::sync::Arc;

use lifesign_core::change::{Record, Version};
use lifesign_host::state::active_config::{Agreed, LastRead, Memory};
use lifesign_node::input::Input;

use super::files::Settings;
use super::{Cluster, HOSTS, SERVERS, TICK, machine};
use crate::fault::Fault;
use crate::seen::Seen;
use crate::world::database::Database;
use crate::world::dongle::Store;
use crate::world::file::Text;
use crate::world::host::{Files, Host};
use crate::world::queue::Happening;
use crate::world::{Disk, Quirks};

/// All that survives the process of a host, but for its database.
#[derive(Clone, Debug)]
pub struct Backup {
    disk: Disk,
    files: Option<Files>,
    store: Store,
    /// What it has of the agreed configurations.
    pub(super) record: Option<Record>,
}

impl Cluster {
    pub(super) fn host(&self, host: usize) -> &Host {
        self.world.hosts.get(machine(host)).expect("one of the hosts")
    }

    pub(super) fn host_mut(&mut self, host: usize) -> &mut Host {
        self.world.hosts.at(host)
    }

    /// Returns a file, which somebody has written now at the latest.
    pub(super) fn text(&mut self, file: usize) -> Arc<Text> {
        let text = Arc::clone(&self.style.written(file).text);
        self.world.publish(&text);
        text
    }

    pub(super) fn install_all(&mut self, file: usize) {
        let written = self.style.written(file);
        self.latest = Version { epoch: 0, digest: written.installed.digest() };
        for host in 0..HOSTS {
            self.host_mut(host).files = self.blank(host, file).files;
            (self.quirks(host).latency, self.quirks(host).floor_name) = (1, Some(7));
            self.world.set_clock_error(machine(host), 0);
            self.start_at(host, 0);
        }
        self.world.mix_names();
        self.world.epochs.latest = self.latest;
        let first = self.world.configuration(&written.installed);
        self.world.epochs.all.insert(0, first);
        // A single server meets nobody, so it begins as one that was given its file by `apply`.
        if let [only] = Settings::of(file).members().collect::<Vec<_>>()[..] {
            let agreed = Agreed {
                record: Record { version: self.latest, accepted: None },
                read: LastRead { digest: written.installed.plain(), epoch: 0 },
                texts: vec![written.installed.text()],
            };
            let files = self.host_mut(only).files.as_mut().expect("a server");
            files.memory = Memory::Agreed(Box::new(agreed));
        }
    }

    fn blank(&mut self, host: usize, file: usize) -> Backup {
        let own = self.text(file);
        let files = Files::new(own);
        let disk = Disk { is_lost: true, ..Disk::default() };
        Backup { disk, files: (host < SERVERS).then_some(files), store: None, record: None }
    }

    /// Has a host that is off start at a moment, or now if that has passed.
    fn start_at(&mut self, host: usize, tick: u64) {
        let at = self.moment(tick.max(self.now));
        self.host_mut(host).off_until = at;
        self.world.queue.push(at, Happening::Boot { node: machine(host) });
    }

    /// Takes the power from a host, and starts it again after `pause` at the earliest.
    pub fn restart(&mut self, host: usize, pause: u64) {
        self.world.crash(machine(host));
        let off_until = self.host(host).off_until.saturating_sub(self.begun) / TICK;
        self.start_at(host, off_until.max(self.now + pause));
    }

    /// Has the daemon leave in good order, and start again.
    pub fn leave(&mut self, host: usize) {
        self.leave_until(host, 0);
    }

    /// Has the daemon leave in good order, and not start again before a moment.
    pub fn leave_until(&mut self, host: usize, until: u64) {
        if self.node(host).is_some() {
            let off_until = self.moment(until).max(self.host(host).off_until);
            (self.host_mut(host).off_until, self.host_mut(host).returns) = (off_until, true);
            self.world.tell_daemon(machine(host), Input::Leave);
        }
    }

    /// Has the process stand still until a moment.
    pub fn pause(&mut self, host: usize, until: u64) {
        self.world.resume(machine(host));
        self.world.pause(machine(host), until.saturating_sub(self.now) * TICK);
    }

    /// Has the whole machine stand still until a moment, as a hypervisor does.
    pub fn suspend(&mut self, host: usize, until: u64) {
        self.world.apply(&Fault::Suspend { host: machine(host), span: (until - self.now) * TICK });
    }

    /// Has a host run from now on, with the program of today.
    pub fn repair(&mut self, host: usize) {
        self.upgrade(host, 0);
        self.quirks(host).latency = 1;
        self.world.resume(machine(host));
        self.start_at(host, 0);
    }

    pub(super) fn begin_as_upgraded(&mut self, host: usize, is_earlier: bool) {
        let host = self.host_mut(host);
        (host.disk.is_upgraded, host.quirks.is_earlier) = (true, is_earlier);
        host.files
            .iter_mut()
            .filter(|files| matches!(files.memory, Memory::Empty))
            .for_each(|files| files.memory = Memory::Unagreed);
    }

    pub(super) fn upgrade(&mut self, host: usize, pause: u64) {
        if std::mem::take(&mut self.quirks(host).is_earlier) {
            self.restart(host, pause);
        }
    }

    /// Returns a copy of what a host has saved.
    #[must_use]
    pub fn backup(&self, host: usize) -> Backup {
        let host = self.host(host);
        let (disk, files, store) = (host.disk.clone(), host.files.clone(), host.store.clone());
        Backup { disk, files, store, record: host.record() }
    }

    /// Has a host start anew at a moment, from a backup.
    pub fn restore(&mut self, host: usize, backup: Backup, until: u64) {
        self.world.crash(machine(host));
        self.world.see(Seen::Fault(Fault::LoseState { host: machine(host) }));
        let own = self.host_mut(host);
        (own.disk, own.files, own.store) = (backup.disk, backup.files, backup.store);
        self.start_at(host, until);
    }

    /// Has a host start anew at a moment, with an empty disk and this file.
    pub fn lose_disk(&mut self, host: usize, file: usize, until: u64) {
        let blank = self.blank(host, file);
        self.restore(host, blank, until);
    }

    /// Boots a copy of a server on another host.
    pub(super) fn clone_server(&mut self, original: usize, copy: usize) {
        self.host_mut(copy).name = machine(original);
        *self.quirks(copy) = *self.quirks(original);
        self.restore(copy, self.backup(original), 0);
    }

    /// Returns in what a host differs from others.
    pub fn quirks(&mut self, host: usize) -> &mut Quirks {
        &mut self.host_mut(host).quirks
    }

    /// Changes that for all hosts.
    pub fn for_all(&mut self, mut change: impl FnMut(&mut Quirks)) {
        (0..HOSTS).for_each(|host| change(self.quirks(host)));
    }

    /// Has the health checks of a server fail.
    pub fn sicken(&mut self, server: usize) {
        self.host_mut(server).sites.iter_mut().for_each(|site| site.is_ready = false);
        self.world.end_watches(server);
    }

    /// Returns the disk with the state of a host.
    pub fn disk(&mut self, host: usize) -> &mut Disk {
        &mut self.host_mut(host).disk
    }

    /// Returns the database of a server.
    pub fn database(&mut self, server: usize) -> &mut Database {
        &mut self.host_mut(server).database
    }

    /// Ends the processes of that.
    pub fn crash_database(&mut self, server: usize) {
        self.world.end_programs(server, Some(0));
    }

    /// Ends them, and loses all data.
    pub fn wipe_database(&mut self, server: usize) {
        self.crash_database(server);
        self.database(server).wipe();
    }
}
