//! Whether the links of a new file would work on this machine. The executor tries what differs from
//! the links in use; it waits for the network.

use core::fmt;
use core::net::{IpAddr, SocketAddr};
use std::io;
use std::net::UdpSocket;
use std::path::PathBuf;

use lifesign_core::auth::Keyring;
use lifesign_core::frame::{
    self, Body, Frame, Header, LinkClass, MAX_FRAME_LEN, Progress, SettingsMessage,
};
use lifesign_core::node::{BootId, LinkId, MemberName, NodeId};
use lifesign_core::time::Duration;
use lifesign_host::config::key::ServerKeys;
use lifesign_host::config::safety::cluster_id;
use lifesign_host::config::{Config, Link};
use lifesign_net::link::udp::UdpSpec;
use lifesign_net::link::{LinkSpec, Specification, socket_address};
use lifesign_os::error_text;
use nix::ifaddrs::getifaddrs;
use socket2::{Domain, Socket, Type};

/// How often a witness is asked, and how long each answer is waited for.
const QUESTIONS: u64 = 20;
const PATIENCE: core::time::Duration = core::time::Duration::from_millis(200);

/// What would not work on the link of this name.
#[derive(Debug)]
pub(super) struct LinkFault(String, Fault);

#[derive(Debug)]
enum Fault {
    Address(IpAddr),
    Interface(String),
    Device(PathBuf),
    Socket(SocketAddr, io::Error),
    NoWitness(SocketAddr),
    ShortPromise { at: SocketAddr, most: Duration, needed: Duration },
}

impl fmt::Display for LinkFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "link {}: ", self.0)?;
        match &self.1 {
            Fault::Address(ip) => {
                write!(f, "this node has no address {ip}: correct it, or add it first")
            }
            Fault::Interface(name) => write!(f, "this node has no interface {name}"),
            Fault::Device(path) => write!(f, "this node has no device {}", path.display()),
            Fault::Socket(at, error) => write!(f, "use {at}: {}", error_text(error)),
            Fault::NoWitness(at) => write!(
                f,
                "no witness of this cluster answers at {at}: correct the address, or start the \
                 witness server there first"
            ),
            Fault::ShortPromise { at, most, needed } => write!(
                f,
                "the witness at {at} promises at most {most}, and a group needs {needed}: remove \
                 longest_promise from its file"
            ),
        }
    }
}

/// The links of a file on the server `me`, and those that it runs with.
pub(super) struct LinkTrial<'a> {
    pub(super) settings: &'a Config,
    pub(super) me: NodeId,
    pub(super) running: &'a [LinkSpec],
}

