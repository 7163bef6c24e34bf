//! Writes to the disks of servers and witnesses, which take their time or fail.

use lifesign_core::group::Token;
use lifesign_core::node::BootId;
use lifesign_host::state::active_config::Memory;
use lifesign_node::effect::Save;
use lifesign_node::input::Input;

use super::host::{Brain, Hosts};
use super::machine::What;
use super::queue::Happening;
use super::server::Process;
use super::{Micros, World};
use crate::fault::Helper;
use crate::seen::Seen;

impl World {
    /// How long a witness waits before it tries again what has failed.
    pub(super) const fn retry(&self) -> Micros {
        self.setup.heartbeat_ms * 5 * 1000
    }

    /// Has the executor write something, and returns the answer if that takes no time. A file is
    /// old or new after a crash, and never half of each.
    pub(super) fn save(&mut self, place: usize, save: Save, process: &Process) -> Option<Input> {
        let now = self.now;
        let host = self.hosts.at(place);
        let is_good = host.disk.fails_until <= now && host.executor.is_some();
        match (save, &process.reload, &mut host.files) {
            (Save::AdminState(_), ..) if is_good => {
                host.disk.decree =
                    process.node.engine().admin_state().map(|state| (*state, host.life));
            }
            (Save::Record(record), Some(reload), Some(files)) if is_good => {
                let agreed = reload.agreement.to_save(record, process.node.last_read());
                files.memory = Memory::Agreed(Box::new(agreed));
            }
            _ => {}
        }
        let takes = host.disk.takes;
        if host.executor.is_none() || (takes == 0 && !host.is_stalled(Helper::Executor, now)) {
            return Some(self.end_write(place, save, is_good));
        }
        self.begin_task(place, takes, What::Write { save, is_good });
        None
    }

    pub(super) fn end_write(&mut self, place: usize, save: Save, is_good: bool) -> Input {
        if let (Save::Tokens(token), true) = (save, is_good) {
            let number = self.hosts.at(place).number;
            self.write(number, token);
        }
        Input::Saved(save, if is_good { Ok(()) } else { Err("the disk is full".to_owned()) })
    }

    /// Has the tokens of a witness up to `token` saved as used, and returns whether that was done
    /// at once.
    pub(super) fn reserve(&mut self, place: usize, boot: u64, token: Token) -> bool {
        let (now, retry) = (self.now, self.retry());
        let host = self.hosts.at(place);
        let (node, life, disk) = (host.number, host.life, host.disk);
        if disk.fails_until > now {
            self.queue.push(now + retry, Happening::Save { node, boot, token });
        } else if disk.takes > 0 {
            self.queue.push(now + disk.takes, Happening::Saved { node, life, token });
        } else {
            self.write(node, token);
            return true;
        }
        false
    }

    fn write(&mut self, node: u8, token: Token) {
        let Some(host) = self.hosts.get_mut(node) else { return };
        (host.disk.reserved, host.disk.torn) = (host.disk.reserved.max(token), false);
        if Hosts::is_own(node) {
            self.see(Seen::Saved { host: node, token: token.0 });
        }
    }

    /// The tokens of a witness are written, unless its machine has died since.
    pub(super) fn saved(&mut self, node: u8, life: u32, token: Token) {
        let now = self.now;
        let Some(host) = self.hosts.get_mut(node).filter(|host| host.life == life) else { return };
        if let Some(until) = host.held_until(now) {
            return self.queue.push(until, Happening::Saved { node, life, token });
        }
        host.wake = now;
        if let Some(Brain::Witness(witness)) = &mut host.brain {
            witness.handle_reserved(token, host.clock.read(now));
        }
        self.write(node, token);
    }

    /// A witness tries again to save tokens.
    pub(super) fn save_again(&mut self, node: u8, boot: u64, token: Token) {
        let Some(place) = self.hosts.find(node) else { return };
        if self.boot_of(node) == Some(BootId::new(boot)) && self.reserve(place, boot, token) {
            let life = self.hosts.at(place).life;
            self.saved(node, life, token);
        }
    }
}
