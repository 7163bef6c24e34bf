//! A channel between threads with different real-time priorities.
//!
//! The receiver of `std::sync::mpsc` spins while a sender is half-way through. If it has preempted
//! that sender on the same processor, it spins for ever. Here it sleeps on a lock.

use std::collections::VecDeque;
use std::sync::{Arc, Condvar, Mutex, PoisonError};

use crate::worker::lock;

#[derive(Debug)]
pub struct Sender<T>(Arc<Shared<T>>);

#[derive(Debug)]
pub struct Receiver<T>(Arc<Shared<T>>);

#[derive(Debug)]
struct Shared<T> {
    /// What waits, and whether the sender is still there.
    state: Mutex<(VecDeque<T>, bool)>,
    changed: Condvar,
}

pub fn channel<T>() -> (Sender<T>, Receiver<T>) {
    let shared =
        Arc::new(Shared { state: Mutex::new((VecDeque::new(), true)), changed: Condvar::new() });
    (Sender(Arc::clone(&shared)), Receiver(shared))
}

impl<T> Sender<T> {
    /// Without a receiver, the value is dropped with the sender.
    pub fn send(&self, value: T) {
        lock(&self.0.state).0.push_back(value);
        self.0.changed.notify_one();
    }
}

impl<T> Drop for Sender<T> {
    fn drop(&mut self) {
        lock(&self.0.state).1 = false;
        self.0.changed.notify_one();
    }
}

impl<T> Receiver<T> {
    /// Returns the oldest value, if one waits.
    pub fn poll(&self) -> Option<T> {
        lock(&self.0.state).0.pop_front()
    }

    /// Returns the newest value, and drops the others.
    pub fn poll_last(&self) -> Option<T> {
        std::iter::from_fn(|| self.poll()).last()
    }

    /// Waits for a value, or until the sender is gone.
    pub fn wait(&self) -> Option<T> {
        let state = self.0.changed.wait_while(lock(&self.0.state), |it| it.0.is_empty() && it.1);
        state.unwrap_or_else(PoisonError::into_inner).0.pop_front()
    }
}
