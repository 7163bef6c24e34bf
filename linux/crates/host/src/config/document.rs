//! The top level of the file.

use core::net::IpAddr;
use core::ops::Range;
use std::path::PathBuf;

use lifesign_core::quorum::{Module, Quorum, QuorumError};
use lifesign_net::virtual_ip::lease::{Enforcer, EnforcerChoice};
use toml::Spanned;
use toml::de::DeTable;

use super::members::Members;
use super::mistake::Mistakes;
use super::profile::Preset;
use super::routing::{GroupRoute, Reader};
use super::table::{Misfit, Table};
use super::{
    Config, Group, client, fenced_pair, group, network, node, notify, quorum_disk, value, watchdog,
};
use crate::config::table::unknown_word;
use crate::config::timing::RawTiming;

/// Reads the settings of a server.
pub(super) fn parse(path: &str, source: &str) -> Result<Config, Mistakes> {
    parse_with(path, source, read_top)
}

/// Reads the text of any file of ours by `read`, which gets its top level.
pub(super) fn parse_with<T>(
    path: &str,
    source: &str,
    read: impl FnOnce(Table<'_>, &mut Mistakes) -> Option<T>,
) -> Result<T, Mistakes> {
    let mut mistakes = Mistakes::new(path, source);
    match DeTable::parse(source) {
        Ok(document) => {
            let top = Table::new(document.get_ref(), 0..0, "the file");
            let settings = read(top, &mut mistakes);
            mistakes.or(settings)
        }
        Err(error) => {
            // What follows the first slip of syntax is guesswork, so only that one is shown.
            mistakes.add(error.span().unwrap_or(0..0), error.message());
            mistakes.or(None)
        }
    }
}

fn read_top(mut top: Table<'_>, mistakes: &mut Mistakes) -> Option<Config> {
    read_version(&mut top, mistakes);
    let cluster = top.required("cluster", "\"web\"", mistakes, value::name);
    let key_file = top.required("key_file", "\"/etc/lifesign/key\"", mistakes, value::path);
    let state_dir = top.parsed("state_dir", mistakes, value::path);
    let control = top.parsed("control", mistakes, value::socket);
    let record = top.parsed("record", mistakes, value::record_bound);
    let profile = top.parsed("profile", mistakes, profile_of);
    let enforcer = top.parsed("enforcer", mistakes, enforcer_of);
    let chain = Chain::read(&mut top, mistakes);
    let members = node::read(&mut top, mistakes);
    let pair = chain.fenced_pair();
    let quorum = chain.count(&members, mistakes);
    let preset @ Preset { base, .. } = profile.map_or(Preset::STANDARD, Spanned::into_inner);
    let table = top.table("timing", mistakes);
    let timing = RawTiming::read(table, preset, mistakes);
    let watchdog = watchdog::read(&mut top, &members, mistakes);
    let basis = group::Basis {
        cluster: cluster.as_ref().map_or("", |cluster| cluster.get_ref()),
        members: &members,
        base,
        timing: &timing,
        watchdog: watchdog.as_ref(),
    };
    let mut networks = network::read(&mut top, &members, mistakes);
    let groups = group::read(&mut top, &basis, &mut networks, mistakes);
    watchdog::check(watchdog.as_ref(), &groups, &members, mistakes);
    quorum_disk::check(&members, &groups, timing.dead, mistakes);
    let longest = groups.iter().map(|group| group.promise).max().unwrap_or(timing.promise);
    let complete = timing.complete(longest, mistakes);
    let ping = read_ping(&mut top, &members, &groups, mistakes);
    let notify = notify::read(&mut top, mistakes);
    let clients = client::read(&mut top, &members, mistakes);
    let fence_delay = fenced_pair::read(&mut top, pair, (&members.nodes, &groups), mistakes);
    top.finish(mistakes);
    Some(Config {
        cluster: cluster?.into_inner(),
        key_file: key_file?.into_inner(),
        state_dir: state_dir.map_or_else(|| PathBuf::from(STATE_DIR), Spanned::into_inner),
        control: control.map_or_else(|| PathBuf::from(CONTROL), Spanned::into_inner),
        record: record.map(Spanned::into_inner),
        profile: base,
        enforcer: enforcer.map_or(EnforcerChoice::Auto, Spanned::into_inner),
        quorum: quorum?,
        fence_delay,
        clock_error: timing.clock_error,
        timing: complete,
        witnesses: members.whole_witnesses(),
        links: members.links,
        watchdog,
        ping,
        networks,
        nodes: members.nodes,
        groups,
        notify,
        clients,
    })
}

/// Reads the addresses that are asked whether this network works.
fn read_ping(
    top: &mut Table<'_>,
    members: &Members,
    groups: &[Group],
    mistakes: &mut Mistakes,
) -> Vec<IpAddr> {
    let Some(texts) = top.texts("ping", mistakes) else { return Vec::new() };
    if let Some(text) = texts.get_ref().get(MOST_PINGED) {
        mistakes
            .add(text.span(), "too many addresses to ping")
            .label(format!("the maximum is {MOST_PINGED}"));
    }
    let mut targets: Vec<Spanned<IpAddr>> = Vec::new();
    for text in texts.get_ref().iter().take(MOST_PINGED) {
        let parsed = super::table::parsed_of(text, "ping", mistakes, value::ping_target);
        let Some(target) = parsed else { continue };
        let ip = *target.get_ref();
        let mut served = groups.iter().flat_map(|group| &group.addresses);
        if let Some(first) = targets.iter().find(|other| *other.get_ref() == ip) {
            mistakes
                .add(target.span(), format!("{ip} appears twice"))
                .label("the second")
                .other(first.span(), "the first");
        } else if let Some(member) = members.addresses.iter().find(|other| *other.get_ref() == ip) {
            mistakes
                .add(target.span(), format!("{ip} is a member's address"))
                .label("it does not test the network beyond the cluster")
                .other(member.span(), "there")
                .hint("name a router or a name server");
        } else if served.any(|address| address.ip == ip) {
            mistakes
                .add(target.span(), format!("{ip} is a virtual IP"))
                .label("the holder would answer its own ping")
                .hint("name a router or a name server");
        } else {
            targets.push(target);
        }
    }
    targets.into_iter().map(Spanned::into_inner).collect()
}

/// The most addresses that are pinged.
const MOST_PINGED: usize = 8;

const STATE_DIR: &str = "/var/lib/lifesign";
const CONTROL: &str = "/run/lifesign/control";

/// Reads `version`, which every file of ours begins with.
pub(super) fn read_version(top: &mut Table<'_>, mistakes: &mut Mistakes) {
    match top.integer("version", 0..=999, mistakes) {
        Some(version) if *version.get_ref() != 1 => {
            mistakes
                .add(version.span(), format!("version {} is unknown", version.get_ref()))
                .label("this lifesign reads version 1");
        }
        Some(_) => {}
        None if top.value("version").is_none() => top.missing("version", "1", mistakes),
        None => {}
    }
}

/// Returns the profile called `text`.
pub(super) fn profile_of(text: &str) -> Result<Preset, Misfit> {
    let words = Preset::ALL.map(|preset| preset.word);
    let found = Preset::ALL.into_iter().find(|preset| preset.word == text);
    found.ok_or_else(|| unknown_word("profile", text, &words))
}

fn enforcer_of(text: &str) -> Result<EnforcerChoice, Misfit> {
    if text == "auto" {
        return Ok(EnforcerChoice::Auto);
    }
    let words = Enforcer::ALL.map(|enforcer| enforcer.to_string());
    let found = Enforcer::ALL.into_iter().zip(&words).find(|(_, word)| *word == text);
    found.map(|(enforcer, _)| EnforcerChoice::Only(enforcer)).ok_or_else(|| {
        let known: Vec<&str> =
            ["auto"].into_iter().chain(words.iter().map(String::as_str)).collect();
        unknown_word("enforcer", text, &known)
    })
}

/// The chain of quorum modules as written.
#[derive(Debug)]
struct Chain {
    span: Range<usize>,
    modules: Option<Vec<Module>>,
    accepts_split_brain: bool,
}

impl Chain {
    fn read(top: &mut Table<'_>, mistakes: &mut Mistakes) -> Self {
        let accepts_split_brain = top.boolean("accept_split_brain", false, mistakes);
        let Some(texts) = top.texts("quorum", mistakes) else {
            let is_absent = top.value("quorum").is_none();
            let modules = is_absent.then(|| vec![Module::Majority]);
            return Self { span: top.span(), modules, accepts_split_brain };
        };
        let count = texts.get_ref().len();
        let span = texts.span();
        let modules: Vec<Module> = texts
            .get_ref()
            .iter()
            .filter_map(|text| super::table::parsed_of(text, "quorum", mistakes, module_of))
            .map(Spanned::into_inner)
            .collect();
        let is_whole = modules.len() == count;
        Self { span, modules: is_whole.then_some(modules), accepts_split_brain }
    }

    /// Returns where it stands, if it leaves a split to fencing.
    fn fenced_pair(&self) -> Option<Range<usize>> {
        let has_two = self.modules.as_ref()? == &[Module::Majority, Module::TwoNodes];
        (has_two && !self.accepts_split_brain).then(|| self.span.clone())
    }

    /// Counts the votes of `members` with this chain, or notes why that cannot be.
    fn count(self, members: &Members, mistakes: &mut Mistakes) -> Option<Quorum> {
        let modules = self.modules?;
        let votes: Vec<u8> = members.nodes.iter().map(|node| node.votes).collect();
        let witnesses = u8::try_from(members.witnesses.len()).ok()?;
        if votes.is_empty() {
            return None; // a missing node has been noted
        }
        match Quorum::new(&votes, witnesses, &modules, true) {
            Ok(quorum) => Some(quorum),
            Err(error) => {
                let hint = match error {
                    QuorumError::BadChain | QuorumError::UnusedWitness => {
                        Some("write quorum = [\"majority\", \"witness\"]")
                    }
                    QuorumError::NoWitness => Some(
                        "add a `[[witness]]` with a name, or take \"witness\" out of the chain",
                    ),
                    QuorumError::NoVotes => Some("give a node `votes = 1`"),
                    _ => None,
                };
                mistakes.add(self.span, error.to_string()).maybe_hint(hint.map(str::to_owned));
                None
            }
        }
    }
}

fn module_of(text: &str) -> Result<Module, Misfit> {
    match text {
        "majority" => Ok(Module::Majority),
        "witness" => Ok(Module::Witness),
        "two-nodes" => Ok(Module::TwoNodes),
        _ => Err(unknown_word("quorum module", text, &["majority", "witness", "two-nodes"])),
    }
}

/// Reads the routes of each group in a text whose other keys do not matter.
pub fn parse_routes(path: &str, source: &str) -> Result<Vec<(String, Vec<GroupRoute>)>, Mistakes> {
    parse_with(path, source, |mut top, mistakes| {
        let (mut reader, groups) = (Reader::default(), top.tables("group", usize::MAX, mistakes));
        let read = |mut it: Table<'_>| {
            (it.peek("name").unwrap_or_default().to_owned(), reader.read(&mut it, mistakes))
        };
        Some(groups.into_iter().map(read).collect())
    })
}
