//! Measures lifesign beside keepalived: the same machines, the same wires, the same client and the
//! same faults, in one run.
//!
//! Each [`Contender`] gets a laboratory of its own, and plays every [`Scene`] there several times.
//! A client asks for the address each millisecond, and the switch watches who answers.

pub(crate) mod bare;
mod contender;
pub(crate) mod cost;
mod course;
mod place;
mod report;
mod scene;

use std::path::PathBuf;

use lifesign::lab::namespace::Users;

use self::contender::Contender;
use self::course::{Course, Failure};
use self::report::{Entry, Report};
use self::scene::Scene;
use crate::{Outcome, Tool};

const HELP: &str = "\
usage: compare [--rounds N] [--seconds N] [--scene NAME].. [--program FILE] [--before FILE]
               [--json] [CONTENDER]..

  --rounds N      play each scene so often (default 10: 20 minutes)
  --seconds N     measure for so long in each round what an idle server costs (default 5)
  --scene NAME    this scene alone; can be given several times
  --program FILE  measure this build of lifesign, such as /usr/bin/lifesign
  --before FILE   measure this build too, in rows that begin with before-
  --json          write one JSON object

The contenders are keepalived, lifesign-fast and lifesign-standard, unless some are named. There are
also keepalived-realtime, keepalived-mac, lifesign-mac, lifesign-encrypted, lifesign-fastest, which
needs root, and lifesign-matched, which has the outage of keepalived. The scenes:

  crash           everything on the holder dies, and its cables are pulled
  switchover      the address is moved in good order: keepalived is stopped on the holder, lifesign
                  is asked by `lifesign takeover`
  split           the servers do not hear each other for 3 s; clients and the quorum server reach
                  both
  frozen          everything on the holder stands still for 3 s and goes on
  restless        everything on the holder stands still for 30 ms, ten times a minute
  paused          the same on all machines at once, as on one hypervisor, every two seconds
  idle            nothing happens: what do they cost, side by side? With them runs bare-exchange:
                  one datagram there and one back each 5 ms, and nothing else
  busy            sixteen processes want the processors for 6 s; only if it is named";

pub(crate) const TOOL: Tool =
    Tool { name: "compare", help: HELP, users: Some(Users::Same), run: compare };

fn compare(words: &[String]) -> Outcome {
    let wanted = Wanted::read(words)?;
    let keepalived = wanted.contenders.iter().any(|it| it.is_keepalived());
    let keepalived = if keepalived { Some(contender::keepalived_version()?) } else { None };
    let program = wanted.program.map_or_else(std::env::current_exe, Ok)?;
    let directory = place::hide_run_directory()?;
    if !contender::is_realtime() {
        eprintln!("no real-time priority, so lifesign-fast has longer spans: run this as root");
    }
    let mut report = Report::new(keepalived, wanted.rounds);
    let rows = wanted.contenders.iter().flat_map(|contender| {
        let before = wanted.before.as_ref().filter(|_| !contender.is_keepalived());
        let before =
            before.map(|it| (*contender, it, contender.name().replace("lifesign", "before")));
        [(*contender, &program, contender.name().to_owned())].into_iter().chain(before)
    });
    let set = |contender, program: &PathBuf, name: &str| -> Result<Course, Failure> {
        eprintln!("{name} is set up");
        let place = directory.join(name);
        std::fs::create_dir(&place)?;
        Course::set(contender, program.clone(), place)
    };
    for (contender, program, name) in rows.clone().filter(|_| !wanted.scenes.is_empty()) {
        let mut course = set(contender, program, &name)?;
        for scene in &wanted.scenes {
            eprintln!("{name}: {}", scene.name());
            let rounds =
                (0..wanted.rounds).map(|round| scene.play(&mut course, (round, wanted.rounds)));
            let rounds = rounds.collect::<Result<Vec<_>, _>>()?;
            report.scenes.push(Entry::new(*scene, &name, &rounds));
        }
    }
    // Set up anew for each round: who wakes up right after another one finds warm caches.
    let mut costs = Vec::new();
    for round in (0..wanted.rounds).filter(|_| wanted.is_idle) {
        let mut all = Vec::new();
        for (contender, program, name) in rows.clone() {
            all.push(set(contender, program, &format!("{name}-idle-{round}"))?.into_idle(name)?);
        }
        all.push(bare::start(directory.clone())?);
        costs.push(cost::measure(&mut all, wanted.seconds)?);
    }
    report.costs = cost::medians(&costs);
    if wanted.is_json {
        println!("{}", serde_json::to_string_pretty(&report)?);
    } else {
        print!("{report}");
    }
    Ok(())
}

/// What to measure.
struct Wanted {
    rounds: u64,
    seconds: u64,
    scenes: Vec<Scene>,
    is_idle: bool,
    is_json: bool,
    program: Option<PathBuf>,
    before: Option<PathBuf>,
    contenders: Vec<Contender>,
}

impl Wanted {
    fn read(words: &[String]) -> Result<Self, String> {
        let mut wanted = Self {
            rounds: 10,
            seconds: 5,
            scenes: Vec::new(),
            is_idle: false,
            is_json: false,
            program: None,
            before: None,
            contenders: Vec::new(),
        };
        let mut words = words.iter().map(String::as_str);
        while let Some(word) = words.next() {
            let mut value = || words.next().ok_or_else(|| format!("{word} needs a value"));
            let number = |text: &str| {
                let number = text.parse().ok().filter(|number| *number > 0);
                number.ok_or_else(|| format!("{word} {text}: not a number above 0"))
            };
            let file =
                |it: &str| std::fs::canonicalize(it).map_err(|error| format!("{it}: {error}"));
            match word {
                "--json" => wanted.is_json = true,
                "--rounds" => wanted.rounds = number(value()?)?,
                "--seconds" => wanted.seconds = number(value()?)?,
                "--program" => wanted.program = Some(file(value()?)?),
                "--before" => wanted.before = Some(file(value()?)?),
                "--scene" => match value()? {
                    "idle" => wanted.is_idle = true,
                    name => {
                        let scene = Scene::from_name(name);
                        wanted.scenes.push(scene.ok_or_else(|| unknown(name))?);
                    }
                },
                name => {
                    let contender = Contender::from_name(name);
                    wanted.contenders.push(contender.ok_or_else(|| unknown(name))?);
                }
            }
        }
        if wanted.scenes.is_empty() && !wanted.is_idle {
            wanted.scenes = Scene::USUAL.to_vec();
            wanted.is_idle = true;
        }
        if wanted.contenders.is_empty() {
            wanted.contenders = Contender::USUAL.to_vec();
        }
        Ok(wanted)
    }
}

fn unknown(word: &str) -> String {
    format!("{word} is unknown; see compare --help")
}
