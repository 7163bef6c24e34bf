//! `virtual_server`: keepalived goes on balancing, without VRRP.

use lifesign_host::config::keepalived::Statement;

use super::instance::Instance;
use super::servers::Server;
use super::write::Cluster;
use crate::import::account::{Account, open};
use crate::import::output::Output;
use crate::import::text::{Text, listed, quoted};

impl Cluster<'_, '_> {
    /// keepalived balances on every node, whatever the state of its instances.
    pub(super) fn write_balancer(&self, output: &mut Output) {
        let places = self.nodes.iter().flat_map(|node| &node.balancers);
        let Some(first) = places.clone().next() else { return };
        let text = output.from(first);
        text.table("[[client]]");
        let places: Vec<String> = places.map(ToString::to_string).collect();
        text.remark(&format!(
            "{}: keepalived goes on balancing each virtual_server, without VRRP. Keep its file at \
             /etc/keepalived/keepalived.conf, and let nothing else start it: `systemctl disable \
             --now keepalived`.",
            places.join(", ")
        ));
        text.key("name", &quoted("balancer"));
        text.key("command", &listed(&["/usr/sbin/keepalived", "--check", "--dont-fork"]));
        self.only_balancers().iter().for_each(|names| text.key("nodes", &listed(names)));
    }

    /// Returns the nodes that balance, unless all do.
    fn only_balancers(&self) -> Option<Vec<&str>> {
        let balances = |it: &&Server| !self.nodes[it.file.unwrap_or(0)].balancers.is_empty();
        let names: Vec<&str> = self.servers.iter().filter(balances).map(|it| &*it.name).collect();
        (names.len() < self.servers.len()).then_some(names)
    }

    /// Writes the health check by which a group leaves a node whose balancer has ended.
    pub(super) fn write_balancer_check(&self, text: &mut Text) {
        let only = self.only_balancers();
        if only.as_ref().is_some_and(Vec::is_empty) {
            return;
        }
        text.table("[[group.ready]]");
        text.remark("As with keepalived, the virtual IPs leave a node whose balancer has ended.");
        let Some(names) = only else { return text.key("process", &quoted("keepalived")) };
        text.key("command", &listed(&["/usr/bin/env", "pidof", "keepalived"]));
        text.key("nodes", &listed(&names));
    }
}

/// Remarks on the scripts in a `virtual_server` by which people force a failover.
pub(super) fn note_scripts(block: &Statement, account: &mut Account) {
    let remark = "The balancer still runs these scripts. If one ends keepalived to move the \
                  virtual IPs, write a health check of the real server instead: lifesign starts \
                  the balancer again, and `systemctl stop keepalived` no longer ends it.";
    for line in block.inside() {
        match line.keyword() {
            word @ ("notify_down" | "quorum_down") => account.note(&line.place, word, open(remark)),
            _ => note_scripts(line, account),
        }
    }
}

/// Remarks on an `lvs_sync_daemon` that only keepalived's VRRP process would start.
pub(super) fn note_sync_daemon(
    line: &Statement,
    instances: &[Instance<'_>],
    account: &mut Account,
) {
    let words = || (2..line.len()).map(|at| line.peek(at));
    let Some(instance) = instances.iter().find(|it| words().any(|word| word == it.name)) else {
        return;
    };
    let given = words().skip_while(|word| *word != "id").nth(1).and_then(|it| it.parse().ok());
    let remark = format!(
        "Without VRRP, keepalived starts no sync daemon for an instance, and a failover breaks \
         open connections. In keepalived.conf, write `lvs_sync_daemon {} id {}`.",
        line.peek(1),
        given.or(instance.router).unwrap_or_default()
    );
    account.set_aside(line, open(&remark));
}
