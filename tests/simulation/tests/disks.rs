//! Shared disks, with real nodes and witnesses: storage fences, unfencing, and the fencing that a
//! lock manager requests.

use lifesign_core::admin::AdminCommand;
use lifesign_core::group::{GroupId, Guard, Role};
use lifesign_node::Refusal;
use lifesign_node::alert::Alert;
use lifesign_tests::world::StorageFence;
use lifesign_tests::world::cluster::ticks;
use lifesign_tests::world::cluster::{Cluster, accidents};

use crate::changes::{GROUP_LEFT, ONE, THREE, TWO_AND_WITNESS};
use lifesign_tests::world::cluster::FOR_EVER;

#[track_caller]
fn live(world: &mut Cluster, span: u64) {
    if let Err(wrong) = world.pass(span) {
        panic!("{wrong}");
    }
}

/// Lets a cluster live on, after which this server must write to the first file system, or none.
#[track_caller]
fn expect(world: &mut Cluster, server: Option<usize>) {
    live(world, 400);
    assert_eq!(world.writer(0).map(usize::from), server, "{}", world.told());
}

fn running(file: usize) -> Cluster {
    let mut world = Cluster::with_shared_disk(7, file, StorageFence::Alone);
    expect(&mut world, Some(0));
    world
}

fn is_registered(world: &Cluster, server: usize) -> bool {
    world.shared.registered[server]
}

fn role(world: &Cluster, server: usize) -> Role {
    world.node(server).unwrap().engine().group(GroupId::at(0).unwrap()).unwrap().role()
}

fn has_alert(world: &Cluster, server: usize, alert: Alert) -> bool {
    world.node(server).unwrap().alerts().iter().any(|it| it.0 == alert)
}

#[test]
fn no_old_mount_writes_in_accidents_that_overlap() {
    let only = std::env::var("LIFESIGN_SEED").ok().and_then(|text| text.parse().ok());
    let (seeds, mut mounts) = (only.map_or(0..120, |seed| seed..seed + 1), 0);
    for seed in seeds.clone() {
        let file = if seed % 2 == 0 { TWO_AND_WITNESS } else { THREE };
        mounts += accidents::play_with_shared_disk(seed, file)
            .unwrap_or_else(|wrong| panic!("seed {seed}: {wrong}"));
    }
    assert!(mounts > 4 * (seeds.end - seeds.start - 1), "only {mounts} mounts");
}

#[test]
fn a_server_that_is_back_in_the_same_start_is_fenced_again() {
    let world = &mut running(TWO_AND_WITNESS);
    for frozen in [0, 1, 0, 1] {
        world.pause(frozen, world.now + 500);
        expect(world, Some(1 - frozen));
        expect(world, Some(1 - frozen));
        assert!(!is_registered(world, frozen) && world.says_good(frozen));
    }
}

/// The third server has fenced the first, and does not hear that it is back and holds the group.
#[test]
fn a_fence_does_not_count_for_a_later_claim() {
    let world = &mut running(THREE);
    let take = |world: &mut Cluster, server: usize| {
        world.order(server, |node, id, now| node.order_takeover(Some(id), now));
        expect(world, Some(server));
    };
    world.pause(0, world.now + 900);
    world.cut_between(0, 2);
    expect(world, Some(1));
    take(world, 2);
    live(world, 200);
    take(world, 1);
    take(world, 0);
    world.pause(0, FOR_EVER);
    world.order(1, |node, _, now| node.order_standby(None, now));
    // The third may have been fenced itself, and tries again after a pause.
    live(world, 5000);
    expect(world, Some(2));
}

/// Returns a cluster in which the first server knows only that the second has left. That one has
/// started again, has taken the group, and hangs.
fn with_a_holder_that_had_left(fence: StorageFence) -> Cluster {
    let mut world = Cluster::with_shared_disk(7, GROUP_LEFT, fence);
    world.for_all(|quirks| quirks.cannot_fence = true);
    expect(&mut world, Some(0));
    world.leave_until(1, world.now + 50);
    live(&mut world, 40);
    world.part(0b01);
    expect(&mut world, Some(1));
    world.pause(1, FOR_EVER);
    world.part(0);
    world
}

#[test]
fn a_server_that_has_left_is_fenced_too() {
    expect(&mut with_a_holder_that_had_left(StorageFence::Alone), Some(0));
}

