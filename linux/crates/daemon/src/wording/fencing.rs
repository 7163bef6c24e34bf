//! What people are told of servers that are being fenced, or were.

use lifesign_control::notice::{Kind, Notice};
use lifesign_control::report::{FenceReport, FencedReport};
use lifesign_core::fence::{FenceAction, Order, Stage};
use lifesign_core::group::GroupId;
use lifesign_core::node::{BootId, LinkId, NodeId};
use lifesign_core::reset::Outcome;
use lifesign_host::process::agent::fence::fences_of;
use lifesign_node::alert::Alert;
use lifesign_node::effect::News;
use lifesign_node::fencing::{Attempt, Means, Target};
use lifesign_node::outlook::Prospects;
use lifesign_node::reset_line::{Reset, Status};
use lifesign_os::text::span;

use crate::node::Node;

pub(super) fn alert(alert: Alert, said: &str, node: &Node) -> Option<String> {
    let name = |server| node.settings.name_of(server);
    let claim =
        |group: GroupId, server| format!("{}: {}", node.group_name(group.index()), name(server));
    Some(match alert {
        Alert::Unfenceable(group, server) => format!(
            "{} must be fenced before it can start here, and {}",
            claim(group, server),
            unfenceable(&name(server))
        ),
        Alert::Unmet(group, server) => format!("{} {}", claim(group, server), unmet(&name(server))),
        Alert::FenceFailed(group, server, device) => {
            format!(
                "{} is not fenced by {}: {said}",
                claim(group, server),
                agent(server, device, node)
            )
        }
        Alert::ResetFailed(group, server, link, status) => {
            format!(
                "{} is not reset: {}",
                claim(group, server),
                status_text(status, link, server, node)
            )
        }
        Alert::LeftOff(server, device) => {
            format!(
                "{} is not switched on again by {}: {said}",
                name(server),
                agent(server, device, node)
            )
        }
        Alert::UnfencingFailed(device) => format!(
            "{} does not find this node registered with the shared disks: {said}",
            agent(node.id, device, node)
        ),
        Alert::UnfencingWaits(group) => format!(
            "this node is not unfenced while {} may be using the disks; stop or move that group",
            node.group_name(group.index())
        ),
        Alert::LineUntested(server) => format!(
            "the reset line of {} is not known to work and is not used for fencing: {}",
            name(server),
            test_it(&name(server))
        ),
        Alert::LineBroken(server) => format!(
            "{} is still running although its reset line was pulled: both nodes may have held its \
             groups",
            name(server)
        ),
        Alert::LinesUnsaved => format!(
            "the failure of a reset line cannot be saved, so test the line before the next \
             restart: {said}"
        ),
        _ => return None,
    })
}

pub(super) fn news(news: &News, node: &Node) -> Option<String> {
    let name = |server: &NodeId| node.settings.name_of(*server);
    let group = |group: &GroupId| node.group_name(group.index());
    Some(match news {
        News::Resetting(id, server) => {
            format!(
                "{}: asks the dongle to reset {}, which could be holding it",
                group(id),
                name(server)
            )
        }
        News::Reset(id, server, link, status) => {
            format!("{}: {}", group(id), status_text(*status, *link, *server, node))
        }
        // What a dongle has done is told as it answers.
        News::Fenced(attempt) if !matches!(attempt.by, Means::Dongle(..)) => {
            format!("{}: {}", group(&attempt.group), notice(attempt, node).text)
        }
        News::FencedTooLate(attempt) => format!(
            "{}: the fencing does not count for {}, which has restarted since",
            proof(attempt, node),
            name(&attempt.server)
        ),
        News::FenceCancelled(attempt) => {
            format!("{} is back, so {}", name(&attempt.server), attempt_text(attempt, node))
        }
        News::Unfenced => "is unfenced: it has registered with the shared disks".to_owned(),
        News::Unregistered => {
            "is fenced from the shared disks, so it stops its groups with guard = \"fence\""
                .to_owned()
        }
        News::SwitchedOn(server, device) => {
            format!("{} has switched {} on again", agent(*server, *device, node), name(server))
        }
        _ => return None,
    })
}

pub(super) fn begun(group: GroupId, server: NodeId, order: Order, node: &Node) -> Option<String> {
    let what = match order.deed {
        FenceAction::Off => "switch off",
        FenceAction::Reboot => "reboot",
        FenceAction::On => "switch on",
        FenceAction::Status => return None,
    };
    let (group, by) = (node.group_name(group.index()), agent(server, order.means, node));
    let name = node.settings.name_of(server);
    let mut targets = node.core.fencing().targets().iter();
    let is_requested = targets.any(|it| it.operation.target() == server && it.is_on_request());
    let why = if is_requested { "for `lifesign fence now`" } else { "which could be holding it" };
    Some(format!("{group}: asks {by} to {what} {name}, {why}"))
}

