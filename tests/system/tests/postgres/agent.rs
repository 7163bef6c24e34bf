//! The agent's commands without a daemon, in orders that accidents rarely bring about.

use std::fs;

use lifesign_host::process::agent::database_protocol::{WANTS_TIMELINE, read_timeline};
use lifesign_system_tests::postgres::{Site, TABLE};
use nix::mount::{MntFlags, MsFlags, mount, umount2};
use nix::sys::signal::Signal;

use super::installed;
use crate::PROGRAM;

const DATA: &str = "/var/lib/postgresql/15/main";
const CONFIG: &str = "/etc/postgresql/15/main";
const ALONE: &str = "SET synchronous_commit = local";

/// Runs an action that is about the server `about`. Returns its exit status and its output.
fn attempt(site: &mut Site, node: &str, action: &str, about: &str) -> (u8, String) {
    attempt_within(site, node, (action, about), if action == "score" { 10_000 } else { 60_000 })
}

/// Does the same with a timeout in milliseconds.
fn attempt_within(
    site: &mut Site,
    node: &str,
    (action, about): (&str, &str),
    limit: u32,
) -> (u8, String) {
    let state = site.trial.cluster().directory();
    let key = state.join("key");
    let script = format!(
        "set +e; LIFESIGN_NODE={node} LIFESIGN_PROMOTED={about} LIFESIGN_REPLICAS={about} \
         LIFESIGN_SERVERS='alpha=10.77.0.1 beta=10.77.0.2' LIFESIGN_KEY_FILE={key:?} \
         LIFESIGN_STATE_DIR={state:?} LIFESIGN_GROUP=db LIFESIGN_SERVICE=postgres \
         OCF_RESKEY_CRM_meta_timeout={limit} {PROGRAM:?} replica postgres {action}; echo :$?"
    );
    let said = site.shell(node, &script);
    let (text, status) = said.rsplit_once(':').unwrap();
    (status.parse().unwrap(), text.trim().to_owned())
}

fn run(site: &mut Site, node: &str, action: &str) -> String {
    let (status, said) = attempt(site, node, action, site.other(node));
    assert_eq!(status, 0, "{action} on {node}: {said}");
    said
}

fn expect_refusal(site: &mut Site, node: &str, action: &str, part: &str) {
    let (status, said) = attempt(site, node, action, site.other(node));
    assert!(status == 1 && said.contains(part) && !said.contains('\n'), "{status}: {said}");
}

fn promote(site: &mut Site, node: &str) {
    run(site, node, "wait_for");
    run(site, node, "promote");
    assert_eq!(attempt(site, node, "wait_for", ""), (0, String::new()));
}

/// Starts both, and promotes alpha.
fn begin(site: &mut Site) {
    run(site, "alpha", "start");
    run(site, "beta", "start");
    promote(site, "alpha");
    site.sql("alpha", TABLE);
}

fn rows(site: &mut Site, node: &str) -> String {
    site.sql(node, "SELECT string_agg(number::text, ' ' ORDER BY number) FROM rows")
}

fn reboot(site: &mut Site, node: &str) {
    site.trial.crash(node);
    site.trial.lab().set_cables(node, true);
    assert_eq!(attempt(site, node, "monitor", "").0, 7);
    run(site, node, "start");
}

fn resize(site: &Site, node: &str, size: &str) {
    let option = format!("size={size}");
    mount(Some("disk"), &site.disk(node), Some("tmpfs"), MsFlags::MS_REMOUNT, Some(&*option))
        .unwrap();
}

#[test]
fn what_cannot_be_copied_is_said_in_one_line_and_left_as_it_is() {
    installed(2, |site| {
        begin(site);
        let before = run(site, "beta", "copy");
        site.block("beta", true);
        expect_refusal(site, "beta", "follow", "cannot reach alpha at 10.77.0.1:5432");
        site.block("beta", false);
        site.shell(
            "beta",
            "cp -rs /usr/lib/postgresql/15/bin /run/99; cd /run/99; rm pg_controldata
             printf '#!/bin/sh\\necho PostgreSQL 99.1' >pg_controldata; chmod 755 pg_controldata",
        );
        expect_refusal(site, "beta", "follow programs=/run/99", "and this node 99");
        expect_refusal(site, "beta", "start programs=/run/99", "the same major version");
        resize(site, "beta", "60m");
        expect_refusal(site, "beta", "follow", "no space for a copy");
        // The estimate does not know of this file, so the disk fills up during the copy.
        resize(site, "beta", "120m");
        site.shell("alpha", &format!("truncate -s 100M {DATA}/ballast"));
        expect_refusal(site, "beta", "follow", "No space left on device");
        site.shell("beta", &format!("test ! -e {DATA}.lifesign/new"));
        assert_eq!(run(site, "beta", "copy"), before);
        resize(site, "beta", "1g");
        site.shell("alpha", &format!("rm {DATA}/ballast"));

        promote(site, "beta");
        site.sql("beta", &format!("{TABLE}; INSERT INTO rows VALUES (7)"));
        run(site, "beta", "demote");
        expect_refusal(site, "beta", "follow", "is unrelated to the database on alpha");
        assert!(run(site, "beta", "score") != "0" && rows(site, "beta") == "7");
        site.shell("beta", &format!("mv {DATA} {DATA}.mine"));
        expect_refusal(site, "beta", "follow", "main.lifesign");
        site.shell(
            "beta",
            &format!("install -d -m 700 -o postgres {DATA}; mv {DATA}.lifesign /run"),
        );
        expect_refusal(site, "beta", "follow", "main.lifesign");
        site.shell("beta", &format!("install -d -m 700 -o postgres {DATA}.lifesign"));
        run(site, "beta", "follow");
        assert_eq!(rows(site, "beta"), "");
    });
}

