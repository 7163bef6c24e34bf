//! What people do to the network of a server, and whether the server is still what it was.

use super::gateway;
use super::scenery::GROUPS;
use super::stage::{Outcome, Stage};
use super::view::State;
use lifesign_tests::random::Random;

/// The adapter that clients use.
const ADAPTER: &str = "eth0";

/// An adapter on the same switch, with an address of another subnet.
const SECOND: &str = "second";

impl Stage {
    /// Flushes the firewall of a server, and loads the server's own rules again.
    pub(super) fn firewall_flushed(&mut self, random: &mut Random) -> Outcome {
        let name = random.pick(self.shape.nodes());
        self.note_deed(format!("flush the firewall of {name}"));
        self.trial.run_on(name, "nft flush ruleset");
        gateway::load_firewall(&mut self.trial, name);
        self.settle(&format!("the firewall of {name} was flushed"))
    }

    /// Takes all addresses from the adapter of a server, and gives it its own again after a while.
    pub(super) fn network_restarted(&mut self, random: &mut Random) -> Outcome {
        let name = random.pick(self.shape.nodes());
        let own = self.own_addresses(name);
        self.note_deed(format!("restart the network of {name}"));
        self.trial.run_on(name, &format!("ip address flush dev {ADAPTER}"));
        self.wait(random.below(MOST_AWAY_MS))?;
        for address in own {
            self.trial.run_on(name, &format!("ip address add {address} dev {ADAPTER}"));
        }
        self.settle(&format!("the network of {name} is back"))
    }

    /// Gives a holder a second adapter on the switch of the first, by which its kernel could answer
    /// for what another server holds once its daemon stands still.
    pub(super) fn adapter_comes(&mut self, random: &mut Random) -> Outcome {
        let group = usize::try_from(random.below(GROUPS.len() as u64)).unwrap_or(0);
        let name = self.holder(group)?;
        self.note_deed(format!("{name} gets a second adapter"));
        for line in [
            format!("ip link add link {ADAPTER} name {SECOND} type macvlan mode bridge"),
            format!("ip link set {SECOND} up"),
            // Its route is none of those that the server had before.
            format!("ip address add 10.99.0.1/24 dev {SECOND} metric 50"),
        ] {
            self.trial.run_on(name, &line);
        }
        // With a strict filter it would ignore the clients anyway.
        let machine = self.trial.cluster_mut().lab_mut().machine(name);
        gateway::set_sysctl(machine, &format!("conf/{SECOND}/rp_filter"), "0");
        self.settle(&format!("{name} has a second adapter"))?;
        self.freeze(name);
        self.settle(&format!("the daemon of {name}, with two adapters, stands still"))?;
        self.thaw(name);
        self.settle(&format!("the daemon of {name}, with two adapters, goes on"))?;
        self.note_deed(format!("{name} loses the second adapter"));
        self.trial.run_on(name, &format!("ip link delete {SECOND}"));
        self.settle(&format!("the second adapter of {name} is gone"))
    }

    /// Returns the addresses of version 4 that a server has for itself, with their prefixes.
    fn own_addresses(&mut self, name: &str) -> Vec<String> {
        let said = self.trial.run_on(name, &format!("ip -4 -o address show dev {ADAPTER}"));
        let addresses = said.lines().filter_map(|line| line.split_whitespace().nth(3));
        // Those of groups stand alone.
        addresses.filter(|it| !it.ends_with("/32")).map(str::to_owned).collect()
    }

    /// Says which servers lack an address or a route that they had, or have more than that.
    pub(super) fn audit_hosts(&mut self) -> Vec<String> {
        let mut complaints = Vec::new();
        for name in self.shape.nodes() {
            if self.state(name) != State::Up {
                continue;
            }
            let routes = self.trial.run_on(name, "ip -4 route");
            let mut all: Vec<&str> = routes.lines().filter(|it| !it.contains(" metric ")).collect();
            let own = self.own_addresses(name);
            all.extend(own.iter().map(String::as_str));
            all.sort_unstable();
            let now = all.join("; ");
            let before = self.hosts.entry(name).or_insert_with(|| now.clone());
            if *before != now {
                complaints.push(format!("{name}: it had {before}, and has {now}"));
            }
        }
        complaints
    }
}

/// For how long a server has no address, in milliseconds.
const MOST_AWAY_MS: u64 = 2_000;
