//! Daemons of now that run with the files of a release.

use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::Path;

use lifesign::demo::cluster::Cluster;
use lifesign::demo::lab::{Lab, MachinePlan, Plan, Role};
use nix::mount::{MsFlags, mount};
use nix::sched::{CloneFlags, unshare};
use serde_json::Value;

use crate::kept::{BA488D9, FB7C311, Folder, PROGRAM, Release, wait_until};

/// What the settings name in `/usr/local/sbin`. Each leaves what it finds in its environment.
const PROGRAMS: [(&str, &str); 9] = [
    ("hook", "leave event-$LIFESIGN_NODE-$LIFESIGN_SEQUENCE"),
    ("web", "leave service-$1"),
    ("proxy", PROXY),
    ("ready", "leave ready"),
    ("action", "leave action-$1"),
    ("replica", REPLICA),
    ("db", ""),
    ("mon", "exec sleep 1000"),
    ("fence_power", FENCE),
];

/// Saves the environment so that no reader finds half of it.
const LEAVE: &str = "leave() {
new=FOLDER/new.$LIFESIGN_NODE.$$
env | grep ^LIFESIGN_ >$new && mv $new FOLDER/calls/$1
}";

const PROXY: &str = "leave proxy-$1
runs=FOLDER/proxy-$LIFESIGN_NODE
case $1 in
start) touch $runs ;;
stop) rm -f $runs ;;
status) test -e $runs ;;
esac";

const REPLICA: &str = "leave replica-$1
role=FOLDER/role-$LIFESIGN_NODE
case $1 in
start | demote) echo 0 >$role ;;
promote) echo 8 >$role ;;
stop) echo 7 >$role ;;
score) echo 42 ;;
copy) echo copy-of-$LIFESIGN_NODE ;;
monitor) exit $(cat $role || echo 7) ;;
esac";

const FENCE: &str = r#"cat <<END
<resource-agent name="fence_power"><parameters>
<parameter name="ip"/><parameter name="username"/><parameter name="password"/>
</parameters><actions><action name="off"/><action name="reboot"/><action name="status"/></actions>
</resource-agent>
END"#;

/// Returns the settings `name` with its files in `folder`, and with spans that a busy machine
/// keeps.
pub(crate) fn settings(release: Release, name: &str, folder: &Path) -> String {
    let folder = folder.to_string_lossy();
    let changes = [
        ("\"/var/lib/lifesign\"", format!("\"{folder}\"")),
        ("\"/run/", format!("\"{folder}/")),
        ("dead = \"500ms\"", "dead = \"2s\"".to_owned()),
        ("promise = \"700ms\"", "promise = \"3s\"".to_owned()),
    ];
    let mut text = release.text(&format!("settings/{name}"));
    if !text.contains("\ndead = ") {
        text += "\n[timing]\ndead = \"5s\"\npromise = \"8s\"\n";
    }
    changes.iter().fold(text, |text, (from, to)| text.replace(from, to))
}

/// Returns the machines alpha, beta and quorum, on which nothing runs yet.
pub(crate) fn machines(folder: &Folder) -> Cluster {
    install_programs(&folder.0);
    let server = |name: &str, number: u8| {
        MachinePlan::new(name, Role::Server)
            .with_cable(0, &format!("10.77.0.{number}/24"))
            .with_cable(0, &format!("10.77.0.{}/24", 10 + number))
    };
    let quorum = MachinePlan::new("quorum", Role::Witness).with_cable(0, "10.77.0.9/24");
    let plan = Plan::new().with_machine(server("alpha", 1)).with_machine(server("beta", 2));
    let lab = Lab::build(Path::new(PROGRAM), &plan.with_machine(quorum)).unwrap();
    Cluster::new(lab, PROGRAM.into(), folder.0.clone())
}

/// Returns servers and a quorum server that run with the key and a settings `file` of `release`.
pub(crate) fn start(release: Release, file: &str, folder: &Folder) -> Cluster {
    let mut cluster = machines(folder);
    folder.copy(release, "keys/key", "key");
    if [FB7C311, BA488D9].contains(&release) {
        folder.copy(release, "keys/witness", "witness.key");
    }
    cluster.write("power.password", "example\n").unwrap();
    let write = |name: &str| cluster.write(name, &settings(release, name, &folder.0)).unwrap();
    let (servers, quorum) = (write(file), write("quorum.toml"));
    cluster.start_witness("quorum", &quorum).unwrap();
    for name in ["alpha", "beta"] {
        let own = folder.0.join(format!("{name}.toml"));
        fs::copy(&servers, &own).unwrap();
        cluster.start_node(name, &own).unwrap();
    }
    for name in ["alpha", "beta"] {
        await_status(&cluster, name, |status| status["state"] == "online");
    }
    await_status(&cluster, "quorum", |status| status["clusters"][0]["booting_ms"] == 0);
    cluster
}

/// Puts programs and `folder` where the settings name them, in a mount namespace of this
/// thread: the paths in agreed settings cannot be replaced.
fn install_programs(folder: &Path) {
    fs::create_dir(folder.join("calls")).unwrap();
    let needed = ["/etc/passwd", "/etc/group", "/etc/ld.so.cache"].map(|it| (it, fs::read(it)));
    unshare(CloneFlags::CLONE_NEWNS).unwrap();
    let (place, none) = (Path::new("/usr/local/sbin"), None::<&str>);
    mount(none, "/", none, MsFlags::MS_REC | MsFlags::MS_PRIVATE, none).unwrap();
    for hidden in [place, Path::new("/etc")] {
        mount(Some("tmpfs"), hidden, Some("tmpfs"), MsFlags::empty(), Some("mode=755")).unwrap();
    }
    for (path, bytes) in needed {
        fs::write(path, bytes.unwrap_or_default()).unwrap();
    }
    symlink(folder, "/etc/lifesign").unwrap();
    for (name, text) in PROGRAMS {
        let (path, text) = (place.join(name), format!("#!/bin/sh\n{LEAVE}\n{text}\n"));
        fs::write(&path, text.replace("FOLDER", &folder.to_string_lossy())).unwrap();
        fs::set_permissions(&path, Permissions::from_mode(0o755)).unwrap();
    }
}

/// Waits until the report of `name` meets `condition`, and returns it.
pub(crate) fn await_status(
    cluster: &Cluster,
    name: &str,
    condition: impl Fn(&Value) -> bool,
) -> Value {
    let read = || cluster.status(name).unwrap_or_default();
    let mut status = Value::Null;
    let is_met = || {
        status = read();
        condition(&status)
    };
    let journals = || ["alpha", "beta"].map(|name| cluster.journal(name)).concat();
    wait_until(is_met, || format!("{name} still says {}\n{}", read(), journals()));
    status
}
