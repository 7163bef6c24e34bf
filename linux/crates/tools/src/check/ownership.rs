//! Programs that run as root, and that another user can change.

use std::collections::BTreeSet;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use lifesign_core::node::NodeId;
use lifesign_host::config::Config;
use lifesign_host::config::model::agent::OURSELVES;

/// Returns a warning for each such program of node `me`, which is this host.
pub(super) fn warnings(settings: &Config, me: NodeId) -> BTreeSet<String> {
    let (programs, name) = (settings.programs(), settings.name_of(me));
    let commands = programs.iter().filter(|it| it.concerns(me)).flat_map(|it| it.commands());
    let of_root =
        commands.filter(|it| it.runs_on(&name) && it.user.as_ref().is_none_or(|it| it == "root"));
    let warning = |program: &str| {
        let path = Some(Path::new(program)).filter(|it| it.is_absolute() && program != OURSELVES);
        let path = path?.canonicalize().ok()?;
        let open = path.ancestors().find(|it| is_open(it) == Some(true))?.display();
        Some(format!(
            "{program} runs as root, and another user can change {open}: give that to root, with \
             mode 755"
        ))
    };
    of_root.filter_map(|command| warning(command.program())).collect()
}

fn is_open(path: &Path) -> Option<bool> {
    // In a user namespace, root's files show as those of the overflow user.
    let (status, root) = (path.metadata().ok()?, Path::new("/").metadata().ok()?);
    let writers = if status.gid() == root.gid() { 0o002 } else { 0o022 };
    let is_sticky = status.is_dir() && status.mode() & 0o1000 != 0;
    Some(![0, root.uid()].contains(&status.uid()) || (status.mode() & writers != 0 && !is_sticky))
}
