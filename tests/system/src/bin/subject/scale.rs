//! Measures what the largest cluster costs, and a quorum server with many clusters.

mod crowd;

use std::process::{Command, Stdio};

use lifesign::lab::namespace::{Users, end_with_starter};
use lifesign::settings::profile::Profile;
use lifesign_system_tests::trial::{Setup, Trial, pause};

use self::crowd::Crowd;
use crate::compare::cost::{Cost, Usage};
use crate::{Outcome, Tool};

const HELP: &str = "\
usage: scale servers COUNT    a cluster of 2 to 16 real daemons, with two groups for each
       scale clusters COUNT   a real quorum server; this process plays two servers of each cluster

Both have the profile `standard`, and are measured for 10 s in which nothing happens.
A further word names the build of lifesign to measure, such as /usr/bin/lifesign.";

pub(crate) const TOOL: Tool =
    Tool { name: "scale", help: HELP, users: Some(Users::Same), run: measure };

const SECONDS: u32 = 10;
/// After so many seconds a cluster is steady.
const STEADY: u32 = 5;
const LISTEN: &str = "127.0.0.1:6940";

fn measure(words: &[String]) -> Outcome {
    let (what, count, program) = match words {
        [what, count] => (what, count, std::env::current_exe()?),
        [what, count, program] => (what, count, std::fs::canonicalize(program)?),
        _ => return Err(HELP.into()),
    };
    let program = program.display().to_string();
    match (what.as_str(), count.parse()) {
        ("servers", Ok(count @ 2..=16)) => measure_servers(&program, count),
        ("clusters", Ok(count @ 1..)) => measure_clusters(&program, count),
        _ => Err(HELP.into()),
    }
}

fn measure_servers(program: &str, count: usize) -> Outcome {
    let name = |kind: &str, number: usize| &*format!("{kind}{number}").leak();
    let mut servers: Vec<&str> = (0..count).map(|number| name("server", number)).collect();
    let mut setup = Setup::of(&servers).with_spans("");
    for number in 1..2 * count {
        servers.rotate_left(1);
        setup = setup.with_group(name("group", number), &servers);
    }
    let mut trial = Trial::build(program, setup);
    // The switch would ask each server for each address every millisecond.
    trial.lab().switch().set_asking(false);
    trial.start_all();
    trial.await_that("all is well", |trial| servers.iter().all(|server| trial.is_good(server)));
    let mut usage = || -> std::io::Result<Vec<Usage>> {
        servers.iter().map(|it| Usage::of(trial.cluster_mut().lab_mut().machine(it))).collect()
    };
    pause(u64::from(STEADY) * 1000);
    let before = usage()?;
    pause(u64::from(SECONDS) * 1000);
    let mut costs: Vec<Cost> = usage()?.into_iter().zip(before).map(cost).collect();
    costs.sort_by(|one, other| one.processor_percent.total_cmp(&other.processor_percent));
    tell("the median server", &costs[count / 2]);
    tell("the busiest server", &costs[count - 1]);
    Ok(())
}

fn measure_clusters(program: &str, count: usize) -> Outcome {
    let trial = Trial::build(program, Setup::pair().with_spans(""));
    trial.lab().switch().set_asking(false);
    let place = trial.cluster().directory().display();
    let names: Vec<String> = (0..count).map(|number| format!("c{number}")).collect();
    let table = |name| format!("[[cluster]]\nname = \"{name}\"\nkey_file = \"{place}/key\"\n");
    let text = format!(
        "version = 1\nlisten = [\"{LISTEN}\"]\nlongest_promise = \"{}ms\"\n\
         state_dir = \"{place}\"\ncontrol = \"{place}/control\"\n{}",
        Profile::Standard.promise().as_millis(),
        names.iter().map(table).collect::<String>(),
    );
    let mut command = Command::new(program);
    command.arg("witness").arg(trial.cluster().write("many.toml", &text)?).stdin(Stdio::null());
    end_with_starter(&mut command);
    let mut server = command.spawn()?;
    let usage = || Usage::of_processes(&[server.id().cast_signed()]);
    let mut crowd = Crowd::new(trial.settings(), &names, LISTEN)?;
    for _ in 0..120 {
        if crowd.supported() < count {
            crowd.play(1);
        }
    }
    crowd.play(STEADY);
    let before = usage()?;
    let losses = crowd.play(SECONDS);
    tell("the quorum server", &cost((usage()?, before)));
    println!("{} of {count} holders have its promise; members lost: {losses}", crowd.supported());
    server.kill()?;
    server.wait()?;
    Ok(())
}

fn cost((after, before): (Usage, Usage)) -> Cost {
    after.since(before, SECONDS.into(), ("", ""))
}

fn tell(who: &str, cost: &Cost) {
    println!(
        "{who}: {:.2} % of a processor, {:.0} wake-ups/s, {:.1} MiB",
        cost.processor_percent, cost.wakeups_per_second, cost.memory_mib
    );
}
