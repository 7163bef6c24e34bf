//! What the executor does by itself for the daemon, because it may take long: to read and judge a
//! file of settings.
//!
//! The executor does not know what that is. It hands the order to the function that it was started
//! with, and passes on what comes out, in parts that fit into its replies.

use std::sync::Arc;
use std::sync::mpsc::Sender;
use std::thread;

use nix::sys::eventfd::EventFd;

use super::message::Reply;

/// What is done with an order. It may block, start programs and use the disk.
pub type Work = fn(&[u8]) -> Vec<u8>;

/// The work of an executor that was given none.
pub(super) const fn none(_order: &[u8]) -> Vec<u8> {
    Vec::new()
}

/// The work, and the way back to the executor's loop.
#[derive(Debug)]
pub(super) struct Worker {
    pub(super) work: Work,
    pub(super) results: Sender<(usize, Reply)>,
    pub(super) ready: Arc<EventFd>,
}

impl Worker {
    /// Does the work for `order` in a thread of its own, which answers a client.
    pub(super) fn begin(&self, client: usize, id: u32, order: Vec<u8>) {
        let (work, results, ready) = (self.work, self.results.clone(), Arc::clone(&self.ready));
        let answer = move |result: &[u8]| {
            let mut parts = result.chunks(PART_LEN).peekable();
            loop {
                let part = parts.next().unwrap_or_default().to_vec();
                let is_last = parts.peek().is_none();
                // Where the loop has ended, nobody waits any more.
                let _heard = results.send((client, Reply::Worked { id, part, is_last }));
                if is_last {
                    break;
                }
            }
            let _woken = ready.write(1);
        };
        let refuse = answer.clone();
        let begun = thread::Builder::new().name("work".into()).spawn(move || answer(&work(&order)));
        if begun.is_err() {
            refuse(&[]);
        }
    }
}

/// How much of a result one reply has.
const PART_LEN: usize = 16 * 1024;
