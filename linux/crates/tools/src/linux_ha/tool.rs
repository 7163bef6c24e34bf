//! The tools of Linux-HA: `cl_status`, `hb_standby` and `hb_takeover`.
//!
//! Scripts rely on their arguments, output and exit status. Nodes and pinged machines are nodes for
//! these tools, but a witness is not. A group is `local` if it prefers this node, else `foreign`.

use lifesign_control::report::{
    GroupReport, GroupRole, NodeState, PeerKind, PeerReport, PeerState, Status,
};

/// The output of a tool, and its exit status.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ToolOutput {
    /// The text.
    pub text: String,
    /// Whether the text is an answer, for standard output, or an error, for standard error.
    pub is_answer: bool,
    /// The exit status. An answer can also have one other than 0, for example if a node is dead.
    pub code: u8,
}

/// The exit status after a wrong parameter.
const BAD_PARAMETER: u8 = 11;
const FAILED: u8 = 1;

fn answer(text: impl Into<String>) -> ToolOutput {
    ToolOutput { text: text.into(), is_answer: true, code: 0 }
}

/// An answer with the exit status of a failure.
fn negative_answer(text: impl Into<String>) -> ToolOutput {
    ToolOutput { code: FAILED, ..answer(text) }
}

fn failure(text: impl Into<String>) -> ToolOutput {
    ToolOutput { text: text.into(), is_answer: false, code: FAILED }
}

fn wrong_parameter(text: impl Into<String>) -> ToolOutput {
    ToolOutput { code: BAD_PARAMETER, ..failure(text) }
}

const USAGE: &str = "usage: cl_status hbstatus [-v] | listnodes [-n|-p] | nodestatus NODE | \
    nodetype NODE | nodeweight NODE | listhblinks NODE | hblinkstatus NODE LINK | \
    clientstatus NODE CLIENT | rscstatus | hbparameter -p NAME; each with -m for people";

/// Answers `cl_status` with these arguments; `report` is the report of the daemon, or why there is
/// none.
#[must_use]
pub fn cl_status(words: &[String], report: Result<&Status, &str>) -> ToolOutput {
    let is_flag = |word: &&str| word.starts_with('-');
    let flags: Vec<&str> = words.iter().map(String::as_str).filter(is_flag).collect();
    let mut rest = words.iter().map(String::as_str).filter(|word| !is_flag(word));
    let Some(question) = rest.next() else { return wrong_parameter(USAGE) };
    let values: Vec<&str> = rest.collect();
    let report = match (question, report) {
        ("hbstatus", Ok(report)) => return answer(running(report, flags.contains(&"-v"))),
        ("hbstatus", Err(_)) => return negative_answer("Heartbeat is stopped on this machine."),
        (_, Ok(report)) => report,
        (_, Err(why)) => return failure(why),
    };
    let query = Query { report, flags: &flags };
    match (question, values.as_slice()) {
        ("listnodes", []) => answer(query.names()),
        ("nodestatus", [node]) => query.node_status(node),
        ("nodetype", [node]) => query.node_type(node),
        ("nodeweight", [node]) => query.node_weight(node),
        ("listhblinks", [node]) => query.links(node),
        ("hblinkstatus", [node, link]) => query.link_status(node, link),
        ("clientstatus", [node, client] | [node, client, _]) => query.client_status(node, client),
        ("rscstatus", []) => {
            let status = resource_status(report);
            answer(
                query.text_or_sentence(status, || {
                    format!("This node is holding {status} resources.")
                }),
            )
        }
        ("hbparameter", [name]) if flags.contains(&"-p") => query.parameter(name),
        ("nodesite", [_]) => failure("lifesign has no nodesite; see `lifesign status`"),
        _ => wrong_parameter(USAGE),
    }
}

/// A question about a report.
struct Query<'a> {
    report: &'a Status,
    flags: &'a [&'a str],
}

