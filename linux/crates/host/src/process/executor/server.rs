//! The executor's loop: it takes requests, watches child processes and sends replies. It waits for
//! nothing else, and refuses no command: its client [limits](super::backlog) how many run.

use std::collections::{BTreeSet, VecDeque};
use std::io::{PipeReader, Read};
use std::os::fd::{AsFd, AsRawFd, OwnedFd, RawFd};
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;

use lifesign_core::time::{Duration, Instant};
use lifesign_net::connections::{destroy, list};
use lifesign_os::persist::persist;
use lifesign_os::socket_pair::receive_packet;
use lifesign_os::{clock, open_files};
use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::eventfd::{EfdFlags, EventFd};
use nix::sys::socket::{MsgFlags, send};
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::Pid;

use super::MESSAGE_LEN_MAX;
use super::attempt::{Attempt, Ended, Readers};
use super::backlog::Urgency;
use super::message::{Reply, Request, Run, Ties};
use super::table::{Attempt as _, Owner, Table};
use super::work::{self, Work, Worker};

/// Serves `clients` until all of them have closed their end, ends all but the stops of services,
/// and returns.
///
/// A client that goes away leaves its commands running, each within its own limit, as long as
/// another client is there.
///
/// # Errors
///
/// No descriptor or thread for the writer of files.
pub fn serve(clients: Vec<OwnedFd>) -> std::io::Result<()> {
    serve_with(clients, work::none)
}

/// Serves `clients` as [`serve`] does, and does `work` for them.
///
/// # Errors
///
/// As [`serve`].
pub fn serve_with(clients: Vec<OwnedFd>, work: Work) -> std::io::Result<()> {
    let flags = EfdFlags::EFD_CLOEXEC | EfdFlags::EFD_NONBLOCK;
    let ready = Arc::new(EventFd::from_value_and_flags(0, flags)?);
    let (results, replies) = channel();
    let worker = Worker { work, results, ready: Arc::clone(&ready) };
    let (files, writer) = Queue::start("files", &worker)?;
    let mut server = Server {
        clients: clients.into_iter().map(Client::new).collect(),
        commands: Table::default(),
        unreaped: Vec::new(),
        lingering: VecDeque::new(),
        most_lingering: open_files::obtainable() / 4,
        readers: Readers::new(Arc::clone(&ready)),
        files,
        connections: Queue::start("connections", &worker)?.0,
        worker,
        replies,
        ready,
    };
    while server.has_work() {
        let readable = server.wait();
        // Before the threads' results are looked at, so that no later one is missed.
        let _count = server.ready.read();
        let now = clock::now();
        server.read_requests(now);
        server.step_commands(&readable);
        server.clear_remains(&readable);
        server.collect_results();
        server.send_replies();
        if server.clients.iter().all(|client| client.socket.is_none()) {
            server.commands.cancel_all(now);
        }
    }
    drop(server);
    // A file that was asked for is written, whoever still waits for the answer.
    let _ended = writer.join();
    Ok(())
}

struct Server {
    clients: Vec<Client>,
    commands: Table<Attempt>,
    unreaped: Vec<Pid>,
    /// Output of commands that have ended, still open because a service that they started holds
    /// it: kept and emptied, so that a service that writes to it is not killed for it.
    lingering: VecDeque<PipeReader>,
    most_lingering: usize,
    readers: Readers,
    files: Queue,
    connections: Queue,
    worker: Worker,
    /// What threads have done, each for a client.
    replies: Receiver<(usize, Reply)>,
    /// Readable when a thread has done something.
    ready: Arc<EventFd>,
}

struct Client {
    socket: Option<OwnedFd>,
    replies: VecDeque<Reply>,
}

impl Client {
    fn new(socket: OwnedFd) -> Self {
        Self { socket: Some(socket), replies: VecDeque::new() }
    }

    /// Returns whether there is room for the answer to another request.
    fn is_heard(&self) -> bool {
        self.replies.len() < REPLIES_MAX
    }

    fn close(&mut self) {
        self.socket = None;
        self.replies.clear();
    }
}

impl Server {
    fn has_work(&self) -> bool {
        !self.commands.is_empty() || self.clients.iter().any(|client| client.socket.is_some())
    }

