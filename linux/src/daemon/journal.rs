//! What people are told: decisions and alerts, remembered for the status and logged at once.
//!
//! Each alert is also a notice, as is much else that happens. Notices wait here until the event
//! loop takes them to those who watch and to the targets of the settings.
//!
//! The text of an alert may change while its condition goes on, such as by a count. The status has
//! the newest text. The log and notices have the first one, and then one a minute at most.

use std::collections::VecDeque;
use std::fmt;

use lifesign_core::time::{Duration, Instant};

use crate::control::notice::Notice;
use crate::system::clock;
use crate::system::log::{Level, Logger, WallTime};

/// The most decisions that are remembered.
const MOST_DECISIONS: usize = 32;
/// The most alerts that are remembered.
const MOST_ALERTS: usize = 32;
/// How often the same condition is told anew if its text changes.
const TELL_EVERY: Duration = Duration::from_millis(60_000);
/// How alerts on notifications begin. No target is notified of them: what does not arrive must not
/// make more of what does not arrive.
pub(super) const UNDELIVERED: &str = "notify: ";

/// The journal of a node.
#[derive(Debug)]
pub(super) struct Journal {
    logger: Logger,
    /// The names of the node and its cluster, which stand in every notice.
    origin: (String, String),
    /// Each with when it was made, the latest first.
    decisions: VecDeque<(Instant, String)>,
    /// The latest first.
    alerts: VecDeque<Raised>,
    /// Those that wait to be announced, the earliest first.
    notices: VecDeque<Announcement>,
    /// How many lines of the log were lost when that was last looked at.
    lost_lines: u64,
}

/// What an alert says.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Alert {
    /// What it is about: the same for as long as that goes on.
    pub(super) condition: String,
    /// The text for people.
    pub(super) text: String,
}

impl Alert {
    /// Returns the alert that `subject` is as `text` says, in which numbers may change while that
    /// goes on.
    pub(super) fn about(subject: &str, text: &str) -> Self {
        let lasting: String = text.chars().filter(|letter| !letter.is_ascii_digit()).collect();
        Self { condition: format!("{subject}{lasting}"), text: format!("{subject}{text}") }
    }
}

impl From<String> for Alert {
    /// Returns an alert whose text does not change while its condition goes on.
    fn from(text: String) -> Self {
        Self { condition: text.clone(), text }
    }
}

/// An alert that is raised.
#[derive(Debug)]
struct Raised {
    alert: Alert,
    since: Instant,
    /// When people were last told of it.
    told: Instant,
}

/// A notice, for those who watch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Announcement {
    pub(super) notice: Notice,
    /// Whether targets are notified of it, too.
    pub(super) is_for_targets: bool,
}

impl Journal {
    /// Returns the empty journal of `node` in `cluster`.
    pub(super) const fn new(logger: Logger, node: String, cluster: String) -> Self {
        Self {
            logger,
            origin: (node, cluster),
            decisions: VecDeque::new(),
            alerts: VecDeque::new(),
            notices: VecDeque::new(),
            lost_lines: 0,
        }
    }

    /// Logs a line that is not remembered.
    pub(super) fn log(&self, level: Level, text: fmt::Arguments<'_>) {
        self.logger.write(level, text);
    }

    /// Remembers a decision and logs it.
    pub(super) fn decided(&mut self, text: String, now: Instant) {
        self.log(Level::Info, format_args!("{text}"));
        self.decisions.push_front((now, text));
        self.decisions.truncate(MOST_DECISIONS);
    }

    /// Returns the decisions, each with when it was made, the latest first.
    pub(super) fn decisions(&self) -> impl Iterator<Item = (Instant, &str)> {
        self.decisions.iter().map(|(at, text)| (*at, text.as_str()))
    }

