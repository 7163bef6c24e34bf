//! What a simulated daemon does with files and with the texts of other nodes. The real
//! [`Agreement`] decides.

use std::sync::Arc;

use lifesign_core::change::Digest;
use lifesign_core::engine::RecoveryRefusal;
use lifesign_core::group::GroupId;
use lifesign_core::node::NodeId;
use lifesign_core::time::{Duration, Instant};
use lifesign_host::agreement::{Agreement, Loaded, Running};
use lifesign_host::config::Config;
use lifesign_host::config::change::{Needs, Waiting};
use lifesign_host::node_config;
use lifesign_host::state::active_config;
use lifesign_host::state::promises::LongestPromise;
use lifesign_net::config_transfer::id_of;
use lifesign_node::apply::{self, FileId, Refusal};
use lifesign_node::effect::Effect;
use lifesign_node::input::Input;
use lifesign_node::lifecycle::Lifecycle;

use super::file::Text;
use super::host::Brain;
use super::programs::read;
use super::server::Process;
use super::{Daemon, Micros, World};
use crate::fault::Helper;

/// How long a text rests that could not be used.
const REST: Duration = Duration::from_millis(10_000);

/// What a daemon knows of its configuration.
#[derive(Clone, Debug)]
pub(super) struct Reload {
    pub(super) agreement: Agreement,
    promises: LongestPromise,
    /// Its file as it was read.
    pub(super) file: Arc<Text>,
    /// Whether a part of that is not active, which the status shows.
    pub(super) is_waiting: bool,
    /// The file that `apply` has replaced.
    replaced: Option<Arc<Text>>,
    rests_until: Instant,
    /// The text that it has asked for, and when the answer is there.
    asked: Option<(Digest, Micros)>,
    /// The text that has come, until the executor has loaded it.
    loading: Option<active_config::Text>,
}

impl Reload {
    pub(super) const fn new(
        agreement: Agreement,
        promises: LongestPromise,
        file: Arc<Text>,
    ) -> Self {
        Self {
            agreement,
            promises,
            file,
            is_waiting: false,
            replaced: None,
            rests_until: Instant::ZERO,
            asked: None,
            loading: None,
        }
    }

    /// Returns why the cluster cannot take a file that is applied.
    pub(super) fn judge(&self, file: &Loaded, node: &Daemon) -> Result<(), Refusal> {
        let known = self.agreement.numbered(file).map_err(|why| Refusal::Said(why.to_string()))?;
        self.agreement.judge(&known, node)
    }
}

impl World {
    /// Carries out an effect that concerns the configuration, and returns its answer.
    pub(super) fn carry_out_change(
        &mut self,
        place: usize,
        process: &mut Process,
        effect: &Effect,
        now: Instant,
    ) -> Option<Input> {
        let reload = process.reload.as_mut()?;
        let has_executor = self.hosts.at(place).executor.is_some();
        match *effect {
            Effect::ReadKeys => process.replies.push(Input::KeysRead),
            Effect::ReadFile if !has_executor => {
                return Some(Input::FileRead(Err("the executor has ended".to_owned())));
            }
            Effect::ReadFile => {
                reload.file = Arc::clone(&self.hosts.at(place).files.as_ref()?.own);
                process.replies.push(Input::FileRead(Ok(())));
            }
            Effect::TakeUp { .. } => self.take_up(place, process, now),
            Effect::Agreed(version) if reload.agreement.activate(version, &process.node) => {
                let number = self.hosts.at(place).number;
                self.note(format!("{number} activates configuration {}", version.epoch));
                process.agreed = now;
                self.adopt(place, process, now);
                self.leave_farewells(place, process.node.engine());
            }
            Effect::Narrow => {
                self.adopt(place, process, now);
                return Some(Input::Narrowed(true));
            }
            Effect::Fetch(id) if has_executor => {
                let judged = match self.hosts.at(place).quirks.refuses {
                    true => Err(Refusal::Said("it is wrong".to_owned())),
                    false => reload.judge(&self.text_by_id(id).loaded, &process.node),
                };
                process.replies.push(Input::Apply(apply::Input::Judged(id, judged)));
            }
            Effect::Install(id) | Effect::Restore(id) => {
                let (text, host) = (self.text_by_id(id), self.hosts.at(place));
                let is_good =
                    has_executor && host.disk.fails_until <= self.now && !host.quirks.is_full;
                let own = &mut host.files.as_mut()?.own;
                if is_good && matches!(effect, Effect::Install(_)) {
                    reload.replaced = Some(std::mem::replace(own, text));
                } else if is_good && Arc::ptr_eq(own, &text) {
                    *own = reload.replaced.take().unwrap_or(text);
                }
                let written = if is_good { Ok(()) } else { Err("the disk is full".to_owned()) };
                process.replies.push(Input::Apply(apply::Input::Written(written)));
            }
            _ => {}
        }
        None
    }

