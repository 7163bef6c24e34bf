//! `lifesign restart`: finds the services that are meant, and puts refusals into words.

use lifesign_control::protocol::Response;
use lifesign_core::group::GroupId;
use lifesign_core::time::Duration;
use lifesign_host::config::Service;
use lifesign_host::config::change::restart::{Unrestartable, kept};
use lifesign_node::RestartRefusal;
use lifesign_os::text::unknown;

use super::Daemon;
use super::stop_time::longest_end;

/// What a command may take beyond its timeout.
const SLACK: Duration = Duration::from_millis(1000);

impl Daemon {
    /// Restarts a service that runs on every node, on this one.
    fn restart_everywhere(&mut self, id: GroupId, at: usize) -> Response {
        let node = &mut self.node;
        let group = &node.settings.groups[id.index()];
        let what = format!("{}/{}", group.name, group.everywhere[at].name);
        if !group.prefer.contains(&node.id) || node.engine().is_disabled(id) {
            return Response::refused(format!("{what} does not run on this node"));
        }
        node.core.order_restart_everywhere((id, at), node.now);
        node.decided(format!("operator command: restart of {what}"));
        Response::Accepted { wait_ms: longest_end(&node.settings).as_millis() }
    }

    /// Restarts the service called `service` of the group called `name`, or all its services.
    pub(super) fn restart_services(&mut self, name: &str, service: Option<&str>) -> Response {
        let (settings, file) = (&self.node.settings, &self.reload.file.settings);
        let id = match settings.known_group(name) {
            Ok(id) => id,
            Err(unknown) => return Response::refused(unknown),
        };
        let group = &settings.groups[id.index()];
        let is_meant =
            |it: &Service| service.map_or(group.services.is_empty(), |name| it.name == name);
        if let Some(at) = group.everywhere.iter().position(is_meant) {
            return self.restart_everywhere(id, at);
        }
        let running = &settings.groups[id.index()].services;
        let wanted = file.group(name).map_or(running, |id| &file.groups[id.index()].services);
        let tied = |service: &str| {
            format!(
                "{name}/{service} starts only with its group: move {name}, or disable and enable it"
            )
        };
        let kept = match (kept((running, wanted), service), service) {
            (Ok(kept), _) => kept,
            (Err(Unrestartable::Tied(it)), _) => return Response::refused(tied(&it.name)),
            (Err(Unrestartable::Unknown), Some(service)) if !wanted.is_empty() => {
                let names = wanted.iter().map(|it| it.name.as_str());
                return Response::refused(unknown("service", service, names));
            }
            (Err(Unrestartable::Unknown), _) => {
                return Response::refused(format!("{name} has no services"));
            }
        };
        let limits = running.iter().chain(wanted).map(|it| it.start_limit + it.stop_limit + SLACK);
        let wait_ms = limits.map(Duration::as_millis).sum();
        Response::refused(match self.node.core.order_restart((id, kept), self.node.now) {
            Ok(()) => {
                let service = service.map(|it| format!("/{it}")).unwrap_or_default();
                self.node.decided(format!("operator command: restart of {name}{service}"));
                return Response::Accepted { wait_ms };
            }
            Err(RestartRefusal::NotHeld(Some(holder))) => {
                format!("{} holds {name}: run the command there", settings.name_of(holder))
            }
            Err(RestartRefusal::NotHeld(None)) => {
                format!("no node holds {name}: see `lifesign why {name}`")
            }
            Err(RestartRefusal::Changing) => {
                format!("{name} is starting, stopping or moving: try again when that is over")
            }
            Err(RestartRefusal::Stuck(node)) => format!(
                "a service of {name} does not stop on {}: end it by hand, or correct its `stop`",
                settings.name_of(node)
            ),
            Err(RestartRefusal::Promotable) => tied(&running[0].name),
        })
    }
}
