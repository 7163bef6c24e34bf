//! Real Pacemaker, and lifesign with what `import` has made of its CIB.

mod changeover;
mod differential;
mod outage;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::PathBuf;
use std::process::{Command, Output};
use std::time::Duration;

use lifesign::lab::machine::Process;
use lifesign_system_tests::sandbox;
use lifesign_system_tests::trial::{Setup, Trial};
use lifesign_tests::needs;

use crate::PROGRAM;

/// Machines that can run either of the two.
struct Site {
    trial: Trial,
    nodes: &'static [&'static str],
    pacemakers: BTreeMap<String, Process>,
}

/// Runs `body` with a Pacemaker on these `nodes`, to which `crm` has given a `configuration`.
fn with_pacemaker(
    nodes: &'static [&'static str],
    configuration: &str,
    body: impl FnOnce(&mut Site),
) {
    needs::program("pacemakerd");
    needs::program("corosync");
    needs::program("crm");
    let Some(_) = sandbox::enter() else { return };
    sandbox::unshare_mounts();
    let mut site =
        Site { trial: Trial::build(PROGRAM, Setup::of(nodes)), nodes, pacemakers: BTreeMap::new() };
    site.install();
    nodes.iter().for_each(|node| site.start_pacemaker(node));
    site.await_pacemaker();
    let configuration = configuration
        .replace("PROBE", "ocf:lab:probe op monitor interval=1s")
        .replace("ADDRESS ", "IPaddr2 params cidr_netmask=24 nic=eth0 ip=");
    site.trial.write("configuration", &configuration);
    site.order("alpha", "crm --force configure load update configuration");
    site.await_pacemaker();
    body(&mut site);
    site.trial.expect_one_holder_at_most();
}

impl Site {
    fn path(&self, name: &str) -> PathBuf {
        self.trial.cluster().directory().join(name)
    }

    /// Installs the agents and corosync.conf, for this test alone.
    fn install(&self) {
        let shell = |line: &str| {
            let output = Command::new("sh").args(["-ec", line]).current_dir(self.path("")).output();
            assert!(output.as_ref().unwrap().status.success(), "{output:?}");
        };
        shell("mkdir -p up sbin agents/lab; touch calls");
        self.trial.write_script("agents/lab/probe", include_str!("pacemaker/agent.sh"));
        self.trial.write_script("sbin/fence_probe", include_str!("pacemaker/fence.sh"));
        self.trial.write_script("machine", include_str!("pacemaker/machine.sh"));
        shell("chmod 755 agents/lab/probe sbin/fence_probe");
        for (own, place) in [("sbin", "/usr/sbin"), ("agents", "/usr/lib/ocf/resource.d")] {
            shell(&format!("mount -t overlay overlay -o lowerdir={own}:{place} {place}"));
        }
        shell(
            "for it in /var/log /var/cache; do mount -t tmpfs memory $it; done; mkdir \
             /var/log/crmsh",
        );
        let mut text = format!(
            "totem {{\nversion: 2\ncluster_name: trial\n}}\nlogging {{\nto_syslog: no\n}}\n\
             system {{\nsched_rr: no\nmove_to_root_cgroup: no\n}}\n\
             quorum {{\nprovider: corosync_votequorum\ntwo_node: {}\n}}\nnodelist {{\n",
            u8::from(self.nodes.len() == 2)
        );
        for (node, id) in self.nodes.iter().zip(1..) {
            text.extend([format!(
                "node {{\nname: {node}\nnodeid: {id}\nring0_addr: 10.77.0.{id}\n}}\n"
            )]);
            shell(&format!("mkdir -p of-{node}/corosync of-{node}/pacemaker"));
        }
        self.trial.write("corosync.conf", &(text + "}\n"));
    }

    fn start_pacemaker(&mut self, node: &str) {
        let mut command = Command::new(self.path("machine"));
        command.arg(node);
        self.trial.cluster_mut().lab_mut().machine(node).boot().unwrap();
        self.trial.cluster_mut().start(node, command).unwrap();
        self.pacemakers.insert(node.to_owned(), self.trial.cluster().daemon(node).unwrap().clone());
    }

    fn stop_pacemaker(&mut self, node: &str) {
        self.order(node, "pkill -x pacemakerd");
        self.pacemakers.remove(node).unwrap().wait(Duration::from_secs(90)).unwrap().unwrap();
    }

    /// Runs a line of the shell beside the Pacemaker of `node`.
    fn shell(&self, node: &str, line: &str) -> Output {
        let mut command = needs::command("nsenter --mount --uts --ipc --net --pid --target");
        command.arg(self.pacemakers[node].id().to_string()).env("HOME", self.path(""));
        command.args(["sh", "-ec", &format!("cd; {line}")]).output().unwrap()
    }

    fn order(&self, node: &str, line: &str) {
        let output = self.shell(node, line);
        assert!(output.status.success(), "{line}: {output:?}");
    }

    /// Waits until those that run are Pacemaker's members, and it has nothing left to do.
    fn await_pacemaker(&self) {
        let (node, count) = (self.pacemakers.keys().next().unwrap(), self.pacemakers.len());
        let line = format!(
            "sleep 0.5; [ $(cibadmin --query | grep -c 'crmd=.online.*join=.member') = {count} ]; \
             crmadmin --status $(crmadmin --dc_lookup --quiet) 2>&1 | grep -q S_IDLE"
        );
        // Its first election alone takes 20 s.
        assert!((0..200).any(|_| self.shell(node, &line).status.success()), "it is never idle");
    }

    /// Returns which service runs on which node.
    fn running(&self) -> BTreeSet<String> {
        let entries = fs::read_dir(self.path("up")).unwrap();
        entries.map(|it| it.unwrap().file_name().into_string().unwrap()).collect()
    }

    fn start_lifesign(&mut self, node: &str) {
        self.trial.start_with(node, &self.path("imported.toml"));
        self.trial.await_running(node);
    }
}
