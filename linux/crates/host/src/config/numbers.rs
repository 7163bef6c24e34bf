//! The numbers by which frames and the core name servers, links and groups.
//!
//! As long as a cluster has never changed its settings, a number is the place in the file. When the
//! settings change, names keep their numbers, and new names get numbers that the settings before
//! did not use. So all servers with the same settings in force have the same numbers, whatever the
//! order in their files.

use std::fmt::Write;

use lifesign_core::config::Config as EngineConfig;
use lifesign_core::group::{GroupId, GroupSet, MAX_GROUPS};
use lifesign_core::node::{LinkId, MAX_LINKS, MAX_NODES, MemberName, NodeId, NodeSet};
use lifesign_core::quorum::Quorum;
use lifesign_core::time::Duration;
use lifesign_net::link::udp::Delivery;
use serde::{Deserialize, Serialize};

use super::digest_extension::Mark;
use super::safety::{UnsafeError, first_word};
use super::{Config, Group, Link, LinkKind, Node, UdpLinkSettings};

/// The most groups that a change of the settings leaves running: the core needs one number.
pub const MOST_GROUPS: usize = lifesign_core::change::LOCK.index();

/// Which name has which number; an empty name where none has it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Stored", into = "Stored")]
pub struct Numbers {
    nodes: Vec<String>,
    links: Vec<String>,
    groups: Vec<String>,
    pub mark: Option<Mark>,
}

/// The format of [`Numbers`] in `NODE.settings`, in transfers and in the digest. The mark stands
/// behind the last number that a link can have, where late 0.1 counts it in without reading it.
#[derive(Serialize, Deserialize)]
struct Stored {
    nodes: Vec<String>,
    links: Vec<String>,
    groups: Vec<String>,
}

impl From<Numbers> for Stored {
    fn from(Numbers { nodes, mut links, groups, mark }: Numbers) -> Self {
        if let Some(mark) = mark {
            links.resize(MAX_LINKS, String::new());
            links.push(mark.text());
        }
        Self { nodes, links, groups }
    }
}

impl From<Stored> for Numbers {
    fn from(Stored { nodes, mut links, groups }: Stored) -> Self {
        let mark = links.get(MAX_LINKS).and_then(|text| serde_json::from_str(text).ok());
        if mark.is_some() {
            links.truncate(MAX_LINKS);
            while links.pop_if(|name| name.is_empty()).is_some() {}
        }
        Self { nodes, links, groups, mark }
    }
}

/// Settings with their numbers, as one server runs with them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Numbered {
    /// The settings. What stands at a number without a name is vacant.
    pub settings: Config,
    /// The numbers of the names.
    pub numbers: Numbers,
    /// The digest of everything on which servers must agree, the numbers included.
    pub digest: u32,
    /// The digest of the file, whatever the numbers are.
    pub plain: u32,
}

impl Numbers {
    /// Returns the numbers of a file by the places in it.
    #[must_use]
    pub fn of(file: &Config) -> Self {
        Self {
            nodes: file.nodes.iter().map(|node| node.name.clone()).collect(),
            links: file.links.iter().map(|link| link.name.clone()).collect(),
            groups: file.groups.iter().map(|group| group.name.clone()).collect(),
            mark: None,
        }
    }

    /// Returns the numbers of a file that comes after the settings with these.
    ///
    /// # Errors
    /// There is no room for the names of both.
    pub fn after(&self, file: &Self) -> Result<Self, String> {
        let room = file.groups.len().max(MOST_GROUPS);
        Ok(Self {
            nodes: carried("nodes", &self.nodes, &file.nodes, MAX_NODES)?,
            links: carried("links", &self.links, &file.links, MAX_LINKS)?,
            groups: carried("groups", &self.groups, &file.groups, room)?,
            mark: None,
        })
    }

