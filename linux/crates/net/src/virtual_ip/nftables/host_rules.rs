//! The rules of the host's own firewall.

use nix::sys::socket::SockProtocol;

use super::batch::{GET_RULE, RULE_TABLE, answer_to};
use super::set::Family;
use crate::virtual_ip::error::Error;
use crate::virtual_ip::message::NETFILTER_HEADER_LEN;
use crate::virtual_ip::netlink::Netlink;

/// Counts the rules for ARP in tables that are not ours.
pub(crate) fn for_arp() -> Result<usize, Error> {
    let mut netlink = Netlink::open_protocol(SockProtocol::NetlinkNetFilter)?;
    netlink.begin(GET_RULE, libc::NLM_F_DUMP).put(&[Family::Arp as u8, 0, 0, 0]);
    let rules = netlink.dump("list the firewall's rules", answer_to(GET_RULE), |rule| {
        let table = rule.attributes(NETFILTER_HEADER_LEN).value(RULE_TABLE)?;
        (!table.starts_with(b"lifesign")).then_some(())
    })?;
    Ok(rules.len())
}
