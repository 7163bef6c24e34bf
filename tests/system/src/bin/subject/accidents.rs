//! Writes rows to PostgreSQL through accidents: see [`lifesign_system_tests::postgres`].

use lifesign::lab::namespace::Users;
use lifesign_system_tests::postgres::{Site, accidents};

use crate::{Outcome, Tool};

const HELP: &str = "\
usage: accidents [--count N] [--seed N] [--servers 2|3] [--guard stop|address]

Writes numbered rows to PostgreSQL through accidents that overlap, and fails if an acknowledged one
is lost or the cluster does not heal. Needs root and the package postgresql.

  --count N       so many accidents (default 100)
  --seed N        what they are drawn from (default 1)
  --servers N     two with a quorum server (default), or three
  --guard GUARD   that of the database (default stop)";

pub(crate) const TOOL: Tool =
    Tool { name: "accidents", help: HELP, users: Some(Users::Same), run: play };

fn play(words: &[String]) -> Outcome {
    let (mut count, mut seed, mut servers, mut guard) = (100, 1, 2, "stop");
    for pair in words.chunks(2) {
        match (pair[0].as_str(), pair.get(1).and_then(|value| value.parse::<u64>().ok())) {
            ("--count", Some(value)) => count = value,
            ("--seed", Some(value)) => seed = value,
            ("--servers", Some(value @ 2..=3)) => servers = value.try_into()?,
            ("--guard", _) if pair.len() == 2 => guard = &pair[1],
            _ => return Err("see accidents --help".into()),
        }
    }
    let begun = std::time::Instant::now();
    let mut site = Site::build(&std::env::current_exe()?.to_string_lossy(), servers, "");
    site.install();
    let tell = |line: &str| println!("[{:6.1} s] {line}", begun.elapsed().as_secs_f64());
    accidents::play(&mut site, guard, (seed, count), &tell);
    let rows = site.acknowledged().len();
    println!("{count} accidents on {servers} servers, seed {seed}: 0 of {rows} rows lost");
    Ok(())
}
