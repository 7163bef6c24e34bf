//! The routine work of the manual, as printed.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;

use lifesign_system_tests::postgres::{CLIENT_RULE, Site, printed};
use lifesign_tests::needs;
use nix::mount::{MsFlags, mount};

use super::{
    await_warning, begin_on_alpha, installed, is_lossless, move_to, play, replace_database,
};

fn bind(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    mount(Some(from), to, None::<&str>, MsFlags::MS_BIND | MsFlags::MS_REC, None::<&str>).unwrap();
}

/// Gives the servers programs of PostgreSQL that the test may change.
fn own_programs(site: &mut Site) {
    site.shell("alpha", "cp -a /usr/lib/postgresql /srv/programs");
    bind(&site.trial.cluster().directory().join("srv/programs"), Path::new("/usr/lib/postgresql"));
}

fn restart_as_printed(site: &mut Site) {
    let (stop, rest) = printed("Restarting", "sh").split_once('\n').unwrap();
    play(site, stop);
    for is_current in [false, true] {
        site.await_that("the standby restarts", |site| is_lossless(site) == is_current);
    }
    play(site, rest);
    assert_eq!(site.await_good(), "beta");
}

#[test]
fn a_restart_is_asked_for_and_lowers_max_connections_or_updates_the_program() {
    installed(2, |site| {
        own_programs(site);
        begin_on_alpha(site);
        site.set("alpha", "work_mem = 7MB");
        for node in ["alpha", "beta"] {
            site.set(node, "max_connections = 50\nsynchronous_commit = remote_apply");
            site.shell(node, "pg_ctlcluster 15 main reload");
            await_warning(site, node, "max_connections, synchronous_commit");
        }
        restart_as_printed(site);
        assert_eq!(["alpha", "beta"].map(|it| site.sql(it, "SHOW max_connections")), ["50"; 2]);
        assert!(site.trial.ask("beta", &["rehearse"]).contains("work_mem"));
        move_to(site, "alpha");
        site.shell("alpha", "cd /usr/lib/postgresql/15/bin; cp postgres new; mv new postgres");
        await_warning(site, "alpha", "program");
        restart_as_printed(site);
        site.audit();
    });
}

#[test]
fn only_a_standby_beside_a_primary_is_copied_again_even_if_it_cannot_start() {
    installed(2, |site| {
        begin_on_alpha(site);
        let is_refused = |site: &Site, node| {
            let control = site.trial.cluster().control(node);
            let words = ["reinit", "db", "--control", control.to_str().unwrap()];
            site.trial.run_program(&words).status.code() == Some(1)
        };
        assert!(is_refused(site, "alpha"));
        site.trial.crash("beta");
        site.shell("beta", "cd /var/lib/postgresql/15/main; rm pg_wal/0*; cp -p PG_VERSION old");
        site.trial.repair("beta");
        site.await_that("it knows the primary", |site| !is_refused(site, "beta"));
        assert_eq!(site.await_good(), "alpha");
        site.shell("beta", "cd /var/lib/postgresql/15; ls main.lifesign/aside/old; ! ls main/old");
        site.trial.order("beta", &["disable", "db"]);
        assert!(is_refused(site, "alpha") && is_refused(site, "beta"));
    });
}

#[test]
fn a_dump_is_loaded_and_what_is_written_by_hand_while_disabled_stays() {
    installed(2, |site| {
        begin_on_alpha(site);
        site.shell("alpha", "runuser -u postgres -- pg_dumpall --clean -f /srv/dump.sql");
        play(site, printed("Loading a dump", "sh"));
        // That is what it does to a database `postgres` without clients.
        site.sql("alpha", "DROP OWNED BY lifesign_replication");
        move_to(site, "beta");
        site.trial.order("alpha", &["disable", "db"]);
        site.shell("beta", "pg_ctlcluster 15 main start; sleep 5");
        site.sql("beta", "CREATE TABLE by_hand AS SELECT 7");
        site.shell("beta", "pg_ctlcluster 15 main stop");
        site.trial.order("alpha", &["enable", "db"]);
        assert_eq!(site.await_good(), "beta");
        assert_eq!(site.sql("alpha", "SELECT * FROM by_hand"), "7");
    });
}

#[test]
fn a_move_and_a_stop_of_the_daemon_begin_with_a_checkpoint() {
    installed(2, |site| {
        begin_on_alpha(site);
        for (from, to) in [("alpha", "beta"), ("beta", "alpha")] {
            site.shell(from, "for log in /var/log/postgresql/*.log; do : >$log; done");
            match from {
                "alpha" => move_to(site, to),
                _ => site.trial.cluster().signal(from, nix::sys::signal::SIGTERM).unwrap(),
            }
            super::await_holder(site, to);
            let log = site.shell(from, "cat /var/log/postgresql/*.log");
            let (before, _) = log.split_once("fast shutdown request").unwrap();
            assert!(before.contains("immediate force wait"), "{log}");
        }
        site.audit();
    });
}

#[test]
fn slots_leave_a_former_primary_and_a_lost_one_is_shown() {
    installed(2, |site| {
        ["alpha", "beta"].into_iter().for_each(|node| site.set(node, "wal_level = logical"));
        begin_on_alpha(site);
        site.sql("alpha", "SELECT pg_create_physical_replication_slot('barman', true)");
        site.sql("alpha", "SELECT pg_create_logical_replication_slot('feed', 'pgoutput')");
        await_warning(site, "beta", "feed");
        site.trial.order("beta", &["takeover", "db"]);
        await_warning(site, "alpha", "lost-slots");
        let slots = "SELECT slot_name FROM pg_replication_slots WHERE NOT temporary";
        assert_eq!(["alpha", "beta"].map(|node| site.sql(node, slots)), ["", "barman"]);
        site.shell("alpha", "rm /var/lib/postgresql/15/main.lifesign/lost-slots");
        site.await_good();
    });
}

