//! The programs beside what other people attach to interfaces.

use lifesign_core::time::Duration;
use lifesign_os::clock;
use lifesign_test_runner::needs;

use super::super::event::AddressEvent;
use super::super::lease::{Enforcer, EnforcerChoice};
use super::super::netlink::steps::run;
use super::super::under_test::{await_that, forgo_tcx, traces};
use super::super::{Addresses, ServiceAddress, StagedChange};
use super::*;
use crate::namespace::{self, Users, cable};

/// A filter that accepts every packet, so that no later one sees it.
const ACCEPT_ALL: &str = "u32 match u32 0 0 flowid 1:1";

/// Enters a namespace with the interface `near`, in which the kernel seems to have no tcx.
fn enter(name: &str) -> Option<()> {
    needs::bpf();
    namespace::enter(&format!("virtual_ip::attachment::tests::{name}"), Users::Same).unwrap()?;
    cable::lay_silent("near", "far", &[([10, 77, 0, 1].into(), 24)]).unwrap();
    forgo_tcx(true);
    Some(())
}

fn open(choice: EnforcerChoice) -> Result<Addresses, Error> {
    let service = ServiceAddress { ip: [10, 77, 0, 100].into(), prefix: 24, adapter: "".into() };
    let mut addresses = Addresses::open(&[vec![service]], choice)?;
    let now = clock::now();
    addresses.acquire(0, now + Duration::from_millis(600_000), now)?;
    Ok(addresses)
}

fn bpf() -> Addresses {
    open(EnforcerChoice::Only(Enforcer::Bpf)).unwrap()
}

fn filters(interface: &str) -> [String; 2] {
    ["ingress", "egress"].map(|side| run(&format!("tc filter show dev {interface} {side}")))
}

/// Returns whether the first filter of each direction is ours, and no other.
fn is_guarded(interface: &str) -> bool {
    filters(interface).iter().all(|listed| {
        let first = listed.lines().find(|line| line.contains("handle") || line.contains("fh"));
        let ours = listed.lines().filter(|line| line.contains("lifesign_"));
        first.is_some_and(|first| ours.eq([first]))
    })
}

#[test]
fn filters_that_somebody_removes_or_overtakes_are_put_back() {
    let Some(()) = enter("filters_that_somebody_removes_or_overtakes_are_put_back") else { return };
    let (before, mut addresses) = (traces(), bpf());
    for line in [
        "tc qdisc delete dev near clsact",
        "tc filter delete dev near egress",
        "tc filter delete dev near ingress prio 1",
    ] {
        run(line);
        await_that(line, || is_guarded("near"));
    }
    let mut overtake =
        needs::command("tc filter add dev near ingress prio 1 handle 7 bpf bytecode");
    assert!(overtake.arg("1,6 0 0 1,").status().unwrap().success());
    await_that("ours is first again", || is_guarded("near"));
    run("tc filter delete dev near ingress prio 1 handle 7 bpf");
    addresses.close().unwrap();
    assert_eq!(traces(), before);
}

#[test]
fn programs_that_somebody_detaches_without_an_event_are_put_back() {
    let Some(()) = enter("programs_that_somebody_detaches_without_an_event_are_put_back") else {
        return;
    };
    forgo_tcx(false);
    let mut addresses = Addresses::open(&[], EnforcerChoice::Only(Enforcer::Bpf)).unwrap();
    let attached = traces();
    Attachments::list().unwrap().detach_all().unwrap();
    assert_ne!(traces(), attached);
    addresses.start_threads().unwrap();
    await_that("they are back", || traces() == attached);
}

#[test]
fn other_peoples_filters_and_qdiscs_stay() {
    let Some(()) = enter("other_peoples_filters_and_qdiscs_stay") else { return };
    run("tc qdisc add dev near clsact");
    run(&format!("tc filter add dev near ingress prio 2 {ACCEPT_ALL}"));
    run("tc qdisc add dev lo ingress");
    let before = (traces(), filters("near"));
    let mut addresses = bpf();
    assert!(is_guarded("near") && filters("lo")[0].contains("lifesign_in"));
    addresses.close().unwrap();
    assert_eq!((traces(), filters("near")), before);
    run("tc qdisc delete dev near clsact");
    let mut addresses = bpf();
    run(&format!("tc filter add dev near egress {ACCEPT_ALL}"));
    addresses.close().unwrap();
    let [ingress, egress] = filters("near");
    assert!(ingress.is_empty() && egress.contains("u32") && !egress.contains("bpf"), "{egress}");
}