#[test]
fn check_says_what_would_go_wrong() {
    installed(2, |site| {
        let check = format!("{PROGRAM:?} check {:?}", site.trial.settings());
        let said = site.shell("beta", &check);
        assert!(!said.contains("db/postgres:"), "{said}");
        for (change, part) in [
            ("echo auto >start.conf", "the init system starts PostgreSQL too"),
            ("echo FSync off >conf.d/a.conf", "overrides fsync"),
            ("echo listen_addresses=localhost >conf.d/a.conf", "lacks 10.77.0.2"),
            ("echo wal_level=minimal >conf.d/a.conf", "wal_level is minimal"),
            ("rm postgresql.conf", "install the package postgresql"),
        ] {
            let said = site.shell("beta", &format!("cd {CONFIG}; {change}; {check}"));
            assert!(said.contains(part), "{change}: {said}");
        }
    });
}

#[test]
fn a_slip_in_the_settings_is_reported_for_as_long_as_it_is_there() {
    installed(2, |site| {
        begin(site);
        run(site, "beta", "follow");
        for (node, well, degraded) in [("alpha", 8, 191), ("beta", 0, 190)] {
            let harmless = "printf 'shared_buffers=24MB\\nssl=off\\n' >conf.d/z.conf";
            site.shell(node, &format!("cd {CONFIG}; {harmless}"));
            for (file, line, part) in [
                ("conf.d/z.conf", "work_mem = 64 MB", "syntax error"),
                ("conf.d/z.conf", "shared_buffers = much", "shared_buffers"),
                ("conf.d/z.conf", "wrok_mem = 1", "wrok_mem"),
                ("pg_hba.conf", "host all all 10.0.0.0/8 turst", "turst"),
            ] {
                site.shell(node, &format!("echo {line} >>{CONFIG}/{file}"));
                expect_refusal(site, node, "validate-all", part);
                let (status, said) = attempt(site, node, "monitor", "");
                assert!(status == degraded && said.contains(part), "{status}: {said}");
                site.shell(node, &format!("sed -i '$d' {CONFIG}/{file}"));
                run(site, node, "validate-all");
                assert_eq!(attempt(site, node, "monitor", ""), (well, String::new()));
            }
        }
    });
}

#[test]
fn an_unreadable_note_is_no_good_news() {
    installed(2, |site| {
        begin(site);
        run(site, "beta", "follow");
        site.shell("beta", &format!("install -m 0 /dev/null {DATA}.lifesign/archive-probe"));
        let (status, said) = attempt(site, "beta", "validate-all", "alpha");
        assert!(status == 3 && said.contains("archive-probe"), "{status}: {said}");
        for replicas in ["beta", ""] {
            site.shell("alpha", &format!("chmod 0 {DATA}.lifesign/waiting"));
            assert_eq!(attempt(site, "alpha", "wait_for", replicas), (0, String::new()));
            let names = site.sql("alpha", "SHOW synchronous_standby_names");
            assert_eq!(names.is_empty(), replicas.is_empty(), "{names}");
        }
    });
}

#[test]
fn a_validation_needs_no_server_and_leaves_nothing() {
    installed(2, |site| {
        run(site, "beta", "validate-all");
        expect_refusal(site, "beta", "validate-all programs=/run", "/run/postgres cannot be run");
        expect_refusal(site, "beta", "validate-all user=nemo", "has no user nemo");
        for (change, part) in [
            (format!("echo listen_addresses=localhost >{CONFIG}/conf.d/z.conf"), "cover 10.77.0.2"),
            (format!("chmod 500 {DATA}/pg_wal"), "cannot write to"),
            (format!("echo work_mem = 64 MB >{CONFIG}/conf.d/z.conf"), "syntax error"),
        ] {
            site.shell("beta", &change);
            expect_refusal(site, "beta", "validate-all", part);
        }
        site.shell("beta", &format!("rm -r {CONFIG}/conf.d/z.conf {DATA}/*"));
        run(site, "beta", "validate-all");
        resize(site, "beta", "8m");
        expect_refusal(site, "beta", "validate-all", "is full");
        site.shell("beta", &format!("test ! -e {DATA}.lifesign"));
    });
}

