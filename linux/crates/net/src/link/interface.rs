//! What UDP and raw Ethernet links have in common: one socket on one adapter.
//!
//! The socket is a [`Carrier`]: it can be opened, and it sends or receives one frame. The rest is
//! here: failures are counted, a socket whose adapter has gone is closed and opened again after a
//! pause, and nothing blocks.

use core::fmt;
use std::net::IpAddr;
use std::num::NonZeroU32;
use std::os::fd::BorrowedFd;

use lifesign_core::time::Instant;
use nix::errno::Errno;
use nix::net::if_::if_indextoname;
use nix::sys::socket::sockopt::{RcvBufForce, RxqOvfl};
use nix::sys::socket::{ControlMessageOwned, RecvMsg, setsockopt};
use socket2::{Domain, Socket, Type};

use super::backoff::BackOff;
use super::failure::{Failure, OpenError};
use super::{Audience, BATCH, Source, State, Statistics, Verdict};

/// Takes what became of a frame for each destination.
pub(super) type Outcomes<'t> = dyn FnMut(Option<IpAddr>, Result<usize, Errno>) + 't;

/// A socket on one adapter.
pub(super) trait Carrier: Sized + fmt::Debug {
    /// What to open.
    type Spec: fmt::Debug;

    /// Returns the name of the interface in `spec`.
    fn name(spec: &Self::Spec) -> &str;

    /// Opens the socket.
    ///
    /// # Errors
    /// See [`OpenError`].
    fn open(spec: &Self::Spec) -> Result<Self, OpenError>;

    /// Does what has to be done again and again for frames to arrive.
    ///
    /// # Errors
    /// What the kernel refused; it is tried again in time.
    fn refresh(&mut self, _spec: &Self::Spec, _now: Instant) -> Result<(), Errno> {
        Ok(())
    }

    /// Hands a frame to the kernel, once for each destination, and tells what became of each: how
    /// many bytes went, or why none did. A destination has an address if it has one in IP.
    fn send(&self, audience: Audience, frame: &[u8], tell: &mut Outcomes<'_>);

    /// Takes the next datagram into `buffer`.
    ///
    /// # Errors
    /// `EAGAIN` where none waits; else what the kernel says.
    fn receive(&mut self, buffer: &mut [u8]) -> Result<Datagram, Errno>;

    /// Returns the index of the interface that it is bound to.
    fn index(&self) -> u32;

    /// Returns what is behind a failure to send to anybody, as far as the socket can tell.
    fn judge(&self, spec: &Self::Spec, failure: Failure) -> Failure;

    /// Returns the descriptor.
    fn descriptor(&self) -> BorrowedFd<'_>;
}

/// What has become of the adapter that a socket is bound to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Adapter {
    /// It is there.
    Same,
    /// It is there under another name, and no other has its name: the link works on.
    Renamed,
    /// Another adapter has its name.
    Replaced,
    /// It is gone.
    Missing,
}

impl Adapter {
    fn of<C: Carrier>(open: &C, spec: &C::Spec) -> Self {
        // The wrapper takes an index that nobody has for one without a name.
        let is_there = || if_indextoname(open.index()).is_ok_and(|name| !name.is_empty());
        match index_of(C::name(spec)) {
            Ok(index) if index == open.index() => Self::Same,
            Ok(_) => Self::Replaced,
            Err(OpenError::UnknownAdapter { .. }) if is_there() => Self::Renamed,
            Err(OpenError::UnknownAdapter { .. }) => Self::Missing,
            // The kernel did not say; what fails next will.
            Err(_) => Self::Same,
        }
    }
}

/// What came in.
#[derive(Debug)]
pub(super) struct Datagram {
    /// Where the frame stands in the buffer; empty if there is none.
    pub(super) frame: core::ops::Range<usize>,
    /// From where, if the kernel says.
    pub(super) source: Option<Source>,
    /// Whether it is for us at all.
    pub(super) is_accepted: bool,
    /// Whether it was longer than the buffer.
    pub(super) is_truncated: bool,
    /// Datagrams dropped by the kernel since the one before this.
    pub(super) drops: Option<u32>,
}

/// An open link on one adapter, or one that waits to be opened again.
#[derive(Debug)]
pub(super) struct AdapterLink<C: Carrier> {
    spec: C::Spec,
    open: Option<C>,
    state: State,
    backoff: BackOff,
    statistics: Statistics,
}

