//! How long PostgreSQL takes no writes, under lifesign and under Patroni with etcd.

use std::path::Path;

use lifesign::lab::namespace::Users;
use lifesign_system_tests::postgres::client::{ADDRESS, Connection};
use lifesign_system_tests::postgres::{CLIENT_RULE, Site, TABLE};
use lifesign_system_tests::trial::pause;

use crate::{Outcome, Tool, millis, tell};

const HELP: &str = "\
usage: patroni [ROUNDS]

Crashes and switches over a synchronous pair of PostgreSQL ROUNDS times (default 5), under lifesign
and under Patroni. Needs root and the packages postgresql, curl, patroni, python3-etcd and etcd-server.";

pub(crate) const TOOL: Tool = Tool { name: "patroni", help: HELP, users: Some(Users::Same), run };

const PAIR: [&str; 2] = ["alpha", "beta"];

/// With the least `ttl`, `loop_wait` and `retry_timeout` that Patroni's manual allows.
const SETTINGS: &str = "
scope: db
name: NODE
restapi: {listen: 'IP:8008', connect_address: 'IP:8008'}
etcd3: {host: 'IP:2379', use_proxies: true}
watchdog: {mode: 'off'}
bootstrap:
  dcs:
    ttl: 20
    loop_wait: 1
    retry_timeout: 3
    synchronous_mode: true
    postgresql: {use_pg_rewind: true}
postgresql:
  listen: 'IP:5432'
  connect_address: 'IP:5432'
  data_dir: /var/lib/postgresql/data
  bin_dir: /usr/lib/postgresql/15/bin
  pg_hba: ['RULE', 'local all all peer', 'host all,replication all 10.77.0.0/30 trust']
  authentication: {superuser: {username: postgres}, replication: {username: replica}}
";

const ETCD: &str = "etcd --name NODE --data-dir /var/lib/postgresql/etcd \
    --listen-peer-urls http://IP:2380 --initial-advertise-peer-urls http://IP:2380 \
    --listen-client-urls http://IP:2379 --advertise-client-urls http://IP:2379 --initial-cluster \
    alpha=http://10.77.0.1:2380,beta=http://10.77.0.2:2380,gamma=http://10.77.0.3:2380";

/// What keeps the pair running.
struct Manager {
    name: &'static str,
    /// Waits until a failover would lose nothing, and returns the primary.
    settle: fn(&mut Site) -> &'static str,
    switch_over: fn(&mut Site, &str),
    boot: fn(&mut Site, &str),
}

const LIFESIGN: Manager = Manager {
    name: "lifesign",
    settle: Site::await_good,
    switch_over: |site, from| site.trial.order(site.other(from), &["takeover", "db"]),
    boot: |site, node| site.trial.repair(node),
};

const PATRONI: Manager = Manager {
    name: "Patroni",
    settle: await_synchronous,
    switch_over: |site, from| {
        let names = format!("--master {from} --candidate {}", site.other(from));
        site.shell(from, &format!("patronictl -c /run/patroni.yml switchover --force {names}"));
    },
    boot: boot_patroni,
};

fn run(words: &[String]) -> Outcome {
    let rounds = words.first().map_or(Ok(5), |word| word.parse()).map_err(|_| HELP)?;
    if !["patroni", "etcd"].iter().all(|name| Path::new("/usr/bin").join(name).exists()) {
        return Err("install the packages patroni, python3-etcd and etcd-server".into());
    }
    let program = std::env::current_exe()?.display().to_string();
    for (name, lines) in [("lifesign", ""), ("lifesign, guard address", "guard = 'address'")] {
        let mut site = Site::build(&program, 2, "");
        site.add_to_group(lines);
        site.install();
        site.begin();
        measure(&mut site, &Manager { name, ..LIFESIGN }, rounds);
        println!("{name}: {} rows lost", site.lost_at(ADDRESS).len());
    }

    let mut site = Site::build(&program, 3, "");
    site.nodes.clone().into_iter().for_each(|node| boot_patroni(&mut site, node));
    let primary = await_synchronous(&mut site);
    site.sql(primary, TABLE);
    // Patroni moves no address. A client at each server spares it the delay of a proxy.
    PAIR.iter().for_each(|node| site.write_to(&site.address(node)));
    let primary = measure(&mut site, &PATRONI, rounds);
    println!("Patroni: {} rows lost", site.lost_at(&site.address(primary)).len());
    Ok(())
}

/// Prints the figures, and returns the last primary.
fn measure(site: &mut Site, manager: &Manager, rounds: u64) -> &'static str {
    let (mut switchovers, mut crashes) = (Vec::new(), Vec::new());
    for round in 0..2 * rounds {
        let primary = (manager.settle)(site);
        // Each round meets the managers' loops in another phase.
        pause(4000 + round * 370 % 1000);
        let from_us = site.trial.lab().now_us();
        let is_crash = round % 2 == 1;
        if is_crash {
            site.trial.crash(primary);
            site.await_rows();
        } else {
            (manager.switch_over)(site, primary);
            site.await_that("the other is primary", |site| (manager.settle)(site) != primary);
            site.await_rows();
        }
        let mut times: Vec<u64> = site.acknowledged().iter().map(|row| row.at_us).collect();
        times.sort_unstable();
        let gaps = times.windows(2).filter(|it| it[1] > from_us).map(|it| it[1] - it[0]);
        let figures = if is_crash { &mut crashes } else { &mut switchovers };
        figures.extend(gaps.max().map(millis));
        if is_crash {
            (manager.boot)(site, primary);
        }
    }
    tell(&format!("{}, no writes after a crash", manager.name), &mut crashes);
    tell(&format!("{}, no writes in a switchover", manager.name), &mut switchovers);
    (manager.settle)(site)
}

fn boot_patroni(site: &mut Site, node: &str) {
    let mut script = format!("{ETCD} 2>/var/log/postgresql/etcd &\n");
    if PAIR.contains(&node) {
        // Patroni chooses its protocol by the version that the members of etcd have agreed on.
        script += &format!(
            "rm -f /run/postgresql/.s.*\ncat >/run/patroni.yml <<END{SETTINGS}END\n\
             (until curl -s --noproxy IP IP:2379/version | grep 'etcdcluster.:.3[.][1-9]'; \
             do sleep 0.2; done; \
             runuser -u postgres -- patroni /run/patroni.yml) \
             >>/var/log/postgresql/postgresql-{}-main.log 2>&1 &",
            site.version
        );
    }
    let script = script.replace("NODE", node).replace("IP", &site.address(node));
    site.trial.lab().set_cables(node, true);
    site.shell(node, &script.replace("RULE", CLIENT_RULE));
}

fn await_synchronous(site: &mut Site) -> &'static str {
    let mut primary = None;
    site.await_that("a standby is synchronous", |site| {
        primary = PAIR.into_iter().find(|node| {
            let address = site.address(node);
            let client = site.trial.cluster_mut().lab_mut().machine("client");
            let sql = "SELECT sync_state FROM pg_stat_replication";
            client.within(|| Connection::open_at(&address)?.ask(sql)).is_ok_and(|it| it == ["sync"])
        });
        primary.is_some()
    });
    primary.unwrap_or_default()
}