#[test]
fn wait_for_succeeds_only_when_commits_really_wait() {
    installed(2, |site| {
        begin(site);
        assert_eq!(attempt(site, "alpha", "caught_up", "beta").0, 7);
        run(site, "beta", "follow");
        site.signal("alpha", "checkpointer", Signal::SIGSTOP);
        expect_refusal(site, "alpha", "wait_for", "has not taken effect");
        site.signal("alpha", "checkpointer", Signal::SIGCONT);
        site.sql("alpha", "ALTER SYSTEM SET synchronous_standby_names = ''");
        run(site, "alpha", "wait_for");
        site.block("beta", true);
        site.write_to("10.77.0.1");
        site.await_that("a commit waits", |site| {
            site.sql("alpha", "SELECT query FROM pg_stat_activity WHERE wait_event = 'SyncRep'")
                .contains("INSERT")
        });
        assert_ne!(attempt(site, "alpha", "caught_up", "beta").0, 0);
        site.shell("alpha", &format!("echo \"a slip's\" >{CONFIG}/conf.d/a.conf"));
        assert_eq!(attempt(site, "alpha", "monitor", "").0, 191);
        site.signal("alpha", "bin/postgres", Signal::SIGKILL);
        run(site, "alpha", "stop");
        assert_eq!(attempt(site, "alpha", "monitor", "").0, 7);
        assert!(site.acknowledged().is_empty());
    });
}

#[test]
fn a_history_that_differs_is_noticed_under_the_same_timeline() {
    installed(2, |site| {
        begin(site);
        run(site, "beta", "follow");
        run(site, "alpha", "demote");
        let before = run(site, "beta", "copy");
        for (node, values) in [("beta", "(9)"), ("alpha", "(1), (2), (3)")] {
            promote(site, node);
            site.sql(node, &format!("INSERT INTO rows VALUES {values}; CHECKPOINT"));
        }
        reboot(site, "beta");
        assert_eq!(run(site, "beta", "copy"), before);
        run(site, "beta", "follow");
        assert_ne!(run(site, "beta", "copy"), before);
        assert_eq!(rows(site, "beta"), "1 2 3");
    });
}

#[test]
fn an_old_primary_is_rewound_after_a_change_of_the_key() {
    installed(2, |site| {
        site.shell("alpha", &format!("echo max_connections=120 >{CONFIG}/conf.d/a.conf"));
        begin(site);
        run(site, "beta", "follow");
        site.trial.write("key", lifesign_system_tests::trial::OTHER_KEY);
        expect_refusal(site, "beta", "follow", "password authentication failed");
        site.sql("alpha", "CHECKPOINT");
        run(site, "alpha", "wait_for");
        run(site, "beta", "follow");
        promote(site, "beta");
        site.sql("alpha", &format!("{ALONE}; INSERT INTO rows VALUES (9)"));
        site.sql("beta", "INSERT INTO rows VALUES (1)");
        reboot(site, "alpha");
        let before = run(site, "alpha", "copy");
        run(site, "alpha", "follow");
        assert_ne!(run(site, "alpha", "copy"), before);
        assert_eq!(rows(site, "alpha"), "1");
        site.shell("alpha", &format!("grep pg_rewind {DATA}/backup_label.old"));
        site.shell("alpha", &format!("test -f {DATA}.lifesign/aside/global/pg_control"));
    });
}

