//! `validate-all`, and slips in the settings, with which a server runs on but does not start again.

use std::fs::File;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use lifesign_os::error_text;
use nix::errno::Errno;
use nix::unistd::{AccessFlags, access};

use super::access::rules_file;
use super::error::{At, Error, Result, Unfit, complaint};
use super::instance::Instance;
use super::processes::Postmaster;
use super::session::Session;
use super::warning::Warning;
use super::{Reply, Request, archive, data, health, ocf, overlay, sockets};
use crate::validation::{self, Unbound};

const PROGRAMS: [&str; 7] =
    ["postgres", "pg_ctl", "pg_controldata", "pg_isready", "pg_basebackup", "pg_rewind", "psql"];
/// A rule that has a type is loaded in spite of its error, like `hostssl` without SSL.
const WRONG_RULE: &str = "SELECT concat_ws(': ', 'line ' || line_number, error) \
    FROM pg_hba_file_rules WHERE type IS NULL LIMIT 1";
/// With fewer free bytes, writes fail. Not every file system can be filled to its last block.
const NO_ROOM: u128 = 256 << 10;

pub(super) fn validate(instance: &Instance, request: &Request) -> Result<Reply> {
    let is_ready = || Postmaster::find(instance).filter(|it| it.is_ready);
    if let Some(error) = is_ready().and_then(|_| write_error(instance)) {
        return Ok(Reply { code: ocf::FAILED_PROMOTED, text: error.to_string() });
    }
    for tool in PROGRAMS.map(|name| instance.tool(name)) {
        let path = Path::new(tool.get_program());
        access(path, AccessFlags::X_OK).map_err(|_| Unfit::NoProgram(path.to_owned()))?;
    }
    // A copy or a rewind may have begun meanwhile. The second look knows that.
    data::check_usable(instance).or_else(|_| data::check_usable(instance))?;
    check_settings(instance)?;
    check_rules_file(instance)?;
    check_disks(instance)?;
    // A server may be starting or ending meanwhile, and somebody else's hides its sockets.
    if Postmaster::find(instance).is_none_or(|running| running.is_managed(instance)) {
        sockets::check_port(instance).or_else(|_| sockets::check_port(instance))?;
    }
    let running = is_ready().map_or(Ok(()), |it| check_running(instance, &it, request));
    check_bound(instance.config.get("listen_addresses").unwrap_or("*"), request)?;
    match running {
        Err(error @ Error::Unfit(_)) => Err(error),
        Err(error) if is_ready().is_some() => Ok(Reply::unverified(error)),
        _ => Ok(Reply::DONE),
    }
}

/// Returns why a server takes no writes, or would not after its promotion.
fn write_error(instance: &Instance) -> Option<Error> {
    let of_disk = |place: PathBuf| match access(&place, AccessFlags::W_OK) {
        Err(errno @ Errno::EROFS) => Some(Unfit::Unwritable(place, errno.into()).into()),
        _ => validation::has_less(&place, NO_ROOM).then(|| Unfit::Full(place).into()),
    };
    let disks = [instance.data.clone(), instance.data.join("pg_wal")].into_iter().find_map(of_disk);
    disks.or_else(|| health::is_read_only(instance).then_some(Error::Warning(Warning::ReadOnly)))
}

/// Returns the answer to `validate-all` for an error. `is_root` is what the command began as.
pub(super) fn judge(error: Error, is_root: bool) -> Result<Reply> {
    match &error {
        Error::File(_, cause) if !is_root && cause.kind() == ErrorKind::PermissionDenied => {
            Ok(Reply::unverified(validation::NEEDS_ROOT))
        }
        Error::NotOwner(_) if !is_root => Ok(Reply::unverified(validation::NEEDS_ROOT)),
        Error::Unfit(Unfit::Unbound(Unbound { is_certain: false, .. })) => {
            Ok(Reply::unverified(error))
        }
        Error::File(..) | Error::Tool { .. } => {
            Ok(Reply::invalid(error, "restore it, and let PostgreSQL's user read it"))
        }
        _ => Err(error),
    }
}