    /// Returns whether a process that runs with these numbers can go on with `others`: none means
    /// two things.
    #[must_use]
    pub fn fit(&self, others: &Self) -> bool {
        let fit = |one: &[String], other: &[String]| {
            one.iter().enumerate().filter(|(_, name)| !name.is_empty()).all(|(at, name)| {
                let is_taken = other.get(at).is_some_and(|it| !it.is_empty() && it != name);
                let has_moved = other.iter().position(|it| it == name).is_some_and(|to| to != at);
                !is_taken && !has_moved
            })
        };
        fit(&self.nodes, &others.nodes)
            && fit(&self.links, &others.links)
            && fit(&self.groups, &others.groups)
    }

    /// Returns whether the node `name` can go on with the number `me`. One that was removed keeps
    /// running, and its number is free for another node.
    pub fn leave_to(&self, (me, name): (NodeId, &str)) -> bool {
        let is_vacant = self.nodes.get(me.index()).is_none_or(String::is_empty);
        self.node(name).map_or(is_vacant, |place| place == me)
    }

    /// Returns these numbers with that of the running node `name`, if it is not among them.
    pub fn with_node(mut self, (me, name): (NodeId, &str)) -> Self {
        if self.node(name).is_none() && self.leave_to((me, name)) {
            self.nodes.resize(self.nodes.len().max(me.index() + 1), String::new());
            name.clone_into(&mut self.nodes[me.index()]);
        }
        self
    }

    /// Returns the number of the server called `name`.
    #[must_use]
    pub fn node(&self, name: &str) -> Option<NodeId> {
        self.nodes.iter().position(|known| known == name).and_then(NodeId::at)
    }

    pub fn with_mark(self, mark: &Mark) -> Self {
        Self { mark: Some(mark.clone()), ..self }
    }

    fn text(&self) -> String {
        let mut text = String::from("numbers\n");
        let Stored { nodes, links, groups } = self.clone().into();
        for names in [nodes, links, groups] {
            // Names have no comma.
            let _ = writeln!(text, "{}", names.join(","));
        }
        text
    }
}

/// Returns names by their numbers: those of `before` keep them, and new ones get free ones.
fn carried(
    what: &str,
    before: &[String],
    names: &[String],
    room: usize,
) -> Result<Vec<String>, String> {
    let kept = before.iter().map(|name| if names.contains(name) { name.as_str() } else { "" });
    let mut after: Vec<&str> = kept.collect();
    for name in names.iter().filter(|name| !before.contains(name)) {
        let is_free = |at: &usize| {
            before.get(*at).is_none_or(String::is_empty)
                && after.get(*at).is_none_or(|it| it.is_empty())
        };
        let Some(at) = (0..room).find(is_free) else {
            return Err(format!(
                "the old and the new configuration together have more than {room} {what}: apply \
                 the removals first, and the additions in a second change"
            ));
        };
        after.resize(after.len().max(at + 1), "");
        after[at] = name;
    }
    while after.last().is_some_and(|name| name.is_empty()) {
        after.pop();
    }
    Ok(after.into_iter().map(str::to_owned).collect())
}

impl Numbered {
    /// Returns the settings of a file whose numbers are its places.
    #[must_use]
    pub fn first(file: Config) -> Self {
        let digest = file.digest();
        Self { numbers: Numbers::of(&file), digest, plain: digest, settings: file }
    }

    /// Returns the settings of a file with these numbers, for the server `me`, which has its place
    /// in them even if the file does not name it: then it has no vote, and may hold nothing.
    #[must_use]
    pub fn new(file: &Config, numbers: Numbers, me: (NodeId, &str)) -> Self {
        let (places, plain) = (Numbers::of(file), file.digest());
        let digest = if places == numbers {
            plain
        } else {
            file.with_routes(first_word(&(file.agreement() + &numbers.text())))
        };
        let order = Order::new(&places, &numbers, me.0);
        Self { settings: order.apply(file, me), numbers, digest, plain }
    }

    /// Returns the configuration of the engine on server `me`; see [`Config::engine_config`].
    ///
    /// # Errors
    /// As that.
    pub fn config(&self, me: NodeId, overshoot: Duration) -> Result<EngineConfig, UnsafeError> {
        let config = self.settings.engine_config(me, overshoot)?;
        Ok(EngineConfig { digest: self.digest, ..config })
    }

