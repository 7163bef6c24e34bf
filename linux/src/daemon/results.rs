//! What has come of jobs, handed to the parts that asked for them.

use lifesign_core::time::Instant;

use super::Daemon;
use super::fencing::{self, Fencing};
use super::jobs::Job;
use super::loading::read_answer;
use crate::process::executor::message::{Outcome, Reply};

impl Daemon {
    /// Hands the results of jobs to the parts that have asked for them.
    pub(super) fn handle_jobs(&mut self, now: Instant) {
        while let Some((job, reply)) = self.jobs.poll_ended() {
            match (job, reply) {
                (Job::SaveTokens(token), Reply::Persisted { failure, .. }) => {
                    self.tokens.handle_saved(token, failure, &mut self.node, now);
                }
                (Job::SaveAgreement(record), Reply::Persisted { failure, .. }) => {
                    self.agreement.handle_saved(record, failure, &mut self.node, now);
                }
                (Job::SavePromises, Reply::Persisted { failure, .. }) => {
                    self.tokens.handle_promises_saved(failure, &self.node, now);
                }
                (Job::SaveTestedLines, Reply::Persisted { failure: Some(reason), .. }) => {
                    Fencing::handle_lines_unsaved(&reason, &mut self.node);
                }
                (Job::SaveAdminState(stamp), Reply::Persisted { failure, .. }) => {
                    let admin_state = &mut self.operators.admin_state;
                    admin_state.handle_saved(stamp, failure, &mut self.node, now);
                }
                (Job::ListConnections, Reply::Listed { list, .. }) => {
                    let links = &mut self.reachability.links;
                    self.companions.connections.handle_listed(list, links, &mut self.node);
                }
                (Job::EndConnections, Reply::Destroyed { result, .. }) => {
                    self.companions.connections.handle_ended(result, &mut self.node, now);
                }
                (Job::LoadKeys, Reply::Worked { part, is_last, .. }) => {
                    self.handle_keys_loaded(&part, is_last);
                }
                (Job::LoadSettings, Reply::Worked { part, is_last, .. }) => {
                    self.handle_loaded(&part, is_last, now);
                }
                (Job::LoadText, Reply::Worked { part, is_last, .. }) => {
                    self.handle_text_loaded(&part, is_last, now);
                }
                (Job::Check(number), Reply::Worked { part, .. }) => {
                    self.readiness.handle_answer(number, read_answer(&part), now);
                }
                (job, Reply::Done { outcome, output, .. }) => {
                    self.handle_command(job, (&outcome, &output), now);
                }
                _ => {}
            }
        }
    }

    /// Hands the result of a command to the part that has asked for it.
    fn handle_command(&mut self, job: Job, how: (&Outcome, &str), now: Instant) {
        let (node, jobs) = (&mut self.node, &mut self.jobs);
        match job {
            Job::Service { group, service, action } => {
                let which = (group, service, action);
                let step = self.groups.handle_service_ended(which, how, node, jobs, now);
                self.take_steps(group, step, now);
            }
            Job::Sweep(group) => {
                self.strays.handle_ended(group, how, node, jobs);
                self.groups.retry_acquiring(now);
            }
            Job::Notify { target } => {
                self.operators.notifications.handle_ended(target, how, node, now);
            }
            Job::Check(number) => {
                self.readiness.handle_ended(number, how, now);
            }
            Job::Replica(group) => {
                self.replicas.handle_ended(group, how, node, now);
                self.tell_able(group, now);
            }
            Job::Client(at) => self.companions.clients.handle_ended(at, how, node, now),
            Job::Fence { target, boot } => {
                self.fencing.handle_agent_ended((target, boot), how, node, jobs, now);
            }
            Job::PowerOn { target, device } => {
                fencing::handle_switched_on((target, device), how, node);
            }
            Job::SaveTokens(_)
            | Job::SaveAgreement(_)
            | Job::SavePromises
            | Job::SaveTestedLines
            | Job::SaveAdminState(_)
            | Job::ListConnections
            | Job::EndConnections
            | Job::LoadKeys
            | Job::LoadSettings
            | Job::LoadText => {}
        }
    }
}
