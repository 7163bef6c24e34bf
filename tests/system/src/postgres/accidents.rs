//! Random accidents that overlap, while clients write to the service address and to each server.

use std::process::{Command, Stdio};

use lifesign_tests::random::Random;
use nix::sys::signal::Signal;

use super::client::{Connection, READERS};
use super::{Site, archive};
use crate::trial::{WITNESS, pause};

const REPORT: &str = "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM rows";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Accident {
    Crash(&'static str),
    /// Of all machines, which then boot in any order.
    PowerLoss,
    /// From the other members. The client reaches both sides.
    Split(&'static str),
    /// Between two members only.
    Cut(&'static str, &'static str),
    Freeze(&'static str),
    FreezeDaemon(&'static str),
    Lag(&'static str),
    Restart(&'static str),
    KillDaemon(&'static str),
    Database(&'static str, Signal),
    MoveTo(&'static str),
    /// Readers take all its connections, and keep their snapshots.
    Overload(&'static str),
    /// A reader at the readers' address keeps its snapshot.
    Report,
}

struct Play<'s> {
    site: &'s mut Site,
    random: Random,
    members: Vec<&'static str>,
    /// What has not been mended yet.
    open: Vec<Accident>,
    readers: Vec<Connection>,
    tell: &'s dyn Fn(&str),
}

/// Starts the daemons and plays `count` accidents. After every few, all is mended, and the
/// cluster has to become GOOD by itself with every acknowledged row, also for the readers of a
/// standby. In the end, a backup from the beginning is restored.
pub fn play(site: &mut Site, guard: &str, (seed, count): (u64, u64), tell: &dyn Fn(&str)) {
    site.configure("Readers");
    site.add_to_group(&format!("guard = {guard:?}"));
    // By default a failure is an alert for ten minutes, and a group gives up after a few.
    let group = "[[group]]\nmoves = 1000\nfailure_window = \"10s\"";
    let _path = site.trial.write_changed("lifesign.toml", "[[group]]", group);
    site.archive_by(archive::CAREFUL);
    let first = site.begin();
    site.back_up(first);
    let mut members = site.nodes.clone();
    for node in &members {
        site.write_to(&site.address(node));
    }
    members.extend((members.len() == 2).then_some(WITNESS));
    let mut play = Play {
        site,
        random: Random::new(seed),
        members,
        open: Vec::new(),
        readers: Vec::new(),
        tell,
    };
    for number in 1..=count {
        let accident = play.draw();
        tell(&format!("{number}: {accident:?}"));
        play.cause(accident);
        play.wait(&[50, 400, 1500, 3800, 5000, 7500]);
        let is_last = number == count || play.random.chance(30);
        while !play.open.is_empty() && (is_last || play.random.chance(50)) {
            let accident = play.random.pick(&play.open);
            play.mend(accident);
            play.wait(&[0, 0, 300, 1000, 4500]);
        }
        if is_last {
            play.audit();
        }
    }
    let last = site.trial.holder(0).expect("a primary");
    site.audit_archive(&last);
    tell(&format!("{} rows, 0 lost in the database and in the archive", site.acknowledged().len()));
}

impl Play<'_> {
    fn draw(&mut self) -> Accident {
        let (node, member) = (self.random.pick(&self.site.nodes), self.random.pick(&self.members));
        self.random.pick(&[
            Accident::Crash(node),
            Accident::Crash(member),
            Accident::PowerLoss,
            Accident::Split(node),
            Accident::Cut(member, self.site.other(member)),
            Accident::Freeze(member),
            Accident::FreezeDaemon(node),
            Accident::Lag(node),
            Accident::Lag(node),
            Accident::Restart(node),
            Accident::KillDaemon(node),
            Accident::Database(node, Signal::SIGKILL),
            Accident::Database(node, Signal::SIGSTOP),
            Accident::MoveTo(node),
            Accident::Overload(node),
            Accident::Report,
        ])
    }

    fn cause(&mut self, accident: Accident) {
        let Site { trial, program, .. } = self.site;
        let signal = |node, signal| drop(trial.cluster().signal(node, signal));
        match accident {
            Accident::Restart(node) => return signal(node, Signal::SIGTERM),
            Accident::KillDaemon(node) => return signal(node, Signal::SIGKILL),
            Accident::MoveTo(node) => {
                let mut command = Command::new(program);
                command.args(["takeover", "db", "--control"]).arg(trial.cluster().control(node));
                command.stdout(Stdio::null()).stderr(Stdio::null());
                return drop(trial.cluster_mut().lab_mut().machine(node).start(command));
            }
            Accident::Database(node, signal) => return self.site.signal_database(node, signal),
            Accident::PowerLoss => {
                return self
                    .members
                    .clone()
                    .into_iter()
                    .for_each(|it| self.cause(Accident::Crash(it)));
            }
            Accident::FreezeDaemon(node) => signal(node, Signal::SIGSTOP),
            Accident::Crash(member) => trial.crash(member),
            Accident::Freeze(member) => self.site.signal(member, "", Signal::SIGSTOP),
            Accident::Lag(node) => self.site.block(node, true),
            Accident::Overload(node) => {
                let mut readers = self.site.use_up_connections(node);
                readers.iter_mut().take(3).for_each(|reader| _ = reader.ask(REPORT));
                self.readers.extend(readers);
            }
            Accident::Report => {
                let mut reader = self.site.connect_to(READERS);
                reader.iter_mut().for_each(|reader| _ = reader.ask(REPORT));
                self.readers.extend(reader);
            }
            Accident::Split(_) | Accident::Cut(..) => {}
        }
        self.open.push(accident);
        self.lay_cables();
    }

    fn mend(&mut self, accident: Accident) {
        (self.tell)(&format!("   over: {accident:?}"));
        self.open.retain(|it| *it != accident);
        match accident {
            Accident::Crash(member) => self.site.trial.repair(member),
            Accident::Freeze(member) | Accident::FreezeDaemon(member) => {
                self.site.signal(member, "", Signal::SIGCONT);
            }
            Accident::Lag(node) => self.site.block(node, false),
            Accident::Overload(_) | Accident::Report => self.readers.clear(),
            _ => self.lay_cables(),
        }
    }

    fn lay_cables(&self) {
        for &from in &self.members {
            for &to in self.members.iter().filter(|to| **to != from) {
                let is_cut = [(from, to), (to, from)].into_iter().any(|(one, other)| {
                    self.open.contains(&Accident::Split(one))
                        || self.open.contains(&Accident::Cut(one, other))
                });
                self.site.trial.lab().set_loss(from, to, if is_cut { 1_000_000 } else { 0 });
            }
        }
    }

    /// Waits for about one of these milliseconds.
    fn wait(&mut self, choices: &[u64]) {
        let span = self.random.pick(choices) + self.random.below(200);
        for _ in 0..span / 250 {
            pause(250);
            restart_daemons(self.site);
        }
        pause(span % 250);
    }

    fn audit(&mut self) {
        // GOOD may stem from before the last accident, so rows have to be written under it.
        let mut goal = None;
        self.site.await_that("all say GOOD, and rows are written", |site| {
            restart_daemons(site);
            let rows = site.acknowledged().len();
            goal = site
                .nodes
                .iter()
                .all(|node| is_healed(site, node))
                .then(|| goal.unwrap_or(rows + 100));
            goal.is_some_and(|goal| rows >= goal)
        });
        self.site.audit();
        self.site.await_readers(true);
        (self.tell)(&format!("healed, {} rows, 0 lost", self.site.acknowledged().len()));
    }
}

/// Returns whether a server says GOOD, but for the alert that stays after many absences of a peer.
fn is_healed(site: &Site, node: &str) -> bool {
    let said = site.trial.ask(node, &["status"]);
    let alerts: Vec<&str> = said.lines().filter(|line| line.starts_with("ALERT")).collect();
    said.starts_with("GOOD")
        || !alerts.is_empty() && alerts.iter().all(|alert| alert.contains("is flapping"))
}

/// Does what the init systems would.
fn restart_daemons(Site { trial, nodes, .. }: &mut Site) {
    for node in nodes {
        if trial.lab().is_on(node) && !trial.cluster().is_running(node) {
            trial.start(node);
        }
    }
}