#[test]
fn a_server_that_has_left_is_not_switched_off() {
    let world = &mut Cluster::with_shared_disk(7, GROUP_LEFT, StorageFence::AfterPower);
    expect(world, Some(0));
    world.order(0, |node, _, now| node.order_standby(None, now));
    expect(world, Some(1));
    world.leave_until(0, world.now + 50);
    live(world, 40);
    world.cut_between(0, 1);
    live(world, 20);
    world.pause(0, FOR_EVER);
    let start = |world: &Cluster| world.node(0).unwrap().engine().member().sequence.boot();
    let before = start(world);
    for command in [AdminCommand::Disable, AdminCommand::Enable] {
        world.order(1, |node, id, now| node.order_cluster(&command(id), now).unwrap());
        live(world, 50);
    }
    expect(world, Some(1));
    assert!(!is_registered(world, 0));
    assert_eq!(start(world), before);
}

#[test]
fn a_server_that_has_left_is_removed_only_while_another_holds_its_groups() {
    let is_removed = |world: &mut Cluster| {
        world.apply(0, ONE);
        live(world, 600);
        world.node(0).unwrap().engine().config().quorum.nodes().len() == 1
    };
    let world = &mut with_a_holder_that_had_left(StorageFence::Alone);
    world.quirks(0).cannot_register = true;
    live(world, 100);
    assert!(!is_removed(world), "{}", world.told());
    let world = &mut running(GROUP_LEFT);
    world.leave_until(1, FOR_EVER);
    live(world, 100);
    assert!(is_removed(world), "{}", world.told());
}

#[test]
fn a_fence_counts_for_a_removal_only_until_the_group_is_let_go() {
    for is_let_go in [false, true] {
        let world = &mut with_a_holder_that_had_left(StorageFence::Alone);
        expect(world, Some(0));
        world.quirks(0).cannot_register = true;
        if is_let_go {
            let disable = AdminCommand::Disable;
            world.order(0, |node, id, now| node.order_cluster(&disable(id), now).unwrap());
            expect(world, None);
        }
        world.apply(0, ONE);
        live(world, 600);
        let nodes = world.node(0).unwrap().engine().config().quorum.nodes();
        assert_eq!(nodes.len(), if is_let_go { 2 } else { 1 }, "{}", world.told());
    }
}

#[test]
fn a_leave_message_does_not_become_proof_when_storage_fences_are_given_up() {
    let world = &mut with_a_holder_that_had_left(StorageFence::AfterPower);
    (world.quirks(0).cannot_fence, world.quirks(0).lacks_storage_fences) = (false, true);
    world.reconfigure(0);
    world.shared.registered[0] = true;
    expect(world, Some(0));
}

/// The first server claims both groups, and has a quorum for the second alone.
#[test]
fn a_fence_does_not_count_for_a_claim_that_had_no_quorum() {
    let (world, second) = (&mut running(THREE), GroupId::at(1).unwrap());
    world.order(1, |node, id, now| node.order_takeover(Some(id), now));
    world.order(1, |node, _, now| node.order_standby(Some(second), now));
    world.order(2, |node, _, now| node.order_standby(None, now));
    world.order(0, |node, _, now| node.order_cluster(&AdminCommand::Disable(second), now));
    expect(world, Some(1));
    world.cut_between(0, 1);
    // The second server asks for its registration each 100 ticks, and must not find it gone.
    live(world, 150);
    world.order(0, |node, _, now| node.order_cluster(&AdminCommand::Enable(second), now));
    while is_registered(world, 1) {
        live(world, 1);
        assert!(world.now < 2000, "{}", world.told());
    }
    live(world, 5);
    assert_eq!(world.running(0), [1], "{}", world.told());
    world.shared.registered[1] = true;
    world.pause(1, FOR_EVER);
    expect(world, Some(0));
}

#[test]
fn a_holder_that_has_lost_its_registration_mounts_anew() {
    let world = &mut running(GROUP_LEFT);
    world.restart(1, FOR_EVER);
    world.shared.registered[0] = false;
    live(world, 400);
    expect(world, Some(0));
    assert_eq!(world.shared.mounts(0), 2);
}

