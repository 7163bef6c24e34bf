//! Fuzz targets that need the daemon: what must be true of any bytes whatever.
//!
//! The others are in [`lifesign_tests::fuzz`], which says how all of them are run.
//!
//! | target | takes in |
//! |---|---|
//! | [`settings`](fn@settings) | the settings of a node or of a quorum server |
//! | [`keyfile`](fn@keyfile) | a key file |
//! | [`control`](fn@control) | requests at the control socket |
//! | [`note`](fn@note) | a note about connections, as it comes or with a right tag |
//! | [`import`](fn@import) | the files of Linux-HA heartbeat |
//! | [`cib`] | Pacemaker's configuration |

mod control;
mod import;
mod keyfile;
mod note;
mod settings;

use lifesign_tests::fuzz::Target;

pub use control::control;
pub use import::{cib, import};
pub use keyfile::keyfile;
pub use note::note;
pub use settings::settings;

/// The targets that need the daemon.
pub const TARGETS: [Target; 6] = [
    Target { name: "settings", run: settings },
    Target { name: "keyfile", run: keyfile },
    Target { name: "control", run: control },
    Target { name: "note", run: note },
    Target { name: "import", run: import },
    Target { name: "cib", run: cib },
];

/// Returns every target there is.
pub fn all() -> impl Iterator<Item = &'static Target> {
    lifesign_tests::fuzz::TARGETS.iter().chain(&TARGETS)
}
