//! Writes the settings of a cluster that keepalived has run, with a remark wherever something has
//! to be decided.

use std::path::PathBuf;

use lifesign_host::config::keepalived::{Fault, FaultExt, Place};
use lifesign_host::config::mistake::{Mistake, MistakeExt, Mistakes};
use lifesign_host::config::routing::Candidates;

use super::ImportError;
use super::account::{Account, OPEN};
use super::groups::Group;
use super::keywords::{open, settled};
use super::node::Node;
use super::servers::{Naming, Server, stand_in};
use crate::linux_ha::Choices;
use crate::linux_ha::surroundings::Surroundings;
use crate::linux_ha::text::{Text, listed, quoted};

/// The most people who get mail; settings have room for some more targets.
const MOST_MAILS: usize = 8;

/// Everything that the settings are made from.
#[derive(Debug)]
pub(super) struct Cluster<'c, 'f> {
    pub(super) paths: &'c [PathBuf],
    pub(super) nodes: &'c [Node<'f>],
    pub(super) servers: Vec<Server>,
    pub(super) groups: Vec<Group<'c, 'f>>,
    pub(super) choices: &'c Choices,
    pub(super) surroundings: &'c dyn Surroundings,
}

/// The text of the settings, and from which line of the input each part of it is.
#[derive(Debug, Default)]
pub(super) struct Output {
    pub(super) text: Text,
    origins: Vec<(usize, Place)>,
}

impl Output {
    /// Returns the text, whose next part is made from the line at `place`.
    pub(super) fn from(&mut self, place: &Place) -> &mut Text {
        self.origins.push((self.text.len(), place.clone()));
        &mut self.text
    }

    /// Returns the text, or what `judge` finds wrong with it, by the lines of the input.
    pub(super) fn finish(
        self,
        judge: impl Fn(&str) -> Option<Mistakes>,
    ) -> Result<String, ImportError> {
        let text = self.text.into_text();
        let Some(mistakes) = judge(&text) else { return Ok(text) };
        let fault = |mistake: &Mistake| {
            let (_, place) = self.origins.iter().rfind(|(at, _)| *at <= mistake.offset())?;
            let parts = [mistake.title(), mistake.detail()].into_iter().filter(|it| !it.is_empty());
            let what =
                format!("lifesign cannot take this: {}", parts.collect::<Vec<_>>().join(": "));
            Some(Fault::new(place, what, "change it in a copy of the file"))
        };
        let faults: Option<Vec<Fault>> = mistakes.list().iter().map(fault).collect();
        Err(faults.map_or(ImportError::Settings(mistakes), ImportError::Faults))
    }
}

impl Cluster<'_, '_> {
    pub(super) fn write(&self, output: &mut Output, account: &mut Account) {
        let text = &mut output.text;
        let names: Vec<String> = self.paths.iter().map(|path| path.display().to_string()).collect();
        text.remark(&format!(
            "Converted from {} by `lifesign import`. Install the same file on every node. Search \
             for \"{OPEN}\": there something is missing or needs a decision.",
            names.join(" and ")
        ));
        text.key("version", "1");
        text.key("cluster", &quoted(self.groups.first().map_or("", |group| &group.name)));
        let key_file = self.choices.key_file.as_ref().map(|path| path.display().to_string());
        text.remark("`lifesign keygen` makes the key; copy it to every node.");
        text.key("key_file", &quoted(key_file.as_deref().unwrap_or("/etc/lifesign/key")));
        self.write_quorum(text);
        for server in &self.servers {
            text.table("[[node]]");
            if server.naming == Naming::Open {
                text.remark(&format!("{OPEN} write the host name of this node, here and below."));
            } else if server.naming == Naming::Router {
                text.remark("This is its router_id. Write its host name if that differs.");
            }
            text.key("name", &quoted(&server.name));
        }
        if let Some(witness) = &self.choices.witness {
            text.table("[[witness]]");
            text.remark("Run `lifesign witness` on this host.");
            text.key("name", &quoted(&witness.name));
        }
        self.write_link(text);
        let mut candidates = Candidates::default();
        for group in &self.groups {
            self.write_group(output, group, &mut candidates, account);
        }
        self.write_balancer(output);
        self.write_mails(output, account);
    }