#[test]
fn tablespaces_and_disks_of_their_own_are_copied_and_set_aside() {
    installed(2, |site| {
        let data = site.disk("beta").join(format!("lib/{}/main", site.version));
        fs::rename(&data, data.with_file_name("old")).unwrap();
        fs::create_dir(&data).unwrap();
        mount(Some("disk"), &data, Some("tmpfs"), MsFlags::empty(), Some("")).unwrap();
        site.shell(
            "beta",
            &format!("cd {DATA}; mv ../old/pg_wal ..; cp -a ../old/. .; ln -s ../pg_wal"),
        );
        begin(site);
        let place = "/var/lib/postgresql/a=b c";
        site.shell("alpha", &format!("install -d -o postgres '{place}'"));
        site.sql("alpha", &format!("CREATE TABLESPACE more LOCATION '{place}'"));
        site.sql("alpha", "ALTER TABLE rows SET TABLESPACE more; INSERT INTO rows VALUES (1)");
        // PostgreSQL only warns of a location in the data directory.
        let place = format!("/var/lib/postgresql/{}/main/inner", site.version);
        site.shell("alpha", &format!("install -d -o postgres {place}"));
        site.sql("alpha", &format!("CREATE TABLESPACE inside LOCATION '{place}'"));
        site.sql("alpha", "CREATE TABLE seven TABLESPACE inside AS SELECT 7");
        run(site, "beta", "follow");
        promote(site, "beta");
        site.sql("beta", "INSERT INTO rows VALUES (9); CHECKPOINT");
        run(site, "beta", "demote");
        run(site, "beta", "follow");
        assert_eq!(rows(site, "beta"), "1");
        // As a power cut leaves it while the data is moved aside, and while the new is moved in.
        for state in ["rm -r aside; mkdir aside; mv ../main/base aside; >moving", ">incomplete"] {
            run(site, "beta", "stop");
            site.shell("beta", &format!("cd {DATA}.lifesign; {state}; chown -R postgres ."));
            run(site, "beta", "start");
            assert_eq!(run(site, "beta", "monitor") + &run(site, "beta", "score"), "0");
            expect_refusal(site, "beta", "copy", "no complete copy");
            run(site, "beta", "validate-all");
            run(site, "beta", "follow");
            assert_eq!(rows(site, "beta"), "1");
            assert_eq!(site.sql("beta", "TABLE seven"), "7");
            site.shell("beta", &format!("test -L {DATA}/pg_wal"));
            site.shell(
                "beta",
                &format!("cd {DATA}.lifesign/aside; ls base/1 pg_wal/0* pg_tblspc/*/PG_*"),
            );
        }
    });
}

#[test]
fn a_primary_that_crashed_amid_many_savepoints_is_promoted_again() {
    installed(2, |site| {
        begin(site);
        let open = "SAVEPOINT s; INSERT INTO rows VALUES (9); ".repeat(100);
        let crash = format!("\\! /usr/lib/postgresql/15/bin/pg_ctl stop -m immediate -D {DATA}");
        site.sql(
            "alpha",
            &format!("INSERT INTO rows VALUES (1); BEGIN; {open}CHECKPOINT;\n{crash}"),
        );
        run(site, "alpha", "demote");
        run(site, "alpha", "copy");
        assert_ne!(run(site, "alpha", "score"), "0");
        assert!(site.shell("alpha", "pg_isready || true").contains("rejecting"));
        promote(site, "alpha");
        assert_eq!(rows(site, "alpha"), "1");
    });
}

#[test]
fn debians_commands_reload_and_restart_without_making_a_second_primary() {
    installed(2, |site| {
        begin(site);
        run(site, "beta", "follow");
        let change = format!("printf 'max_connections=120\\nwork_mem=7MB' >{CONFIG}/conf.d/a.conf");
        site.shell("alpha", &format!("{change}; pg_ctlcluster 15 main reload"));
        site.await_that("it has reloaded", |site| site.sql("alpha", "SHOW work_mem") == "7MB");
        site.shell("alpha", "pg_ctlcluster 15 main restart");
        assert_eq!(site.sql("alpha", "SELECT pg_is_in_recovery()"), "t");
        expect_refusal(site, "alpha", "monitor", "not started by lifesign");
        begin(site);
        run(site, "beta", "follow");
        assert_eq!(site.sql("beta", "SHOW max_connections"), "120");
    });
}

#[test]
fn the_manual_decides_on_each_setting_for_recovery_replication_and_wal() {
    installed(2, |site| {
        run(site, "alpha", "start");
        let names = site.sql(
            "alpha",
            "SELECT name FROM pg_settings WHERE context <> 'internal' \
             AND (category ~ '^(Write-Ahead Log|Replication|Error Handling)' \
             OR name ~ 'wal|recovery|replica|standby|checkpoint')",
        );
        let page = include_str!("../../../../linux/docs/postgres.md");
        let (_, table) = page.split_once("| Decision |").unwrap();
        let cells =
            table.lines().take_while(|it| !it.is_empty()).filter_map(|it| it.split('|').nth(2));
        let decided: Vec<&str> = cells.flat_map(|it| it.split('`').skip(1).step_by(2)).collect();
        let count = |name: &str| decided.iter().filter(|it| **it == name).count();
        let open: Vec<&str> = names.lines().filter(|name| count(name) != 1).collect();
        assert!(names.lines().count() > 60 && open.is_empty(), "{open:?}");
    });
}