    /// Returns the groups that have a number but no name.
    #[must_use]
    pub fn vacant_groups(&self) -> GroupSet {
        let groups = GroupId::all().zip(&self.settings.groups);
        groups.filter(|(_, group)| group.name.is_empty()).map(|(id, _)| id).collect()
    }
}

impl Config {
    /// Returns these settings with a vacant entry for every group and link that there can be, so
    /// that those who count by them have room for what comes.
    #[must_use]
    pub fn with_room(mut self) -> Self {
        let promise = self.groups().map(|(_, group)| group.promise).min();
        let vacant = Group::vacant(promise.unwrap_or(self.timing.longest_promise));
        self.groups.resize(MAX_GROUPS, vacant);
        self.links.resize(MAX_LINKS, vacant_link());
        self
    }

    /// Returns the groups by their numbers, up to the last that is not vacant.
    pub fn groups_in_use(&self) -> &[Group] {
        &self.groups[..self.groups().last().map_or(0, |(id, _)| id.index() + 1)]
    }
}

/// Where the numbers of a file go.
pub(super) struct Order {
    nodes: Vec<usize>,
    links: Vec<usize>,
    groups: Vec<usize>,
    /// How many numbers of servers there are.
    count: usize,
}

impl Order {
    fn new(file: &Numbers, numbers: &Numbers, me: NodeId) -> Self {
        let places = |file: &[String], numbers: &[String]| -> Vec<usize> {
            // Every name of the file has a number.
            let place = |name: &String| numbers.iter().position(|it| it == name).unwrap_or(0);
            file.iter().map(place).collect()
        };
        Self {
            nodes: places(&file.nodes, &numbers.nodes),
            links: places(&file.links, &numbers.links),
            groups: places(&file.groups, &numbers.groups),
            count: numbers.nodes.len().max(me.index() + 1),
        }
    }

    pub(super) fn node(&self, node: NodeId) -> NodeId {
        let to = self.nodes.get(node.index()).copied().and_then(NodeId::at);
        to.filter(|_| !node.is_witness()).unwrap_or(node)
    }

    fn link(&self, link: LinkId) -> LinkId {
        self.links.get(link.index()).copied().and_then(LinkId::at).unwrap_or(link)
    }

    pub(super) fn group(&self, group: GroupId) -> GroupId {
        self.groups.get(group.index()).copied().and_then(GroupId::at).unwrap_or(group)
    }

    /// Returns a table by servers in the new order.
    pub(super) fn by_node<T: Clone + Default>(&self, table: &[T]) -> Vec<T> {
        placed(table.iter().cloned(), &self.nodes, self.count, T::default)
    }

    fn apply(&self, file: &Config, (me, name): (NodeId, &str)) -> Config {
        let mut settings = file.clone();
        let vacant = || Node { name: String::new(), votes: 0, fence: Vec::new() };
        settings.nodes = placed(file.nodes.iter().cloned(), &self.nodes, self.count, vacant);
        if let Some(own) = settings.nodes.get_mut(me.index()).filter(|own| own.name.is_empty()) {
            name.clone_into(&mut own.name);
        }
        settings.quorum = quorum(&settings, &file.quorum);
        let links = file.links.iter().map(|link| self.renumbered_link(link));
        settings.links = placed(links, &self.links, 0, vacant_link);
        for network in &mut settings.networks {
            network.links.iter_mut().for_each(|link| *link = self.link(*link));
        }
        if let Some(watchdog) = &mut settings.watchdog {
            watchdog.devices = self.by_node(&watchdog.devices);
        }
        let promise = file.groups.iter().map(|group| group.promise).min();
        let promise = promise.unwrap_or(file.timing.longest_promise);
        let groups = file.groups.iter().map(|group| group.renumbered(self));
        settings.groups = placed(groups, &self.groups, 0, || Group::vacant(promise));
        settings
    }