/// Returns a slip in the files of a running server. A failure to look is no reason for a failover.
pub(super) fn slip(instance: &Instance, session: &mut Session) -> Option<Error> {
    let mut check = || {
        // The view has the same error for a wrong value as for one that only needs a restart.
        if session.has("pg_file_settings WHERE error IS NOT NULL")? {
            check_settings(instance)?;
        }
        check_rules_file(instance)?;
        check_rules(instance, session)
    };
    check().err().filter(|error| matches!(error, Error::Unfit(_)))
}

/// Lets the server read its files as at a start. With `-C` it ends before it touches the data.
fn check_settings(instance: &Instance) -> Result<()> {
    let file = &instance.config_file;
    // There it comes and goes with a copy.
    if file.starts_with(&instance.data) && data::is_vacant(instance) {
        return Ok(());
    }
    let mut command = instance.tool("postgres");
    command.envs(instance.variables());
    command.args(["-C", "port", "--lc_messages=C", "--log_min_messages=error", "-D"]);
    command.arg(file.with_file_name("")).arg(format!("--config_file={}", file.display()));
    command.args(overlay::forced(instance).map(|(name, value)| format!("--{name}={value}")));
    let ended = command.output().at(command.get_program())?;
    if ended.status.success() {
        return Ok(());
    }
    // The last line only says that there were errors.
    let all = String::from_utf8_lossy(&ended.stderr);
    let mut logged = all.lines().filter_map(|line| Some(line.split_once("LOG:")?.1.trim()));
    let first = logged.find(|line| !line.starts_with("skipping missing"));
    Err(Unfit::Settings { said: first.map_or_else(|| complaint(&all), str::to_owned) }.into())
}

fn check_rules_file(instance: &Instance) -> Result<()> {
    let file = rules_file(instance);
    match File::open(&file) {
        // There it comes and goes with a copy.
        Err(_) if file.starts_with(&instance.data) && data::is_vacant(instance) => Ok(()),
        Err(error) => Err(Unfit::Rules { file, said: error_text(&error) }.into()),
        Ok(_) => Ok(()),
    }
}

fn check_rules(instance: &Instance, session: &mut Session) -> Result<()> {
    let said = session.ask(WRONG_RULE)?;
    if said.is_empty() {
        Ok(())
    } else {
        Err(Unfit::Rules { file: rules_file(instance), said }.into())
    }
}

fn check_running(instance: &Instance, postmaster: &Postmaster, request: &Request) -> Result<()> {
    let mut session = Session::reading(instance)?;
    session.deadline = Some(request.deadline(60));
    check_rules(instance, &mut session)?;
    // It is promoted as it runs. Somebody else's is restarted first.
    if postmaster.is_managed(instance) {
        check_bound(&session.ask("SHOW listen_addresses")?, request)?;
    }
    // Nodes may differ on purpose, so that is only shown.
    let Some(mut primary) = Session::to_primary(instance, &mut session, request.deadline(60))?
    else {
        return Ok(());
    };
    let differences = health::other_settings(&mut session, &mut primary)?;
    let all = differences.into_iter().chain(archive::unproved(instance)?);
    let warning = all.reduce(|first, second| Warning::Both(Box::new([first, second])));
    warning.map_or(Ok(()), |it| Err(Error::Warning(it)))
}

fn check_bound(listed: &str, request: &Request) -> Result<()> {
    let listed = listed.replace('*', "0.0.0.0,::").replace('"', "");
    let listed: Vec<&str> = listed.split(',').map(str::trim).collect();
    Ok(validation::check_bound(&listed, request).map_err(Unfit::Unbound)?)
}

fn check_disks(Instance { data, own, .. }: &Instance) -> Result<()> {
    // A missing data directory is created.
    let nearest = data.ancestors().find(|it| it.exists()).unwrap_or(data);
    for place in [nearest, &data.join("pg_wal"), own] {
        match access(place, AccessFlags::W_OK) {
            Ok(()) if validation::is_full(place) => return Err(Unfit::Full(place.into()).into()),
            Ok(()) | Err(Errno::ENOENT) => {}
            Err(errno) => return Err(Unfit::Unwritable(place.into(), errno.into()).into()),
        }
    }
    Ok(())
}
