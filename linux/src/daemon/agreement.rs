//! The settings on which the servers of the cluster agree, and how this one goes from one to the
//! next while it runs.
//!
//! The node takes the [steps](lifesign_node::reload), and knows settings by their digests. Here are
//! their texts, on the disk and in memory.

use lifesign_core::change::{Digest, Record, Version};
use lifesign_core::engine::{Candidate, Engine};
use lifesign_core::group::{GroupSet, Token};
use lifesign_core::member::Names;
use lifesign_core::node::NodeId;
use lifesign_core::time::{Duration, Instant};
use lifesign_node::reload::File;

use super::loading::Loaded;
use crate::settings::Settings;
use crate::settings::change::{Change, Circumstances, needs_stop};
use crate::settings::numbers::{Numbered, Numbers, member_name};
use crate::settings::routing::Routing;
use crate::state::agreed::{Agreed, AgreedFile, LastRead, Text};

/// Settings with their text.
#[derive(Clone, Debug)]
pub(super) struct Known {
    /// Its digests count the routes and rules too.
    pub(super) numbered: Numbered,
    pub(super) routing: Routing,
    pub(super) source: String,
}

impl Known {
    pub(super) fn new(numbered: Numbered, routing: Routing, source: String) -> Self {
        Self { numbered: routing.count_in(numbered), routing, source }
    }

    fn digest(&self) -> Digest {
        self.numbered.digest.to_le_bytes()
    }

    fn text(&self) -> Text {
        let numbers = self.numbered.numbers.clone();
        Text { digest: self.digest(), numbers, source: self.source.clone() }
    }

    /// Returns these settings, which are in force, with what the server `me` has for itself in its
    /// file `own`.
    fn with_own_part_of(&self, own: &Self, me: NodeId) -> Settings {
        let here =
            Circumstances { me, up: GroupSet::EMPTY, overshoot: Duration::ZERO, authorities: &[] };
        let own = &own.numbered.settings;
        let merged = Change::new(&self.numbered.settings, own, &here).settings;
        let Settings { state_dir, control, enforcer, .. } = own.clone();
        Settings { state_dir, control, enforcer, ..merged }
    }

    /// Returns how `other` settings differ from these, which are in force.
    pub(super) fn compare(&self, other: &Self) -> File {
        let (old, new) = (&self.numbered.settings, &other.numbered.settings);
        let mut file = File::default();
        (file.digest, file.plain) = (other.numbered.digest, other.numbered.plain);
        file.needs_stop = needs_stop(old, new).is_some();
        file.is_renamed = old.cluster != new.cluster;
        file
    }

    /// Returns what the engine gets of these settings.
    pub(super) fn candidate(
        &self,
        me: NodeId,
        overshoot: Duration,
    ) -> Result<Candidate<32, 8>, String> {
        let config = self.numbered.config(me, overshoot).map_err(|error| error.to_string())?;
        Ok(Candidate { config, absent: self.numbered.vacant_groups() })
    }
}

/// What this server remembers of the settings at its start.
#[derive(Clone, Debug)]
pub(super) enum Memory {
    /// They were never changed by agreement.
    Unchanged,
    /// This server has never run, or its disk was lost.
    Empty,
    Agreed(Box<Agreed>),
}

impl Memory {
    /// Returns what stands in the `file` of a server that has used tokens up to `reserved`, and a
    /// warning if that cannot be read: then others tell it what is in force.
    pub(super) fn load(file: &AgreedFile, reserved: Token) -> (Self, Option<String>) {
        match file.load() {
            Ok(Some(agreed)) => (Self::Agreed(Box::new(agreed)), None),
            Ok(None) if reserved == Token(0) => (Self::Empty, None),
            Ok(None) => (Self::Unchanged, None),
            Err(error) => (Self::Empty, Some(error.to_string())),
        }
    }
}

/// The settings with which this server starts.
#[derive(Debug)]
pub(super) struct Outset {
    pub(super) me: NodeId,
    pub(super) in_force: Known,
    /// The file, if it says something else, and how many changes there were when it was read first.
    pub(super) read: Option<(Known, u32)>,
    pub(super) record: Option<Record>,
    is_empty: bool,
    pub(super) last_read: LastRead,
}

impl Outset {
    /// Chooses between the `file` of the server `name` and what is in force as far as it remembers.
    /// `parse` makes settings of a text.
    ///
    /// # Errors
    /// What `parse` has said.
    pub(super) fn new<E>(
        (file, routing, source): (Settings, Routing, String),
        (me, name): (NodeId, &str),
        memory: Memory,
        parse: impl FnOnce(&str) -> Result<(Settings, Routing), E>,
    ) -> Result<Self, E> {
        let plain = routing.digest(file.digest());
        let first = |file, source, record, is_empty| Self {
            me,
            in_force: Known::new(Numbered::first(file), routing.clone(), source),
            read: None,
            record,
            is_empty,
            last_read: LastRead { digest: plain, epoch: 0 },
        };
        let agreed = match memory {
            Memory::Agreed(agreed) => *agreed,
            Memory::Unchanged => return Ok(first(file, source, None, false)),
            Memory::Empty => return Ok(first(file, source, None, true)),
        };
        let Agreed { record, read: last, texts } = agreed;
        let epoch = record.version.epoch;
        let Some(text) = texts.into_iter().find(|text| text.digest == record.version.digest) else {
            return Ok(first(file, source, Some(record), false));
        };
        let last_read = if last.digest == plain { last } else { LastRead { digest: plain, epoch } };
        let (settings, agreed_routing) = parse(&text.source)?;
        let file_numbers = text.numbers.after(&Numbers::of(&file));
        // A server that was taken out may be in the file again.
        let place = text.numbers.node(name).or_else(|| file_numbers.as_ref().ok()?.node(name));
        let me = (place.unwrap_or(me), name);
        let own = file_numbers.map(|numbers| Numbered::new(&file, numbers, me));
        let numbered = Numbered::new(&settings, text.numbers, me);
        let mut in_force = Known::new(numbered, agreed_routing, text.source);
        let mut read = None;
        if let Ok(own) = own {
            let own = Known::new(own, routing, source);
            if own.digest() == in_force.digest() {
                in_force = own;
            } else {
                in_force.numbered.settings = in_force.with_own_part_of(&own, me.0);
                in_force.routing.take_own_part(&own.routing);
                read = Some((own, last_read.epoch));
            }
        }
        Ok(Self { me: me.0, in_force, read, record: Some(record), is_empty: false, last_read })
    }

