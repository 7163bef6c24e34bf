//! Suspends and resumes a path of a multipath device. If multipathd runs, that has to do it: it
//! would undo a message to the kernel.

use std::io::{self, Read, Write};
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixStream};
use std::process::Command;
use std::time::Duration;

use lifesign_node::reservation::Fault;
use nix::sys::socket::{getsockopt, sockopt};

use super::sysfs::BlockDevice;

const SOCKET: &str = "/org/kernel/linux/storage/multipathd";
/// multipathd can hang together with a path. The monitor tries again.
const PATIENCE: Duration = Duration::from_millis(300);

/// Has a path carry no I/O, even if it works. multipathd stops checking it.
pub(super) fn suspend(path: &BlockDevice) -> Result<(), Fault> {
    order("fail", path)
}

pub(super) fn resume(path: &BlockDevice) -> Result<(), Fault> {
    order("reinstate", path)
}

fn order(verb: &str, path: &BlockDevice) -> Result<(), Fault> {
    let stream =
        SocketAddr::from_abstract_name(SOCKET).and_then(|it| UnixStream::connect_addr(&it));
    // Anybody can take the name of an abstract socket.
    let is_root =
        |it: &UnixStream| getsockopt(it, sockopt::PeerCredentials).is_ok_and(|it| it.uid() == 0);
    let Some(stream) = stream.ok().filter(is_root) else { return tell_kernel(verb, path) };
    let answer = exchange(stream, &format!("{verb} path {}\0", path.name()));
    if answer.is_ok_and(|it| it.starts_with(b"ok")) { Ok(()) } else { Err(Fault::Down) }
}

fn tell_kernel(verb: &str, path: &BlockDevice) -> Result<(), Fault> {
    let map = path.map_above().ok_or(Fault::NoSuspension)?;
    let message = format!("{verb}_path /dev/{}", path.name());
    let ended = Command::new("dmsetup").args(["message", "--", &map, "0", &message]).output();
    if ended.is_ok_and(|it| it.status.success()) { Ok(()) } else { Err(Fault::NoSuspension) }
}

/// A request and its answer are each a `size_t` with the length, and a text that ends in a zero.
fn exchange(mut stream: UnixStream, request: &str) -> io::Result<Vec<u8>> {
    let (mut len, mut answer) = (request.len().to_ne_bytes(), Vec::new());
    stream.set_read_timeout(Some(PATIENCE))?;
    stream.write_all(&[&len, request.as_bytes()].concat())?;
    stream.read_exact(&mut len)?;
    stream.take(usize::from_ne_bytes(len) as u64).read_to_end(&mut answer)?;
    Ok(answer)
}
