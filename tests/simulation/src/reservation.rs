//! The real order of a reservation's commands, on a disk after SPC-4, 5.13 with two paths from each
//! node. Any node starts at any time, which covers all that a quorum and a paused machine allow.
//!
//! The oracles: no path writes for a mount that is older than another, and a disk that was reserved
//! stays so.

use std::cell::RefCell;
use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll, Waker};

use crate::random::Random;
use lifesign_node::reservation::{Change, Disk, Fault, Key, PathId, PathState, keep, take};

/// How many nodes there are.
pub const NODES: usize = 3;
const PATHS: usize = 2;

/// One path of one node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Path {
    /// Its key at the disk.
    pub key: Option<Key>,
    /// Whether commands get no answer.
    pub is_down: bool,
    /// Whether its controller then answers with a hardware error instead.
    pub reports_errors: bool,
    /// Whether the multipath device lacks it.
    pub is_absent: bool,
    /// The disk to which it leads.
    pub identity: u8,
    /// The node's note.
    pub state: PathState,
    /// Changes that have got no answer, and may arrive until the path works again.
    late: Vec<Change>,
}

/// The disk and its paths.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct San {
    /// Those of each node.
    pub paths: [[Path; PATHS]; NODES],
    /// The node and the path that have the reservation.
    pub holder: Option<(usize, usize)>,
    /// Whether the disk rejects PREEMPT AND ABORT.
    pub cannot_preempt: bool,
    /// Whether no path can be suspended.
    pub cannot_suspend: bool,
}

impl San {
    /// Returns on how many paths each node writes.
    #[must_use]
    pub fn writers(&self) -> [usize; NODES] {
        let is_used = |it: &&Path| !it.is_absent && it.state != PathState::Suspended;
        let may_write = |it: &&Path| it.key.is_some() || self.holder.is_none();
        self.paths.each_ref().map(|own| own.iter().filter(is_used).filter(may_write).count())
    }

    fn holder_key(&self) -> Option<Key> {
        self.holder.and_then(|(node, path)| self.paths[node][path].key)
    }

    fn keys(&self) -> Vec<Key> {
        let mut keys: Vec<Key> = self.paths.iter().flatten().filter_map(|it| it.key).collect();
        keys.sort_unstable();
        keys.dedup();
        keys
    }

    fn apply(&mut self, from: (usize, usize), change: Change) -> Result<(), Fault> {
        let key = self.paths[from.0][from.1].key;
        match change {
            Change::Register(own) => self.paths[from.0][from.1].key = Some(own),
            Change::Confirm(own) if key == Some(own) => {}
            Change::Unregister(own) if key == Some(own) => {
                self.paths[from.0][from.1].key = None;
                self.holder.take_if(|holder| *holder == from);
            }
            Change::Reserve(own) if key == Some(own) && self.holder.is_none_or(|it| it == from) => {
                self.holder = Some(from);
            }
            Change::Preempt(..) if self.cannot_preempt => return Err(Fault::Rejected),
            Change::Preempt(own, other) if key == Some(own) && self.keys().contains(&other) => {
                if self.holder_key() == Some(other) {
                    self.holder = Some(from);
                }
                for path in self.paths.iter_mut().flatten() {
                    path.key.take_if(|it| *it == other);
                }
            }
            _ => return Err(Fault::Conflict),
        }
        Ok(())
    }

    fn deliver(&mut self, from: (usize, usize)) {
        for change in std::mem::take(&mut self.paths[from.0][from.1].late) {
            let _unheard = self.apply(from, change);
        }
    }
}

/// The disk for one command of the agent, with the paths that were there at its beginning.
struct View<'s> {
    san: &'s RefCell<San>,
    node: usize,
    paths: Vec<usize>,
}

impl View<'_> {
    /// Lets others run, and returns the index of a path unless it is down then.
    async fn reach(&self, path: PathId) -> Result<usize, Fault> {
        let mut has_waited = false;
        poll_fn(|_| match std::mem::replace(&mut has_waited, true) {
            true => Poll::Ready(()),
            false => Poll::Pending,
        })
        .await;
        let at = self.paths[path.0];
        let Path { is_down, reports_errors, .. } = self.san.borrow().paths[self.node][at];
        let fault = if reports_errors { Fault::Failed(2, 4) } else { Fault::Down };
        if is_down { Err(fault) } else { Ok(at) }
    }
}

