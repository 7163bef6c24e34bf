//! Which data a Redis has.
//!
//! Replication IDs do not outlast restarts and promotions. So the first promotion stores one in the
//! data, as the name of an empty function: that is replicated and saved, and is no key.

use super::client::{Client, Info};
use super::error::Error;

const LIBRARY: &str = "lifesign";
const PREFIX: &str = "lifesign_origin_";

pub(super) struct State {
    pub(super) info: Info,
    mark: Option<String>,
}

impl State {
    /// Fails while Redis loads data.
    pub(super) fn ask(client: &mut Client) -> Result<Self, Error> {
        let words = client.call(&["FUNCTION", "LIST", "LIBRARYNAME", LIBRARY])?;
        let mark = words.iter().find_map(|word| word.strip_prefix(PREFIX)).map(str::to_owned);
        Ok(Self { info: client.info()?, mark })
    }

    /// Stores the origin in a Redis that has just been promoted.
    pub(super) fn mark(&self, client: &mut Client) -> Result<(), Error> {
        if self.mark.is_some() {
            return Ok(());
        }
        let name = format!("{PREFIX}{}", self.origin());
        let code =
            format!("#!lua name={LIBRARY}\nredis.register_function('{name}', function() end)");
        match client.call(&["FUNCTION", "LOAD", &code]) {
            // One that takes no writes now, as at `maxmemory`, is still of use.
            Ok(_) | Err(Error::Refused(..)) => Ok(()),
            Err(error) => Err(error),
        }
    }

    fn origin(&self) -> &str {
        self.mark.as_deref().unwrap_or_else(|| self.history())
    }

    pub(super) fn history(&self) -> &str {
        self.info.text("master_replid")
    }

    pub(super) fn offset(&self) -> u64 {
        self.info.number("master_repl_offset")
    }

    /// The offset is 0 until a replica has connected, and after a start from the append-only file.
    pub(super) fn score(&self) -> u64 {
        // An old snapshot without keys does not show that they were deleted.
        let is_recent = self.info.is("repl_backlog_active") || self.info.is("aof_enabled");
        let has_data = self.info.has_keys() || self.mark.is_some() && is_recent;
        if has_data { self.offset().saturating_add(1) } else { 0 }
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
