//! The process that reads and writes the [quorum disk](lifesign_core::quorum_disk).
//!
//! A request to a disk may hang for minutes, and no signal ends the process meanwhile. So it is a
//! program of its own, which has none of the daemon's locks and sockets. It answers one order at a
//! time, and ends when its socket is closed.

pub mod device;

use std::io;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use lifesign_core::quorum_disk::{AREA_BLOCKS, Block, CONTENT_LEN, Fault, Label, NoLabel, Request};
use lifesign_os::{realtime, socket_pair, sys};
use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, poll};
use nix::sys::prctl;
use nix::sys::socket::{MsgFlags, recv, send};
use serde::{Deserialize, Serialize};

use self::device::{Device, DiskError};
use crate::config::Config;
use crate::config::model::agent::OURSELVES;

/// Room for any order and any answer.
const MESSAGE_LEN: usize = AREA_BLOCKS as usize * CONTENT_LEN;
/// For how many milliseconds a command waits for the disk.
const PATIENCE: u16 = 5000;
/// Below the decision thread, and above services that keep the machine busy.
const PRIORITY: i32 = realtime::PRIORITY - 10;

#[derive(Debug, Serialize, Deserialize)]
enum Order {
    /// So many blocks from this one on, of the disk at a path.
    Read(PathBuf, u16, u16),
    /// A block of the disk that was read last.
    Write(u16, Vec<u8>),
}

/// The contents of the blocks that were read.
type Answer = Result<Vec<u8>, DiskError>;

/// The way to the process. Only [`start`](Self::start) blocks.
#[derive(Debug)]
pub struct DiskProcess {
    socket: OwnedFd,
    child: Child,
    buffer: Vec<u8>,
}

impl DiskProcess {
    /// Starts the process.
    pub fn start() -> io::Result<Self> {
        let (socket, theirs) = socket_pair::pair()?;
        let mut command = Command::new(lifesign_os::program::path(OURSELVES));
        command.arg0("lifesign").args(["quorum-disk", "serve"]);
        command.stdin(theirs).stdout(Stdio::null()).stderr(Stdio::null());
        sys::start_in_session(&mut command);
        sys::start_with_default_signals(&mut command);
        Ok(Self { socket, child: command.spawn()?, buffer: vec![0; MESSAGE_LEN] })
    }

    /// Passes a request on, which is for the disk at `path`.
    pub fn send(&self, path: &Path, request: Request, content: &Block) -> Result<(), DiskError> {
        let order = match request {
            Request::Read(first, count) => Order::Read(path.to_owned(), first, count),
            Request::Write(block) => Order::Write(block, content.to_vec()),
            _ => return Err(DiskError::Ended),
        };
        send_message(self.socket.as_fd(), &order, MsgFlags::MSG_DONTWAIT)
    }

    /// Returns the answer, if it has come.
    pub fn poll_answer(&mut self) -> Option<Result<Vec<Block>, DiskError>> {
        let len = match recv(self.socket.as_raw_fd(), &mut self.buffer, MsgFlags::MSG_DONTWAIT) {
            Err(Errno::EAGAIN | Errno::EINTR) => return None,
            received => received.unwrap_or(0),
        };
        let answer = postcard::from_bytes::<Answer>(&self.buffer[..len]);
        Some(answer.unwrap_or(Err(DiskError::Ended)).map(|bytes| bytes.as_chunks().0.to_vec()))
    }
}

impl AsFd for DiskProcess {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }
}

fn send_message(
    socket: BorrowedFd<'_>,
    message: &impl Serialize,
    flags: MsgFlags,
) -> Result<(), DiskError> {
    let bytes = postcard::to_extend(message, Vec::new()).map_err(|_| DiskError::Ended)?;
    let sent = send(socket.as_raw_fd(), &bytes, flags | MsgFlags::MSG_NOSIGNAL);
    sent.map(drop).map_err(|_| DiskError::Ended)
}

/// Answers the orders on standard input until that is closed.
pub fn serve() {
    let (input, mut buffer, mut device) = (io::stdin(), vec![0; MESSAGE_LEN], None);
    let _named = prctl::set_name(c"lifesign-disk");
    // Without these rights the disk is only late more often.
    let _obtained = realtime::enter(PRIORITY);
    loop {
        let len = match recv(input.as_raw_fd(), &mut buffer, MsgFlags::empty()) {
            Err(Errno::EINTR) => continue,
            received => received.unwrap_or(0),
        };
        let Ok(order) = postcard::from_bytes(&buffer[..len]) else { return };
        if send_message(input.as_fd(), &carry_out(order, &mut device), MsgFlags::empty()).is_err() {
            return;
        }
    }
}

