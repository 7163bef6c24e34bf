//! Rules about the record of started services: what proves a stop, and that nothing delays one.

use crate::mutant::{Change, Mutant, caught};

pub(super) const MUTANTS: &[Mutant] = &[
    caught(
        "record-unread",
        "A starting daemon stops what the record has, whatever the file says.",
        &[Change {
            file: "linux/crates/host/src/process/leftovers.rs",
            find: "    recorded\n}",
            replace: "    recorded.split_off(recorded.len())\n}",
        }],
    ),
    caught(
        "stuck-node-comes-back",
        "A daemon that could not stop a guarded service does not start again beside it.",
        &[Change {
            file: "linux/crates/host/src/process/leftovers.rs",
            find: "guarded.map_or_else(|| Ok(unstopped.iter().filter_map(leftover).collect()), Err)",
            replace: "Ok(Vec::new())",
        }],
    ),
    caught(
        "guard-of-the-record-alone",
        "A guard that is set later covers a service that was started without it.",
        &[Change {
            file: "linux/crates/host/src/process/leftovers.rs",
            find: "started.terms.is_guarded |= present",
            replace: "started.terms.is_guarded &= present",
        }],
    ),
    caught(
        "standby-without-a-record-is-good",
        "A node that could not record a start fails its rehearsal.",
        &[Change {
            file: "linux/crates/daemon/src/test_run.rs",
            find: "has_room(record.place().map_err(refused)?)",
            replace: "record.place().map_or(Ok(()), has_room)",
        }],
    ),
    caught(
        "frame-beside-a-recorded-service",
        "No frame goes out while a recorded service of a guarded group may run.",
        &[Change {
            file: "linux/crates/host/src/process/leftovers.rs",
            find: "service.group.terms.is_guarded",
            replace: "service.group.terms.is_guarded && false",
        }],
    ),
    caught(
        "damaged-record-is-empty",
        "A record that cannot be read may stand for any service.",
        &[Change {
            file: "linux/crates/daemon/src/leftovers.rs",
            find: "error.map(Unproved::Unread)",
            replace: "error.filter(|_| false).map(Unproved::Unread)",
        }],
    ),
    caught(
        "started-before-it-is-recorded",
        "A guarded service starts only once it is recorded.",
        &[Change {
            file: "linux/crates/host/src/process/started_services.rs",
            find: "&& !record.writing.is_saved();",
            replace: "&& false;",
        }],
    ),
    caught(
        "record-of-a-stranger",
        "No command is taken from a record that others can write.",
        &[Change {
            file: "linux/crates/host/src/state/started.rs",
            find: "status.mode() & 0o022 == 0",
            replace: "status.mode() > 0",
        }],
    ),
    caught(
        "running-service-unrecorded",
        "A service stays in the record until its stop is proved.",
        &[Change {
            file: "core/node/src/node/steps.rs",
            find: "started: group.lifecycle.may_run(),",
            replace: "started: 0,",
        }],
    ),
    caught(
        "missing-program-is-proof",
        "A stop whose program is missing proves nothing of a service that has run.",
        &[Change {
            file: "core/node/src/teardown.rs",
            find: "!recorded.may_be_missing)",
            replace: "false)",
        }],
    ),
    caught(
        "failing-monitor-is-proof",
        "A monitor that fails proves nothing of a service that could not be stopped.",
        &[Change {
            file: "core/node/src/sweep.rs",
            find: "|| self.stuck.contains(at)",
            replace: "|| self.stuck.contains(at) && false",
        }],
    ),
    caught(
        "untold-stop-is-proof",
        "A stop that does not tell needs a question that does.",
        &[Change {
            file: "core/node/src/service.rs",
            find: "=> !self.is_stop_untold,",
            replace: "=> true,",
        }],
    ),
    caught(
        "untold-stop-ends-a-sweep",
        "So it does in a sweep.",
        &[Change {
            file: "core/node/src/sweep/stop.rs",
            find: " | (Stage::Untold, Finding::Mute)",
            replace: "",
        }],
    ),
    caught(
        "failed-unit-is-stopped",
        "A failed unit has stopped only if nothing is left of it.",
        &[Change {
            file: "linux/crates/host/src/process/agent/unit/remains.rs",
            find: "return Err(Unstopped::Processes(unit.to_owned()));",
            replace: "return Ok(());",
        }],
    ),
    caught(
        "cancelled-start-is-over",
        "A stop is no proof while a cancelled start may take effect.",
        &[Change {
            file: "core/node/src/service.rs",
            find: "take_if(|until| since.has_reached(*until))",
            replace: "take_if(|until| since.has_reached(*until) || true)",
        }],
    ),
    caught(
        "start-of-a-dead-daemon-is-over",
        "Nor is it while the start of a dead daemon may.",
        &[Change {
            file: "core/node/src/teardown.rs",
            find: "(Some(fate), _) if is_early =>",
            replace: "(Some(fate), _) if is_early && false =>",
        }],
    ),
    caught(
        "no-room-is-no-program",
        "A command that cannot start for the moment is tried again.",
        &[Change {
            file: "linux/crates/host/src/process/executor/attempt.rs",
            find: "if is_lasting(&error) =>",
            replace: "if is_lasting(&error) || true =>",
        }],
    ),
    caught(
        "groups-stop-in-turn",
        "The groups of a dead daemon stop side by side.",
        &[Change {
            file: "core/node/src/teardown.rs",
            find: "let is_carrying = self.is_carrying(index);",
            replace: "let is_carrying = (0..index).any(|at| self.unstopped(at).is_some());",
        }],
    ),
    caught(
        "stop-waits-for-a-place",
        "A stop passes all health checks and monitors.",
        &[Change {
            file: "linux/crates/host/src/process/executor/backlog.rs",
            find: "change.or_else(",
            replace: "change.filter(|_| self.has_place(Urgency::Monitor)).or_else(",
        }],
    ),
    caught(
        "executor-waits-for-a-program",
        "The executor does not wait until a program is loaded.",
        &[Change {
            file: "linux/crates/os/src/sys/spawn.rs",
            find: "let _has_begun = setpgid(child, child);",
            replace: "let _has_begun = setpgid(child, child);\n            drop(std::fs::File::open(&self.words[0]));",
        }],
    ),
    caught(
        "stop-waits-for-all-forks",
        "A stop passes the health checks and monitors that the executor has not begun.",
        &[Change {
            file: "linux/crates/host/src/process/executor/attempt.rs",
            find: "(is_question && ",
            replace: "(is_question && false && ",
        }],
    ),
    caught(
        "stopped-executor-delays-a-stop",
        "A stop wakes an executor that a signal has stopped.",
        &[Change {
            file: "linux/crates/daemon/src/jobs.rs",
            find: "if job.is_stop() &&",
            replace: "if job.is_stop() && false &&",
        }],
    ),
    caught(
        "stopped-supervisor-sleeps-on",
        "The end of the daemon wakes a supervisor that a signal has stopped.",
        &[Change {
            file: "linux/crates/host/src/process/supervisor.rs",
            find: "set_pdeathsig(Signal::SIGCONT)",
            replace: "set_pdeathsig(None)",
        }],
    ),
    caught(
        "change-outdates-a-later-file",
        "A file that is read while a change is under way follows that change.",
        &[Change {
            file: "core/node/src/node/agreement.rs",
            find: "epoch.saturating_add(follows.into())",
            replace: "epoch.saturating_add((follows && false).into())",
        }],
    ),
    caught(
        "notice-before-a-stop",
        "A daemon without its executor gives no notice when a service has to stop.",
        &[Change {
            file: "core/node/src/node/executor_loss.rs",
            find: "stopping.next().is_some() || (is_cheap && self.now.since(since) >= NOTICE)",
            replace: "(stopping.next().is_some() || is_cheap) && self.now.since(since) >= NOTICE",
        }],
    ),
    caught(
        "second-instance-unseen",
        "A second instance in maintenance is shown.",
        &[Change {
            file: "core/node/src/node/strays.rs",
            find: "interval.filter(|_| is_watched)",
            replace: "None",
        }],
    ),
    caught(
        "promise-shrinks-under-a-service",
        "A promise stays as long as a running service needs it.",
        &[Change {
            file: "linux/crates/host/src/agreement/decisions.rs",
            find: "if is_withheld =>",
            replace: "if is_withheld && false =>",
        }],
    ),
    caught(
        "everywhere-by-one-file",
        "One node's file starts no guarded service on every node.",
        &[Change {
            file: "linux/crates/host/src/config/everywhere.rs",
            find: ".filter(|_| !lost.is_empty())",
            replace: ".filter(|_| false)",
        }],
    ),
    caught(
        "guarded-beside-an-old-instance",
        "A service that has run on every node has stopped there before it is guarded.",
        &[Change {
            file: "linux/crates/host/src/agreement/decisions.rs",
            find: "if is_early =>",
            replace: "if is_early && false =>",
        }],
    ),
    caught(
        "guarded-without-an-absent-node",
        "A service of every node is not guarded while a node is absent.",
        &[Change {
            file: "linux/crates/host/src/agreement/numbered_config.rs",
            find: "other.digest() != self.digest() && moves::guards_former",
            replace: "false && moves::guards_former",
        }],
    ),
    caught(
        "instances-forgotten-with-the-daemon",
        "A daemon takes over what an earlier one has started on every node.",
        &[Change {
            file: "linux/crates/host/src/process/everywhere.rs",
            find: "        for instance in recorded.values() {",
            replace: "        let recorded: Instances = recorded.into_iter().take(0).collect();\nfor instance in recorded.values() {",
        }],
    ),
    caught(
        "instance-stopped-by-another-group",
        "The group that starts a program again is the one that stops its old instance.",
        &[Change {
            file: "linux/crates/host/src/process/everywhere.rs",
            find: "has_program_of(&instance.service), heir.name",
            replace: "has_program_of(&instance.service) && false, heir.name",
        }],
    ),
    caught(
        "unrecorded-instance-is-stopped",
        "That the record lacks a service of every node is no proof of its stop.",
        &[Change {
            file: "linux/crates/host/src/process/everywhere.rs",
            find: "if is_ours &&",
            replace: "if false && is_ours &&",
        }],
    ),
    caught(
        "impossible-file-stops-an-instance",
        "A file that the running nodes cannot agree on stops nothing.",
        &[Change {
            file: "linux/crates/host/src/agreement/former_everywhere.rs",
            find: ".or(Some(Obstacle::Impossible))",
            replace: ".or(None)",
        }],
    ),
    caught(
        "failed-stop-ends-an-instance",
        "Only a proved stop ends the record of a service of every node.",
        &[Change {
            file: "linux/crates/host/src/process/everywhere.rs",
            find: "!group.everywhere().has(program))",
            replace: "!group.everywhere().has(program) || true)",
        }],
    ),
    caught(
        "guarded-without-a-node-that-has-died",
        "A wish excuses no node that a change needs.",
        &[Change {
            file: "core/node/src/reload.rs",
            find: "if self.needs_all_nodes &&",
            replace: "if false && self.needs_all_nodes &&",
        }],
    ),
    caught(
        "guarded-takes-a-program-of-every-node",
        "A guarded service does not take, under its old name, a program of every node.",
        &[Change {
            file: "linux/crates/host/src/config/change/moves.rs",
            find: "&& on_every_node.has_program_of(service);",
            replace: "&& on_every_node.has_program_of(service) && false;",
        }],
    ),
    caught(
        "same-commands-keep-an-instance",
        "A service of every node is known by its names too.",
        &[Change {
            file: "linux/crates/host/src/config/change/moves.rs",
            find: "new.name == service.name && new.program() == service.program())",
            replace: "new.program() == service.program())",
        }],
    ),
    caught(
        "instance-stops-under-maintenance",
        "Nothing stops for a change that a group in maintenance needs.",
        &[Change {
            file: "linux/crates/host/src/agreement/former_everywhere.rs",
            find: "group.ready.iter().any(needs_lost_service)",
            replace: "!group.everywhere.is_empty() && group.ready.iter().any(needs_lost_service)",
        }],
    ),
    caught(
        "everywhere-by-an-old-memory",
        "A node starts no service of every node that its file may guard, until others confirm it.",
        &[Change {
            file: "core/node/src/node.rs",
            find: "is_memory_in_doubt: start.is_memory_in_doubt,",
            replace: "is_memory_in_doubt: start.is_memory_in_doubt && false,",
        }],
    ),
    caught(
        "pair-confirms-its-own-memory",
        "In a fenced pair, that takes the other node.",
        &[Change {
            file: "core/node/src/node/everywhere.rs",
            find: "|| self.lacks_peer_of_pair())",
            replace: "|| self.lacks_peer_of_pair() && false)",
        }],
    ),
    caught(
        "old-programs-under-a-refused-file",
        "A node does not run the programs that its file has exchanged.",
        &[Change {
            file: "linux/crates/host/src/agreement/startup_config.rs",
            find: "Unfit::Swapped { .. }))",
            replace: "Unfit::Swapped { .. }) && false)",
        }],
    ),
    caught(
        "moved-instance-stopped-after-its-start",
        "A service of every node starts in its new group only after its stop in the old one.",
        &[Change {
            file: "core/node/src/node/everywhere.rs",
            find: "old.start == next.start &&",
            replace: "false && old.start == next.start &&",
        }],
    ),
    caught(
        "lone-node-gives-up-on-a-starting-service",
        "A single node waits for a service that a change has given `everywhere`.",
        &[Change {
            file: "core/node/src/node/leases.rs",
            find: "if is_starting && is_alone",
            replace: "if is_starting && is_alone && false",
        }],
    ),
    caught(
        "instance-of-a-removed-group-is-shared",
        "No group takes over an instance that a removed group is going to stop.",
        &[Change {
            file: "linux/crates/host/src/agreement/former_everywhere.rs",
            find: "let is_kept = is_moved ||",
            replace: "let is_kept = is_moved && false ||",
        }],
    ),
    caught(
        "removed-group-keeps-its-instances",
        "A removed group that still stops gives up its services of every node at once.",
        &[Change {
            file: "linux/crates/host/src/config/change/active.rs",
            find: "Group { addresses, routes, everywhere, ..own.clone() }",
            replace: "{ let _: Vec<()> = everywhere; Group { addresses, routes, ..own.clone() } }",
        }],
    ),
    caught(
        "paused-instance-does-not-wait",
        "After a pause too, a moved service of every node waits for its old stop.",
        &[Change {
            file: "core/node/src/everywhere.rs",
            find: ".filter(|_| self.changing.is_none())",
            replace: ".filter(|_| self.changing.is_none() && self.next_start.is_none())",
        }],
    ),
    caught(
        "checks-starve-monitors",
        "Health checks and monitors take turns at the places.",
        &[Change {
            file: "linux/crates/host/src/process/executor/backlog.rs",
            find: "= urgency == Urgency::Check;",
            replace: "= false;",
        }],
    ),
    caught(
        "slow-questions-take-all-places",
        "Health checks and monitors leave some places to each other.",
        &[Change {
            file: "linux/crates/host/src/process/executor/backlog.rs",
            find: "self.places - self.places / 4;",
            replace: "self.places;",
        }],
    ),
    caught(
        "another-mistake-hides-an-exchange",
        "An exchange of programs is refused whatever else is wrong with the file.",
        &[Change {
            file: "linux/crates/host/src/agreement/numbered_config.rs",
            find: "        // First, since a daemon starts",
            replace: "        mark_of(file, Some(self))?; // First, since a daemon starts",
        }],
    ),
    caught(
        "claim-outlasts-its-group",
        "A node withdraws its claim of a group that was removed.",
        &[Change {
            file: "core/src/engine/settings.rs",
            find: "Some(Role::Claiming(_))) && !self.has_rules_of_0_3",
            replace: "Some(Role::Claiming(_))) && false",
        }],
    ),
    caught(
        "refusal-before-the-stops",
        "A node that refuses an exchange of programs first stops what it has left running.",
        &[Change {
            file: "linux/crates/daemon/src/startup.rs",
            find: "let running = outset.running();",
            replace: "outset.refusal.iter().try_for_each(|unfit| Err(refused(unfit)))?; \
                      let running = outset.running();",
        }],
    ),
    caught(
        "removed-stop-ends-another-unseen",
        "After a removed service of every node has stopped, the others are asked.",
        &[Change {
            file: "core/node/src/node/everywhere.rs",
            find: "if has_stopped && !stays {",
            replace: "if has_stopped && !stays && false {",
        }],
    ),
    caught(
        "good-without-a-needed-service",
        "A holder is not good while a service that its group needs still starts.",
        &[Change {
            file: "core/node/src/node/group.rs",
            find: "misses_service.then_some",
            replace: "(misses_service && false).then_some",
        }],
    ),
    caught(
        "readiness-withholds-the-claim",
        "With `require_ready` too, a node of a pair lets a person confirm its fence.",
        &[Change {
            file: "core/node/src/node/fitness.rs",
            find: "(trusts_services && group",
            replace: "(false && trusts_services && group",
        }],
    ),
    caught(
        "doubt-withholds-the-claim",
        "A node of a pair that waits for a fence lets a person confirm it.",
        &[Change {
            file: "core/node/src/node/fitness.rs",
            find: "role.is_up() || starts_after_fence;",
            replace: "role.is_up() || starts_after_fence && false;",
        }],
    ),
    caught(
        "consent-withdrawn-by-a-reload",
        "A node that has consented to a guard starts no instance by its own file.",
        &[Change {
            file: "linux/crates/host/src/agreement/former_everywhere.rs",
            find: "is_calm && Some(consent.digest)",
            replace: "(is_calm || true) && Some(consent.digest)",
        }],
    ),
    caught(
        "consent-forgotten-with-the-daemon",
        "Nor does it after a restart.",
        &[Change {
            file: "linux/crates/host/src/agreement/startup_config.rs",
            find: "Consent::all_in(&texts,",
            replace: "Consent::all_in(&texts[..0],",
        }],
    ),
    caught(
        "consent-void-without-a-node",
        "Only all nodes together show that a change does not go on.",
        &[Change {
            file: "core/node/src/node/agreement.rs",
            find: "!self.absent_nodes().is_empty()",
            replace: "false",
        }],
    ),
    caught(
        "consent-before-it-is-saved",
        "A node offers such a file only once it would remember that.",
        &[Change {
            file: "linux/crates/host/src/agreement/former_everywhere.rs",
            find: "let is_saved = is_offered ||",
            replace: "let is_saved = true || is_offered ||",
        }],
    ),
    caught(
        "holder-without-its-instance-stays",
        "A group leaves a node that has stopped its service for a change.",
        &[Change {
            file: "linux/crates/host/src/agreement/former_everywhere.rs",
            find: "(is_kept || is_removed)",
            replace: "(is_kept && false || is_removed)",
        }],
    ),
    caught(
        "service-of-the-holder-waits-for-a-restart",
        "A service that loses `everywhere` starts on the holder.",
        &[Change {
            file: "linux/crates/host/src/config/change/moves.rs",
            find: "|| former.resembles(new))",
            replace: "|| former.resembles(new) && false)",
        }],
    ),
    caught(
        "earlier-offer-is-a-consent",
        "An offer ends if a text with its digest needs a stop first.",
        &[Change {
            file: "linux/crates/host/src/agreement/former_everywhere.rs",
            find: "if offered.is_some() &&",
            replace: "if false && offered.is_some() &&",
        }],
    ),
    caught(
        "outdated-file-stops-an-instance",
        "A file that the cluster has left behind stops nothing.",
        &[Change {
            file: "linux/crates/host/src/agreement/former_everywhere.rs",
            find: "if !is_wanted =>",
            replace: "if !is_wanted && false =>",
        }],
    ),
    caught(
        "past-proposal-is-a-consent",
        "Nor does a proposal that was taken back long ago.",
        &[Change {
            file: "linux/crates/host/src/agreement/former_everywhere.rs",
            find: "if is_added &&",
            replace: "if false && is_added &&",
        }],
    ),
    caught(
        "new-node-lacks-its-watchdog",
        "A node that starts before the change that adds it gets its watchdog.",
        &[Change {
            file: "linux/crates/host/src/agreement/startup_config.rs",
            find: "running.watchdog.as_mut().zip(device)",
            replace: "running.watchdog.as_mut().zip(device.filter(|_| false))",
        }],
    ),
    caught(
        "watchdog-only-from-the-start",
        "A group that comes to need the watchdog gets it.",
        &[Change {
            file: "linux/crates/host/src/process/watchdog/feeder/decisions.rs",
            find: "let device = watchdog.device(me)?.to_owned();",
            replace: "let device = watchdog.device(me).filter(|_| is_needed(settings, me))?.to_owned();",
        }],
    ),
    caught(
        "stop-cancelled-with-its-daemon",
        "A stop outlasts the daemon that has begun it.",
        &[Change {
            file: "linux/crates/host/src/process/executor/table.rs",
            find: ".filter(|entry| !entry.is_stop())",
            replace: "",
        }],
    ),
    caught(
        "stop-begun-twice",
        "The supervisor takes that stop over.",
        &[Change {
            file: "linux/crates/host/src/process/executor/table.rs",
            find: "entry.is_same_stop(&run)",
            replace: "entry.is_same_stop(&run) && false",
        }],
    ),
    caught(
        "killed-start-is-over",
        "A start that somebody else has killed may take effect too.",
        &[Change {
            file: "core/node/src/input.rs",
            find: "Self::Killed => true,",
            replace: "Self::Killed => false,",
        }],
    ),
    caught(
        "record-lost-with-its-socket",
        "The record is found after `control` has changed.",
        &[Change {
            file: "linux/crates/daemon/src/leftovers.rs",
            find: "= signpost.former(record) {",
            replace: "= signpost.former(record).filter(|_| false) {",
        }],
    ),
    caught(
        "doubt-outlasts-a-new-guard",
        "A failing monitor no longer clears a stuck service once that has a guard.",
        &[Change {
            file: "core/node/src/node/strays.rs",
            find: "has_run && finding != Finding::Down",
            replace: "has_run && finding == Finding::Down",
        }],
    ),
    caught(
        "leftover-untold",
        "A daemon knows what it could not stop at its start.",
        &[Change {
            file: "linux/crates/host/src/process/sweeps.rs",
            find: "left.iter().for_each(",
            replace: "left.iter().take(0).for_each(",
        }],
    ),
    caught(
        "everywhere-by-an-unconfirmed-file",
        "A node without state starts nothing on every node before it knows the active settings.",
        &[Change {
            file: "core/node/src/node/everywhere.rs",
            find: "start: !waits,",
            replace: "start: waits || !waits,",
        }],
    ),
    caught(
        "untold-unit-state-is-stopped",
        "A unit whose state is not told may have failed.",
        &[Change {
            file: "linux/crates/host/src/process/agent/unit/remains.rs",
            find: ".all(|state| state ==",
            replace: ".any(|state| state ==",
        }],
    ),
    caught(
        "start-outlives-its-executor",
        "A daemon does not wait for a start that nobody will report.",
        &[Change {
            file: "core/node/src/node/executor_loss.rs",
            find: "any(is_starting) ||",
            replace: "any(is_starting) && false ||",
        }],
    ),
    caught(
        "supervisor-gives-up-with-its-executor",
        "The supervisor replaces an executor that dies during the stops.",
        &[Change {
            file: "linux/crates/host/src/process/supervisor/cleanup.rs",
            find: "self.attempts < ATTEMPTS",
            replace: "self.attempts > ATTEMPTS",
        }],
    ),
    caught(
        "seen-service-forgotten",
        "A failing monitor does not clear a service that was seen to run in maintenance.",
        &[Change {
            file: "core/node/src/node/strays.rs",
            find: "strays.doubted.extend((finding == Finding::Runs)",
            replace: "strays.doubted.extend((finding == Finding::Mute)",
        }],
    ),
    caught(
        "failed-stop-command-is-proof",
        "A guarded unit whose stop command has failed may run on.",
        &[Change {
            file: "linux/crates/host/src/process/agent.rs",
            find: "stops_unit && terms.is_guarded",
            replace: "stops_unit && terms.is_guarded && false",
        }],
    ),
    caught(
        "kill-needs-a-secret",
        "A replica is killed although a secret is missing.",
        &[Change {
            file: "linux/crates/host/src/process/agent/promotable.rs",
            find: "secrets.retain(|_| task != Task::Kill);",
            replace: "secrets.retain(|_| true);",
        }],
    ),
    caught(
        "demotion-waits-for-the-state",
        "A demotion waits for no file in `state_dir`.",
        &[Change {
            file: "linux/crates/host/src/process/process_tracking.rs",
            find: "if has_folder {",
            replace: "if has_folder && false {",
        }],
    ),
    caught(
        "kill-waits-for-the-state",
        "Nor does a kill wait for a list there.",
        &[Change {
            file: "linux/crates/host/src/process/process_tracking.rs",
            find: "(!is_taken_over).then(",
            replace: "(!is_taken_over || true).then(",
        }],
    ),
    caught(
        "inactive-unit-is-stopped",
        "A guarded unit has not stopped while it has processes.",
        &[Change {
            file: "linux/crates/host/src/process/agent/unit/remains.rs",
            find: "(has_failed || is_guarded)",
            replace: "has_failed",
        }],
    ),
    caught(
        "skipped-stop-command-is-proof",
        "A stop command that is not known to have run proves nothing.",
        &[Change {
            file: "linux/crates/host/src/process/agent/unit/remains.rs",
            find: "!command.contains(\"; pid=0 ;\")",
            replace: "!command.is_empty()",
        }],
    ),
    caught(
        "start-of-a-unit-cut-short",
        "A start ends by itself if only ExecStop takes its work back.",
        &[Change {
            file: "linux/crates/host/src/process/agent/unit/remains.rs",
            find: "is_changing && self.is(",
            replace: "false && is_changing && self.is(",
        }],
    ),
    caught(
        "start-is-orphaned",
        "A start is killed when its executor dies.",
        &[Change {
            file: "linux/crates/host/src/process/agent.rs",
            find: "Action::Start && turn.is_none()",
            replace: "Action::Start && turn.is_some()",
        }],
    ),
    caught(
        "exit-beside-a-guarded-service",
        "Without a supervisor, a start is no reason to leave a guarded service alone.",
        &[Change {
            file: "core/node/src/node/executor_loss.rs",
            find: "self.losses.supervisor && self.groups",
            replace: "false && self.groups",
        }],
    ),
    caught(
        "guard-comes-as-a-service-goes",
        "A group that gets a guard and loses a service restarts.",
        &[Change {
            file: "linux/crates/host/src/config/change/moves.rs",
            find: "both.any(|group|",
            replace: "both.all(|group|",
        }],
    ),
    caught(
        "guard-over-other-programs",
        "A new guard waits while programs run that the file lacks.",
        &[Change {
            file: "linux/crates/host/src/agreement/stop_time.rs",
            find: "uncovered.push(id);",
            replace: "uncovered.clear();",
        }],
    ),
    caught(
        "killed-client-is-not-restarted",
        "A killed client is let restart, since a stop before that skips ExecStop.",
        &[Change {
            file: "linux/crates/host/src/process/agent/unit/remains.rs",
            find: "return self.has_lost_container() &&",
            replace: "return false && self.has_lost_container() &&",
        }],
    ),
    caught(
        "wait-for-the-record-is-free",
        "The wait for the record counts towards the timeout of the start.",
        &[Change {
            file: "linux/crates/host/src/process/started_services.rs",
            find: "command.elapsed + now.since(since)",
            replace: "command.elapsed + now.since(now)",
        }],
    ),
    caught(
        "slow-record-fails-a-start",
        "A start waits for the record for as long as its timeout allows.",
        &[Change {
            file: "linux/crates/host/src/process/started_services.rs",
            find: "Some(now.since(since)) < limit",
            replace: "now.since(since) < RETRY && limit.is_some()",
        }],
    ),
    caught(
        "leaving-node-reads-no-file",
        "A node that cannot leave because a stop fails still reads its file.",
        &[Change {
            file: "core/node/src/node/agreement.rs",
            find: "!self.groups.iter().any(|group| group.is_stuck());",
            replace: "true;",
        }],
    ),
    caught(
        "unit-is-stopped-without-its-guard",
        "The guard in force decides how the stop of a unit is judged.",
        &[
            Change {
                file: "linux/crates/host/src/process/agent.rs",
                find: "stops_unit && terms.is_guarded",
                replace: "stops_unit && terms.is_guarded && false",
            },
            Change {
                file: "linux/crates/host/src/process/agent.rs",
                find: "service.agent = Some(agent);",
                replace: "service.agent = Some(agent); if service.convention == Convention::Systemd \
                          && group.guard != lifesign_core::group::Guard::Address \
                          { service.stop.words.insert(2, \"--guarded\".into()); }",
            },
        ],
    ),
    caught(
        "engine-failure-is-proof",
        "A client that its engine has failed says nothing of its container.",
        &[Change {
            file: "linux/crates/host/src/process/agent/unit/remains.rs",
            find: "self.is(\"ExecMainStatus\", ENGINE_FAILED)",
            replace: "self.is(\"\", ENGINE_FAILED)",
        }],
    ),
    caught(
        "failed-start-hides-a-container",
        "A client can lose its container before the unit is active.",
        &[Change {
            file: "linux/crates/host/src/process/agent/unit/remains.rs",
            find: "(was_active && !has_ended_first || self",
            replace: "was_active && (!has_ended_first || self",
        }],
    ),
    caught(
        "client-without-a-command-is-proof",
        "A lost container has not stopped because the unit has no command for that.",
        &[Change {
            file: "linux/crates/host/src/process/agent/unit/remains.rs",
            find: "is_none() && !self.has_lost_container();",
            replace: "is_none();",
        }],
    ),
    caught(
        "restarted-client-is-stopped-at-once",
        "A restarted client is stopped only once its engine has not refused it.",
        &[Change {
            file: "linux/crates/host/src/process/agent/unit/remains.rs",
            find: "&& is_restarted && is_starting",
            replace: "&& is_restarted && is_starting && false",
        }],
    ),
    caught(
        "part-is-not-restarted",
        "A killed client is let restart also if it is a part of the unit.",
        &[Change {
            file: "linux/crates/host/src/process/agent/unit/remains.rs",
            find: "if properties.needs_restart(",
            replace: "if member == unit && properties.needs_restart(",
        }],
    ),
    caught(
        "former-list-waits-for-a-child",
        "The first command of a replica takes that list over, whatever it leaves running.",
        &[Change {
            file: "linux/crates/host/src/process/process_tracking.rs",
            find: "if former.is_none() {",
            replace: "if former.is_none() || true {",
        }],
    ),
    caught(
        "part-holds-up-the-stop",
        "A part that restarts without end does not keep the unit running.",
        &[Change {
            file: "linux/crates/host/src/process/agent/unit/remains.rs",
            find: "begun.elapsed() >= span",
            replace: "begun.elapsed() >= span * 1000",
        }],
    ),
    caught(
        "doubted-container-forgotten",
        "A client that was stopped without its container stays in doubt.",
        &[Change {
            file: "linux/crates/host/src/process/agent/unit.rs",
            find: "if is_guarded { remains::rule_out_doubts",
            replace: "if !is_guarded { remains::rule_out_doubts",
        }],
    ),
    caught(
        "late-part-not-judged",
        "A part that is loaded during the stop is judged too.",
        &[Change {
            file: "linux/crates/host/src/process/agent/unit.rs",
            find: ".chain(after)",
            replace: ".chain(after.into_iter().filter(|member| member == unit))",
        }],
    ),
    caught(
        "silent-systemd-lets-a-client-stop",
        "A unit of which systemd says nothing is not stopped at once.",
        &[Change {
            file: "linux/crates/host/src/process/agent/unit/remains.rs",
            find: "look.is_incomplete &= ",
            replace: "look.is_incomplete &= false && ",
        }],
    ),
    caught(
        "silent-part-has-stopped",
        "A part is waited for until systemd says that it has stopped.",
        &[Change {
            file: "linux/crates/host/src/process/agent/unit/remains.rs",
            find: ".is_none_or(is_busy)",
            replace: ".is_some_and(is_busy)",
        }],
    ),
    caught(
        "silence-names-no-part",
        "A guarded stop fails if systemd does not name the parts.",
        &[Change {
            file: "linux/crates/host/src/process/agent/unit.rs",
            find: "whole().ok_or(Unstopped::Unanswered)?",
            replace: "whole().unwrap_or_default()",
        }],
    ),
    caught(
        "full-run-withholds-the-stop",
        "An empty file of doubts is enough.",
        &[Change {
            file: "linux/crates/host/src/process/agent/unit/remains.rs",
            find: " || doubts.exists()",
            replace: "",
        }],
    ),
    caught(
        "silence-hides-no-client",
        "A client stays in doubt if it was stopped while systemd was silent.",
        &[Change {
            file: "linux/crates/host/src/process/agent/unit/remains.rs",
            find: "properties.is_client().then_some(",
            replace: "(properties.is_client() && false).then_some(",
        }],
    ),
    caught(
        "later-doubt-replaces-the-earlier",
        "A stop takes no name out of the file of doubts.",
        &[Change {
            file: "linux/crates/host/src/process/agent/unit/remains.rs",
            find: ".append(true)",
            replace: ".write(true).truncate(true)",
        }],
    ),
    caught(
        "quoted-part-is-another-unit",
        "The name of a part is read as systemctl has quoted it.",
        &[Change {
            file: "linux/crates/host/src/process/agent/unit.rs",
            find: "word.trim_matches('\"')",
            replace: "word.trim_matches(' ')",
        }],
    ),
    caught(
        "untold-service-leaves-the-record",
        "A group leaves the record only if all that is recorded of it has stopped.",
        &[Change {
            file: "linux/crates/host/src/process/teardown/stops.rs",
            find: "|recorded| group.covers(recorded)",
            replace: "|recorded| group.covers(recorded) || true",
        }],
    ),
    caught(
        "stuck-service-hides-the-record",
        "The supervisor stops what only the record has of a group that has not stopped.",
        &[Change {
            file: "linux/crates/host/src/process/supervisor/cleanup.rs",
            find: ".covers(recorded);",
            replace: ".covers(recorded) || true;",
        }],
    ),
    caught(
        "stuck-group-hides-the-record",
        "The supervisor reads the record also if a group has not stopped.",
        &[Change {
            file: "linux/crates/host/src/process/supervisor/cleanup.rs",
            find: "self.left.reason_to_bite.is_some() || self.has_read",
            replace: "self.left.is_any || self.has_read",
        }],
    ),
];
