//! A slow disk: `strace` delays system calls.

use std::process::Child;

use lifesign_tests::needs;

/// Delays calls until it is dropped.
#[derive(Debug)]
pub struct Brake(Child);

impl Brake {
    /// Delays each of the `calls` in these processes, their threads and their later children.
    ///
    /// # Panics
    /// If `strace` does not start.
    #[must_use]
    pub fn new(processes: &[i32], calls: &str, delay: &str) -> Self {
        let mut strace = needs::command(&format!(
            "strace -fqq -o /dev/null -e trace={calls} -e inject={calls}:delay_enter={delay}"
        ));
        strace.args(processes.iter().map(|id| format!("--attach={id}")));
        Self(strace.spawn().expect("strace"))
    }
}

impl Drop for Brake {
    fn drop(&mut self) {
        let _ended = self.0.kill().and_then(|()| self.0.wait());
    }
}
