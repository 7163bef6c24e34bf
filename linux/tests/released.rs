//! What releases wrote, spoke and offered works with this program.

#![expect(clippy::type_complexity, reason = "types are written out here")]
#![expect(clippy::unwrap_used, reason = "what fails here is a test's failure")]

#[path = "released/agents.rs"]
mod agents;
#[path = "released/answers.rs"]
mod answers;
#[path = "released/cluster.rs"]
mod cluster;
#[path = "released/dongle.rs"]
mod dongle;
#[path = "released/examples.rs"]
mod examples;
#[path = "released/items.rs"]
mod items;
#[path = "released/kept.rs"]
mod kept;
#[path = "released/servers.rs"]
mod servers;
#[path = "released/stored.rs"]
mod stored;
#[path = "released/survivor.rs"]
mod survivor;
#[path = "released/types.rs"]
mod types;
#[path = "released/web.rs"]
mod web;
#[path = "released/webhooks.rs"]
mod webhooks;
#[path = "released/wire.rs"]
mod wire;
