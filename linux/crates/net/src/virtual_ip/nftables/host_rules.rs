//! What the host's own firewall would do with ARP for a virtual IP. Only a holder can be asked, so
//! the rules are followed here. One that depends on the client, or is not understood, may apply.

use std::net::Ipv4Addr;
use std::sync::{Mutex, PoisonError};

use nix::errno::Errno;
use nix::sys::socket::SockProtocol;

use super::batch::{
    CHAIN_HOOK, CHAIN_NAME, CHAIN_POLICY, CHAIN_TABLE, GET_CHAIN, GET_RULE, GET_TABLE, HOOK_NUMBER,
    RULE_CHAIN, RULE_EXPRESSIONS, RULE_TABLE, TABLE_FLAGS, TABLE_NAME, answer_to,
};
use super::expression::{ACCEPT, DATA_VALUE, DROP, META_IN_NAME, META_OUT_NAME, NETWORK, REGISTER};
use super::rules::{ARP_OUTPUT, ARP_SENDER, ARP_TARGET};
use super::set::Family;
use crate::virtual_ip::error::Error;
use crate::virtual_ip::message::{Attributes, NETFILTER_HEADER_LEN};
use crate::virtual_ip::netlink::Netlink;

const DORMANT: u32 = 1;
const DATA_VERDICT: u16 = 2;

/// Whether packets get through; the worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Passage {
    Dropped,
    Uncertain,
    Passed,
}

/// The base chains for ARP in tables that are not ours.
#[derive(Debug, Default)]
pub struct ArpRules(Vec<Chain>);

#[derive(Debug)]
struct Chain {
    table: Vec<u8>,
    name: Vec<u8>,
    is_output: bool,
    policy: Passage,
    /// The expressions of each rule.
    rules: Vec<Vec<u8>>,
}

/// Bytes of which some may be unknown.
type Value = Vec<Option<u8>>;

impl ArpRules {
    /// Reads them. Returns nothing if this user may not, or if the kernel has no nftables.
    pub fn read() -> Result<Option<Self>, Error> {
        // To close it would take the lock for which renewals of the kernel lease wait.
        static SOCKET: Mutex<Option<Result<Netlink, Error>>> = Mutex::new(None);
        let mut socket = SOCKET.lock().unwrap_or_else(PoisonError::into_inner);
        let open = || Netlink::open_protocol(SockProtocol::NetlinkNetFilter);
        let read = socket.take().unwrap_or_else(open).and_then(|mut it| Ok((chains(&mut it)?, it)));
        let lasting = [Errno::EPERM, Errno::EINVAL, Errno::EPROTONOSUPPORT];
        match read {
            Ok((chains, netlink)) => {
                *socket = Some(Ok(netlink));
                Ok(Some(Self(chains)))
            }
            // Each further request would run `modprobe`.
            Err(error) if lasting.iter().any(|it| error.is(*it)) => {
                *socket = Some(Err(error));
                Ok(None)
            }
            Err(error) => Err(error),
        }
    }

    /// Returns whether a client's request for `ip` and its answer would pass on an interface.
    pub fn passage(&self, ip: Ipv4Addr, interface: Option<&str>) -> Passage {
        self.0.iter().map(|chain| chain.passage(ip, interface)).min().unwrap_or(Passage::Passed)
    }
}

