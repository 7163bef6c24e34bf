//! One thread that serves every browser, and never waits for one of them or for the daemon.
//!
//! There are [`MOST_CONNECTIONS`] places. Whoever comes when all are taken gets that of the oldest
//! client that has nothing to wait for. [`MOST_FOLLOWERS`] of them can follow, so that there is
//! always a place for a request.

use std::collections::BTreeMap;
use std::io;
use std::net::TcpListener;
use std::os::fd::AsFd;

use lifesign_control::follow::Follower;
use lifesign_core::time::{Duration, Instant};
use lifesign_os::clock;
use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};

use super::actions::Actions;
use super::connection::{Connection, Stage};
use super::page;
use super::request::{Method, Request};
use super::response::{Kind, Response, Status};
use super::site::{Answer, Site};

/// How many browsers are served at once.
const MOST_CONNECTIONS: usize = 256;
/// How many of them can follow.
const MOST_FOLLOWERS: usize = 128;
/// How many connections are accepted before those that are there get their turn.
const BATCH: usize = 64;
/// How long no connection is accepted after the system has refused one.
const MUTE: Duration = Duration::from_millis(1000);
/// The longest time without a look at the clock.
const TICK: Duration = Duration::from_millis(1000);

/// An action that waits for the daemon.
#[derive(Debug)]
struct Acting {
    /// What is done, in a few words.
    words: String,
    accepts_html: bool,
}

/// The page with everybody who looks at it.
#[derive(Debug)]
pub(super) struct Server {
    listeners: Vec<TcpListener>,
    follower: Follower,
    actions: Actions,
    site: Site,
    connections: BTreeMap<u64, Connection>,
    /// Requests that wait for the present state, by their connections.
    waiting: BTreeMap<u64, Request>,
    /// Actions that wait for the daemon, by their connections.
    acting: BTreeMap<u64, Acting>,
    next: u64,
    muted_until: Option<Instant>,
}

impl Server {
    pub(super) const fn new(
        listeners: Vec<TcpListener>,
        follower: Follower,
        actions: Actions,
        site: Site,
    ) -> Self {
        Self {
            listeners,
            follower,
            actions,
            site,
            connections: BTreeMap::new(),
            waiting: BTreeMap::new(),
            acting: BTreeMap::new(),
            next: 0,
            muted_until: None,
        }
    }

    /// Serves until the program is ended.
    ///
    /// # Errors
    /// The system refuses to wait.
    pub(super) fn run(mut self) -> Result<(), Errno> {
        loop {
            let ready = self.wait()?;
            let now = clock::now();
            if let Some(sight) = self.follower.news() {
                self.site.see(sight, now);
                self.tell(now);
            }
            while let Some((key, response)) = self.actions.result() {
                self.finish(key, response, now);
            }
            for (key, flags) in ready {
                self.handle_ready(key, flags, now);
            }
            self.muted_until = self.muted_until.filter(|until| !now.has_reached(*until));
            self.accept(now);
            self.expire(now);
            if self.connections.values().any(|it| it.stage() == Stage::Following) {
                self.follower.look();
            }
        }
    }

    /// Waits until something is to be done, and returns which connections are ready for what.
    fn wait(&self) -> Result<Vec<(u64, PollFlags)>, Errno> {
        let now = clock::now();
        let deadlines = self.connections.values().filter_map(Connection::deadline);
        let until = deadlines.min().map_or(now + TICK, |until| until.min(now + TICK));
        // A moment longer, so that the deadline is over.
        let left = i32::try_from(until.since(now).as_millis() + 1).unwrap_or(1);
        let listening =
            if self.muted_until.is_none() { PollFlags::POLLIN } else { PollFlags::empty() };
        let mut wanted = vec![
            PollFd::new(self.follower.as_fd(), PollFlags::POLLIN),
            PollFd::new(self.actions.as_fd(), PollFlags::POLLIN),
        ];
        wanted.extend(self.listeners.iter().map(|it| PollFd::new(it.as_fd(), listening)));
        let others = wanted.len();
        wanted.extend(self.connections.values().map(|it| PollFd::new(it.as_fd(), it.interest())));
        match poll(&mut wanted, PollTimeout::try_from(left).unwrap_or(PollTimeout::ZERO)) {
            Ok(_) | Err(Errno::EINTR) => {}
            Err(errno) => return Err(errno),
        }
        let flags = wanted[others..].iter().map(|it| it.revents().unwrap_or(PollFlags::empty()));
        let keyed = self.connections.keys().copied().zip(flags);
        Ok(keyed.filter(|(_, flags)| !flags.is_empty()).collect())
    }

    fn handle_ready(&mut self, key: u64, flags: PollFlags, now: Instant) {
        let Some(connection) = self.connections.get_mut(&key) else { return };
        if flags.contains(PollFlags::POLLOUT) {
            connection.write(now);
        }
        let has_failed = flags.intersects(PollFlags::POLLERR | PollFlags::POLLHUP);
        if flags.contains(PollFlags::POLLIN) {
            match connection.read(now) {
                Some(Ok(request)) => self.handle_request(key, request, now),
                Some(Err(status)) => {
                    self.answer(key, &Response::said(status, status.line()), true, now);
                }
                None => {}
            }
        } else if has_failed {
            self.remove(key);
        }
        if self.connections.get(&key).is_some_and(Connection::is_gone) {
            self.remove(key);
        }
    }

