//! Plays rounds on real daemons in network namespaces: see [`lifesign_system_tests::rounds`].

use lifesign::lab::namespace::Users;
use lifesign_system_tests::rounds::{self, Kind, Round, Shape};

use crate::{Outcome, Tool};

const HELP: &str = "\
usage: rounds [--rounds N] [--seed N] [--from N] [--shape three|pair] [--kind NAME]

  --rounds N      play so many rounds (default 200)
  --seed N        what they are drawn from (default 1)
  --from N        the number of the first (default 0)
  --shape NAME    three servers (default), or a pair of them with a quorum server
  --kind NAME     this kind alone: flip, restart, one-by-one, together, rolling, partial-start,
                  standby, split, redundant-path, near-quorum, crash, stonith, detection,
                  bandwidth, service-fails, component-fails, frozen, cable-pulled,
                  firewall-flushed, network-restarted, adapter-comes";

/// What is asked for.
struct Options {
    rounds: u64,
    seed: u64,
    from: u64,
    shape: Shape,
    kind: Option<Kind>,
}

pub(crate) const TOOL: Tool =
    Tool { name: "rounds", help: HELP, users: Some(Users::Same), run: play };

fn parse(words: &[String]) -> Option<Options> {
    let mut options = Options { rounds: 200, seed: 1, from: 0, shape: Shape::Three, kind: None };
    let mut words = words.iter().map(String::as_str);
    while let Some(word) = words.next() {
        let value = words.next()?;
        match word {
            "--rounds" => options.rounds = value.parse().ok()?,
            "--seed" => options.seed = value.parse().ok()?,
            "--from" => options.from = value.parse().ok()?,
            "--shape" => options.shape = Shape::named(value)?,
            "--kind" => {
                let kind = Kind::ALL.into_iter().find(|kind| kind.word() == value);
                options.kind = Some(kind?);
            }
            _ => return None,
        }
    }
    Some(options)
}

fn play(words: &[String]) -> Outcome {
    let options = parse(words).ok_or("see rounds --help")?;
    let program = std::env::current_exe()?;
    let numbers = options.from..options.from.saturating_add(options.rounds);
    let drawn = numbers.map(|number| match options.kind {
        Some(kind) => Round::of_kind(kind, options.seed, number),
        None => Round::draw(options.seed, number),
    });
    let begun = std::time::Instant::now();
    let program = program.display().to_string();
    let figures = rounds::play(&program, options.shape, drawn, |round, odd| {
        let at = begun.elapsed().as_secs();
        println!(
            "{}",
            format!("[{at:5} s] round {} {} {odd}", round.number, round.kind).trim_end()
        );
    })?;
    print!("{}", figures.told());
    let odd = [figures.slow_failovers(), figures.outliers()].concat();
    if !odd.is_empty() {
        return Err(odd.join("\n").into());
    }
    println!(
        "{} rounds on {}, seed {}: all good, {} s",
        options.rounds,
        options.shape.word(),
        options.seed,
        begun.elapsed().as_secs()
    );
    Ok(())
}