impl Query<'_> {
    /// Returns `word`, or with `-m` the sentence.
    fn text_or_sentence(&self, word: &str, sentence: impl FnOnce() -> String) -> String {
        if self.flags.contains(&"-m") { sentence() } else { word.to_owned() }
    }

    fn names(&self) -> String {
        let names = names(self.report, self.flags).join("\n");
        self.text_or_sentence(&names, || format!("The nodes are as follow:\n{names}"))
    }

    fn node_status(&self, node: &str) -> ToolOutput {
        let Some(status) = node_status(self.report, node) else { return unknown() };
        let is_good = matches!(status, "active" | "up" | "ping");
        let text = self.text_or_sentence(status, || format!("The cluster node {node} is {status}"));
        if is_good { answer(text) } else { negative_answer(text) }
    }

    fn node_type(&self, node: &str) -> ToolOutput {
        let Some(kind) = node_type(self.report, node) else { return unknown() };
        answer(self.text_or_sentence(kind, || format!("The node {node}'s type: {kind}")))
    }

    /// All nodes have the same weight.
    fn node_weight(&self, node: &str) -> ToolOutput {
        match node_type(self.report, node) {
            Some(NORMAL) => {
                let sentence = || format!("The weight of the cluster node {node} is {WEIGHT}");
                answer(self.text_or_sentence(WEIGHT, sentence))
            }
            _ => wrong_parameter("Error. Maybe due to incorrect node name."),
        }
    }

    fn links(&self, node: &str) -> ToolOutput {
        let Some(links) = links(self.report, node) else { return unknown() };
        let links: Vec<String> = links.iter().map(|link| format!("\t{link}")).collect();
        let links = links.join("\n");
        let head = "\tthis node have the following heartbeat links:";
        answer(self.text_or_sentence(&links, || format!("{head}\n{links}")))
    }

    fn link_status(&self, node: &str, link: &str) -> ToolOutput {
        let Some(is_up) = link_status(self.report, node, link) else { return unknown() };
        let status = if is_up { "up" } else { "dead" };
        let sentence = || format!("The node {node}'s heartbeat link {link} is {status}");
        let text = self.text_or_sentence(status, sentence);
        if is_up { answer(text) } else { negative_answer(text) }
    }

    /// Companion programs take the place of the clients of Linux-HA.
    fn client_status(&self, node: &str, client: &str) -> ToolOutput {
        if node_type(self.report, node) != Some(NORMAL) {
            return unknown();
        }
        // The companion programs of other nodes are unknown here.
        let is_own = node.eq_ignore_ascii_case(&self.report.node);
        let mut own = self.report.clients.iter().filter(|_| is_own);
        let runs = own.any(|known| known.name == client && known.state == "running");
        if runs {
            answer(self.text_or_sentence("online", || "Client is online".to_owned()))
        } else {
            negative_answer("offline")
        }
    }

    fn parameter(&self, name: &str) -> ToolOutput {
        let timing = &self.report.timing;
        let millis = match name {
            "keepalive" => timing.heartbeat_ms,
            "deadtime" => timing.dead_ms,
            "initdead" => timing.settle_ms,
            _ => return failure(format!("Cannot get parameter {name}'s value")),
        };
        let value = format!("{millis}ms");
        answer(
            self.text_or_sentence(&value, || {
                format!("Heartbeat parameter {name}'s value: {value}")
            }),
        )
    }
}

/// The weight of every node in a vote of Linux-HA.
const WEIGHT: &str = "100";
/// The type of a node that is not a ping node.
const NORMAL: &str = "normal";

/// Returns the answer to `hbstatus`, with `-v` also the state of each node.
fn running(report: &Status, is_detailed: bool) -> String {
    let mut text = "Heartbeat is running on this machine.".to_owned();
    if !is_detailed {
        return text;
    }
    text += &format!("\nversion:\tlifesign {}", env!("CARGO_PKG_VERSION"));
    text += "\nmanaged by:\t\"haresources\"";
    for name in names(report, &[]) {
        let status = node_status(report, name).unwrap_or_default();
        let kind = node_type(report, name).unwrap_or_default();
        text += &format!("\n{name}\t{status}\t(nodetype: {kind})");
        for link in links(report, name).unwrap_or_default() {
            let is_up = link_status(report, name, link) == Some(true);
            text += &format!("\n\t{link}\t{}", if is_up { "up" } else { "dead" });
        }
    }
    text
}

