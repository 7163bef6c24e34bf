//! The dongle as a full member: changes of settings, names, keys, and when it erases its flash.

use lifesign_core::auth::{KEY_LEN, Key, KeyId, Keyring};
use lifesign_core::change::Next;
use lifesign_core::dongle::{
    Cause, Extension, MAX_MESSAGE_LEN, NotProvisioned, PURPOSE, Provision, Request, Settings,
    encode,
};
use lifesign_core::frame::{Echo, Phase, Progress};
use lifesign_core::group::Token;
use lifesign_core::node::{LinkSet, MemberName};
use lifesign_core::reset::{Arm, Fire, Outcome, Refusal};
use lifesign_firmware::store::Store;

use crate::bench::{Bench, Flash, Server, keyring, live, node, port, settings};
use crate::{arm, outcome};

const NEXT: Next = Next { ballot: Token(3), digest: [9; 4] };

fn name(server: &str) -> MemberName {
    MemberName::of(node(0), server)
}

fn extension() -> Extension {
    let mut extension = Extension::default();
    extension.servers.extend([(node(0), name("alpha")), (node(1), name("beta"))]);
    extension
}

fn provision_again(bench: &mut Bench) -> Result<(), NotProvisioned> {
    bench.provision_with(&settings(1), &extension(), Some(&keyring(1).derive(PURPOSE)))
}

/// Returns a dongle between two servers, of which the first holds group 0.
fn cluster() -> (Bench, Server, Server) {
    let mut bench = Bench::new();
    assert_eq!(provision_again(&mut bench), Ok(()));
    bench.pass(2500);
    let (mut alpha, mut beta) = (Server::named(0, name("alpha")), Server::named(1, name("beta")));
    alpha.wants = vec![Server::want(0, Phase::Holding, 1)];
    alpha.live(&mut bench, 400);
    live(&mut bench, &mut [&mut alpha, &mut beta], 400);
    assert_eq!(alpha.promised(0), Some(node(0)));
    (bench, alpha, beta)
}

fn wear_out(bench: &mut Bench) {
    bench.store = Store::open(Flash { is_stuck: true, ..bench.store.medium().clone() });
}

/// Has `server` begin a change, and returns whether the dongle accepts it.
fn change(bench: &mut Bench, server: &mut Server) -> bool {
    server.settings.as_mut().unwrap().next = Some(NEXT);
    server.live(bench, 3000);
    server.witness_settings.unwrap().progress.has(Progress::ACCEPTED)
}

#[test]
fn a_change_that_it_has_accepted_binds_it_after_a_reset_and_after_new_settings() {
    let (mut bench, mut alpha, mut beta) = cluster();
    assert!(change(&mut bench, &mut alpha));
    assert_eq!(provision_again(&mut bench), Ok(()));
    let mut bench = bench.reset(Cause::Power);
    beta.wants = vec![Server::want(0, Phase::Holding, 5000)];
    beta.live(&mut bench, 3000);
    assert_eq!(beta.promised(0), None, "beta counts the former votes alone");
    assert!(change(&mut bench, &mut beta));
    assert_eq!(beta.promised(0), Some(node(1)));
}

#[test]
fn it_accepts_no_change_that_it_cannot_save() {
    let (mut bench, mut alpha, _) = cluster();
    wear_out(&mut bench);
    assert!(!change(&mut bench, &mut alpha));
    assert_eq!((alpha.promised(0), bench.info().starts), (Some(node(0)), 0));
}

#[test]
fn a_new_dongle_in_a_changed_cluster_votes_only_when_it_was_taught() {
    let (mut bench, mut alpha) = (Bench::provisioned(), Server::named(0, name("alpha")));
    alpha.wants = vec![Server::want(0, Phase::Claiming, 1)];
    for (progress, promised) in [(Progress::default(), None), (Progress::INFORMED, Some(node(0)))] {
        let told = alpha.settings.as_mut().unwrap();
        (told.epoch, told.progress) = (2, progress);
        alpha.live(&mut bench, 5000);
        assert_eq!(alpha.promised(0), promised);
    }
}

#[test]
fn a_reset_goes_by_name_when_the_servers_have_other_numbers() {
    let (bench, ..) = cluster();
    let (mut bench, control) = (bench.reset(Cause::Power), keyring(1).derive(PURPOSE));
    let (mut beta, mut alpha) = (Server::named(0, name("beta")), Server::named(1, name("alpha")));
    beta.wants = vec![Server::want(0, Phase::Claiming, 5000)];
    beta.live(&mut bench, 2500);
    live(&mut bench, &mut [&mut beta, &mut alpha], 400);
    let step = Arm { token: Token(5000), ..arm(&beta, 1, 1) };
    let ask = |bench: &mut Bench, step, target| {
        outcome(&bench.ask(port(0), &(Request::Arm(step), name(target)), Some(&control)))
    };
    let unmet = Arm { target: node(2), target_boot: None, ..step };
    assert_eq!(ask(&mut bench, unmet, "alpha"), Outcome::Refused(Refusal::Alive));
    beta.live(&mut bench, 1200);
    assert_eq!(ask(&mut bench, step, "delta"), Outcome::Refused(Refusal::NoLine));
    let Outcome::Armed { nonce } = ask(&mut bench, step, "alpha") else { panic!("not armed") };
    bench.ask(port(0), &Request::Fire(Fire { id: step.id, nonce }), Some(&control));
    assert_eq!(bench.pulses, [port(0)], "where alpha was provisioned");
}