    /// Returns the settings that the parts of the daemon begin with.
    pub(super) fn running(&self) -> Settings {
        let settings = self.in_force.numbered.settings.clone().with_room();
        match &self.read {
            Some((read, _)) => settings.with_members_of(&read.numbered.settings),
            None => settings,
        }
    }

    /// Returns the longest promise that this server may make by any of these settings.
    pub(super) fn longest_promise(&self) -> Duration {
        let read = self.read.as_ref().map(|(read, _)| read.numbered.settings.timing);
        let own = self.in_force.numbered.settings.timing.longest_promise;
        read.map_or(own, |read| own.max(read.longest_promise))
    }

    /// Tells a new `engine` what it has to know before anything else.
    pub(super) fn begin(&self, engine: &mut Engine, overshoot: Duration, now: Instant) {
        match self.record {
            Some(record) => engine.handle_saved_settings(record, now),
            None if self.is_empty => engine.handle_empty_disk(),
            None => {}
        }
        engine.set_names(names(&self.running(), self.me));
        if let Some((read, epoch)) = &self.read
            && let Ok(candidate) = read.candidate(self.me, overshoot)
        {
            // Without room for both, the file stays a wish.
            let _room = engine.handle_settings(candidate, Some(*epoch), now);
        }
    }
}

/// Returns who is who in frames, or nobody if two names look the same there.
pub(super) fn names(settings: &Settings, me: NodeId) -> Names {
    let members: Vec<_> =
        settings.members().map(|(member, name)| (member, member_name(member, name))).collect();
    let mut sorted: Vec<_> = members.iter().map(|(_, name)| *name).collect();
    sorted.sort_unstable();
    if sorted.windows(2).any(|pair| pair[0] == pair[1]) {
        return Names::default();
    }
    let own = members.iter().find(|(member, _)| *member == me).map(|(_, name)| *name);
    let others = members.into_iter().filter(|(member, _)| *member != me);
    own.map_or_else(Names::default, |own| Names::new(own, others))
}

/// What this server knows of the settings of the cluster.
#[derive(Debug)]
pub(super) struct Agreement {
    file: AgreedFile,
    /// The settings in force, with this server's own part of its file.
    pub(super) in_force: Known,
    /// The file that it has read, if it says something else.
    pub(super) read: Option<Known>,
}

impl Agreement {
    pub(super) fn new(outset: Outset, file: AgreedFile) -> Self {
        let Outset { in_force, read, .. } = outset;
        let read = read.map(|(read, _)| read);
        Self { file, in_force, read }
    }

    /// Returns the settings with which the parts of the daemon work, while the votes of the `next`
    /// ones are counted.
    pub(super) fn running(&self, next: Option<Digest>) -> Settings {
        let settings = self.in_force.numbered.settings.clone().with_room();
        let Some(read) = &self.read else { return settings };
        let settings = settings.with_members_of(&read.numbered.settings);
        if next == Some(read.digest()) {
            settings.without_addresses_lost_to(&read.numbered.settings)
        } else {
            settings
        }
    }

    /// Returns the text of settings that this server knows, with their numbers.
    pub(super) fn text(&self, digest: Digest) -> Option<Text> {
        self.known().find(|known| known.digest() == digest).map(Known::text)
    }

    /// Returns the settings that this server knows.
    fn known(&self) -> impl Iterator<Item = &Known> {
        [Some(&self.in_force), self.read.as_ref()].into_iter().flatten()
    }

    /// Returns the settings of a file with numbers that follow those in force.
    ///
    /// # Errors
    /// There is no room for both.
    pub(super) fn numbered(&self, file: &Loaded, me: (NodeId, &str)) -> Result<Known, String> {
        let numbers = self.in_force.numbered.numbers.after(&Numbers::of(&file.settings))?;
        let numbered = Numbered::new(&file.settings, numbers, me);
        Ok(Known::new(numbered, file.routing.clone(), file.source.clone()))
    }

    /// Takes the settings with this digest out of those that were read, if they are among them.
    pub(super) fn take(&mut self, version: Version) -> Option<Known> {
        self.read.take_if(|read| read.digest() == version.digest)
    }

    /// Returns the file with a record and the texts that it names, by path and contents.
    pub(super) fn file(&self, record: Record, (digest, epoch): (u32, u32)) -> (String, Vec<u8>) {
        let named = [Some(record.version.digest), record.accepted.map(|next| next.digest)];
        let texts =
            self.known().filter(|known| named.contains(&Some(known.digest()))).map(Known::text);
        self.file.file(&Agreed { record, read: LastRead { digest, epoch }, texts: texts.collect() })
    }
}
