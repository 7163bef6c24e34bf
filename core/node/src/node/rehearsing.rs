//! The course of the rehearsal: tests are begun, their results taken in, and other nodes told.

use alloc::vec::Vec;

use lifesign_core::auth::KeyId;
use lifesign_core::group::{GroupId, GroupSet, Guard, Role};
use lifesign_core::node::{MAX_MEMBERS, NodeId};
use lifesign_core::time::{Duration, Instant};

use super::Node;
use super::turn::REVIEW;
use crate::engine::{Call, Driven};
use crate::fingerprint::Fingerprint;
use crate::lifecycle::Progress;
use crate::outlook;
use crate::rehearsal::clients::{Answers, Filtered, History, Question, Reach, Sight};
use crate::rehearsal::condition::{Condition, Kind, State};
use crate::rehearsal::evidence::{self, Evidence, Known, REPEAT, Summary};
use crate::rehearsal::schedule::{Context, Lane, Order, Outcome, Schedule, Test};
use crate::serial_notes::SerialNote;

/// Beyond so many findings, a change of their number waits for the next review. Each note has all
/// peers review their conditions, and after a start thousands of tests end one by one.
const MANY_FINDINGS: u16 = 64;

/// For how long an announcement of another machine counts although that answers no request.
const CONFLICT_LASTS: Duration = Duration::from_millis(10_000);
/// After how long the host has reported the neighbours that have not learned a virtual IP.
const LEARNING: Duration = Duration::from_millis(3000);

/// What a node has of the rehearsal.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Rehearsing {
    /// A node whose host has named no tests behaves like one of an earlier release.
    pub(super) is_on: bool,
    /// Whether a condition may have changed since the last review.
    pub(super) is_touched: bool,
    was_booting: bool,
    pub(super) schedule: Schedule,
    pub(super) evidence: Evidence,
    pub(super) history: History,
    /// The conditions that the host knows without a test.
    pub(super) of_host: Vec<Condition>,
    /// The key with which each member has signed last.
    pub(super) signers: [Option<KeyId>; MAX_MEMBERS],
    pub(super) keys: [u8; 3],
    pub(super) round: u32,
    pub(super) wants_table_until: Option<Instant>,
    /// What the others were told last.
    pub(super) summary: Summary,
    /// The failures of that time that no alert tells of.
    failed_tests: Vec<Condition>,
    pages: Vec<Vec<u8>>,
    repeat: Option<Instant>,
    /// When the next review is due.
    pub(super) due: Option<Instant>,
}

/// What a node has of the rehearsal of one group.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct GroupRehearsal {
    pub(super) sight: Option<Sight>,
    /// What it was judged by.
    pub(super) answers: Vec<Answers>,
    /// Whether only a machine that answers for any address does so for its virtual IPs.
    pub(super) has_proxy: bool,
    /// When another machine has last announced a virtual IP.
    pub(super) announced: Option<Instant>,
    /// Since when the group has been starting or stopping here.
    pub(super) changing_since: Option<Instant>,
    /// Since when tests have shown that this holder does not serve.
    pub(super) failing_since: Option<Instant>,
    /// Since when only an order has kept it from a node that could serve it.
    pub(super) cut_off_since: Option<Instant>,
    /// Whether the last start of a service has failed here.
    pub(super) has_failed_start: bool,
    /// A present or former holder whose file has more services for it.
    pub(super) lacks_services_of: Option<NodeId>,
    pub(super) filtered: Option<Filtered>,
}

#[cfg(feature = "__internal")]
impl<E: Driven> Node<E> {
    /// Rehearses by these tests from now on.
    pub fn set_tests(&mut self, tests: Vec<Test>, now: Instant) {
        self.touch(now);
        self.rehearsing.is_on = true;
        self.rehearsing.schedule.random ^= self.engine.member().sequence.boot().bits();
        self.rehearsing.schedule.configure(tests, self.now);
        self.note_keys();
    }

    /// Takes in the conditions that the host knows without a test, such as its alerts.
    pub fn set_host_conditions(&mut self, conditions: Vec<Condition>, now: Instant) {
        if conditions != self.rehearsing.of_host {
            self.touch(now);
            self.rehearsing.of_host = conditions;
        }
    }

    /// Has the tests of a kind run again, because something has changed on the host.
    pub fn retest(&mut self, kind: Kind, now: Instant) {
        self.touch(now);
        self.rehearsing.schedule.request(|test| test.condition.kind == kind, self.now);
    }

    /// Has the other nodes send all their conditions for a moment. If the order `is_new`, all nodes
    /// run all tests first.
    pub fn order_rehearsal(&mut self, is_new: bool, now: Instant) {
        self.touch(now);
        self.rehearsing.wants_table_until = Some(self.now + REPEAT);
        self.join_round(self.rehearsing.round.saturating_add(is_new.into()));
    }

