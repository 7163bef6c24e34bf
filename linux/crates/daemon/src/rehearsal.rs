//! The host's part of the rehearsal: it names the tests, hands them to the executor, and states the
//! conditions that it knows without a test.

use lifesign_control::report::evidence::State;
use lifesign_core::group::GroupId;
use lifesign_core::time::Duration;
use lifesign_host::config::change::Needs;
use lifesign_host::config::{Config, Link};
use lifesign_host::node_config::fingerprint;
use lifesign_host::precondition::{self, PERIOD, Probe, Role, TIMEOUT};
use lifesign_net::virtual_ip::GroupInterfaces;
use lifesign_net::virtual_ip::asking::{Survey, Target};
use lifesign_net::virtual_ip::neighbour_questions::{Learning, Unlearned};
use lifesign_node::config::Fingerprint;
use lifesign_node::rehearsal::clients::Answers;
use lifesign_node::rehearsal::condition::{Cause, Condition, Kind};
use lifesign_node::rehearsal::schedule::{self, Outcome, Test};

use super::Daemon;
use super::alert::{Alert, kind};
use super::jobs::{Job, Work};
use super::order::{Intent, Order, read_reply};
use super::test_run::{Task, Tested, key_proof};
use super::wording::conditions;

/// No period is shorter than this for each group, so that many groups cost no more than a few.
const GROUP_TIME: Duration = Duration::from_millis(1000);
/// How often the virtual IPs are asked for, and how many requests all nodes may make in that time.
const ASKING_PERIOD: Duration = Duration::from_millis(6000);
const REQUESTS: u64 = 64;
/// How much longer that may take for each virtual IP.
const ASKING_TIME: Duration = Duration::from_millis(80);

/// What the tests of the node stand for.
#[derive(Debug, Default)]
pub(super) struct Rehearsal {
    tests: Vec<(Fingerprint, Subject)>,
    /// What the virtual IPs have answered last.
    answers: Vec<Answers>,
}

#[derive(Debug)]
enum Subject {
    Precondition(Option<GroupId>, Probe),
    Clients,
    Restart,
}

impl Daemon {
    /// Has the node rehearse by the configuration that it runs with.
    pub(super) fn name_tests(&mut self) {
        let (settings, mut tests) = (&self.node.settings, Vec::new());
        let known = &mut self.rehearsal.tests;
        known.clear();
        let mut add = |test: Test, subject| {
            if known.iter().all(|(id, _)| *id != test.id) {
                known.push((test.id, subject));
                tests.push(test);
            }
        };
        let shortest = GROUP_TIME.times(settings.groups().count() as u64).min(PERIOD);
        for it in precondition::all(settings, self.node.id) {
            let (id, group) = (fingerprint(&(&it.condition, &it.probe)), it.condition.group);
            let (timeout, period) = (it.probe.timeout(), it.probe.period().max(shortest));
            add(
                Test { id, condition: it.condition, timeout, period },
                Subject::Precondition(group, it.probe),
            );
        }
        let test = |id, kind, timeout, period| Test {
            id,
            condition: Condition::new(kind, None),
            timeout,
            period,
        };
        add(test(fingerprint(&Kind::Restart), Kind::Restart, TIMEOUT, PERIOD), Subject::Restart);
        let addresses: Vec<_> = settings.groups.iter().map(|group| &group.addresses).collect();
        let count = addresses.iter().map(|it| it.len() as u64).sum::<u64>();
        let requests = count * u64::from(settings.quorum.nodes().len());
        let period = ASKING_PERIOD.times(requests.div_ceil(REQUESTS)).clamp(ASKING_PERIOD, PERIOD);
        let timeout = TIMEOUT + ASKING_TIME.times(count);
        add(test(fingerprint(&addresses), Kind::Clients, timeout, period), Subject::Clients);
        self.node.core.set_tests(tests, self.node.now);
    }