#[test]
fn a_server_with_an_old_mount_is_not_unfenced_for_another_group() {
    let world = &mut running(TWO_AND_WITNESS);
    world.order(0, |node, _, now| node.order_takeover(None, now));
    expect(world, Some(0));
    world.quirks(0).stuck = 0b10;
    world.pause(0, world.now + 500);
    expect(world, Some(1));
    live(world, 200);
    world.restart(1, FOR_EVER);
    expect(world, None);
    assert!(!is_registered(world, 0));
    assert!(has_alert(world, 0, Alert::UnfencingWaits(GroupId::at(1).unwrap())));
    world.quirks(0).stuck = 0;
    expect(world, Some(0));
}

/// The new holder is suspended at each moment of its start, and wakes up cut off.
#[test]
fn a_machine_that_was_suspended_does_not_mount_on_its_old_authority() {
    for moment in 0..14 {
        let world = &mut running(GROUP_LEFT);
        world.quirks(1).storage_delay = 2;
        world.order(1, |node, id, now| node.order_takeover(Some(id), now));
        while !matches!(role(world, 1), Role::Starting(_)) {
            live(world, 1);
        }
        live(world, moment);
        world.suspend(1, world.now + 600);
        world.part(0b10);
        expect(world, Some(0));
        expect(world, Some(0));
    }
}

#[test]
fn a_server_that_loses_its_quorum_does_not_register() {
    let world = &mut running(GROUP_LEFT);
    world.quirks(1).storage_delay = 100;
    world.restart(0, FOR_EVER);
    live(world, 60);
    world.part(0b10);
    expect(world, None);
    assert!(!is_registered(world, 1));
}

#[test]
fn a_server_that_cannot_register_says_so_and_leaves_the_group_to_another() {
    let world = &mut running(GROUP_LEFT);
    world.quirks(1).cannot_register = true;
    world.order(1, |node, id, now| node.order_takeover(Some(id), now));
    expect(world, Some(0));
    assert!(has_alert(world, 1, Alert::UnfencingFailed(0)), "{}", world.told());
}

/// Has a server request the fencing of the other one, as it has done for `waited` ticks.
fn request(world: &mut Cluster, server: usize, waited: u64) -> Option<Result<bool, Refusal>> {
    world.order(server, |node, id, now| {
        let config = node.engine().config();
        let other = config.quorum.nodes().without(config.me).iter().next().unwrap();
        node.order_fence((id, other), ticks(waited), now)
    })
}

#[test]
fn of_two_servers_that_want_each_other_fenced_one_is() {
    // Whole, cut between the servers, and with either one alone.
    for (cut, survivor) in [(None, 0), (Some(0), 0), (Some(0b01), 1), (Some(0b10), 0)] {
        let world = &mut Cluster::new(7, GROUP_LEFT, Guard::Fence);
        live(world, 400);
        match cut {
            Some(0) => world.cut_between(0, 1),
            side => world.part(side.unwrap_or(0)),
        }
        live(world, 15);
        let mut is_asking = [true; 2];
        for waited in 0..200 {
            for (server, asks) in is_asking.iter_mut().enumerate() {
                *asks = *asks && request(world, server, waited) == Some(Ok(false));
            }
            live(world, 1);
            assert!(world.node(survivor).is_some(), "{cut:?}: {}", world.told());
        }
        assert_eq!(is_asking, [false; 2], "{cut:?}: {}", world.told());
    }
}

#[test]
fn a_request_is_not_met_by_an_earlier_fence_and_ends_with_its_asker() {
    let world = &mut Cluster::new(7, GROUP_LEFT, Guard::Fence);
    live(world, 400);
    world.restart(0, FOR_EVER);
    live(world, 200);
    assert_eq!(request(world, 1, 0), Some(Ok(false)));
    live(world, 10);
    assert_eq!(request(world, 1, 10), Some(Ok(true)));
    world.repair(0);
    live(world, 400);
    assert_eq!(request(world, 0, 0), Some(Ok(false)));
    live(world, 2100);
    world.order(0, |node, id, now| node.order_takeover(Some(id), now));
    for _ in 0..200 {
        live(world, 1);
        assert!(world.node(1).is_some(), "{}", world.told());
    }
    assert_eq!(world.answering(0), [0]);
}

#[test]
fn no_request_rests_on_a_storage_fence_or_on_another_guard() {
    assert_eq!(request(&mut running(GROUP_LEFT), 0, 0), Some(Err(Refusal::NoAgent)));
    let world = &mut Cluster::new(7, GROUP_LEFT, Guard::Stop);
    live(world, 400);
    assert_eq!(request(world, 0, 0), Some(Err(Refusal::NotFenced)));
}
