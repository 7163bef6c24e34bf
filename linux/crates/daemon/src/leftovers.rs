//! Stops what an earlier daemon has recorded as started in this boot. Nothing is held yet and no
//! frame was sent, so the decision thread may wait for it.

use std::fmt;
use std::path::PathBuf;

use lifesign_core::node::NodeId;
use lifesign_host::config::Config;
use lifesign_host::process::executor::Executor;
use lifesign_host::process::leftovers::{self, Leftover};
use lifesign_host::process::teardown::{self, stops::Unstopped};
use lifesign_host::state::started::{Found, Instances, Record, RecordError, Signpost};
use lifesign_os::log::{Level, Logger};
use lifesign_os::service_manager::Notifier;

/// Why the daemon must not start: its frames would say that nothing runs here.
#[derive(Debug)]
pub(super) enum Unproved {
    Unread(RecordError),
    Unstopped { service: String, file: PathBuf },
}

impl fmt::Display for Unproved {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unread(error) => error.fmt(formatter),
            Self::Unstopped { service, file } => write!(
                formatter,
                "{service} may be running here and cannot be stopped: stop it by hand, and start \
                 lifesign again; if its stop can never succeed, remove {} first",
                file.display()
            ),
        }
    }
}

/// What the stops are run and told with.
pub(super) struct Tools<'a> {
    pub(super) executor: &'a mut Executor,
    pub(super) logger: &'a Logger,
    pub(super) manager: Option<&'a mut Notifier>,
}

/// What is still recorded after the stops.
pub(super) struct Left {
    pub(super) services: Vec<Leftover>,
    /// The node takes these over, or stops them.
    pub(super) instances: Instances,
}

/// Stops the groups that the `record` has, also where it was before.
pub(super) fn stop(
    record: &Record,
    (settings, me): (&Config, NodeId),
    mut tools: Tools<'_>,
) -> Result<Left, Unproved> {
    let signpost = Signpost::new(&settings.state_dir, &settings.name_of(me));
    let mut services = Vec::new();
    if let Some(former) = signpost.former(record) {
        services = stop_recorded(&former, (settings, me), &mut tools)?.services;
        record.take_instances_of(&former).map_err(Unproved::Unread)?;
    }
    let mut left = stop_recorded(record, (settings, me), &mut tools)?;
    left.services.extend(services);
    signpost.point_to(record);
    Ok(left)
}

fn stop_recorded(
    record: &Record,
    (settings, me): (&Config, NodeId),
    Tools { executor, logger, manager }: &mut Tools<'_>,
) -> Result<Left, Unproved> {
    let Found { groups, instances, error, had_earlier_boot } = record.load();
    if had_earlier_boot {
        logger.write(Level::Info, format_args!("dropped the started services of an earlier boot"));
    }
    let groups = leftovers::to_stop(groups, settings);
    for started in groups.iter().filter(|started| !started.services.is_empty()) {
        let name = &started.terms.name;
        logger
            .write(Level::Warning, format_args!("stops {name}, which an earlier run has started"));
    }
    if let Some(manager) = manager.as_mut().filter(|_| !groups.is_empty()) {
        manager.extend(teardown::longest(&groups));
    }
    let stops = teardown::stop_all(groups, &settings.name_of(me), executor, Some(record));
    let unstopped = stops.unstopped();
    let name = |Unstopped { group, service, .. }: &Unstopped<'_>| {
        format!("{}/{}", group.terms.name, service.name)
    };
    for service in unstopped.iter().filter(|service| !service.group.terms.is_guarded) {
        logger.write(Level::Warning, format_args!("could not stop {}", name(service)));
    }
    let services = leftovers::judge(&unstopped, settings).map_err(|guarded| {
        Unproved::Unstopped { service: name(guarded), file: record.path(guarded.index) }
    })?;
    error.map(Unproved::Unread).map_or(Ok(Left { services, instances }), Err)
}
