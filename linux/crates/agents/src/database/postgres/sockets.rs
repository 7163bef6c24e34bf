//! Whether the port and the local socket are those of our server.
//!
//! PostgreSQL runs on if it can bind only some of its addresses. Clients and standbys would then
//! reach the program that has the others.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::path::{Path, PathBuf};

use super::error::{At, Error, Result};
use super::instance::Instance;
use super::processes::Postmaster;
use crate::database::listeners;

/// Fails if another program listens where the server does, or would after a start.
pub(super) fn check_port(instance: &Instance) -> Result<()> {
    let postmaster = Postmaster::find(instance);
    let port = postmaster.as_ref().and_then(|running| running.port.parse().ok());
    let listed = instance.config.get("listen_addresses").unwrap_or("*");
    check_addresses(listed, port.unwrap_or_else(|| instance.port()), postmaster.as_ref())
}

/// Fails if another program would get a connection that is meant for `postmaster`.
pub(super) fn check_local(postmaster: &Postmaster) -> Result<()> {
    let Postmaster { host, port, .. } = postmaster;
    if !host.starts_with(['/', '@']) {
        return check_addresses(host, port.parse().unwrap_or_default(), Some(postmaster));
    }
    let path = Path::new(host).join(format!(".s.PGSQL.{port}"));
    let is_foreign = |inode: &u64| !has_open(postmaster, *inode);
    let all = || listeners::at_path(&path).at("/proc/net/unix");
    // A server that is ending closes its sockets.
    match all()?.into_iter().find(is_foreign) {
        Some(inode) if all()?.contains(&inode) => Err(Error::ForeignSocket(path)),
        _ => Ok(()),
    }
}

fn check_addresses(listed: &str, port: u16, postmaster: Option<&Postmaster>) -> Result<()> {
    let meant = |word: &str| -> Vec<IpAddr> {
        match word.trim_matches([' ', '"']) {
            "*" => vec![Ipv4Addr::UNSPECIFIED.into(), Ipv6Addr::UNSPECIFIED.into()],
            "localhost" => vec![Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into()],
            word => word.parse().into_iter().collect(),
        }
    };
    let all = || listeners::on_port(port).at("/proc/net/tcp");
    let foreign = all()?.into_iter().find(|listener| {
        listed.split(',').flat_map(meant).any(|ip| listener.overlaps(ip))
            && postmaster.is_none_or(|postmaster| !has_open(postmaster, listener.inode))
    });
    match foreign {
        Some(listener) if all()?.contains(&listener) => {
            Err(Error::ForeignPort { port, user: listener.user })
        }
        _ => Ok(()),
    }
}

fn has_open(postmaster: &Postmaster, inode: u64) -> bool {
    listeners::has_open(&PathBuf::from(format!("/proc/{}", postmaster.pid)), inode)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_program_at_one_of_its_addresses_is_noticed() {
        let other = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let port = other.local_addr().unwrap().port();
        let is_free = |listed| check_addresses(listed, port, None).is_ok();
        assert_eq!(
            ["*", "10.0.0.1, localhost", "10.0.0.1", ""].map(is_free),
            [false, false, true, true]
        );
    }

    #[test]
    fn a_local_socket_must_be_that_of_the_postmaster() {
        let folder = lifesign_test_runner::files::Folder::new("sockets");
        let _socket =
            std::os::unix::net::UnixListener::bind(folder.path.join(".s.PGSQL.1")).unwrap();
        let is_its = |pid| {
            let (host, port) = (folder.path.display().to_string(), "1".to_owned());
            check_local(&Postmaster { pid, port, host, is_ready: true, is_stopping: false }).is_ok()
        };
        assert_eq!([nix::unistd::getpid(), nix::unistd::getppid()].map(is_its), [true, false]);
    }
}