    /// Raises an alert, or changes the text of the one that is raised on the same condition.
    pub(super) fn alert(&mut self, alert: impl Into<Alert>, now: Instant) {
        let alert = alert.into();
        let mut known = self.alerts.iter_mut();
        if let Some(known) = known.find(|known| known.alert.condition == alert.condition) {
            let is_due = known.alert.text != alert.text && now.since(known.told) >= TELL_EVERY;
            known.alert.text.clone_from(&alert.text);
            if !is_due {
                return;
            }
            known.told = now;
        } else {
            self.alerts.push_front(Raised { alert: alert.clone(), since: now, told: now });
            self.alerts.truncate(MOST_ALERTS);
        }
        self.log(Level::Warning, format_args!("{}", alert.text));
        self.announce_alert(&alert, false);
    }

    /// Lets the alerts that begin with `start` be those of `present`: raises what is new, and logs
    /// what is over.
    pub(super) fn replace_alerts(&mut self, start: &str, present: Vec<Alert>, now: Instant) {
        let is_present =
            |alert: &Alert| present.iter().any(|other| other.condition == alert.condition);
        for alert in self.end(|alert| alert.text.starts_with(start) && !is_present(alert)) {
            self.log(Level::Info, format_args!("over: {}", alert.text));
        }
        for alert in present {
            self.alert(alert, now);
        }
    }

    /// Ends the alerts that begin with `start`.
    pub(super) fn end_alerts(&mut self, start: &str) {
        self.end(|alert| alert.text.starts_with(start));
    }

    /// Ends the alert on `condition`.
    pub(super) fn end_condition(&mut self, condition: &str) {
        self.end(|alert| alert.condition == condition);
    }

    /// Raises an alert when lines of the log are lost.
    pub(super) fn look_at_log(&mut self, now: Instant) {
        let lost = self.logger.lost();
        if lost > self.lost_lines {
            self.lost_lines = lost;
            let text = "log records were lost: the log cannot keep up";
            self.alert(text.to_owned(), now);
        }
    }

    /// Forgets the alerts that `are_void`, without a notice that they are over.
    pub(super) fn forget_alerts(&mut self, are_void: impl Fn(&str) -> bool) {
        self.alerts.retain(|known| !are_void(&known.alert.text));
    }

    /// Returns the alerts, each with when it was raised, the latest first.
    pub(super) fn alerts(&self) -> impl Iterator<Item = (Instant, &str)> {
        self.alerts.iter().map(|known| (known.since, known.alert.text.as_str()))
    }

    /// Ends the alerts that are over, and returns them.
    fn end(&mut self, is_over: impl Fn(&Alert) -> bool) -> Vec<Alert> {
        if !self.alerts.iter().any(|known| is_over(&known.alert)) {
            return Vec::new();
        }
        let (over, rest): (Vec<_>, Vec<_>) =
            self.alerts.drain(..).partition(|known| is_over(&known.alert));
        self.alerts = rest.into();
        let over: Vec<Alert> = over.into_iter().map(|known| known.alert).collect();
        for alert in &over {
            self.announce_alert(alert, true);
        }
        over
    }

    fn announce_alert(&mut self, alert: &Alert, is_over: bool) {
        let Alert { condition, text } = alert;
        let state = if is_over { "over" } else { "raised" }.to_owned();
        let said = if is_over { format!("over: {text}") } else { text.clone() };
        let notice = Notice { subject: condition.clone(), state, text: said, ..Notice::default() };
        self.announce(notice, !text.starts_with(UNDELIVERED));
    }

    /// Has those who watch told of something that happens at this moment, and the targets of the
    /// settings if it `is_for_targets`.
    pub(super) fn announce(&mut self, notice: Notice, is_for_targets: bool) {
        let (node, cluster) = self.origin.clone();
        let time = WallTime { micros: clock::wall_us() }.to_string();
        let notice = Notice { node, cluster, time, ..notice };
        self.notices.push_back(Announcement { notice, is_for_targets });
    }