    fn renumbered_link(&self, link: &Link) -> Link {
        let mut link = link.clone();
        match &mut link.kind {
            LinkKind::Udp(udp) => {
                udp.adapters = self.by_node(&udp.adapters);
                udp.members.iter_mut().for_each(|(node, _)| *node = self.node(*node));
            }
            LinkKind::Ether(ether) => ether.adapters = self.by_node(&ether.adapters),
            LinkKind::Serial(serial) => {
                serial.devices = self.by_node(&serial.devices);
                serial.resets = serial.resets.iter().map(|node| self.node(node)).collect();
            }
        }
        link
    }
}

/// Returns what stands at each number: the entries at their `places`, and else what is `vacant`.
fn placed<T>(
    entries: impl Iterator<Item = T>,
    places: &[usize],
    least: usize,
    vacant: impl Fn() -> T,
) -> Vec<T> {
    let count = places.iter().map(|place| place + 1).max().unwrap_or(0).max(least);
    let mut table: Vec<T> = std::iter::repeat_with(vacant).take(count).collect();
    for (entry, place) in entries.zip(places) {
        table[*place] = entry;
    }
    table
}

/// Returns the quorum of a file with the votes at the numbers of `settings`.
fn quorum(settings: &Config, file: &Quorum) -> Quorum {
    let votes: Vec<u8> = settings.nodes.iter().map(|node| node.votes).collect();
    let witnesses = u8::try_from(file.witness_ids().len()).unwrap_or(0);
    let numbered = NodeId::all().zip(&settings.nodes);
    let absent: NodeSet =
        numbered.filter(|(_, node)| node.name.is_empty()).map(|(id, _)| id).collect();
    // Whoever accepts that both halves go on has said so in the file.
    let quorum = Quorum::new(&votes, witnesses, file.modules(), true);
    quorum.map_or_else(|_| file.clone(), |quorum| quorum.without(absent))
}

/// Returns what stands at the number of a link that there is not: nobody is on it.
fn vacant_link() -> Link {
    let nobody = UdpLinkSettings {
        adapters: Vec::new(),
        delivery: Delivery::Unicast,
        port: 0,
        members: Vec::new(),
    };
    Link { name: String::new(), kind: LinkKind::Udp(nobody) }
}