    fn text_by_id(&self, id: FileId) -> Arc<Text> {
        let text = self.texts.iter().find(|text| id_of(&text.loaded.source) == id);
        Arc::clone(text.expect("a text that somebody has written"))
    }

    /// Activates what can be of the file that was read, and proposes the rest.
    pub(super) fn take_up(&mut self, place: usize, process: &mut Process, now: Instant) {
        let Some(reload) = &mut process.reload else { return };
        let file = reload.agreement.numbered(&reload.file.loaded);
        let file = file.map_err(|why| Waiting { what: why.to_string(), needs: Needs::ClusterStop });
        let file = match self.hosts.at(place).quirks.file_waits {
            true => Err(Waiting { what: "all of it".to_owned(), needs: Needs::Restart }),
            false => file,
        };
        let running = Running { node: &mut process.node, promises: &mut reload.promises, now };
        let waiting = reload.agreement.take_up_own(file, &mut process.everywhere, running);
        reload.agreement.read.iter().for_each(|read| self.reveal(place, read));
        reload.is_waiting = !waiting.is_empty();
        if reload.is_waiting {
            let number = self.hosts.at(place).number;
            self.note(format!("{number} waits with {waiting:?}"));
        }
        self.adopt(place, process, now);
    }

    /// Gets the text of a configuration that the daemon has heard of and does not know.
    pub(super) fn learn(&mut self, place: usize, process: &mut Process, now: Instant) {
        let Some(reload) = &mut process.reload else { return };
        if reload.agreement.mark_like_others(process.node.engine()) {
            return self.take_up(place, process, now);
        }
        let host = self.hosts.at(place);
        let (number, is_stalled) = (host.number, host.is_stalled(Helper::Executor, self.now));
        if host.executor.is_none() || now < reload.rests_until {
            return;
        }
        let missing = process.node.engine().missing_settings();
        if let Some(missing) = missing.filter(|_| reload.loading.is_none()) {
            reload.loading = self.fetch_text(number, reload, missing);
        }
        let Some(text) = reload.loading.take_if(|_| !is_stalled) else { return };
        let known = reload.agreement.received(&text, &self.text_with(&text.source).loaded);
        let known = known.expect("a text with its digest");
        self.reveal(place, &known);
        let running = Running { node: &mut process.node, promises: &mut reload.promises, now };
        if reload.agreement.offer_received(known, running) != Ok(true)
            && missing == Some(text.digest)
        {
            reload.rests_until = now + REST;
        }
    }

    /// Asks for a text, and returns it once it has come.
    fn fetch_text(
        &self,
        number: u8,
        reload: &mut Reload,
        missing: Digest,
    ) -> Option<active_config::Text> {
        let answered = self.now + 2 * self.network.delay;
        reload.asked.take_if(|(asked, _)| *asked != missing);
        let is_answered = reload.asked.get_or_insert((missing, answered)).1 <= self.now;
        reload.asked.take_if(|_| is_answered);
        let of_peer = |peer: u8| {
            is_answered.then_some(())?;
            let host = self.hosts.get(peer).filter(|host| host.held_until(self.now).is_none())?;
            let Some(Brain::Server(process)) = &host.brain else { return None };
            process
                .reload
                .as_ref()?
                .agreement
                .text(missing)
                .filter(|_| self.are_connected(number, peer))
        };
        reload.agreement.text(missing).or_else(|| (0..self.setup.servers()).find_map(of_peer))
    }

