//! Rules by which a name is no identity: of a replica, its data, its server, a dongle or a machine.
//! And those by which no password reaches a stranger.

use crate::mutant::{Change, Mutant, caught};

pub(super) const MUTANTS: &[Mutant] = &[
    caught(
        "former-stamp-forgotten",
        "A stamp outlasts the name of its service.",
        &[Change {
            file: "core/node/src/node/former_stamps.rs",
            find: "self.former_stamps = left;",
            replace: "drop(left);",
        }],
    ),
    caught(
        "failed-founding-hides-later-stamps",
        "Until a name has a floor, a replica tells the latest of its stamps.",
        &[Change {
            file: "core/node/src/node/replicas.rs",
            find: ".max_by_key(|stamp| stamp.mark);",
            replace: ".last();",
        }],
    ),
    caught(
        "former-floor-untold",
        "Under a new name, a replica tells the floor of its former one.",
        &[Change {
            file: "core/node/src/node/replicas.rs",
            find: "former.map_or(floor, |former| former.floor)",
            replace: "floor",
        }],
    ),
    caught(
        "unstamped-data-overwritten",
        "After a renaming, data without a stamp may be the current one.",
        &[Change {
            file: "core/node/src/succession.rs",
            find: "report.stamp.is_none() && !peer.is_remote",
            replace: "report.stamp.is_none() && peer.is_remote",
        }],
    ),
    caught(
        "doubtful-stamp-believed",
        "A stamp that may be that of another service settles nothing.",
        &[Change {
            file: "core/node/src/node/former_stamps.rs",
            find: "names.len() > 1 && !is_same_copy",
            replace: "false && !is_same_copy",
        }],
    ),
    caught(
        "older-timeline-preferred",
        "A later timeline beats any position.",
        &[Change {
            file: "core/node/src/replication.rs",
            find: "own.cmp(&theirs)",
            replace: "theirs.cmp(&own)",
        }],
    ),
    caught(
        "timeline-misread",
        "The timeline of a replica is that of its latest WAL.",
        &[Change {
            file: "linux/crates/agents/src/database/postgres/history.rs",
            find: "filter_map(timeline).max()",
            replace: "filter_map(timeline).min()",
        }],
    ),
    caught(
        "volumes-forgotten-with-the-name",
        "The mount points of the data outlast the name of its group.",
        &[Change {
            file: "linux/crates/agents/src/database/postgres/volumes.rs",
            find: "into_iter().find(is_it)",
            replace: "into_iter().take(0).find(is_it)",
        }],
    ),
    caught(
        "twin-acknowledges",
        "No standby is current while two WAL senders have its name.",
        &[Change {
            file: "linux/crates/agents/src/database/postgres/senders.rs",
            find: "|| is_shared(sender.name.as_str())",
            replace: "|| is_shared(\"\")",
        }],
    ),
    caught(
        "last-twin-believed",
        "The WAL sender that is left of two counts for nobody.",
        &[Change {
            file: "linux/crates/agents/src/database/postgres/senders.rs",
            find: ".filter(|sender| !is_doubted(sender))",
            replace: "",
        }],
    ),
    caught(
        "replaced-machine-acknowledges",
        "A sender counts only at the address of its node, or on a detour.",
        &[Change {
            file: "linux/crates/agents/src/database/postgres/senders.rs",
            find: "&& sender.is_at(&places)",
            replace: "&& (sender.is_at(&places) || true)",
        }],
    ),
    caught(
        "foreign-port-shared",
        "PostgreSQL does not run beside another program on its port.",
        &[Change {
            file: "linux/crates/agents/src/database/postgres/sockets.rs",
            find: "listener.overlaps(ip)",
            replace: "listener.ip == ip",
        }],
    ),
    caught(
        "foreign-socket-spoken-to",
        "The local socket must be that of the postmaster.",
        &[Change {
            file: "linux/crates/agents/src/database/postgres/sockets.rs",
            find: "!has_open(postmaster, *inode)",
            replace: "*inode == 0",
        }],
    ),
    caught(
        "second-redis-acknowledges",
        "A replica of Redis is known by its port too.",
        &[Change {
            file: "linux/crates/agents/src/database/redis/client.rs",
            find: "ports.iter().any(|start| line.contains(start))",
            replace: "!ports.is_empty() && line.contains(\":ip=\")",
        }],
    ),
    caught(
        "any-user-acknowledges",
        "A replica of Redis counts only as the one user of its node.",
        &[Change {
            file: "linux/crates/agents/src/database/redis/client.rs",
            find: "*word == field).count() == 1",
            replace: "*word == field).count() <= 1",
        }],
    ),
    caught(
        "stranger-gets-the-password",
        "The agent logs in only to the configured Redis.",
        &[Change {
            file: "linux/crates/agents/src/database/redis/client.rs",
            find: "if host == Ipv4Addr::LOCALHOST &&",
            replace: "if false &&",
        }],
    ),
    caught(
        "other-instance-adopted",
        "A Redis in another directory is not the configured one.",
        &[Change {
            file: "linux/crates/agents/src/database/redis/owner.rs",
            find: "&& works_in_dir(server, config)",
            replace: "&& (works_in_dir(server, config) || true)",
        }],
    ),
    caught(
        "other-user-adopted",
        "Nor is that of another user.",
        &[Change {
            file: "linux/crates/agents/src/database/redis/owner.rs",
            find: "user == geteuid().as_raw() ||",
            replace: "user >= geteuid().as_raw() ||",
        }],
    ),
    caught(
        "open-user-left",
        "Whoever has come in without a password is logged out.",
        &[Change {
            file: "linux/crates/agents/src/database/redis/settings.rs",
            find: "rules.contains(&\"nopass\")",
            replace: "false",
        }],
    ),
    caught(
        "new-dongle-inherits",
        "Another dongle inherits no test of a reset line.",
        &[Change {
            file: "linux/crates/host/src/state/wiring.rs",
            find: "differs(self.dongle, seen.dongle)",
            replace: "false",
        }],
    ),
    caught(
        "new-machine-inherits",
        "Nor does another machine.",
        &[Change {
            file: "linux/crates/host/src/state/wiring.rs",
            find: "differs(self.machine, seen.machine)",
            replace: "false",
        }],
    ),
    caught(
        "password-imported",
        "An import copies no password from a command.",
        &[Change {
            file: "linux/crates/tools/src/import/text.rs",
            find: "&& !self.keeps_secrets",
            replace: "&& false",
        }],
    ),
    caught(
        "password-in-a-value-imported",
        "Nor one from the value of a parameter.",
        &[Change {
            file: "linux/crates/tools/src/pacemaker/service.rs",
            find: "secret.iter().any(|other| other == name)",
            replace: "secret.iter().any(String::is_empty)",
        }],
    ),
    caught(
        "readable-password-unsaid",
        "`check` warns of a password that others can read.",
        &[Change {
            file: "linux/crates/tools/src/check/secrets.rs",
            find: "file.mode() & readers != 0",
            replace: "file.mode() & readers == 1",
        }],
    ),
    caught(
        "stamp-outlasts-missed-settings",
        "A stamp gives no right after settings that its node has missed.",
        &[Change {
            file: "core/node/src/stamp.rs",
            find: "if has_missed {",
            replace: "if has_missed && false {",
        }],
    ),
    caught(
        "returned-name-hides-later-stamps",
        "Under a name that returns, the stamps of the time between count.",
        &[Change {
            file: "core/node/src/node/former_stamps.rs",
            find: "|| has_returned)",
            replace: "|| has_returned && false)",
        }],
    ),
    caught(
        "edited-port-is-another-redis",
        "A Redis that runs keeps its port, whatever its file says.",
        &[Change {
            file: "linux/crates/agents/src/database/redis/config.rs",
            find: "if old.server().is_some() =>",
            replace: "if old.server().is_none() =>",
        }],
    ),
    caught(
        "cut-off-redis-is-silent",
        "A replica of Redis that receives nothing says so.",
        &[Change {
            file: "linux/crates/agents/src/database/redis/client.rs",
            find: "== \"down\" &&",
            replace: "== \"up\" &&",
        }],
    ),
    caught(
        "cut-off-standby-is-silent",
        "So does one of PostgreSQL.",
        &[Change {
            file: "linux/crates/agents/src/database/postgres/health.rs",
            find: ".then_some(Warning::NotReceiving)",
            replace: ".then_some(Warning::NotReceiving).filter(|_| false)",
        }],
    ),
    caught(
        "void-test-kept",
        "A daemon forgets the test of a line whose end is another one.",
        &[Change {
            file: "linux/crates/daemon/src/wiring.rs",
            find: "wiring.void.insert(target);",
            replace: "wiring.void.remove(target);",
        }],
    ),
    caught(
        "edited-folder-is-another-postgres",
        "A PostgreSQL that runs keeps its data, whatever its file says.",
        &[Change {
            file: "linux/crates/agents/src/database/postgres/instance.rs",
            find: "owner.uid).unwrap_or(data)",
            replace: "owner.uid).filter(|_| false).unwrap_or(data)",
        }],
    ),
    caught(
        "detour-stays-open",
        "A detour ends with its connection.",
        &[Change {
            file: "linux/crates/agents/src/database/postgres/senders.rs",
            find: "streams(ip) || agents.contains(ip)",
            replace: "streams(ip) || true",
        }],
    ),
    caught(
        "clone-admitted",
        "No rule of the user lets a machine stream that is no node.",
        &[Change {
            file: "linux/crates/agents/src/database/postgres/access.rs",
            find: "{ROLE} all reject",
            replace: "{ROLE} 0.0.0.1/32 reject",
        }],
    ),
    caught(
        "receiver-demands-no-proof",
        "A WAL receiver that keeps the password demands a proof.",
        &[Change {
            file: "linux/crates/agents/src/database/postgres/source.rs",
            find: "proof.unwrap_or_default()",
            replace: "\"\"",
        }],
    ),
    caught(
        "receiver-keeps-the-password",
        "One that can demand none has the password for one login.",
        &[Change {
            file: "linux/crates/agents/src/database/postgres/source.rs",
            find: "if proof.is_some() {",
            replace: "if true {",
        }],
    ),
    caught(
        "fence-key-by-one-file",
        "A new key of a storage fence waits for all nodes.",
        &[Change {
            file: "linux/crates/host/src/config/change.rs",
            find: "&& storage_keys(&own.fence) ==",
            replace: "&& storage_keys(&new.fence) ==",
        }],
    ),
    caught(
        "fence-key-under-a-holder",
        "The fenced groups restart for it.",
        &[Change {
            file: "linux/crates/host/src/config/change/moves.rs",
            find: "is_rekeyed && group.fences_servers()",
            replace: "is_rekeyed && group.name.is_empty()",
        }],
    ),
    caught(
        "detour-outlasts-its-node",
        "A detour closes when a node is replaced.",
        &[Change {
            file: "linux/crates/agents/src/database/postgres/senders.rs",
            find: "if have_stayed {",
            replace: "if have_stayed || true {",
        }],
    ),
    caught(
        "monitor-demands-tls",
        "A standby asks the primary from which it streams also after that has switched TLS off.",
        &[Change {
            file: "linux/crates/agents/src/database/postgres/session.rs",
            find: "source.replace(\"channel_binding=require\", \"\")",
            replace: "source.clone()",
        }],
    ),
];