    /// Returns the next notice that waits to be announced.
    pub(super) fn poll_notice(&mut self) -> Option<Announcement> {
        self.notices.pop_front()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::system::log;

    fn at(millis: u64) -> Instant {
        Instant::from_micros(millis * 1000)
    }

    fn journal() -> Journal {
        let (logger, _) = log::channel("alpha").unwrap();
        Journal::new(logger, "alpha".to_owned(), "web".to_owned())
    }

    /// Returns what is announced, each with its state and whether targets are notified.
    fn announced(journal: &mut Journal) -> Vec<(String, String, bool)> {
        let all = std::iter::from_fn(|| journal.poll_notice());
        all.map(|it| (it.notice.text, it.notice.state, it.is_for_targets)).collect()
    }

    fn texts<'t>(all: impl Iterator<Item = (Instant, &'t str)>) -> Vec<&'t str> {
        all.map(|(_, text)| text).collect()
    }

    #[test]
    fn an_alert_is_announced_when_it_is_raised_and_when_it_is_over() {
        let mut journal = journal();
        journal.alert("port a: noise".to_owned(), at(1));
        journal.alert("port a: noise".to_owned(), at(2));
        assert_eq!(journal.alerts().collect::<Vec<_>>(), [(at(1), "port a: noise")]);
        journal.replace_alerts("port ", vec!["port b: swapped".to_owned().into()], at(3));
        assert_eq!(texts(journal.alerts()), ["port b: swapped"]);
        journal.end_alerts("port ");
        let expected = [
            ("port a: noise", "raised", true),
            ("over: port a: noise", "over", true),
            ("port b: swapped", "raised", true),
            ("over: port b: swapped", "over", true),
        ];
        let expected = expected.map(|(text, state, is)| (text.to_owned(), state.to_owned(), is));
        assert_eq!(announced(&mut journal), expected);
    }

    #[test]
    fn a_condition_that_goes_on_is_told_once_and_then_once_a_minute() {
        let mut journal = journal();
        let count = |count| Alert::about("port a1: ", &format!("noise, {count} times"));
        journal.alert(Alert::about("port a2: ", "noise, 0 times"), at(0));
        journal.end_alerts("port a2");
        assert_eq!(announced(&mut journal).len(), 2, "of another port");
        for second in 0..150 {
            if second % 2 == 0 {
                journal.alert(count(second), at(second * 1000));
            } else {
                journal.replace_alerts("port ", vec![count(second)], at(second * 1000));
            }
        }
        assert_eq!(journal.alerts().collect::<Vec<_>>(), [(at(0), "port a1: noise, 149 times")]);
        journal.end_alerts("port ");
        let expected = [
            ("port a1: noise, 0 times", "raised", true),
            ("port a1: noise, 60 times", "raised", true),
            ("port a1: noise, 120 times", "raised", true),
            ("over: port a1: noise, 149 times", "over", true),
        ];
        let expected = expected.map(|(text, state, is)| (text.to_owned(), state.to_owned(), is));
        assert_eq!(announced(&mut journal), expected);
    }

    #[test]
    fn no_target_is_notified_that_targets_are_not_reached() {
        let mut journal = journal();
        journal.alert(format!("{UNDELIVERED}mail to ops: exit status 1"), at(1));
        assert!(announced(&mut journal).iter().all(|(.., is_for_targets)| !is_for_targets));
    }

    #[test]
    fn what_is_forgotten_is_not_announced_and_the_latest_are_remembered() {
        let mut journal = journal();
        for number in 0..40 {
            journal.alert(format!("alert {number}"), at(number));
            journal.decided(format!("decision {number}"), at(number));
        }
        assert_eq!((journal.alerts().count(), journal.decisions().count()), (32, 32));
        assert_eq!(journal.decisions().next(), Some((at(39), "decision 39")));
        assert_eq!(announced(&mut journal).len(), 40);
        journal.forget_alerts(|text| text != "alert 39");
        assert_eq!(texts(journal.alerts()), ["alert 39"]);
        assert!(announced(&mut journal).is_empty());
    }
}
