//! A line of `virtual_ipaddress`.

use core::net::IpAddr;

use lifesign_host::config::keepalived::{Place, Statement};
use lifesign_host::config::value::adapter_said;

use crate::import::account::{Account, settled};

/// A virtual IP.
#[derive(Clone, Debug)]
pub(super) struct Address<'f> {
    pub(super) place: &'f Place,
    pub(super) ip: IpAddr,
    pub(super) prefix: u8,
    /// Without one, it is on the interface of its instance.
    pub(super) interface: Option<&'f str>,
}

impl<'f> Address<'f> {
    /// Reads a line such as `10.0.0.1/24 dev eth0 label eth0:1`.
    pub(super) fn read(line: &'f Statement, account: &mut Account) -> Option<Self> {
        let (mut text, mut interface, mut at) = (None, None, 0);
        while at < line.len() {
            let take_both = || [line.take(at), line.take(at + 1)];
            let has_value =
                matches!(line.peek(at), "dev" | "scope" | "label" | "brd" | "broadcast" | "peer");
            match (line.peek(at), line.peek(at + 1)) {
                ("dev", _) => interface = Some(interface_of(line, take_both()[1], account)),
                ("scope", "global") => drop(take_both()),
                ("label" | "brd" | "broadcast", _) => {
                    let remark = "A virtual IP has no label and no broadcast address of its own \
                                  here. `ip address` shows it, `ifconfig` may not.";
                    account.note(&line.place, &take_both().join(" "), settled(remark));
                }
                _ if text.is_none() && !has_value => text = Some(line.take(at)),
                _ => {}
            }
            at += 1 + usize::from(has_value);
        }
        let text = text.unwrap_or_default();
        let ip = ip_of(line, text, account)?;
        let most = if ip.is_ipv4() { 32 } else { 128 };
        let prefix = text.split_once('/').map_or(Some(most), |(_, it)| it.parse().ok());
        let Some(prefix) = prefix.filter(|prefix| *prefix <= most) else {
            account.misfit(line, text, "an address with its prefix, such as 10.0.0.1/24");
            return None;
        };
        Some(Self { place: &line.place, ip, prefix, interface })
    }
}

/// Returns the IP address at the beginning of `text`.
pub(super) fn ip_of(line: &Statement, text: &str, account: &mut Account) -> Option<IpAddr> {
    let ip = text.split('/').next().and_then(|text| text.parse().ok());
    if ip.is_none() {
        account.misfit(line, text, "an IP address");
    }
    ip
}

/// Returns the interface that `text` names. An alias such as `eth0:1` is the one before the colon.
pub(super) fn interface_of<'f>(line: &Statement, text: &'f str, account: &mut Account) -> &'f str {
    let name = text.split(':').next().unwrap_or_default();
    if adapter_said(name).is_err() || name.contains('$') {
        account.misfit(line, text, "the name of an interface");
    }
    name
}