    /// Takes in the end of a test, which has no outcome if it could not be run.
    pub fn handle_tested(&mut self, id: Fingerprint, outcome: Option<Outcome>, now: Instant) {
        self.begin_input(now);
        let own = &mut self.rehearsing;
        let is_routine = outcome.as_ref().is_some_and(|it| own.schedule.is_routine(id, it));
        let counts = own.schedule.end(id, outcome, self.now);
        // A review looks at all tests, and there may be thousands: a run of them gets one.
        let may_go_on = is_routine && counts && !own.is_touched;
        match may_go_on.then(|| own.schedule.begin_next(Lane::Programs, self.now)).flatten() {
            Some(order) => self.out.push(crate::effect::Effect::Test(order)),
            None => own.is_touched = true,
        }
    }

    /// Returns the conditions of this node that have failed a test.
    #[must_use]
    pub fn failed_tests(&self) -> &[Condition] {
        &self.rehearsing.failed_tests
    }

    /// Returns what the test of the kind `Clients` is to ask.
    #[must_use]
    pub fn questions(&self) -> Vec<Question> {
        self.ids().filter_map(|id| self.question(id)).collect()
    }

    /// Takes in the end of that test.
    pub fn handle_answers(&mut self, id: Fingerprint, answers: &[Answers], now: Instant) {
        self.touch(now);
        // This cancels the run if a group has moved meanwhile.
        self.run_tests();
        if self.rehearsing.schedule.end(id, Some(Outcome::Skipped), self.now) {
            for question in self.questions() {
                self.judge(question, answers);
                self.end_filtered(question.group);
            }
        }
    }

    fn touch(&mut self, now: Instant) {
        self.begin_input(now);
        self.rehearsing.is_touched = true;
    }
}

impl<E: Driven> Node<E> {
    /// Returns whether the holder of a group has said that the group has started.
    pub(super) fn has_started(&self, id: GroupId, holder: NodeId) -> bool {
        match self.rehearsing.evidence.of(holder, &self.engine) {
            Some(Known::Fresh(summary, _)) => summary.started.contains(id),
            Some(Known::EarlierRelease) => true,
            Some(Known::Silent | Known::Foreign) => false,
            None => self.group(id).is_some_and(|it| it.lifecycle.progress() == Progress::Up),
        }
    }

    /// Returns the groups in a set of any other node.
    pub(super) fn elsewhere(&self, set: fn(&Summary) -> GroupSet) -> GroupSet {
        let summaries = self.rehearsing.evidence.summaries(&self.engine);
        summaries.fold(GroupSet::EMPTY, |all, (_, summary)| all.union(set(summary)))
    }

    /// Returns how the virtual IPs of a group are asked for: if they should answer now, or if
    /// whoever answers keeps the group from starting.
    pub(super) fn question(&self, group: GroupId) -> Option<Question> {
        let own = self.group(group).filter(|it| it.is_ours && it.config.has_addresses);
        // Requests for a virtual IP do not reach another site.
        let own = own.filter(|_| !self.is_remote_from_holder(group, self.me()))?;
        let holder = outlook::holder(&self.engine, group).filter(|it| self.has_started(group, *it));
        let Some(holder) = holder else {
            let question = Question { group, holder: self.me(), token: None, is_suspected: false };
            return own.conflict.is_some().then_some(question);
        };
        let token = match self.engine.member().peers.session(holder) {
            Some(session) => session.body.want(group)?.token,
            None => self.engine.group(group)?.role().token()?,
        };
        let is_suspected = holder == self.me() && self.elsewhere(|it| it.suspected).contains(group);
        Some(Question { group, holder, token: Some(token), is_suspected })
    }

    fn judge(&mut self, question: Question, answers: &[Answers]) {
        let (is_holder, now) = (question.holder == self.me(), self.now);
        let Some(group) = self.groups.get_mut(question.group.index()) else { return };
        let answers = || answers.iter().filter(|it| it.group == question.group);
        let history = &mut self.rehearsing.history;
        let answering = answers().filter(|it| !is_holder && it.virtual_ip.answered > 0);
        history.answered.extend(answering.map(|it| (it.ip, question.holder)));
        // A standby that has reached this holder should be reached in turn.
        for (node, told) in self.rehearsing.evidence.summaries(&self.engine).filter(|_| is_holder) {
            let was_reached = |it: &&Answers| {
                told.reached.contains(it.group)
                    || (told.suspected.contains(it.group) && it.others.is_bad())
            };
            history.answered.extend(answers().filter(was_reached).map(|it| (it.ip, node)));
        }
        history.routed.extend(answers().filter(|it| it.router == Outcome::Holds).map(|it| it.ip));
        let sights = answers().map(|it| {
            it.judge(question, is_holder, history.answered.contains(&(it.ip, question.holder)))
        });
        group.rehearsal.sight = sights.min_by_key(|sight| sight.reach);
        group.rehearsal.answers = answers().cloned().collect();
        if !is_holder {
            return;
        }
        let (own, stranger) = (&mut group.rehearsal, answers().find_map(|it| it.stranger.clone()));
        own.has_proxy = stranger.is_none() && answers().any(|it| it.has_proxy);
        if question.token.is_none() {
            own.announced.take_if(|_| own.has_proxy);
        }
        if own.announced.is_none_or(|at| now.since(at) >= CONFLICT_LASTS) {
            group.conflict = stranger;
            group.may_conflict &= group.conflict.is_some() || question.token.is_none();
        }
    }

