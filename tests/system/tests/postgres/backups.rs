//! The WAL archive through moves and crashes, and the manual's restore.

use lifesign_system_tests::postgres::archive::CAREFUL;
use lifesign_system_tests::postgres::{Site, printed};
use lifesign_tests::needs;
use nix::sys::signal::Signal;

use super::{AlertKind, await_warning, begin_on_alpha, installed, move_to, play, replace_database};

fn write_segments(site: &mut Site, primary: &str) {
    for _ in 0..2 {
        site.await_rows();
        site.sql(primary, "SELECT pg_switch_wal(); CHECKPOINT");
    }
}

#[test]
fn a_full_archive_is_shown_and_completed_by_a_new_copy_after_a_crash() {
    installed(2, |site| {
        site.archive_by(&format!("{CAREFUL}\nwal_keep_size = 0"));
        begin_on_alpha(site);
        site.back_up("alpha");
        site.shell("alpha", "touch /srv/full");
        write_segments(site, "alpha");
        await_warning(site, "alpha", "archive");
        site.trial.order("beta", &["reinit", "db"]);
        for is_current in [false, true] {
            site.await_that("it is copied", |site| super::is_lossless(site) == is_current);
        }
        write_segments(site, "alpha");
        site.sql("beta", "CHECKPOINT");
        site.trial.crash("alpha");
        site.shell("beta", "rm /srv/full");
        site.audit();
        site.audit_archive("beta");
    });
}

#[test]
fn an_archive_that_a_standby_has_no_way_to_read_is_not_verified() {
    installed(2, |site| {
        site.archive_by("archive_command = 'cp %p /srv/'");
        site.set("beta", "work_mem = 5MB");
        begin_on_alpha(site);
        site.await_archive("alpha");
        let said = site.trial.ask("beta", &["rehearse"]);
        assert!(said.contains("restore_command") && said.contains("work_mem"), "{said}");
    });
}

#[test]
fn an_archive_that_overwrites_nothing_goes_on_after_moves() {
    installed(2, |site| {
        site.archive_by(
            "archive_command = 'test ! -f /srv/%f && cp %p /srv/new && mv /srv/new /srv/%f'",
        );
        begin_on_alpha(site);
        site.back_up("alpha");
        move_to(site, "beta");
        site.await_archive("beta");
        site.set("alpha", "restore_command = 'cp /srv/%f %p'");
        move_to(site, "alpha");
        site.audit_archive("alpha");
    });
}

#[test]
fn a_timeline_that_a_trial_restore_has_archived_is_not_used_again() {
    installed(2, |site| {
        site.archive_by(CAREFUL);
        begin_on_alpha(site);
        site.back_up("alpha");
        site.shell(
            "alpha",
            "cd /var/lib/postgresql; touch 15/main/same-copy; cp -a /srv/base trial; cd trial
             mv standby.signal recovery.signal
             runuser -u postgres -- /usr/lib/postgresql/15/bin/postgres --single \
             -D /etc/postgresql/15/main --data_directory=$PWD postgres </dev/null
             gzip <pg_wal/00000003.history >/srv/00000003.history",
        );
        move_to(site, "beta");
        site.audit_archive("beta");
        // As after a crash between the placeholder and the promotion.
        site.shell("alpha", "cd /var/lib/postgresql/15/main; cp -a pg_wal/00000003.history new");
        site.shell("alpha", "cd /var/lib/postgresql/15/main; mv new pg_wal/00000005.history");
        site.trial.crash("alpha");
        site.trial.repair("alpha");
        site.set("alpha", "restore_command = 'sleep 600'");
        site.await_good();
        site.shell("alpha", "ls /var/lib/postgresql/15/main/same-copy");
        site.trial.crash("beta");
        site.audit();
    });
}

/// Each promotion renames the segment in which it happens.
#[test]
fn a_standby_streams_across_promotions_that_it_has_missed_within_one_segment() {
    installed(2, |site| {
        site.archive_by(CAREFUL);
        begin_on_alpha(site);
        site.shell("beta", "touch /var/lib/postgresql/15/main/same-copy");
        site.trial.crash("beta");
        site.await_rows();
        // One such segment is finished, and the other is still being written.
        for promotion in 0..4 {
            if promotion % 2 == 0 {
                site.sql("alpha", "SELECT pg_switch_wal()");
            }
            site.signal_database("alpha", Signal::SIGKILL);
            site.trial.await_nobody();
            site.await_rows();
        }
        site.trial.repair("beta");
        site.await_that("it is current", |site| super::is_lossless(site));
        site.shell("beta", "ls /var/lib/postgresql/15/main/same-copy");
        site.trial.crash("alpha");
        site.audit();
    });
}

#[test]
fn a_standby_with_an_archive_of_its_own_is_not_good() {
    installed(2, |site| {
        site.archive_by("archive_command = 'cp %p /var/log/postgresql/%f'");
        site.shell("alpha", "chown postgres /var/log/postgresql");
        begin_on_alpha(site);
        site.await_archive("alpha");
        await_warning(site, "beta", "archive");
        site.shell("alpha", "cp /var/log/postgresql/0* /srv; chown postgres /srv/0*");
        site.set("beta", "restore_command = 'echo >>/var/lib/postgresql/tries; sleep 60'");
        // After a try that counted as a success, the next would come in ten minutes.
        site.await_that("a command that hangs is tried again", |site| {
            site.shell("beta", "cat /var/lib/postgresql/tries 2>/dev/null | wc -l").trim() >= "2"
        });
        assert!(site.trial.alert_says("beta", AlertKind::ReplicaDegraded, "archive"));
        site.set("beta", "restore_command = 'cp /srv/%f %p'");
        assert_eq!(site.await_good(), "alpha");
        assert!(!site.trial.ask("beta", &["rehearse"]).contains("archive"));
    });
}

