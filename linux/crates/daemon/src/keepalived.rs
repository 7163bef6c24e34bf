//! A keepalived on this machine that has one of our virtual IPs.

use std::net::IpAddr;

use lifesign_host::config::Config;
use lifesign_host::process::keepalived::{self, Rival};

use super::alert::Alert;
use super::jobs::{Job, Jobs, Work};
use super::node::Node;
use crate::order::{Order, read_reply};

/// Every how many seconds the executor looks for one.
const INTERVAL_S: u64 = 3;

fn virtual_ips(settings: &Config) -> Vec<IpAddr> {
    settings.groups.iter().flat_map(|group| &group.addresses).map(|address| address.ip).collect()
}

/// Refuses to start beside one: this daemon would take its virtual IP down.
pub(super) fn refuse(settings: &Config) -> Result<(), String> {
    let rival = keepalived::find(&virtual_ips(settings)).filter(|it| it.address.is_some());
    rival.map_or(Ok(()), |rival| Err(rival.to_string()))
}

/// Has the executor look for one, if it is time. This is called once a second.
pub(super) fn look(node: &Node, jobs: &mut Jobs) {
    let is_due = (node.now.since(node.started).as_millis() / 1000).is_multiple_of(INTERVAL_S);
    if is_due && jobs.find(|job| *job == Job::FindKeepalived).is_none() {
        let order = Order::FindKeepalived(virtual_ips(&node.settings));
        // A busy executor is asked again next time.
        let _asked = jobs.submit_work(Job::FindKeepalived, Work::Order(order.to_bytes()));
    }
}

pub(super) fn handle_found(reply: &[u8], node: &mut Node) {
    if let Ok(rival) = read_reply::<Option<Rival>>(reply) {
        node.set_alert(Alert::Keepalived, rival.map(|rival| rival.to_string()));
    }
}