#[test]
fn neither_a_leftover_nor_a_reload_changes_what_the_guarantee_rests_on() {
    installed(2, |site| {
        let commit = format!("echo synchronous_commit=remote_apply >{CONFIG}/conf.d/a.conf");
        site.shell("alpha", &commit);
        let target = "recovery_target_time='2024-03-01 12:00:00+00'";
        site.shell("beta", &format!("echo \"{target}\" >{CONFIG}/conf.d/a.conf"));
        begin(site);
        run(site, "beta", "follow");
        site.sql("alpha", "ALTER SYSTEM SET synchronous_commit = local");
        site.sql("alpha", "ALTER SYSTEM SET work_mem = '7MB'; SELECT pg_reload_conf()");
        site.await_that("it has reloaded", |site| site.sql("alpha", "SHOW work_mem") == "7MB");
        assert_eq!(site.sql("alpha", "SHOW synchronous_commit"), "remote_apply");
        for who in ["DATABASE postgres", "DATABASE template1", "ROLE postgres", "ROLE ALL"] {
            site.sql("alpha", &format!("ALTER {who} SET synchronous_commit = 'Off'"));
            let (status, said) = attempt(site, "alpha", "monitor", "");
            assert_eq!(status, 191, "{who}: {said}");
            site.sql("alpha", said.split('`').nth(1).unwrap());
            assert_eq!(attempt(site, "alpha", "monitor", "").0, 8, "{who}");
        }
        run(site, "alpha", "wait_for");
        site.sql("alpha", "INSERT INTO rows VALUES (1)");
        run(site, "alpha", "stop");

        // As an earlier release has started it.
        let options =
            format!("-o --config_file={DATA}.lifesign/postgresql.conf -l /run/postgresql/log");
        let pg_ctl = "runuser -u postgres -- /usr/lib/postgresql/15/bin/pg_ctl";
        site.shell(
            "beta",
            &format!("{pg_ctl} stop -D {DATA}; {pg_ctl} start -D {CONFIG} {options}"),
        );
        expect_refusal(site, "beta", "monitor", "fsync");
        expect_refusal(site, "beta", "promote", "fsync");
        run(site, "beta", "start");
        promote(site, "beta");
        assert_eq!(rows(site, "beta"), "1");
    });
}

#[test]
fn no_standby_is_current_while_another_receiver_has_its_name() {
    installed(2, |site| {
        begin(site);
        run(site, "beta", "follow");
        run(site, "alpha", "caught_up");
        site.shell(
            "alpha",
            "install -d -o postgres /run/wal; PGAPPNAME=Lifesign_beta setsid -f runuser -u postgres \
             -- /usr/lib/postgresql/15/bin/pg_receivewal -n -D /run/wal </dev/null >/dev/null 2>&1",
        );
        let other = "FROM pg_stat_replication WHERE usename = 'postgres'";
        let count = |site: &mut Site| site.sql("alpha", &format!("SELECT count(*) {other}"));
        site.await_that("it has connected", |site| count(site) == "1");
        assert_eq!(attempt(site, "alpha", "caught_up", "beta").0, 1);
        assert_eq!(attempt(site, "alpha", "monitor", "").0, 191);
        site.sql("alpha", &format!("SELECT pg_terminate_backend(pid) {other}"));
        site.await_that("it has gone", |site| count(site) == "0");
        run(site, "alpha", "caught_up");
        assert_eq!(attempt(site, "alpha", "monitor", "").0, 8);
    });
}

/// Pauses the replay on beta, and has it receive what `sql` writes. Returns where that begins.
fn receive_unreplayed(site: &mut Site, sql: &str) -> u64 {
    begin(site);
    run(site, "beta", "follow");
    run(site, "alpha", "wait_for");
    site.sql("beta", "SELECT pg_wal_replay_pause()");
    site.await_that("it has paused", |site| {
        site.sql("beta", "SELECT pg_get_wal_replay_pause_state()") == "paused"
    });
    assert_eq!(attempt(site, "beta", "monitor", "").0, 190);
    // The standby may have read its current page already.
    site.sql("alpha", "SELECT pg_switch_wal(); INSERT INTO rows VALUES (1)");
    let position = site.sql("alpha", "SELECT pg_current_wal_insert_lsn() - '0/0'");
    site.sql("alpha", sql);
    site.trial.crash("alpha");
    position.parse().unwrap()
}

/// Overwrites 64 KiB of beta's WAL from a position of timeline 2 on.
fn damage(site: &mut Site, at: u64, source: &str) {
    let (file, offset) = (format!("{DATA}/pg_wal/00000002{:016X}", at >> 24), at & 0xff_ffff);
    let how = "bs=64k count=1 conv=notrunc oflag=seek_bytes";
    site.shell("beta", &format!("test -f {file}; dd if={source} of={file} seek={offset} {how}"));
}

#[test]
fn a_promotion_waits_for_all_that_was_received_even_after_a_restart() {
    installed(2, |site| {
        let at = receive_unreplayed(site, "INSERT INTO rows VALUES (2)");
        site.shell("beta", &format!("cp -a {DATA}/pg_wal /run/wal"));
        damage(site, at, "/dev/urandom");
        for _ in 0..2 {
            run(site, "beta", "wait_for");
            let (status, said) = attempt_within(site, "beta", ("promote", ""), 3000);
            assert!(status == 1 && said.contains("main.lifesign/received"), "{status}: {said}");
            assert_eq!(site.sql("beta", "SELECT pg_is_in_recovery()"), "t");
            run(site, "beta", "stop");
            run(site, "beta", "start");
        }
        site.shell("beta", &format!("cp -a /run/wal/0* {DATA}/pg_wal"));
        promote(site, "beta");
        assert_eq!(rows(site, "beta"), "1 2");
    });
}