    /// Waits until there is something to do, and returns the descriptors that are ready.
    fn wait(&self) -> BTreeSet<RawFd> {
        let mut descriptors = vec![PollFd::new(self.ready.as_fd(), PollFlags::POLLIN)];
        for client in &self.clients {
            let Some(socket) = &client.socket else { continue };
            let mut interest = PollFlags::empty();
            interest.set(PollFlags::POLLIN, client.is_heard());
            interest.set(PollFlags::POLLOUT, !client.replies.is_empty());
            descriptors.push(PollFd::new(socket.as_fd(), interest));
        }
        let outputs = self.commands.attempts().flat_map(Attempt::descriptors);
        let lingering = self.lingering.iter().map(AsFd::as_fd);
        descriptors.extend(outputs.chain(lingering).map(|fd| PollFd::new(fd, PollFlags::POLLIN)));
        // The one failure that can occur, being out of memory, is one to be slow in.
        if let Err(Errno::ENOMEM | Errno::EINVAL) = poll(&mut descriptors, self.timeout()) {
            thread::sleep(std::time::Duration::from_millis(10));
        }
        let ready = descriptors.iter().filter(|descriptor| descriptor.any() != Some(false));
        ready.map(|descriptor| descriptor.as_fd().as_raw_fd()).collect()
    }

    fn timeout(&self) -> PollTimeout {
        let deadline = self.commands.attempts().map(Attempt::poll_timeout).min();
        let unreaped = (!self.unreaped.is_empty()).then_some(UNREAPED_PERIOD);
        let left = deadline.map(|deadline| deadline.since(clock::now()));
        left.into_iter().chain(unreaped).min().map_or(PollTimeout::NONE, clock::ending_within)
    }

    fn read_requests(&mut self, now: Instant) {
        for index in 0..self.clients.len() {
            while self.clients[index].is_heard() {
                let Some(socket) = &self.clients[index].socket else { break };
                match receive_packet(socket) {
                    Err(Errno::EAGAIN) => break,
                    Err(Errno::EINTR) => {}
                    Err(_) => self.clients[index].close(),
                    // What cannot be read is the end, or was not written by our other end; there
                    // is no id to answer to.
                    Ok(packet) => match postcard::take_from_bytes(&packet) {
                        Ok((request, ties)) => {
                            let ties = postcard::from_bytes(ties).unwrap_or_default();
                            self.handle(index, request, ties, now);
                        }
                        Err(_) => self.clients[index].close(),
                    },
                }
            }
        }
    }

    fn handle(&mut self, client: usize, request: Request, ties: Ties, now: Instant) {
        match request {
            Request::Run { id, command } => {
                let run = Run { command, ties };
                self.commands.run(Owner { client, id }, run, |run| Attempt::new(run, now));
            }
            Request::Persist { id, path, contents } => self.files.push(client, move |_| {
                let failure = persist(Path::new(&path), &contents).err().map(|mut text| {
                    text.truncate(text.floor_char_boundary(FAILURE_LEN_MAX));
                    text
                });
                Reply::Persisted { id, failure }
            }),
            Request::List { id, services } => self.connections.push(client, move |lister| {
                Reply::Listed { id, list: lister.list(&services).map_err(|why| why.to_string()) }
            }),
            Request::Destroy { id, services } => self.connections.push(client, move |_| {
                let result = destroy::destroy(&services).map_err(|error| error.to_string());
                Reply::Destroyed { id, result }
            }),
            Request::Cancel { id } => self.commands.cancel(Owner { client, id }, now),
            Request::CancelAll => self.commands.cancel_all(now),
            Request::Work { id, order } => self.worker.begin(client, id, order),
        }
    }

