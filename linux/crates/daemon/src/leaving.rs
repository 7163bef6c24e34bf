//! The end of the daemon. Nothing is held any more, so nothing is late: here, the decision thread
//! may wait for other processes.

use lifesign_core::time::Duration;
use lifesign_node::effect::Save;
use lifesign_os::clock;
use lifesign_os::log::Level;

use super::Daemon;
use super::jobs::Job;
use super::stop_time::{
    LAST_ACTIONS, LAST_DELIVERIES, longest_end_everywhere, longest_end_of_clients,
};

impl Daemon {
    /// Ends without a word to the peers, so that the supervisor cleans up with an executor of its
    /// own. `text` is why.
    pub(super) fn leave_to_supervisor(&mut self, text: &str) {
        self.node.core.engine_mut().end_recording();
        self.operators.control.end(text, clock::now());
        self.companions.manager.handle_end();
    }

    /// Ends after the node has left: nothing is held and everybody has been told.
    pub(super) fn leave(&mut self) {
        self.node.core.engine_mut().end_recording();
        if let Err(error) = self.groups.addresses.close() {
            let text = format_args!("{error}: the supervisor tries again");
            return self.node.journal.log(Level::Error, text);
        }
        self.finish_actions();
        self.companions.manager.extend(longest_end_of_clients(&self.node.settings));
        self.stop_clients();
        self.await_jobs(LAST_DELIVERIES, |daemon| {
            daemon.notify(clock::now());
            daemon.operators.notifications.are_delivered()
                && daemon.jobs.find(|job| *job == Job::SaveIncidents).is_none()
        });
        // The next start has to know on which settings the servers have agreed.
        let is_record = |job: &Job| {
            matches!(job, Job::Save(Save::Record(_) | Save::Standby(..)) | Job::SaveHistory)
        };
        self.save_history();
        self.await_jobs(LAST_DELIVERIES, |daemon| {
            daemon.jobs.find(is_record).is_none()
                && daemon.groups.started.are_saved()
                && daemon.node.everywhere.started.are_saved()
        });
        let now = clock::now();
        self.tell_watchers(now);
        self.operators.control.end("the daemon has left gracefully", now);
        self.groups.supervisor.dismiss();
        self.companions.manager.handle_end();
        self.node.journal.log(Level::Info, format_args!("has left gracefully"));
    }

    /// Runs the actions that are left, of which those for STOP are the last, and stops the
    /// services that run on every node.
    fn finish_actions(&mut self) {
        let timeout = LAST_ACTIONS + longest_end_everywhere(&self.node.settings);
        if !self.node.core.are_actions_done() {
            self.companions.manager.extend(timeout);
        }
        self.await_jobs(timeout, |daemon| {
            while let Some((id, job)) = daemon.node.core.poll_last_action() {
                daemon.run_program(id, job);
            }
            daemon.companions.manager.handle_timeout(clock::now());
            daemon.node.core.are_actions_done()
        });
    }

    /// Stops every client, the last first, and waits for each.
    fn stop_clients(&mut self) {
        let clients: Vec<_> = self.companions.clients.to_stop().collect();
        for (job, timeout) in clients {
            let Some(id) = self.jobs.find(|other| *other == job) else { continue };
            // A client whose end cannot be asked for ends with the executor.
            self.jobs.cancel(id);
            self.await_jobs(timeout, |daemon| !daemon.jobs.is_under_way(id));
        }
    }

    /// Handles jobs until something `is_done`, for `timeout` at most.
    fn await_jobs(&mut self, timeout: Duration, is_done: impl Fn(&mut Self) -> bool) {
        let until = clock::now() + timeout;
        while !is_done(self) && !self.jobs.is_gone() && clock::now() < until {
            std::thread::sleep(std::time::Duration::from_millis(1));
            self.handle_jobs();
        }
    }
}