    /// Forgets that a virtual IP was silent on this node, if the cause is seen to have ended.
    fn end_filtered(&mut self, id: GroupId) -> Option<Filtered> {
        let (own, group) = (&self.rehearsing, &mut self.groups.get_mut(id.index())?.rehearsal);
        group.filtered?;
        let is = |it: &Condition, kind| (it.kind, it.group) == (kind, Some(id));
        let test = own.schedule.entries.iter().find(|it| is(&it.test.condition, Kind::Address))?;
        let address = test.condition(false, self.now)?.state;
        let sight = group.sight.as_ref()?;
        let is_holder = sight.question.holder == self.engine.config().me;
        let reach = if is_holder { Reach::Unverified } else { sight.reach };
        // A holder cannot ask itself, but a router that has learned shows that the network works.
        let has_learned = address == State::Holds
            && group.failing_since.is_some_and(|it| self.now.since(it) >= LEARNING)
            && group.answers.iter().any(|it| it.router == Outcome::Holds)
            && own.of_host.iter().any(|it| is(it, Kind::Neighbours) && it.state == State::Holds);
        group.filtered.take_if(|it| it.has_ended(reach, address) || has_learned)
    }

    /// Notes what stands for the keys in use. It does not help to find them.
    pub(super) fn note_keys(&mut self) {
        let keyring = self.engine.member().keyring().derive(b"evidence");
        let tags = keyring.ids().filter_map(|id| Some(keyring.with_signer(id)?.tag(&[id.0])));
        let add = |sum: [u8; 3], tag: [u8; _]| [sum[0] ^ tag[0], sum[1] ^ tag[1], sum[2] ^ tag[2]];
        self.rehearsing.keys = tags.fold([0; 3], add);
        self.rehearsing.is_touched = true;
    }

    /// Tests everything again as after a start, because the operator may have changed the host on
    /// purpose.
    pub(super) fn rehearse_anew(&mut self) {
        self.rehearsing.is_touched = true;
        self.rehearsing.history = History::default();
        self.groups.iter_mut().for_each(|group| group.rehearsal.lacks_services_of = None);
        self.rehearsing.schedule.forget();
        self.rehearsing.schedule.request(|_| true, self.now);
    }

    fn join_round(&mut self, round: u32) {
        if round > self.rehearsing.round {
            self.rehearsing.round = round;
            let services = self.groups.iter_mut().flat_map(|group| &mut group.services);
            services.for_each(|service| service.monitor_early(self.now));
            self.rehearsing.schedule.request(|_| true, self.now);
        }
    }

    /// Takes in a page of another node's conditions, which came in a note or in a frame.
    pub(super) fn handle_page(&mut self, from: NodeId, is_note: bool, page: &[u8]) {
        let (own, now) = (&mut self.rehearsing, self.now);
        let heard = own.evidence.handle_page((from, is_note), page, &self.engine, now);
        let Some((new, old)) = heard.filter(|(new, old)| own.is_on && Some(*new) != *old) else {
            return;
        };
        own.is_touched = true;
        // What has gone wrong there may have its cause here, or may have happened here too.
        let alarms = |it: Summary| it.unserved.union(it.suspected).union(it.filtered);
        if !alarms(old.unwrap_or_default()).covers(alarms(new)) {
            own.schedule.request(|test| matches!(test.lane(), Lane::Kernel | Lane::Network), now);
        }
        if !new.informed.contains(self.engine.config().me) {
            own.repeat = None;
        }
        // A standby may have recovered from a failure that was shared, and has ended here too.
        let recovered = new.proved.difference(old.unwrap_or_default().proved);
        for id in recovered.intersection(own.summary.unserved).iter() {
            let is_meant = |it: &Test| it.condition.group == Some(id) || it.lane() == Lane::Network;
            own.schedule.request(is_meant, now);
            if let Some(group) = self.groups.get_mut(id.index()) {
                group.rehearsal.failing_since = None;
            }
        }
        self.join_round(new.round);
    }