#[test]
fn a_record_that_has_arrived_in_part_does_not_hold_a_promotion_up() {
    installed(2, |site| {
        let at = receive_unreplayed(
            site,
            "SELECT pg_logical_emit_message(true, '', repeat('a', 50000))",
        );
        // As if the primary had died when it had sent three pages.
        let end = at.next_multiple_of(8192) + 2 * 8192;
        run(site, "beta", "stop");
        damage(site, end, "/dev/zero");
        site.shell("beta", &format!("echo {end} >{DATA}.lifesign/received"));
        run(site, "beta", "start");
        promote(site, "beta");
        assert_eq!(rows(site, "beta"), "1");
    });
}

#[test]
fn nothing_is_created_below_a_mount_point_that_lacks_its_volume() {
    installed(2, |site| {
        begin(site);
        let (lib, volume) = (site.disk("beta").join("lib"), site.disk("beta").join("volume"));
        let (version, list) =
            (lib.join(&site.version), "find /var/lib/postgresql -printf '%p %s\n'");
        let data = version.join("main");
        // The root disk has what the package has initialised, an empty data directory, or none.
        for (point, is_emptied) in [(&data, false), (&data, true), (&version, true)] {
            site.shell("beta", &format!("cp -a {point:?} {volume:?}"));
            if is_emptied {
                site.shell("beta", &format!("rm -rf {point:?}/*"));
            }
            let attach =
                || mount(Some(&volume), point, None::<&str>, MsFlags::MS_BIND, None::<&str>);
            attach().unwrap();
            run(site, "beta", "start");
            run(site, "beta", "follow");
            run(site, "beta", "copy");
            site.trial.crash("beta");
            site.trial.lab().set_cables("beta", true);
            umount2(point, MntFlags::MNT_DETACH).unwrap();
            let before = site.shell("beta", list);
            assert_eq!(attempt(site, "beta", "monitor", "").0, 7);
            for action in ["start", "follow", "copy", "score", "promote"] {
                expect_refusal(site, "beta", action, "beta.db.volumes");
            }
            assert_eq!(site.shell("beta", list), before);

            // The manual's way to a new copy.
            attach().unwrap();
            site.shell("beta", &format!("rm -r {DATA}/*"));
            run(site, "beta", "start");
            run(site, "beta", "follow");
            assert_eq!(rows(site, "beta"), "");
            run(site, "beta", "stop");
            umount2(point, MntFlags::MNT_DETACH).unwrap();
            site.shell("beta", &format!("rm -r {volume:?}"));
            fs::remove_file(site.trial.cluster().directory().join("beta.db.volumes")).unwrap();
        }
    });
}

#[test]
fn a_configuration_in_the_data_directory_outlasts_a_copy_and_a_rewind() {
    installed(2, |site| {
        let with = |action: &str| format!("{action} config={DATA}/postgresql.conf");
        let promote = |site: &mut Site, node: &str| {
            for action in ["wait_for", "promote", "wait_for"] {
                assert_eq!(attempt(site, node, &with(action), ""), (0, String::new()));
            }
        };
        for node in ["alpha", "beta"] {
            let own = format!("echo cluster_name={node} >postgresql.conf; chown postgres *.conf");
            site.shell(node, &format!("cd {DATA}; cp {CONFIG}/pg_[hi]*.conf .; {own}"));
            run(site, node, &with("start"));
        }
        promote(site, "alpha");
        site.sql("alpha", &format!("{TABLE}; CHECKPOINT"));
        run(site, "beta", &with("follow"));
        promote(site, "beta");
        site.sql("alpha", "INSERT INTO rows VALUES (9)");
        site.sql("beta", "INSERT INTO rows VALUES (1)");
        run(site, "alpha", &with("demote"));
        run(site, "alpha", &with("follow"));
        site.shell("alpha", &format!("grep pg_rewind {DATA}/backup_label.old"));
        for node in ["alpha", "beta"] {
            assert_eq!([rows(site, node), site.sql(node, "SHOW cluster_name")], ["1", node]);
        }
    });
}

#[test]
fn a_prepared_transaction_outlasts_a_failover_to_a_node_that_allows_none() {
    installed(2, |site| {
        site.set("alpha", "max_prepared_transactions = 5");
        begin(site);
        site.sql("alpha", "BEGIN; INSERT INTO rows VALUES (1); PREPARE TRANSACTION 'one'");
        run(site, "beta", "follow");
        promote(site, "beta");
        site.sql("beta", "COMMIT PREPARED 'one'");
        assert_eq!(rows(site, "beta"), "1");
    });
}

