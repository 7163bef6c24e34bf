//! Whether another machine answers for an address: one question that is waited for.
//!
//! The daemon never waits. This is for commands that an administrator gives before it runs.

use std::net::IpAddr;
use std::os::fd::AsFd;

use lifesign_core::time::Duration;
use lifesign_os::clock;
use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};

use super::arp::{self, Mac};
use super::conflict_detection::{ConflictDetection, Outcome};
use super::error::Error;
use super::ndp;
use super::netlink::Netlink;
use super::packet::PacketSocket;

/// Asks on `adapter` by ARP or neighbour discovery whether another machine has `ip`, for as long as
/// `span`. Returns the hardware address that answers first.
///
/// # Errors
/// [`Error::Call`] without `CAP_NET_RAW`; [`Error::NoAdapter`] or [`Error::NotEthernet`] where
/// nobody can be asked.
pub fn holder_of(ip: IpAddr, adapter: &str, span: Duration) -> Result<Option<Mac>, Error> {
    let adapters = Netlink::open()?.adapters()?;
    let found = adapters.iter().find(|it| it.name == adapter);
    let found = found.ok_or_else(|| Error::NoAdapter { ip, adapter: adapter.to_owned() })?;
    let mac = found.mac.ok_or(Error::NotEthernet)?;
    let (ethertype, filter) = match ip {
        IpAddr::V4(ip) => (arp::ETHERTYPE, arp::filter(&[ip], &[])),
        IpAddr::V6(ip) => (ndp::ETHERTYPE, ndp::filter(&[ip], &[])),
    };
    let socket = PacketSocket::open(found.index, ethertype, &filter)?;
    let is_own = |mac| adapters.iter().any(|it| it.mac == Some(mac));
    let failed = |errno| Error::call(format!("ask for {ip} on {adapter}"))(errno);
    let mut detection = ConflictDetection::new(ip);
    detection.probe(span.as_micros(), clock::now().as_micros());
    let (mut frame, mut refused) = ([0; 256], None);
    loop {
        let now_us = clock::now().as_micros();
        let send = |frame: &[u8]| {
            let refusal = socket.send(frame).err();
            refused = refused.or(refusal);
        };
        if detection.handle_timeout(mac, now_us, send) == Some(Outcome::Free) {
            return refused.map_or(Ok(None), |errno| Err(failed(errno)));
        }
        while let Some(len) = socket.receive(&mut frame).map_err(failed)? {
            let heard = frame.get(..len).unwrap_or_default();
            if let Some(Outcome::Conflict(other)) = detection.handle_frame(heard, is_own, now_us) {
                return Ok(Some(other));
            }
        }
        let due_us = detection.poll_timeout().unwrap_or(now_us);
        let wait_ms = due_us.saturating_sub(now_us).div_ceil(1000);
        let wait = PollTimeout::try_from(wait_ms).unwrap_or(PollTimeout::ZERO);
        match poll(&mut [PollFd::new(socket.as_fd(), PollFlags::POLLIN)], wait) {
            Ok(_) | Err(Errno::EINTR) => {}
            Err(errno) => return Err(failed(errno)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::namespace::elsewhere::Elsewhere;
    use crate::namespace::{Users, cable, enter};

    #[test]
    fn only_an_address_that_another_machine_has_is_answered_for() {
        let name = "virtual_ip::inquiry::tests::\
                    only_an_address_that_another_machine_has_is_answered_for";
        let Some(_) = enter(name, Users::New).unwrap() else { return };
        let other = Elsewhere::open().unwrap();
        let ips = |host: u8| {
            let ipv6 = format!("fd00::{host}").parse().unwrap();
            [([10, 77, 0, host].into(), 24), (ipv6, 64)]
        };
        cable::lay_to(&other, ("near", &ips(1)), ("far", &ips(2))).unwrap();
        let span = Duration::from_millis(300);
        for at in 0..2 {
            assert!(holder_of(ips(2)[at].0, "near", span).unwrap().is_some());
            assert_eq!(holder_of(ips(3)[at].0, "near", span), Ok(None));
            assert_eq!(holder_of(ips(1)[at].0, "near", span), Ok(None), "its own");
        }
        assert!(matches!(holder_of(ips(2)[0].0, "none", span), Err(Error::NoAdapter { .. })));
        assert_eq!(holder_of(ips(2)[0].0, "lo", span), Err(Error::NotEthernet));
    }
}