    /// Returns what a test's result depends on, or nothing while the test would be in the way.
    fn context(&self, test: &Test) -> Option<Context> {
        let holds = |id: GroupId| match (self.engine.group(id)?.role(), self.group(id)?) {
            (Role::Idle, _) => Some(false),
            (Role::Holding { .. }, it) if it.lifecycle.progress() == Progress::Up => Some(true),
            _ => None,
        };
        match (test.lane(), test.condition.group) {
            _ if self.engine.is_leaving() => None,
            (Lane::Network, _) => {
                let parts = self.ids().filter_map(|id| self.question(id)).flat_map(|it| {
                    let (group, holder) = (it.group.number().into(), it.holder.number().into());
                    [
                        group,
                        holder,
                        it.token.map_or(0, |it| it.0).into(),
                        u64::from(it.is_suspected),
                    ]
                });
                parts.reduce(|sum, part| (sum ^ 0x9e37).wrapping_mul(0x100_0000_01b3) ^ part)
            }
            // A device may take one session at a time.
            (Lane::Fences, _) => {
                let mut guarded = self.groups().filter(|it| it.1.config.guard == Guard::Fence);
                let is_alive = |node| self.engine.member().peers.session(node).is_some();
                let may_run = guarded.all(|(id, _)| holds(id).is_some());
                (may_run && test.condition.member.is_none_or(is_alive)).then_some(0)
            }
            (Lane::Programs, Some(id)) if self.engine.maintenance_end(id).is_some() => None,
            (_, Some(id)) => holds(id).map(Context::from),
            (_, None) => Some(0),
        }
    }

    fn run_tests(&mut self) {
        let entries = self.rehearsing.schedule.entries.iter();
        let contexts = entries.map(|entry| self.context(&entry.test)).collect();
        let orders: Vec<Order> = self.rehearsing.schedule.poll(contexts, self.now);
        orders.into_iter().for_each(|order| self.out.push(crate::effect::Effect::Test(order)));
    }

    /// Begins the tests that are due, acts on the conditions, and tells the other nodes.
    pub(super) fn review_rehearsal(&mut self) {
        let (is_booting, own, now) = (self.is_booting(), &mut self.rehearsing, self.now);
        own.is_touched |= core::mem::replace(&mut own.was_booting, is_booting) != is_booting;
        let is_due = own.due.is_none_or(|due| now.has_reached(due));
        if !(core::mem::take(&mut own.is_touched) || is_due) || !own.is_on {
            return;
        }
        self.run_tests();
        self.ids().for_each(|id| self.compare_services(id));
        let conditions = self.own_conditions();
        let summary = self.summarise(&conditions);
        let before = core::mem::replace(&mut self.rehearsing.summary, summary);
        self.ids().for_each(|id| self.note_failures(id, &conditions));
        self.ids().for_each(|id| self.tell_ready(id));
        self.ids().for_each(|id| self.yield_as_last_resort(id, &conditions));
        if before.unfit != summary.unfit {
            self.call(Call::Impaired(self.is_impaired()));
        }
        let is_same = Summary { findings: before.findings, ..summary } == before;
        let can_wait = is_same && before.findings.min(summary.findings) > MANY_FINDINGS;
        if is_due || !can_wait {
            self.tell_conditions(&conditions, is_due || before != summary);
        }
        let failed =
            conditions.into_iter().filter(|it| it.state == State::Fails && it.kind.is_tested());
        let failed: Vec<Condition> = failed.collect();
        // The host raises its alerts in the next turn.
        let has_news =
            failed != core::mem::replace(&mut self.rehearsing.failed_tests, failed.clone());
        let tests = has_news.then_some(now).or_else(|| self.rehearsing.schedule.poll_timeout(now));
        self.rehearsing.due = Some(tests.into_iter().fold(now.next_tick(REVIEW), Instant::min));
    }

    fn tell_conditions(&mut self, conditions: &[Condition], may_attach: bool) {
        let (own, now) = (&mut self.rehearsing, self.now);
        if may_attach && own.evidence.needs_frames(&self.engine) {
            let pages = evidence::write(&own.summary, &[], false);
            pages
                .into_iter()
                .for_each(|page| self.serial_notes.enqueue(SerialNote::Evidence(page)));
        }
        let is_wanted = own.evidence.summaries(&self.engine).any(|it| it.1.wants_table);
        let pages = evidence::write(&own.summary, conditions, is_wanted && own.summary.is_done);
        let is_news = pages != own.pages;
        if is_news || own.repeat.is_none_or(|due| now.has_reached(due)) {
            own.repeat = Some(now.next_tick(if is_news { REVIEW } else { REPEAT }));
            own.pages.clone_from(&pages);
            for page in pages.into_iter().filter(|_| self.engine.has_network()) {
                self.out.push(crate::effect::Effect::Note(crate::effect::Note::Evidence(page)));
            }
        }
    }
}
