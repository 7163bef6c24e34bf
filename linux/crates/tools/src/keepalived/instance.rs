//! A `vrrp_instance`.

use core::net::IpAddr;

use lifesign_core::time::Duration;
use lifesign_host::config::keepalived::{Place, Statement};

use super::address::{Address, interface_of, ip_of};
use super::check::{Check, Tracking};
use super::node::Context;
use super::notify::{Action, Owner};
use super::route::Route;
use crate::import::account::{Account, open, settled};

/// The priority of a node that owns the addresses; weights do not change it.
pub(super) const OWNER: u16 = 255;

/// Some addresses, and one node's part in them.
#[derive(Debug)]
pub(super) struct Instance<'f> {
    pub(super) place: &'f Place,
    pub(super) name: &'f str,
    pub(super) router: Option<u8>,
    pub(super) interface: Option<&'f str>,
    pub(super) is_master: bool,
    pub(super) priority: u16,
    /// Whether it takes the addresses from a node with a lower priority.
    pub(super) preempts: bool,
    pub(super) delay: Option<(&'f Place, Duration)>,
    /// The node's own address.
    pub(super) source: Option<(&'f Place, IpAddr)>,
    pub(super) peers: Vec<(&'f Place, IpAddr)>,
    pub(super) addresses: Vec<Address<'f>>,
    pub(super) routes: Vec<Route<'f>>,
    pub(super) checks: Vec<Check<'f>>,
    pub(super) actions: Vec<Action<'f>>,
    pub(super) vmac: Option<&'f Place>,
    pub(super) alerts: bool,
}

impl<'f> Instance<'f> {
    /// Reads an instance, in which weights count if it `has_weights`.
    pub(super) fn read(
        block: &'f Statement,
        has_weights: bool,
        context: &Context<'f, '_>,
        account: &mut Account,
    ) -> Self {
        let mut instance = Self::new(block, context.alerts);
        block.inside().iter().for_each(|it| instance.read_line(it, account));
        let last = |keyword| block.inside().iter().rfind(|it| it.keyword() == keyword);
        if last("priority").is_none() && instance.is_master {
            instance.priority = OWNER;
        }
        if instance.is_master || instance.priority == OWNER {
            let remark = settled("keepalived ignores these with `state MASTER` or priority 255.");
            let nopreempt = last("nopreempt").filter(|_| !instance.preempts);
            for it in [nopreempt, last("preempt_delay")].into_iter().flatten() {
                account.set_aside(it, remark);
            }
            (instance.preempts, instance.delay) = (true, None);
        }
        let is_weighted = has_weights && instance.priority != OWNER;
        let tracking = if is_weighted { Tracking::Weighted } else { Tracking::Unweighted };
        instance.checks = Check::read_all(block, tracking, context, account);
        instance.track_primary(last("dont_track_primary"), account);
        instance.actions = Action::read_all(block, Owner::Instance, &context.users, account);
        instance
    }

    fn new(block: &'f Statement, alerts: bool) -> Self {
        Self {
            place: &block.place,
            name: block.take_value(),
            router: None,
            interface: None,
            is_master: false,
            priority: 100,
            preempts: true,
            delay: None,
            source: None,
            peers: Vec::new(),
            addresses: Vec::new(),
            routes: Vec::new(),
            checks: Vec::new(),
            actions: Vec::new(),
            vmac: None,
            alerts,
        }
    }

    fn read_line(&mut self, it: &'f Statement, account: &mut Account) {
        let lines = || {
            it.take(0);
            it.inside().iter()
        };
        match it.keyword() {
            "interface" => self.interface = Some(interface_of(it, it.take_value(), account)),
            "virtual_router_id" => self.router = it.peek(1).parse().ok(),
            "state" => match it.take_value() {
                "MASTER" => self.is_master = true,
                "BACKUP" => {}
                _ => account.set_aside(it, settled("keepalived takes this state for BACKUP.")),
            },
            "priority" => match number(it, account).map(u16::try_from) {
                Some(Ok(priority @ 1..=OWNER)) => self.priority = priority,
                _ => {
                    self.priority = 100;
                    account.set_aside(
                        it,
                        open("keepalived takes 100 for a priority beyond 1 to 255."),
                    );
                }
            },
            "preempt" | "nopreempt" => self.preempts = it.take(0) == "preempt",
            "preempt_delay" => self.delay = seconds(it, account).map(|span| (&it.place, span)),
            "unicast_src_ip" | "mcast_src_ip" => {
                self.source = ip_of(it, it.take_value(), account).map(|ip| (&it.place, ip));
            }
            "unicast_peer" => {
                let peer =
                    |line: &'f Statement| Some((&line.place, ip_of(line, line.take(0), account)?));
                self.peers.extend(lines().filter_map(peer));
            }
            "virtual_ipaddress" => {
                let all: Vec<_> = lines().filter_map(|line| Address::read(line, account)).collect();
                note_other_family(&all, account);
                self.addresses.extend(all);
            }
            "virtual_ipaddress_excluded" => {
                self.addresses.extend(lines().filter_map(|line| Address::read(line, account)));
            }
            keyword @ ("virtual_routes" | "virtual_rules") => {
                let is_rule = keyword == "virtual_rules";
                self.routes.extend(lines().filter_map(|line| Route::read(line, is_rule, account)));
            }
            "use_vmac" => {
                it.take_words();
                self.vmac = Some(&it.place);
            }
            "smtp_alert" => self.alerts = switch(it),
            _ => {}
        }
    }

    /// keepalived tracks the instance's own interface, unless a line says `otherwise`. lifesign
    /// always tracks those of the virtual IPs, so only another one needs a health check.
    fn track_primary(&mut self, otherwise: Option<&Statement>, account: &mut Account) {
        let Some(own) = self.interface else { return };
        let has_address =
            self.addresses.iter().any(|it| it.interface.is_none_or(|name| name == own));
        match otherwise {
            Some(line) if has_address => {
                let remark = "A group moves when the interface of a virtual IP loses its carrier.";
                account.set_aside(line, open(remark));
            }
            Some(line) => drop(line.take(0)),
            None if has_address || self.addresses.is_empty() => {}
            None => self.checks.push(Check::of_interface(self.place, own, 0)),
        }
    }
}

fn note_other_family(all: &[Address<'_>], account: &mut Account) {
    let remark = "keepalived ignores an address of another family than its instance, and lifesign \
                  brings it up. Remove it from `addresses` if it is not meant to answer.";
    for other in all.iter().filter(|it| it.ip.is_ipv4() != all[0].ip.is_ipv4()) {
        account.note(other.place, &other.ip.to_string(), open(remark));
    }
}

/// Takes a keyword that may have `on` or `off` after it, in any of their spellings.
pub(super) fn switch(it: &Statement) -> bool {
    !matches!(it.take_value(), "off" | "false" | "no")
}

/// Takes a keyword with a whole number.
pub(super) fn number(it: &Statement, account: &mut Account) -> Option<i64> {
    let number = it.take_value().parse().ok();
    if number.is_none() {
        account.misfit(it, it.peek(1), "a whole number");
    }
    number
}

/// Takes a keyword with a time in seconds.
pub(super) fn seconds(it: &Statement, account: &mut Account) -> Option<Duration> {
    let span = crate::linux_ha::span::span(&[it.take_value()]).ok();
    if span.is_none() {
        account.misfit(it, it.peek(1), "a time in seconds");
    }
    span
}
