//! Follows a daemon, for programs that show its present state all the time.
//!
//! One thread watches events and another asks for reports, so that whoever shows them only waits
//! for a descriptor. The daemon is asked after each event, and every second while somebody looks;
//! otherwise it is left alone.

use std::io::{self, Read, Write};
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::thread;
use std::time::Duration as Wait;

use lifesign_core::time::{Duration, Instant};
use lifesign_host::state::history::History;
use lifesign_os::clock;

use super::client::{Conversation, ask};
use super::protocol::Command;
use super::protocol::{Picture, Request, Response};

/// How long the daemon has to answer.
const LIMIT: Duration = Duration::from_millis(5000);
/// How often the daemon is asked while somebody looks.
const REFRESH_INTERVAL: Duration = Duration::from_millis(1000);
/// How long somebody counts as looking after the last [`Follower::look`].
const ATTENTION: Duration = Duration::from_millis(2500);
/// The pause between two questions, so that many events at once are one question.
const PAUSE: Wait = Wait::from_millis(50);
/// The pause before the next attempt to reach a daemon.
const RETRY_INTERVAL: Wait = Wait::from_millis(200);

/// What is known of a daemon at one moment.
#[derive(Clone, Debug, PartialEq)]
pub enum Sight {
    /// It has answered.
    Picture(Picture),
    /// It does not answer, and why: a sentence.
    Gone(String),
}

/// Why the daemon is to be asked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Wake {
    /// Something has happened.
    Event,
    /// Somebody looks.
    Look,
}

/// A daemon that is followed. The descriptor is readable when there is something new.
#[derive(Debug)]
pub struct Follower {
    wake: SyncSender<Wake>,
    sights: Receiver<Sight>,
    bell: UnixStream,
}

impl Follower {
    /// Follows the daemon at `control`, and every later one there, until the program ends.
    ///
    /// # Errors
    /// The system refuses a thread or a descriptor.
    pub fn start(control: &Path) -> io::Result<Self> {
        let (bell, rope) = UnixStream::pair()?;
        bell.set_nonblocking(true)?;
        rope.set_nonblocking(true)?;
        let (wake, woken) = sync_channel(8);
        let (tell, sights) = sync_channel(1);
        let (path, events) = (control.to_owned(), wake.clone());
        thread::Builder::new().name("watch".into()).spawn(move || watch(&path, &events))?;
        let path = control.to_owned();
        let asker = Asker { path, woken, tell, rope, asked: clock::now(), looked: None };
        thread::Builder::new().name("ask".into()).spawn(move || asker.run())?;
        Ok(Self { wake, sights, bell })
    }

    /// Says that somebody looks: the daemon is asked soon, and every second for a while.
    pub fn look(&self) {
        // If the queue is full, a question is due anyway.
        let _ = self.wake.try_send(Wake::Look);
    }

    /// Returns the latest state, if there is a new one.
    pub fn news(&self) -> Option<Sight> {
        let mut rings = [0; 64];
        while (&self.bell).read(&mut rings).is_ok_and(|len| len == rings.len()) {}
        self.sights.try_iter().last()
    }
}

impl AsFd for Follower {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.bell.as_fd()
    }
}

/// Wakes the other thread after every event, and when a daemon comes or goes.
fn watch(control: &Path, wake: &SyncSender<Wake>) {
    loop {
        if let Ok(mut daemon) = Conversation::begin(control, &Request::watch(None, None), LIMIT) {
            while let Ok(received) = daemon.receive(None) {
                let _ = wake.try_send(Wake::Event);
                if matches!(received.response, Response::Refused { .. } | Response::End { .. }) {
                    break;
                }
            }
            let _ = wake.try_send(Wake::Event);
        }
        thread::sleep(RETRY_INTERVAL);
    }
}

/// The thread that asks.
struct Asker {
    path: PathBuf,
    woken: Receiver<Wake>,
    tell: SyncSender<Sight>,
    rope: UnixStream,
    asked: Instant,
    looked: Option<Instant>,
}

