//! What people are told: decisions and alerts, remembered for the status and logged at once.
//!
//! Each alert is also a notice, as is much else that happens. Notices wait here until the event
//! loop takes them to those who watch and to the targets of the settings.
//!
//! The text of an alert may change while it lasts. The status has the newest text. Where only its
//! numbers change, such as a count, the log and notices have one a minute at most.

use std::collections::VecDeque;
use std::fmt;

use lifesign_control::notice::Notice;
use lifesign_core::time::{Duration, Instant};
use lifesign_os::clock;
use lifesign_os::clock::SlewMeter;
use lifesign_os::log::{Level, Logger, WallTime};

use super::alert::Alert;
use super::progress::Progress;

/// The most decisions that are remembered.
const MOST_DECISIONS: usize = 32;
/// The most alerts that are reported.
const MOST_ALERTS: usize = 32;
/// How often an alert is told anew whose numbers change, and how long one on an event lasts.
const MINUTE: Duration = Duration::from_millis(60_000);

/// The journal of a node.
#[derive(Debug)]
pub(super) struct Journal {
    pub(super) progress: Progress,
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
    slew_meter: SlewMeter,
}

/// An alert that is raised.
#[derive(Debug)]
struct Raised {
    alert: Alert,
    text: String,
    /// What notices call it: its first text.
    subject: String,
    since: Instant,
    /// When it ends by itself, if it is about an event.
    until: Option<Instant>,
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

impl Raised {
    /// Returns its notice, and whether that is for targets: what does not arrive must not make more
    /// of what does not arrive.
    fn notice(&self, is_over: bool) -> (Notice, bool) {
        let state = if is_over { "over" } else { "raised" }.to_owned();
        let text = if is_over { format!("over: {}", self.text) } else { self.text.clone() };
        let notice = Notice { subject: self.subject.clone(), state, text, ..Notice::default() };
        (notice, !matches!(self.alert, Alert::Undelivered(..)))
    }
}

impl Journal {
    /// Returns the empty journal of `node` in `cluster`.
    pub(super) fn new(logger: Logger, node: String, cluster: String) -> Self {
        Self {
            progress: Progress::default(),
            logger,
            origin: (node, cluster),
            decisions: VecDeque::new(),
            alerts: VecDeque::new(),
            notices: VecDeque::new(),
            lost_lines: 0,
            slew_meter: SlewMeter::default(),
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

    /// Raises an alert, or changes its text.
    pub(super) fn raise(&mut self, alert: Alert, text: String, now: Instant) {
        let words = |text: &str| text.replace(|it: char| it.is_ascii_digit(), "");
        let at = self.alerts.iter().position(|known| known.alert == alert);
        match at.and_then(|at| self.alerts.get_mut(at)) {
            Some(known) if known.text == text => return,
            // Wrong signatures have a count for each member that sees them, so their words change.
            Some(known) if alert == Alert::WrongTags || words(&known.text) == words(&text) => {
                known.text = text;
                if now.since(known.told) < MINUTE {
                    return;
                }
                known.told = now;
            }
            _ => {
                self.end(|other| *other == alert);
                let (subject, since) = (text.clone(), now);
                let raised =
                    Raised { alert: alert.clone(), text, subject, since, until: None, told: now };
                self.alerts.push_front(raised);
            }
        }
        if let Some(raised) = self.alerts.iter().find(|known| known.alert == alert) {
            self.log(Level::Warning, format_args!("{}", raised.text));
            let (notice, is_for_targets) = raised.notice(false);
            self.announce(notice, is_for_targets);
        }
    }

    /// Raises an alert on something that has happened. It ends a minute after the last time.
    pub(super) fn raise_event(&mut self, alert: Alert, text: String, now: Instant) {
        self.raise(alert.clone(), text, now);
        let raised = self.alerts.iter_mut().filter(|known| known.alert == alert);
        raised.for_each(|raised| raised.until = Some(now + MINUTE));
    }

    /// Ends the alerts that are over.
    pub(super) fn end(&mut self, is_over: impl Fn(&Alert) -> bool) {
        self.end_raised(|raised| is_over(&raised.alert));
    }

    /// Ends the alerts on events that are long ago, and raises one when lines of the log are lost,
    /// or the clock is slewed.
    pub(super) fn look(&mut self, now: Instant) {
        self.end_raised(|raised| raised.until.is_some_and(|until| now.has_reached(until)));
        let lost = self.logger.lost();
        if std::mem::replace(&mut self.lost_lines, lost) < lost {
            let text = "log records were lost: the log cannot keep up, or the executor is dead";
            self.raise_event(Alert::LogLost, text.to_owned(), now);
        }
        self.slew_meter.look(now);
        match self.slew_meter.slew() {
            Some(slew) => self.raise(Alert::ClockSlewed, slew.to_string(), now),
            None => self.end(|alert| *alert == Alert::ClockSlewed),
        }
    }

    /// Returns the latest alerts, each with when it was raised, the latest first.
    pub(super) fn alerts(&self) -> impl Iterator<Item = (&Alert, Instant, &str)> {
        self.alerts.iter().take(MOST_ALERTS).map(|known| (&known.alert, known.since, &*known.text))
    }

    /// Returns whether an alert is raised whose notices have this subject.
    pub(super) fn has_alert(&self, subject: &str) -> bool {
        self.alerts.iter().any(|known| known.subject == subject)
    }

    fn end_raised(&mut self, is_over: impl Fn(&Raised) -> bool) {
        while let Some(over) =
            self.alerts.iter().position(&is_over).and_then(|at| self.alerts.remove(at))
        {
            let (notice, is_for_targets) = over.notice(true);
            self.log(Level::Info, format_args!("{}", notice.text));
            self.announce(notice, is_for_targets);
        }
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
    use lifesign_os::log;

    use super::*;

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

    fn texts<'t>(all: impl Iterator<Item = (&'t Alert, Instant, &'t str)>) -> Vec<&'t str> {
        all.map(|(.., text)| text).collect()
    }

    fn expected<const N: usize>(all: [(&str, &str); N]) -> [(String, String, bool); N] {
        all.map(|(text, state)| (text.to_owned(), state.to_owned(), true))
    }

    #[test]
    fn an_alert_is_announced_when_it_is_raised_and_when_it_is_over() {
        let mut journal = journal();
        journal.raise(Alert::NetworkMove(1), "noise".to_owned(), at(1));
        journal.raise(Alert::NetworkMove(1), "noise".to_owned(), at(2));
        assert_eq!(
            journal.alerts().collect::<Vec<_>>(),
            [(&Alert::NetworkMove(1), at(1), "noise")]
        );
        journal.raise(Alert::NetworkMove(1), "swapped".to_owned(), at(3));
        assert_eq!(texts(journal.alerts()), ["swapped"]);
        journal.end(|alert| *alert == Alert::NetworkMove(1));
        let all = [
            ("noise", "raised"),
            ("over: noise", "over"),
            ("swapped", "raised"),
            ("over: swapped", "over"),
        ];
        assert_eq!(announced(&mut journal), expected(all));
    }

    #[test]
    fn alerts_are_told_apart_by_kind_and_subject_whatever_their_texts() {
        let mut journal = journal();
        for alert in [Alert::NetworkMove(1), Alert::NetworkMove(2), Alert::Hazard(1, String::new())]
        {
            journal.raise(alert, "the same words".to_owned(), at(1));
        }
        journal.end(|alert| *alert == Alert::NetworkMove(1));
        assert_eq!(journal.alerts().count(), 2);
    }

    #[test]
    fn a_count_that_goes_on_is_told_once_and_then_once_a_minute() {
        let mut journal = journal();
        for second in 0..150 {
            journal.raise(
                Alert::NetworkMove(1),
                format!("noise, {second} times"),
                at(second * 1000),
            );
        }
        assert_eq!(
            journal.alerts().collect::<Vec<_>>(),
            [(&Alert::NetworkMove(1), at(0), "noise, 149 times")]
        );
        journal.end(|_| true);
        let all = [
            ("noise, 0 times", "raised"),
            ("noise, 60 times", "raised"),
            ("noise, 120 times", "raised"),
            ("over: noise, 149 times", "over"),
        ];
        assert_eq!(announced(&mut journal), expected(all));
    }

    #[test]
    fn wrong_signatures_are_not_over_when_another_member_sees_them() {
        let mut journal = journal();
        journal.raise(Alert::WrongTags, "1 at alpha".to_owned(), at(0));
        journal.raise(Alert::WrongTags, "9 at alpha and 7 at beta".to_owned(), at(1000));
        assert_eq!(texts(journal.alerts()), ["9 at alpha and 7 at beta"]);
        assert_eq!(announced(&mut journal), expected([("1 at alpha", "raised")]));
    }

    #[test]
    fn an_alert_on_an_event_ends_a_minute_after_the_last_one() {
        let (logger, _reader) = log::channel("alpha").unwrap();
        let mut journal = Journal::new(logger, "alpha".to_owned(), "web".to_owned());
        journal.raise(Alert::OldKeys, "lasts".to_owned(), at(0));
        for second in [0, 50] {
            journal.raise_event(Alert::CannotWait, "happened".to_owned(), at(second * 1000));
        }
        journal.look(at(109_999));
        assert_eq!(texts(journal.alerts()), ["happened", "lasts"]);
        journal.look(at(110_000));
        assert_eq!(texts(journal.alerts()), ["lasts"]);
    }

    #[test]
    fn no_target_is_notified_that_targets_are_not_reached() {
        let mut journal = journal();
        journal.raise(
            Alert::Undelivered(1, String::new()),
            "notify: mail to ops: exit status 1".to_owned(),
            at(1),
        );
        assert!(announced(&mut journal).iter().all(|(.., is_for_targets)| !is_for_targets));
    }

    #[test]
    fn the_latest_are_reported_and_the_others_are_not_raised_again() {
        let mut journal = journal();
        for number in (0..40).chain(0..40) {
            journal.raise(Alert::NetworkMove(number), format!("alert {number}"), at(1));
            journal.decided(format!("decision {number}"), at(1));
        }
        assert_eq!((journal.alerts().count(), journal.decisions().count()), (32, 32));
        assert_eq!(journal.decisions().next(), Some((at(1), "decision 39")));
        assert_eq!(announced(&mut journal).len(), 40);
    }
}