    /// Returns the intent to judge a file that may take the place of the running one.
    pub(super) fn intent_to_judge(&self) -> Intent {
        let known = self.rehearsal.tests.iter().filter_map(|(_, subject)| match subject {
            Subject::Precondition(_, probe) => Some(fingerprint(probe)),
            Subject::Clients | Subject::Restart => None,
        });
        Intent::Judge(self.reload.options.file.clone(), known.collect())
    }

    pub(super) fn carry_out_test(&mut self, order: schedule::Order) {
        let (id, order) = match order {
            schedule::Order::Begin(id) => {
                (id, self.task(id).map(|it| Order::Test(id, self.node.now, it)))
            }
            schedule::Order::Cancel(id) => {
                let order = Order::CancelTest(id, self.node.now).to_bytes();
                // Its own timeout ends a test that cannot be cancelled.
                let _asked = self.jobs.submit_work(Job::CancelTest, Work::Order(order));
                return;
            }
        };
        let work = order.map(|order| Work::Order(order.to_bytes()));
        if work.is_none_or(|work| self.jobs.submit_work(Job::Test(id), work).is_err()) {
            self.node.core.handle_tested(id, None, self.node.now);
        }
    }

    fn task(&self, id: Fingerprint) -> Option<Task> {
        Some(match &self.rehearsal.tests.iter().find(|it| it.0 == id)?.1 {
            Subject::Precondition(group, probe) => {
                let is_held = group.is_some_and(|group| self.node.up().contains(group));
                Task::Precondition(
                    probe.clone(),
                    if is_held { Role::Holder } else { Role::Standby },
                )
            }
            Subject::Clients => Task::Clients(self.survey()),
            Subject::Restart => {
                let keyring = self.node.engine().member().keyring();
                let cluster = self.node.settings.cluster.clone();
                Task::Restart(Box::new(self.reload.options.clone()), cluster, key_proof(keyring))
            }
        })
    }

    fn survey(&self) -> Survey {
        let settings = &self.node.settings;
        let members = || settings.links.iter().filter_map(Link::udp).flat_map(|it| &it.members);
        let mut targets = Vec::new();
        for question in self.node.core.questions() {
            let own = members().filter(|(member, _)| *member == question.holder).map(|it| it.1);
            let holder = (question.holder != self.node.id).then(|| own.collect::<Vec<_>>());
            // A few requests can miss a loss that goes on.
            let had_loss =
                self.rehearsal.answers.iter().any(|it| it.group == question.group && it.has_loss());
            let is_suspected = question.is_suspected || (had_loss && holder.is_some());
            let placed = self.groups.addresses.interfaces_of(question.group.index());
            // A standby cannot ask on an interface that only the holder has.
            let created =
                settings.groups.get(question.group.index()).into_iter().flat_map(|group| {
                    group
                        .addresses
                        .iter()
                        .filter(|it| group.creates(&it.adapter) && holder.is_some())
                });
            for (address, index) in
                placed.map(|it| (it.0, it.1.index)).chain(created.map(|it| (it, 0)))
            {
                let (group, address) = (question.group, address.clone());
                targets.push(Target {
                    group,
                    address,
                    index,
                    holder: holder.clone(),
                    is_suspected,
                });
            }
        }
        Survey { targets, ..surroundings(settings) }
    }

    /// Takes in what the executor says of a test.
    pub(super) fn handle_tested(&mut self, id: Fingerprint, reply: &[u8]) {
        let (core, now) = (&mut self.node.core, self.node.now);
        match read_reply(reply) {
            Ok(Tested::Outcome(outcome)) => core.handle_tested(id, Some(outcome), now),
            Ok(Tested::Answers(answers)) => {
                core.handle_answers(id, &answers, now);
                self.rehearsal.answers = answers;
            }
            Ok(Tested::Nothing) | Err(_) => core.handle_tested(id, None, now),
        }
    }