#[test]
fn pgbackrest_has_every_row_after_a_move_and_a_crash() {
    needs::program("pgbackrest");
    installed(2, |site| {
        let program = "env PGBACKREST_LOCK_PATH=/run/postgresql pgbackrest --no-config --stanza=db \
                       --repo1-path=/srv/repo --pg1-path=$PWD --log-level-file=off";
        site.archive_by(&format!(
            "archive_command = 'sleep 1; {program} archive-push %p'\n\
             restore_command = '{program} archive-get %f %p'"
        ));
        let run = format!("cd /var/lib/postgresql/15/main; runuser -u postgres -- {program}");
        site.shell("alpha", &format!("{run} --no-online stanza-create"));
        begin_on_alpha(site);
        site.back_up("alpha");
        move_to(site, "beta");
        write_segments(site, "beta");
        site.trial.crash("beta");
        site.audit();
        site.shell("alpha", &format!("{run} check"));
        site.audit_archive("alpha");
    });
}

#[test]
fn pgbackrest_restores_to_a_time_as_printed() {
    needs::program("pgbackrest");
    installed(2, |site| {
        let settings = "[global]\nrepo1-path=/srv/repo\nlock-path=/run/postgresql\n\
            log-level-file=off\nstart-fast=y\n[db]\npg1-path=/var/lib/postgresql/15/main";
        let file = "PGBACKREST_CONFIG=/srv/pgbackrest.conf";
        let program = format!("env {file} pgbackrest --stanza=db");
        site.shell("alpha", &format!("echo '{settings}' >/srv/pgbackrest.conf"));
        site.archive_by(&format!(
            "archive_command = '{program} archive-push %p'\n\
             restore_command = '{program} archive-get %f %p'"
        ));
        site.shell("alpha", &format!("runuser -u postgres -- {program} --no-online stanza-create"));
        begin_on_alpha(site);
        site.shell("alpha", &format!("runuser -u postgres -- {program} backup; sleep 1"));
        site.sql("alpha", "CREATE TABLE orders AS SELECT 7");
        move_to(site, "beta");
        let time = site.sql("beta", "SELECT now()");
        site.sql("beta", "DROP TABLE orders");
        site.await_archive("beta");
        let recipe = printed("From pgBackRest", "sh").replace("2030-01-31 11:55:00+00", &time);
        site.shell("alpha", &format!("export {file}\n{recipe}"));
        play(site, printed("Putting it into service", "sh"));
        replace_database(site, "restored");
        assert_eq!(site.sql("beta", "SELECT * FROM orders"), "7");
        site.await_archive("alpha");
        site.shell(
            "beta",
            "! grep restore_command /var/lib/postgresql/15/main/postgresql.auto.conf",
        );
    });
}

#[test]
fn the_manual_restores_to_a_time_that_the_archive_has() {
    installed(2, |site| {
        site.archive_by(CAREFUL);
        begin_on_alpha(site);
        site.back_up("alpha");
        site.sql("alpha", "CREATE TABLE orders AS SELECT 7");
        move_to(site, "beta");
        let time = site.sql("beta", "SELECT now()");
        site.sql("beta", "DROP TABLE orders");
        site.await_archive("beta");
        let recover = |time: &str| {
            printed("Restoring to a point in time", "sh").replace("2030-01-31 11:55:00+00", time)
        };
        let late = format!("! sh -e <<'END'\n{}END", recover("2999-01-01"));
        assert!(site.shell("alpha", &late).contains("recovery target"));
        site.audit();
        site.shell("alpha", &recover(&time));
        play(site, printed("Putting it into service", "sh"));
        replace_database(site, "restored");
        assert_eq!(site.sql("beta", "SELECT * FROM orders"), "7");
        site.await_archive("alpha");
    });
}

#[test]
fn a_restore_over_a_disabled_primary_is_not_undone_by_its_standby() {
    installed(2, |site| {
        begin_on_alpha(site);
        site.trial.order("alpha", &["disable", "db"]);
        site.shell("alpha", "cd /var/lib/postgresql/15; mv main old; cp -a old main");
        site.shell("alpha", "pg_ctlcluster 15 main start");
        site.sql("alpha", "CREATE TABLE restored AS SELECT 7");
        site.shell("alpha", "pg_ctlcluster 15 main stop");
        let _said = site.trial.ask("alpha", &["enable", "db"]);
        site.await_that("both wait", |site| {
            site.trial.alert_says("alpha", AlertKind::ReplicaFailed, "main.lifesign/left")
                && site.trial.has_alert("beta", AlertKind::ReplicaBarred, "db")
        });
        assert_eq!(site.sql("beta", "SELECT pg_is_in_recovery()"), "t");
        site.trial.order("alpha", &["disable", "db"]);
        site.shell("alpha", "cd /var/lib/postgresql/15; mv main restored && mkdir main");
        play(site, printed("Putting it into service", "sh"));
        replace_database(site, "restored");
        assert_eq!(site.sql("beta", "TABLE restored"), "7");
    });
}