impl Asker {
    fn run(mut self) {
        let mut history = History::default();
        loop {
            self.asked = clock::now();
            let since = Some(history.revision);
            let request = Request { since, ..Request::new(Command::Status, None) };
            let sight = match ask(&self.path, &request, LIMIT) {
                Ok(Response::Report { mut report }) => {
                    // It comes only when it has changed.
                    history = report.overview.history.get_or_insert(history).clone();
                    Sight::Picture(Picture::Report(report))
                }
                Ok(Response::Witness { report }) => Sight::Picture(Picture::Witness(report)),
                Ok(Response::Refused { reason }) => Sight::Gone(reason),
                Ok(_) => Sight::Gone("the daemon is another version of lifesign".to_owned()),
                Err(error) => Sight::Gone(error.to_string()),
            };
            // Waits while the last one has not been fetched: nobody needs more of them.
            if self.tell.send(sight).is_err() {
                return;
            }
            let _ = (&self.rope).write(&[0]);
            thread::sleep(PAUSE);
            if self.wait().is_none() {
                return;
            }
        }
    }

    /// Waits until the daemon is to be asked again, or returns nothing if nobody follows any more.
    fn wait(&mut self) -> Option<()> {
        loop {
            let now = clock::now();
            let is_looked_at = self.looked.is_some_and(|at| !now.has_reached(at + ATTENTION));
            let due = self.asked + REFRESH_INTERVAL;
            let wake = if is_looked_at {
                let left = Wait::from_micros(due.since(now).as_micros());
                match self.woken.recv_timeout(left) {
                    Err(RecvTimeoutError::Timeout) => return Some(()),
                    received => received.ok()?,
                }
            } else {
                self.woken.recv().ok()?
            };
            if wake == Wake::Event {
                return Some(());
            }
            let now = clock::now();
            self.looked = Some(now);
            if now.has_reached(due) {
                return Some(());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use lifesign_test_runner::files::Folder;
    use nix::poll::{PollFd, PollFlags, PollTimeout, poll};

    use super::*;
    use crate::notice::Notice;
    use crate::protocol::Command;
    use crate::report::sample::good;
    use crate::server::Control;

    /// Announces `notices` at once after the first question, and serves reports until `least`
    /// questions have come and then none for twice the refresh interval. Returns how many came.
    fn serve(control: &mut Control, notices: usize, least: usize) -> usize {
        let begun = clock::now();
        let (mut questions, mut left, mut asked) = (0, notices, begun);
        while questions < least || !clock::now().has_reached(asked + REFRESH_INTERVAL.times(2)) {
            assert!(clock::now().since(begun).as_millis() < 30_000, "{questions} questions");
            let now = clock::now();
            control.handle_ready(now);
            while let Some((id, request)) = control.poll_request() {
                if request.command == Command::Watch {
                    control.watch(id, &request, now);
                    continue;
                }
                questions += 1;
                asked = now;
                let report =
                    Box::new(crate::report::Status { node: questions.to_string(), ..good() });
                control.answer(id, &Response::Report { report }, now);
            }
            while questions > 0 && left > 0 {
                left -= 1;
                control.announce(Notice::default());
            }
            let picture = control.needs_picture().then(|| Picture::Report(Box::new(good())));
            control.tell_watchers(picture, now);
            thread::sleep(Wait::from_millis(1));
        }
        questions
    }

    fn next(follower: &Follower) -> Sight {
        loop {
            let mut wanted = [PollFd::new(follower.as_fd(), PollFlags::POLLIN)];
            assert_eq!(poll(&mut wanted, PollTimeout::from(20_000u16)).unwrap(), 1, "no news");
            if let Some(sight) = follower.news() {
                return sight;
            }
        }
    }

    #[test]
    fn many_events_are_few_questions_and_nobody_asks_for_nobody() {
        let folder = Folder::new("follow");
        let path = folder.path.join("control");
        let mut control = Control::bind(&path).unwrap();
        let follower = Follower::start(&path).unwrap();
        let reader = thread::spawn(move || {
            while !matches!(next(&follower), Sight::Gone(_)) {}
            follower
        });
        let questions = serve(&mut control, 200, 2);
        assert!(questions <= 20, "{questions} questions");
        assert_eq!(serve(&mut control, 0, 0), 0, "nobody looks");
        drop(control);
        let follower = reader.join().unwrap();
        let mut control = Control::bind(&path).unwrap();
        let reader = thread::spawn(move || matches!(next(&follower), Sight::Picture(_)));
        serve(&mut control, 0, 1);
        assert!(reader.join().unwrap(), "the next daemon");
    }
}
