//! The executor's commands: whose each one is, and which a request ends. Nothing here does I/O.

use lifesign_core::time::Instant;

use super::message::Run;

/// What carries one command out.
pub trait Attempt {
    fn run(&self) -> &Run;

    /// Has it end before its time. It is still reported.
    fn cancel(&mut self, now: Instant);
}

/// A request, as its client knows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Owner {
    pub client: usize,
    pub id: u32,
}

/// The commands that have not been reported.
#[derive(Clone, Debug)]
pub struct Table<A>(Vec<Entry<A>>);

#[derive(Clone, Debug)]
struct Entry<A> {
    owner: Owner,
    attempt: A,
    is_cancelled: bool,
}

impl<A> Default for Table<A> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<A: Attempt> Entry<A> {
    fn is_stop(&self) -> bool {
        self.attempt.run().ties.stops.is_some()
    }

    fn is_same_stop(&self, run: &Run) -> bool {
        let own = self.attempt.run();
        self.is_stop()
            && !self.is_cancelled
            && own.ties == run.ties
            && own.command.arguments == run.command.arguments
    }

    fn cancel(&mut self, now: Instant) {
        self.is_cancelled = true;
        self.attempt.cancel(now);
    }
}

impl<A: Attempt> Table<A> {
    /// Has a command `begin`, unless the same stop runs for another client: that is taken over.
    pub fn run(&mut self, owner: Owner, run: Run, begin: impl FnOnce(Run) -> A) {
        let mut others = self.0.iter_mut().filter(|entry| entry.owner.client != owner.client);
        match others.find(|entry| entry.is_same_stop(&run)) {
            Some(entry) => entry.owner = owner,
            None => self.0.push(Entry { owner, attempt: begin(run), is_cancelled: false }),
        }
    }

    pub fn cancel(&mut self, owner: Owner, now: Instant) {
        if let Some(entry) = self.0.iter_mut().find(|entry| entry.owner == owner) {
            entry.cancel(now);
        }
    }

    /// Cancels all but the stops of services.
    pub fn cancel_all(&mut self, now: Instant) {
        self.0.iter_mut().filter(|entry| !entry.is_stop()).for_each(|entry| entry.cancel(now));
    }

    /// Lets each command go on, and forgets those for which `has_ended` says so.
    pub fn step(&mut self, mut has_ended: impl FnMut(Owner, &mut A) -> bool) {
        self.0.retain_mut(|entry| !has_ended(entry.owner, &mut entry.attempt));
    }

    pub fn attempts(&self) -> impl Iterator<Item = &A> {
        self.0.iter().map(|entry| &entry.attempt)
    }

    pub const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}