    /// Begins only the health check and the monitor that have waited longest. On a busy machine
    /// hundreds can pile up here, and no stop would be read or answered until all were forked.
    fn step_commands(&mut self, readable: &BTreeSet<RawFd>) {
        let now = clock::now();
        let mut earliest = Urgency::ALL.map(|urgency| {
            let alike =
                self.commands.attempts().filter(|attempt| attempt.run().ties.urgency == urgency);
            alike.filter_map(|attempt| attempt.waiting_since(now)).min()
        });
        self.commands.step(|Owner { client, id }, attempt| {
            let earliest = &mut earliest[attempt.run().ties.urgency as usize];
            if let Some(since) = attempt.waiting_since(now)
                && earliest.take_if(|earliest| *earliest == since).is_none()
            {
                return false;
            }
            let has_news = attempt.descriptors().any(|fd| readable.contains(&fd.as_raw_fd()));
            let is_due = has_news || attempt.is_due(now);
            let ended = is_due.then(|| attempt.step(&mut self.readers, now)).flatten();
            let Some(Ended { outcome, output, took, remains }) = ended else { return false };
            if self.clients[client].socket.is_some() {
                let reply = Reply::Done { id, outcome, output, took_us: took.as_micros() };
                self.clients[client].replies.push_back(reply);
            }
            self.unreaped.extend(remains.unreaped);
            self.lingering.extend(remains.output);
            true
        });
    }

    fn clear_remains(&mut self, readable: &BTreeSet<RawFd>) {
        let is_alive =
            |child: &Pid| waitpid(*child, Some(WaitPidFlag::WNOHANG)) == Ok(WaitStatus::StillAlive);
        self.unreaped.retain(is_alive);
        self.lingering.retain_mut(|output| {
            if !readable.contains(&output.as_raw_fd()) {
                return true;
            }
            match output.read(&mut [0; 4096]) {
                Ok(len) => len > 0,
                Err(error) => matches!(
                    error.kind(),
                    std::io::ErrorKind::WouldBlock | std::io::ErrorKind::Interrupted
                ),
            }
        });
        let surplus = self.lingering.len().saturating_sub(self.most_lingering);
        self.lingering.drain(..surplus);
    }

    fn collect_results(&mut self) {
        for (client, reply) in self.replies.try_iter() {
            if self.clients[client].socket.is_some() {
                self.clients[client].replies.push_back(reply);
            }
        }
    }

    fn send_replies(&mut self) {
        let mut buffer = vec![0; MESSAGE_LEN_MAX];
        for client in &mut self.clients {
            while let (Some(socket), Some(reply)) = (&client.socket, client.replies.front()) {
                // Every reply fits: its one long part is bounded far below the buffer.
                let Ok(bytes) = postcard::to_slice(reply, &mut buffer) else {
                    client.replies.pop_front();
                    continue;
                };
                let flags = MsgFlags::MSG_DONTWAIT | MsgFlags::MSG_NOSIGNAL;
                match send(socket.as_raw_fd(), bytes, flags) {
                    Ok(_) => drop(client.replies.pop_front()),
                    Err(Errno::EAGAIN | Errno::ENOBUFS) => break,
                    Err(Errno::EINTR) => {}
                    Err(_) => client.close(),
                }
            }
        }
    }
}

/// A thread that does one job after another.
struct Queue(Sender<Job>);

struct Job {
    client: usize,
    work: Box<dyn FnOnce(&mut list::Lister) -> Reply + Send>,
}

impl Queue {
    /// Starts the thread, which answers in the same way as `worker`.
    fn start(name: &str, worker: &Worker) -> std::io::Result<(Self, thread::JoinHandle<()>)> {
        let (results, ready) = (worker.results.clone(), Arc::clone(&worker.ready));
        let (jobs, inbox) = channel();
        let thread = thread::Builder::new().name(name.into()).spawn(move || {
            let mut lister = list::Lister::default();
            for Job { client, work } in inbox {
                let _delivered = results.send((client, work(&mut lister)));
                let _woken = ready.write(1);
            }
        })?;
        Ok((Self(jobs), thread))
    }

    fn push(&self, client: usize, work: impl FnOnce(&mut list::Lister) -> Reply + Send + 'static) {
        // The thread ends only when this end is dropped.
        let _sent = self.0.send(Job { client, work: Box::new(work) });
    }
}

/// The most replies that wait for a client to read them before it is no longer listened to.
const REPLIES_MAX: usize = 64;
/// How often to look after processes that did not end when killed.
const UNREAPED_PERIOD: Duration = Duration::from_millis(1000);
/// The longest text of a failure.
const FAILURE_LEN_MAX: usize = 1024;