    /// Tells the node the conditions that need no test, and has an alert for each that has failed
    /// one.
    pub(super) fn state_conditions(&mut self) {
        let failed = self.node.core.failed_tests().iter();
        let alerts = failed.map(|it| {
            (
                Alert::Condition(it.clone().with(State::Fails, Cause::None)),
                conditions::text(it, &self.node.settings),
            )
        });
        let mut alerts: Vec<_> = alerts.collect();
        alerts.dedup_by(|next, one| next.0 == one.0);
        self.node.replace_alerts(|alert| matches!(alert, Alert::Condition(_)), alerts);
        let fails =
            |kind, group, text| Condition::new(kind, group).with(State::Fails, Cause::Said(text));
        let alerts = self.node.journal.alerts().filter(|it| !matches!(it.0, Alert::Condition(_)));
        let alerts = alerts.map(|(alert, _, text)| Condition {
            subject: kind::of(alert, &self.node.settings).1,
            ..fails(Kind::Alert, None, text.to_owned())
        });
        let links = self.reachability.broken_links(&self.node).into_iter();
        let mut all: Vec<_> = alerts.chain(links.map(|it| fails(Kind::Alert, None, it))).collect();
        for id in self.node.up().iter() {
            if self.has_outdated_services(id) {
                let text = format!(
                    "a change of its services waits: run `lifesign restart {}` there, or move it",
                    self.node.group_name(id.index())
                );
                all.push(fails(Kind::Configuration, Some(id), text));
            }
            all.extend(self.node.answering().contains(id).then(|| self.neighbours(id)));
        }
        self.node.core.set_host_conditions(all, self.node.now);
    }

    fn has_outdated_services(&self, id: GroupId) -> bool {
        let Some(group) = self.node.settings.groups.get(id.index()) else { return false };
        let waits = self.reload.waiting.iter().any(|it| it.needs == Needs::GroupStart);
        let mut wanted =
            self.reload.file.settings.groups.iter().filter(|it| waits && it.name == group.name);
        let running = || group.services.iter().map(|service| &service.name);
        let started = self.node.core.group(id).map(lifesign_node::Group::running_services);
        started.unwrap_or_default().iter().any(lifesign_node::service::Service::is_outdated)
            || wanted.any(|it| !it.services.iter().map(|it| &it.name).eq(running()))
    }

    fn neighbours(&self, id: GroupId) -> Condition {
        // A router that does not answer this node either has a condition of its own.
        let is_there = |it: &Unlearned| {
            self.rehearsal
                .answers
                .iter()
                .all(|own| own.ip != it.ip || !matches!(own.router, Outcome::Suspect(_)))
        };
        let mut unlearned = self.groups.addresses.unlearned(id.index()).into_iter();
        let cause = unlearned.find(|it| it.is_named || is_there(it)).map(|it| {
            let (Unlearned { ip, neighbour, .. }, whose) =
                (it, if it.is_named { "in `refresh`" } else { "the router" });
            Cause::Said(format!("{neighbour}, {whose}, has not learned {ip}; announcements go on"))
        });
        Condition::new(Kind::Neighbours, Some(id)).unless(cause)
    }
}

/// Returns what the configuration knows of the networks, without targets.
fn surroundings(settings: &Config) -> Survey {
    let groups = || settings.groups.iter();
    // Witnesses have the last numbers.
    let members =
        settings.links.iter().filter_map(Link::udp).flat_map(|it| it.members.iter().rev());
    let named = settings.ping.iter().chain(settings.networks.iter().flat_map(|it| &it.ask));
    let hosts =
        named.chain(members.map(|it| &it.1)).chain(groups().flat_map(|it| &it.callers.refresh));
    let routes = groups().flat_map(|group| group.entries()).filter_map(|entry| entry.route());
    let defaults = routes.filter(|route| route.to.ip.is_unspecified());
    Survey {
        targets: Vec::new(),
        hosts: hosts.copied().collect(),
        virtual_ips: groups().flat_map(|group| &group.addresses).map(|it| it.ip).collect(),
        gateways: defaults.map(|route| route.via.unwrap_or(route.to.ip)).collect(),
    }
}
