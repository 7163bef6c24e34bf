//! The fixed set: at least one mutant of each kind of rule, each with the test that kills it.

use std::fmt;

use lifesign_test_runner::CANNOT_RUN;

use super::judge::{Copied, Crate, JudgeError, Layer};
use super::{Mutant, list};

/// Those of the daemon come first: after a change of the core it would be built again.
pub const SET: &[Kill] = &[
    kill(
        "page-applies-settings",
        Layer::Linux(Crate::Control),
        "relay::tests::only_what_the_page_needs_is_passed_on",
    ),
    kill(
        "watchdog-fed-after-the-end",
        Layer::Linux(Crate::Host),
        "process::watchdog::feeder::tests::\
         when_the_time_is_over_it_bites_and_the_reason_is_known_before",
    ),
    kill(
        "clients-told-without-authority",
        Layer::Linux(Crate::Net),
        "connections::tickle::tests::nobody_is_told_once_authority_has_ended",
    ),
    kill(
        "newer-name-taken",
        Layer::Linux(Crate::Host),
        "process::agent::built_in::record::tests::only_a_larger_token_takes_a_name",
    ),
    kill(
        "mac-without-lease-in-bpf",
        Layer::Linux(Crate::Net),
        "virtual_ip::bpf::tests::nothing_leaves_from_a_hardware_address_that_is_closed",
    ),
    kill(
        "nat-answers-on-a-standby",
        Layer::Linux(Crate::Net),
        "virtual_ip::lease::contract::\
         old_nat_connections_send_nothing_from_an_address_that_has_left",
    ),
    kill(
        "empty-batch-sent",
        Layer::Linux(Crate::Net),
        "virtual_ip::nftables::batch::tests::no_batch_is_empty_and_only_a_change_is_acknowledged",
    ),
    kill(
        "agent-run-before-acceptance",
        Layer::Linux(Crate::Daemon),
        "loading::tests::a_new_agent_is_found_without_running_it",
    ),
    kill(
        "score-of-an-earlier-election",
        Layer::Node,
        "election::tests::only_a_larger_score_for_this_election_is_ahead",
    ),
    kill("stop-not-asked-about", Layer::Node, "lifecycle::tests::a_stop_that_lies_is_a_failed_one"),
    kill(
        "tag-unchecked",
        Layer::Units,
        "auth::tests::what_is_sealed_is_opened_by_its_own_key_alone_and_unchanged",
    ),
    kill(
        "no-boot-wait",
        Layer::Units,
        "promise::tests::a_voter_that_has_just_started_promises_nothing",
    ),
    kill(
        "promise-broken",
        Layer::Units,
        "promise::tests::a_promise_is_kept_to_its_last_microsecond",
    ),
    kill(
        "old-word-wins",
        Layer::Units,
        "admin::tests::of_two_words_said_at_once_one_wins_everywhere",
    ),
    kill(
        "reset-of-the-living",
        Layer::Units,
        "witness::tests::nobody_is_reset_who_is_alive_or_has_left_or_is_in_another_start",
    ),
    kill(
        "erase-while-relaying",
        Layer::Dongle,
        "member::flash_is_not_erased_while_a_holder_needs_the_dongle",
    ),
    kill(
        "agent-failed-counts",
        Layer::Units,
        "fence::tests::nothing_but_the_right_answer_is_believed",
    ),
    kill(
        "adapter-blamed-in-doubt",
        Layer::Units,
        "network::tests::every_sight_has_the_verdict_of_the_table",
    ),
    kill(
        "empty-disk-counts",
        Layer::Units,
        "change::tests::an_empty_disk_takes_part_only_where_no_change_was_ever_begun",
    ),
    kill(
        "frames-wait-for-a-heartbeat",
        Layer::Scenarios,
        "scenarios::turns::what_follows_from_a_frame_does_not_wait_for_a_heartbeat",
    ),
    kill(
        "stall-taken-for-a-loss",
        Layer::Scenarios,
        "scenarios::turns::servers_that_stall_together_in_the_middle_of_a_turn_lose_nobody",
    ),
    kill(
        "service-outlives-its-daemon",
        Layer::Scenarios,
        "scenarios::status::\
         a_service_that_outlives_its_daemon_is_stopped_before_another_server_starts_it",
    ),
    kill(
        "good-through-an-outage",
        Layer::Scenarios,
        "scenarios::status::nobody_says_good_while_the_only_holder_fails_its_check",
    ),
    kill(
        "findings-of-peers-ignored",
        Layer::Scenarios,
        "scenarios::rehearsal::the_holder_knows_what_only_the_standby_can_see",
    ),
    kill(
        "damping-keeps-down",
        Layer::Scenarios,
        "scenarios::liveness::a_holder_that_stays_broken_yields_although_its_moves_are_used_up",
    ),
    kill(
        "weight-of-a-peer-ignored",
        Layer::Scenarios,
        "scenarios::status::nobody_says_good_while_a_peer_fails_a_check_with_a_weight",
    ),
    kill(
        "successor-without-a-quorum",
        Layer::Scenarios,
        "scenarios::status::a_failure_is_called_survivable_only_if_it_is",
    ),
    kill("alert-never-ends", Layer::Scenarios, "scenarios::status::alerts_end_with_their_causes"),
    kill(
        "foreign-disk-taken",
        Layer::Clusters,
        "reservation::a_disk_that_is_foreign_ambiguous_out_of_reach_or_cannot_preempt_is_left_alone",
    ),
    kill(
        "witness-gives-orders",
        Layer::Clusters,
        "changes::keys::a_derived_key_votes_and_says_nothing_else",
    ),
    kill(
        "first-meeting-forgotten",
        Layer::Clusters,
        "changes::mistakes::a_file_that_comes_by_a_restart_is_a_proposal_from_the_first_meeting",
    ),
    kill(
        "file-beats-memory",
        Layer::Clusters,
        "changes::mistakes::a_server_that_was_away_keeps_what_it_has_fetched",
    ),
    kill(
        "removed-node-keeps-its-number",
        Layer::Clusters,
        "changes::mistakes::a_removed_server_speaks_for_nobody_else_and_can_be_added_again",
    ),
    kill(
        "removed-group-is-forgotten-while-up",
        Layer::Clusters,
        "changes::a_holder_that_sleeps_through_the_removal_of_its_group_stops_it_and_forgets_it",
    ),
    kill(
        "alone-before-the-floor",
        Layer::Clusters,
        "data::the_primary_goes_on_alone_only_when_a_quorum_remembers_that",
    ),
    kill(
        "blank-voter-counts",
        Layer::Clusters,
        "data::a_witness_that_has_lost_its_disk_vouches_for_nobody",
    ),
    kill(
        "ticket-not-compared",
        Layer::Clusters,
        "quorum_disk::the_disk_never_supports_both_however_late_requests_and_answers_are",
    ),
    kill("freshness-unchecked", Layer::Scenarios, "rules::frames_that_were_held_back_are_not_life"),
    kill(
        "half-is-have",
        Layer::Scenarios,
        "rules::in_an_even_split_without_a_witness_nobody_holds",
    ),
    kill("authority-never-ends", Layer::Scenarios, "rules::a_holder_that_nobody_answers_stops"),
    kill("released-before-stopped", Layer::Scenarios, "rules::what_is_being_stopped_is_not_free"),
    kill(
        "follower-alone",
        Layer::Scenarios,
        "places::a_group_runs_where_the_one_runs_that_it_follows",
    ),
];

