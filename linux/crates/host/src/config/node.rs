//! The tables `[[node]]` and `[[witness]]`, with the links between them.

use lifesign_core::node::{MAX_NODES, MAX_WITNESSES, NodeId};
use toml::Spanned;

use super::members::{Members, Names};
use crate::config::mistake::Mistakes;
use crate::config::table::Table;
use crate::config::{Node, fence, link, quorum_disk};

/// Reads nodes, witnesses and links.
pub(super) fn read(top: &mut Table<'_>, mistakes: &mut Mistakes) -> Members {
    let mut names = Names::new("node or witness");
    let mut members = Members {
        nodes: Vec::new(),
        witnesses: Vec::new(),
        disk: None,
        dns_names: Vec::new(),
        links: Vec::new(),
        addresses: Vec::new(),
        devices: Vec::new(),
    };
    for mut table in top.tables("node", MAX_NODES, mistakes) {
        let name = names.read(&mut table, mistakes);
        let votes = table.integer("votes", 0..=100, mistakes).map_or(1, Spanned::into_inner);
        let votes = u8::try_from(votes).unwrap_or(1);
        let fence = fence::read(&mut table, mistakes);
        members.nodes.push(Node { name, votes, fence });
        table.finish(mistakes);
    }
    if members.nodes.is_empty() {
        mistakes.add(top.span(), "the file has no `[[node]]`").hint("add one for each node");
    }
    let witnesses = (0..).map_while(NodeId::witness);
    for (mut table, id) in top.tables("witness", MAX_WITNESSES, mistakes).into_iter().zip(witnesses)
    {
        members.witnesses.push(names.read(&mut table, mistakes));
        let disk = quorum_disk::read(&mut table, mistakes).map(|path| (id, path));
        members.disk = members.disk.or(disk);
        table.finish(mistakes);
    }
    link::read(top, &mut members, mistakes);
    fence::check_lines(&members.nodes, &members.links, mistakes);
    fence::check_storage(&members.nodes, mistakes);
    members
}
