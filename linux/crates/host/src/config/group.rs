//! `[[group]]`.

use lifesign_core::group::{Failback, Guard, MAX_GROUPS};
use lifesign_core::node::NodeId;
use lifesign_core::time::Duration;
use lifesign_net::virtual_ip::{MAX_ADDRESSES, ServiceAddress, is_link_local};
use toml::Spanned;
use toml::de::DeValue;

use super::callers::Callers;
use super::link_local::is_same;
use super::mac::{self, RawMac};
use super::members::{Members, Names};
use super::mistake::Mistakes;
use super::placement::{self, Place};
use super::profile::Profile;
use super::table::{Misfit, Table, parsed_of};
use super::watchdog::{self, Watchdog};
use super::{
    Group, Network, Service, action, built_in, everywhere, health_check, network, replica,
    reservation, routing, safety, service, value,
};
use crate::config::table::unknown_word;
use crate::config::timing::{RawTiming, check_promise};

/// What the groups of a file rest on.
#[derive(Debug)]
pub(super) struct Basis<'b> {
    /// The cluster's name.
    pub(super) cluster: &'b str,
    pub(super) members: &'b Members,
    pub(super) base: Profile,
    pub(super) timing: &'b RawTiming,
    pub(super) watchdog: Option<&'b Watchdog>,
}

const SPANS: [&str; 3] = ["promise", "conflict_probe", "failure_window"];

/// Reads one of [`SPANS`].
fn span(key: &str) -> impl Fn(&str) -> Result<Duration, Misfit> {
    move |text| match (key, text) {
        ("conflict_probe", "off") => Ok(Duration::ZERO),
        _ => value::span(text),
    }
}

/// Reads the groups.
pub(super) fn read(
    top: &mut Table<'_>,
    basis: &Basis<'_>,
    networks: &mut [Network],
    mistakes: &mut Mistakes,
) -> Vec<Group> {
    let mut reader = Reader {
        names: Names::new("group"),
        addresses: Vec::new(),
        instances: Vec::new(),
        routing: routing::Reader::default(),
        groups: Vec::new(),
        places: Vec::new(),
        macs: Vec::new(),
    };
    for table in group_tables(top, mistakes) {
        reader.read(table, basis, networks, mistakes);
    }
    placement::resolve(&mut reader.groups, &reader.places, mistakes);
    mac::settle(basis.cluster, &mut reader.groups, &reader.macs, mistakes);
    reader.groups
}

/// The groups that were read so far, and what they have taken.
struct Reader {
    names: Names,
    addresses: Vec<Spanned<ServiceAddress>>,
    instances: Vec<Spanned<String>>,
    routing: routing::Reader,
    groups: Vec<Group>,
    places: Vec<Place>,
    macs: Vec<Option<RawMac>>,
}

impl Reader {
    fn read(
        &mut self,
        mut table: Table<'_>,
        &Basis { cluster, members, base, timing, watchdog }: &Basis<'_>,
        networks: &mut [Network],
        mistakes: &mut Mistakes,
    ) {
        let name = self.names.read(&mut table, mistakes);
        let guard = table.parsed("guard", mistakes, guard_of);
        let addresses = read_addresses(&mut table, members, &mut self.addresses, mistakes);
        let callers = Callers::read(&mut table, &addresses, mistakes);
        self.macs.push(RawMac::read(&mut table, &addresses, mistakes));
        network::seat(&mut table, &addresses, members, networks, mistakes);
        let routes = self.routing.read(&mut table, mistakes);
        let mut place = Place::read(&mut table, mistakes);
        let (prefer, home, failback) = read_order(&mut table, &place, members, mistakes);
        let [promise, probe, window] = SPANS.map(|key| table.parsed(key, mistakes, span(key)));
        let moves = read_moves(&mut table, &place, prefer.len(), mistakes);
        let addresses_last = table.boolean("addresses_last", false, mistakes);
        let [everywhere, services] =
            service::read(&mut table, (cluster, &name), members, &mut self.instances, mistakes);
        let remote = replica::read_group(&mut table, &services, (members, &prefer), mistakes);
        let guard = guard.map_or_else(|| default_guard(&services), Spanned::into_inner);
        let follows = place.follows();
        reservation::check_group(&table, (&services, guard, follows), &self.groups, mistakes);
        let (ready, require_ready) = health_check::read(&mut table, &mut place, members, mistakes);
        let actions = action::read(&mut table, members, mistakes);
        built_in::check(&services, &addresses, members, &prefer, mistakes);
        check_content(&mut table, guard, [&everywhere, &services], mistakes);
        let is_guarded = watchdog::read_guarded(&mut table, guard, watchdog, mistakes);
        let overshoot = watchdog.filter(|_| is_guarded).map(Watchdog::overshoot);
        let promise = own_promise(&table, promise, (guard, &services, overshoot), timing, mistakes);
        let ready = [everywhere::checks(&name, &everywhere), ready].concat();
        self.groups.push(Group {
            name,
            guard,
            is_guard_written: table.has("guard"),
            watchdog: is_guarded,
            fence_if_stuck: read_fence_if_stuck(&mut table, guard, mistakes),
            addresses,
            addresses_last,
            routes,
            prefer,
            home,
            failback,
            conflict_probe: probe.map_or_else(|| base.conflict_probe(), Spanned::into_inner),
            failure_window: window.map_or(FAILURE_WINDOW, Spanned::into_inner),
            moves,
            ready: ready.into_iter().chain(reservation::checks(&services)).collect(),
            require_ready,
            actions,
            services,
            everywhere,
            callers,
            remote,
            ..Group::vacant(promise)
        });
        table.finish(mistakes);
        self.places.push(place);
    }
}