fn chains(netlink: &mut Netlink) -> Result<Vec<Chain>, Error> {
    let (mut tables, mut chains) = (Vec::new(), Vec::<Chain>::new());
    let bytes = |it: Attributes<'_>, kind| it.value(kind).unwrap_or_default().to_vec();
    list(netlink, GET_TABLE, |it| {
        let (name, flags) = (bytes(it, TABLE_NAME), number(it, TABLE_FLAGS).unwrap_or(0));
        tables.extend((flags & DORMANT == 0 && !name.starts_with(b"lifesign")).then_some(name));
    })?;
    if tables.is_empty() {
        return Ok(chains);
    }
    list(netlink, GET_CHAIN, |it| {
        let (table, hook) = (bytes(it, CHAIN_TABLE), number(nested(it, CHAIN_HOOK), HOOK_NUMBER));
        if tables.contains(&table) && hook.is_some() {
            let (name, policy) = (bytes(it, CHAIN_NAME), verdict(number(it, CHAIN_POLICY)));
            let is_output = hook == Some(ARP_OUTPUT);
            chains.push(Chain { table, name, is_output, policy, rules: Vec::new() });
        }
    })?;
    list(netlink, GET_RULE, |it| {
        let (table, name) = (bytes(it, RULE_TABLE), bytes(it, RULE_CHAIN));
        if let Some(chain) = chains.iter_mut().find(|it| it.table == table && it.name == name) {
            chain.rules.push(bytes(it, RULE_EXPRESSIONS));
        }
    })?;
    Ok(chains)
}

