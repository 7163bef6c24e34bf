//! Upgrades a running cluster from an earlier program to this one and back, one machine at a time,
//! while a client asks for the address each millisecond. Outages are shown, and not judged.

pub(crate) mod postgres;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use lifesign::lab::client::Client;
use lifesign::lab::namespace::Users;
use lifesign_system_tests::trial::{Setup, Trial, WITNESS};

use crate::{Outcome, Tool, millis, tell};

const HELP: &str = "\
usage: upgrades EARLIER [ROUNDS]

  EARLIER   the program of the last release; tests/upgrade builds it and calls this
  ROUNDS    how often all machines go to this program and back, first with the settings of
            their files and then with agreed ones (default 5)";

pub(crate) const TOOL: Tool =
    Tool { name: "upgrades", help: HELP, users: Some(Users::New), run: play };

const SERVERS: [&str; 2] = ["alpha", "beta"];

/// So long that a busy machine moves nothing by itself.
const TIMING: &str =
    "heartbeat = \"100ms\"\ndead = \"2s\"\npromise = \"3s\"\nsettle = \"1200ms\"\n";

#[derive(Clone, Copy, Debug)]
enum Program {
    Earlier,
    Present,
}

impl Program {
    fn file(self, earlier: &Path) -> std::io::Result<PathBuf> {
        match self {
            Self::Earlier => Ok(earlier.to_owned()),
            Self::Present => std::env::current_exe(),
        }
    }

    /// Starts it on a machine, and demands that it is this program which answers there. The
    /// `wrapper` is for a node.
    fn start(
        self,
        trial: &mut Trial,
        name: &str,
        earlier: &Path,
        wrapper: Option<&Path>,
    ) -> Outcome {
        let (file, place) = (self.file(earlier)?, trial.cluster().directory());
        let wrapper = wrapper.filter(|_| name != WITNESS);
        let mut command = Command::new(wrapper.unwrap_or(&file));
        command.args(wrapper.map(|_| &file));
        if name == WITNESS {
            command.arg("witness").arg(place.join("witness.toml"));
        } else {
            command.arg("run").arg(place.join(format!("{name}.toml")));
            command.args(["--node", name, "--state-dir"]).arg(place.join(name));
        }
        command.arg("--control").arg(trial.cluster().control(name));
        trial.cluster_mut().start(name, command)?;
        let mut release = None;
        trial.await_that(&format!("{name} answers"), |trial| {
            release = trial.status(name)["release"].as_str().map(str::to_owned);
            release.is_some()
        });
        let is_present = release.as_deref() == Some(env!("CARGO_PKG_VERSION"));
        assert_eq!(is_present, matches!(self, Self::Present), "{name} runs {release:?}");
        let id = trial.cluster().daemon(name)?.id();
        assert_eq!(fs::read_link(format!("/proc/{id}/exe"))?, file, "the program of {name}");
        Ok(())
    }
}

/// Gives each node a configuration and a state directory, and the witness the nodes' dead time.
fn give_own_files(trial: &Trial) -> Outcome {
    let place = trial.cluster().directory();
    let witness = fs::read_to_string(place.join("witness.toml"))?;
    trial.write("witness.toml", &witness.replace("dead = \"500ms\"", "dead = \"2s\""));
    for name in SERVERS {
        fs::copy(trial.settings(), place.join(format!("{name}.toml")))?;
        fs::create_dir(place.join(name))?;
    }
    Ok(())
}

/// Only a voter that has waited after its start can stand in for another one.
fn await_witness(trial: &Trial) {
    trial.await_that("the witness server makes promises", |trial| {
        trial.status(WITNESS)["clusters"][0]["booting_ms"] == 0
    });
}

/// The machines, and what has happened to them.
struct Field {
    trial: Trial,
    client: Client,
    earlier: PathBuf,
    /// How often the servers have agreed on settings.
    epoch: u64,
    /// Whether these name the witness's machine, and the earlier program agrees to leave that out.
    is_unmarked_again: bool,
    /// In milliseconds, for each replacement of a holder.
    holder_outages: Vec<f64>,
    other_outages: Vec<f64>,
}

fn play(words: &[String]) -> Outcome {
    let earlier = fs::canonicalize(words.first().ok_or("see upgrades --help")?)?;
    let rounds = words.get(1).map_or("5", String::as_str).parse::<std::num::NonZeroU32>()?;
    let program = std::env::current_exe()?.display().to_string();
    let setup = Setup::pair().with_spans(TIMING).with_longest_promise("3s");
    let mut trial = Trial::build(&program, setup);
    let client = trial.client();
    let (holder_outages, other_outages) = (Vec::new(), Vec::new());
    let (epoch, is_unmarked_again) = (0, false);
    let mut field =
        Field { trial, client, earlier, epoch, is_unmarked_again, holder_outages, other_outages };
    give_own_files(&field.trial)?;
    field.start(WITNESS, Program::Earlier)?;
    for name in SERVERS {
        field.start(name, Program::Earlier)?;
    }
    field.await_served();
    for is_agreed in [false, true] {
        for _ in 0..rounds.get() {
            for program in [Program::Present, Program::Earlier] {
                // So each program finds agreed settings that the other one has written.
                if is_agreed {
                    field.agree();
                }
                field.replace_all(program)?;
            }
        }
    }
    field.replace_all(Program::Present)?;
    field.use_what_is_new()?;
    field.replace_all(Program::Earlier)?;
    field.agree();
    tell("holders replaced", &mut field.holder_outages);
    tell("others replaced", &mut field.other_outages);
    println!("never two holders");
    Ok(())
}

