//! What the processes of a machine cost: processor time, wake-ups, frames and memory.

use std::path::PathBuf;
use std::time::{Duration, Instant};
use std::{fs, io, thread};

use lifesign::lab::cluster::Cluster;
use lifesign::lab::machine::Machine;
use serde::Serialize;

use super::contender::SERVERS;

/// A contender to which nothing happens.
pub(super) struct Idle {
    pub(super) name: String,
    pub(super) cluster: Cluster,
    pub(super) holder: &'static str,
}

/// How long the slowest contender takes to become steady.
const SETTLING: Duration = Duration::from_secs(4);

/// Lets `seconds` pass and returns what that cost on each server. All are measured at once: on a
/// shared machine the same work costs a fifth more or less from one minute to the next.
pub(super) fn measure(all: &mut [Idle], seconds: u64) -> io::Result<Vec<Cost>> {
    let mut read = |after| {
        thread::sleep(after);
        let servers = all.iter_mut().flat_map(|idle| {
            SERVERS
                .map(|name| Ok((Instant::now(), Usage::of(idle.cluster.lab_mut().machine(name))?)))
        });
        servers.collect::<io::Result<Vec<_>>>()
    };
    let readings = read(SETTLING)?.into_iter().zip(read(Duration::from_secs(seconds))?);
    let rows = all.iter().flat_map(|idle| {
        SERVERS.map(|name| (&*idle.name, if name == idle.holder { "holder" } else { "standby" }))
    });
    let costs = readings.zip(rows).map(|(((begun, before), (ended, after)), row)| {
        after.since(before, (ended - begun).as_secs_f64(), row)
    });
    Ok(costs.collect())
}

/// Returns for each server the round with the median of its processor time.
pub(super) fn medians(rounds: &[Vec<Cost>]) -> Vec<Cost> {
    let median = |row: &Cost| {
        let is_same = |it: &&Cost| it.contender == row.contender && it.part == row.part;
        let mut all: Vec<&Cost> = rounds.iter().flatten().filter(is_same).collect();
        all.sort_by(|one, other| one.processor_percent.total_cmp(&other.processor_percent));
        all[all.len() / 2].clone()
    };
    rounds.first().into_iter().flatten().map(median).collect()
}

/// What all processes on a machine have used until one moment.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Usage {
    /// Processor time of those that live, with that of their children which have ended.
    processor_ns: u64,
    /// How often one of their threads had waited and went on.
    wakeups: u64,
    /// Frames that left the machine.
    frames: u64,
    /// Memory: what each has for itself, and once the most that one shares.
    memory_kib: u64,
}

/// What a machine costs by the second.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Cost {
    pub(crate) contender: String,
    /// `holder` or `standby`.
    pub(crate) part: &'static str,
    /// Time of one processor.
    pub(crate) processor_percent: f64,
    pub(crate) wakeups_per_second: f64,
    pub(crate) frames_per_second: f64,
    pub(crate) memory_mib: f64,
}

impl Usage {
    /// Returns the usage of what runs on `machine`, without the laboratory's own process there.
    pub(crate) fn of(machine: &Machine) -> io::Result<Self> {
        let frames = machine.within(|| sent_frames("eth"))?;
        Ok(Self { frames, ..Self::of_processes(&machine.process_ids()?)? })
    }

    /// Returns the usage of these processes, without their frames.
    pub(crate) fn of_processes(ids: &[i32]) -> io::Result<Self> {
        let mut usage = Self::default();
        let mut shared_kib = 0;
        for id in ids {
            let process = PathBuf::from(format!("/proc/{id}"));
            for thread in fs::read_dir(process.join("task"))? {
                let thread = thread?.path();
                let times = fs::read_to_string(thread.join("schedstat"))?;
                usage.processor_ns += number(times.split(' ').next());
                let status = fs::read_to_string(thread.join("status"))?;
                usage.wakeups += field(&status, "voluntary_ctxt_switches:");
            }
            let stat = fs::read_to_string(process.join("stat"))?;
            usage.processor_ns += ticks_of_children(&stat) * NS_IN_TICK;
            let memory = fs::read_to_string(process.join("smaps_rollup"))?;
            let sum = |names: [&str; 2]| names.map(|name| field(&memory, name)).iter().sum::<u64>();
            usage.memory_kib += sum(["Private_Clean:", "Private_Dirty:"]);
            shared_kib = shared_kib.max(sum(["Shared_Clean:", "Shared_Dirty:"]));
        }
        usage.memory_kib += shared_kib;
        Ok(usage)
    }

    /// Returns what was used since `before`, `seconds` ago.
    pub(crate) fn since(
        self,
        before: Self,
        seconds: f64,
        (contender, part): (&str, &'static str),
    ) -> Cost {
        let rate = |after: u64, before: u64| super::scene::real(after - before) / seconds;
        Cost {
            contender: contender.to_owned(),
            part,
            processor_percent: rate(self.processor_ns, before.processor_ns) / 1e7,
            wakeups_per_second: rate(self.wakeups, before.wakeups),
            frames_per_second: rate(self.frames, before.frames),
            memory_mib: super::scene::real(self.memory_kib) / 1_024.0,
        }
    }
}

/// `USER_HZ` is 100 on all architectures of Linux here.
const NS_IN_TICK: u64 = 10_000_000;

/// Returns the processor time of children that have ended, in ticks: the fields 16 and 17 of
/// `/proc/PID/stat`.
fn ticks_of_children(stat: &str) -> u64 {
    let after_name = stat.rsplit_once(')').map_or("", |(_, rest)| rest);
    // The field after the name is the third.
    after_name.split_whitespace().skip(16 - 3).take(2).map(|field| number(Some(field))).sum()
}

/// Returns the frames that this thread's interfaces have sent whose names begin with `prefix`.
pub(super) fn sent_frames(prefix: &str) -> io::Result<u64> {
    Ok(sent_by(&fs::read_to_string("/proc/thread-self/net/dev")?, prefix))
}

fn sent_by(adapters: &str, prefix: &str) -> u64 {
    let cables = adapters.lines().filter_map(|line| line.trim_start().strip_prefix(prefix));
    let counts = cables.filter_map(|line| Some(line.split_once(':')?.1));
    // Eight counters of what came in, then the bytes that went out, then the frames.
    counts.map(|counts| number(counts.split_whitespace().nth(9))).sum()
}

/// Returns the number after `name` in a file with one field a line.
fn field(text: &str, name: &str) -> u64 {
    let value = text.lines().find_map(|line| line.strip_prefix(name));
    number(value.and_then(|value| value.split_whitespace().next()))
}

fn number(word: Option<&str>) -> u64 {
    word.and_then(|word| word.trim().parse().ok()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_kernels_files_are_read_by_their_columns() {
        let stat = "7 (a ) b) S 1 7 7 0 -1 4194560 100 0 0 0 5 6 30 12 20 0 1 0 99";
        assert_eq!(ticks_of_children(stat), 42);
        let adapters = "Inter-|   Receive  |  Transmit\n face |bytes packets\n\
            lo: 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9\n\
            eth0: 1 2 3 4 5 6 7 8 900 100 0 0 0 0 0 0\n  eth1:1 2 3 4 5 6 7 8 900 11 0 0 0 0 0 0\n";
        assert_eq!(sent_by(adapters, "eth"), 111);
        assert_eq!(field("Rss: 5 kB\nPrivate_Clean:    44 kB\n", "Private_Clean:"), 44);
    }
}
