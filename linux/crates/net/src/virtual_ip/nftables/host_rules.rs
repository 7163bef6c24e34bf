//! What the host's own firewall would do with ARP for a virtual IP. Only a holder can be asked, so
//! the rules are followed here. One that depends on the client, or is not understood, may apply.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::{Mutex, PoisonError};

use nix::errno::Errno;
use nix::sys::socket::SockProtocol;

use super::batch::{
    CHAIN_HOOK, CHAIN_NAME, CHAIN_POLICY, CHAIN_TABLE, ELEMENT_KEY, ELEMENT_SET, ELEMENT_TABLE,
    ELEMENTS, GET_CHAIN, GET_ELEMENT, GET_RULE, GET_TABLE, HOOK_NUMBER, RULE_CHAIN,
    RULE_EXPRESSIONS, RULE_TABLE, TABLE_FLAGS, TABLE_NAME, answer_to,
};
use super::expression::{
    ACCEPT, DATA_VALUE, DROP, JUMP, LIST_ITEM, META_IN_NAME, META_OUT_NAME, NETWORK, REGISTER,
};
use super::rules::{ARP_OUTPUT, ARP_SENDER, ARP_TARGET};
use super::set::Family;
use crate::virtual_ip::error::Error;
use crate::virtual_ip::message::{Attributes, NETFILTER_HEADER_LEN};
use crate::virtual_ip::netlink::Netlink;

const DORMANT: u32 = 1;
const DATA_VERDICT: u16 = 2;
const ELEMENT_DATA: u16 = 2;
const ELEMENT_FLAGS: u16 = 3;
const CATCH_ALL: u32 = 2;
const CONTINUE: u32 = (-1_i32).cast_unsigned();
const GOTO: u32 = (-4_i32).cast_unsigned();
const RETURN: u32 = (-5_i32).cast_unsigned();
const READ: &str = "read the firewall's rules for ARP";

/// Whether packets get through; the worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Passage {
    Dropped,
    Uncertain,
    Passed,
}

/// A chain for ARP in a table that is not ours.
#[derive(Debug)]
struct Chain {
    /// The hook and the policy of a base chain.
    base: Option<(u32, u32)>,
    /// The expressions of each rule.
    rules: Vec<Vec<u8>>,
}

type Name = Vec<u8>;
type Table = BTreeMap<Name, Chain>;
/// Bytes of which some may be unknown.
type Value = Vec<Option<u8>>;

/// What may become of a packet in a rule or chain, one bit each.
type Fates = u8;
const PASSES: Fates = 1;
const IS_DROPPED: Fates = 2;
const RETURNS: Fates = 4;
const GOES_ON: Fates = 8;
const UNKNOWN: Fates = PASSES | IS_DROPPED;

/// Returns for each address whether a client's request and its answer would pass on an interface.
/// All do if the kernel has no nftables, or if this user, unlike a daemon, may not read them.
pub fn arp_passages(asked: &[(Ipv4Addr, Option<&str>)]) -> Result<Vec<Passage>, Error> {
    // To close it would take the lock for which renewals of the kernel lease wait.
    static SOCKET: Mutex<Option<Result<Netlink, Error>>> = Mutex::new(None);
    let mut socket = SOCKET.lock().unwrap_or_else(PoisonError::into_inner);
    let open = || Netlink::open_protocol(SockProtocol::NetlinkNetFilter);
    let read = socket.take().unwrap_or_else(open).and_then(|mut it| Ok((tables(&mut it)?, it)));
    let lasting = [Errno::EPERM, Errno::EINVAL, Errno::EPROTONOSUPPORT];
    match read {
        Ok((tables, mut netlink)) => {
            let all = asked.iter().map(|it| passage(&tables, *it, &mut netlink)).collect();
            *socket = Some(Ok(netlink));
            Ok(all)
        }
        // Each further request would run `modprobe`.
        Err(error) if lasting.iter().any(|it| error.is(*it)) => {
            *socket = Some(Err(error));
            Ok(vec![Passage::Passed; asked.len()])
        }
        Err(error) => Err(error),
    }
}

