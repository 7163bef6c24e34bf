//! Accidents that overlap, and what init systems, watchdogs and the operator do meanwhile.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::process::Command;

use lifesign::lab::fabric::ALL_PPM;
use lifesign::lab::machine::Process;
use lifesign_tests::fault::Delivery;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::files;
use super::ledger::Remark;
use super::plan::{Accident, Edit, Manner, Member, Part};
use super::scenery::GROUPS;
use super::stage::{Outcome, Stage};
use super::view::State;

/// How long an init system waits between two starts, in microseconds.
const RESTART_US: u64 = 1_000_000;
/// How often the operator reads the status after a storm, in microseconds.
const LOOK_US: u64 = 4_000_000;
/// How often a storm is searched for two holders, in milliseconds.
const GLANCE_MS: u64 = 250;

/// What is under way.
#[derive(Debug, Default)]
pub(super) struct Storm {
    pub(super) is_on: bool,
    /// Whether there has been one. Peers then count as flapping for a minute.
    pub(super) has_been: bool,
    /// The processes of the databases that have met an accident.
    databases: BTreeSet<i32>,
    /// The accidents that have not been mended.
    open: Vec<Accident>,
    /// What the operator's copy of the file has, if it was touched.
    edits: Option<BTreeSet<Edit>>,
    /// The operator's commands, which may not have ended.
    commands: Vec<Process>,
    /// When the operator reads the status next, once all is mended.
    look_us: Option<u64>,
    /// When the init system of each machine has last started its daemon.
    started_us: BTreeMap<&'static str, u64>,
    /// How often each watchdog is known to have bitten.
    bites: BTreeMap<&'static str, usize>,
}

impl Storm {
    /// Returns whether a database has ended since an accident, whoever has ended it.
    pub(super) fn has_ended_a_database(&self) -> bool {
        self.databases.iter().any(|id| kill(Pid::from_raw(*id), None).is_err())
    }
}

impl Stage {
    pub(super) fn cause(&mut self, accident: Accident) {
        (self.storm.is_on, self.storm.has_been) = (true, true);
        for name in self.shape.nodes() {
            let databases = self.processes(name, Part::Database);
            self.storm.databases.extend(databases);
        }
        self.tend_machines();
        self.note_deed(format!("{accident:?}"));
        if let Some(member) = hampered(accident) {
            self.remark(member.name(), Remark::Hampered);
        }
        match accident {
            Accident::Crash { member } => self.crash(member.name()),
            Accident::Stop { member } => self.signal(member.name(), Part::Daemon, Signal::SIGTERM),
            Accident::Freeze { member, part } => self.signal(member.name(), part, Signal::SIGSTOP),
            Accident::Kill { member, part } => {
                // None of them sees the end of another.
                self.signal(member.name(), part, Signal::SIGSTOP);
                self.signal(member.name(), part, Signal::SIGKILL);
            }
            Accident::Lag { member } => self.block_database(member.name(), true),
            Accident::Overload { member } => self.overload(member.name()),
            Accident::Report => self.begin_report(),
            Accident::Move { member, group } => {
                self.command(member.name(), &["takeover", group.name()]);
            }
            Accident::Edit { member, edit, delivery } => self.edit(member.name(), edit, delivery),
            _ => {}
        }
        flag(accident).into_iter().for_each(|file| self.trial.write(&file, ""));
        self.storm.open.extend(accident.lasts().then_some(accident));
        self.lay_cables();
    }

    pub(super) fn mend(&mut self, accident: Accident) {
        self.tend_machines();
        if self.storm.open.extract_if(.., |other| *other == accident).count() == 0 {
            return;
        }
        self.note_deed(format!("over: {accident:?}"));
        match accident {
            Accident::Crash { member } => self.start(member.name()),
            Accident::Freeze { member, part } => self.signal(member.name(), part, Signal::SIGCONT),
            Accident::Kill { member, .. } => {
                self.signal(member.name(), Part::Daemon, Signal::SIGTERM);
            }
            Accident::Lag { member } => self.block_database(member.name(), false),
            Accident::Overload { .. } | Accident::Report => self.readers.clear(),
            _ => {}
        }
        if let Some(file) = flag(accident) {
            fs::remove_file(self.trial.cluster().directory().join(file)).expect("a flag");
        }
        self.lay_cables();
    }