/// Returns the promise of a group, checked. The cluster's own one has been checked where it stands.
fn own_promise(
    table: &Table<'_>,
    given: Option<Spanned<Duration>>,
    (guard, services, overshoot): (Guard, &[Service], Option<Duration>),
    timing: &RawTiming,
    mistakes: &mut Mistakes,
) -> Duration {
    let default = safety::default_promise(guard, services, overshoot, timing);
    let promise = given.unwrap_or_else(|| Spanned::new(table.span(), default));
    if *promise.get_ref() != timing.promise {
        check_promise(&promise, mistakes);
    }
    promise.into_inner()
}

fn read_fence_if_stuck(table: &mut Table<'_>, guard: Guard, mistakes: &mut Mistakes) -> bool {
    let is_on = table.boolean("fence_if_stuck", false, mistakes);
    if is_on && guard != Guard::Fence {
        let hint = "write `guard = \"fence\"`, or leave it out";
        table.refuse("fence_if_stuck", "a group that fences no node", hint, mistakes);
    }
    is_on
}

fn default_guard(services: &[Service]) -> Guard {
    if services.iter().any(|it| it.disk().is_some()) {
        Guard::Fence
    } else if services.iter().any(|it| it.database().is_some()) {
        Guard::Stop
    } else {
        Guard::Address
    }
}

fn guard_of(text: &str) -> Result<Guard, Misfit> {
    match text {
        "address" => Ok(Guard::Address),
        "stop" => Ok(Guard::Stop),
        "fence" => Ok(Guard::Fence),
        _ => Err(unknown_word("guard", text, &["address", "stop", "fence"])),
    }
}

fn is_empty(value: &Spanned<DeValue<'_>>) -> bool {
    matches!(value.get_ref(), DeValue::Array(array) if array.iter().next().is_none())
}

/// Notes if a group has nothing to move, or a guard that guards nothing.
fn check_content(
    table: &mut Table<'_>,
    guard: Guard,
    [everywhere, services]: [&[Service]; 2],
    mistakes: &mut Mistakes,
) {
    let runs_only_everywhere = services.is_empty() && !everywhere.is_empty();
    let has_address = table.value("addresses").is_some_and(|value| !is_empty(value));
    let has_service = table.has("service");
    if !has_address && !has_service {
        mistakes
            .add(table.span(), "this group is empty")
            .hint("add addresses = [\"10.0.0.100/24\"] or a `[[group.service]]`");
    } else if guard == Guard::Address && !has_address && !runs_only_everywhere {
        mistakes.add(table.span(), "guard = \"address\" needs a virtual IP, and this group has \
            none").hint(
            "write guard = \"stop\": the services must have stopped before they start elsewhere",
        );
    } else if guard == Guard::Stop && !has_service {
        mistakes
            .add(table.span(), "guard = \"stop\" needs a service, and this group has none")
            .hint("leave `guard` out, or add a `[[group.service]]`");
    }
}

/// Returns the tables of the groups, and notes if they have more addresses than one machine can
/// serve, which may have to serve them all.
fn group_tables<'t>(top: &mut Table<'t>, mistakes: &mut Mistakes) -> Vec<Table<'t>> {
    let groups = top.tables("group", MAX_GROUPS, mistakes);
    let mut count = 0;
    let total: usize = groups.iter().map(|group| group.len_of("addresses")).sum();
    let first = groups.iter().find(|group| {
        count += group.len_of("addresses");
        count > MAX_ADDRESSES
    });
    if let Some(group) = first {
        mistakes
            .add(group.span(), format!("{total} virtual IPs are too many"))
            .label(format!("all groups together can have {MAX_ADDRESSES}"))
            .hint("run a second cluster on other nodes for the rest");
    }
    groups
}