fn tables(netlink: &mut Netlink) -> Result<BTreeMap<Name, Table>, Error> {
    let mut tables = BTreeMap::<Name, Table>::new();
    let bytes = |it: Attributes<'_>, kind| it.value(kind).unwrap_or_default().to_vec();
    list(netlink, GET_TABLE, |it| {
        let (name, flags) = (bytes(it, TABLE_NAME), it.number(TABLE_FLAGS).unwrap_or(0));
        if flags & DORMANT == 0 && !name.starts_with(b"lifesign") {
            tables.insert(name, Table::new());
        }
    })?;
    if tables.is_empty() {
        return Ok(tables);
    }
    list(netlink, GET_CHAIN, |it| {
        let base = nested(it, CHAIN_HOOK).number(HOOK_NUMBER).zip(it.number(CHAIN_POLICY));
        if let Some(table) = tables.get_mut(&bytes(it, CHAIN_TABLE)) {
            table.insert(bytes(it, CHAIN_NAME), Chain { base, rules: Vec::new() });
        }
    })?;
    list(netlink, GET_RULE, |it| {
        let table = tables.get_mut(&bytes(it, RULE_TABLE));
        if let Some(chain) = table.and_then(|table| table.get_mut(&bytes(it, RULE_CHAIN))) {
            chain.rules.push(bytes(it, RULE_EXPRESSIONS));
        }
    })?;
    Ok(tables)
}

