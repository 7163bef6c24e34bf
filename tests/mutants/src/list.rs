//! The rules that keep two nodes from holding one group, and the text that carries each.

mod agreement;
mod authority;
mod change;
mod connection;
mod disk;
mod dongle;
mod fence;
mod floor;
mod frame;
mod identity;
mod lease;
mod liveness;
mod mac;
mod network;
mod node;
mod own;
mod place;
mod quorum_disk;
mod rehearsal;
mod replica;
mod service;
mod started;
mod trust;
mod voter;
mod watchdog;
mod word;

use crate::mutant::Mutant;

/// Returns all mutants, in the order in which the rules are met: from the bytes of a frame to the
/// end of authority, to the operator's word, and from there to the dongle, to services, to the
/// watchdog, to clients, to what leads them, to the kernel lease, to hardware addresses, to
/// networks, to changes of the settings, to replicas and their floors, to identities, to the node,
/// to its rehearsal, to liveness, and to trust.
pub(crate) fn all() -> impl Iterator<Item = &'static Mutant> {
    KINDS.into_iter().flatten()
}

/// The mutants of each kind of rule.
const KINDS: [&[Mutant]; 26] = [
    frame::MUTANTS,
    voter::MUTANTS,
    authority::MUTANTS,
    place::MUTANTS,
    word::MUTANTS,
    dongle::MUTANTS,
    fence::MUTANTS,
    disk::MUTANTS,
    quorum_disk::MUTANTS,
    service::MUTANTS,
    started::MUTANTS,
    watchdog::MUTANTS,
    connection::MUTANTS,
    own::MUTANTS,
    lease::MUTANTS,
    mac::MUTANTS,
    network::MUTANTS,
    change::MUTANTS,
    agreement::MUTANTS,
    replica::MUTANTS,
    floor::MUTANTS,
    identity::MUTANTS,
    node::MUTANTS,
    rehearsal::MUTANTS,
    liveness::MUTANTS,
    trust::MUTANTS,
];