impl Disk for View<'_> {
    async fn identities(&mut self) -> Vec<Result<Vec<u8>, Fault>> {
        let mut all = Vec::new();
        for path in (0..self.paths.len()).map(PathId) {
            let at = self.reach(path).await;
            all.push(at.map(|at| vec![self.san.borrow().paths[self.node][at].identity]));
        }
        all
    }

    async fn keys(&mut self, path: PathId) -> Result<Vec<Key>, Fault> {
        self.reach(path).await.map(|_| self.san.borrow().keys())
    }

    async fn holder(&mut self, path: PathId) -> Result<Option<Key>, Fault> {
        self.reach(path).await.map(|_| self.san.borrow().holder_key())
    }

    async fn change(&mut self, path: PathId, change: Change) -> Result<(), Fault> {
        let at = self.reach(path).await;
        let mut san = self.san.borrow_mut();
        san.paths[self.node][self.paths[path.0]].late.extend(at.is_err().then_some(change));
        san.apply((self.node, at?), change)
    }

    fn state(&self, path: PathId) -> PathState {
        self.san.borrow().paths[self.node][self.paths[path.0]].state
    }

    async fn set_state(&mut self, path: PathId, state: PathState) -> Result<(), Fault> {
        let _also_if_down = self.reach(path).await;
        let mut san = self.san.borrow_mut();
        if state == PathState::Suspended && san.cannot_suspend {
            return Err(Fault::NoSuspension);
        }
        san.paths[self.node][self.paths[path.0]].state = state;
        Ok(())
    }
}

/// A command of the agent that runs.
#[expect(missing_debug_implementations, reason = "it is a future")]
pub struct Agent<'s>(Pin<Box<dyn Future<Output = Result<(), Fault>> + 's>>);

impl<'s> Agent<'s> {
    /// Begins the start of a node's turn.
    pub fn start(san: &'s RefCell<San>, node: usize, turn: u64) -> Self {
        Self(Box::pin(async move { take(&mut view(san, node), key(turn)).await }))
    }

    /// Begins a monitor in that turn.
    pub fn monitor(san: &'s RefCell<San>, node: usize, turn: u64) -> Self {
        Self(Box::pin(async move { keep(&mut view(san, node), key(turn)).await }))
    }

    /// Lets it take so many steps, and returns its result if it has ended.
    pub fn run(&mut self, steps: u64) -> Option<Result<(), Fault>> {
        (0..steps).find_map(|_| {
            match self.0.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
                Poll::Ready(result) => Some(result),
                Poll::Pending => None,
            }
        })
    }
}

fn view(san: &RefCell<San>, node: usize) -> View<'_> {
    let paths = (0..PATHS).filter(|at| !san.borrow().paths[node][*at].is_absent).collect();
    View { san, node, paths }
}

/// Returns the key of a turn.
#[must_use]
pub const fn key(turn: u64) -> Key {
    Key(1 << 63 | turn)
}

#[derive(Default)]
struct Host<'s> {
    agent: Option<Agent<'s>>,
    turn: u64,
    /// The number of its mount, which stays until a stop, whatever the monitor says.
    mount: Option<u64>,
}

/// Plays starts, monitors and stops among failing paths, and returns how many mounts there were.
///
/// # Panics
/// An oracle has found a fault.
#[must_use]
pub fn play(seed: u64) -> u64 {
    let (mut random, san) = (Random::new(seed), RefCell::new(San::default()));
    let mut hosts: [Host<'_>; NODES] = Default::default();
    let (mut node, mut mounts, mut was_reserved) = (0, 0, false);
    for step in 1..2000 {
        node = if random.chance(8) { random.pick(&[0, 1, 2]) } else { node };
        let (host, at) = (&mut hosts[node], random.pick(&[0, 1]));
        match random.below(100) {
            0 => host.agent = None,
            1 | 2 => {
                *host = Host::default();
                san.borrow_mut().paths[node]
                    .iter_mut()
                    .for_each(|it| it.state = PathState::Unknown);
            }
            kind @ 3..6 => {
                let path = &mut san.borrow_mut().paths[node][at];
                (path.is_down, path.reports_errors) = (true, kind == 5);
            }
            6 | 7 => san.borrow_mut().deliver((node, at)),
            8 => san.borrow_mut().paths[node][at].late.clear(),
            9..20 => {
                san.borrow_mut().deliver((node, at));
                let path = &mut san.borrow_mut().paths[node][at];
                (path.is_down, path.is_absent) = (false, false);
            }
            20..50 if host.agent.is_none() && host.mount.is_none() => {
                let path = &mut san.borrow_mut().paths[node][at];
                *path = Path { key: path.key, is_absent: true, ..Path::default() };
            }
            _ if host.agent.is_some() => {
                let result = host.agent.as_mut().and_then(|it| it.run(1));
                host.agent.take_if(|_| result.is_some());
                if result == Some(Ok(()))
                    && host.mount.is_none()
                    && san.borrow().writers()[node] > 0
                {
                    mounts += 1;
                    host.mount = Some(mounts);
                }
            }
            _ if host.mount.is_some() => host.agent = Some(Agent::monitor(&san, node, host.turn)),
            _ => (host.agent, host.turn) = (Some(Agent::start(&san, node, step)), step),
        }
        let san = san.borrow();
        for (host, paths) in hosts.iter().zip(san.writers()) {
            let is_old = host.mount.is_some_and(|it| it < mounts);
            assert!(
                !is_old || paths == 0,
                "seed {seed}, step {step}: an old mount writes: {san:x?}"
            );
        }
        assert!(san.holder.is_some() || !was_reserved, "seed {seed}, step {step}: released");
        was_reserved = san.holder.is_some();
    }
    mounts
}