fn unknown() -> ToolOutput {
    wrong_parameter("Error. May be due to incorrect node name")
}

fn nodes(report: &Status) -> impl Iterator<Item = &PeerReport> {
    report.peers.iter().filter(|peer| peer.kind == PeerKind::Node)
}

fn pings(report: &Status) -> impl Iterator<Item = (&str, bool)> {
    let pings = report.ip_side.iter().flat_map(|side| &side.pings);
    pings.map(|ping| (ping.address.as_str(), ping.answered_ms.is_some_and(|ago| ago < SILENT_MS)))
}

/// A pinged machine that has not answered for this long counts as dead.
const SILENT_MS: f64 = 30_000.0;

fn names<'a>(report: &'a Status, flags: &[&str]) -> Vec<&'a str> {
    let (only_nodes, only_pings) = (flags.contains(&"-n"), flags.contains(&"-p"));
    let mut names = Vec::new();
    if !only_pings || only_nodes {
        names.push(report.node.as_str());
        names.extend(nodes(report).map(|peer| peer.name.as_str()));
    }
    if !only_nodes || only_pings {
        names.extend(pings(report).map(|(address, _)| address));
    }
    names
}

fn node_status(report: &Status, node: &str) -> Option<&'static str> {
    Some(if node == report.node {
        match report.state {
            NodeState::Booting => "init",
            NodeState::Leaving => "up",
            NodeState::Online | NodeState::Standby => "active",
        }
    } else if let Some(peer) = nodes(report).find(|peer| peer.name == node) {
        match peer.state {
            PeerState::Alive => "active",
            PeerState::OneWay => "up",
            PeerState::Unmet if report.state == NodeState::Booting => "init",
            PeerState::Lost | PeerState::Left | PeerState::Unmet => "dead",
        }
    } else {
        let (_, answers) = pings(report).find(|(address, _)| *address == node)?;
        if answers { "ping" } else { "dead" }
    })
}

fn node_type(report: &Status, node: &str) -> Option<&'static str> {
    if node == report.node || nodes(report).any(|peer| peer.name == node) {
        return Some(NORMAL);
    }
    pings(report).any(|(address, _)| address == node).then_some("ping")
}

/// Returns the adapters and devices of the links to `node`.
fn links<'a>(report: &'a Status, node: &str) -> Option<Vec<&'a str>> {
    let all = || report.links.iter().map(|link| link.adapter.as_str()).collect();
    if node == report.node {
        return Some(all());
    }
    nodes(report).any(|peer| peer.name == node).then(all)
}

fn link_status(report: &Status, node: &str, wanted: &str) -> Option<bool> {
    let is_it = |name: &str, adapter: &str| name == wanted || adapter == wanted;
    let link = report.links.iter().find(|link| is_it(&link.name, &link.adapter))?;
    Some(if node == report.node {
        link.is_up()
    } else {
        let peer = nodes(report).find(|peer| peer.name == node)?;
        peer.links.iter().any(|other| other.link == link.name && other.heard)
    })
}

fn is_local(report: &Status, group: &GroupReport) -> bool {
    group.nodes.first() == Some(&report.node)
}

fn resource_status(report: &Status) -> &'static str {
    let is_moving =
        |group: &GroupReport| !matches!(group.role, GroupRole::Idle | GroupRole::Holding);
    if report.groups.iter().any(is_moving) {
        return "transition";
    }
    let holds = |local: bool| {
        report
            .groups
            .iter()
            .any(|group| group.role == GroupRole::Holding && is_local(report, group) == local)
    };
    match (holds(true), holds(false)) {
        (true, true) => "all",
        (true, false) => "local",
        (false, true) => "foreign",
        (false, false) => "none",
    }
}

