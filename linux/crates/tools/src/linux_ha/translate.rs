//! Writes the settings that correspond to the files of Linux-HA, with comments.

use core::fmt::Display;
use std::path::Path;

use lifesign_core::time::Duration;
use lifesign_host::config::authkeys::Authkeys;
use lifesign_host::config::keepalived::Place;
use lifesign_host::config::written_span;

use super::groups::{GroupPlan, ServicePlan};
use super::ha_cf::{AutoFailback, HaCf, Located};
use super::links::{Links, SerialPlan, UdpPlan};
use super::medium::Delivery;
use super::{Choices, respawn, stonith};
use crate::import::account::{Account, GUESS, OPEN, settled};
use crate::import::cluster::{TieBreaker, write_head};
use crate::import::text::{Text, listed, quoted};

/// Everything that the settings are made from.
#[derive(Debug)]
pub(super) struct Translation<'a> {
    pub(super) directory: &'a Path,
    pub(super) ha: &'a HaCf,
    pub(super) links: Links<'a>,
    pub(super) groups: Vec<GroupPlan<'a>>,
    /// The addresses to ping.
    pub(super) pings: Vec<String>,
    /// The keys, if they come from authkeys.
    pub(super) authkeys: Option<&'a Authkeys>,
    pub(super) key_file: &'a Path,
    pub(super) choices: &'a Choices,
}

/// The warning for two nodes without a witness.
pub(super) const NO_WITNESS: &str = "two nodes and no witness: if one node crashes or is cut off, \
    the other has no majority and stops serving until both are in contact again. That is safe, but \
    the service is down; Linux-HA would have served twice after a split. A graceful stop still \
    hands the groups over. Use --witness NAME=IP for a third host that runs `lifesign witness`, or \
    --witness NAME for a dongle on the serial line: then the node that the witness favours keeps \
    serving. --accept-split-brain behaves like Linux-HA";