    fn write_quorum(&self, text: &mut Text) {
        if self.choices.witness.is_some() {
            text.key("quorum", &listed(&["majority", "witness"]));
        } else if self.choices.accept_split_brain {
            text.remark("As with keepalived, two nodes that lose each other both serve.");
            text.key("quorum", &listed(&["majority", "two-nodes"]));
            text.key("accept_split_brain", "true");
        } else {
            if self.servers.len().is_multiple_of(2) {
                text.remark(&format!(
                    "{OPEN} name a witness, a third host that runs `lifesign witness`: `lifesign \
                     import --witness tiebreak=IP`. Without one, no node takes over from one that \
                     has crashed, as it could still serve. keepalived would serve twice."
                ));
            }
            text.key("quorum", &listed(&["majority"]));
        }
    }

    fn write_link(&self, text: &mut Text) {
        text.table("[[link]]");
        text.remark("A second link, over another network or a cable, keeps the nodes in contact.");
        text.key("name", &quoted("lan"));
        let usual = self.servers.iter().find_map(|it| it.interface.as_deref());
        if usual.is_none() {
            text.remark(&format!(
                "{OPEN} write the interface by which the nodes reach each other."
            ));
        }
        let usual = usual.unwrap_or("eth0");
        let interface = |it: &Server| quoted(it.interface.as_deref().unwrap_or(usual));
        if self.servers.iter().all(|it| interface(it) == quoted(usual)) {
            text.key("interface", &quoted(usual));
        } else {
            let pairs =
                self.servers.iter().map(|it| format!("{} = {}", quoted(&it.name), interface(it)));
            text.key("interface", &format!("{{ {} }}", pairs.collect::<Vec<_>>().join(", ")));
        }
        let witness = self.choices.witness.as_ref().and_then(|it| Some((&it.name, it.ip?)));
        let known = self.servers.iter().find_map(|it| it.ip).or_else(|| witness.map(|it| it.1));
        let mut members = Vec::new();
        for (server, at) in self.servers.iter().zip(1..=u8::MAX) {
            let ip = server.ip.unwrap_or_else(|| {
                let ip = stand_in(known.is_none_or(|ip| ip.is_ipv4()), at);
                text.remark(&format!(
                    "{OPEN} write the address of {} in place of {ip}.",
                    server.name
                ));
                ip
            });
            members.push(format!("{} = \"{ip}\"", quoted(&server.name)));
        }
        members.extend(witness.map(|(name, ip)| format!("{} = \"{ip}\"", quoted(name))));
        text.key("members", &format!("{{ {} }}", members.join(", ")));
    }

    /// keepalived balances on every node, whatever the state of its instances.
    fn write_balancer(&self, output: &mut Output) {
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
        let balances = |it: &&Server| !self.nodes[it.file.unwrap_or(0)].balancers.is_empty();
        let names: Vec<&str> = self.servers.iter().filter(balances).map(|it| &*it.name).collect();
        if names.len() < self.servers.len() {
            text.key("nodes", &listed(&names));
        }
    }

    fn write_mails(&self, output: &mut Output, account: &mut Account) {
        let mut written: Vec<&str> = Vec::new();
        for node in self.nodes {
            let alerts = node.instances.iter().any(|it| it.alerts)
                || node.sync_groups.iter().any(|it| it.alerts);
            for (place, mail) in &node.mails {
                if !alerts {
                    let remark = "Without `smtp_alert`, keepalived sends no mail on virtual IPs to \
                                  these. A `[[notify]]` with `mail` does.";
                    account.note(place, mail, settled(remark));
                } else if written.len() < MOST_MAILS && !written.contains(mail) {
                    written.push(mail);
                    let text = output.from(place);
                    text.table("[[notify]]");
                    text.key("mail", &quoted(mail));
                    text.key("events", &listed(&["group", "alert"]));
                } else if !written.contains(mail) {
                    account.note(
                        place,
                        mail,
                        open("These get no mail: put them on a mailing list."),
                    );
                }
            }
        }
    }
}
