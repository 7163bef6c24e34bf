//! A WAL archive in `/srv`, which all servers share, and restores from it.

use std::collections::BTreeSet;

use super::Site;

/// Settings for an archive that takes a file whole or not at all, and again if it is the same.
pub const CAREFUL: &str = "restore_command = 'gunzip </srv/%f >%p'\n\
    archive_command = 'test ! -e /srv/full && gzip -1 <%p >/srv/new.$(hostname) && \
    { test ! -e /srv/%f || cmp /srv/new.$(hostname) /srv/%f; } && mv /srv/new.$(hostname) /srv/%f'";

impl Site {
    /// Has all servers archive by these settings, from their next start.
    pub fn archive_by(&mut self, settings: &str) {
        for node in self.nodes.clone() {
            self.set(node, &format!("archive_mode = on\n{settings}"));
        }
    }

    /// Makes the base backup `/srv/base`.
    pub fn back_up(&mut self, node: &str) {
        self.shell(node, "runuser -u postgres -- pg_basebackup -c fast -N -D /srv/base");
    }

    /// Waits until a primary has archived all that it has written by now.
    pub fn await_archive(&mut self, primary: &str) {
        self.sql(primary, "SELECT pg_switch_wal()");
        let waiting = "SELECT count(*) FROM pg_ls_archive_statusdir() WHERE name LIKE '%.ready'";
        self.await_that("all is archived", |site| site.sql(primary, waiting) == "0");
    }

    /// Demands that the base backup and the archive have every acknowledged row.
    pub fn audit_archive(&mut self, primary: &str) {
        assert!(
            !self.acknowledged().is_empty() && self.lost_at(&self.service_address()).is_empty()
        );
        let lost = self.lost_in_archive(primary);
        assert!(lost.is_empty(), "the archive lacks {} rows from {:?}", lost.len(), lost.first());
    }

    /// Returns the acknowledged rows that a restore from the base backup and the archive lacks.
    pub fn lost_in_archive(&mut self, primary: &str) -> BTreeSet<u64> {
        let mut lost: BTreeSet<u64> = self.acknowledged().iter().map(|row| row.number).collect();
        self.await_archive(primary);
        let rows = self.shell(
            primary,
            "cd /var/lib/postgresql; cp -a /srv/base audit; cd audit
             mv standby.signal recovery.signal
             echo 'SELECT number FROM rows' | runuser -u postgres -- \
             /usr/lib/postgresql/15/bin/postgres --single -D /etc/postgresql/15/main \
             --data_directory=$PWD postgres; rm -r $PWD",
        );
        let number = |line: &str| line.split_once("number = \"")?.1.split('"').next()?.parse().ok();
        rows.lines().filter_map(number).for_each(|it| _ = lost.remove(&it));
        lost
    }
}
