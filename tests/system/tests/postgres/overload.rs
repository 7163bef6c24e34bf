//! A server that is busy has not failed, and one that takes no writes does not serve.

use std::time::Instant;

use lifesign_system_tests::brake::Brake;
use lifesign_system_tests::postgres::Site;
use lifesign_system_tests::trial::pause;

use super::{await_holder, await_warning, begin_on_alpha, hold_replay, installed, is_lossless};

#[test]
fn a_standby_returns_while_superusers_have_every_connection() {
    installed(2, |site| {
        ["alpha", "beta"].into_iter().for_each(|node| site.set(node, "max_connections = 12"));
        begin_on_alpha(site);
        site.trial.crash("beta");
        site.await_rows();
        site.trial.repair("beta");
        let mut taken = Vec::new();
        site.await_that("the standby is current", |site| {
            taken.extend(site.use_up_connections("alpha"));
            is_lossless(site)
        });
        await_warning(site, "alpha", "max_connections");
        drop(taken);
        assert_eq!(site.await_good(), "alpha");
    });
}

#[test]
fn a_primary_that_cannot_write_yields() {
    installed(2, |site| {
        begin_on_alpha(site);
        site.sql("alpha", "ALTER SYSTEM SET default_transaction_read_only = on");
        site.sql("alpha", "SELECT pg_reload_conf()");
        await_holder(site, "beta");
        site.audit();
    });
}

#[test]
fn a_slow_disk_moves_nothing_and_its_standby_returns() {
    installed(2, |site| {
        begin_on_alpha(site);
        let servers = |site: &mut Site| ["alpha", "beta"].map(|it| start_time(site, it));
        let before = servers(site);
        // Each sync takes longer than `monitor_timeout` and `lag_limit`.
        let brake = Brake::new(&site.processes("alpha", "postgres"), "fsync,fdatasync", "7s");
        pause(1000);
        let rows = site.acknowledged().len();
        site.trial.expect_to_stay("alpha", 25_000);
        assert!(site.acknowledged().len() < rows + 20, "the disk is not slow");
        drop(brake);
        assert_eq!(site.await_good(), "alpha");
        let brake = Brake::new(&site.processes("beta", "postgres"), "fsync,fdatasync", "7s");
        site.await_that("it is left behind", |site| !is_lossless(site));
        site.await_rows();
        drop(brake);
        assert_eq!((site.await_good(), servers(site)), ("alpha", before));
        site.audit();
    });
}

fn start_time(site: &mut Site, node: &str) -> String {
    site.sql(node, "SELECT pg_postmaster_start_time()")
}

#[test]
fn a_promotion_that_advances_outlasts_start_timeout() {
    installed(2, |site| {
        let timeout = "start_timeout = '5s'\nagent =";
        let _path = site.trial.write_changed("lifesign.toml", "agent =", timeout);
        site.set("beta", "max_standby_streaming_delay = -1");
        begin_on_alpha(site);
        let _reader = hold_replay(site);
        site.sql("alpha", "INSERT INTO small SELECT generate_series(1, 200000)");
        // It reads over 1500 pages of WAL.
        let _brake = Brake::new(&site.processes("beta", "startup"), "pread64", "10ms");
        let (server, crash) = (start_time(site, "beta"), Instant::now());
        site.trial.crash("alpha");
        site.audit();
        assert!(crash.elapsed().as_secs() >= 15, "the replay was not slow");
        assert_eq!(start_time(site, "beta"), server);
    });
}
