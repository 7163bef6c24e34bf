//! What a starting daemon makes of the services that an earlier one has recorded in this boot.
//! Nothing here does I/O.

use lifesign_core::group::GroupId;

use super::teardown::stops::Unstopped;
use crate::config::Config;
use crate::state::started::{Started, Terms};

/// A service of the configuration that has no guard, and has not stopped.
#[derive(Clone, Copy, Debug)]
pub struct Leftover {
    pub group: GroupId,
    pub service: usize,
}

/// Returns the `recorded` groups as they are to be stopped. `settings` may know a better way to
/// stop the same program, and may have a guard for it by now.
pub fn to_stop(mut recorded: Vec<Started>, settings: &Config) -> Vec<Started> {
    for started in recorded.iter_mut().filter(|started| !started.services.is_empty()) {
        settings.groups.iter().for_each(|group| started.take_up(group));
        let present = settings.groups.iter().find(|group| group.name == started.terms.name);
        started.terms.is_guarded |= present.is_some_and(|group| Terms::of(group).is_guarded);
    }
    recorded
}

/// Returns what the services that have not stopped are in `settings`.
///
/// # Errors
/// One of them has a guard. The daemon must not start: its frames would say that nothing runs here.
pub fn judge<'u, 's>(
    unstopped: &'u [Unstopped<'s>],
    settings: &Config,
) -> Result<Vec<Leftover>, &'u Unstopped<'s>> {
    let leftover = |Unstopped { group, service, .. }: &Unstopped<'_>| {
        settings.groups().find_map(|(id, present)| {
            let at = present.services.iter().position(|other| other.name == service.name)?;
            (present.name == group.terms.name).then_some(Leftover { group: id, service: at })
        })
    };
    let guarded = unstopped.iter().find(|service| service.group.terms.is_guarded);
    guarded.map_or_else(|| Ok(unstopped.iter().filter_map(leftover).collect()), Err)
}