/// Returns the name of a server in frames: the first 4 bytes of SHA-256("lifesign member " + name).
/// That of a witness is made of its number, as its own file does not name it.
#[must_use]
pub fn member_name(member: NodeId, name: &str) -> MemberName {
    MemberName::of(member, name)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::sample::EXAMPLE;

    fn names(list: &str) -> Vec<String> {
        list.split(' ').filter(|name| !name.is_empty()).map(str::to_owned).collect()
    }

    fn file(text: &str) -> Config {
        Config::parse("test.toml", text).unwrap()
    }

    #[test]
    fn names_keep_their_numbers_and_new_ones_get_free_ones() {
        let carried = |before: &str, after: &str| {
            let before: Vec<String> = before.split(',').map(str::to_owned).collect();
            carried("groups", &before, &names(after), 4).map(|names| names.join(","))
        };
        assert_eq!(carried("a,b", "b a").unwrap(), "a,b", "another order");
        assert_eq!(carried("a,b,c", "c a d").unwrap(), "a,,c,d", "b's number is still in use");
        assert_eq!(carried("a,,c,d", "c a d e").unwrap(), "a,e,c,d");
        assert_eq!(carried("a,b,c", "a").unwrap(), "a");
        let refused = carried("a,b,c,d", "a b c e").unwrap_err();
        assert!(refused.contains("more than 4 groups"), "{refused}");
    }

    #[test]
    fn a_process_goes_on_only_where_no_number_means_two_things() {
        let numbers = |nodes: &str| Numbers {
            nodes: nodes.split(',').map(str::to_owned).collect(),
            ..Numbers::default()
        };
        for (before, after, fits) in [
            ("a,b", "a,b,c", true),
            ("a,b", "a", true),
            ("a,,c", "a,d,c", true),
            ("a,b", "b,a", false),
            ("a,b", "a,c", false),
        ] {
            assert_eq!(numbers(before).fit(&numbers(after)), fits, "{before} to {after}");
        }
    }

    /// Whatever the numbers are, all names mean the same.
    #[test]
    fn settings_mean_the_same_by_other_numbers() {
        let second = "[[group]]\nname = \"mail\"\naddresses = [\"10.77.0.101/24\"]\n\
                      prefer = [\"beta\"]\napart = [\"www\"]\n";
        let text = EXAMPLE.to_owned() + second;
        let settings = file(&text);
        let plain = Numbered::first(settings.clone());
        let numbers = Numbers {
            nodes: ["old", "alpha", "beta"].map(str::to_owned).into(),
            links: ["", "lan"].map(str::to_owned).into(),
            groups: ["mail", "", "www"].map(str::to_owned).into(),
            mark: None,
        };
        let numbers = numbers.after(&plain.numbers).unwrap();
        assert_eq!(numbers.nodes, ["", "alpha", "beta"]);
        let me = NodeId::new(2).unwrap();
        let other = Numbered::new(&settings, numbers, (me, "beta"));
        assert_ne!(other.digest, plain.digest);
        let (one, two) = (&plain.settings, &other.settings);
        for name in ["alpha", "beta"] {
            let [old, new] = [one, two].map(|it| it.node(name).unwrap());
            assert_ne!(old, new);
            let spec = |settings: &Config, me| {
                let link = settings.links.iter().find(|link| link.name == "lan").unwrap();
                settings.spec_of(link, me)
            };
            assert_eq!(spec(one, old), spec(two, new));
            assert!(
                two.quorum.is_met_by(NodeSet::EMPTY.with(new).with(NodeId::witness(0).unwrap()))
            );
        }
        let mail = &two.groups[0];
        assert_eq!(mail.prefer, [me]);
        assert!(mail.apart.contains(two.group("www").unwrap()));
        assert_eq!(other.vacant_groups(), GroupSet::EMPTY.with(GroupId::new(1).unwrap()));
        let config = other.config(me, Duration::from_micros(100)).unwrap();
        assert_eq!((config.groups.len(), config.links.len()), (3, 2));
        assert!(!config.quorum.nodes().contains(NodeId::new(0).unwrap()));
    }

    #[test]
    fn who_leaves_has_no_vote_and_holds_nothing() {
        let text = EXAMPLE.replace("prefer = [\"alpha\", \"beta\"]\n", "");
        let before = Numbered::first(file(&text));
        let alone =
            text.replace("[[node]]\nname = \"beta\"\n", "").replace("beta = \"10.77.0.2\", ", "");
        let alone = file(&alone);
        let numbers = before.numbers.after(&Numbers::of(&alone)).unwrap();
        let beta = NodeId::new(1).unwrap();
        let after = Numbered::new(&alone, numbers, (beta, "beta"));
        assert_eq!(after.digest, alone.digest(), "the servers that stay see a plain file");
        assert_eq!(after.settings.name_of(beta), "beta");
        let config = after.config(beta, Duration::from_micros(100)).unwrap();
        assert_eq!(config.quorum.count(NodeSet::EMPTY.with(beta)), 0);
        assert_eq!(config.groups[0].rank(beta), None);
    }

    #[test]
    fn each_node_keeps_the_interface_of_its_health_check() {
        let check = "[[group.ready]]\ninterface = { alpha = 'a0', beta = 'b0' }\n";
        let file = Config::parse("", &format!("{EXAMPLE}{check}")).unwrap();
        let numbers = Numbers { nodes: vec!["beta".into(), "alpha".into()], ..Numbers::of(&file) };
        let me = numbers.node("alpha").unwrap();
        let numbered = Numbered::new(&file, numbers, (me, "alpha")).settings;
        assert_eq!(numbered.groups[0].ready[0].probe.name(me), "interface a0");
    }
}
