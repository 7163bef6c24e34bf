//! What a server decides around the engine of [`lifesign_core`]. It may allocate, which the engine
//! may not, and it has neither I/O nor a clock: events and time go in, and steps come out.
//!
//! | module | decides |
//! |---|---|
//! | [`service`] | nothing: what a service can be asked to do |
//! | [`lifecycle`] | in which order a group starts and stops |
//! | [`failures`] | whether a dead service is restarted, and when a server leaves a group alone |
//! | [`damping`] | when health checks do not move a group, because they flap |
//! | [`sweep`] | which services are stopped because they run without their group |

#![no_std]
#![forbid(unsafe_code)]

extern crate alloc;

pub mod damping;
pub mod failures;
pub mod lifecycle;
pub mod outlook;
pub mod service;
pub mod sweep;
pub mod verdict;
