//! The daemon's way to the feeder of the watchdog. The [node](lifesign_node::watchdog) says until
//! when the machine is fed, and when the device is armed.

use std::io;

use lifesign_control::report::{WatchdogReport, WatchdogResetReport};
use lifesign_core::node::NodeId;
use lifesign_core::time::Instant;
use lifesign_host::config::Config;
use lifesign_host::process::watchdog::Limit;
use lifesign_host::process::watchdog::feeder::{self, Facts, Keeper, Plan, State, decisions};
use lifesign_host::process::watchdog::note::Note;
use lifesign_node::input::Input;
use lifesign_node::watchdog;
use lifesign_os::log::Level;

use crate::alert::Alert;
use crate::node::Node;

/// How lines on the watchdog begin.
const WATCHDOG: &str = "watchdog: ";

/// This machine's watchdog.
#[derive(Debug, Default)]
pub(crate) struct Watchdog {
    /// The device, if the configuration names one.
    device: Option<Device>,
}

/// The device, as its feeder tells of it.
#[derive(Debug)]
struct Device {
    /// The way to the feeder, while there is one.
    keeper: Option<Keeper>,
    state: State,
    /// Whether the feeder was asked to open it. Until a group needs it, other programs may.
    is_claimed: bool,
    /// Whether it is to be armed.
    is_needed: bool,
    silence: decisions::Silence,
    /// How the last watchdog of this node that was not fed any more has bitten.
    last: Option<Note>,
}

/// Forks what feeds the watchdog of node `me`, if it has one.
///
/// # Errors
/// As [`feeder::part`].
pub(crate) fn part(settings: &Config, me: NodeId) -> io::Result<Option<(Plan, feeder::Parted)>> {
    let Some(plan) = decisions::plan(settings, me) else { return Ok(None) };
    Ok(Some((plan.clone(), feeder::part(plan)?)))
}

impl Device {
    /// Returns how it is for the node.
    fn condition(&self) -> watchdog::Device {
        let is_heeded = self.keeper.as_ref().is_some_and(Keeper::is_heeded);
        match self.state {
            State::Opening => watchdog::Device::Opening,
            State::Unusable(_) => watchdog::Device::Unusable,
            State::Armed(_) if is_heeded => watchdog::Device::Armed,
            State::Armed(_) | State::Resting(_) => watchdog::Device::Open,
        }
    }

    /// What is `known` is not repeated to the node, whose next order may not have gone out yet.
    fn take_in(&mut self, news: Option<State>, known: watchdog::Device, node: &mut Node) {
        if let Some(state) = news.filter(|state| *state != self.state) {
            let before = std::mem::replace(&mut self.state, state);
            self.tell_state(&before, node);
        }
        if self.condition() != known {
            node.handle(Input::Watchdog(self.condition()));
        }
    }

    fn tell_state(&self, before: &State, node: &mut Node) {
        let settings = node.settings.watchdog.as_ref();
        let device = settings.and_then(|it| it.device(node.id)).unwrap_or_else(|| "".as_ref());
        let device = device.display().to_string();
        match &self.state {
            State::Opening => {}
            State::Unusable(why) => {
                let follows = if settings.is_some_and(|it| it.required) {
                    "this node does not take the groups that need the watchdog"
                } else {
                    "if the daemon hangs, nothing stops the services in time"
                };
                let text = format!("{WATCHDOG}{device} cannot be armed: {why}; {follows}");
                node.set_alert(Alert::Watchdog, Some(text));
            }
            State::Resting(facts) | State::Armed(facts) => {
                if before.is_usable() {
                    return;
                }
                node.set_alert(Alert::Watchdog, None);
                node.decided(described(&device, facts));
            }
        }
    }
}

impl Watchdog {
    /// Returns the watchdog whose feeder has just parted.
    pub(crate) fn new(keeper: Keeper, plan: &Plan) -> Self {
        let last = Note::load(&plan.note);
        let keeper = Some(keeper);
        let (state, is_claimed, is_needed) = (State::Opening, false, false);
        let silence = decisions::Silence::default();
        Self { device: Some(Device { keeper, state, is_claimed, is_needed, silence, last }) }
    }

    /// Returns the way to the feeder, which is readable when there is news.
    pub(crate) fn keeper(&self) -> Option<&Keeper> {
        self.device.as_ref()?.keeper.as_ref()
    }

    /// Logs why the machine was not fed any more before this start, if that ever was.
    pub(crate) fn log_last_bite(&self, node: &Node) {
        if let Some(note) = self.device.as_ref().and_then(|device| device.last.as_ref()) {
            let text = WatchdogResetReport::from(note).sentence();
            node.journal.log(Level::Warning, format_args!("{WATCHDOG}{text}"));
        }
    }

    /// Notes what the feeder says of the device.
    pub(crate) fn handle_readable(&mut self, node: &mut Node) {
        let Some(device) = &mut self.device else { return };
        let (known, mut news) = (device.condition(), None);
        while let Some(state) = device.keeper.as_mut().and_then(Keeper::poll_state) {
            device.silence.handle_word();
            news = Some(state);
        }
        if device.keeper.as_ref().is_some_and(Keeper::is_gone) {
            // A closed descriptor is not in the epoll set any more.
            device.keeper = None;
            news = Some(State::Unusable("the process that feeds it is dead".to_owned()));
        }
        device.take_in(news, known, node);
    }

