//! What lifesign promises, tried with real daemons on a real kernel.
//!
//! [`trial`] runs the daemons on this machine's kernel, each cluster in namespaces of its own, and
//! watches the wire; [`plans`] does drawn things to one, and audits it.
//! [`name_server`] runs the name servers that they tell. [`rig`] runs the dongle's real firmware in
//! QEMU. At a [`bridge`] of the kernel, which learns where machines are, addresses are tried
//! without daemons, by a process that is a [`holder`] of them or by the test itself.
//! [`postgres`] and [`redis`] give the servers of a trial a database, and a [`brake`] a slow disk.
//!
//! A test enters a [`sandbox`]: it runs once more in namespaces of its own. Nothing is left of one
//! that is [`doomed`]. What tests measure by the way becomes [`figures`]. [`fuzz`] hands any bytes
//! to the daemon's readers.
//!
//! What needs only the core and virtual time is in the package `lifesign-tests`.

pub mod brake;
pub mod bridge;
pub mod doomed;
pub mod figures;
pub mod fuzz;
pub mod holder;
pub mod name_server;
pub mod pico;
pub mod plans;
pub mod postgres;
pub mod redis;
pub mod rig;
pub mod sandbox;
pub mod trial;
