//! The files in `state_dir`: what earlier starts have left, and what the executor writes there.

use lifesign_core::admin::AdminState;
use lifesign_core::engine::Engine;
use lifesign_core::floor::{GroupName, Mark};
use lifesign_core::group::Token;
use lifesign_core::node::NodeSet;
use lifesign_core::time::{Duration, Instant};
use lifesign_host::agreement::{Agreement, Outset};
use lifesign_host::config::Config;
use lifesign_host::process::executor::message::Request;
use lifesign_host::state::active_config::AgreedFile;
use lifesign_host::state::admin::{self, Keep, Kept};
use lifesign_host::state::floors::FloorFiles;
use lifesign_host::state::promises::LongestPromise;
use lifesign_host::state::standby::{Standby, StandbyFile};
use lifesign_host::state::tested_lines::TestedLines;
use lifesign_host::state::tokens::Reservation;
use lifesign_node::effect::Save;
use lifesign_node::input::Input;
use lifesign_node::stamp::Stamp;
use lifesign_os::clock;
use lifesign_os::log::Level;

use super::jobs::{Job, Jobs};
use super::node::Node;
use super::wiring::Wiring;

const BUSY: &str = "the executor is busy";

/// The files, and what they said at the start.
#[derive(Debug)]
pub(super) struct Disk {
    /// Up to which token all may have been used.
    pub(super) reserved: Token,
    /// The servers whose reset lines were seen to work.
    pub(super) tested_lines: NodeSet,
    pub(super) wiring: Wiring,
    pub(super) promises: LongestPromise,
    pub(super) stamps: Vec<(GroupName, Stamp)>,
    standby: Standby,
    standby_file: StandbyFile,
    floors: Vec<(GroupName, Mark)>,
    floor_files: FloorFiles,
    reservation: Reservation,
    active_config: AgreedFile,
    admin_file: Keep,
    admin_state: Kept,
}

impl Disk {
    /// Reads what the server `name` has left, which has used tokens up to `reserved` and promises
    /// for as long as `longest` from now on.
    ///
    /// # Errors
    /// In one line, why a daemon must not start on that.
    pub(super) fn load(
        (settings, name): (&Config, &str),
        (reservation, reserved): (Reservation, Token),
        longest: Duration,
    ) -> Result<Self, String> {
        let promises = LongestPromise::open(&settings.state_dir, name, reserved, longest)?;
        let tested_lines = TestedLines::new(&settings.state_dir, name).load(settings);
        let tested_lines = tested_lines.map_err(|error| error.to_string())?;
        let machine =
            admin::machine().map_err(|error| format!("read the boot id of this host: {error}"))?;
        let admin_file = Keep::new(&settings.state_dir, name, &machine);
        let mut admin_state = admin_file.load(settings).map_err(|error| error.to_string())?;
        let from_file = |until: Instant| clock::from_kernel_us(until.as_micros());
        admin_state.decree = admin_state.decree.map(|state| with_maintenance_end(state, from_file));
        let floor_files = FloorFiles::new(&settings.state_dir, name);
        let floors = floor_files.load().map_err(|error| error.to_string())?;
        let stamps = floor_files.load().map_err(|error| error.to_string())?;
        let standby_file = StandbyFile::new(&settings.state_dir, name);
        Ok(Self {
            standby: standby_file.load().map_err(|error| error.to_string())?,
            standby_file,
            reserved,
            tested_lines,
            wiring: Wiring::load(settings, name),
            promises,
            stamps,
            floors,
            floor_files,
            reservation,
            active_config: AgreedFile::new(&settings.state_dir, name),
            admin_file,
            admin_state,
        })
    }

    /// Tells a new `engine` of it and of its `outset`, before anything else.
    pub(super) fn remind(&self, engine: &mut Engine, outset: &Outset, now: Instant) {
        engine.handle_earlier_promises(self.promises.earlier(), now);
        engine.keep_floors(self.floors.iter().copied());
        if let Some(state) = self.admin_state.decree {
            engine.handle_saved_admin(state, now);
        }
        outset.begin(engine, now);
        if self.standby.is_for_all {
            engine.handle_standby(None, now);
        }
        for group in self.standby.groups.iter().filter_map(|it| outset.in_force.agreed.group(it)) {
            engine.handle_standby(Some(group), now);
        }
    }

    /// Returns warnings about what was there at the start.
    pub(super) fn warnings(&self) -> impl Iterator<Item = String> {
        self.admin_state.unknown.iter().map(|name| {
            format!(
                "the saved operator commands name \"{name}\", which is not in the configuration"
            )
        })
    }

    /// Has the executor write something.
    pub(super) fn save(&self, save: Save, agreement: &Agreement, node: &mut Node, jobs: &mut Jobs) {
        let file = match save {
            Save::Tokens(token) => Some(self.reservation.file(token)),
            Save::Record(record) => {
                Some(self.active_config.file(&agreement.to_save(record, node.core.last_read())))
            }
            Save::AdminState(_) => {
                let for_file = |until| Instant::from_micros(clock::to_kernel_us(until));
                let state =
                    node.engine().admin_state().map(|state| with_maintenance_end(*state, for_file));
                state.map(|state| self.admin_file.file(&state, &node.settings))
            }
            Save::TestedLines(servers) => {
                let names: Vec<String> =
                    servers.iter().map(|it| node.settings.name_of(it)).collect();
                Some(TestedLines::new(&node.settings.state_dir, &node.name()).file(&names))
            }
            Save::Floors(_) => Some(self.floor_files.file(node.engine().member().floors().all())),
            Save::Standby(is_for_all, groups) => {
                let groups = groups.iter().map(|id| node.group_name(id.index())).collect();
                Some(self.standby_file.file(&Standby { is_for_all, groups }))
            }
            Save::Stamps => Some(self.floor_files.file(&node.core.stamps())),
            _ => None,
        };
        if file.is_none_or(|file| !write(Job::Save(save), file, jobs)) {
            node.handle(Input::Saved(save, Err(BUSY.to_owned())));
        }
    }

    /// Saves that promises are shorter than before, once the longer ones have expired.
    pub(super) fn handle_timeout(&mut self, node: &Node, jobs: &mut Jobs) {
        let file = self.promises.poll_save(node.engine().member().voter.ready(), node.now);
        if file.is_some_and(|file| !write(Job::SavePromises, file, jobs)) {
            self.handle_promises_saved(Some(BUSY.to_owned()), node);
        }
    }

    /// Handles that the file with the longest promise is written, or could not be.
    pub(super) fn handle_promises_saved(&mut self, failure: Option<String>, node: &Node) {
        if let Some(told) = self.promises.handle_saved(failure, node.now) {
            node.journal.log(Level::Warning, format_args!("{told}"));
        }
    }
}

/// Returns whether the executor has taken the file.
pub(super) fn write(job: Job, (path, contents): (String, Vec<u8>), jobs: &mut Jobs) -> bool {
    jobs.submit(job, |id| Request::Persist { id, path, contents }).is_ok()
}

/// Puts the end of a maintenance on another clock. The file has it on the kernel's.
fn with_maintenance_end(mut state: AdminState, convert: impl Fn(Instant) -> Instant) -> AdminState {
    if let Some(maintenance) = &mut state.maintenance {
        maintenance.until = convert(maintenance.until);
    }
    state
}