#[test]
fn it_encrypts_without_a_wait_but_not_in_a_start_that_was_not_counted() {
    let (mut bench, mut alpha, _) = cluster();
    let (mut extension, mut settings) = (extension(), Settings { signer: KeyId(2), ..settings(1) });
    settings.keys.push((KeyId(2), [2; KEY_LEN])).unwrap();
    extension.encrypting.push(KeyId(2)).unwrap();
    let present = keyring(1).derive(PURPOSE);
    assert_eq!(bench.provision_with(&settings, &extension, Some(&present)), Ok(()));
    alpha.keyring = Keyring::new(&[(KeyId(2), Key::encrypting([2; KEY_LEN]))], KeyId(2)).unwrap();
    alpha.witness = None;
    alpha.live(&mut bench, 100);
    assert_eq!(alpha.promised(0), Some(node(0)));
    wear_out(&mut bench);
    let mut bench = bench.reset(Cause::Power);
    alpha.witness = None;
    alpha.live(&mut bench, 2000);
    assert_eq!(alpha.witness, None, "its nonces could be those of the last start");
    assert!(!bench.heard[1].is_empty(), "it relays");
}

#[test]
fn flash_is_not_erased_while_a_holder_needs_the_dongle() {
    let (mut bench, mut alpha, mut beta) = cluster();
    let erases = bench.store.medium().erases;
    let hear_each_other = |bench: &mut Bench, alpha: &mut Server, beta: &mut Server, links| {
        let links = LinkSet::first(links);
        let echo = |of: &Server| Some(Echo { node: of.id, boot: of.boot, sequence: 1, links });
        (alpha.peer, beta.peer) = (echo(beta), echo(alpha));
        live(bench, &mut [alpha, beta], 400);
    };
    let promise = alpha.witness.as_ref().unwrap().words.first().copied();
    (alpha.promise, beta.promise) = (promise, promise);
    hear_each_other(&mut bench, &mut alpha, &mut beta, 1);
    assert!((0..20).any(|_| provision_again(&mut bench) == Err(NotProvisioned::Store)), "full");
    alpha.live(&mut bench, 400);
    assert_eq!(provision_again(&mut bench), Err(NotProvisioned::Store), "alpha needs its vote");
    alpha.wants[0].phase = Phase::Claiming;
    alpha.live(&mut bench, 400);
    assert_eq!(provision_again(&mut bench), Err(NotProvisioned::Store), "alpha may hold by now");
    alpha.wants[0].phase = Phase::Holding;
    assert_eq!((bench.store.medium().erases, alpha.promised(0)), (erases, Some(node(0))));
    beta.promise = None;
    hear_each_other(&mut bench, &mut alpha, &mut beta, 2);
    assert_eq!(bench.store.medium().erases, erases, "beta has just started, and does not vote");
    beta.promise = promise;
    hear_each_other(&mut bench, &mut alpha, &mut beta, 2);
    alpha.live(&mut bench, 400);
    assert_eq!(provision_again(&mut bench), Ok(()), "it has made room while it could");
    assert_eq!(bench.store.medium().erases, erases + 1);
}

#[test]
fn it_hears_16_servers_and_promises_32_groups() {
    let (mut bench, mut servers) = (Bench::provisioned(), Vec::from_iter((0..16).map(Server::new)));
    servers[15].wants = (0..32).map(|group| Server::want(group, Phase::Holding, 1)).collect();
    for round in 0..40 {
        let heard = bench.take_heard(port(0));
        for server in &mut servers[if round < 20 { 15 } else { 0 }..] {
            server.hear(&heard);
            bench.say(port(0), &server.frame());
        }
        bench.pass(20);
    }
    assert_eq!(bench.info().hears.iter().count(), 16);
    assert!((0..32).all(|group| servers[15].promised(group) == Some(node(15))));
}

#[test]
fn settings_with_any_wrong_byte_are_refused_or_come_back_after_a_reset() {
    let provision = Provision { challenge: Bench::new().info().challenge, settings: settings(1) };
    let mut whole = [0; MAX_MESSAGE_LEN];
    let len = encode(&(Request::Provision(provision), extension()), &mut whole).unwrap();
    let mut taken = 0;
    for (at, byte) in (0..len).flat_map(|at| [0, 1, 5, 17, 0x7f, 0xff].map(|byte| (at, byte))) {
        let (mut bench, mut message) = (Bench::new(), whole);
        message[at] = byte;
        bench.say(port(0), &message[..len]);
        let settings = bench.dongle.settings().cloned();
        taken += usize::from(settings.is_some());
        assert_eq!(bench.reset(Cause::Power).dongle.settings(), settings.as_ref(), "{at}: {byte}");
    }
    assert!((len..5 * len).contains(&taken), "{taken} of {len} times 6");
}
