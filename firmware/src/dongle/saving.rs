//! What the dongle must remember: loaded at its start, and saved before it acts on it.

use lifesign_core::change::Record;
use lifesign_core::dongle::{Extension, NotProvisioned, Reply, Signed, What};
use lifesign_core::floor::Revision;
use lifesign_core::group::Token;
use lifesign_core::node::{BootId, MemberName, NodeSet};
use lifesign_core::relay::PortId;
use lifesign_core::time::{Duration, Instant};
use lifesign_core::witness::Witness;

use super::setup::Setup;
use super::{Damaged, Dongle, Save, Stored, WHILE};
use crate::store::{Erase, Medium, Store, Value};

/// What is in the store, and what is to go there.
#[derive(Clone, Debug, Default)]
pub(super) struct Memory {
    pub(super) starts: Option<u32>,
    tokens: Token,
    wait: Duration,
    record: Option<Record>,
    /// Whether it has a [`Store`], and not a caller who keeps a [`Stored`].
    pub(super) has_journal: bool,
    /// Whether this start was not counted, or the last write has failed.
    pub(super) has_failed: bool,
    /// Whether a frame was passed on since the start.
    pub(super) has_relayed: bool,
    pub(super) offer: Option<Offer>,
    owed_tokens: Option<Token>,
    owed_record: Option<Record>,
    writing: Option<Write>,
    /// Nothing but settings is written before.
    retry: Option<Instant>,
}

/// Settings that are to be stored.
#[derive(Clone, Debug)]
pub(super) struct Offer {
    pub(super) setup: Setup,
    /// Where they came in.
    pub(super) port: PortId,
    /// Whether the dongle stays the same witness of the same cluster, whose key has signed them.
    pub(super) is_same_member: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Write {
    /// The offer, and how long promises can last once it is in force.
    Offer(Duration),
    Tokens(Token),
    Record(Record),
    Floors(Revision),
    Wait(Duration),
}

impl<
    const PORTS: usize,
    const MEMBERS: usize,
    const ECHOES: usize,
    const GROUPS: usize,
    const SLOTS: usize,
    const LINE: usize,
    const HELD: usize,
> Dongle<'_, PORTS, MEMBERS, ECHOES, GROUPS, SLOTS, LINE, HELD>
{
    /// Counts this start in `store`, and goes on from what is there. To be called once, before
    /// anything else.
    pub fn load<M: Medium>(&mut self, store: &mut Store<M>) {
        let stored = store.start();
        (self.memory.has_journal, self.memory.record) = (true, store.record());
        self.resume(stored, store.extension());
        self.load_floors(store);
    }

    /// Goes on from what the caller has kept, in place of [`load`](Self::load). [`Stored`] has no
    /// room for agreed settings or an [`Extension`], so this dongle speaks frames of version 1.
    pub fn begin(&mut self, stored: Stored) {
        self.resume(stored, Ok(Extension::default()));
    }

    /// Saves all that must outlive a reset in the store from which it was [loaded](Self::load).
    pub fn save<M: Medium>(&mut self, store: &mut Store<M>, now: Instant) {
        while let Some(write) = self.next_write() {
            let erase = if self.may_stall() { Erase::Allowed } else { Erase::Forbidden };
            let floors = self.witness().map(|it| it.member().floors().all()).unwrap_or_default();
            let saved = match (write, &self.memory.offer) {
                (Write::Offer(wait), Some(Offer { setup, is_same_member, .. })) => {
                    let values = [
                        Value::Settings(&setup.settings),
                        Value::Extension(Some(&setup.extension)),
                        Value::Wait(wait),
                        Value::Record(self.memory.record.filter(|_| *is_same_member)),
                        Value::Floors(if *is_same_member { floors } else { &[] }),
                    ];
                    store.write(&values, erase)
                }
                (Write::Offer(_), None) => return,
                (Write::Tokens(tokens), _) => store.write(&[Value::Tokens(tokens)], erase),
                (Write::Record(record), _) => store.write(&[Value::Record(Some(record))], erase),
                (Write::Floors(_), _) => store.write(&[Value::Floors(floors)], erase),
                (Write::Wait(wait), _) => store.write(&[Value::Wait(wait)], erase),
            };
            self.handle_saved(saved.is_ok(), now);
            if let (Ok(()), Write::Offer(_)) = (saved, write) {
                self.load_floors(store);
            }
        }
        // No server has sent a frame for as long as a promise lasts, so none relies on the dongle.
        let is_unused = !self.memory.has_relayed && self.promises();
        // The write that finds no room may come when a holder needs the dongle.
        if is_unused || (store.is_nearly_full() && self.may_stall()) {
            store.erase_spare();
        }
    }

    /// Returns what must be saved by a caller who has used [`begin`](Self::begin); say with
    /// [`handle_saved`](Self::handle_saved) whether it was, and ask again.
    #[must_use]
    pub fn poll_save(&mut self) -> Option<Save<'_>> {
        match self.next_write()? {
            Write::Offer(wait) => {
                Some(Save::Settings { settings: &self.memory.offer.as_ref()?.setup.settings, wait })
            }
            Write::Tokens(tokens) => Some(Save::Tokens(tokens)),
            Write::Wait(wait) => Some(Save::Wait(wait)),
            Write::Record(_) | Write::Floors(_) => None,
        }
    }