/// Returns the notice that a server is fenced.
pub(crate) fn notice(attempt: &Attempt, node: &Node) -> Notice {
    let subject = node.settings.name_of(attempt.server);
    let text = format!("{subject} is fenced: {}", proof(attempt, node));
    Notice { kind: Kind::Peer, subject, state: "fenced".to_owned(), text, ..Notice::default() }
}

/// Returns what is known of the fencing of `server` that `group` waits for, in a sentence.
pub(crate) fn progress(group: GroupId, server: NodeId, node: &Node) -> String {
    let (fencing, name) = (node.core.fencing(), node.settings.name_of(server));
    let is_its =
        |reset: &&Reset| (reset.asker.arm().group, reset.asker.arm().target) == (group, server);
    let is_it = |target: &&Target| {
        target.operation.target() == server
            && (target.is_withdrawn() || target.claims.iter().any(|it| it.0 == group))
    };
    match (fencing.resets().find(is_its), fencing.targets().iter().find(is_it)) {
        (Some(reset), _) => reset_text(reset, node),
        (None, Some(target)) => target_text(target, node),
        (None, None) if node.core.can_fence(server) => format!("{name} will be fenced"),
        (None, None) => format!("nothing can fence {name}"),
    }
}

/// Returns what the status says of servers that are being fenced: by dongles, then by agents.
pub(crate) fn reports(node: &Node) -> Vec<FenceReport> {
    let fencing = node.core.fencing();
    let agents =
        fencing.targets().iter().filter(|it| !matches!(it.operation.stage(), Stage::Line(_)));
    let lines = fencing.resets().map(|reset| reset_report(reset, node));
    lines.chain(agents.map(|target| target_report(target, node))).collect()
}

/// Returns what the status says of attempts that are over.
pub(crate) fn attempt_reports(node: &Node) -> Vec<FencedReport> {
    let report = |attempt: &Attempt| FencedReport {
        node: node.settings.name_of(attempt.server),
        group: node.group_name(attempt.group.index()),
        by: match attempt.by {
            Means::Agent(device) => agent(attempt.server, device, node),
            Means::Dongle(link, _) => node.dongle_name(link),
            _ => "a person".to_owned(),
        },
        fenced: attempt.is_fenced,
        text: attempt_text(attempt, node),
        ago_ms: node.now.since(attempt.at).as_millis(),
        took_ms: attempt.took.as_millis(),
    };
    node.core.fencing().attempts().iter().map(report).collect()
}

/// Returns a start as machines are told of it: hexadecimal, or `none` if none is known.
pub(crate) fn boot_text(boot: Option<BootId>) -> String {
    boot.map_or_else(|| "none".to_owned(), |boot| format!("{:016x}", boot.bits()))
}

fn attempt_text(attempt: &Attempt, node: &Node) -> String {
    match attempt.by {
        Means::Agent(device) => format!("{} {}", agent(attempt.server, device, node), attempt.said),
        Means::Dongle(link, status) => status_text(status, link, attempt.server, node),
        _ => "the operator has confirmed that it is off".to_owned(),
    }
}

/// Returns why a server counts as fenced.
fn proof(attempt: &Attempt, node: &Node) -> String {
    let text = attempt_text(attempt, node);
    match attempt.by {
        Means::Agent(_) => format!("{text}, after {}", span(attempt.took.as_millis())),
        Means::Dongle(..) => text,
        _ => "the operator confirms that it is off".to_owned(),
    }
}

/// Returns the name of what fences `server` with this one of the devices against it.
fn agent(server: NodeId, device: u8, node: &Node) -> String {
    let fence = fences_of(&node.settings, server).get(usize::from(device));
    fence.map_or_else(|| "dongle".to_owned(), |fence| fence.kind.to_string())
}

fn unfenceable(name: &str) -> String {
    format!(
        "nothing can fence {name}: when it is certainly off, run `lifesign fence confirm {name}`"
    )
}

fn test_it(server: &str) -> String {
    format!("test the line with `lifesign dongle try-reset DEVICE {server}`")
}

