//! What the world does when a fault happens.

use lifesign_core::decree::Saying;
use lifesign_core::group::{GroupId, Token};
use lifesign_core::node::NodeId;
use lifesign_core::time::Duration;
use lifesign_node::input::Input;

use super::host::Brain;
use super::network::Burst;
use super::{CLUSTER, World};
use crate::fault::{Fault, Order, Trouble};
use crate::random::Random;
use crate::seen::Seen;

impl World {
    /// Lets `fault` happen now. A fault that names what this world does not have changes nothing.
    pub fn apply(&mut self, fault: &Fault) {
        self.note(fault.to_string());
        self.see(Seen::Fault(*fault));
        self.sight.is_fault = true;
        if !(self.disturb_network(fault) || self.disturb_host(fault)) {
            self.disturb_line(fault);
        }
        self.sight.is_fault = false;
        self.look_at_network();
    }

    fn disturb_network(&mut self, fault: &Fault) -> bool {
        match *fault {
            Fault::Loss { percent } => self.network.loss = percent.into(),
            Fault::Delay { delay, jitter } => {
                self.network.delay = delay;
                self.network.jitter = jitter;
            }
            Fault::Duplicates { percent } => self.network.duplicates = percent.into(),
            Fault::Burst { enter, leave, percent } => {
                self.network.burst = Some(Burst { enter, leave, percent });
            }
            Fault::Reorder { percent, span } => self.network.late = (percent.into(), span),
            Fault::Damage { percent, checksum_right } => {
                self.network.damage = (percent.into(), checksum_right);
            }
            Fault::SwapLinks { one, other } => self.network.swapped = Some((one, other)),
            Fault::HoldBack { from, to, span } => {
                self.network.held.push((from, to, self.now + span));
            }
            Fault::Reflect { host, span } => self.network.reflected.push((host, self.now + span)),
            Fault::Flood { to, count, rubbish, pick } => self.flood(to, count, rubbish, pick),
            Fault::SwapClasses { to, count, pick } => self.swap_classes(to, count, pick),
            Fault::Cut { from, to, link } => {
                for link in self.links_of(link) {
                    self.network.cuts.insert((from, to, link));
                }
            }
            Fault::Mend { from, to, link } => {
                for link in self.links_of(link) {
                    self.network.cuts.remove(&(from, to, link));
                }
            }
            Fault::CutNetworks => self.cut_networks(),
            Fault::Heal => self.heal(),
            Fault::Record { on } => self.recording = on,
            Fault::Replay { count, to, pick } => self.replay(count, to, pick),
            _ => return false,
        }
        true
    }

    fn disturb_host(&mut self, fault: &Fault) -> bool {
        match *fault {
            Fault::Kill { host } => self.kill(host),
            Fault::Crash { host } => self.crash(host),
            Fault::Boot { host } => self.boot(host),
            Fault::KillDaemon { host } => self.kill_daemon(host),
            Fault::KillHelper { host, helper } => self.kill_helper(host, helper),
            Fault::StallHelper { host, helper, span } => self.stall_helper(host, helper, span),
            Fault::Edit { host, group, edit, delivery } => self.edit(host, group, edit, delivery),
            Fault::Pause { host, span } => self.pause(host, span),
            Fault::ClockRate { host, error_ppm } => self.set_clock_error(host, error_ppm.into()),
            Fault::Freeze { host, span } => self.stand_still(host, span, false),
            Fault::Suspend { host, span } => self.stand_still(host, span, true),
            Fault::Order { host, group, order } => self.tell(host, group, order),
            Fault::Reconfigure { host, digest, promise_ms } => {
                self.reconfigure(host, digest, promise_ms);
            }
            Fault::Promises { host, promise_ms } => self.promise_otherwise(host, promise_ms),
            Fault::Rekey { host, keys } => self.rekey(host, keys),
            Fault::DiskPath { host, pick } if host < self.setup.servers() => {
                self.disks.disturb(host.into(), &mut Random::new(pick.into()));
            }
            _ => return self.disturb_machine(fault),
        }
        true
    }

    fn disturb_machine(&mut self, fault: &Fault) -> bool {
        let now = self.now;
        let is_follower = |group| self.setup.leader_of(group).is_some();
        let Some(host) = fault.host().and_then(|host| self.hosts.get_mut(host)) else {
            return false;
        };
        match *fault {
            Fault::CrashIn { step, boot, .. } => host.dies = Some((step, boot)),
            Fault::LoseState { .. } => {
                (host.disk.reserved, host.disk.decree) = (Token(0), None);
                host.disk.torn = false;
            }
            Fault::TearState { .. } => host.disk.torn = true,
            Fault::SaveFails { span, .. } => host.disk.fails_until = now + span,
            Fault::SaveSlow { span, .. } => host.disk.takes = span,
            Fault::Agent { group, manner, .. } => {
                host.sites
                    .get_mut(usize::from(group))
                    .into_iter()
                    .for_each(|it| it.manner = manner);
            }
            // A follower has no health check.
            Fault::Flap { group, .. } if is_follower(group) => {}
            Fault::Flap { group, span, .. } => {
                host.sites
                    .get_mut(usize::from(group))
                    .into_iter()
                    .for_each(|it| it.flaps = Some(span));
            }
            Fault::Replica { trouble, .. } => match trouble {
                Trouble::None => host.database.heal(),
                Trouble::Stalled => host.database.is_stalled = true,
                Trouble::Lagging(ticks) => host.database.delay = ticks.into(),
                Trouble::RefusesPromotion => host.database.refuses = true,
                Trouble::CannotFollow => host.database.cannot_follow = true,
            },
            Fault::Storage { is_refused, delay, .. } => {
                (host.quirks.cannot_register, host.quirks.storage_delay) =
                    (is_refused, delay.into());
            }
            Fault::Stall { effects, span, .. } => host.stall = Some((effects, span)),
            _ => return false,
        }
        true
    }

