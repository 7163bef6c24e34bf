//! A UDP exchange between the client and the container `web`, through the host's DNAT.

use std::cell::Cell;
use std::net::{IpAddr, Ipv6Addr, SocketAddr, UdpSocket};
use std::sync::Arc;

use super::site::{MOMENT, Site};
use crate::virtual_ip::under_test::await_that;

pub(super) struct Flow {
    /// Connected, so it hears only what comes from the address that it has asked.
    client: UdpSocket,
    container: Arc<UdpSocket>,
    /// The client as the container sees it.
    peer: SocketAddr,
    /// The number of the container's next datagram, so that a late one is not taken for it.
    next: Cell<u32>,
}

impl Flow {
    /// Opens one to port 81 of `ip`, and sees it answered.
    pub(super) fn open(site: &Site, ip: IpAddr) -> Self {
        let bind = || UdpSocket::bind((Ipv6Addr::UNSPECIFIED, 0)).unwrap();
        Self::open_from(site.client.run(bind), site, ip)
    }

    /// The same with another socket in place of the client's.
    pub(super) fn open_from(client: UdpSocket, site: &Site, ip: IpAddr) -> Self {
        client.connect((ip, 81)).unwrap();
        client.set_read_timeout(Some(MOMENT)).unwrap();
        let container = Arc::clone(&site.published);
        client.send(b"?").unwrap();
        let (_, peer) = container.recv_from(&mut [0]).unwrap();
        let flow = Self { client, container, peer, next: Cell::new(1) };
        await_that("the container's answer arrives", || flow.is_continued());
        flow
    }

    /// Has the container send, and returns whether that arrives from the address that was asked.
    pub(super) fn is_continued(&self) -> bool {
        let number = self.next.replace(self.next.get() + 1);
        self.container.send_to(&number.to_be_bytes(), self.peer).unwrap();
        hears(&self.client, number)
    }
}

/// Returns whether the datagram with this number arrives. Late ones are passed over.
pub(super) fn hears(socket: &UdpSocket, number: u32) -> bool {
    let mut heard = [0; 4];
    std::iter::from_fn(|| socket.recv(&mut heard).ok().map(|_| heard))
        .any(|heard| heard == number.to_be_bytes())
}