    fn handle_request(&mut self, key: u64, request: Request, now: Instant) {
        match self.site.answer(&request, now) {
            Answer::Now(response) => {
                let response = page::for_reader(response, request.accepts_html);
                self.answer(key, &response, request.method != Method::Head, now);
            }
            Answer::Order(order, words) => {
                let Request { accepts_html, .. } = request;
                self.acting.insert(key, Acting { words, accepts_html });
                if !self.actions.order(key, order) {
                    let why = "too many actions at once; try again";
                    self.finish(key, Response::said(Status::Unavailable, why), now);
                }
            }
            Answer::Events => self.follow(key, now),
            Answer::Later => {
                self.follower.look();
                self.waiting.insert(key, request);
            }
        }
    }

    /// Answers who has asked for an action, and logs it.
    fn finish(&mut self, key: u64, response: Response, now: Instant) {
        let Some(Acting { words, accepts_html }) = self.acting.remove(&key) else { return };
        let words = words.replace(char::is_control, " ");
        log(&format!("{words}: {}", response.body.trim_end()));
        self.answer(key, &page::for_reader(response, accepts_html), true, now);
    }

    fn answer(&mut self, key: u64, response: &Response, has_body: bool, now: Instant) {
        let bytes = response.bytes(self.site.policy(), has_body);
        if let Some(connection) = self.connections.get_mut(&key) {
            connection.answer(bytes, now);
        }
    }

    /// Sends the present state to a client, and every later one.
    fn follow(&mut self, key: u64, now: Instant) {
        let followers = self.connections.iter().filter(|(_, it)| it.stage() == Stage::Following);
        let mut followers: Vec<u64> = followers.map(|(key, _)| *key).collect();
        if followers.len() >= MOST_FOLLOWERS {
            self.remove(followers.remove(0));
        }
        let head = Response::new(Status::Ok, Kind::Events, String::new());
        let head = head.bytes(self.site.policy(), false);
        let event = self.site.event();
        if let Some(connection) = self.connections.get_mut(&key) {
            connection.follow(head, now);
            connection.push(&event, now);
        }
    }

    /// Tells everybody who follows or waits the present state.
    fn tell(&mut self, now: Instant) {
        for (key, request) in core::mem::take(&mut self.waiting) {
            self.handle_request(key, request, now);
        }
        if self.connections.values().any(|it| it.stage() == Stage::Following) {
            let event = self.site.event();
            self.connections.values_mut().for_each(|it| it.push(&event, now));
        }
    }

    fn accept(&mut self, now: Instant) {
        if self.muted_until.is_some() {
            return;
        }
        for at in 0..self.listeners.len() {
            for _ in 0..BATCH {
                let stream = match self.listeners[at].accept() {
                    Ok((stream, _)) => stream,
                    Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                    Err(error) if error.kind() == io::ErrorKind::ConnectionAborted => continue,
                    Err(error) if error.kind() == io::ErrorKind::WouldBlock => break,
                    Err(_) => {
                        // The client stays in the queue, and would wake this thread at once.
                        self.muted_until = Some(now + MUTE);
                        return;
                    }
                };
                if stream.set_nonblocking(true).is_err() || stream.set_nodelay(true).is_err() {
                    continue;
                }
                self.make_room();
                self.next += 1;
                self.connections.insert(self.next, Connection::new(stream, now));
                // Most clients have asked already.
                self.handle_ready(self.next, PollFlags::POLLIN, now);
            }
        }
    }

    fn make_room(&mut self) {
        if self.connections.len() < MOST_CONNECTIONS {
            return;
        }
        let oldest = self.connections.iter().min_by_key(|(key, it)| (it.stage(), **key));
        if let Some((key, _)) = oldest {
            self.remove(*key);
        }
    }

    /// Ends what takes too long.
    fn expire(&mut self, now: Instant) {
        let is_over = |it: &Connection| it.deadline().is_some_and(|until| now.has_reached(until));
        let over: Vec<(u64, Stage)> = self
            .connections
            .iter()
            .filter(|(_, it)| is_over(it))
            .map(|(key, it)| (*key, it.stage()))
            .collect();
        for (key, stage) in over {
            let status = match stage {
                Stage::Reading => Status::TooLate,
                Stage::Waiting => Status::Unavailable,
                Stage::Draining | Stage::Following | Stage::Writing => {
                    self.remove(key);
                    continue;
                }
            };
            self.waiting.remove(&key);
            self.answer(key, &Response::said(status, status.line()), true, now);
        }
    }

    /// Forgets a connection. What was asked of the daemon is done and logged all the same.
    fn remove(&mut self, key: u64) {
        self.connections.remove(&key);
        self.waiting.remove(&key);
    }
}

/// Writes a line for the service manager's log.
#[expect(clippy::print_stderr, reason = "the service manager keeps what is written there")]
fn log(line: &str) {
    eprintln!("{line}");
}
