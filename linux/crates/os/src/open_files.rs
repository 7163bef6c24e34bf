//! The limit of open files. A process that watches thousands of commands raises it for itself, but
//! not for them: a program that uses `select` fails with more than 1,024.

use std::sync::OnceLock;

use nix::sys::resource::{Resource, getrlimit, rlim_t, setrlimit};

/// Enough for all commands of the largest configuration at once.
const ENOUGH: rlim_t = 32_768;
/// What Linux gives a process.
const USUAL: rlim_t = 1024;

/// The limit before it was raised.
static INHERITED: OnceLock<Limit> = OnceLock::new();

#[derive(Clone, Copy)]
struct Limit {
    soft: rlim_t,
    hard: rlim_t,
}

impl Limit {
    fn get() -> Self {
        let (soft, hard) = getrlimit(Resource::RLIMIT_NOFILE).unwrap_or((USUAL, USUAL));
        Self { soft, hard }
    }

    fn set(self) {
        let _refused = setrlimit(Resource::RLIMIT_NOFILE, self.soft, self.hard);
    }
}

/// Returns how many files this process, or a fork of it, can open after [`raise`].
pub fn obtainable() -> usize {
    usize::try_from(Limit::get().hard.min(ENOUGH)).unwrap_or_default()
}

pub fn raise() {
    let Limit { soft, hard } = *INHERITED.get_or_init(Limit::get);
    Limit { soft: soft.max(hard.min(ENOUGH)), hard }.set();
}

/// Undoes that, by a system call alone.
pub(crate) fn restore() {
    INHERITED.get().copied().into_iter().for_each(Limit::set);
}
