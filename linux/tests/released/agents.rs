//! The built-in agents recognise data by what those of a release have left with it. Stamps count
//! only for data that they name as they did.

use std::fs::{self, Permissions};
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::process::{Command, Stdio};
use std::time::UNIX_EPOCH;

use lifesign::namespace::{self, Users};
use lifesign_test_runner::needs;
use nix::unistd::{User, geteuid};

use crate::kept::{BA488D9, FB7C311, Folder, PROGRAM, Release, Running, wait_until};

/// Returns the words by which `agent` names its copy of the data, or why it does not.
fn copy(agent: &str, parameters: &[String], state: &Folder) -> Result<Vec<String>, String> {
    let mut command = Command::new(PROGRAM);
    command.args(["replica", agent, "copy"]).args(parameters).env("LIFESIGN_NODE", "alpha");
    command.env("LIFESIGN_GROUP", "db").env("LIFESIGN_STATE_DIR", &state.0);
    let said = command.output().unwrap();
    if said.status.success() {
        Ok(words(&String::from_utf8_lossy(&said.stdout)))
    } else {
        Err(format!("{said:?}"))
    }
}

fn words(text: &str) -> Vec<String> {
    text.split(['-', ' ', '\n']).filter(|word| !word.is_empty()).map(str::to_owned).collect()
}

#[test]
fn postgres_data_is_named_alike() {
    [FB7C311, BA488D9].into_iter().for_each(assert_named_alike);
}

/// A script stands in for PostgreSQL, and says of the data what that said.
fn assert_named_alike(release: Release) {
    let folder = Folder::new("postgres");
    folder.copy(release, "agents/postgres/main.lifesign", "main.lifesign");
    let control = folder.copy(release, "agents/postgres/control.txt", "control.txt");
    let (data, config) = (folder.0.join("main"), folder.0.join("postgresql.conf"));
    fs::create_dir_all(data.join("global")).unwrap();
    fs::create_dir_all(data.join("base/16384")).unwrap();
    fs::write(data.join("PG_VERSION"), "15\n").unwrap();
    fs::write(data.join("global/pg_control"), "").unwrap();
    fs::write(&config, format!("data_directory = '{}'\n", data.display())).unwrap();
    let tool = folder.0.join("pg_controldata");
    fs::write(&tool, format!("#!/bin/sh\nexec cat {}\n", control.display())).unwrap();
    fs::set_permissions(&tool, Permissions::from_mode(0o755)).unwrap();
    let parameters = [
        format!("config={}", config.display()),
        format!("programs={}", folder.0.display()),
        format!("user={}", User::from_uid(geteuid()).unwrap().unwrap().name),
    ];
    // A script is busy while a child of another test has inherited the descriptor that wrote it.
    let ask = || copy("postgres", &parameters, &folder);
    wait_until(|| ask().is_ok(), || format!("{:?}", ask()));
    // The second and third word are the inode and the birth of the control file.
    let file = data.join("global/pg_control").metadata().unwrap();
    let born = file.created().ok().and_then(|time| time.duration_since(UNIX_EPOCH).ok());
    let mut then = words(&release.text("agents/postgres/copy.txt"));
    then[1] = format!("{:x}", file.ino());
    then[2] = format!("{:x}", born.unwrap_or_default().as_nanos());
    assert_eq!(ask(), Ok(then));
    if release == BA488D9 {
        // The data was on a volume, which is not mounted here.
        let volumes = release.text("agents/postgres/alpha.db.volumes");
        let volumes = volumes.replace("/var/lib/postgresql/15", &folder.0.to_string_lossy());
        fs::write(folder.0.join("alpha.db.volumes"), volumes).unwrap();
        assert!(ask().unwrap_err().contains("/var/lib/postgresql"), "{:?}", ask());
    }
}

#[test]
fn redis_data_keeps_its_origin() {
    let program = needs::program("redis-server");
    if namespace::enter("agents::redis_data_keeps_its_origin", Users::New).unwrap().is_none() {
        return;
    }
    let folder = Folder::new("redis");
    folder.copy(FB7C311, "agents/redis/dump.rdb", "dump.rdb");
    let config = folder.0.join("redis.conf");
    fs::write(&config, format!("bind 127.0.0.1\ndir {}\n", folder.0.display())).unwrap();
    let mut command = Command::new(program);
    let _server = Running(command.arg(&config).stdout(Stdio::null()).spawn().unwrap());
    let ask = || copy("redis", &[format!("config={}", config.display())], &folder);
    wait_until(|| ask().is_ok(), || format!("{:?}", ask()));
    // The first word names the run of the server.
    let then = words(&FB7C311.text("agents/redis/copy.txt"));
    assert_eq!(ask().unwrap()[1], then[1]);
}