    /// Takes note whether what [`poll_save`](Self::poll_save) returned last is saved. What is not
    /// is asked for again after a while, except settings, which are refused.
    pub fn handle_saved(&mut self, saved: bool, now: Instant) {
        self.now = self.now.max(now);
        let (memory, now) = (&mut self.memory, self.now);
        let Some(write) = memory.writing.take() else { return };
        memory.has_failed = !saved || memory.starts.is_none();
        memory.retry = (!saved).then_some(now + WHILE);
        if !saved {
            if let Some(offer) = memory.offer.take() {
                self.reply(offer.port, &Reply::Provisioned(Err(NotProvisioned::Store)), Signed::No);
            }
            return self.note(What::StoreFailed);
        }
        match write {
            Write::Offer(wait) => {
                memory.wait = wait;
                self.accept_offer();
            }
            Write::Tokens(tokens) => {
                (memory.tokens, memory.owed_tokens) = (tokens, None);
                self.witness.iter_mut().for_each(|it| it.handle_reserved(tokens, now));
            }
            Write::Record(record) => {
                (memory.record, memory.owed_record) = (Some(record), None);
                self.witness.iter_mut().for_each(|it| it.handle_saved_record(record, now));
            }
            Write::Floors(revision) => {
                self.witness.iter_mut().for_each(|it| it.handle_saved_floors(revision, now));
            }
            Write::Wait(wait) => {
                memory.wait = wait;
                self.witness
                    .iter_mut()
                    .filter(|_| memory.has_journal)
                    .for_each(|it| it.handle_saved_longest(wait, now));
            }
        }
        self.speak();
    }

    fn load_floors<M: Medium>(&mut self, store: &Store<M>) {
        self.witness.iter_mut().for_each(|witness| witness.keep_floors(store.floors()));
    }

    fn resume(&mut self, stored: Stored, extension: Result<Extension, Damaged>) {
        let (Stored { settings, starts, tokens, wait }, memory) = (stored, &mut self.memory);
        (memory.starts, memory.tokens, memory.wait) = (starts, tokens, wait);
        memory.has_failed = starts.is_none();
        let [low, high, ..] = starts.unwrap_or(0).to_le_bytes();
        self.note(What::Started(self.board.cause, u16::from_le_bytes([low, high])));
        if starts.is_none() {
            self.note(What::StoreFailed);
        }
        let setup = settings.map(|settings| match (settings, extension) {
            (Ok(settings), Ok(extension)) => Setup::new(settings, extension, PORTS, MEMBERS),
            _ => Err(NotProvisioned::Store),
        });
        match setup.transpose() {
            Ok(setup) => self.setup = setup,
            Err(wrong) => self.note(What::NotProvisioned(wrong)),
        }
        self.start_witness();
        self.challenge = self.draw();
    }

    fn next_write(&mut self) -> Option<Write> {
        self.memory.writing = self.due_write();
        self.memory.writing
    }

    fn due_write(&mut self) -> Option<Write> {
        let memory = &mut self.memory;
        if let Some(offer) = &memory.offer {
            return Some(Write::Offer(memory.wait.max(offer.setup.config().longest_promise)));
        }
        let witness = self.witness.as_mut().filter(|_| memory.starts.is_some())?;
        memory.owed_tokens = witness.poll_reserve().or(memory.owed_tokens);
        memory.owed_record = witness.poll_record().or(memory.owed_record);
        let learned = witness.poll_longest();
        let (change, voter) = (&witness.member().change, &witness.member().voter);
        // That nothing was ever agreed is worth a record too: without one, a start knows nothing.
        if memory.has_journal && memory.record.is_none() && change.has_memory() {
            memory.owed_record.get_or_insert_default();
        }
        let is_waited_out = memory.wait > voter.longest() && self.now.has_reached(voter.ready());
        let writes = [
            memory.owed_tokens.map(Write::Tokens),
            memory.owed_record.map(Write::Record),
            witness.member().floors().unsaved().map(Write::Floors),
            learned.map(Write::Wait),
            (is_waited_out && !memory.has_journal).then_some(Write::Wait(voter.longest())),
        ];
        let is_time = memory.retry.is_none_or(|retry| self.now.has_reached(retry));
        writes.into_iter().flatten().next().filter(|_| is_time)
    }