    fn disturb_line(&mut self, fault: &Fault) {
        let at = |line: u8, way: u8| 2 * usize::from(line) + usize::from(way % 2);
        match *fault {
            Fault::CutLine { line, way } => {
                let ways = way.map_or(0..2, |way| way % 2..way % 2 + 1);
                for way in ways {
                    if let Some(line) = self.lines.get_mut(at(line, way)) {
                        line.cut = true;
                    }
                }
            }
            Fault::StickLine { line, way } => {
                if let Some(line) = self.lines.get_mut(at(line, way)) {
                    line.stuck = true;
                }
            }
            Fault::Noise { line, way, rate } => {
                if let Some(line) = self.lines.get_mut(at(line, way)) {
                    line.noise = rate.into();
                }
            }
            Fault::MendLine { line } => self.heal_line(line.into()),
            Fault::Bytes { to, port, count, pick } => {
                let mut random = Random::new(pick.into());
                let bytes: Vec<u8> = (0..count).map(|_| random.bits().to_le_bytes()[0]).collect();
                self.inject_bytes(to, port, &bytes);
            }
            Fault::Stranger { to, port, about } => {
                let message =
                    [&[1, 0x30, about, 0][..], &CLUSTER.0.to_le_bytes(), &[5; 60]].concat();
                self.inject_message(to, port, &message);
            }
            Fault::ReplayRequest { pick } => self.replay_request(pick.into()),
            Fault::ResetStuck { stuck } => self.reset_stuck = stuck,
            _ => {}
        }
    }

    fn links_of(&self, link: Option<u8>) -> std::ops::Range<u8> {
        link.map_or(0..self.setup.links, |link| link..link.saturating_add(1))
    }

    fn tell(&mut self, host: u8, group: Option<u8>, order: Order) {
        let Some(place) = self.hosts.find(host) else { return };
        let ids = self.hosts.at(place).ids.clone();
        let meant = (0..self.setup.groups).filter(|each| group.is_none_or(|group| group == *each));
        let group = group.and_then(|group| {
            ids.get(usize::from(group)).copied().flatten().or_else(|| GroupId::new(group))
        });
        if let Some(saying) = saying(order, group) {
            return self.say(host, &saying);
        } else if order == Order::Confirm {
            return self.switch_off_and_confirm(place);
        }
        let stands_still = self.hosts.at(place).standstill.is_some();
        for number in meant {
            let site = &mut self.hosts.at(place).sites[usize::from(number)];
            // A machine is repaired also for a group that its file lacks at the moment.
            site.is_equipped |= order == Order::Able;
            site.is_ready |= order == Order::Ready;
            let Some(id) = ids[usize::from(number)] else { continue };
            let has_check = self.setup.leader_of(number).is_none();
            match order {
                Order::Ready | Order::Unready if has_check => {
                    site.is_ready = order == Order::Ready;
                    self.end_watches(place);
                }
                // Nothing dies on a machine that stands still.
                Order::Failed if stands_still => {}
                Order::Failed => self.end_programs(place, Some(number)),
                Order::Reinit => self.command(host, |node, now| _ = node.order_reinit(id, now)),
                Order::ByHand => self.work_by_hand(place, number),
                Order::Unwell => self.fail_monitor(host, number),
                Order::Restart => {
                    self.command(host, |node, now| _ = node.order_restart((id, 0), now));
                }
                Order::Able | Order::Unable => {
                    site.is_equipped = order == Order::Able;
                    self.command(host, |node, now| {
                        node.handle(Input::Equipped(id, order == Order::Able), now);
                    });
                }
                _ => {}
            }
        }
        if let Some(Brain::Server(process)) = &mut self.hosts.at(place).brain {
            process.is_told_to_leave |= order == Order::Leave;
        }
        self.command(host, |node, now| match order {
            Order::Standby => _ = node.order_standby(group, now),
            Order::Takeover => _ = node.order_takeover(group, now),
            Order::Leave => node.handle(Input::Leave, now),
            _ => {}
        });
    }
}

/// Returns what is said to the whole cluster, if `order` is such a word.
fn saying(order: Order, group: Option<GroupId>) -> Option<Saying> {
    let one = group.unwrap_or(FIRST);
    Some(match order {
        Order::Maintain(span) => Saying::Maintain(group, Duration::from_micros(span)),
        Order::Resume => Saying::Resume(group),
        Order::Disable => Saying::Disable(one),
        Order::Enable => Saying::Enable(one),
        Order::Move(to) => Saying::Move(one, NodeId::new(to)?),
        Order::Standby
        | Order::Takeover
        | Order::Leave
        | Order::Failed
        | Order::Unwell
        | Order::Restart
        | Order::Reinit
        | Order::Confirm
        | Order::ByHand
        | Order::Able
        | Order::Unable
        | Order::Ready
        | Order::Unready => return None,
    })
}

/// What is said of no group in particular is said of the first.
const FIRST: GroupId = match GroupId::new(0) {
    Some(group) => group,
    None => panic!("there is a first group"),
};
