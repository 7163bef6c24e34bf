//! Writes to the disks of servers and witnesses, which take their time or fail.

use std::mem::discriminant;
use std::sync::Arc;

use lifesign_core::floor::{GroupName, Mark};
use lifesign_core::group::Token;
use lifesign_core::node::BootId;
use lifesign_host::state::active_config::{Agreed, Memory};
use lifesign_node::effect::Save;
use lifesign_node::input::Input;
use lifesign_node::stamp::Stamp;

use super::host::{Brain, Hosts};
use super::queue::Happening;
use super::server::Process;
use super::word::Word;
use super::{Micros, Quirks, World};
use crate::fault::Helper;
use crate::seen::Seen;

/// A write of an executor.
#[derive(Clone, Debug)]
pub(super) struct Write {
    pub(super) due: Micros,
    save: Save,
    /// There is none if it fails.
    content: Option<Content>,
}

#[derive(Clone, Debug)]
enum Content {
    Tokens(Token),
    Word(Option<Word>),
    Agreed(Box<Agreed>),
    Floors(Vec<(GroupName, Mark)>),
    Stamps(Vec<(GroupName, Stamp)>),
    /// No simulated daemon reads it again.
    Unread,
}

impl World {
    /// How long a witness waits before it tries again what has failed.
    pub(super) const fn retry(&self) -> Micros {
        self.setup.heartbeat_ms * 5 * 1000
    }

    /// Has the executor write something, and returns the answer if that takes no time. A file is
    /// old or new after a crash, and never half of each.
    pub(super) fn save(&mut self, place: usize, save: Save, process: &Process) -> Option<Input> {
        let (now, tick, host) = (self.now, self.setup.tick(), self.hosts.at(place));
        let (node, Quirks { latency, floor_latency, cannot_stamp, .. }) =
            (&process.node, host.quirks);
        let (content, ticks) = match (save, &process.reload) {
            (Save::Tokens(token), _) => (Content::Tokens(token), 0),
            (Save::AdminState(_), _) => {
                let (settings, life) = (&process.settings, host.life);
                let word = |state| Word { state, life, settings: Arc::clone(settings) };
                (Content::Word(node.engine().admin_state().copied().map(word)), 0)
            }
            (Save::Record(record), Some(reload)) => {
                let agreed = reload.agreement.to_save(record, node.last_read());
                (Content::Agreed(Box::new(agreed)), latency)
            }
            (Save::Floors(_), _) => {
                let floors = node.engine().member().floors().all().to_vec();
                (Content::Floors(floors), latency + floor_latency)
            }
            (Save::Stamps, _) => (Content::Stamps(node.stamps()), latency + floor_latency),
            _ => (Content::Unread, 0),
        };
        let is_good = host.disk.fails_until <= now
            && host.executor.is_some()
            && !(cannot_stamp && save == Save::Stamps);
        let is_same_file = |write: &&Write| discriminant(&write.save) == discriminant(&save);
        let earlier = host.writes.iter().filter(is_same_file).map(|write| write.due).max();
        let due = (now + host.disk.takes + ticks * tick).max(earlier.unwrap_or(0));
        let write = Write { due, save, content: is_good.then_some(content) };
        let is_at_once = due == now && earlier.is_none() && !host.is_stalled(Helper::Executor, now);
        if host.executor.is_none() || is_at_once {
            return Some(self.end_write(place, write));
        }
        host.writes.push(write);
        host.wake_machine(due);
        None
    }

    /// Ends the writes of an executor that are due.
    pub(super) fn run_writes(&mut self, place: usize) {
        let now = self.now;
        while let Some(at) = self.hosts.at(place).writes.iter().position(|write| write.due <= now) {
            let write = self.hosts.at(place).writes.remove(at);
            let saved = self.end_write(place, write);
            self.hosts.at(place).executor.iter_mut().for_each(|it| it.done.push(saved.clone()));
        }
    }

    fn end_write(&mut self, place: usize, Write { save, content, .. }: Write) -> Input {
        let host = self.hosts.at(place);
        let number = host.number;
        match content {
            None => return Input::Saved(save, Err("the disk is full".to_owned())),
            Some(Content::Tokens(token)) => self.write(number, token),
            Some(Content::Word(word)) => host.disk.decree = word,
            Some(Content::Agreed(agreed)) => {
                host.files.as_mut().expect("a server").memory = Memory::Agreed(agreed);
            }
            Some(Content::Floors(floors)) => host.disk.floors = floors,
            Some(Content::Stamps(stamps)) => host.disk.stamps = stamps,
            Some(Content::Unread) => {}
        }
        Input::Saved(save, Ok(()))
    }

    /// Has the tokens of a witness up to `token` saved as used, and returns whether that was done
    /// at once.
    pub(super) fn reserve(&mut self, place: usize, boot: u64, token: Token) -> bool {
        let (now, retry) = (self.now, self.retry());
        let host = self.hosts.at(place);
        let (node, life, disk) = (host.number, host.life, &host.disk);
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
        if let Some(Brain::Witness(server)) = &mut host.brain {
            server.witness.handle_reserved(token, host.clock.read(now));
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