/// `DROP DATABASE` in a dump has the same lock while it waits for the clients to leave.
#[test]
fn a_primary_whose_logins_wait_for_a_lock_is_degraded_and_has_not_failed() {
    installed(2, |site| {
        begin(site);
        site.shell(
            "alpha",
            "setsid -f runuser -u postgres -- psql -d template1 -c BEGIN \
             -c 'ALTER DATABASE postgres RENAME TO other' -c '\\! sleep 99' >/dev/null 2>&1",
        );
        site.await_that("it is locked", |site| !site.processes("alpha", "sleep\x0099").is_empty());
        let (status, said) = attempt_within(site, "alpha", ("monitor", ""), 5000);
        assert_eq!(status, 191, "{said}");
    });
}

/// Starts a receiver on `node` with the name and the password of beta's standby.
fn start_namesake(site: &mut Site, node: &str) {
    let password = site.shell("beta", &format!("cut -d: -f5 {DATA}.lifesign/password"));
    site.shell(
        node,
        &format!(
            "mkdir -p /run/wal; PGAPPNAME=lifesign_beta PGPASSWORD={password} setsid -f \
             /usr/lib/postgresql/15/bin/pg_receivewal --synchronous -D /run/wal -h 10.77.0.1 \
             -U lifesign_replication </dev/null >/dev/null 2>&1"
        ),
    );
    await_senders(site, "2");
}

fn await_senders(site: &mut Site, count: &str) {
    let query = "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'";
    site.await_that("so many stream", |site| site.sql("alpha", query) == count);
}

fn is_shut_out(site: &mut Site, node: &str) -> bool {
    let login = "psql 'host=10.77.0.1 user=lifesign_replication replication=true' -wc ''";
    site.shell(node, &format!("{login} 2>&1 || true")).contains("rejects")
}

#[test]
fn a_machine_that_is_no_node_is_shut_out_before_any_standby_streams() {
    installed(3, |site| {
        site.shell("alpha", &format!("echo host replication all all trust >>{CONFIG}/pg_hba.conf"));
        begin(site);
        assert!(is_shut_out(site, "gamma"));
        run(site, "beta", "follow");
        // As configuration management would.
        let open = format!("sed -i /lifesign_replication.all/d {CONFIG}/pg_hba.conf");
        site.shell("alpha", &format!("{open}; pg_ctlcluster 15 main reload"));
        start_namesake(site, "gamma");
        assert_eq!(attempt(site, "alpha", "caught_up", "beta").0, 1);
        assert_eq!(attempt(site, "alpha", "wait_for", "").0, 0);
        await_senders(site, "1");
        assert!(is_shut_out(site, "gamma"));
        run(site, "beta", "follow");
        run(site, "alpha", "caught_up");
    });
}

/// Listens on PostgreSQL's port, asks each client for its password, and notes the answer.
const ASKER: &str = "import socket
server = socket.create_server(('', 5432))
print(flush=True)
while True:
    client = server.accept()[0]
    try:
        while len(client.recv(999)) == 8: client.send(b'N')
        client.send(b'R' + (8).to_bytes(4, 'big') + (3).to_bytes(4, 'big'))
        answer = client.recv(999)
    except OSError: answer = b''
    print(answer, file=open('/run/answers', 'a'), flush=True)
    client.close()";

#[test]
fn a_program_that_takes_the_port_of_a_stopped_primary_is_told_no_password() {
    for ssl in ["on", "off"] {
        installed(2, |site| {
            site.set("alpha", &format!("ssl = {ssl}"));
            begin(site);
            run(site, "beta", "follow");
            let monitor = attempt(site, "beta", "monitor", "alpha LIFESIGN_HOLDER=alpha");
            assert_eq!(monitor, (0, String::new()));
            run(site, "alpha", "stop");
            site.shell("alpha", &format!("setsid -f python3 -c \"{ASKER}\" 2>&1 | head -1"));
            let answers = |site: &mut Site| site.shell("alpha", "cat /run/answers 2>&- || true");
            site.await_that("the receiver has come", |site| !answers(site).is_empty());
            let password = site.shell("beta", &format!("cut -d: -f5 {DATA}.lifesign/password"));
            assert!(!answers(site).contains(&password), "ssl = {ssl}");
        });
    }
}

#[test]
fn a_standby_stays_well_when_the_primary_switches_tls_off_under_its_stream() {
    installed(2, |site| {
        site.set("alpha", "ssl = on");
        begin(site);
        run(site, "beta", "follow");
        site.set("alpha", "ssl = off");
        site.shell("alpha", "pg_ctlcluster 15 main reload");
        site.await_that("TLS is off", |site| site.sql("alpha", "SHOW ssl") == "off");
        let encrypted = "SELECT ssl FROM pg_stat_ssl JOIN pg_stat_replication USING (pid)";
        assert_eq!(site.sql("alpha", encrypted), "t");
        let monitor = attempt(site, "beta", "monitor", "alpha LIFESIGN_HOLDER=alpha");
        assert_eq!(monitor, (0, String::new()));
    });
}