/// A mutant, and the one test that must pass without it and fail with it.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Kill {
    /// The mutant.
    pub mutant: &'static Mutant,
    /// Where the test is.
    pub layer: Layer,
    /// Its full name.
    pub test: &'static str,
}

/// Does not compile unless there is a mutant `name`.
const fn kill(name: &str, layer: Layer, test: &'static str) -> Kill {
    let mut kinds = list::KINDS.as_slice();
    while let [kind, other_kinds @ ..] = kinds {
        let mut mutants = *kind;
        while let [mutant, others @ ..] = mutants {
            if mutant.name.eq_ignore_ascii_case(name) {
                return Kill { mutant, layer, test };
            }
            mutants = others;
        }
        kinds = other_kinds;
    }
    panic!("no mutant has this name")
}

impl Kill {
    /// Runs the test without the mutant and with it.
    ///
    /// # Errors
    /// Says why this is no kill.
    pub fn play(&self, copied: &Copied) -> Result<(), NoKill> {
        let Self { mutant, layer, test } = *self;
        match copied.test_unchanged(layer, test).map_err(NoKill::Error)? {
            TestResult::Passed => {}
            other => return Err(NoKill::Unchanged(other)),
        }
        match copied.test_mutant(mutant, layer, test).map_err(NoKill::Error)? {
            TestResult::Failed(_) => Ok(()),
            other => Err(NoKill::Mutated(other)),
        }
    }
}