/// Each renewal of the kernel lease marks a list as interrupted, so that mark is ignored.
fn list(
    netlink: &mut Netlink,
    question: u16,
    mut handle: impl FnMut(Attributes<'_>),
) -> Result<bool, Error> {
    netlink.begin(question, libc::NLM_F_DUMP).put(&[Family::Arp as u8, 0, 0, 0]);
    netlink.dump_while("list the firewall's rules for ARP", answer_to(question), |message| {
        handle(message.attributes(NETFILTER_HEADER_LEN));
        true
    })
}

impl Chain {
    fn passage(&self, ip: Ipv4Addr, interface: Option<&str>) -> Passage {
        let (operation, at) = if self.is_output { (2, ARP_SENDER) } else { (1, ARP_TARGET) };
        let mut packet: Value = [0, 1, 8, 0, 6, 4, 0, operation].map(Some).into();
        packet.resize(at as usize, None);
        packet.extend(ip.octets().map(Some));
        let name = interface.into_iter().flat_map(|it| it.bytes().chain([0; libc::IFNAMSIZ]));
        let name: Value = name.map(Some).collect();
        let ends = self.rules.iter().filter_map(|rule| self.follow(rule, &packet, &name));
        let mut first = None;
        for (passage, is_certain) in ends.chain([(self.policy, true)]) {
            if *first.get_or_insert(passage) != passage {
                break;
            } else if is_certain {
                return passage;
            }
        }
        Passage::Uncertain
    }

    /// Returns the verdict of a rule that may apply, and whether it certainly does. The numbers are
    /// those of the attributes in `linux/netfilter/nf_tables.h`.
    fn follow(&self, rule: &[u8], packet: &Value, interface: &Value) -> Option<(Passage, bool)> {
        let name_key = if self.is_output { META_OUT_NAME } else { META_IN_NAME };
        let (mut loaded, mut is_certain) = (Value::new(), true);
        for expression in Attributes::new(rule).map(|it| Attributes::new(it.1)) {
            let data = nested(expression, 2);
            let constant = |kind| nested(data, kind).value(DATA_VALUE).unwrap_or_default();
            match (expression.value(1)?, [1, 2, 3].map(|kind| number(data, kind))) {
                (b"counter\0" | b"log\0", _) => {}
                (b"payload\0", [Some(REGISTER), Some(NETWORK), Some(offset)]) => {
                    loaded = packet.get(offset as usize..).unwrap_or_default().to_vec();
                }
                (b"meta\0", [Some(REGISTER), Some(key), _]) if key == name_key => {
                    loaded.clone_from(interface);
                }
                (b"bitwise\0", [Some(REGISTER), Some(REGISTER), _]) => {
                    let all = loaded.iter().zip(constant(4)).zip(constant(5));
                    loaded = all.map(|((it, mask), xor)| it.map(|it| it & mask ^ xor)).collect();
                }
                (b"payload\0" | b"meta\0" | b"bitwise\0", [Some(_), ..]) => loaded.clear(),
                (b"cmp\0", [Some(REGISTER), Some(negation @ (0 | 1)), _]) => {
                    match is_equal(&loaded, constant(3)) {
                        Some(is_equal) if is_equal == (negation == 1) => return None,
                        known => is_certain &= known.is_some(),
                    }
                }
                (b"cmp\0" | b"range\0" | b"limit\0", _) | (b"lookup\0", [.., None]) => {
                    is_certain = false;
                }
                (b"immediate\0", _) => {
                    let code = number(nested(nested(data, 2), DATA_VERDICT), 1);
                    return Some((verdict(code), is_certain));
                }
                _ => return Some((Passage::Uncertain, is_certain)),
            }
        }
        None
    }
}

fn is_equal(loaded: &Value, constant: &[u8]) -> Option<bool> {
    let mut each =
        (0..).zip(constant).map(|(at, byte)| Some((*loaded.get::<usize>(at)?)? == *byte));
    let differs = each.clone().any(|it| it == Some(false));
    (differs || each.all(|it| it.is_some())).then_some(!differs)
}

const fn verdict(code: Option<u32>) -> Passage {
    match code {
        Some(ACCEPT) => Passage::Passed,
        Some(DROP) => Passage::Dropped,
        _ => Passage::Uncertain,
    }
}

fn nested(attributes: Attributes<'_>, kind: u16) -> Attributes<'_> {
    Attributes::new(attributes.value(kind).unwrap_or_default())
}

fn number(attributes: Attributes<'_>, kind: u16) -> Option<u32> {
    attributes.value(kind)?.first_chunk().copied().map(u32::from_be_bytes)
}

#[cfg(test)]
mod tests {
    use lifesign_test_runner::needs;

    use super::Passage::{Dropped, Passed, Uncertain};
    use super::*;
    use crate::namespace::{Users, enter};
    use crate::virtual_ip::netlink::steps::run;

    #[test]
    fn rules_are_followed_as_far_as_they_do_not_depend_on_the_client() {
        needs::program("nft");
        needs::program("arptables-nft");
        let name = "virtual_ip::nftables::host_rules::tests::\
                    rules_are_followed_as_far_as_they_do_not_depend_on_the_client";
        let Some(_) = enter(name, Users::New).unwrap() else { return };
        let nft = |hook: &str, rules: &str| {
            format!(
                "nft table arp t {{ chain c {{ type filter hook {hook} priority 0; {rules}; }}; }}"
            )
        };
        let arptables = |words: &str| format!("arptables-nft {words}");
        for (command, expected) in [
            (nft("input", "counter"), Passed),
            (nft("input", "policy drop"), Dropped),
            (nft("input", "policy drop").replace("chain", "flags dormant; chain"), Passed),
            (nft("input", "policy drop; iifname eth* accept"), Passed),
            (nft("input", "policy drop; arp saddr ip 10.0.0.9 accept"), Uncertain),
            (nft("input", "iifname eth1 drop"), Passed),
            (nft("input", "arp daddr ip 10.0.0.100 counter drop"), Dropped),
            (nft("input", "arp daddr ip != 10.0.0.1 drop"), Dropped),
            (nft("input", "arp daddr ip 10.0.0.64/26 drop"), Dropped),
            (nft("input", "arp daddr ip 10.0.0.0/26 drop"), Passed),
            (nft("input", "arp daddr ip { 10.0.0.7, 10.0.0.100 } drop"), Uncertain),
            (nft("input", "arp daddr ip vmap { 10.0.0.100 : drop }"), Uncertain),
            (nft("input", "arp saddr ip 10.0.0.9 arp operation reply drop"), Passed),
            (nft("output", "arp saddr ip 10.0.0.100 drop"), Dropped),
            (arptables("-A INPUT -d 10.0.0.100 -j DROP"), Dropped),
            (arptables("-A INPUT -d 10.0.0.101 -j DROP"), Passed),
        ] {
            run("nft flush ruleset");
            run(&command);
            let rules = ArpRules::read().unwrap().unwrap();
            assert_eq!(rules.passage([10, 0, 0, 100].into(), Some("eth0")), expected, "{command}");
        }
    }
}
