//! Where the programs, the data and our own files are, and who owns them.

use std::ffi::CString;
use std::fs::DirBuilder;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, lchown};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use lifesign_os::persist::with_ending;
use nix::unistd::{User, geteuid, initgroups, setgid, setuid};

use super::config::Config;
use super::error::{At, Error, Result, complaint, parse};
use super::{Request, files, processes};
use crate::database::postgres::error::OWN_ENDING;

/// How the `application_name` and the slot of each standby begin.
pub(super) const STANDBY_PREFIX: &str = "lifesign_";
/// A directory of ours with the configuration, while the data directory that had it is replaced.
pub(super) const KEPT_CONFIG: &str = "config";

/// What PostgreSQL calls a database cluster.
#[derive(Debug)]
pub(super) struct Instance {
    pub(super) config_file: PathBuf,
    pub(super) config: Config,
    pub(super) data: PathBuf,
    /// Our directory. It is beside the data, so no copy brings that of another server along.
    pub(super) own: PathBuf,
    pub(super) log: PathBuf,
    programs: PathBuf,
    owner: User,
}

impl Instance {
    pub(super) fn find(request: &Request) -> Result<Self> {
        let wanted = request.parameter("version");
        let versions = |place: &str| -> Result<Vec<PathBuf>> {
            let all = files::entries(Path::new(place))?.into_iter();
            Ok(all.filter(|it| wanted.is_none_or(|wanted| it.ends_with(wanted))).collect())
        };
        if let Some(file) = request.parameter("config") {
            let newest = versions("/usr/lib/postgresql")?.pop().unwrap_or_else(|| "/usr".into());
            return Self::open(request, file.into(), newest.join("bin"));
        }
        let cluster = request.parameter("cluster").unwrap_or("main");
        let mut found = Vec::new();
        for place in versions("/etc/postgresql")? {
            let (version, file) =
                (files::name(&place), place.join(cluster).join("postgresql.conf"));
            if file.exists() {
                let programs = format!("/usr/lib/postgresql/{version}/bin").into();
                let log = format!("/var/log/postgresql/postgresql-{version}-{cluster}.log").into();
                found.push(Self { log, ..Self::open(request, file, programs)? });
            }
        }
        if found.is_empty() && request.parameter("cluster").is_none() {
            // Red Hat's own package, and those of the PostgreSQL project.
            for place in versions("/var/lib/pgsql")? {
                let (data, programs) = match files::name(&place) {
                    "data" => (place, "/usr/bin".to_owned()),
                    version => (place.join("data"), format!("/usr/pgsql-{version}/bin")),
                };
                if data.is_dir() {
                    found.push(Self::open(request, data.join("postgresql.conf"), programs.into())?);
                }
            }
        }
        if found.is_empty() {
            let version = wanted.map(|it| format!("{it}/")).unwrap_or_default();
            return Err(Error::NoCluster(version + cluster));
        }
        // The package of a newer version brings a cluster of the same name.
        if found.len() > 1 {
            found.retain(|it| it.own.exists());
        }
        found
            .pop()
            .filter(|_| found.is_empty())
            .ok_or_else(|| Error::SeveralVersions(cluster.into()))
    }

    fn open(request: &Request, config_file: PathBuf, programs: PathBuf) -> Result<Self> {
        let real =
            |path: &Path| path.canonicalize().unwrap_or_else(|_| path.components().collect());
        let (folder, name) = (real(&config_file.with_file_name("")), files::name(&config_file));
        let beside = with_ending(&folder, OWN_ENDING);
        let kept = Config::read(&beside.join(KEPT_CONFIG).join(name));
        let mut config = match kept.or_else(|_| Config::read(&config_file)) {
            // It comes with the first copy.
            Err(_) if folder.is_dir() && files::entries(&folder)?.is_empty() => Config::default(),
            Err(_) if beside.exists() && !config_file.exists() => Config::default(),
            read => read?,
        };
        let data =
            config.get("data_directory").map_or_else(|| folder.clone(), |it| real(it.as_ref()));
        let config_file = if folder == data { data.join(name) } else { config_file };
        let user = request.parameter("user").unwrap_or("postgres");
        let owner =
            User::from_name(user).ok().flatten().ok_or_else(|| Error::NoUser(user.into()))?;
        // A server that runs keeps its data, whatever the file says by now.
        let data = processes::data_of_running(&config_file, owner.uid).unwrap_or(data);
        config.0.extend(Config::read(&data.join("postgresql.auto.conf")).unwrap_or_default().0);
        let programs = request.parameter("programs").map_or(programs, PathBuf::from);
        let own = with_ending(&data, OWN_ENDING);
        Ok(Self { config_file, config, data, log: own.join("log"), own, programs, owner })
    }

