//! Upgrades a cluster with PostgreSQL and goes back, in the manual's order, while clients write.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use lifesign::lab::namespace::Users;
use lifesign_system_tests::postgres::{PATIENT, Site};
use lifesign_system_tests::trial::WITNESS;

use super::{Program, SERVERS, await_witness, give_own_files};
use crate::{Outcome, Tool};

const HELP: &str = "\
usage: postgres-upgrades EARLIER

Goes from the program EARLIER to this one and back, twice. The second time, the primary of each
release crashes while the releases are mixed. Fails if an acknowledged row is lost, or the cluster
does not end GOOD. Needs root and the package postgresql. `tests/upgrade --postgres` calls this.";

pub(crate) const TOOL: Tool =
    Tool { name: "postgres-upgrades", help: HELP, users: Some(Users::Same), run: play };

struct Upgrade {
    site: Site,
    earlier: PathBuf,
}

fn play(words: &[String]) -> Outcome {
    let earlier = fs::canonicalize(words.first().ok_or("see postgres-upgrades --help")?)?;
    let mut site = Site::build(&std::env::current_exe()?.to_string_lossy(), 2, PATIENT);
    site.install();
    give_own_files(&site.trial)?;
    let mut upgrade = Upgrade { site, earlier };
    for name in [WITNESS].into_iter().chain(SERVERS) {
        upgrade.start(name, Program::Earlier)?;
    }
    upgrade.site.begin_writing();
    // These would reach a second primary.
    for name in SERVERS {
        upgrade.site.write_to(&upgrade.site.address(name));
    }
    // A crash restarts PostgreSQL, which could hide what an ordinary upgrade leaves undone.
    for has_crashes in [false, true] {
        upgrade.replace_all([Program::Earlier, Program::Present], has_crashes)?;
        upgrade.replace_all([Program::Present, Program::Earlier], has_crashes)?;
    }
    println!("0 of {} acknowledged rows lost", upgrade.site.acknowledged().len());
    Ok(())
}

impl Upgrade {
    fn start(&mut self, name: &str, program: Program) -> Outcome {
        let wrapper = self.site.trial.cluster().directory().join("machine");
        program.start(&mut self.site.trial, name, &self.earlier, Some(&wrapper))
    }

    fn replace_all(&mut self, [from, to]: [Program; 2], has_crashes: bool) -> Outcome {
        let holder = self.site.await_good();
        let other = self.site.other(holder);
        self.replace(other, to, holder)?;
        if has_crashes {
            self.fail_over(holder, from)?;
            self.fail_over(other, to)?;
        }
        self.replace(holder, to, other)?;
        self.replace(WITNESS, to, other)?;
        for name in SERVERS {
            let mut status = Command::new(to.file(&self.earlier)?);
            status.args(["status", "--control"]).arg(self.site.trial.cluster().control(name));
            self.site.await_that("the installed program says GOOD", |_| {
                status.output().is_ok_and(|it| it.stdout.starts_with(b"GOOD"))
            });
        }
        Ok(())
    }

    fn replace(&mut self, name: &str, program: Program, primary: &str) -> Outcome {
        println!("{name} goes to {program:?}");
        self.site.trial.stop(name);
        self.start(name, program)?;
        self.audit(primary);
        Ok(())
    }

    /// Crashes the `holder`, and boots it with its `program` when the other node serves.
    fn fail_over(&mut self, holder: &str, program: Program) -> Outcome {
        println!("{holder} crashes with {program:?}");
        let other = self.site.other(holder);
        self.site.trial.crash(holder);
        self.site.await_that("a failover", |site| site.trial.holder(0).as_deref() == Some(other));
        self.site.audit();
        self.site.trial.lab().set_cables(holder, true);
        self.site.trial.cluster_mut().lab_mut().machine(holder).boot()?;
        self.start(holder, program)?;
        self.audit(other);
        Ok(())
    }

    /// Waits for GOOD, as the manual asks between two steps, and demands all rows of `primary`.
    fn audit(&mut self, primary: &str) {
        await_witness(&self.site.trial);
        assert_eq!(self.site.await_good(), primary, "the primary");
        self.site.audit();
        println!("  GOOD, {primary} has all {} rows", self.site.acknowledged().len());
    }
}
