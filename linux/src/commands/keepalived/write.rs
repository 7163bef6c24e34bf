//! Writes the settings of a cluster that keepalived has run, with a remark wherever something has
//! to be decided.

use core::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use super::node::{Configuration, Instance, Tracked};
use super::notify::{self, Program};
use super::plan::{GroupPlan, Server, groups, order, prefix};
use super::source::Place;
use super::{Choices, check, services};
use crate::commands::linux_ha::surroundings::Network;
use crate::commands::linux_ha::text::{Text, listed, quoted};
use crate::settings::routing::Candidates;
use crate::settings::written_span;

/// How a remark begins that names something which only people know.
const OPEN: &str = "TO DO:";

/// Everything that the settings are made from.
#[derive(Debug)]
pub(super) struct Cluster<'c> {
    pub(super) files: &'c [(Option<String>, Configuration)],
    pub(super) names: Vec<String>,
    pub(super) servers: Vec<Server<'c>>,
    pub(super) networks: Vec<Network>,
    pub(super) choices: &'c Choices,
}

impl Cluster<'_> {
    /// Returns the text of the settings.
    pub(super) fn text(&self) -> String {
        let mut text = Text::default();
        text.remark(&format!(
            "Converted from {} by `lifesign import`. Install the same file on every server. Search \
             for \"{OPEN}\": there something is missing that no file of keepalived has.",
            self.names.join(" and ")
        ));
        text.key("version", "1");
        let group = self.files.first().and_then(|(_, file)| groups(file).into_iter().next());
        text.key("cluster", &quoted(&group.map_or_else(String::new, |group| group.name)));
        let key_file = self.choices.key_file.as_ref().map(|path| path.display().to_string());
        text.remark("`lifesign keygen` makes the key; copy it to every server.");
        text.key("key_file", &quoted(key_file.as_deref().unwrap_or("/etc/lifesign/key")));
        self.write_quorum(&mut text);
        for server in &self.servers {
            text.table("[[node]]");
            if server.is_name_open {
                text.remark(&format!("{OPEN} write the host name of this server, here and below."));
            }
            text.key("name", &quoted(&server.name));
        }
        if let Some(witness) = &self.choices.witness {
            text.table("[[witness]]");
            text.remark("Run `lifesign witness` on this machine.");
            text.key("name", &quoted(&witness.name));
        }
        self.write_link(&mut text);
        let mut candidates = Candidates::default();
        for group in self.files.first().map(|(_, file)| groups(file)).into_iter().flatten() {
            self.write_group(&mut text, &group, &mut candidates);
        }
        self.write_programs(&mut text);
        self.write_mails(&mut text);
        let mut remarks: Vec<&String> = Vec::new();
        for remark in self.files.iter().flat_map(|(_, file)| &file.remarks) {
            if !remarks.contains(&remark) {
                remarks.push(remark);
            }
        }
        if !remarks.is_empty() {
            text.gap();
            text.remark("Lines that are not in these settings:");
            remarks.into_iter().for_each(|remark| text.remark(remark));
        }
        text.into_text()
    }

    fn write_quorum(&self, text: &mut Text) {
        if self.choices.witness.is_some() {
            text.key("quorum", &listed(&["majority", "witness"]));
        } else if self.choices.accept_split_brain {
            text.remark("As with keepalived, two servers that lose each other both serve.");
            text.key("quorum", &listed(&["majority", "two-nodes"]));
            text.key("accept_split_brain", "true");
        } else {
            if self.servers.len().is_multiple_of(2) {
                text.remark(&format!(
                    "{OPEN} name a witness, a third machine that runs `lifesign witness`: `lifesign \
                     import --witness quorum=IP`. Without one, no server takes over from one that \
                     has crashed, as it could still serve. keepalived would serve twice."
                ));
            }
            text.key("quorum", &listed(&["majority"]));
        }
    }

    fn write_link(&self, text: &mut Text) {
        let adapters: Vec<String> = self.servers.iter().map(|it| self.adapter(it)).collect();
        text.table("[[link]]");
        text.remark(
            "A second link, over another network or a cable, keeps the servers in contact.",
        );
        text.key("name", &quoted("lan"));
        let first = adapters.first().cloned().unwrap_or_default();
        if adapters.iter().all(|adapter| *adapter == first) {
            text.key("adapter", &quoted(&first));
        } else {
            let pairs = self.servers.iter().zip(&adapters);
            let pairs =
                pairs.map(|(it, adapter)| format!("{} = {}", quoted(&it.name), quoted(adapter)));
            text.key("adapter", &format!("{{ {} }}", pairs.collect::<Vec<_>>().join(", ")));
        }
        let is_ipv4 = self.servers.iter().find_map(|it| it.ip).is_none_or(|ip| ip.is_ipv4());
        let mut members = Vec::new();
        for (server, at) in self.servers.iter().zip(1..) {
            let ip = server.ip.unwrap_or_else(|| {
                text.remark(&format!(
                    "{OPEN} write the address of {} in the place of {}.",
                    server.name,
                    stand_in(is_ipv4, at)
                ));
                stand_in(is_ipv4, at)
            });
            members.push(format!("{} = \"{ip}\"", quoted(&server.name)));
        }
        if let Some((name, ip)) =
            self.choices.witness.as_ref().and_then(|it| Some((&it.name, it.ip?)))
        {
            members.push(format!("{} = \"{ip}\"", quoted(name)));
        }
        text.key("members", &format!("{{ {} }}", members.join(", ")));
    }

    /// Returns the adapter of a server; one without a file has that of the first.
    fn adapter(&self, server: &Server<'_>) -> String {
        let first = self.files.first().map(|(_, file)| file);
        let instance = server.file.or(first).and_then(|file| file.instances.first());
        instance.map(|instance| instance.adapter.clone()).unwrap_or_default()
    }

    fn write_group(&self, text: &mut Text, group: &GroupPlan<'_>, candidates: &mut Candidates) {
        text.table("[[group]]");
        let places = group.instances.iter().map(|it| format!("{} ({})", it.name, it.place));
        text.remark(&places.collect::<Vec<_>>().join(", "));
        text.key("name", &quoted(&group.name));
        if group.has_addresses() {
            self.write_addresses(text, group);
        } else {
            text.key("guard", &quoted("stop"));
        }
        if group.instances.iter().any(|instance| instance.has_mac) {
            write_mac(text, group);
        }
        let other_routes = services::write_routing(text, group, candidates);
        let (names, is_known) = order(group, &self.servers);
        if !is_known {
            text.remark(&format!(
                "{OPEN} put the best server first: the priorities of the others are in their files, \
                 which `lifesign import` takes as well."
            ));
        }
        text.key("prefer", &listed(&names));
        let stays = group.instances.iter().any(|instance| instance.stays);
        text.key("failback", &quoted(if stays { "off" } else { "on" }));
        if !stays {
            match group.instances.iter().find_map(|instance| instance.delay) {
                Some(delay) if !delay.as_micros().eq(&0) => {
                    text.key("hold_off", &quoted(&written_span(delay)));
                }
                _ => text.remark(
                    "keepalived returns at once. Here a better server has to be up for `hold_off`, \
                     5 minutes, first.",
                ),
            }
        }
        self.write_checks(text, group);
        services::write(text, group, &other_routes, self.balancer(group));
    }

    /// Returns where the first virtual server stands, if it is of this group.
    fn balancer(&self, group: &GroupPlan<'_>) -> Option<&Place> {
        let (_, file) = self.files.first()?;
        let (place, ip) = file.balancers.first()?;
        let of = |group: &GroupPlan<'_>| {
            let mut all = group.instances.iter().flat_map(|instance| &instance.addresses);
            all.any(|address| Some(address.ip) == *ip)
        };
        let all = groups(file);
        let owner = all.iter().find(|group| of(group)).or_else(|| all.first())?;
        (owner.name == group.name).then_some(place)
    }

    fn write_addresses(&self, text: &mut Text, group: &GroupPlan<'_>) {
        let mut addresses: Vec<String> = Vec::new();
        for instance in &group.instances {
            let other = |it: &&Server<'_>| self.adapter(it) != instance.adapter;
            let differs = self.servers.iter().any(|it| other(&it))
                && instance.adapter == self.first_adapter();
            for address in &instance.addresses {
                let (prefix, is_guess) = match address.prefix {
                    Some(prefix) => (prefix, false),
                    None => prefix(address.ip, &self.networks),
                };
                if address.prefix.is_none() {
                    let ip = address.ip;
                    let said = if is_guess { "likely" } else { "that of its network" };
                    text.remark(&format!(
                        "{}: {ip} has no prefix, and keepalived takes the address alone; /{prefix} is \
                         {said}.",
                        address.place
                    ));
                }
                let adapter =
                    address.adapter.as_ref().or_else(|| (!differs).then_some(&instance.adapter));
                let at = adapter.map(|adapter| format!("@{adapter}")).unwrap_or_default();
                addresses.push(format!("{}/{prefix}{at}", address.ip));
            }
        }
        text.key("addresses", &listed(&addresses));
    }

    fn first_adapter(&self) -> String {
        self.servers.first().map(|server| self.adapter(server)).unwrap_or_default()
    }

    fn write_checks(&self, text: &mut Text, group: &GroupPlan<'_>) {
        let scripts = self.files.first().map(|(_, file)| &file.scripts);
        let mut done: Vec<&Tracked> = Vec::new();
        for (place, tracked) in group.instances.iter().flat_map(|instance| &instance.tracked) {
            if done.contains(&tracked) {
                continue;
            }
            done.push(tracked);
            match tracked {
                Tracked::Adapter(name) => {
                    text.table("[[group.ready]]");
                    text.key("adapter", &quoted(name));
                }
                Tracked::Script(name) => {
                    match scripts.into_iter().flatten().find(|script| script.name == *name) {
                        Some(script) => check::write(text, script),
                        None => text.remark(&format!(
                            "{place}: {name} is not defined in these files, so nothing checks it"
                        )),
                    }
                }
            }
        }
    }

    fn write_programs(&self, text: &mut Text) {
        let groups = self.files.first().map(|(_, file)| groups(file)).into_iter().flatten();
        for group in groups.filter(GroupPlan::has_addresses) {
            let programs: Vec<&Program> = group.programs().collect();
            notify::write_programs(text, &group.name, &programs);
        }
    }

    fn write_mails(&self, text: &mut Text) {
        let Some((_, file)) = self.files.first() else { return };
        let alerts = |instance: &Instance| instance.alerts;
        if !file.mails.is_empty() && !file.instances.iter().any(alerts) {
            let (place, _) = &file.mails[0];
            text.gap();
            return text.remark(&format!(
                "{place}: notification_email: keepalived sends no mail on addresses without \
                 `smtp_alert`. A [[notify]] with `mail = \"..\"` does."
            ));
        }
        for (_, mail) in file.mails.iter().take(MOST_MAILS) {
            text.table("[[notify]]");
            text.key("mail", &quoted(mail));
            text.key("events", &listed(&["group", "alert"]));
        }
    }
}

/// Writes that the MAC address moves too, which it can on one adapter alone.
fn write_mac(text: &mut Text, group: &GroupPlan<'_>) {
    let own = |instance: &Instance| instance.adapter.clone();
    let on = group.instances.iter().flat_map(|instance| {
        instance.addresses.iter().map(move |it| it.adapter.clone().unwrap_or_else(|| own(instance)))
    });
    let adapters: Vec<String> = on.collect();
    if adapters.windows(2).all(|two| two[0] == two[1]) {
        text.remark("use_vmac: the MAC address is another one than keepalived's.");
        text.key("mac", &quoted("auto"));
    } else {
        text.remark(
            "use_vmac is left out: one MAC address cannot be on several adapters. Clients learn the \
             address of the new server.",
        );
    }
}

/// The most people who get mail; settings have room for some more targets.
const MOST_MAILS: usize = 8;

/// Returns the address that stands for one that is not known, of a range for examples.
fn stand_in(is_ipv4: bool, at: u8) -> IpAddr {
    if is_ipv4 {
        Ipv4Addr::new(198, 51, 100, at).into()
    } else {
        Ipv6Addr::new(0x2001, 0xdb8, 0xffff, 0, 0, 0, 0, at.into()).into()
    }
}
