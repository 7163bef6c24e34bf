//! What a command says while it waits for groups to move.

use std::io::{self, Write};
use std::path::Path;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use lifesign_control::summary::Summary;
use lifesign_tools::operate;

const INTERVAL: Duration = Duration::from_secs(2);

/// Runs `command`. If that takes a while, each new reason of the verdict goes to standard error.
pub(super) fn shown<T>(control: &Path, command: impl FnOnce() -> T) -> T {
    thread::scope(|scope| {
        let (_running, ended) = mpsc::channel::<()>();
        scope.spawn(move || {
            let mut last = String::new();
            while ended.recv_timeout(INTERVAL) == Err(RecvTimeoutError::Timeout) {
                let why = operate::report(control).map(|report| Summary::new(&report).why);
                if let Some(why) = why.ok().filter(|why| *why != last) {
                    let _unread = writeln!(io::stderr(), "waiting: {why}");
                    last = why;
                }
            }
        });
        command()
    })
}