/// Only a read of the label opens a device, so all else goes to the disk that has this label.
fn carry_out(order: Order, device: &mut Option<Device>) -> Answer {
    match order {
        Order::Read(path, first, count) => {
            if first == 0 && !device.as_ref().is_some_and(|device| device.is_still_at(&path)) {
                *device = None;
                *device = Some(Device::open(&path)?);
            }
            let device = device.as_mut().ok_or(DiskError::Ended)?;
            device.read(first, count).map(|blocks| blocks.concat())
        }
        Order::Write(block, content) => {
            device.as_mut().ok_or(DiskError::Ended)?.write(block, &content).map(|()| Vec::new())
        }
    }
}

/// What keeps servers from using a disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unusable {
    Device(DiskError),
    Fault(Fault),
}

/// Reads the label of the disk at `path`, and returns whether it is that of these servers. This
/// waits for a few seconds at most.
pub fn probe(path: &Path, settings: &Config) -> Result<(), Unusable> {
    let mut process = DiskProcess::start().map_err(|_| Unusable::Device(DiskError::Ended))?;
    process.send(path, Request::Read(0, 1), &[0; CONTENT_LEN]).map_err(Unusable::Device)?;
    while poll(&mut [PollFd::new(process.as_fd(), PollFlags::POLLIN)], PATIENCE)
        == Err(Errno::EINTR)
    {}
    let answer = process.poll_answer().ok_or(Unusable::Fault(Fault::Slow))?;
    let DiskProcess { socket, mut child, .. } = process;
    drop(socket);
    // Somebody else may have waited for it.
    let _status = child.wait();
    let blocks = answer.map_err(Unusable::Device)?;
    judge_label(blocks.first().unwrap_or(&[0; CONTENT_LEN]), settings).map_err(Unusable::Fault)
}

/// Returns whether the first block of a disk is the label of these servers.
pub fn judge_label(block: &Block, settings: &Config) -> Result<(), Fault> {
    let label = Label::read(block).map_err(Fault::Unlabelled)?;
    match settings.disk_label(label.id) {
        Some(own) if own == label => Ok(()),
        Some(own) if own.cluster != label.cluster => Err(Fault::OtherCluster),
        _ => Err(Fault::OtherServers),
    }
}

impl Unusable {
    /// Returns one line on the disk at `path`, with what to do. `settings` name the servers.
    pub fn sentence(self, path: &Path, settings: &Config) -> String {
        let rest = match self {
            Self::Device(error) => error.to_string(),
            Self::Fault(fault) => fault_text(fault, settings),
        };
        format!("quorum disk {}: {rest}", path.display())
    }
}

fn fault_text(fault: Fault, settings: &Config) -> String {
    const ANEW: &str = "erase it and run `lifesign quorum-disk prepare`";
    let name = |server| settings.name_of(server);
    match fault {
        Fault::Slow => "does not answer in time: check the storage and the paths to it".to_owned(),
        Fault::Unlabelled(NoLabel::Version(version)) => {
            format!("has the format {version}, which is unknown: upgrade lifesign here")
        }
        Fault::Unlabelled(_) => {
            "is not prepared: correct the path, or run `lifesign quorum-disk prepare`".to_owned()
        }
        Fault::OtherCluster => "belongs to another cluster: correct the path".to_owned(),
        Fault::OtherServers => format!("was prepared for other nodes: {ANEW}"),
        Fault::Unmet(server) => format!(
            "has no vote until {0} has used it: start {0}, with the same disk in its configuration",
            name(server)
        ),
        Fault::OtherSettings(version) => format!(
            "knows another configuration (#{}): connect the nodes; if they were reinstalled, \
             {ANEW}",
            version.epoch
        ),
        Fault::UnusedBy(server) => {
            format!("{0} does not write to it: `lifesign status` on {0} says why", name(server))
        }
        Fault::OtherDisk(server) => format!(
            "{} uses another disk or a copy, so neither has a vote: give both the same disk",
            name(server)
        ),
        _ => "cannot be used: check the storage and the paths to it".to_owned(),
    }
}
