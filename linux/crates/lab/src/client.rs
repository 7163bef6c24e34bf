//! A client of a service address, on a machine of its own: its kernel alone decides by ARP or
//! neighbour discovery where the questions go, so what it suffers is what any user of the service
//! suffers.

use std::io;
use std::net::{IpAddr, SocketAddr};

use super::machine::Machine;
pub use lifesign_net::prober::{Log, PERIOD_US};
use lifesign_net::prober::{Prober, Questions};

/// A running client; dropping it stops it.
#[derive(Debug)]
pub struct Client(Prober);

impl Client {
    /// Starts asking `address` from `machine`.
    ///
    /// # Errors
    /// What the kernel refused for the socket, the timer or the thread.
    pub fn start(machine: &Machine, address: IpAddr) -> io::Result<Self> {
        Prober::start(machine.within(|| Questions::for_address(address))?, PRIORITY).map(Self)
    }

    /// Starts asking a service that sends datagrams back.
    ///
    /// # Errors
    /// What the kernel refused for the socket, the timer or the thread.
    pub fn start_datagrams(machine: &Machine, service: SocketAddr) -> io::Result<Self> {
        Prober::start(machine.within(|| Questions::for_service(service))?, PRIORITY).map(Self)
    }

    /// Returns what was sent and what arrived so far.
    #[must_use]
    pub fn log(&self) -> Log {
        self.0.log()
    }

    /// Returns when the newest answer arrived, in microseconds of boot time.
    #[must_use]
    pub fn last_arrival_us(&self) -> Option<u64> {
        self.0.last_arrival_us()
    }
}

/// The real-time priority of the client: below the switch, which carries its questions.
const PRIORITY: i32 = 55;