    /// Lets time pass, and looks for two holders meanwhile.
    pub(super) fn watch(&mut self, milliseconds: u64) -> Outcome {
        let end_us = self.trial.lab().now_us() + milliseconds * 1_000;
        while end_us.saturating_sub(self.trial.lab().now_us()) > GLANCE_MS * 1_000 {
            self.wait(GLANCE_MS)?;
            self.demand_safety()?;
        }
        self.wait(end_us.saturating_sub(self.trial.lab().now_us()) / 1_000)
    }

    /// Mends all, brings the first file back, and waits until the cluster is whole.
    pub(super) fn end_storm(&mut self) -> Outcome {
        self.storm.open.clone().into_iter().for_each(|accident| self.mend(accident));
        for command in std::mem::take(&mut self.storm.commands) {
            let _has_ended = command.signal(Signal::SIGKILL);
        }
        if self.storm.edits.take().is_some() {
            self.bring_first_file_back()?;
        }
        self.storm.look_us = Some(self.trial.lab().now_us() + LOOK_US);
        self.settle("the storm is over")?;
        (self.storm.is_on, self.storm.look_us) = (false, None);
        self.remark("*", Remark::Whole);
        self.audit_data()
    }

    fn bring_first_file_back(&mut self) -> Outcome {
        let begun_us = self.trial.lab().now_us();
        for name in self.shape.nodes() {
            while self.trial.status(name).is_null() {
                self.give_up_after(begun_us, &format!("{name} answers"))?;
            }
            let _may_have_none = self.trial.ask(name, &["apply", "--cancel"]);
        }
        self.note_deed("the first file is reloaded on all".to_owned());
        self.deliver(self.shape.nodes(), &BTreeSet::new(), true);
        Ok(())
    }

    fn edit(&mut self, name: &'static str, edit: Edit, delivery: Delivery) {
        self.remark("*", Remark::Edited);
        let edits = self.storm.edits.get_or_insert_default();
        if !edits.remove(&edit) {
            edits.insert(edit);
        }
        let edits = edits.clone();
        match delivery {
            Delivery::Saved => self.deliver(&[name], &edits, false),
            Delivery::Reloaded => self.deliver(&[name], &edits, true),
            Delivery::ReloadedOnAll => self.deliver(self.shape.nodes(), &edits, true),
            Delivery::Applied => {
                self.deliver(&["new"], &edits, false);
                self.command(name, &["apply", &self.file_of("new").to_string_lossy()]);
            }
        }
    }

