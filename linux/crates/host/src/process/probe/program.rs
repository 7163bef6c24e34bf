//! Whether a program of some name runs. The kernel says at once when it ends.

use std::fs;
use std::os::fd::{AsFd, OwnedFd};
use std::path::{Path, PathBuf};

use lifesign_core::time::Instant;
use lifesign_os::{clock, sys};
use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::unistd::Pid;

/// The most processes of one name that are watched: the first ones, which have started the others.
const MOST: usize = 64;
/// How often to look after processes of which the kernel does not tell, in milliseconds.
const LOOK_MS: u64 = 50;
/// How much of a name the kernel keeps.
const KERNEL_LEN: usize = 15;

/// Watches the processes called `name` until one moment, and returns before that once none is left.
pub(super) fn watch(name: &str, until: Instant) -> Result<String, String> {
    loop {
        let running = find(name);
        let Some((first, _)) = running.first() else { return Err("is not running".to_owned()) };
        let now = clock::now();
        if now.has_reached(until) {
            return Ok(format!("runs as process {first}"));
        }
        let ends = running.iter().filter_map(|(_, end)| end.as_ref());
        let watched = ends.map(|end| PollFd::new(end.as_fd(), PollFlags::POLLIN));
        let is_any_unwatched = running.iter().any(|(_, end)| end.is_none());
        let longest = if is_any_unwatched { LOOK_MS } else { u64::MAX };
        let millis = until.since(now).as_micros().div_ceil(1000).min(longest);
        let limit = PollTimeout::try_from(millis).unwrap_or(PollTimeout::MAX);
        match poll(&mut watched.collect::<Vec<_>>(), limit) {
            Ok(_) | Err(Errno::EINTR) => {}
            Err(error) => return Err(format!("cannot be watched: {}", error.desc())),
        }
    }
}

/// Returns the processes called `name`, each with a descriptor that is readable once it has ended.
/// There is none where `/proc` belongs to another container.
fn find(name: &str) -> Vec<(i32, Option<OwnedFd>)> {
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    let numbers = entries.filter_map(|entry| entry.file_name().to_str()?.parse::<i32>().ok());
    let mut named: Vec<i32> = numbers.filter(|number| is_called(*number, name)).collect();
    named.sort_unstable();
    let open = |number: i32| {
        let end = sys::open_process(Pid::from_raw(number)).ok();
        // Another process may have had this number before.
        is_called(number, name).then_some((number, end))
    };
    named.into_iter().filter_map(open).take(MOST).collect()
}

/// Returns whether a process runs and has this name, of which the kernel keeps only the beginning.
fn is_called(number: i32, name: &str) -> bool {
    let process = PathBuf::from(format!("/proc/{number}"));
    let Some((short, _)) = name_and_state(&process) else { return false };
    let is_alike = if name.len() <= KERNEL_LEN { short == name } else { name.starts_with(&short) };
    if !is_alike || !is_in_our_namespace(&process) {
        return false;
    }
    // The first thread may have ended before the others. A stopped program serves nobody.
    let threads = fs::read_dir(process.join("task")).into_iter().flatten().flatten();
    let runs = |it: &PathBuf| name_and_state(it).is_some_and(|(_, state)| !"ZXT".contains(state));
    let Some(thread) = threads.map(|entry| entry.path()).find(runs) else { return false };
    let words = || fs::read(thread.join("cmdline")).unwrap_or_default();
    let is_it = |word: &[u8]| word.rsplit(|byte| *byte == b'/').next() == Some(name.as_bytes());
    // The program, or the script that it runs.
    name.len() <= KERNEL_LEN || words().split(|byte| *byte == 0).take(2).any(is_it)
}

fn name_and_state(task: &Path) -> Option<(String, char)> {
    let stat = fs::read(task.join("stat")).ok()?;
    let stat = String::from_utf8_lossy(&stat);
    let (before, after) = stat.rsplit_once(')')?;
    Some((before.split_once('(')?.1.to_owned(), after.trim_start().chars().next()?))
}

