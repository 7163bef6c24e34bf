//! Plays plans on real daemons in network namespaces: see [`lifesign_system_tests::plans`].

use std::error::Error;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use lifesign::lab::namespace::Users;
use lifesign_system_tests::plans::{self, PLAN_FILE, Plan};
use lifesign_tests::campaign::parse_span;

use crate::{Outcome, Tool};

const HELP: &str = "\
usage: plans [--from SEED] [--seeds N] [--for SPAN] [--jobs N] [--to FOLDER]

Draws plans and plays them on real daemons. Needs root, postgresql and redis-server.

  --from SEED    the first seed (default 0)
  --seeds N      play so many at most (default 20, or no limit with --for)
  --for SPAN     begin none after so long, such as 30m
  --jobs N       play so many side by side (default 1)
  --to FOLDER    keep each plan with its logs in FOLDER/SEED (default target/plans)";

const HELP_FOR_ONE: &str = "\
usage: plan FILE

Plays the plan in FILE, and keeps the logs beside it. The steps are the same each time, and the
moments at which the daemons act are not.";

pub(crate) const TOOL: Tool = Tool { name: "plans", help: HELP, users: None, run: play_seeds };
pub(crate) const ONE: Tool =
    Tool { name: "plan", help: HELP_FOR_ONE, users: Some(Users::Same), run: play_file };

/// What is asked for.
struct Options {
    from: u64,
    seeds: Option<u64>,
    span: Option<Duration>,
    jobs: usize,
    folder: PathBuf,
}

fn parse(words: &[String]) -> Option<Options> {
    let mut options =
        Options { from: 0, seeds: None, span: None, jobs: 1, folder: "target/plans".into() };
    for pair in words.chunks(2) {
        let value = pair.get(1)?;
        match pair[0].as_str() {
            "--from" => options.from = value.parse().ok()?,
            "--seeds" => options.seeds = Some(value.parse().ok()?),
            "--for" => options.span = Some(parse_span(value)?),
            "--jobs" => options.jobs = value.parse().ok().filter(|jobs| *jobs > 0)?,
            "--to" => options.folder = value.into(),
            _ => return None,
        }
    }
    options.seeds = options.seeds.or_else(|| options.span.is_none().then_some(20));
    Some(options)
}

fn play_seeds(words: &[String]) -> Outcome {
    let options = parse(words).ok_or("see plans --help")?;
    let (begun, taken, failed) = (Instant::now(), AtomicU64::new(0), AtomicU64::new(0));
    let next = || {
        let is_left = |count| {
            options.seeds.is_none_or(|most| count < most)
                && options.span.is_none_or(|span| begun.elapsed() < span)
        };
        let step = |count| is_left(count).then_some(count + 1);
        taken.fetch_update(Ordering::Relaxed, Ordering::Relaxed, step).ok()
    };
    let work = || {
        for seed in std::iter::from_fn(next).map(|count| options.from.wrapping_add(count)) {
            let plan = Plan::draw(seed);
            let played = play_apart(&plan, &options.folder.join(seed.to_string()));
            failed.fetch_add(played.is_err().into(), Ordering::Relaxed);
            let verdict = played.map_or_else(|error| error.to_string(), |()| "good".to_owned());
            println!(
                "[{:5} s] seed {seed}, {:?}: {verdict}",
                begun.elapsed().as_secs(),
                plan.shape
            );
        }
    };
    std::thread::scope(|scope| (0..options.jobs).for_each(|_| drop(scope.spawn(work))));
    let (taken, failed) = (taken.into_inner(), failed.into_inner());
    let count = format!("{taken} plans in {} s, {failed} failed", begun.elapsed().as_secs());
    if failed > 0 {
        return Err(count.into());
    }
    println!("{count}");
    Ok(())
}

/// Plays a plan in another process, since each laboratory needs fresh namespaces.
fn play_apart(plan: &Plan, folder: &Path) -> Result<(), Box<dyn Error>> {
    let (file, report) = (folder.join(PLAN_FILE), folder.join("report"));
    fs::create_dir_all(folder)?;
    fs::write(&file, plan.to_string())?;
    let (mut command, output) = (Command::new(std::env::current_exe()?), File::create(&report)?);
    command.arg(ONE.name).arg(file).stdout(output.try_clone()?).stderr(output);
    if command.status()?.success() {
        Ok(())
    } else {
        Err(format!("failed; see {}", report.display()).into())
    }
}

fn play_file(words: &[String]) -> Outcome {
    let [file] = words else { return Err("see plan --help".into()) };
    let text = fs::read_to_string(file).map_err(|error| format!("{file}: {error}"))?;
    let plan: Plan = text.parse().map_err(|error| format!("{file}: {error}"))?;
    // A plan of another name leaves what stands beside it alone.
    let logs = file.strip_suffix(PLAN_FILE).map_or_else(|| format!("{file}.logs"), str::to_owned);
    let (begun, program) = (Instant::now(), std::env::current_exe()?.display().to_string());
    let figures = plans::play(&program, &plan, &Path::new(".").join(logs), |step, odd| {
        let line = format!("[{:4} s] {step:?} {odd}", begun.elapsed().as_secs());
        println!("{}", line.trim_end());
    })?;
    print!("{}", figures.told());
    let slow = figures.slow_failovers();
    if slow.is_empty() { Ok(()) } else { Err(slow.join("\n").into()) }
}