    /// Gives nodes a file with these `edits`. None reads half of it.
    pub(super) fn deliver(
        &mut self,
        names: &[&'static str],
        edits: &BTreeSet<Edit>,
        reloads: bool,
    ) {
        let text = files::text(self.shape, edits, self.trial.cluster().directory());
        for name in names {
            let whole = self.trial.cluster().write("copy", &text);
            whole.and_then(|whole| fs::rename(whole, self.file_of(name))).expect("a file");
        }
        for name in names.iter().filter(|_| reloads) {
            self.signal(name, Part::Daemon, Signal::SIGHUP);
        }
    }

    /// Begins a command on a machine, unless that is off.
    fn command(&mut self, name: &str, words: &[&str]) {
        let cluster = self.trial.cluster_mut();
        let path = cluster.directory().join("commands.log");
        let log = File::options().create(true).append(true).open(path).expect("a file");
        let mut command = Command::new(cluster.program());
        command.args(words).arg("--control").arg(cluster.control(name));
        command.stdout(log.try_clone().expect("a file")).stderr(log);
        self.storm.commands.extend(cluster.lab_mut().machine(name).start(command).ok());
    }

    fn signal(&mut self, name: &str, part: Part, signal: Signal) {
        for id in self.processes(name, part) {
            let _has_ended = kill(Pid::from_raw(id), signal);
        }
    }

    fn processes(&mut self, name: &str, part: Part) -> Vec<i32> {
        let daemon = self.trial.cluster().daemon(name).ok().filter(|daemon| daemon.is_running());
        let daemon = daemon.map(Process::id);
        let machine = self.trial.cluster_mut().lab_mut().machine(name);
        let is_meant = |id: &i32| {
            let read = |file| fs::read_to_string(format!("/proc/{id}/{file}")).unwrap_or_default();
            let title = read("comm");
            match (part, title.trim()) {
                (Part::Machine, _)
                | (Part::Executor | Part::Lifesign, "lifesign-exec")
                | (Part::Supervisor | Part::Lifesign, "lifesign-watch")
                | (Part::Feeder | Part::Lifesign, "lifesign-feed")
                | (Part::Database, "postgres" | "redis-server") => true,
                (Part::Daemon | Part::Lifesign, _) => daemon == Some(*id),
                (Part::Services, _) => read("cmdline").ends_with(".pipe\0"),
                _ => false,
            }
        };
        machine.process_ids().unwrap_or_default().into_iter().filter(is_meant).collect()
    }

    fn lay_cables(&self) {
        let members = self.members();
        for &from in &members {
            for &to in members.iter().filter(|to| **to != from) {
                let losses = self.storm.open.iter().map(|accident| loss_ppm(*accident, from, to));
                self.trial.lab().set_loss(from, to, losses.max().unwrap_or(0));
            }
        }
    }

    /// Forgets the accidents that end with the processes of a machine.
    pub(super) fn forget_processes(&mut self, name: &str) {
        self.storm.open.retain(|accident| match accident {
            Accident::Stop { member }
            | Accident::Freeze { member, .. }
            | Accident::Kill { member, .. } => member.name() != name,
            _ => true,
        });
    }

    /// Boots the machines that their watchdogs have reset, and starts daemons that have ended.
    pub(super) fn tend_machines(&mut self) {
        for name in self.members() {
            let has_watchdog = self.shape.has_watchdog && self.shape.nodes().contains(&name);
            let bites = if has_watchdog { self.trial.dial(name).bites_us.len() } else { 0 };
            let is_reset = self.storm.bites.insert(name, bites).unwrap_or(0) < bites;
            if self.state(name) == State::Dead {
                continue;
            }
            if is_reset {
                self.note_deed(format!("the watchdog resets {name}"));
                self.crash(name);
            }
            let is_held = self.storm.open.iter().any(|accident| match *accident {
                Accident::Stop { member } | Accident::Freeze { member, part: Part::Machine } => {
                    member.name() == name
                }
                _ => false,
            });
            let now_us = self.trial.lab().now_us();
            let is_due =
                self.storm.started_us.get(name).is_none_or(|at_us| now_us > at_us + RESTART_US);
            if is_reset || is_due && !is_held && !self.trial.cluster().is_running(name) {
                self.storm.started_us.insert(name, now_us);
                self.start(name);
            }
        }
    }

    /// Gives the commands that a status advises after a changed service or a failed start. Any
    /// other state has to pass by itself.
    pub(super) fn follow_advice(&mut self) {
        let now_us = self.trial.lab().now_us();
        if self.storm.look_us.is_none_or(|due_us| now_us < due_us) {
            return;
        }
        self.storm.look_us = Some(now_us + LOOK_US);
        for name in self.shape.nodes() {
            let status = self.trial.status(name);
            let all = status["evidence"]["conditions"].as_array().into_iter().flatten();
            for condition in all.filter(|condition| condition["node"] == *name) {
                let group = condition["group"].as_str().filter(|group| GROUPS.contains(group));
                let advice =
                    condition["reason"].as_str().unwrap_or_default().split("`lifesign ").nth(1);
                let verb = advice.and_then(|advice| advice.split([' ', '`']).next());
                if let (Some(verb @ ("restart" | "takeover")), Some(group)) = (verb, group) {
                    self.note_deed(format!("{verb} {group} on {name}, as advised"));
                    self.command(name, &[verb, group]);
                }
            }
        }
    }
}

/// Returns the node that may be unable to stop its services after an accident.
const fn hampered(accident: Accident) -> Option<Member> {
    match accident {
        Accident::Freeze { part: Part::Database, .. } => None,
        Accident::Freeze { member, .. }
        | Accident::Kill { member, part: Part::Lifesign | Part::Executor | Part::Supervisor }
        | Accident::Commands { member, manner: Manner::FailingStop, .. } => Some(member),
        _ => None,
    }
}

/// Returns the file by which the scripts know of an accident.
fn flag(accident: Accident) -> Option<String> {
    match accident {
        Accident::Commands { member, group, manner } => {
            Some(format!("{}.{}.{manner:?}", member.name(), group.name()))
        }
        Accident::FenceFails { member } => Some(format!("{}.FenceFails", member.name())),
        _ => None,
    }
}

/// Returns how many of a million frames between two members an accident loses.
fn loss_ppm(accident: Accident, from: &str, to: &str) -> u32 {
    let is_cut = match accident {
        Accident::Loss { percent } => return percent * (ALL_PPM / 100),
        Accident::Deaf { member } => member.name() == to,
        Accident::Cut { member, other } => {
            [from, to].iter().all(|name| [member.name(), other.name()].contains(name))
        }
        Accident::Split { member, other } => {
            let side = [member.name(), other.name()];
            side.contains(&from) != side.contains(&to)
        }
        _ => false,
    };
    if is_cut { ALL_PPM } else { 0 }
}