impl<C: Carrier> AdapterLink<C> {
    /// Opens the link; see [`Link::open`](super::Link::open).
    ///
    /// # Errors
    /// See [`OpenError`].
    pub(super) fn open(spec: C::Spec) -> Result<Self, OpenError> {
        let open = Some(C::open(&spec)?);
        let (backoff, statistics) = (BackOff::default(), Statistics::default());
        Ok(Self { spec, open, state: State::Up, backoff, statistics })
    }

    /// Returns the link that is opened once its adapter is there.
    pub(super) fn waiting(spec: C::Spec, now: Instant) -> Self {
        let (backoff, statistics) = (BackOff::default(), Statistics::default());
        let mut link = Self { spec, open: None, state: State::Up, backoff, statistics };
        link.close(Failure::AdapterMissing, now);
        link
    }

    /// Returns the link that is opened as soon as there is a time for it.
    pub(super) fn closed(spec: C::Spec, now: Instant) -> Self {
        let mut link = Self::waiting(spec, now);
        link.backoff.hurry(now);
        link
    }

    /// Sends a frame; see [`Link::send`](super::Link::send).
    pub(super) fn send(&mut self, audience: Audience, frame: &[u8], now: Instant) {
        let Some(open) = &mut self.open else { return };
        let statistics = &mut self.statistics;
        if let Err(errno) = open.refresh(&self.spec, now) {
            statistics.send_failures.count(errno, None);
        }
        let (mut is_sent, mut failed) = (false, None);
        open.send(audience, frame, &mut |destination, outcome| match outcome {
            Ok(len) => {
                is_sent = true;
                statistics.sent += 1;
                statistics.bytes_sent += len as u64;
            }
            Err(errno) => failed = Some(statistics.send_failures.count(errno, destination)),
        });
        if is_sent {
            self.state = State::Up;
            self.backoff.settled();
        } else if let Some(failure) = failed {
            self.handle_total_failure(failure, now);
        }
    }

    /// Counts what `send` hands to the kernel for one destination, which says nothing of the link.
    pub(super) fn send_by(
        &mut self,
        to: IpAddr,
        send: impl FnOnce(&C, &C::Spec) -> Result<usize, Errno>,
    ) {
        match self.open.as_ref().map(|open| send(open, &self.spec)) {
            Some(Ok(len)) => {
                self.statistics.sent += 1;
                self.statistics.bytes_sent += len as u64;
            }
            Some(Err(errno)) => _ = self.statistics.send_failures.count(errno, Some(to)),
            None => {}
        }
    }

    /// Takes frames that have arrived; see [`Link::receive`](super::Link::receive).
    pub(super) fn receive(
        &mut self,
        buffer: &mut [u8],
        now: Instant,
        deliver: &mut dyn FnMut(&[u8], Source) -> Verdict,
    ) -> usize {
        let Some(open) = &mut self.open else { return 0 };
        let (mut delivered, mut failed) = (0, 0);
        for _ in 0..BATCH {
            match open.receive(buffer) {
                Ok(datagram) => {
                    self.statistics.kernel_drops += u64::from(datagram.drops.unwrap_or(0));
                    let Some(source) = datagram.source else { continue };
                    let frame = buffer.get(datagram.frame).unwrap_or_default();
                    if datagram.is_truncated {
                        self.statistics.too_long += 1;
                    } else if !datagram.is_accepted {
                        self.statistics.filtered += 1;
                    } else {
                        delivered += 1;
                        self.statistics.received += 1;
                        self.statistics.bytes_received += frame.len() as u64;
                        let _verdict = deliver(frame, source);
                    }
                }
                Err(Errno::EAGAIN) => break,
                Err(Errno::EINTR) => {}
                Err(errno) => {
                    failed += 1;
                    self.statistics.receive_failures.count(errno, None);
                }
            }
        }
        if failed == BATCH {
            // An error that reading does not clear would wake the daemon for ever.
            self.close(Failure::Other, now);
        }
        delivered
    }

    /// Opens a closed link if it is time; see
    /// [`Link::handle_timeout`](super::Link::handle_timeout).
    pub(super) fn reopen(&mut self, now: Instant) -> bool {
        if self.open.is_some() || !self.backoff.is_due(now) {
            return false;
        }
        match C::open(&self.spec) {
            Ok(opened) => {
                self.open = Some(opened);
                self.state = State::Up;
                self.backoff.succeeded();
                self.statistics.reopened += 1;
                true
            }
            Err(error) => {
                self.state = State::Down(self.statistics.send_failures.count(error.errno(), None));
                self.backoff.failed(now);
                false
            }
        }
    }

