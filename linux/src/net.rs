//! What the daemon does with the network.
//!
//! | module | what it is |
//! |---|---|
//! | [`link`] | heartbeats out and in: UDP, raw Ethernet, serial lines |
//! | [`address`] | service addresses: installed, announced, defended, and under the kernel lease |
//! | `gateway` | routes and policy rules of groups: installed, repaired, removed |
//! | [`texts`] | files of settings, from server to server |
//! | [`standing`] | what servers tell each other of their checks and replicas |
//! | [`prober`], `echo` | whether an address answers, asked each millisecond, and how a machine is asked |
//! | [`connections`] | TCP clients of a service address, reset when its server changes |

pub mod address;
pub mod connections;
pub(crate) mod echo;
pub(crate) mod gateway;
pub mod link;
pub mod prober;
pub mod standing;
pub mod texts;