/// Returns whether a process is in our PID namespace or one around it, and not a namesake in a
/// container.
fn is_in_our_namespace(process: &Path) -> bool {
    let both = [process, Path::new("/proc/self")];
    let [its_depth, own_depth] = both.map(|it| {
        let status = fs::read_to_string(it.join("status")).unwrap_or_default();
        status.lines().find(|line| line.starts_with("NSpid:")).map(|it| it.split('\t').count())
    });
    match both.map(|it| fs::read_link(it.join("ns/pid"))) {
        [Ok(its), Ok(own)] if its_depth == own_depth => its == own,
        // Without the right to trace it, its depth in the tree of namespaces is all that is known.
        _ => its_depth <= own_depth,
    }
}

#[cfg(test)]
mod tests {
    use std::process::{Command, Stdio};
    use std::thread;

    use lifesign_core::time::Duration;
    use lifesign_test_runner::needs;
    use nix::sys::signal::{Signal, kill};

    use super::*;

    /// Waits until the check of `name` says `is_running`.
    fn expect(name: &str, is_running: bool) {
        let agrees = |_| {
            thread::sleep(std::time::Duration::from_millis(10));
            watch(name, clock::now()).is_ok() == is_running
        };
        assert!((0..3000).any(agrees), "{name} should run: {is_running}");
    }

    #[test]
    fn a_stopped_program_does_not_run() {
        let folder = lifesign_test_runner::files::Folder::new("stopped");
        let name = "lifesign-test-stopped";
        std::os::unix::fs::symlink("/bin/sleep", folder.path.join(name)).unwrap();
        let mut child = Command::new(folder.path.join(name)).arg("60").spawn().unwrap();
        let process = Pid::from_raw(child.id().cast_signed());
        for (signal, is_running) in [(Signal::SIGCONT, true), (Signal::SIGSTOP, false)] {
            kill(process, signal).unwrap();
            expect(name, is_running);
        }
        child.kill().unwrap();
        child.wait().unwrap();
    }

    #[test]
    fn a_program_runs_while_any_thread_does() {
        let script = "import ctypes, sys, threading\n\
                      libc = ctypes.CDLL(None)\n\
                      libc.prctl(15, b'ends-first')\n\
                      threading.Thread(target=sys.stdin.read).start()\n\
                      libc.pthread_exit(None)";
        let mut python = needs::command("python3 -c");
        let mut child = python.arg(script).stdin(Stdio::piped()).spawn().unwrap();
        let process = PathBuf::from(format!("/proc/{}", child.id()));
        while name_and_state(&process).unwrap().1 != 'Z' {
            thread::sleep(std::time::Duration::from_millis(10));
        }
        expect("ends-first", true);
        child.kill().unwrap();
        child.wait().unwrap();
    }

    #[test]
    fn the_end_of_a_program_is_noticed_at_once() {
        let folder = lifesign_test_runner::files::Folder::new("program");
        let program = folder.path.join("lifesign-test-watched");
        fs::copy("/bin/sleep", &program).unwrap();
        let name = "lifesign-test-watched";
        assert_eq!(watch(name, clock::now()).unwrap_err(), "is not running");
        let mut child = Command::new(&program).arg("60").spawn().unwrap();
        let told = watch(name, clock::now()).unwrap();
        assert_eq!(told, format!("runs as process {}", child.id()));
        let begun = clock::now();
        let watching = thread::spawn(move || watch(name, begun + Duration::from_millis(30_000)));
        thread::sleep(std::time::Duration::from_millis(50));
        child.kill().unwrap();
        // It is not reaped before it is noticed.
        assert_eq!(watching.join().unwrap().unwrap_err(), "is not running");
        assert!(clock::now().since(begun) < Duration::from_millis(10_000));
        child.wait().unwrap();
    }
}