/// Returns the groups that `which` stands for: for `hb_standby` (`gives`) among those that this
/// node holds, for `hb_takeover` among those that it does not hold.
///
/// # Errors
/// The usage of the tool.
pub fn meant(report: &Status, which: &str, gives: bool) -> Result<Vec<String>, String> {
    // `failback` takes the groups that prefer this node, and gives away those that prefer another
    // one.
    let local = match (which, gives) {
        ("all", _) => None,
        ("local", _) | ("failback", false) => Some(true),
        ("foreign", _) | ("failback", true) => Some(false),
        _ => {
            let name = if gives { "hb_standby" } else { "hb_takeover" };
            return Err(format!("usage: {name} [all|foreign|local|failback]"));
        }
    };
    let groups = report.groups.iter().filter(|group| {
        let is_here = group.holder.as_ref() == Some(&report.node);
        let can_move = is_here == gives && (gives || group.nodes.contains(&report.node));
        can_move && local.is_none_or(|local| is_local(report, group) == local)
    });
    Ok(groups.map(|group| group.name.clone()).collect())
}

#[cfg(test)]
mod tests {
    use lifesign_control::report::sample::{good as report, held};

    use super::*;

    fn query(words: &str) -> (String, u8) {
        let mut report = report();
        report.groups.push(held("mail", "beta", GroupRole::Idle));
        report.groups[1].nodes.reverse();
        let words: Vec<String> = words.split_whitespace().map(str::to_owned).collect();
        let output = cl_status(&words, Ok(&report));
        (output.text, output.code)
    }

    #[test]
    fn questions_have_the_known_answers() {
        for (words, text) in [
            ("hbstatus", "Heartbeat is running on this machine."),
            ("listnodes", "alpha\nbeta"),
            ("listnodes -n", "alpha\nbeta"),
            ("listnodes -p", ""),
            ("nodestatus beta", "active"),
            ("nodestatus alpha", "active"),
            ("nodetype beta", "normal"),
            ("listhblinks beta", "\teth0"),
            ("hblinkstatus beta eth0", "up"),
            ("rscstatus", "local"),
            ("nodeweight beta", "100"),
            ("hbparameter -p deadtime", "200ms"),
            ("hbparameter -p keepalive", "50ms"),
            ("listnodes -m", "The nodes are as follow:\nalpha\nbeta"),
            ("nodestatus -m beta", "The cluster node beta is active"),
            ("nodetype -m beta", "The node beta's type: normal"),
            ("hblinkstatus -m beta eth0", "The node beta's heartbeat link eth0 is up"),
            ("rscstatus -m", "This node is holding local resources."),
            (
                "hbstatus -v",
                concat!(
                    "Heartbeat is running on this machine.\nversion:\tlifesign ",
                    env!("CARGO_PKG_VERSION"),
                    "\nmanaged by:\t\"haresources\"\nalpha\tactive\t(nodetype: normal)\n\teth0\t",
                    "up\nbeta\tactive\t(nodetype: normal)\n\teth0\tup"
                ),
            ),
        ] {
            assert_eq!(query(words), (text.to_owned(), 0), "{words}");
        }
    }

    #[test]
    fn wrong_questions_have_the_known_exit_status() {
        let name = "Error. May be due to incorrect node name";
        for words in ["nodestatus gamma", "nodetype quorum", "hblinkstatus beta eth9"] {
            assert_eq!(query(words), (name.to_owned(), 11), "{words}");
        }
        for words in ["", "nodestatus", "listnodes x", "what"] {
            assert_eq!(query(words), (USAGE.to_owned(), 11), "{words}");
        }
        assert_eq!(
            query("hbparameter -p udpport"),
            ("Cannot get parameter udpport's value".into(), 1)
        );
        assert_eq!(query("clientstatus beta ipfail"), ("offline".to_owned(), 1));
        assert_eq!(query("nodeweight quorum").1, 11);
        assert_eq!(query("nodesite beta").1, 1);
    }