impl Field {
    fn path(&self, name: &str) -> PathBuf {
        self.trial.cluster().directory().join(name)
    }

    fn start(&mut self, name: &str, program: Program) -> Outcome {
        program.start(&mut self.trial, name, &self.earlier, None)
    }

    /// Waits until all take part with the same settings and the client is answered. Returns the
    /// holder and the other server.
    fn await_served(&self) -> [&'static str; 2] {
        await_witness(&self.trial);
        self.trial.await_ready();
        for name in SERVERS {
            self.trial.await_that(&format!("{name} has settings #{}", self.epoch), |trial| {
                trial.status(name)["settings"]["epoch"].as_u64().unwrap_or(0) == self.epoch
            });
        }
        let since = Some(self.trial.lab().now_us());
        self.trial.await_that("the client is answered", |_| self.client.last_arrival_us() > since);
        let mut holder = None;
        self.trial.await_that("one server holds the address", |trial| {
            holder = trial.holder(0).and_then(|name| SERVERS.iter().position(|it| *it == name));
            holder.is_some()
        });
        let mut servers = SERVERS;
        servers.rotate_left(holder.unwrap_or_default());
        servers
    }

    /// Has the running programs agree on another timeout.
    fn agree(&mut self) {
        self.epoch += 1;
        let timing = format!("[timing]\noffer = \"{}ms\"\n", 3000 + self.epoch);
        let file = self.trial.write_changed("new.toml", "[timing]\n", &timing);
        self.trial.order("alpha", &["apply", &file.to_string_lossy()]);
        self.await_served();
        for name in SERVERS {
            let file = self.path(&format!("{name}/{name}.settings"));
            self.trial.await_that(&format!("{name} has saved the settings"), |_| file.exists());
        }
    }

    /// Gives the quorum server a derived key, no timing and another address. Then does what the
    /// manual asks for before going back to 0.1, if that is the earlier program.
    fn use_what_is_new(&mut self) -> Outcome {
        let old = fs::read_to_string(self.path("witness.toml"))?;
        let derived = self.trial.run_program(&[
            "keygen",
            "--for-witness",
            "1",
            &self.path("key").to_string_lossy(),
        ]);
        self.trial.write("derived", &String::from_utf8(derived.stdout)?);
        let is_timing =
            |line: &str| ["longest", "heartbeat", "dead"].iter().any(|it| line.starts_with(it));
        let new: String = old.split_inclusive('\n').filter(|line| !is_timing(line)).collect();
        self.restart_witness(&new.replace("/key", "/derived"))?;
        self.trial.run_on(WITNESS, "ip address del 10.77.0.9/24 dev eth0");
        self.trial.run_on(WITNESS, "ip address add 10.77.0.8/24 dev eth0");
        let _same_place = self.trial.write_changed("lifesign.toml", "10.77.0.9", "10.77.0.8");
        self.agree();
        let version = Command::new(&self.earlier).arg("--version").output()?.stdout;
        if String::from_utf8(version)?.contains(" 0.1.") {
            self.is_unmarked_again = true;
            self.restart_witness(&old)?;
            SERVERS.iter().for_each(|name| self.trial.order(name, &["settings", "--write"]));
        }
        Ok(())
    }

    fn restart_witness(&mut self, text: &str) -> Outcome {
        self.trial.stop(WITNESS);
        self.trial.write("witness.toml", text);
        self.start(WITNESS, Program::Present)?;
        self.await_served();
        Ok(())
    }

    /// Restarts each machine with `program`, the holder last. The address may move only then, and
    /// only once.
    fn replace_all(&mut self, program: Program) -> Outcome {
        let [holder, other] = self.await_served();
        for name in [WITNESS, other, holder] {
            let begun = self.trial.lab().now_us();
            self.trial.stop(name);
            self.start(name, program)?;
            self.epoch += u64::from(name == holder && self.is_unmarked_again);
            let next = if name == holder { other } else { holder };
            assert_eq!(self.await_served()[0], next, "the holder after the restart of {name}");
            let [first, last] = [holder, next].map(|name| self.trial.lab().index_of(name));
            let seen = self.trial.seen_since(begun);
            assert!(seen == [last] || seen == [first, last], "who answered, in order: {seen:?}");
            self.trial.expect_one_holder_at_most();
            let outage = self.client.log().longest_outage_us(begun, self.trial.lab().now_us());
            let (outage, epoch) = (millis(outage), self.epoch);
            println!("settings #{epoch}: {name} to {program:?}, {next} holds: {outage:.1} ms lost");
            let outages =
                if name == holder { &mut self.holder_outages } else { &mut self.other_outages };
            outages.push(outage);
        }
        Ok(())
    }
}
