//! The network paths to one node: its address on each network over which it is heard.

use lifesign_core::node::{LinkId, MAX_LINKS};
use lifesign_core::time::{Duration, Instant};

use super::listener::Ends;

/// The number of the server's socket, the address of the node, and the address that it asks at.
pub(super) type Endpoint = (usize, Ends);

/// The paths to one node. The witness treats each path as a link of its own, because every frame
/// arrives once on each path.
#[derive(Clone, Debug, Default)]
pub(super) struct Paths([Option<Path>; MAX_LINKS]);

#[derive(Clone, Copy, Debug)]
struct Path {
    endpoint: Endpoint,
    heard: Instant,
}

impl Path {
    /// Returns whether a frame from `endpoint` came by this path. A node that broadcasts also asks
    /// at an address, and both are one path.
    fn carries(&self, (socket, ends): Endpoint) -> bool {
        let (own_socket, own) = self.endpoint;
        let is_same_local = own.local.zip(ends.local).is_none_or(|(one, other)| one == other);
        (own_socket, own.remote) == (socket, ends.remote) && is_same_local
    }
}

impl Paths {
    /// Returns the link number for frames from `endpoint`, and whether a copied frame may open that
    /// link. A copy never replaces a path that is alive.
    pub(super) fn link(&self, endpoint: Endpoint, dead: Duration, now: Instant) -> (LinkId, bool) {
        let at = |is: &dyn Fn(&Option<Path>) -> bool| self.0.iter().position(is);
        let known = at(&|path| path.is_some_and(|path| path.carries(endpoint)));
        let free = || at(&|path| path.is_none_or(|path| now.since(path.heard) >= dead));
        let found = known.or_else(free);
        // All paths are alive, so the oldest one makes room: the newest frame shows where the node
        // is.
        let oldest = || (0..MAX_LINKS).min_by_key(|at| self.0[*at].map(|path| path.heard));
        let index = found.or_else(oldest).and_then(|at| LinkId::new(u8::try_from(at).ok()?));
        (index.unwrap_or(FIRST), found.is_some())
    }

    /// Records that a frame from `endpoint` was accepted on `link`.
    pub(super) fn note(&mut self, link: LinkId, mut endpoint: Endpoint, now: Instant) {
        let known = self.0[link.index()].filter(|path| path.carries(endpoint));
        endpoint.1.local = endpoint.1.local.or_else(|| known?.endpoint.1.local);
        self.0[link.index()] = Some(Path { endpoint, heard: now });
    }

    /// Takes the address that is asked from a repeated frame, for a path that has none yet: a node
    /// sends each frame by broadcast first.
    pub(super) fn note_repeated(&mut self, link: LinkId, endpoint: Endpoint) {
        if let Some(path) = self.0[link.index()].as_mut().filter(|path| path.carries(endpoint)) {
            path.endpoint.1.local = path.endpoint.1.local.or(endpoint.1.local);
        }
    }

    /// Returns the paths on which the node was heard within `dead`, and the last one on which it
    /// was heard.
    pub(super) fn live(&self, dead: Duration, now: Instant) -> impl Iterator<Item = Endpoint> {
        let last = self.0.iter().flatten().map(|path| path.heard).max();
        let is_live = move |path: &&Path| now.since(path.heard) < dead || Some(path.heard) == last;
        self.0.iter().flatten().filter(is_live).map(|path| path.endpoint)
    }
}

const FIRST: LinkId = match LinkId::new(0) {
    Some(link) => link,
    None => panic!("there is a first link"),
};

#[cfg(test)]
mod tests {
    use super::*;
    use crate::witness_server::listener::LocalAddress;

    const DEAD: Duration = Duration::from_millis(500);

    fn at(millis: u64) -> Instant {
        Instant::ZERO + Duration::from_millis(millis)
    }

    fn endpoint(network: u8) -> Endpoint {
        (0, Ends { remote: ([10, network, 0, 1], 6940).into(), local: None })
    }

    fn heard(paths: &mut Paths, network: u8, millis: u64) -> bool {
        let (link, may_open) = paths.link(endpoint(network), DEAD, at(millis));
        paths.note(link, endpoint(network), at(millis));
        may_open
    }

    fn live(paths: &Paths, millis: u64) -> Vec<Endpoint> {
        paths.live(DEAD, at(millis)).collect()
    }

    #[test]
    fn every_network_is_a_way_until_it_falls_silent() {
        let mut paths = Paths::default();
        for millis in [0, 100, 200] {
            assert!(heard(&mut paths, 1, millis) && heard(&mut paths, 2, millis));
        }
        assert_eq!(live(&paths, 200), [endpoint(1), endpoint(2)]);
        assert!(heard(&mut paths, 2, 600));
        assert_eq!(live(&paths, 800), [endpoint(2)]);
        assert_eq!(live(&paths, 5_000), [endpoint(2)], "one that returns is answered there");
        assert!(heard(&mut paths, 3, 5_000), "what is silent makes room");
        assert_eq!(live(&paths, 5_000), [endpoint(3)]);
    }

    #[test]
    fn each_address_that_is_asked_is_a_way_and_a_broadcast_is_none_of_its_own() {
        let asking = |host| {
            let local = Some(LocalAddress::V4([10, 1, 0, host].into()));
            (0, Ends { local, ..endpoint(1).1 })
        };
        let mut paths = Paths::default();
        for from in [endpoint(1), asking(8), endpoint(1), asking(9), endpoint(1)] {
            paths.note(paths.link(from, DEAD, at(0)).0, from, at(0));
        }
        assert_eq!(live(&paths, 0), [asking(8), asking(9)]);
    }

    #[test]
    fn a_copy_takes_no_living_way_away() {
        let mut paths = Paths::default();
        for network in 0..8 {
            assert!(heard(&mut paths, network, u64::from(network)));
        }
        let (link, may_open) = paths.link(endpoint(9), DEAD, at(10));
        assert_eq!((link.index(), may_open), (0, false));
        assert!(paths.link(endpoint(5), DEAD, at(10)).1);
        assert!(paths.link(endpoint(9), DEAD, at(500)).1);
    }
}