    /// Returns whether the dongle may stand still, as it does while flash is erased: nobody needs
    /// its relay or its vote to keep a group.
    fn may_stall(&self) -> bool {
        let Some((witness, setup)) = self.witness().zip(self.setup.as_ref()) else { return true };
        let (peers, voter) = (&witness.member().peers, &witness.member().voter);
        let alive = peers.alive();
        // One of the links is that through the dongle.
        let has_bypass = peers.sessions().all(|(node, session)| {
            let twice = session.body.echoes.iter().filter(|echo| echo.links.len() > 1);
            twice.map(|echo| echo.node).collect::<NodeSet>().with(node).covers(alive)
        });
        // A server that has just started is heard, and yet the holder needs the dongle's vote.
        let is_promised_by_all = |group, node| {
            peers
                .sessions()
                .all(|(_, it)| it.body.word(group).is_some_and(|it| it.to == Some(node)))
        };
        let all_vote = peers.sessions().all(|(node, session)| {
            session.body.wants.iter().all(|want| is_promised_by_all(want.group, node))
        });
        // A lone server's claim waits for the dongle's promise; others may succeed any moment.
        let mut wants = peers.sessions().flat_map(|(_, session)| &session.body.wants);
        let is_idle = !wants.any(|want| {
            let is_promised =
                voter.promise(want.group, self.now).is_some_and(|it| it.to.token == want.token);
            want.phase.is_held() || is_promised || alive.len() > 1
        });
        let is_known = !self.memory.has_relayed || self.now.has_reached(voter.ready());
        let are_all_heard = alive.iter().count() >= setup.servers().max(2);
        self.lines().is_empty()
            && ((are_all_heard && has_bypass && all_vote) || (is_idle && is_known))
    }

    /// Goes on by the offered settings, which are saved.
    fn accept_offer(&mut self) {
        let Some(Offer { setup, port, is_same_member }) = self.memory.offer.take() else { return };
        let is_rotation = self
            .setup
            .as_ref()
            .is_some_and(|old| old.is_same_but_for_keys(&setup, self.memory.has_journal));
        let setup = self.setup.insert(setup);
        match &mut self.witness {
            Some(witness) if is_same_member && is_rotation => {
                witness.set_keyring(setup.keys.clone());
            }
            _ => {
                self.memory.record.take_if(|_| !is_same_member);
                // What waits was said under other settings, perhaps in another cluster.
                PortId::all().take(PORTS).for_each(|port| self.relay.clear(port));
                self.start_witness();
            }
        }
        self.challenge = self.draw();
        self.note(What::Provisioned);
        self.reply(port, &Reply::Provisioned(Ok(())), Signed::No);
    }

    /// Begins a new start of the witness, if there are settings.
    #[inline(never)]
    fn start_witness(&mut self) {
        self.boot = BootId::new(self.draw());
        let (Some(setup), memory, now) = (&self.setup, &mut self.memory, self.now) else { return };
        let config = setup.config();
        let tokens = memory.starts.map(|_| memory.tokens).unwrap_or_default();
        if !memory.has_journal {
            memory.wait = memory.wait.max(config.longest_promise);
        }
        (memory.owed_tokens, memory.owed_record) = (None, None);
        (self.heard, self.favoured) = (NodeSet::EMPTY, NodeSet::EMPTY);
        self.reset_lines = setup.reset_lines(now);
        self.witness = Some(Witness::new(&config, setup.keys.clone(), self.boot, tokens, now));
        let Some(witness) = &mut self.witness else { return };
        witness.handle_earlier_promises(memory.wait, now);
        if memory.has_journal {
            match memory.record {
                Some(record) => witness.handle_saved_settings(record, now),
                None => witness.handle_empty_disk(),
            }
            witness.set_name(MemberName::of(config.me, ""));
            witness.learn_from_cluster(None, memory.wait);
        }
    }
}