    /// Counts on the device no more if its feeder has fallen silent.
    pub(crate) fn look(&mut self, node: &mut Node) {
        self.repeat_order();
        let is_fed = |device: &&mut Device| device.is_claimed && device.keeper.is_some();
        let Some(device) = self.device.as_mut().filter(is_fed) else { return };
        if device.silence.handle_look() {
            let why = "the process that feeds it does not answer".to_owned();
            device.take_in(Some(State::Unusable(why)), device.condition(), node);
        }
    }

    /// Has the feeder open the device if a group of node `me` needs it in these `settings`, and
    /// returns how it is. Until then, one that an earlier start has left counting goes on doing so.
    pub(crate) fn open(&mut self, settings: &Config, me: NodeId) -> watchdog::Device {
        if let Some(device) = &mut self.device {
            device.is_claimed |= decisions::is_needed(settings, me);
        }
        self.repeat_order();
        self.device.as_ref().map_or(watchdog::Device::Unusable, Device::condition)
    }

    /// Sets until when the machine is fed, and whether the device is armed.
    pub(crate) fn set(&mut self, limit: Option<watchdog::Limit>, is_needed: bool) {
        let Some(Device { keeper: Some(keeper), is_needed: known, is_claimed, .. }) =
            &mut self.device
        else {
            return;
        };
        (*known, *is_claimed) = (is_needed, true);
        keeper.set(limit.map(|it| Limit {
            until: it.until,
            group: it.group.index(),
            is_stopping: it.is_stopping,
        }));
        keeper.arm(is_needed);
    }

    /// Says whether the device is to be armed, if the feeder does not know.
    fn repeat_order(&mut self) {
        if let Some(Device { keeper: Some(keeper), is_claimed: true, is_needed, .. }) =
            &mut self.device
        {
            keeper.arm(*is_needed);
        }
    }

    /// Returns why this node leaves a group alone because of its watchdog, if it does.
    pub(crate) fn refusal(&self, at: usize, node: &Node) -> Option<String> {
        let group = node.settings.groups.get(at).filter(|group| group.watchdog)?;
        let watchdog = node.settings.watchdog.as_ref().filter(|watchdog| watchdog.required)?;
        let Some(device) = watchdog.device(node.id) else {
            return Some(format!("{} requires a watchdog, and this node has none", group.name));
        };
        let why = match &self.device.as_ref()?.state {
            State::Resting(_) | State::Armed(_) => return None,
            State::Opening => "being opened".to_owned(),
            State::Unusable(why) => why.clone(),
        };
        Some(format!("its watchdog {} cannot be armed: {why}", device.display()))
    }

    /// Returns what the status says of the watchdog, if there is one that is needed.
    pub(crate) fn report(&self, node: &Node, now: Instant) -> Option<WatchdogReport> {
        let settings = node.settings.watchdog.as_ref()?;
        let device = self.device.as_ref().filter(|device| device.is_claimed)?;
        let (state, why, facts) = match &device.state {
            State::Opening => ("opening", None, None),
            State::Unusable(why) => ("unusable", Some(why.clone()), None),
            State::Resting(facts) => ("resting", None, Some(facts)),
            State::Armed(facts) => ("armed", None, Some(facts)),
        };
        let limit = device.keeper.as_ref().and_then(Keeper::limit);
        Some(WatchdogReport {
            device: settings.device(node.id)?.display().to_string(),
            state: state.to_owned(),
            why,
            required: settings.required,
            timeout_ms: facts
                .map_or(settings.timeout.as_millis(), |facts| u64::from(facts.timeout_s) * 1000),
            identity: facts.map(|facts| facts.info.identity.clone()),
            firmware: facts.map(|facts| facts.info.firmware),
            nowayout: facts.and_then(|facts| facts.nowayout),
            magic_close: facts.map(|facts| facts.info.has_magic_close),
            can_rest: facts.map(|facts| facts.can_rest),
            boot_status: facts.map(|facts| facts.boot_status.clone()).unwrap_or_default(),
            fed_for_ms: limit.map(|limit| limit.until.since(now).as_millis()),
            fed_because_of: limit.map(|limit| node.group_name(limit.group)),
            last_bite: device.last.as_ref().map(WatchdogResetReport::from),
        })
    }
}

/// Returns an open device in words, with what its user should know.
fn described(device: &str, facts: &Facts) -> String {
    let Facts { info, timeout_s, can_rest, nowayout, .. } = facts;
    let mut text = format!(
        "watchdog {device}: {}, firmware {}, resets this host {timeout_s} s after its last feed",
        info.identity, info.firmware
    );
    if *nowayout == Some(true) {
        text += "; it cannot be stopped (nowayout), so a stopped daemon must be restarted within \
            that time";
    } else if !can_rest {
        text += "; it is armed as long as the daemon runs";
    }
    if !info.has_magic_close {
        text += "; it stops when its device is closed (no magic close), and so also when the \
            feeding process is killed";
    }
    text
}
