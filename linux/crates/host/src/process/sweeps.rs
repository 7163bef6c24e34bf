//! The commands of the [first sweep](lifesign_node::first_sweep), with the groups side by side.
//! Nothing here does I/O.

use lifesign_core::group::{GroupId, Token};
use lifesign_core::node::NodeId;
use lifesign_core::time::Instant;
use lifesign_node::config::Config as NodeConfig;
use lifesign_node::effect::ServiceCommand;
use lifesign_node::first_sweep::{FirstSweep, Swept};
use lifesign_node::sweep::{Fate, Finding};

use super::agent;
use super::commands::{self, End};
use super::executor::message::Run;
use super::leftovers::Leftover;
use crate::config::{Config, Service};
use crate::state::started::Terms;

/// Asks every service, and stops what runs.
#[derive(Clone, Debug)]
pub struct Sweeps {
    whole: FirstSweep,
    parts: Vec<Part>,
    me: NodeId,
}

/// The sweep of one group with its followers.
#[derive(Clone, Debug)]
struct Part {
    sweep: FirstSweep,
    running: Option<ServiceCommand>,
}

/// A command that is to run.
#[derive(Debug)]
pub struct Order {
    /// The number under which its end is told.
    pub part: usize,
    /// There is none if the configuration lacks it.
    pub run: Option<Run>,
}

/// What has become of a service that ran.
#[derive(Clone, Copy, Debug)]
pub struct Report {
    pub command: ServiceCommand,
    pub fate: Fate,
}

impl Sweeps {
    /// The node `me` has used tokens up to `reserved`, and its record still has what is `left`.
    pub fn new(config: &NodeConfig, me: NodeId, reserved: Token, left: &[Leftover]) -> Self {
        let mut whole = FirstSweep::new(config, me, reserved);
        let parts =
            whole.divided().into_iter().map(|sweep| Part { sweep, running: None }).collect();
        left.iter().for_each(|leftover| whole.add_stuck(leftover.group, leftover.service));
        Self { whole, parts, me }
    }

    /// Returns what is to run now. Ask until there is nothing.
    pub fn poll_order(&mut self, settings: &Config, now: Instant) -> Option<Order> {
        let mut idle = self.parts.iter_mut().enumerate().filter(|(_, part)| part.running.is_none());
        idle.find_map(|(index, part)| {
            let command = *part.running.insert(part.sweep.poll_command(now)?);
            let run = service(command, settings).and_then(|service| {
                let terms = Terms::of(&settings.groups[command.group.index()]);
                commands::of_service(service, command, Token(0), &terms, &settings.name_of(self.me))
            });
            Some(Order { part: index, run })
        })
    }

    /// Returns the numbers of the parts that wait for a command.
    pub fn waiting(&self) -> Vec<usize> {
        (0..self.parts.len()).filter(|index| self.parts[*index].running.is_some()).collect()
    }

    /// Takes in how the command of a part has ended, if that is known.
    pub fn handle(
        &mut self,
        part: usize,
        end: Option<End<'_>>,
        settings: &Config,
    ) -> Option<Report> {
        let part = self.parts.get_mut(part)?;
        let command = part.running.take()?;
        let finding = match (service(command, settings), end) {
            (Some(service), Some(end)) => agent::finding(service, command.action, end),
            _ => Finding::Unknown,
        };
        part.sweep.handle(finding).map(|fate| Report { command, fate })
    }

    /// Ends it, once no part waits.
    ///
    /// # Errors
    /// The group and the service that may still run, although others would believe otherwise.
    pub fn finish(mut self) -> Result<Swept, (GroupId, usize)> {
        self.parts.into_iter().for_each(|part| self.whole.join(part.sweep));
        self.whole.finish()
    }
}

fn service(command: ServiceCommand, settings: &Config) -> Option<&Service> {
    settings.groups.get(command.group.index())?.services.get(command.service)
}
