//! Red Hat's layout has the configuration in the data directory. A rewind or a new copy would
//! replace it by the primary's, so it waits in our directory meanwhile.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::error::{At, Result};
use super::files;
use super::instance::{Instance, KEPT_CONFIG, output};

/// Returns whether an entry of the data directory belongs to the node, and not to the database.
fn is_config(path: &Path) -> bool {
    let name = files::name(path);
    let endings = [".conf", ".d", ".crt", ".key", ".pem", ".crl"];
    name != "postgresql.auto.conf" && endings.iter().any(|ending| name.ends_with(ending))
}

fn copy(paths: impl Iterator<Item = PathBuf>, to: &Path) -> Result<()> {
    for path in paths {
        files::remove(&to.join(files::name(&path)))?;
        output("cp", Command::new("cp").arg("-a").arg(path).arg(to))?;
    }
    files::sync(to)
}

/// Keeps the configuration, unless an interrupted attempt has.
pub(super) fn keep(Instance { config_file, data, own, .. }: &Instance) -> Result<()> {
    let (kept, new) = (own.join(KEPT_CONFIG), own.join("config.new"));
    if kept.exists() || !config_file.starts_with(data) || !config_file.exists() {
        return Ok(());
    }
    files::remove(&new)?;
    fs::create_dir(&new).at(&new)?;
    copy(files::entries(data)?.into_iter().filter(|it| is_config(it)), &new)?;
    files::rename(&new, &kept)
}

pub(super) fn put_back(Instance { data, own, .. }: &Instance) -> Result<()> {
    let kept = own.join(KEPT_CONFIG);
    if kept.exists() {
        copy(files::entries(&kept)?.into_iter(), data)?;
    }
    files::remove(&kept)
}
