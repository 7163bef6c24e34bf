//! A server that is busy has not failed, and one that takes no writes does not serve.

use super::{await_holder, await_warning, begin_on_alpha, installed, is_lossless};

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
fn a_replay_that_lags_is_shown_and_a_primary_that_cannot_write_yields() {
    installed(2, |site| {
        site.set("beta", "max_standby_streaming_delay = -1");
        begin_on_alpha(site);
        site.sql("alpha", "SET synchronous_commit = remote_apply; CREATE TABLE small ()");
        let mut reader = site.connect("beta").unwrap();
        reader.ask("BEGIN; TABLE small").unwrap();
        site.sql("alpha", "TRUNCATE small");
        await_warning(site, "beta", "replay");
        drop(reader);
        assert_eq!(site.await_good(), "alpha");
        site.sql("alpha", "ALTER SYSTEM SET default_transaction_read_only = on");
        site.sql("alpha", "SELECT pg_reload_conf()");
        await_holder(site, "beta");
        site.audit();
    });
}
