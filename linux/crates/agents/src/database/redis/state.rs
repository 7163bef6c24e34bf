//! Which data a Redis has.
//!
//! Replication IDs do not outlast promotions, and the append-only file has no offset. So both are
//! stored in the data, as the name of an empty function: that is replicated and saved, and no key.

use super::client::{Client, Info};
use super::error::Error;

const LIBRARY: &str = "lifesign";

struct Mark {
    /// The replication ID before the first promotion.
    origin: String,
    /// The score and the offset when the mark was written.
    score: u64,
    offset: u64,
}

impl Mark {
    fn parse(name: &str) -> Option<Self> {
        let [LIBRARY, origin, score, offset] = name.split('_').collect::<Vec<_>>()[..] else {
            return None;
        };
        Some(Self {
            origin: origin.into(),
            score: score.parse().ok()?,
            offset: offset.parse().ok()?,
        })
    }
}

pub(super) struct State {
    pub(super) info: Info,
    mark: Option<Mark>,
}

impl State {
    /// Fails while Redis loads data.
    pub(super) fn ask(client: &mut Client) -> Result<Self, Error> {
        let words = client.call(&["FUNCTION", "LIST", "LIBRARYNAME", LIBRARY])?;
        Ok(Self { info: client.info()?, mark: words.iter().find_map(|word| Mark::parse(word)) })
    }

    /// Stores origin and score in a Redis that is promoted.
    pub(super) fn mark(&self, client: &mut Client) -> Result<(), Error> {
        let name = format!("{LIBRARY}_{}_{}_{}", self.origin(), self.position(), self.offset());
        let code =
            format!("#!lua name={LIBRARY}\nredis.register_function('{name}', function() end)");
        match client.call(&["FUNCTION", "LOAD", "REPLACE", &code]) {
            // One that takes no writes now, as at `maxmemory`, is still of use.
            Ok(_) | Err(Error::Refused(..)) => Ok(()),
            Err(error) => Err(error),
        }
    }

    fn origin(&self) -> &str {
        self.mark.as_ref().map_or_else(|| self.history(), |mark| &mark.origin)
    }

    pub(super) fn history(&self) -> &str {
        self.info.text("master_replid")
    }

    pub(super) fn offset(&self) -> u64 {
        self.info.number("master_repl_offset")
    }

    /// The offset is 0 until a replica has connected, and after a start from the append-only file.
    fn position(&self) -> u64 {
        let (score, offset) = self.mark.as_ref().map_or((1, 0), |mark| (mark.score, mark.offset));
        score.saturating_add(self.offset().saturating_sub(offset))
    }

    pub(super) fn is_marked(&self) -> bool {
        self.mark.is_some()
    }

    pub(super) fn score(&self) -> u64 {
        // An old snapshot without keys does not show that they were deleted.
        let is_recent = self.info.is("repl_backlog_active") || self.info.is("aof_enabled");
        let has_data = self.info.has_keys() || self.mark.is_some() && is_recent;
        if has_data { self.position() } else { 0 }
    }

    pub(super) fn copy(&self) -> String {
        let id = self.info.text("run_id");
        let is_cut_off =
            self.info.is("master_port") && self.info.text("master_link_status") != "up";
        match self.mark {
            _ if self.info.has_keys() => format!("{id} {}", self.origin()),
            // Redis empties itself before it loads a copy, which may then fail.
            None if is_cut_off => format!("{id}-emptied"),
            _ => id.to_owned(),
        }
    }

    pub(super) fn is_related(&self, primary: &Self) -> bool {
        let histories = [primary.history(), primary.info.text("master_replid2")];
        self.origin() == primary.origin() || histories.contains(&self.history())
    }

    /// Returns whether `primary` is known to have got all writes that this one has.
    pub(super) fn is_part_of(&self, primary: &Self) -> bool {
        let is_earlier = self.history() == primary.info.text("master_replid2")
            && self.offset() < primary.info.number("second_repl_offset");
        is_earlier || self.history() == primary.history() && self.offset() <= primary.offset()
    }
}
