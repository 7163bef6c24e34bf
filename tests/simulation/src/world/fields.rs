//! How the generator varies each field of the configuration, or why it does not.
//!
//! Each type is taken apart field by field, so a new one does not compile until it stands here.

use lifesign_core::config::Timing;
use lifesign_core::group::Guard;
use lifesign_host::config::action::Action;
use lifesign_host::config::health_check::Check;
use lifesign_host::config::model::Witness;
use lifesign_host::config::model::fence::Fence;
use lifesign_host::config::model::service::Replica;
use lifesign_host::config::{
    Callers, Config, Group, Link, LinkKind, Node, SerialLinkSettings, Service, UdpLinkSettings,
    Watchdog,
};

use super::file::File;
use super::{Replication, Setup, StorageFence, Wiring};
use crate::fault::{self, Edit};

#[derive(Clone, Copy, Debug)]
enum Decision {
    /// An edit gives this key another value.
    Key(&'static str),
    By(Edit),
    /// Its own fields stand here too.
    Within,
    /// No edit changes it, for this reason.
    Fixed(#[expect(dead_code, reason = "it is for the reader")] &'static str),
}

use Decision::{By, Fixed, Key, Within};

const NO_KEY: Decision = Fixed("no key gives it");

#[derive(Debug)]
struct Field {
    name: &'static str,
    value: String,
    decision: Decision,
}

macro_rules! decide {
    (
        $all:ident,
        $value:expr,
        $type:ident { $($field:ident: $decision:expr),* $(,)? } $($rest:tt)?
    ) => {
        let $type { $($field,)* $($rest)? } = $value;
        $($all.push(Field {
            name: concat!(stringify!($type), ".", stringify!($field)),
            value: format!("{:?}", $field),
            decision: $decision,
        });)*
    };
}

fn fields(config: &Config) -> Vec<Field> {
    let mut all = Vec::new();
    decide!(
        all,
        config,
        Config {
            cluster: Fixed("under another name it is another cluster, which `Neighbours` plays"),
            key_file: Key("Top.key_file"),
            state_dir: Key("Top.state_dir"),
            control: Key("Top.control"),
            record: Key("Top.record"),
            profile: Key("Top.profile"),
            enforcer: Key("Top.enforcer"),
            quorum: Key("FirstNode.votes"),
            fence_delay: Key("Top.fence_delay"),
            timing: Within,
            clock_error: Key("Timing.clock_error"),
            nodes: By(Edit::AddNode),
            witnesses: Within,
            links: Within,
            watchdog: By(Edit::Watchdog),
            ping: Key("Top.ping"),
            networks: Key("Top.network"),
            groups: By(Edit::RemoveGroup),
            notify: Key("Top.notify"),
            clients: Key("Top.client"),
        }
    );
    decide!(
        all,
        &config.timing,
        Timing {
            heartbeat: Key("Timing.heartbeat"),
            dead: Key("Timing.dead"),
            longest_promise: Key("Timing.longest_promise"),
            settle: Key("Timing.settle"),
            dispute: Key("Timing.dispute"),
            offer: Key("Timing.offer"),
        }
    );
    if let Some(watchdog) = &config.watchdog {
        // Its place in the file is private. The type is released, so it gets no other field.
        decide!(
            all,
            watchdog,
            Watchdog {
                devices: Key("Watchdog.device"),
                timeout: Key("Watchdog.timeout"),
                reset_limit: Key("Watchdog.reset_timeout"),
                required: Key("Watchdog.required"),
            }..
        );
    }
    of_members(&mut all, config);
    config.links.iter().for_each(|link| of_link(&mut all, link));
    config.groups.iter().for_each(|group| of_group(&mut all, group));
    all
}

fn of_members(all: &mut Vec<Field>, config: &Config) {
    for node in &config.nodes {
        decide!(
            all,
            node,
            Node { name: By(Edit::ReplaceNode), votes: Key("FirstNode.votes"), fence: Within }
        );
    }
    for fence in config.nodes.iter().flat_map(|node| &node.fence) {
        decide!(
            all,
            fence,
            Fence {
                kind: Key("Fence.agent"),
                span: NO_KEY,
                manner: Key("Fence.action"),
                level: Key("Fence.level"),
                parameters: Key("StorageFence.parameters"),
                secrets: Key("Fence.secrets"),
                limit: Key("Fence.timeout"),
                program: Key("Fence.agent"),
                tells: Key("Fence.action"),
            }
        );
    }
    for witness in &config.witnesses {
        decide!(
            all,
            witness,
            Witness {
                name: Fixed("a witness is known by its place in the file"),
                kind: Key("QuorumDisk.disk"),
            }
        );
    }
}

fn of_link(all: &mut Vec<Field>, link: &Link) {
    decide!(
        all,
        link,
        Link {
            name: Fixed("frames carry its number, and the networks of the world have fixed ones"),
            kind: Within,
        }
    );
    match &link.kind {
        LinkKind::Udp(udp) => {
            decide!(
                all,
                udp,
                UdpLinkSettings {
                    adapters: Key("Link.interface"),
                    delivery: Key("Link.delivery"),
                    port: Key("Link.port"),
                    members: By(Edit::MoveWitness),
                }
            );
        }
        LinkKind::Serial(serial) => {
            decide!(
                all,
                serial,
                SerialLinkSettings {
                    devices: Key("Wire.device"),
                    speed: Key("Wire.speed"),
                    low_latency: Key("Wire.low_latency"),
                    witness: Fixed("no drawn fault lays a cable"),
                    resets: Fixed("no drawn fault lays a cable"),
                }
            );
        }
        LinkKind::Ether(_) => unreachable!("the world's network carries frames, however they go"),
    }
}

fn of_group(all: &mut Vec<Field>, group: &Group) {
    decide!(
        all,
        group,
        Group {
            name: By(Edit::RenameGroup),
            guard: By(Edit::Guard(Guard::Stop)),
            is_guard_written: Fixed("only `check` reads it"),
            watchdog: Key("Group.watchdog"),
            fence_if_stuck: Key("Group.fence_if_stuck"),
            addresses: By(Edit::SwapAddresses),
            addresses_last: Key("Group.addresses_last"),
            routes: Key("Group.routes"),
            mac: Key("Group.mac"),
            prefer: By(Edit::Prefer),
            home: By(Edit::Prefer),
            failback: By(Edit::Failback),
            promise: Key("Group.promise"),
            conflict_probe: Key("Group.conflict_probe"),
            failure_window: Key("Group.failure_window"),
            moves: Key("Group.moves"),
            services: By(Edit::MoveService),
            everywhere: By(Edit::Everywhere),
            ready: Within,
            require_ready: Key("Group.require_ready"),
            actions: Within,
            callers: Within,
            with: By(Edit::With),
            apart: By(Edit::Apart),
            avoid: By(Edit::Avoid),
            remote: By(Edit::Remote),
        }
    );
    decide!(
        all,
        &group.callers,
        Callers { refresh: Key("Group.refresh"), tickle: Key("Group.tickle") }
    );
    of_programs(all, group);
}

fn of_programs(all: &mut Vec<Field>, group: &Group) {
    for check in &group.ready {
        decide!(
            all,
            check,
            Check {
                probe: Key("Ready.process"),
                interval: Key("Ready.interval"),
                limit: Key("Ready.timeout"),
                rise: Key("Ready.rise"),
                fall: Key("Ready.fall"),
                weight: Key("Ready.weight"),
            }
        );
    }
    for action in &group.actions {
        decide!(
            all,
            action,
            Action {
                command: Key("Action.command"),
                states: Key("Action.on"),
                priority: Key("Action.priority"),
                timeout: Key("Action.timeout"),
            }
        );
    }
    group.services.iter().for_each(|service| of_service(all, service));
}

fn of_service(all: &mut Vec<Field>, service: &Service) {
    const SAME_DATA: Decision = Fixed("other commands would be another database");
    decide!(
        all,
        service,
        Service {
            name: By(Edit::RenameService),
            agent: By(Edit::Successor),
            convention: Fixed("each seed draws commands or agents"),
            environment: Fixed("it follows from the agent and its parameters"),
            node_parameters: Key("Service.parameters"),
            is_unit_or_script: Fixed("the world has no systemd"),
            verifies_stop: Key("Service.verify_stop"),
            creates: Fixed("the world has no interfaces"),
            start: By(Edit::Successor),
            stop: By(Edit::Successor),
            monitor: By(Edit::Successor),
            start_limit: Key("Service.start_timeout"),
            stop_limit: Key("Service.stop_timeout"),
            monitor_limit: Key("Service.monitor_timeout"),
            left_out: Key("Service.monitor_timeout"),
            monitor_interval: Key("Service.monitor_interval"),
            check_level: Key("Service.check_level"),
            restarts: Key("Service.restarts"),
            replica: Within,
        }
    );
    if let Some(replica) = &service.replica {
        decide!(
            all,
            replica,
            Replica {
                start: SAME_DATA,
                stop: SAME_DATA,
                follow: SAME_DATA,
                score: SAME_DATA,
                copy: SAME_DATA,
                wait_for: SAME_DATA,
                caught_up: SAME_DATA,
                follow_limit: Key("Service.follow_timeout"),
                lag_limit: Key("Service.lag_limit"),
                min_score: Fixed("every replica begins without data"),
                state_dir: NO_KEY,
            }
        );
    }
}

/// Returns setups whose files have every table between them.
fn setups() -> [Setup; 5] {
    let plain = Setup { groups: 2, links: 2, has_agreement: true, ..Setup::standard(2, 1) };
    let fenced = Setup { guard: Guard::Fence, has_fence_agents: true, ..plain.clone() };
    [
        Setup { nodes: 3, spare_servers: 1, spare_witnesses: 1, has_agents: true, ..plain.clone() },
        Setup {
            wiring: Some(Wiring::NullModem),
            action_us: Some(1),
            watchdog: Some(true),
            ..plain.clone()
        },
        Setup { witnesses: 0, has_quorum_disk: true, data: Some(Replication::Scored), ..plain },
        Setup { witnesses: 0, fence_delay_ms: Some(1000), ..fenced.clone() },
        Setup { storage_fence: Some(StorageFence::Alone), ..fenced },
    ]
}

fn fields_of(file: File, setup: &Setup) -> Vec<Field> {
    fields(&file.load(setup).unwrap().loaded.settings)
}

#[test]
fn each_edit_that_is_named_here_changes_its_field() {
    let mut unchanged = std::collections::BTreeMap::new();
    for setup in setups() {
        let (file, values) = (File::new(&setup, 0), |fields: &[Field], name| -> Vec<String> {
            fields
                .iter()
                .filter(|field| field.name == name)
                .map(|field| field.value.clone())
                .collect()
        });
        let before = fields_of(file.clone(), &setup);
        for Field { name, decision, .. } in &before {
            let edit = match *decision {
                Key(key) => Edit::Key(fault::Key::named(key).unwrap()),
                By(edit) => edit,
                Within | Fixed(_) => continue,
            };
            let after = file.edited(0, edit, &setup).map(|file| fields_of(file, &setup));
            let is_changed =
                after.is_some_and(|after| values(&after, *name) != values(&before, *name));
            *unchanged.entry(*name).or_insert(true) &= !is_changed;
        }
    }
    unchanged.retain(|_, is_unchanged| *is_unchanged);
    assert!(unchanged.is_empty(), "{unchanged:?}");
}

#[test]
fn each_edit_makes_a_file_that_check_accepts() {
    let is_possible = |edit: &Edit| setups().iter().any(|setup| super::can_edit(setup, 0, *edit));
    assert_eq!(Edit::all().filter(|edit| !is_possible(edit)).collect::<Vec<_>>(), []);
}