impl LinkTrial<'_> {
    /// Looks for the addresses that are new for this server. Binding would not tell on a host with
    /// `ip_nonlocal_bind`.
    pub(super) fn own_addresses(&self) -> Result<(), LinkFault> {
        let here = getifaddrs().into_iter().flatten().filter_map(|it| socket_address(&it.address?));
        let known: Vec<IpAddr> =
            here.map(|it| it.ip()).chain(self.in_use().map(|it| it.own)).collect();
        self.each(|link, _| match link.udp().and_then(|udp| udp.address(self.me)) {
            Some(own) if !known.contains(&own) => Err(Fault::Address(own)),
            _ => Ok(()),
        })
    }

    /// Looks for interfaces, devices and free ports, and asks the witnesses at new addresses.
    pub(super) fn all_else(&self, keys: &ServerKeys) -> Result<(), LinkFault> {
        self.each(|link, kind| {
            let is_there =
                |name| getifaddrs().into_iter().flatten().any(|it| it.interface_name == name);
            let is_used = |name| self.in_use().any(|used| used.adapter == name);
            if let Some(name) = link.adapter(self.me).filter(|it| !is_used(*it) && !is_there(*it)) {
                return Err(Fault::Interface(name.to_owned()));
            }
            match kind {
                Specification::Udp(spec) => self.try_udp(link, &spec, keys),
                Specification::Ether(_) => Ok(()),
                Specification::Serial(spec) => spec
                    .devices
                    .into_iter()
                    .find(|it| !it.exists())
                    .map(Fault::Device)
                    .map_or(Ok(()), Err),
            }
        })
    }

    /// Returns the UDP links that this server runs with.
    pub(super) fn in_use(&self) -> impl Iterator<Item = &UdpSpec> {
        self.running.iter().filter_map(|spec| match &spec.kind {
            Specification::Udp(udp) => Some(udp),
            Specification::Ether(_) | Specification::Serial(_) => None,
        })
    }

    fn each(
        &self,
        judge: impl Fn(&Link, Specification) -> Result<(), Fault>,
    ) -> Result<(), LinkFault> {
        self.settings.links.iter().try_for_each(|link| {
            let spec = self.settings.spec_of(link, self.me).filter(|it| !self.running.contains(it));
            spec.map_or(Ok(()), |it| judge(link, it.kind).map_err(|why| LinkFault(it.name, why)))
        })
    }

    fn try_udp(&self, link: &Link, spec: &UdpSpec, keys: &ServerKeys) -> Result<(), Fault> {
        let on_port = || self.in_use().filter(|used| used.port == spec.port);
        if on_port().next().is_none() {
            bound(spec, spec.port)
                .map_err(|why| Fault::Socket((spec.own, spec.port).into(), why))?;
        }
        let is_new =
            |ip: &IpAddr| !ip.is_unspecified() && !on_port().any(|it| it.witnesses.contains(ip));
        let needed = self.settings.groups().map(|(_, it)| it.promise).max().unwrap_or_default();
        for (witness, ip) in
            link.udp().iter().flat_map(|it| it.witnesses()).filter(|it| is_new(&it.1))
        {
            let at = SocketAddr::new(ip, spec.port);
            let asked = bound(spec, 0).and_then(|socket| self.ask(&socket, (witness, at), keys));
            let most = asked.map_err(|why| Fault::Socket(at, why))?.ok_or(Fault::NoWitness(at))?;
            if most < needed {
                return Err(Fault::ShortPromise { at, most, needed });
            }
        }
        Ok(())
    }

    /// Returns the longest promise of a witness, if it answers. The questions are frames of a start
    /// that never proves to be alive, which a witness echoes and does nothing else about.
    fn ask(
        &self,
        socket: &UdpSocket,
        (witness, at): (NodeId, SocketAddr),
        keys: &ServerKeys,
    ) -> io::Result<Option<Duration>> {
        let (cluster, name) = (cluster_id(&self.settings.cluster), self.settings.name_of(self.me));
        let keyrings: Vec<&Keyring> = keys.of(witness).into_iter().chain([&keys.cluster]).collect();
        let (bits, mut buffer) =
            (getrandom::u64().map_err(|_| io::ErrorKind::Other)?, [0; MAX_FRAME_LEN]);
        for sequence in 1..=QUESTIONS {
            // One that hears this server at another address answers no second start of it.
            let is_guest = sequence > QUESTIONS / 2;
            let name =
                MemberName::of(self.me, &format!("{name}{}", if is_guest { " asks" } else { "" }));
            let progress = Progress::default().with_if(Progress::NEW, is_guest);
            let told =
                SettingsMessage { name, progress, epoch: 0, next: None, lock: None, locked: None };
            let (boot, link) = (
                BootId::new(bits ^ u64::from(is_guest)),
                LinkId::new(0).ok_or(io::ErrorKind::Other)?,
            );
            for keys in &keyrings {
                let (class, sender, key) = (LinkClass::Udp, self.me, keys.signer());
                let header = Header { class, link, sender, key, cluster, boot, sequence };
                let len = frame::encode_2::<true, 0, 0, _>(
                    &header,
                    Body::default(),
                    (&told, None),
                    keys,
                    &mut buffer,
                );
                socket.send_to(&buffer[..len.unwrap_or(0)], at)?;
            }
            let Ok(len) = socket.recv(&mut buffer) else { continue };
            let mut read =
                keyrings.iter().filter_map(|it| frame::read(&buffer[..len], cluster, it).ok());
            let is_answer = |it: &Frame| {
                it.header.sender == witness && it.body.echoes.iter().any(|echo| echo.boot == boot)
            };
            if let Some(answer) = read.find(is_answer) {
                return Ok(Some(Duration::from_millis(answer.body.longest_promise_ms.into())));
            }
        }
        Ok(None)
    }
}

fn bound(spec: &UdpSpec, port: u16) -> io::Result<UdpSocket> {
    let own = SocketAddr::new(spec.own, port);
    let socket = Socket::new(Domain::for_address(own), Type::DGRAM, None)?;
    socket.bind_device(Some(spec.adapter.as_bytes()))?;
    socket.set_read_timeout(Some(PATIENCE))?;
    socket.bind(&own.into())?;
    Ok(socket.into())
}
