//! A service that does not stop, and a restart in place.

use lifesign_core::admin::AdminCommand;
use lifesign_core::group::{GroupId, Guard};
use lifesign_node::RestartRefusal;
use lifesign_tests::world::cluster::{Cluster, Style, WITNESS};

use lifesign_tests::world::cluster::FOR_EVER;

/// The file in which one group has both services, and prefers the second server.
const ONE_GROUP: usize = 10;
const HOLDER: usize = 1;
const GROUP: GroupId = GroupId::new(0).unwrap();

fn running(guard: Guard, stuck: u8, fences_if_stuck: bool) -> Cluster {
    let mut world =
        Cluster::with_style(7, ONE_GROUP, Style { fences_if_stuck, ..Style::new(guard) });
    world.quirks(HOLDER).stuck = stuck;
    expect(&mut world, 200, [&[HOLDER], &[HOLDER]]);
    world
}

/// Lets time pass, after which these hosts must run the two services.
#[track_caller]
fn expect(world: &mut Cluster, span: u64, hosts: [&[usize]; 2]) {
    world.pass(span).unwrap();
    assert_eq!([world.running(0), world.running(1)], hosts, "{}", world.told());
}

fn take_over(world: &mut Cluster) {
    world.order(0, |node, id, now| node.order_takeover(Some(id), now)).unwrap().unwrap();
}

#[test]
fn what_carries_a_stuck_service_stops_after_it() {
    for guard in [Guard::Address, Guard::Fence] {
        let world = &mut running(guard, 0b10, false);
        take_over(world);
        expect(world, 1200, [&[HOLDER], &[HOLDER]]);
        world.quirks(HOLDER).stuck = 0;
        world.pass(600).unwrap();
        assert!(world.is_served(), "{}", world.told());
    }
}

#[test]
fn it_stops_all_the_same_when_another_node_may_start_it() {
    // At each moment between two attempts to stop the stuck one.
    for moment in 0..12 {
        let world = &mut running(Guard::Address, 0b10, false);
        take_over(world);
        expect(world, 50 + moment, [&[HOLDER], &[HOLDER]]);
        let has_authority = |world: &Cluster| {
            world
                .node(HOLDER)
                .unwrap()
                .engine()
                .authority_end(GROUP)
                .is_some_and(|end| end > world.node(HOLDER).unwrap().engine().now())
        };
        world.part(1 << HOLDER);
        while has_authority(world) {
            world.pass(1).unwrap();
        }
        world.pass(3).unwrap();
        assert!(!world.running(0).contains(&HOLDER), "{moment}: {}", world.told());
        expect(world, 100, [&[0], &[0, HOLDER]]);
    }

    let world = &mut running(Guard::Fence, 0b10, false);
    world.quirks(0).cannot_fence = true;
    world.part(1 << HOLDER);
    expect(world, 1200, [&[HOLDER], &[HOLDER]]);
}

#[test]
fn a_stuck_node_has_itself_fenced_only_if_another_would_serve() {
    let world = &mut running(Guard::Fence, 0b10, true);
    take_over(world);
    expect(world, 300, [&[0], &[0]]);
    for is_disabled in [false, true] {
        let world = &mut running(Guard::Fence, 0b10, true);
        if is_disabled {
            world.order(0, |node, id, now| node.order_cluster(&AdminCommand::Disable(id), now));
        } else {
            world.restart(WITNESS, FOR_EVER);
            world.pass(50).unwrap();
            take_over(world);
        }
        expect(world, 1200, [&[HOLDER], &[HOLDER]]);
        assert!(world.answering(0).is_empty() && world.node(HOLDER).is_some());
    }
}

fn restart(world: &mut Cluster, host: usize, kept: usize) -> Result<(), RestartRefusal> {
    world.order(host, |node, id, now| node.order_restart((id, kept), now)).unwrap()
}

#[test]
fn a_restart_keeps_the_address_and_gives_way_to_a_move_at_any_moment() {
    for moment in 0..30 {
        let world = &mut running(Guard::Fence, 0, false);
        world.quirks(HOLDER).stop = 8;
        assert!(matches!(restart(world, 0, 0), Err(RestartRefusal::NotHeld(Some(_)))));
        assert_eq!(restart(world, HOLDER, 0), Ok(()));
        assert_eq!(restart(world, HOLDER, 1), Err(RestartRefusal::Changing));
        world.pass(moment).unwrap();
        assert_eq!(world.answering(0), [HOLDER]);
        assert!(moment != 12 || world.running(1).is_empty());
        assert!(moment < 25 || world.is_served());
        take_over(world);
        world.pass(5).unwrap();
        assert!(restart(world, HOLDER, 0).is_err());
        expect(world, 100, [&[0], &[0]]);
    }
}