    /// Looks at the adapter again; see
    /// [`Link::handle_adapter_change`](super::Link::handle_adapter_change).
    pub(super) fn handle_adapter_change(&mut self, now: Instant) -> bool {
        match self.open.as_ref().map(|open| Adapter::of(open, &self.spec)) {
            Some(Adapter::Same | Adapter::Renamed) => return false,
            Some(Adapter::Missing | Adapter::Replaced) => {
                self.close(Failure::AdapterMissing, now);
            }
            None => {}
        }
        self.backoff.hurry(now);
        self.reopen(now)
    }

    /// Returns when the link is to be opened again.
    pub(super) fn poll_timeout(&self) -> Option<Instant> {
        self.backoff.poll_timeout()
    }

    /// Returns the descriptor to wait on.
    pub(super) fn descriptor(&self) -> Option<BorrowedFd<'_>> {
        self.open.as_ref().map(Carrier::descriptor)
    }

    /// Returns the index of the interface, while the link is open.
    pub(super) fn interface(&self) -> Option<u32> {
        self.open.as_ref().map(Carrier::index)
    }

    /// Returns whether frames can be sent.
    pub(super) const fn state(&self) -> State {
        self.state
    }

    /// Returns the counters.
    pub(super) const fn statistics(&self) -> &Statistics {
        &self.statistics
    }

    /// Finds out what is behind a failure to send to anybody.
    fn handle_total_failure(&mut self, failure: Failure, now: Instant) {
        let Some(open) = self.open.as_ref().filter(|_| failure.is_lasting()) else { return };
        match Adapter::of(open, &self.spec) {
            Adapter::Missing | Adapter::Replaced => self.close(Failure::AdapterMissing, now),
            Adapter::Same | Adapter::Renamed => {
                self.state = State::Down(open.judge(&self.spec, failure));
            }
        }
    }

    fn close(&mut self, failure: Failure, now: Instant) {
        self.open = None;
        self.state = State::Down(failure);
        self.backoff.failed(now);
    }
}

/// Returns the index of an adapter, without waiting for anything: this is asked whenever any
/// interface of the host changes. For an unknown name `if_nametoindex` would wait for `modprobe`.
///
/// # Errors
/// There is none of this name.
pub(super) fn index_of(adapter: &str) -> Result<u32, OpenError> {
    let look_up = || {
        let socket = Socket::new(Domain::IPV4, Type::DGRAM, None)?;
        // The kernel would cut a name short that is too long.
        socket.bind_device(Some(adapter.as_bytes()).filter(|it| it.len() < libc::IFNAMSIZ))?;
        socket.device_index_v4()?.map(NonZeroU32::get).ok_or_else(|| Errno::ENODEV.into())
    };
    look_up().map_err(|error| adapter_error("look up interface", adapter, error))
}

/// Returns the error of a step of opening a socket on `adapter`.
pub(super) fn adapter_error(
    step: &'static str,
    adapter: &str,
    source: std::io::Error,
) -> OpenError {
    let adapter = adapter.to_owned();
    match source.raw_os_error() {
        Some(libc::ENODEV | libc::ENXIO) => OpenError::UnknownAdapter { adapter },
        _ => OpenError::Refused { step, adapter, source },
    }
}

/// Returns how many datagrams the kernel has dropped since it was asked last; `total` is what it
/// had said then. It adds its count only when it is not zero, and starts over at 2^32.
pub(super) fn drops<S>(message: &RecvMsg<'_, '_, S>, total: &mut u32) -> Option<u32> {
    let mut said = message.cmsgs().ok()?;
    let now = said.find_map(|message| match message {
        ControlMessageOwned::RxqOvfl(total) => Some(total),
        _ => None,
    })?;
    Some(now.wrapping_sub(core::mem::replace(total, now)))
}

/// The highest priority in the adapter's queue that needs no right.
pub(super) const PRIORITY: u32 = 6;

/// Has the kernel count what it drops, and keep over a thousand frames for a daemon that is late.
pub fn set_buffer(socket: &Socket) -> std::io::Result<()> {
    setsockopt(socket, RxqOvfl, &1)?;
    // Past the machine's limit where that is allowed; else up to it.
    if setsockopt(socket, RcvBufForce, &RECEIVE_BUFFER_LEN).is_err() {
        socket.set_recv_buffer_size(RECEIVE_BUFFER_LEN)?;
    }
    Ok(())
}

const RECEIVE_BUFFER_LEN: usize = 1 << 20;