/// Each renewal of the kernel lease marks a list as interrupted, so that mark is ignored.
fn list(
    netlink: &mut Netlink,
    question: u16,
    mut handle: impl FnMut(Attributes<'_>),
) -> Result<bool, Error> {
    netlink.begin(question, libc::NLM_F_DUMP).put(&[Family::Arp as u8, 0, 0, 0]);
    netlink.dump_while(READ, answer_to(question), |message| {
        handle(message.attributes(NETFILTER_HEADER_LEN));
        true
    })
}

fn passage(
    tables: &BTreeMap<Name, Table>,
    (ip, interface): (Ipv4Addr, Option<&str>),
    netlink: &mut Netlink,
) -> Passage {
    let name = interface.into_iter().flat_map(|it| it.bytes().chain([0; libc::IFNAMSIZ]));
    let name: Value = name.take(libc::IFNAMSIZ).map(Some).collect();
    let chains = tables.iter().flat_map(|table| table.1.iter().map(move |it| (table, it)));
    let passages = chains.filter_map(|(table, (start, chain))| {
        let (hook, policy) = chain.base?;
        let (operation, at, key) = match hook {
            ARP_OUTPUT => (2, ARP_SENDER, META_OUT_NAME),
            _ => (1, ARP_TARGET, META_IN_NAME),
        };
        let mut packet: Value = [0, 1, 8, 0, 6, 4, 0, operation].map(Some).into();
        packet.resize(at as usize, None);
        packet.extend(ip.octets().map(Some));
        let (interface, followed) = ((key, &name), BTreeMap::new());
        let fates = Trace { netlink, table, packet, interface, followed }.chain(start);
        Some(match replaced(fates, RETURNS, if policy == DROP { IS_DROPPED } else { PASSES }) {
            PASSES => Passage::Passed,
            IS_DROPPED => Passage::Dropped,
            _ => Passage::Uncertain,
        })
    });
    passages.min().unwrap_or(Passage::Passed)
}

/// One packet on its way through a table.
struct Trace<'a> {
    netlink: &'a mut Netlink,
    table: (&'a Name, &'a Table),
    packet: Value,
    /// The key by which rules load the name of its interface, and that name.
    interface: (u32, &'a Value),
    followed: BTreeMap<&'a Name, Fates>,
}

impl Trace<'_> {
    fn chain(&mut self, name: &[u8]) -> Fates {
        let Some((name, chain)) = self.table.1.get_key_value(name) else { return UNKNOWN };
        if let Some(fates) = self.followed.get(name) {
            return *fates;
        }
        // Rules that changed while they were listed may form a loop.
        self.followed.insert(name, UNKNOWN);
        let fates = chain.rules.iter().fold(GOES_ON, |fates, rule| match fates & GOES_ON {
            0 => fates,
            _ => replaced(fates, GOES_ON, self.rule(rule)),
        });
        let fates = replaced(fates, GOES_ON, RETURNS);
        self.followed.insert(name, fates);
        fates
    }

    /// The numbers are those of the attributes in `linux/netfilter/nf_tables.h`.
    fn rule(&mut self, rule: &[u8]) -> Fates {
        let (mut loaded, mut otherwise) = (Value::new(), 0);
        for expression in Attributes::new(rule).map(|it| Attributes::new(it.1)) {
            let (data, mut applies) = (nested(expression, 2), Some(true));
            let constant = |kind| nested(data, kind).value(DATA_VALUE).unwrap_or_default();
            let set = data.value(1).unwrap_or_default();
            match (expression.value(1).unwrap_or_default(), [1, 2, 3].map(|it| data.number(it))) {
                (b"counter\0" | b"log\0", _) => {}
                (b"payload\0", [Some(REGISTER), Some(NETWORK), Some(offset)]) => {
                    loaded = self.packet.get(offset as usize..).unwrap_or_default().to_vec();
                    loaded.resize(data.number(4).unwrap_or(0) as usize, None);
                }
                (b"meta\0", [Some(REGISTER), Some(key), _]) if key == self.interface.0 => {
                    loaded.clone_from(self.interface.1);
                }
                (b"bitwise\0", [Some(REGISTER), Some(REGISTER), _]) => {
                    let all = loaded.iter().zip(constant(4)).zip(constant(5));
                    loaded = all.map(|((it, mask), xor)| it.map(|it| it & mask ^ xor)).collect();
                }
                (b"payload\0" | b"meta\0" | b"bitwise\0", [Some(_), ..]) => loaded.clear(),
                (b"cmp\0", [Some(REGISTER), Some(negation @ (0 | 1)), _]) => {
                    applies = is_equal(&loaded, constant(3)).map(|it| it == (negation == 0));
                }
                (b"lookup\0", [_, Some(REGISTER), None]) => {
                    let is_inverted = data.number(5) == Some(1);
                    applies = self.look_up(set, &loaded).map(|it| it.is_empty() == is_inverted);
                }
                (b"lookup\0", [_, Some(REGISTER), Some(0)]) => {
                    return match self.look_up(set, &loaded) {
                        Some(it) if it.is_empty() => GOES_ON,
                        Some(it) => otherwise | self.verdict(Attributes::new(&it)),
                        None => UNKNOWN,
                    };
                }
                (b"cmp\0" | b"range\0" | b"limit\0", _) => applies = None,
                (b"immediate\0", _) => return otherwise | self.verdict(data),
                _ => return UNKNOWN,
            }
            match applies {
                Some(true) => {}
                Some(false) => return GOES_ON,
                None => otherwise = GOES_ON,
            }
        }
        GOES_ON
    }

    /// Follows the verdict of a map's element, or of an expression, which has it at the same place.
    fn verdict(&mut self, owner: Attributes<'_>) -> Fates {
        let verdict = nested(nested(owner, ELEMENT_DATA), DATA_VERDICT);
        match (verdict.number(1), verdict.value(2)) {
            (Some(ACCEPT), _) => PASSES,
            (Some(DROP), _) => IS_DROPPED,
            (Some(RETURN), _) => RETURNS,
            (Some(CONTINUE), _) => GOES_ON,
            (Some(GOTO), Some(chain)) => self.chain(chain),
            (Some(JUMP), Some(chain)) => replaced(self.chain(chain), RETURNS, GOES_ON),
            _ => UNKNOWN,
        }
    }

    /// Returns the attributes of the element that matches `key`, which are empty if none does.
    fn look_up(&mut self, set: &[u8], key: &Value) -> Option<Vec<u8>> {
        let key: Vec<u8> = key.iter().copied().collect::<Option<_>>()?;
        match self.element(set, Some(&key)) {
            // Before Linux 5.13 no set has a catch-all element, and the question is refused.
            Err(it) if it.is(Errno::ENOENT) => Some(self.element(set, None).unwrap_or_default()),
            found => found.ok(),
        }
    }

    fn element(&mut self, set: &[u8], key: Option<&[u8]>) -> Result<Vec<u8>, Error> {
        let (writer, mut found) = (self.netlink.begin(GET_ELEMENT, 0), Vec::new());
        writer.put(&[Family::Arp as u8, 0, 0, 0]);
        writer.attribute(ELEMENT_TABLE, self.table.0);
        writer.attribute(ELEMENT_SET, set);
        writer.nest(ELEMENTS, |list| {
            list.nest(LIST_ITEM, |element| match key {
                Some(key) => element.nest(ELEMENT_KEY, |value| value.attribute(DATA_VALUE, key)),
                None => element.number(ELEMENT_FLAGS, CATCH_ALL),
            });
        });
        self.netlink.ask(
            || READ.to_owned(),
            |answer| {
                let list = nested(answer.attributes(NETFILTER_HEADER_LEN), ELEMENTS);
                found.extend(list.value(LIST_ITEM).unwrap_or_default());
            },
        )?;
        Ok(found)
    }
}