#[test]
fn slots_of_backup_programs_are_made_again_after_a_crash() {
    installed(2, |site| {
        begin_on_alpha(site);
        site.sql("alpha", "SELECT pg_create_physical_replication_slot('barman', true)");
        site.sql("alpha", "SELECT pg_create_physical_replication_slot('surplus', true)");
        // Of the ten slots of beta, two stay free.
        let own = "SELECT pg_create_physical_replication_slot('s' || generate_series(1, 8))";
        site.sql("beta", own);
        site.await_that("the standby knows them", |site| {
            let note = "cat /var/lib/postgresql/15/main.lifesign/physical-slots || true";
            site.shell("beta", note).contains("surplus")
        });
        site.trial.crash("alpha");
        site.audit();
        let slots = "SELECT slot_name FROM pg_replication_slots WHERE restart_lsn IS NOT NULL";
        site.await_that("it keeps WAL", |site| site.sql("beta", slots) == "barman");
        await_warning(site, "beta", "surplus");
        for name in ["lost-slots", "physical-slots"] {
            let note = format!("/var/lib/postgresql/15/main.lifesign/{name}");
            site.shell("beta", &format!("rm -f {note}; umask 777; echo late >{note}"));
            await_warning(site, "beta", &format!("{name}: "));
        }
        site.sql("beta", "SELECT pg_drop_replication_slot('barman')");
        site.shell("beta", "chmod 644 /var/lib/postgresql/15/main.lifesign/*-slots");
        site.await_that("the note was kept", |site| site.sql("beta", slots) == "late");
    });
}

#[test]
fn the_newest_version_comes_by_pg_upgrade_and_keeps_a_subscriber() {
    let newest = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../target/tools/postgresql");
    if !newest.exists() {
        needs::skip("no PostgreSQL 18; `tests/install soak` gets it with micromamba");
    }
    installed(2, |site| {
        own_programs(site);
        bind(&newest, Path::new("/usr/lib/postgresql/18"));
        begin_on_alpha(site);
        play(site, printed("A major upgrade", "sh"));
        "18".clone_into(&mut site.version);
        for node in ["alpha", "beta"] {
            site.set(node, printed("Replication slots", "ini"));
            site.shell(
                node,
                "echo host all postgres all trust >>/etc/postgresql/18/main/pg_hba.conf",
            );
        }
        replace_database(site, "postgres18");
        site.audit();
        subscribe(site);
        move_to(site, "beta");
        site.trial.crash("beta");
        site.audit();
        let rows: Vec<u64> = site.acknowledged().iter().map(|row| row.number).collect();
        let lacks = format!("\\c - - - 5440\nSELECT unnest(ARRAY{rows:?}) EXCEPT TABLE rows");
        site.await_that("the subscriber has all", |site| site.sql("alpha", &lacks).is_empty());
    });
}

/// Lays files over a folder of this machine, for this test alone.
fn overlay(site: &Site, folder: &str) {
    let [upper, work] = ["upper", "work"].map(|it| site.disk("alpha").join(it).join(&folder[1..]));
    [&upper, &work].into_iter().for_each(|it| fs::create_dir_all(it).unwrap());
    let options =
        format!("lowerdir={folder},upperdir={},workdir={}", upper.display(), work.display());
    mount(Some("overlay"), folder, Some("overlay"), MsFlags::empty(), Some(&*options)).unwrap();
}

#[test]
fn red_hat_s_folders_are_found_without_a_parameter() {
    installed(2, |site| {
        ["/usr", "/var/lib"].into_iter().for_each(|folder| overlay(site, folder));
        let version = &site.version;
        symlink(format!("lib/postgresql/{version}"), format!("/usr/pgsql-{version}")).unwrap();
        symlink("postgresql", "/var/lib/pgsql").unwrap();
        let data = format!("/var/lib/pgsql/{version}/data");
        let initdb = format!("runuser -u postgres -- /usr/pgsql-{version}/bin/initdb -N {data}");
        for node in site.nodes.clone() {
            site.shell(node, "rm -r /etc/postgresql/* /var/lib/postgresql/*");
            site.shell(node, &format!("{initdb}; echo {CLIENT_RULE} >>{data}/pg_hba.conf"));
        }
        let first = site.begin();
        let second = site.other(first);
        move_to(site, second);
        site.trial.crash(second);
        site.audit();
        site.trial.repair(second);
        assert_eq!(site.await_good(), first);
    });
}

/// Starts a subscriber beside alpha's server, and waits until a failover would keep its slot.
fn subscribe(site: &mut Site) {
    site.shell("alpha", "pg_createcluster 18 feed -p 5440 --start");
    site.sql(
        "alpha",
        "CREATE PUBLICATION feed FOR TABLE rows;\n\\c - - - 5440\n\
         CREATE TABLE rows (number bigint); CREATE SUBSCRIPTION feed \
         CONNECTION 'host=10.77.0.100 port=5432' PUBLICATION feed WITH (failover)",
    );
    let synced = "SELECT slot_name FROM pg_replication_slots WHERE synced AND NOT temporary";
    site.await_that("the slot is copied", |site| site.sql("beta", synced) == "feed");
    site.await_good();
}
