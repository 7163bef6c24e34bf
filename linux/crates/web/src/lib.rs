//! All that speaks HTTP: the web page and the metrics of `lifesign-web`, and the client of health
//! checks and webhooks.
//!
//! None of it is in the daemon, which locks its whole program in memory. `lifesign-web` asks the
//! daemon at the control socket, and once for all browsers.
//!
//! | module | what it is |
//! |---|---|
//! | [`command_line`] | arguments, errors, exit status |
//! | `server`, `connection` | one thread with a poll loop, and everything that bounds it |
//! | `request`, `response` | HTTP/1.1 as far as it is needed here |
//! | `origin` | which hosts and origins may ask |
//! | `actions`, `token` | what can be done, by whom |
//! | `site` | what is answered to each path |
//! | `probe` | what load balancers are answered |
//! | `page` | the present state as HTML |
//! | [`client`] | `lifesign get` and `lifesign post`, which the daemon runs |
//! | [`http`], [`webhook`] | the HTTP client, and the requests that post a notice |
//! | [`metrics`] | the present state for monitoring systems |
#![cfg(any(test, feature = "__internal"))]
#![allow(
    missing_docs,
    missing_debug_implementations,
    clippy::missing_errors_doc,
    clippy::missing_panics_doc,
    clippy::must_use_candidate,
    reason = "only the workspace uses this crate"
)]

mod actions;
pub mod client;
pub mod command_line;
mod connection;
pub mod http;
pub mod metrics;
mod origin;
mod page;
mod probe;
mod request;
mod response;
mod server;
mod site;
mod token;
pub mod webhook;
