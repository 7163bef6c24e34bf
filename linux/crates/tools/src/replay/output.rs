//! The text that a replay prints.

use lifesign_core::engine::Event;
use lifesign_core::time::Instant;
use serde_json::json;

use super::ReplayOptions;
use super::player::{Difference, Player, Step};
use crate::why;

/// Returns a step as a sentence, with its event, or `None` if there is nothing to print.
pub(super) fn step(player: &Player, step: &Step) -> Option<(String, Option<Event>)> {
    let view = player.view();
    let text = match step {
        Step::Quiet | Step::Told => return None,
        Step::Decided(event) => {
            let text = view.event_text(event).or_else(|| unlogged_event(player, event));
            return text.map(|text| (text, Some(*event)));
        }
        Step::Standby(group) => view.standby_text(*group),
        Step::Takeover(group) => view.takeover_text(*group),
        Step::Said(saying) => view.saying_text(saying),
        Step::Leave => "leaving gracefully on a signal".to_owned(),
        Step::Keys(keys) => {
            let ids: Vec<String> = keys.ids.iter().map(|id| id.0.to_string()).collect();
            format!("accepts the keys {} and signs with {}", ids.join(", "), keys.signer.0)
        }
    };
    Some((text, None))
}

/// Returns sentences for events that a daemon does not log, or logs in other words.
fn unlogged_event(player: &Player, event: &Event) -> Option<String> {
    let view = player.view();
    match event {
        Event::Reserve(token) => Some(format!("has saved tokens up to {} as used", token.0)),
        Event::FenceNeeded { group, node, .. } => Some(format!(
            "{}: {} must be fenced before the group can start on this node",
            view.group_name(*group),
            view.settings.name_of(*node)
        )),
        _ => None,
    }
}

/// Returns one line of output, with the time that the player has reached.
pub(super) fn line(player: &Player, text: &str, event: Option<&Event>, json: bool) -> String {
    if !json {
        return format!("{} {} {text}", player.stamp(), player.node());
    }
    json!({
        "at_us": player.now().as_micros(),
        "wall_us": player.wall_us(player.now()),
        "node": player.node(),
        "text": text,
        "event": event,
    })
    .to_string()
}

/// Returns a difference as a sentence, with the number and time of its input.
pub(super) fn difference(player: &Player, difference: &Difference) -> String {
    let input = player.counts().inputs;
    let text = format!(
        "{} (input {input} of this segment, {})",
        String::from(difference.clone()),
        player.stamp()
    );
    match player.other_program() {
        None => text,
        Some(unlogged_event) => {
            let own = env!("CARGO_PKG_VERSION");
            format!("{text}; it was recorded by lifesign {unlogged_event}, and this is {own}")
        }
    }
}

/// Returns the explanation of a group at `at`, in the words of the daemon.
pub(super) fn why(
    player: &Player,
    group: &str,
    at: Instant,
    options: &ReplayOptions,
) -> Result<String, String> {
    let report = player.view().report(at);
    if options.json {
        return serde_json::to_string_pretty(&report).map_err(|error| error.to_string());
    }
    why::render(&report, Some(group), options.page).map(|text| text.trim_end().to_owned())
}