    /// Makes the directories for which the owner may lack the right. Whatever uses one that is
    /// missing says so.
    pub(super) fn make_directories(&self) {
        let (user, group) = (self.owner.uid.as_raw(), self.owner.gid.as_raw());
        // The owner can write any data_directory into the configuration.
        let has_data = self.data.symlink_metadata().is_ok_and(|it| it.uid() == user);
        let own = has_data.then_some((self.own.as_path(), 0o700));
        for (path, mode) in own.into_iter().chain([(Path::new("/run/postgresql"), 0o755)]) {
            let made = DirBuilder::new().mode(mode).create(path);
            let _there = made.and_then(|()| lchown(path, Some(user), Some(group)));
        }
    }

    /// Gives up root for good, since the owner can turn any of these files into a link.
    pub(super) fn become_owner(&self) -> Result<()> {
        let User { name, uid, gid, .. } = &self.owner;
        if geteuid() == *uid {
            return Ok(());
        }
        initgroups(&CString::new(name.as_str()).unwrap_or_default(), *gid)
            .and_then(|()| setgid(*gid))
            .and_then(|()| setuid(*uid))
            .map_err(|_| Error::NotOwner(name.clone()))
    }

    /// Returns the name that others find for the owner's number, which may have several.
    pub(super) fn owner_name(&self) -> String {
        User::from_uid(self.owner.uid).ok().flatten().map(|user| user.name).unwrap_or_default()
    }

    pub(super) fn port(&self) -> u16 {
        self.config.number("port").unwrap_or(5432)
    }

    /// Returns one of PostgreSQL's programs.
    pub(super) fn tool(&self, name: &str) -> Command {
        let mut command = Command::new(self.programs.join(name));
        self.prepare(&mut command);
        command
    }

    /// Gives a program the surroundings of the owner.
    pub(super) fn prepare<'c>(&self, command: &'c mut Command) -> &'c mut Command {
        command.env("PGDATA", &self.data).env("HOME", &self.owner.dir).env("LC_ALL", "C");
        command.current_dir("/").stdin(Stdio::null())
    }

    /// Returns the environment that Debian's tools would give the server.
    pub(super) fn variables(&self) -> Vec<(String, String)> {
        Config::read(&self.config_file.with_file_name("environment")).unwrap_or_default().0
    }

    /// Returns whether standbys copy the logical slots, as they can from PostgreSQL 17 on.
    pub(super) fn syncs_slots(&self) -> bool {
        self.config.is_on("sync_replication_slots")
    }

    /// Returns the permanent slots that standbys have here.
    pub(super) fn standby_slots(&self) -> Vec<String> {
        let all = files::entries(&self.data.join("pg_replslot")).unwrap_or_default();
        let is_permanent = |rest: &str| !rest.starts_with('_') && !rest.contains('.');
        let is_meant = |it: &&str| it.strip_prefix(STANDBY_PREFIX).is_some_and(is_permanent);
        all.iter().map(|path| files::name(path)).filter(is_meant).map(str::to_owned).collect()
    }

    /// Runs one of them, and returns its output.
    pub(super) fn run(&self, name: &'static str, arguments: &[&str]) -> Result<String> {
        output(name, self.tool(name).args(arguments))
    }

    /// Returns the major version of the programs.
    pub(super) fn version(&self) -> Result<u32> {
        let said = self.run("pg_controldata", &["--version"])?;
        parse(
            said.split(|it: char| !it.is_ascii_digit()).find(|it| !it.is_empty()).unwrap_or(&said),
        )
    }
}

/// Runs a program to its end, and returns its output.
pub(super) fn output(name: &'static str, command: &mut Command) -> Result<String> {
    let ended = command.output().at(command.get_program())?;
    if !ended.status.success() {
        return Err(Error::Tool { name, said: complaint(&String::from_utf8_lossy(&ended.stderr)) });
    }
    Ok(String::from_utf8_lossy(&ended.stdout).into_owned())
}
