//! Many clusters of two servers in one process: real engines that hear each other directly, and a
//! quorum server by UDP.

use std::collections::HashMap;
use std::error::Error;
use std::net::UdpSocket;
use std::path::Path;

use lifesign::settings::{Settings, key, safety::cluster_id};
use lifesign::system::clock;
use lifesign_core::config::Config;
use lifesign_core::engine::{Condition, Engine, Event};
use lifesign_core::frame::{MAX_FRAME_LEN, peek};
use lifesign_core::group::{Role, Token};
use lifesign_core::node::{BootId, ClusterId, LinkId, NodeId};
use lifesign_core::time::{Duration, Instant};
use nix::sys::socket::{setsockopt, sockopt::RcvBufForce};

type Server = Engine<3, 2, 32, 1>;
const LINK: LinkId = LinkId::new(0).unwrap();

/// The clusters, each with the time at which it has something to do.
pub(super) struct Crowd {
    clusters: HashMap<ClusterId, (Instant, Vec<Server>)>,
    /// One for the first server of all clusters, and one for the second.
    sockets: [UdpSocket; 2],
}

impl Crowd {
    /// Returns clusters with the settings in `file` under other `names`.
    pub(super) fn new(
        file: &Path,
        names: &[String],
        witness: &str,
    ) -> Result<Self, Box<dyn Error>> {
        let settings = Settings::load(file)?;
        let mut clusters = HashMap::new();
        for name in names {
            let (cluster, keys) = (cluster_id(name), key::load(&settings.key_file, name)?);
            // Each cluster has a beat of its own.
            let phase = u64::from(cluster.0) % settings.timing.heartbeat.as_micros();
            let start = clock::now() + Duration::from_micros(phase);
            let mut servers = Vec::new();
            for (me, boot) in NodeId::all().zip([1, 2].map(BootId::new)) {
                let Config { quorum, links, timing, groups, digest, .. } =
                    settings.engine_config(me, Duration::ZERO)?;
                let links = links.into_iter().collect();
                let config = Config { cluster, me, quorum, links, timing, groups, digest };
                let mut server = Server::new(config, keys.clone(), boot, Token(0), start);
                server.allow_steady(true);
                servers.push(server);
            }
            clusters.insert(cluster, (start, servers));
        }
        let sockets = [UdpSocket::bind("127.0.0.1:0")?, UdpSocket::bind("127.0.0.1:0")?];
        for socket in &sockets {
            socket.connect(witness)?;
            socket.set_nonblocking(true)?;
            let _only_as_root = setsockopt(socket, RcvBufForce, &(8 << 20));
        }
        Ok(Self { clusters, sockets })
    }

    /// Plays all servers for a while, and returns how often one has lost a member.
    pub(super) fn play(&mut self, seconds: u32) -> usize {
        let end = clock::now() + Duration::from_millis(u64::from(seconds) * 1000);
        let (mut losses, mut buffer) = (0, [0; MAX_FRAME_LEN]);
        while clock::now() < end {
            for (at, socket) in self.sockets.iter().enumerate() {
                while let Ok(len) = socket.recv(&mut buffer) {
                    let header = peek(&buffer[..len]).ok();
                    if let Some((_, servers)) =
                        header.and_then(|it| self.clusters.get_mut(&it.cluster))
                    {
                        let _counted = servers[at].handle_frame(LINK, &buffer[..len], clock::now());
                    }
                }
            }
            let now = clock::now();
            for (due, servers) in self.clusters.values_mut().filter(|(due, _)| *due <= now) {
                losses += wake(servers, &self.sockets);
                *due = servers[0].poll_timeout().min(servers[1].poll_timeout());
            }
            std::thread::sleep(std::time::Duration::from_micros(100));
        }
        losses
    }

    /// Returns in how many clusters the quorum server says that it has promised the group.
    pub(super) fn supported(&self) -> usize {
        let is_supported = |server: &Server| {
            let mut sessions = server.member().peers.sessions();
            sessions.any(|(member, session)| {
                member.is_witness() && session.body.words.iter().any(|word| word.to.is_some())
            })
        };
        self.clusters.values().filter(|(_, servers)| servers.iter().all(is_supported)).count()
    }
}

/// Has the servers of one cluster do what is due, and returns how many members they have lost.
fn wake(servers: &mut [Server], sockets: &[UdpSocket; 2]) -> usize {
    let (now, mut losses, mut buffer) = (clock::now(), 0, [0; MAX_FRAME_LEN]);
    for (at, socket) in sockets.iter().enumerate() {
        let server = &mut servers[at];
        server.handle_timeout(now);
        while let Some(event) = server.poll_event() {
            match event {
                Event::Group { group, role: Role::Starting(_), .. } => {
                    server.handle_started(group, true, now);
                }
                Event::Group { group, role: Role::Stopping(_), .. } => {
                    server.handle_stopped(group, true, now);
                }
                Event::Reserve(token) => server.handle_reserved(token, now),
                Event::Peer { condition: Condition::Lost(_), .. } => losses += 1,
                _ => {}
            }
        }
        while let Some(sent) = servers[at].poll_transmit(now, &mut buffer) {
            let _counted = servers[1 - at].handle_frame(LINK, &buffer[..sent.len], now);
            if servers[at].is_for_witnesses(LINK) {
                let _or_lost = socket.send(&buffer[..sent.len]);
            }
        }
    }
    losses
}