#[test]
fn what_is_in_the_way_is_named_and_the_host_stays_as_it_was() {
    let Some(()) = enter("what_is_in_the_way_is_named_and_the_host_stays_as_it_was") else {
        return;
    };
    for (qdisc, remedy) in [("clsact", "another priority"), ("ingress", "to a clsact qdisc")] {
        run(&format!("tc qdisc add dev near {qdisc}"));
        run(&format!("tc filter add dev near ingress prio 1 {ACCEPT_ALL}"));
        let before = (traces(), filters("near"));
        let said = open(EnforcerChoice::Only(Enforcer::Bpf)).unwrap_err().to_string();
        assert!(said.contains("near has") && said.contains(remedy), "{said}");
        assert_eq!((traces(), filters("near")), before);
        let mut addresses = open(EnforcerChoice::Auto).unwrap();
        assert_eq!(addresses.enforcer(), Enforcer::Nftables);
        addresses.close().unwrap();
        run(&format!("tc qdisc delete dev near {qdisc}"));
    }
}

#[test]
fn an_interface_that_cannot_be_guarded_is_told_of_until_it_can() {
    let Some(()) = enter("an_interface_that_cannot_be_guarded_is_told_of_until_it_can") else {
        return;
    };
    let mut addresses = bpf();
    let mut await_event = |what, is_it: fn(AddressEvent) -> bool| {
        await_that(what, || {
            addresses.handle_timeout(clock::now());
            std::iter::from_fn(|| addresses.poll_event()).any(is_it)
        });
    };
    run("ip link add late type bridge");
    run("tc qdisc add dev late clsact");
    run(&format!("tc filter add dev late egress prio 1 {ACCEPT_ALL}"));
    run("ip link set late up");
    await_event(
        "it is told of",
        |event| matches!(event, AddressEvent::Unguarded { interface, .. } if interface == "late"),
    );
    run("tc filter delete dev late egress");
    await_event("that is over", |event| matches!(event, AddressEvent::Guarded { .. }));
    assert!(is_guarded("late"));
}

#[test]
fn a_crowd_of_containers_gets_filters_and_their_owner_a_head_start() {
    let Some(()) = enter("a_crowd_of_containers_gets_filters_and_their_owner_a_head_start") else {
        return;
    };
    let mut attachments = Attachments::list().unwrap();
    let records = super::super::programs::Records::new().unwrap();
    let (programs, now) = (Programs::load(&records, &[]).unwrap(), clock::now());
    for number in 0..=FEW {
        run(&format!("ip link add veth{number} up type veth peer name peer{number}"));
    }
    attachments.list_again(Some(now)).unwrap();
    let mut attach_all = |now| {
        let indices = attachments.indices().into_iter();
        indices.filter_map(|index| attachments.attach(index, &programs, now).unwrap()).max()
    };
    let last = format!("veth{FEW}");
    assert_eq!(attach_all(now), Some(now + HEAD_START));
    assert!(!is_guarded(&last));
    assert_eq!(attach_all(now + HEAD_START), None);
    assert!(is_guarded(&last) && !is_guarded("peer0"));
}

#[test]
fn the_thread_attaches_to_the_interface_of_a_new_address() {
    let Some(()) = enter("the_thread_attaches_to_the_interface_of_a_new_address") else { return };
    run("ip link add new type veth peer name taken");
    run("tc qdisc add dev taken ingress");
    let on = |name: &str| {
        [ServiceAddress { ip: [10, 88, 0, 100].into(), prefix: 24, adapter: name.into() }]
    };
    let mut addresses = Addresses::open(&[vec![]], EnforcerChoice::Only(Enforcer::Bpf)).unwrap();
    addresses.stage(0, &on("new")).and_then(|()| addresses.commit()).unwrap();
    assert!(!is_guarded("new") && addresses.poll_enforced(0).is_pending());
    for (name, is_usable) in [("taken", false), ("new", true)] {
        assert_eq!(addresses.change(0, &on(name)).is_ok(), is_usable);
        let now = clock::now();
        addresses.acquire(0, now + Duration::from_millis(600_000), now).unwrap();
        assert_eq!([is_guarded(name), run("ip address").contains("10.88.0.100")], [is_usable; 2]);
    }
}