/// Why a test has not killed its mutant.
#[derive(Debug)]
#[non_exhaustive]
pub enum NoKill {
    /// It could not be built or started.
    Error(JudgeError),
    /// It did not pass on the unchanged sources.
    Unchanged(TestResult),
    /// It did not fail with the mutant.
    Mutated(TestResult),
}

impl fmt::Display for NoKill {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Error(error) => error.fmt(formatter),
            Self::Unchanged(result) => write!(formatter, "without the mutant the test {result}"),
            Self::Mutated(result) => write!(formatter, "with the mutant the test {result}"),
        }
    }
}

impl std::error::Error for NoKill {}

/// How one test ended.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum TestResult {
    /// It ran and passed.
    Passed,
    /// It ran and failed, with this output.
    Failed(String),
    /// The machine lacks what it names here.
    Skipped(String),
    /// No test has the name, or it is ignored.
    Missing,
    /// Its program crashed, or was ended after the timeout.
    Unfinished,
}

impl TestResult {
    /// Reads the output of a program that was asked for one test. Only the last line counts: a test
    /// that has run itself again in namespaces quotes that result, too.
    pub(super) fn read(output: &str) -> Self {
        if let Some((_, need)) = output.lines().find_map(|it| it.split_once(CANNOT_RUN)) {
            return Self::Skipped(need.to_owned());
        }
        match output.trim_end().lines().last().and_then(|it| it.strip_prefix("test result: ")) {
            Some(result) if result.starts_with("ok. 1 passed;") => Self::Passed,
            Some(result) if result.starts_with("FAILED.") => Self::Failed(output.to_owned()),
            Some(_) => Self::Missing,
            None => Self::Unfinished,
        }
    }
}

impl fmt::Display for TestResult {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Passed => formatter.write_str("passes"),
            Self::Failed(output) => write!(formatter, "fails:\n{output}"),
            Self::Skipped(need) => write!(formatter, "is skipped: {need}"),
            Self::Missing => formatter.write_str("does not exist"),
            Self::Unfinished => formatter.write_str("crashes or never ends"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_of_rule_is_in_the_set() {
        let is_fixed = |mutant: &Mutant| SET.iter().any(|kill| kill.mutant.name == mutant.name);
        for kind in list::KINDS {
            assert!(kind.iter().any(is_fixed), "none is of the kind of {}", kind[0].name);
        }
    }

    #[test]
    fn a_test_of_the_daemon_that_kills_here_also_judges_all_mutants() {
        for kill in SET.iter().filter(|kill| matches!(kill.layer, Layer::Linux(_))) {
            let judges = kill.layer.tests().iter().any(|start| kill.test.starts_with(start));
            assert!(judges, "add the module of {} to LINUX_TESTS", kill.test);
        }
    }

    #[test]
    fn only_a_test_that_ran_has_passed_or_failed() {
        let passed = "test result: ok. 1 passed; 0 failed; 0 ignored\n\n";
        let failed = format!("{passed}test result: FAILED. 0 passed; 1 failed; 0 ignored\n\n");
        assert_eq!(TestResult::read(passed), TestResult::Passed);
        assert_eq!(TestResult::read(&failed), TestResult::Failed(failed.clone()));
        assert_eq!(TestResult::read(&passed.replace('1', "0")), TestResult::Missing);
        assert_eq!(TestResult::read("running 1 test\n"), TestResult::Unfinished);
        for result in [passed, &failed] {
            let output = format!("cannot run here: no nft\n{result}");
            assert_eq!(TestResult::read(&output), TestResult::Skipped("no nft".to_owned()));
        }
    }
}
