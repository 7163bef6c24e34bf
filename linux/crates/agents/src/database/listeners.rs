//! Who listens on a port or a socket of this machine. Any user can take one that is free.

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader};
use std::net::IpAddr;
use std::path::{Path, PathBuf};

/// A socket that listens.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Listener {
    pub(super) ip: IpAddr,
    pub(super) user: u32,
    pub(super) inode: u64,
}

impl Listener {
    /// Reads a line of `/proc/net/tcp` or `tcp6`, and returns its port too.
    fn parse(line: &str) -> Option<(u16, Self)> {
        const LISTEN: &str = "0A";
        let [_, end, _, LISTEN, _, _, _, user, _, inode, ..] =
            line.split_whitespace().collect::<Vec<_>>()[..]
        else {
            return None;
        };
        let (digits, port) = end.split_once(':')?;
        // Each four bytes are printed as a number of this machine.
        let word = |at: usize| u32::from_str_radix(digits.get(at..at + 8)?, 16).ok();
        let bytes: Vec<u8> = (0..).step_by(8).map_while(word).flat_map(u32::to_ne_bytes).collect();
        let ip = match <[u8; 4]>::try_from(&*bytes) {
            Ok(bytes) => IpAddr::from(bytes),
            Err(_) => IpAddr::from(<[u8; 16]>::try_from(&*bytes).ok()?).to_canonical(),
        };
        let listener = Self { ip, user: user.parse().ok()?, inode: inode.parse().ok()? };
        Some((u16::from_str_radix(port, 16).ok()?, listener))
    }

    /// Returns whether it stands in the way of one at `ip`, which may be a wildcard too.
    pub(super) fn overlaps(&self, ip: IpAddr) -> bool {
        let is_wild = self.ip.is_unspecified() || ip.is_unspecified();
        self.ip == ip || is_wild && self.ip.is_ipv4() == ip.is_ipv4()
    }
}

/// Returns what listens on a TCP port.
pub(super) fn on_port(port: u16) -> io::Result<Vec<Listener>> {
    let mut all = Vec::new();
    for table in ["/proc/self/net/tcp", "/proc/self/net/tcp6"] {
        let file = match File::open(table) {
            Err(error) if error.kind() == io::ErrorKind::NotFound && table.ends_with('6') => break,
            opened => opened?,
        };
        for line in BufReader::new(file).lines().skip(1) {
            // The kernel lists them before the connections, of which there may be very many.
            let Some((its_port, listener)) = Listener::parse(&line?) else { break };
            all.extend((its_port == port).then_some(listener));
        }
    }
    Ok(all)
}

/// Returns the inodes of the local sockets that listen under the name `path`. There are several if
/// the file has been replaced.
pub(super) fn at_path(path: &Path) -> io::Result<Vec<u64>> {
    const ACCEPTS: &str = "00010000";
    let (table, name) = (fs::read("/proc/self/net/unix")?, format!(" {}", path.display()));
    let inode =
        |line: &str| match line.strip_suffix(&name)?.split_whitespace().collect::<Vec<_>>()[..] {
            [_, _, _, ACCEPTS, _, _, inode] => inode.parse().ok(),
            _ => None,
        };
    Ok(String::from_utf8_lossy(&table).lines().filter_map(inode).collect())
}

/// Returns whether the process with this folder in `/proc` has a socket open.
pub(super) fn has_open(process: &Path, inode: u64) -> bool {
    let socket = PathBuf::from(format!("socket:[{inode}]"));
    let mut open = fs::read_dir(process.join("fd")).into_iter().flatten().flatten();
    open.any(|entry| fs::read_link(entry.path()).is_ok_and(|file| file == socket))
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, TcpListener, TcpStream};
    use std::os::unix::net::UnixListener;

    use lifesign_test_runner::files::Folder;
    use nix::unistd::geteuid;

    use super::*;

    #[test]
    fn a_listener_is_found_with_its_user_and_its_process() {
        let socket = TcpListener::bind("127.0.0.1:0").unwrap();
        let _connection = TcpStream::connect(socket.local_addr().unwrap()).unwrap();
        let all = on_port(socket.local_addr().unwrap().port()).unwrap();
        let own = all.iter().find(|listener| has_open(Path::new("/proc/self"), listener.inode));
        let own = own.unwrap();
        assert_eq!((own.ip, own.user), (Ipv4Addr::LOCALHOST.into(), geteuid().as_raw()));
        let overlaps = |ip: &str| own.overlaps(ip.parse().unwrap());
        assert_eq!(["0.0.0.0", "127.0.0.2", "::"].map(overlaps), [true, false, false]);
    }

    #[test]
    fn an_address_of_ipv4_counts_on_a_socket_of_ipv6_too() {
        let words = [[0; 4], [0; 4], [0, 0, 255, 255], [127, 0, 0, 1]].map(u32::from_ne_bytes);
        let digits = words.map(|word| format!("{word:08X}")).concat();
        let line = format!(" 0: {digits}:18EB 0:0000 0A 0:0 00:0 0  1234 0 77 1");
        let listener = Listener { ip: Ipv4Addr::LOCALHOST.into(), user: 1234, inode: 77 };
        assert_eq!(Listener::parse(&line), Some((6379, listener)));
    }

    #[test]
    fn a_local_socket_that_has_replaced_another_is_seen_beside_it() {
        let folder = Folder::new("listeners");
        let path = folder.path.join("a b");
        let _first = UnixListener::bind(&path).unwrap();
        fs::remove_file(&path).unwrap();
        let _second = UnixListener::bind(&path).unwrap();
        assert_eq!(at_path(&path).unwrap().len(), 2);
    }
}