const fn replaced(fates: Fates, one: Fates, others: Fates) -> Fates {
    if fates & one == 0 { fates } else { fates & !one | others }
}

fn is_equal(loaded: &Value, constant: &[u8]) -> Option<bool> {
    let mut each =
        (0..).zip(constant).map(|(at, byte)| Some((*loaded.get::<usize>(at)?)? == *byte));
    let differs = each.clone().any(|it| it == Some(false));
    (differs || each.all(|it| it.is_some())).then_some(!differs)
}

fn nested(attributes: Attributes<'_>, kind: u16) -> Attributes<'_> {
    Attributes::new(attributes.value(kind).unwrap_or_default())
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
            (nft("input", "arp daddr ip { 10.0.0.7, 10.0.0.100 } drop"), Dropped),
            (nft("input", "arp daddr ip { 10.0.0.7, 10.0.0.101 } drop"), Passed),
            (nft("input", "arp daddr ip != { 10.0.0.7, 10.0.0.9 } drop"), Dropped),
            (nft("input", "arp daddr ip { 10.0.0.7, 10.0.0.90-10.0.0.100 } drop"), Dropped),
            (nft("input", "arp daddr ip { 10.0.0.90-10.0.0.99, 10.0.1.0/24 } drop"), Passed),
            (nft("input", "arp saddr ip { 10.0.0.7, 10.0.0.9 } drop"), Uncertain),
            (nft("input", "iifname { eth0, eth1 } drop"), Dropped),
            (nft("input", "jump d; }; chain d { drop"), Dropped),
            (nft("input", "jump d; drop; }; chain d { return; accept"), Dropped),
            (nft("input", "goto d; drop; }; chain d { return"), Passed),
            (nft("input", "arp daddr ip vmap { 10.0.0.1 : accept, * : drop }"), Dropped),
            (nft("input", "arp daddr ip vmap { 10.0.0.100 : drop }"), Dropped),
            (nft("input", "arp saddr ip 10.0.0.9 arp operation reply drop"), Passed),
            (nft("output", "arp saddr ip 10.0.0.100 drop"), Dropped),
            (arptables("-A INPUT -d 10.0.0.100 -j DROP"), Dropped),
            (arptables("-A INPUT -d 10.0.0.101 -j DROP"), Passed),
        ] {
            run("nft flush ruleset");
            run(&command);
            let found = arp_passages(&[([10, 0, 0, 100].into(), Some("eth0"))]).unwrap();
            assert_eq!(found, [expected], "{command}");
        }
    }
}