#[test]
fn a_namesake_at_the_address_of_a_standby_does_not_count_when_it_is_left_alone() {
    installed(2, |site| {
        begin(site);
        run(site, "beta", "follow");
        start_namesake(site, "beta");
        assert_eq!(attempt(site, "alpha", "caught_up", "beta").0, 1);
        assert_eq!(attempt(site, "alpha", "monitor", "").0, 191);
        run(site, "beta", "stop");
        await_senders(site, "1");
        assert_eq!(attempt(site, "alpha", "caught_up", "beta").0, 7);
    });
}

#[test]
fn a_standby_that_receives_nothing_says_so_and_its_password_is_set_again() {
    installed(2, |site| {
        begin(site);
        run(site, "beta", "follow");
        let monitor =
            |site: &mut Site| attempt(site, "beta", "monitor", "alpha LIFESIGN_HOLDER=alpha").0;
        assert_eq!(monitor(site), 0);
        site.sql(
            "alpha",
            "ALTER ROLE lifesign_replication PASSWORD 'other'; \
             SELECT pg_terminate_backend(pid, 5000) FROM pg_stat_replication",
        );
        site.await_that("it says so", |site| monitor(site) == 190);
        assert_eq!(attempt(site, "alpha", "wait_for", "").0, 0);
        site.await_that("it streams again", |site| monitor(site) == 0);
    });
}

#[test]
fn another_program_on_the_port_or_at_the_socket_is_named_and_not_spoken_to() {
    installed(2, |site| {
        let listen = |site: &mut Site, family: &str, address: &str| {
            let script = format!(
                "import socket, time; s = socket.socket(socket.{family}); s.bind({address}); \
                 s.listen(); print(flush=True); s.accept(); open('/run/spoken', 'w'); time.sleep(999)"
            );
            site.shell("beta", &format!("setsid -f python3 -c \"{script}\" 2>&1 | head -1"));
        };
        listen(site, "AF_INET", "('0.0.0.0', 5432)");
        expect_refusal(site, "beta", "start", "port 5432");
        expect_refusal(site, "beta", "validate-all", "port 5432");
        site.signal("beta", "socket.socket", Signal::SIGKILL);
        site.await_that("it has ended", |site| site.processes("beta", "socket.socket").is_empty());
        run(site, "beta", "start");
        site.shell("beta", "rm /run/postgresql/.s.PGSQL.5432");
        listen(site, "AF_UNIX", "'/var/run/postgresql/.s.PGSQL.5432'");
        expect_refusal(site, "beta", "monitor", ".s.PGSQL.5432");
        site.shell("beta", "test ! -e /run/spoken");
    });
}

#[test]
fn the_daemon_is_told_the_timeline_beside_the_score() {
    installed(2, |site| {
        begin(site);
        run(site, "beta", "follow");
        promote(site, "beta");
        site.sql("alpha", "INSERT INTO rows SELECT generate_series(1, 100000)");
        let [old, new] = ["alpha", "beta"].map(|node| {
            run(site, node, "demote");
            let copy = format!("LIFESIGN_NODE={node} {PROGRAM:?} replica postgres copy");
            let said = site.shell(node, &format!("{WANTS_TIMELINE}=1 {copy}"));
            assert_eq!(said.lines().last().unwrap(), run(site, node, "copy"));
            [read_timeline(&said).unwrap().into(), run(site, node, "score").parse::<u64>().unwrap()]
        });
        assert!(old < new && old[1] > new[1], "{old:?} {new:?}");
    });
}

#[test]
fn a_replica_that_receives_nothing_from_the_holder_says_so() {
    installed(2, |site| {
        let monitor = format!(
            "set +e; LIFESIGN_NODE=beta LIFESIGN_HOLDER=alpha LIFESIGN_SERVERS=alpha=10.77.0.1 \
             {PROGRAM:?} replica postgres monitor >/dev/null; echo $?"
        );
        begin(site);
        run(site, "beta", "follow");
        assert_eq!(site.shell("beta", &monitor), "0");
        run(site, "alpha", "stop");
        assert_eq!(site.shell("beta", &monitor), "190");
    });
}

#[test]
fn a_primary_is_found_after_its_data_directory_was_edited() {
    installed(2, |site| {
        begin(site);
        site.shell(
            "alpha",
            &format!("echo \"data_directory = '/srv'\" >>{CONFIG}/postgresql.conf"),
        );
        assert!(matches!(attempt(site, "alpha", "monitor", "").0, 8 | 191));
        run(site, "alpha", "demote");
        assert_eq!(site.sql("alpha", "SELECT pg_is_in_recovery()"), "t");
        run(site, "alpha", "stop");
        assert_eq!(
            site.shell("alpha", &format!("ls {DATA} | grep -c postmaster.pid || true")),
            "0"
        );
    });
}