/// Returns what became of a reset, in a sentence.
fn status_text(status: Status, link: LinkId, server: NodeId, node: &Node) -> String {
    let (dongle, server) = (node.dongle_name(link), node.settings.name_of(server));
    match status {
        Status::Untested => format!(
            "{dongle} has pulled its reset line, which was never tested and so proves nothing: \
             when {server} is certainly off, run `lifesign fence confirm {server}`; {}",
            test_it(&server)
        ),
        Status::Answered(Outcome::Armed { .. }) => {
            format!("{dongle} has armed the reset line of {server}")
        }
        Status::Answered(Outcome::Pulsing) => format!("{dongle} is resetting {server}"),
        Status::Answered(Outcome::Done) => format!("{dongle} has reset {server}"),
        Status::Answered(Outcome::Refused(refusal)) => format!("{dongle} refuses: {refusal}"),
        _ => format!("{dongle} does not answer"),
    }
}

fn reset_text(reset: &Reset, node: &Node) -> String {
    let server = reset.asker.arm().target;
    match reset.told.or_else(|| reset.asker.outcome().map(Status::Answered)) {
        Some(status) => status_text(status, reset.link, server, node),
        None => {
            let dongle = node.dongle_name(reset.link);
            format!("{dongle} is being asked to reset {}", node.settings.name_of(server))
        }
    }
}

fn reset_report(reset: &Reset, node: &Node) -> FenceReport {
    let arm = reset.asker.arm();
    FenceReport {
        group: node.group_name(arm.group.index()),
        node: node.settings.name_of(arm.target),
        boot: boot_text(arm.target_boot),
        by: node.dongle_name(reset.link),
        state: match reset.told {
            None => "asked",
            Some(Status::Answered(Outcome::Armed { .. })) => "armed",
            Some(Status::Answered(Outcome::Pulsing)) => "fired",
            Some(Status::Answered(Outcome::Done)) => "done",
            Some(Status::Untested) => "untested",
            Some(Status::Answered(Outcome::Refused(_))) => "refused",
            Some(_) => "silent",
        }
        .to_owned(),
        text: reset_text(reset, node),
        since_ms: node.now.since(reset.since).as_millis(),
    }
}

fn target_text(target: &Target, node: &Node) -> String {
    let (server, now) = (target.operation.target(), node.now);
    let name = node.settings.name_of(server);
    let last = target.failures.last().map(|it| format!("; last, {}", attempt_text(it, node)));
    let last = last.unwrap_or_default();
    let (turn, is_unmet) = node.core.fencing().restraint(target);
    if let Some(turn) = turn {
        return format!(
            "{name} will be fenced in {}: see `fence_delay`",
            span(turn.since(now).as_millis())
        );
    }
    match target.stage() {
        _ if is_unmet => format!("{name} {}", unmet(&name)),
        _ if !target.operation.has_devices() => unfenceable(&name),
        _ if target.is_withdrawn() => format!("this node could not fence {name}{last}"),
        Stage::Running(Order { means: device, deed: action, limit }, since) => {
            let does = match action {
                FenceAction::Off => "is switching off",
                FenceAction::Reboot => "is rebooting",
                FenceAction::On => "is switching on",
                FenceAction::Status => "is checking the power state of",
            };
            let (so_far, most) = (span(now.since(since).as_millis()), span(limit.as_millis()));
            let by = agent(server, device, node);
            format!("{by} {does} {name}, for {so_far} of at most {most}{last}")
        }
        Stage::Resting(until) => {
            format!("{name} will be fenced again in {}{last}", span(until.since(now).as_millis()))
        }
        Stage::Ready | Stage::Line(_) | Stage::Done => format!("{name} will be fenced{last}"),
    }
}

fn target_report(target: &Target, node: &Node) -> FenceReport {
    let server = target.operation.target();
    let (by, state) = match target.stage() {
        _ if !target.operation.has_devices() || node.core.fencing().restraint(target).1 => {
            ("a person".to_owned(), "asked")
        }
        Stage::Running(order, _) => (agent(server, order.means, node), "running"),
        Stage::Resting(_) => (String::new(), "pausing"),
        Stage::Ready | Stage::Line(_) | Stage::Done => (String::new(), "waiting"),
    };
    FenceReport {
        group: node.group_name(target.group.index()),
        node: node.settings.name_of(server),
        boot: boot_text(target.operation.boot()),
        by,
        state: state.to_owned(),
        text: target_text(target, node),
        since_ms: node.now.since(target.since).as_millis(),
    }
}

fn unmet(name: &str) -> String {
    format!(
        "has not been heard since this node started, and may be serving: start it, or make sure \
         that it is off and run `lifesign fence confirm {name}`"
    )
}
