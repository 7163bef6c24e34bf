//! The settings with which a server starts: those that it remembers, or else its file.

use lifesign_core::change::Record;
use lifesign_core::engine::Engine;
use lifesign_core::group::GroupSet;
use lifesign_core::node::NodeId;
use lifesign_core::time::{Duration, Instant};
use lifesign_node::Start;

use super::former_everywhere::{self, Consent};
use super::{Known, Loaded, Unfit, names};
use crate::config::Config;
use crate::config::change::{Change, Circumstances, moves};
use crate::config::numbers::Numbers;
use crate::state::active_config::{Agreed, LastRead, Memory, Text};

/// The settings with which this server starts.
#[derive(Clone, Debug)]
pub struct Outset {
    pub me: NodeId,
    pub in_force: Known,
    /// The file, if it says something else.
    pub read: Option<Known>,
    pub last_read: LastRead,
    /// The texts on the disk.
    pub texts: Vec<Text>,
    /// Why the daemon must end, once it has stopped what an earlier one has left running.
    pub refusal: Option<Unfit>,
    pub(super) consents: Vec<Consent>,
    record: Option<Record>,
    is_empty: bool,
}

/// Why a node has no configuration to start with.
#[derive(Debug)]
pub enum Unstartable<E> {
    File(Unfit),
    ActiveText(E),
}

impl Outset {
    /// Chooses between the `file` of the server `name` and what is in force as far as it remembers.
    /// `parse` reads a text.
    pub fn new<E>(
        file: &Loaded,
        (me, name): (NodeId, &str),
        memory: Memory,
        parse: impl FnOnce(&str) -> Result<Loaded, E>,
    ) -> Result<Self, Unstartable<E>> {
        let first = |record, is_empty| {
            let in_force = Known::first(file, (me, name)).map_err(Unstartable::File)?;
            let last_read = LastRead { digest: in_force.plain(), epoch: 0 };
            let (texts, consents) = (Vec::new(), Vec::new());
            let (read, refusal) = (None, None);
            Ok(Self { me, in_force, read, last_read, texts, refusal, consents, record, is_empty })
        };
        let Agreed { record, read: last, texts } = match memory {
            Memory::Agreed(agreed) => *agreed,
            Memory::Unagreed => return first(None, false),
            Memory::Empty => return first(None, true),
        };
        // Without the text in force, it goes on with the last one that it ran with.
        let text = texts.iter().find(|text| text.digest == record.version.digest);
        let Some(text) = text.or_else(|| texts.first()) else { return first(Some(record), false) };
        let numbers = text.numbers.after(&Numbers::of(&file.settings)).ok();
        // The second text is the one for whose numbers it has started again, if it has.
        let next = texts.get(1).map(|next| &next.numbers);
        let place = own_number(name, &text.numbers, next, numbers.as_ref());
        let me = (place.unwrap_or(me), name);
        let plain = numbers.filter(|_| file.names.is_empty()).map(|it| Known::new(file, it, me));
        // An earlier release took witnesses and services from the file, and kept an older text.
        let is_earlier = plain.as_ref().is_some_and(|it| it.numbered.plain == last.digest);
        let mut in_force = match plain.filter(|it| is_earlier && it.digest() == text.digest) {
            Some(own) => own,
            None if text.source == file.source => Known::new(file, text.numbers.clone(), me),
            None => {
                let active = parse(&text.source).map_err(Unstartable::ActiveText)?;
                Known::new(&active, text.numbers.clone(), me)
            }
        };
        let own = in_force.followed_by(file, me);
        // It would run its remembered programs, and the others may run those of the file. So they
        // may if the file was outdated at the last start: they can have gone back to it since.
        let refusal = own.as_ref().err().filter(|unfit| matches!(unfit, Unfit::Swapped { .. }));
        let refusal = refusal.cloned();
        let own = own.ok();
        let digest = own.as_ref().map_or(last.digest, Known::plain);
        let is_new = !is_earlier && digest != last.digest;
        let epoch = own.as_ref().filter(|_| is_new).map_or(last.epoch, |new| epoch_of(new, record));
        let read = match own {
            Some(own) if own.digest() == in_force.digest() => {
                in_force = own;
                None
            }
            own => own.inspect(|own| take_own_part(&mut in_force, own, me.0)),
        };
        let consents = Consent::all_in(&texts, &in_force);
        former_everywhere::honour(&mut in_force.numbered.settings, &consents);
        take_start_keys(&mut in_force.numbered.settings, file.settings.clone(), me);
        let (me, last_read, record) = (me.0, LastRead { digest, epoch }, Some(record));
        let is_empty = false;
        Ok(Self { me, in_force, read, last_read, texts, refusal, consents, record, is_empty })
    }