    /// Runs `lifesign recover` on a server, for the members with these names.
    pub(super) fn recover(
        &mut self,
        number: u8,
        gone: &[String],
    ) -> Result<(), Option<RecoveryRefusal>> {
        let host = self.hosts.get_mut(number).ok_or(None)?;
        let now = host.local(self.now);
        let Some(Brain::Server(process)) = &mut host.brain else { return Err(None) };
        let (node, reload) = (&mut process.node, process.reload.as_mut().ok_or(None)?);
        let members =
            || process.settings.members().filter(|(_, name)| gone.iter().any(|it| it == name));
        if let Some(refusal) = node.recovery_refusal(members().map(|(id, _)| id).collect()) {
            return Err(Some(refusal));
        }
        let names: Vec<String> = members().map(|(_, name)| name.to_owned()).collect();
        let has_text = node.engine().settings_in_force().1;
        let known =
            reload.agreement.recovered(&names, has_text, &reload.file.loaded).map_err(|_| None)?;
        let running = Running { node, promises: &mut reload.promises, now };
        if reload.agreement.offer(known.clone(), None, running) != Ok(true) {
            return Err(None);
        }
        node.recover(now);
        self.reveal(number.into(), &known);
        self.tell_daemon(number, Input::Other);
        Ok(())
    }

    /// Returns what the node `me` on a machine knows of its configuration. Replicas without data
    /// need no floor, and no file can have a disk that a health check asks for.
    pub(super) fn node_config(
        &self,
        number: u8,
        settings: &Config,
        me: NodeId,
    ) -> lifesign_node::config::Config {
        let quirks = self.hosts.get(number).map(|host| host.quirks).unwrap_or_default();
        let disk = settings.quorum_disk_path();
        let mut config = node_config::config(settings, me, self.setup.has_agreement, disk);
        for (group, written) in config.groups.iter_mut().zip(&settings.groups) {
            let program = written.promotable().and_then(|service| read(&service.start.words));
            let has_data = program.is_some_and(|(program, _)| self.is_database(program));
            if let Some(replica) = &mut group.replica {
                replica.floor = match quirks.floor_name {
                    _ if !has_data || quirks.lacks_floors => None,
                    Some(name) => (name > 0).then(|| name.into()),
                    None => replica.floor,
                };
                replica.lag_limit = quirks.lag_limit.unwrap_or(replica.lag_limit);
            }
            if self.setup.checks_disk {
                group.checks.iter_mut().for_each(|check| check.set_shared(true));
            }
        }
        for fence in config.fences.iter_mut().filter(|_| quirks.lacks_storage_fences) {
            fence.devices.truncate(fence.devices.len() - std::mem::take(&mut fence.storage).len());
        }
        config
    }

    fn are_connected(&self, one: u8, other: u8) -> bool {
        let is_cut = |way| self.network.cuts.contains(&way);
        self.are_linked(one, other)
            && (0..self.setup.links)
                .any(|link| !is_cut((one, other, link)) && !is_cut((other, one, link)))
    }

    /// Has every part go on with the configuration that the daemon runs with by now.
    fn adopt(&mut self, place: usize, process: &mut Process, now: Instant) {
        let Some(Reload { agreement, .. }) = process.reload.as_deref() else { return };
        let settings = agreement.running(process.node.next_settings());
        let proposed = agreement.read.as_ref().map(|read| read.agreed.clone());
        let active = self.text_with(&agreement.in_force.file.source);
        let epoch = process.node.engine().settings_in_force().0.epoch;
        self.hosts.at(place).activate(active, epoch, &settings);
        if settings != *process.settings {
            let before = std::mem::replace(&mut process.settings, Arc::new(settings));
            let (me, settings) = (process.me(), Arc::clone(&process.settings));
            let pairs = GroupId::all().zip(before.groups.iter().zip(&settings.groups));
            let changed: Vec<_> = pairs.filter(|(_, (old, new))| old != new).collect();
            changed.iter().for_each(|(id, _)| process.started.take_up(*id, &settings));
            self.tell_supervisor(place, process);
            self.release_moved(place, &settings);
            process.everywhere.configure(&settings);
            let number = self.hosts.at(place).number;
            process.node.handle(Input::Config(self.node_config(number, &settings, me)), now);
            self.open_links(place, process);
            self.name_tests(place, process, now);
            self.tell_equipped(place, &mut process.node, now);
            let answering = process.node.groups_that(Lifecycle::has_addresses);
            for (id, (old, new)) in changed.into_iter().filter(|(id, _)| answering.contains(*id)) {
                if new.addresses.iter().any(|address| !old.addresses.contains(address)) {
                    process.node.handle(Input::Displaced(id), now);
                }
            }
        }
        let settings = Arc::clone(&process.settings);
        for settings in proposed.iter().chain([&*settings]) {
            self.open_watchdog(place, process, settings);
        }
    }
}
