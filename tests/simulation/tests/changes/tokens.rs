//! Tokens through a change after which a quorum shares no voter with that of the last holder.

use super::*;

/// Gives a command for each group on `server`, and lets it take effect.
fn order_for_all_groups(world: &mut Cluster, server: usize, command: fn(GroupId) -> AdminCommand) {
    for group in GroupId::all().take(world.groups(server)) {
        world.order(server, |node, _, now| node.order_cluster(&command(group), now));
        live(world, 40, "a command takes effect");
    }
}

/// Returns three nodes. The first two have used tokens of which the third has not heard, and have
/// disabled the groups. All three have just read a file with a witness in place of the first.
fn with_a_node_left_behind() -> Cluster {
    let mut world = running(THREE, Guard::Address);
    world.part(1 << 2);
    for _ in 0..20 {
        order_for_all_groups(&mut world, 0, AdminCommand::Enable);
        assert_eq!(world.answering(0), [0], "{}", world.told());
        order_for_all_groups(&mut world, 0, AdminCommand::Disable);
    }
    reload_all(&mut world, FIRST_LEFT);
    world
}

#[test]
fn a_node_that_learns_of_a_change_from_the_new_witness_claims_under_larger_tokens() {
    for does_witness_restart in [false, true] {
        let mut world = with_a_node_left_behind();
        live(&mut world, 300, "the change ends");
        assert_eq!(world.latest.epoch, 1, "{}", world.told());
        (0..2).for_each(|server| world.restart(server, FOR_EVER));
        if does_witness_restart {
            world.restart(WITNESS, 5);
        }
        world.part(0);
        live(&mut world, 400, "the third node takes the groups");
        assert_eq!(world.answering(0), [2], "{}", world.told());
    }
}

#[test]
fn a_claim_that_the_new_witness_supports_already_gets_a_larger_token() {
    let mut world = with_a_node_left_behind();
    world.part(0);
    (0..2).for_each(|server| world.cut_between(server, 2));
    live(&mut world, 300, "the change ends");
    assert_eq!(world.latest.epoch, 1, "{}", world.told());
    (0..2).for_each(|server| world.restart(server, FOR_EVER));
    live(&mut world, 400, "the third node takes the groups");
    assert_eq!(world.answering(0), [2], "{}", world.told());
}

#[test]
fn a_node_that_learns_of_a_change_from_a_removed_node_claims_under_larger_tokens() {
    let mut world = with_a_node_left_behind();
    live(&mut world, 300, "the change ends");
    assert_eq!(world.latest.epoch, 1, "{}", world.told());
    world.restart(1, FOR_EVER);
    world.part(1 << WITNESS);
    live(&mut world, 100, "the third node hears the first");
    assert_eq!(world.node(2).unwrap().engine().settings_in_force().0.epoch, 1);
    world.restart(0, FOR_EVER);
    world.part(0);
    live(&mut world, 400, "the third node hears the witness");
    order_for_all_groups(&mut world, 2, AdminCommand::Enable);
    assert_eq!(world.answering(0), [2], "{}", world.told());
}