impl Translation<'_> {
    /// Returns the settings, with promises of this length.
    pub(super) fn text(&self, promise: Duration, keeps_secrets: bool) -> String {
        let mut text = Text::default();
        text.keeps_secrets = keeps_secrets;
        write_head(&mut text, &self.directory.to_string_lossy());
        self.write_top(&mut text);
        self.write_timing(&mut text, promise);
        self.write_members(&mut text);
        for link in &self.links.udp {
            write_udp(&mut text, link);
        }
        for link in &self.links.serial {
            write_serial(&mut text, link);
        }
        self.write_watchdog(&mut text);
        for (at, group) in self.groups.iter().enumerate() {
            self.write_group(&mut text, group, at == 0);
        }
        respawn::write(&mut text, &self.ha.clients);
        let mut account = Account::default();
        for remark in &self.ha.remarks {
            let (file, line) = (remark.place.file.name().into(), remark.place.line);
            let (words, why) = remark.text.split_once(": ").unwrap_or(("", &remark.text));
            account.note(&Place { file, line }, words, settled(why));
        }
        account.write(&mut text);
        text.into_text()
    }

    /// Returns whether no witness breaks a tie between the nodes.
    pub(super) fn is_undecided(&self) -> bool {
        let is_even = self.ha.nodes.len().is_multiple_of(2);
        is_even && self.links.witness.is_none() && !self.choices.accept_split_brain
    }

    fn write_top(&self, text: &mut Text) {
        match &self.ha.cluster {
            Some(cluster) => text.key("cluster", &quoted(&cluster.value)),
            None => {
                text.remark("ha.cf: cluster is missing; this is the default of Linux-HA");
                text.key("cluster", &quoted("linux-ha"));
            }
        }
        if self.authkeys.is_some() {
            text.remark(
                "authkeys: each secret is converted to a key of 32 bytes, and every frame is \
                 signed with HMAC-SHA256, whatever method the file names",
            );
        }
        for warning in self.authkeys.iter().flat_map(|authkeys| &authkeys.warnings) {
            text.remark(warning);
        }
        text.key("key_file", &quoted(&self.key_file.display().to_string()));
        self.write_quorum(text);
        if !self.pings.is_empty() {
            if let [first, ..] = self.ha.pings.as_slice() {
                text.remark(&format!("{}: one answer is enough", first.place));
            }
            text.key("ping", &listed(&self.pings));
        }
    }

    fn write_quorum(&self, text: &mut Text) {
        let witness = self.links.witness.as_ref();
        if let Some(Located { place, .. }) = witness.filter(|it| it.place.line > 0) {
            text.remark(&format!(
                "{place}: the quorum server becomes the witness, which decides only a tie"
            ));
        }
        let chosen =
            witness.map_or_else(|| TieBreaker::chosen(self.choices), |_| TieBreaker::Witness);
        chosen.write(text, self.ha.nodes.len());
    }

    fn write_timing(&self, text: &mut Text, promise: Duration) {
        let ha = self.ha;
        text.table("[timing]");
        remark_span(text, "keepalive", ha.keepalive.as_ref(), "the default of Linux-HA");
        text.key("heartbeat", &span(ha.heartbeat()));
        remark_span(text, "deadtime", ha.deadtime.as_ref(), "the default of Linux-HA");
        text.key("dead", &span(ha.dead()));
        if promise > whole_millis(ha.dead()) {
            text.remark(
                "longer than deadtime, so that a node keeps its groups between two heartbeats",
            );
        } else {
            text.remark(
                "another node can take over after this much silence, like deadtime in Linux-HA",
            );
        }
        text.key("promise", &span(promise));
        match &ha.initdead {
            Some(initdead) if self.choices.accept_split_brain => {
                text.remark(&format!(
                    "{}: initdead, the time before a node claims a group",
                    initdead.place
                ));
                text.key("settle", &span(initdead.value));
            }
            Some(initdead) => text.remark(&format!(
                "{}: initdead {} is not needed: a node that starts alone has no majority and \
                 claims no group, however late the others start",
                initdead.place, initdead.value
            )),
            None => {}
        }
    }

    fn write_members(&self, text: &mut Text) {
        for node in &self.ha.nodes {
            text.table("[[node]]");
            text.key("name", &quoted(&node.value));
            stonith::write(text, &node.value, &self.ha.devices);
        }
        if let Some(witness) = &self.links.witness {
            text.table("[[witness]]");
            let is_dongle = self.links.serial.iter().any(|link| link.witness.is_some());
            text.remark(if is_dongle {
                "A dongle: store this configuration in it with `lifesign dongle provision`."
            } else {
                "Run `lifesign witness` on this host. `lifesign keygen --for-witness 1` makes its \
                 key."
            });
            text.key("name", &quoted(&witness.value));
        }
    }

    fn write_watchdog(&self, text: &mut Text) {
        let Some(watchdog) = &self.ha.watchdog else { return };
        text.table("[watchdog]");
        text.remark(&format!(
            "{}: as in Linux-HA, the watchdog resets the node after deadtime + 10 ms without a \
             feed, rounded up to seconds; a watchdog that cannot be used only raises an alert. \
             With guard = \"stop\" a takeover waits for the watchdog",
            watchdog.place
        ));
        text.key("device", &quoted(&watchdog.value.display().to_string()));
        text.key("timeout", &span(watchdog_timeout(self.ha.dead())));
        text.key("required", "false");
    }

    fn write_group(&self, text: &mut Text, group: &GroupPlan<'_>, is_first: bool) {
        text.table("[[group]]");
        text.remark(&format!("{}: {}", group.line.place, group.line.home));
        text.key("name", &quoted(&group.name));
        for remark in &group.remarks {
            text.remark(remark);
        }
        if !group.addresses.is_empty() {
            text.key("addresses", &listed(&group.addresses));
        }
        if group.are_addresses_last() {
            text.key("addresses_last", "true");
        }
        text.key("prefer", &listed(&group.prefer));
        self.write_failback(text, is_first);
        let is_fenced = !self.ha.devices.is_empty();
        let stops_first = group.is_guarded_by_stop() && !is_fenced;
        if is_fenced {
            text.remark("as in Linux-HA, a dead node is fenced before its groups start elsewhere");
            text.key("guard", &quoted("fence"));
        } else if let Some(storage) = &group.storage {
            text.remark(&format!(
                "{storage} must have stopped before it starts elsewhere, so a takeover waits for \
                 the stop timeouts; guard = \"fence\" is safer, and needs a `[[node.fence]]` for \
                 each node"
            ));
        } else if group.is_guarded_by_stop() {
            text.remark(
                "the group has no virtual IP, so its services must have stopped before they start \
                 elsewhere",
            );
        }
        if stops_first {
            text.key("guard", &quoted("stop"));
        }
        if self.ha.watchdog.is_some() && !group.services.is_empty() {
            text.key("watchdog", "true");
        }
        let stop_limit = if stops_first { "10s" } else { "20s" };
        for service in &group.services {
            self.write_service(text, service, stop_limit);
        }
    }

    fn write_service(&self, text: &mut Text, service: &ServicePlan, stop_limit: &str) {
        text.table("[[group.service]]");
        text.remark(&format!(
            "{}: lifesign monitors the service by its `status` action, which Linux-HA never did",
            service.place
        ));
        text.key("name", &quoted(&service.name));
        let script = self.script(&service.script);
        let arguments = text.without_secrets(&service.arguments);
        if let Some(parameters) = ocf_parameters(&script, &arguments) {
            // The script of Linux-HA only passed these on.
            text.key("agent", &quoted(&format!("ocf:heartbeat:{script}")));
            text.key("parameters", &format!("{{ {} }}", parameters.join(", ")));
        } else {
            text.key("agent", &quoted(&format!("heartbeat:{script}")));
            if !arguments.is_empty() {
                text.key("arguments", &listed(&arguments));
            }
        }
        text.remark(&format!(
            "{OPEN} {GUESS} Linux-HA waited without a limit. If the stop can take longer, raise \
             stop_timeout: a stop that is killed leaves the group down."
        ));
        text.key("start_timeout", &quoted("60s"));
        text.key("stop_timeout", &quoted(stop_limit));
    }

    /// Returns the path of a script in the `resource.d` of the directory, if that is not the
    /// default directory and has the script. Otherwise returns the name, which is looked up in the
    /// usual places.
    fn script(&self, script: &str) -> String {
        let own = self.directory.join("resource.d").join(script);
        let is_elsewhere = self.directory != Path::new("/etc/ha.d");
        if !script.starts_with('/') && is_elsewhere && own.is_file() {
            return own.display().to_string();
        }
        script.to_owned()
    }

    fn write_failback(&self, text: &mut Text, is_first: bool) {
        if is_first {
            match &self.ha.auto_failback {
                None => text.remark(
                    "ha.cf: auto_failback is missing, which means legacy: groups return to their \
                     preferred node",
                ),
                Some(Located { value: AutoFailback::Legacy, place }) => {
                    text.remark(&format!("{place}: legacy: groups return to their preferred node"));
                }
                Some(Located { value: AutoFailback::On | AutoFailback::Off, .. }) => {}
            }
        }
        if self.ha.returns() {
            text.key("failback", &quoted("on"));
            text.key("hold_off", &quoted("10s"));
        } else {
            text.key("failback", &quoted("off"));
        }
    }
}