fn read_addresses(
    table: &mut Table<'_>,
    members: &Members,
    taken: &mut Vec<Spanned<ServiceAddress>>,
    mistakes: &mut Mistakes,
) -> Vec<ServiceAddress> {
    let Some(texts) = table.texts("addresses", mistakes) else { return Vec::new() };
    let mut addresses = Vec::new();
    for text in texts.get_ref().iter().take(MAX_ADDRESSES.saturating_sub(taken.len())) {
        let Some(address) = parsed_of(text, "addresses", mistakes, value::service_address) else {
            continue;
        };
        let ip = address.get_ref().ip;
        if let Some(first) = taken.iter().find(|it| is_same(it.get_ref(), address.get_ref())) {
            let mistake = mistakes
                .add(text.span(), format!("the virtual IP {ip} appears twice"))
                .label("the second")
                .other(first.span(), "the first");
            if is_link_local(ip) {
                mistake.hint("it may appear once per interface: add `@INTERFACE` to each");
            }
        } else if let Some(member) = members.addresses.iter().find(|other| *other.get_ref() == ip) {
            mistakes
                .add(text.span(), format!("the virtual IP {ip} is a member's own address"))
                .label("a virtual IP must be an unused address")
                .other(member.span(), "the member's address");
        } else {
            taken.push(address.clone());
        }
        addresses.push(address.into_inner());
    }
    addresses
}

/// Reads who may hold a group, where it is at home, and whether it returns; its leader decides if
/// it follows one.
fn read_order(
    table: &mut Table<'_>,
    place: &Place,
    members: &Members,
    mistakes: &mut Mistakes,
) -> (Vec<NodeId>, Option<NodeId>, Failback) {
    if place.follows() {
        return (NodeId::all().take(members.nodes.len()).collect(), None, Failback::Off);
    }
    let prefer = read_prefer(table, members, mistakes);
    let home = prefer.first().filter(|_| table.has("prefer")).copied();
    (prefer, home, read_failback(table, mistakes))
}

fn read_prefer(table: &mut Table<'_>, members: &Members, mistakes: &mut Mistakes) -> Vec<NodeId> {
    let Some(names) = table.texts("prefer", mistakes) else {
        return NodeId::all().take(members.nodes.len()).collect();
    };
    if names.get_ref().is_empty() {
        mistakes
            .add(names.span(), "`prefer` names no node")
            .hint("name the nodes that may hold the group, or leave the key out for all nodes");
    }
    let mut order: Vec<NodeId> = Vec::new();
    for name in names.get_ref() {
        let Some(node) = members.node(name, mistakes) else { continue };
        if order.contains(&node) {
            mistakes.add(name.span(), format!("`prefer` names {:?} twice", name.get_ref()));
        } else {
            order.push(node);
        }
    }
    order
}

fn read_failback(table: &mut Table<'_>, mistakes: &mut Mistakes) -> Failback {
    let hold_off = table.parsed("hold_off", mistakes, value::span);
    let hold_off = hold_off.map_or(HOLD_OFF, Spanned::into_inner);
    let word = table.parsed_plain("failback", mistakes, |text| match text {
        "off" | "false" | "no" => Ok(Failback::Off),
        "on" | "true" | "yes" => Ok(Failback::After(hold_off)),
        _ => Err(unknown_word("failback", text, &["off", "on"])),
    });
    word.map_or(Failback::Off, Spanned::into_inner)
}

const HOLD_OFF: Duration = Duration::from_millis(300_000);

/// Reads how often a group that `nodes` may hold may move because of failures, if it follows none.
fn read_moves(table: &mut Table<'_>, place: &Place, nodes: usize, mistakes: &mut Mistakes) -> u32 {
    let nodes = if place.follows() { 1 } else { nodes };
    let least = u32::try_from(nodes).unwrap_or(u32::MAX).max(1);
    let Some(moves) = table.integer("moves", 1..=1000, mistakes) else { return MOVES.max(least) };
    let number = u32::try_from(*moves.get_ref()).unwrap_or(u32::MAX);
    if number < least {
        mistakes
            .add(moves.span(), format!("`moves` is less than the {least} nodes of this group"))
            .label("each node must be able to try the group once")
            .hint(format!("write {least} or more, or let `prefer` name fewer nodes"));
    }
    number
}

/// How long failures count.
const FAILURE_WINDOW: Duration = Duration::from_millis(600_000);
/// How often a group may move because of failures.
const MOVES: u32 = 4;
