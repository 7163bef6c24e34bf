//! Writes the settings of a cluster that keepalived has run, with a remark wherever something has
//! to be decided.

use std::path::PathBuf;

use lifesign_host::config::routing::Candidates;

use super::groups::Group;
use super::node::Node;
use super::servers::{Naming, Server};
use crate::import::account::{Account, OPEN, open, settled};
use crate::import::cluster::{self, Member, TieBreaker};
use crate::import::output::Output;
use crate::import::text::{listed, quoted};
use crate::linux_ha::Choices;
use crate::linux_ha::surroundings::Surroundings;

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

impl Cluster<'_, '_> {
    pub(super) fn write(&self, output: &mut Output, account: &mut Account) {
        let text = &mut output.text;
        let names: Vec<String> = self.paths.iter().map(|path| path.display().to_string()).collect();
        cluster::write_head(text, &names.join(" and "));
        text.key("cluster", &quoted(self.groups.first().map_or("", |group| &group.name)));
        cluster::write_key_file(text, self.choices);
        TieBreaker::chosen(self.choices).write(text, self.servers.len());
        for server in &self.servers {
            text.table("[[node]]");
            if server.naming == Naming::Open {
                text.remark(&format!("{OPEN} write the host name of this node, here and below."));
            } else if server.naming == Naming::Router {
                text.guess("this is its router_id. Write its host name if that differs.");
            } else if server.naming == Naming::Host {
                text.guess("the file is that of this host.");
            }
            if server.file.is_none() {
                text.guess("it has the same instances, checks and scripts as the first node.");
            }
            text.key("name", &quoted(&server.name));
        }
        let members = self.servers.iter();
        let members = members.map(|it| Member {
            name: &it.name,
            ip: it.ip,
            interface: it.interface.as_deref(),
        });
        cluster::write_link(text, &members.collect::<Vec<_>>(), self.choices);
        let mut candidates = Candidates::default();
        for group in &self.groups {
            self.write_group(output, group, &mut candidates, account);
        }
        self.write_balancer(output);
        self.write_mails(output, account);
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