    #[test]
    fn a_client_of_this_node_is_online_while_it_runs() {
        let query = |state: &str, node: &str| {
            let mut report = report();
            report.clients = vec![lifesign_control::report::ClientReport {
                name: "mon".to_owned(),
                state: state.to_owned(),
                since_ms: 1,
                starts: 1,
                last: None,
            }];
            let words = ["clientstatus", node, "mon"].map(str::to_owned);
            let output = cl_status(&words, Ok(&report));
            (output.text, output.code)
        };
        assert_eq!(query("running", "alpha"), ("online".to_owned(), 0));
        assert_eq!(query("given up", "alpha"), ("offline".to_owned(), 1));
        assert_eq!(query("running", "beta"), ("offline".to_owned(), 1));
    }

    #[test]
    fn a_dead_node_and_a_dead_link_are_answers_that_fail() {
        let mut report = report();
        report.peers[0].state = PeerState::Lost;
        report.peers[0].links.iter_mut().for_each(|link| link.heard = false);
        for words in [&["nodestatus", "beta"][..], &["hblinkstatus", "beta", "eth0"]] {
            let words: Vec<String> = words.iter().map(|word| (*word).to_owned()).collect();
            let output = cl_status(&words, Ok(&report));
            assert_eq!(output, ToolOutput { text: "dead".to_owned(), is_answer: true, code: 1 });
        }
    }

    #[test]
    fn a_daemon_that_is_silent_is_stopped() {
        let ask = |word: &str| cl_status(&[word.to_owned()], Err("nobody is there"));
        let stopped = "Heartbeat is stopped on this machine.";
        assert_eq!(
            ask("hbstatus"),
            ToolOutput { text: stopped.to_owned(), is_answer: true, code: 1 }
        );
        assert_eq!(ask("rscstatus"), failure("nobody is there"));
    }

    #[test]
    fn states_of_nodes_and_resources_have_old_words() {
        let mut report = report();
        for (state, word) in [
            (PeerState::Lost, "dead"),
            (PeerState::Left, "dead"),
            (PeerState::Unmet, "dead"),
            (PeerState::OneWay, "up"),
        ] {
            report.peers[0].state = state;
            assert_eq!(node_status(&report, "beta"), Some(word), "{state:?}");
        }
        report.state = NodeState::Booting;
        report.peers[0].state = PeerState::Unmet;
        assert_eq!(node_status(&report, "beta"), Some("init"));
        assert_eq!(node_status(&report, "alpha"), Some("init"));
        report.groups[0].nodes.reverse();
        assert_eq!(resource_status(&report), "foreign");
        report.groups[0].role = GroupRole::Idle;
        assert_eq!(resource_status(&report), "none");
        report.groups[0].role = GroupRole::Stopping;
        assert_eq!(resource_status(&report), "transition");
    }

    #[test]
    fn sets_of_groups_are_local_or_foreign() {
        let mut report = report();
        report.groups.push(held("mail", "alpha", GroupRole::Holding));
        report.groups[1].nodes.reverse();
        report.groups.push(held("news", "beta", GroupRole::Idle));
        let of = |which: &str, gives| meant(&report, which, gives).map(|names| names.join(" "));
        assert_eq!(of("all", true).unwrap(), "www mail");
        assert_eq!(of("local", true).unwrap(), "www");
        assert_eq!(of("foreign", true).unwrap(), "mail");
        assert_eq!(of("failback", true).unwrap(), "mail");
        assert_eq!(of("all", false).unwrap(), "news");
        assert_eq!(of("failback", false).unwrap(), "news");
        assert_eq!(of("foreign", false).unwrap(), "");
        assert!(of("some", true).unwrap_err().starts_with("usage: hb_standby"));
    }
}