    /// Returns the settings that the parts of the daemon begin with.
    pub fn running(&self) -> Config {
        self.in_force.joined_with(self.read.as_ref())
    }

    /// Returns the longest promise that this server may make by any of these settings.
    pub fn longest_promise(&self) -> Duration {
        let all = [Some(&self.in_force), self.read.as_ref()].into_iter().flatten();
        all.map(|known| known.agreed.timing.longest_promise).max().unwrap_or_default()
    }

    /// Tells the `start` of a node what is known of its `file`.
    pub fn prepare(&self, file: &Loaded, start: &mut Start) {
        start.last_read = (self.last_read.digest, self.last_read.epoch);
        start.set_memory_in_doubt(moves::guards_former_everywhere(
            &self.in_force.agreed,
            &file.settings,
        ));
    }

    /// Tells a new `engine` what it has to know before anything else.
    pub fn begin(&self, engine: &mut Engine, now: Instant) {
        engine.handle_absent_groups(self.in_force.numbered.vacant_groups());
        match self.record {
            Some(record) => engine.handle_saved_settings(record, now),
            None if self.is_empty => engine.handle_empty_disk(),
            None => {}
        }
        engine.agree_from_first_meeting(self.in_force.terms(), self.record.is_some());
        engine.set_names(names(&self.running(), self.me));
    }
}

/// Returns the epoch in which a `new` file counts as read. It follows a change that is under way.
fn epoch_of(new: &Known, record: Record) -> u32 {
    let follows = record.accepted.is_some_and(|next| next.digest != new.digest());
    record.version.epoch.saturating_add(follows.into())
}

/// Gives the `running` settings those keys of the `own` file that only a start can take. A new node
/// needs its watchdog before these settings list it.
fn take_start_keys(running: &mut Config, own: Config, (me, name): (NodeId, &str)) {
    let device = own.node(name).and_then(|listed| own.watchdog.as_ref()?.device(listed));
    if let Some((watchdog, device)) = running.watchdog.as_mut().zip(device) {
        watchdog.devices.resize(watchdog.devices.len().max(me.index() + 1), None);
        watchdog.devices[me.index()] = Some(device.to_owned());
    }
    (running.state_dir, running.control) = (own.state_dir, own.control);
    (running.key_file, running.enforcer) = (own.key_file, own.enforcer);
}

/// Gives the settings `in_force` what the server `me` has for itself in its `own` file.
fn take_own_part(in_force: &mut Known, own: &Known, me: NodeId) {
    let here =
        Circumstances { me, up: GroupSet::EMPTY, overshoot: Duration::ZERO, authorities: &[] };
    let (file, _) = moves::without_moves(&own.agreed, &in_force.agreed);
    in_force.numbered.settings = Change::new(&in_force.agreed, &file, &here).settings;
    former_everywhere::keep(&mut in_force.numbered.settings, &in_force.agreed, &own.agreed);
}

/// Returns the number of the node `name`. One that is not in the `active` configuration takes a
/// free one, if possible that which suits the `next` configuration or its `file`.
fn own_number(
    name: &str,
    active: &Numbers,
    next: Option<&Numbers>,
    file: Option<&Numbers>,
) -> Option<NodeId> {
    let listed = [Some(active), next, file].into_iter().filter_map(|it| it?.node(name));
    let numbers = listed.chain(NodeId::all().filter(|it| !it.is_witness()));
    let free = numbers.filter(|me| active.leave_to((*me, name)));
    free.min_by_key(|me| next.is_some_and(|next| !next.leave_to((*me, name))))
}