/// Scripts of Linux-HA that only call an agent of the same name, with the agent's parameters in the
/// order of the script's arguments. The agents come without the old cluster manager.
const WRAPPERS: [(&str, &[&str]); 3] = [
    ("Filesystem", &["device", "directory", "fstype", "options"]),
    ("LVM", &["volgrpname"]),
    ("MailTo", &["email", "subject"]),
];

/// Returns the parameters of the agent that `script` calls, if it is one of those.
fn ocf_parameters(script: &str, arguments: &[String]) -> Option<Vec<String>> {
    let (_, names) = WRAPPERS.iter().find(|(name, _)| *name == script)?;
    let is_whole = !arguments.is_empty() && arguments.len() <= names.len();
    let pairs = names.iter().zip(arguments).filter(|(_, value)| !value.is_empty());
    is_whole.then(|| pairs.map(|(name, value)| format!("{name} = {}", quoted(value))).collect())
}

/// Writes a comment with the source of a time.
fn remark_span(
    text: &mut Text,
    name: &str,
    said: Option<&Located<Duration>>,
    default: impl Display,
) {
    match said {
        Some(said) => text.remark(&format!("{}: {name}", said.place)),
        None => text.remark(&format!("ha.cf: {name} is missing; this is {default}")),
    }
}

fn span(span: Duration) -> String {
    quoted(&written_span(span))
}

/// Returns the timeout that Linux-HA gave its watchdog: the dead time plus 10 ms, rounded up to
/// seconds; at most ten minutes, the longest timeout of a driver.
fn watchdog_timeout(dead: Duration) -> Duration {
    let seconds = (dead + Duration::from_millis(10)).as_micros().div_ceil(1_000_000);
    Duration::from_millis(seconds.min(600) * 1000)
}

/// Returns `span` rounded up to milliseconds.
pub(super) fn whole_millis(span: Duration) -> Duration {
    Duration::from_millis(span.as_micros().div_ceil(1000))
}

fn write_udp(text: &mut Text, link: &UdpPlan<'_>) {
    let medium = link.medium;
    text.table("[[link]]");
    text.remark(&format!("{}", medium.place));
    text.key("name", &quoted(&link.name));
    text.key("kind", &quoted("udp"));
    for place in &link.idle {
        text.remark(&format!(
            "{place}: left out: a second medium on the same interface adds no redundancy"
        ));
    }
    text.key("interface", &quoted(&medium.adapter));
    match &medium.way {
        Delivery::Broadcast => text.key("delivery", &quoted("broadcast")),
        Delivery::Unicast(_) => text.key("delivery", &quoted("unicast")),
        Delivery::Multicast(group) => {
            text.key("delivery", &quoted("multicast"));
            text.key("multicast", &quoted(&group.to_string()));
        }
    }
    text.key("port", &medium.port.to_string());
    let known = link.members.iter().map(|(name, ip, how)| format!("{name} {ip} {how}"));
    text.remark(&known.collect::<Vec<_>>().join(", "));
    let members = link.members.iter();
    let members = members.map(|(name, ip, _)| format!("{} = \"{ip}\"", quoted(name)));
    text.key("members", &format!("{{ {} }}", members.collect::<Vec<_>>().join(", ")));
}

fn write_serial(text: &mut Text, link: &SerialPlan<'_>) {
    text.table("[[link]]");
    text.remark(&format!("{}", link.lines[0].place));
    text.key("name", &quoted(&link.name));
    text.key("kind", &quoted("serial"));
    let devices: Vec<String> =
        link.lines.iter().map(|line| line.device.display().to_string()).collect();
    match devices.as_slice() {
        [device] => text.key("device", &quoted(device)),
        devices => {
            text.remark(
                "all serial lines form one link; with more than two nodes they form a ring",
            );
            text.key("device", &listed(devices));
        }
    }
    text.key("speed", &link.lines[0].speed.to_string());
    if let Some(witness) = &link.witness {
        text.key("witness", &quoted(witness));
    }
}
