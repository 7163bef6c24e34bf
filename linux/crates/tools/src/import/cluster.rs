//! The parts of a configuration that do not depend on where it is imported from.

use core::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use lifesign_core::node::MAX_NODES;

use super::account::{GUESS, OPEN};
use super::text::{Text, inline, listed, quoted};
use crate::linux_ha::Choices;

/// What decides between two equal halves of a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TieBreaker {
    Witness,
    Fencing,
    /// Both serve.
    SplitBrain,
    /// Neither does.
    Nothing,
}

impl TieBreaker {
    /// Returns what the options have chosen.
    pub(crate) const fn chosen(choices: &Choices) -> Self {
        match choices {
            Choices { witness: Some(_), .. } => Self::Witness,
            Choices { accept_split_brain: true, .. } => Self::SplitBrain,
            _ => Self::Nothing,
        }
    }

    /// Writes `quorum` for so many `nodes`.
    pub(crate) fn write(self, text: &mut Text, nodes: usize) {
        let second = match self {
            Self::Witness => Some("witness"),
            Self::Fencing => {
                text.remark("A fenced pair: see fencing.md. With --witness it fails over sooner.");
                Some("two-nodes")
            }
            Self::SplitBrain => {
                text.remark("Two nodes that lose contact both serve until they meet again.");
                Some("two-nodes")
            }
            Self::Nothing if nodes.is_multiple_of(2) => {
                text.remark(&format!(
                    "{OPEN} name a witness, a third host that runs `lifesign witness`: `lifesign \
                     import --witness tiebreak=IP`. With no witness, one half of the nodes does \
                     not take over from the other, as that could still serve."
                ));
                None
            }
            Self::Nothing => None,
        };
        text.key("quorum", &listed(&["majority"].into_iter().chain(second).collect::<Vec<_>>()));
        if self == Self::SplitBrain {
            text.key("accept_split_brain", "true");
        }
    }
}

/// Begins the text of a configuration that is made from `source`.
pub(crate) fn write_head(text: &mut Text, source: &str) {
    text.remark(&format!(
        "Converted from {source} by `lifesign import`. Install the same file on every node. \
         Search for \"{OPEN}\": there something is missing or needs a decision. \"{GUESS}\" \
         marks what the input does not say."
    ));
    text.key("version", "1");
}

pub(crate) fn write_key_file(text: &mut Text, choices: &Choices) {
    let key_file = choices.key_file.as_ref().map(|path| path.display().to_string());
    text.remark("`lifesign keygen` makes the key; copy it to every node.");
    text.key("key_file", &quoted(key_file.as_deref().unwrap_or("/etc/lifesign/key")));
}

/// A node on the link, as far as it is known.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Member<'m> {
    pub(crate) name: &'m str,
    pub(crate) ip: Option<IpAddr>,
    pub(crate) interface: Option<&'m str>,
}

/// Writes the witness of the options, and the link between it and the `nodes`.
pub(crate) fn write_link(text: &mut Text, nodes: &[Member<'_>], choices: &Choices) {
    if let Some(witness) = &choices.witness {
        text.table("[[witness]]");
        text.remark("Run `lifesign witness` on this host.");
        text.key("name", &quoted(&witness.name));
    }
    text.table("[[link]]");
    text.remark("A second link, over another network or a cable, keeps the nodes in contact.");
    text.key("name", &quoted("lan"));
    let usual = nodes.iter().find_map(|it| it.interface);
    if usual.is_none() {
        text.remark(&format!(
            "{OPEN} {GUESS} write the interface by which the nodes reach each other."
        ));
    } else if nodes.iter().any(|it| it.interface.is_none()) {
        text.guess("the interface has the same name on the other nodes.");
    }
    let usual = usual.unwrap_or("eth0");
    let interface = |it: &Member<'_>| quoted(it.interface.unwrap_or(usual));
    if nodes.iter().all(|it| interface(it) == quoted(usual)) {
        text.key("interface", &quoted(usual));
    } else {
        text.key("interface", &inline(nodes.iter().map(|it| (quoted(it.name), interface(it)))));
    }
    let witness = choices.witness.as_ref().and_then(|it| Some((&*it.name, it.ip?)));
    let known = nodes.iter().find_map(|it| it.ip).or_else(|| witness.map(|it| it.1));
    let mut members = Vec::new();
    for (node, at) in nodes.iter().zip(1..=u8::MAX) {
        let ip = node.ip.unwrap_or_else(|| {
            let ip = stand_in(known.is_none_or(|ip| ip.is_ipv4()), at);
            text.remark(&format!("{OPEN} write the address of {} in place of {ip}.", node.name));
            ip
        });
        members.push((node.name, ip));
    }
    let members = members.into_iter().chain(witness);
    text.key("members", &inline(members.map(|(name, ip)| (quoted(name), format!("\"{ip}\"")))));
}

/// Returns the address that stands for that of the server number `at`, of a range for examples.
fn stand_in(is_ipv4: bool, at: u8) -> IpAddr {
    if is_ipv4 {
        Ipv4Addr::new(198, 51, 100, at).into()
    } else {
        Ipv6Addr::new(0x2001, 0xdb8, 0xffff, 0, 0, 0, 0, at.into()).into()
    }
}

/// Returns whether the import writes `ip` for an address that it does not know.
pub(crate) fn is_stand_in(ip: IpAddr) -> bool {
    (1..).take(MAX_NODES).any(|at| stand_in(ip.is_ipv4(), at) == ip)
}
