//! Measures what the kernel lease costs a holder that forwards packets.
//!
//! This process sends datagrams through one router after the other. On veth interfaces the kernel
//! forwards a datagram within the call that sends it, so the sender's rate is the router's.

use std::error::Error;
use std::net::UdpSocket;
use std::process::{Child, Command, Stdio};
use std::time::Instant;
use std::{fs, io};

use lifesign::lab::namespace::{Users, end_with_starter, isolate};
use lifesign_system_tests::trial::pause;
use lifesign_tests::needs;
use lifesign_tests::scratch::Scratch;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::{Outcome, Tool};

const HELP: &str = "\
usage: forwarding PROGRAM

For each enforcer: how fast a router with this build of lifesign forwards, relative to one without,
and how long its daemon takes to stop if it has 300 more interfaces. Needs root.";

pub(crate) const TOOL: Tool =
    Tool { name: "forwarding", help: HELP, users: Some(Users::Same), run: measure };

const ROUNDS: usize = 41;
const DATAGRAMS: u64 = 20_000;
const MASQUERADE: &str = "nft 'add table ip nat; \
    add chain ip nat out { type nat hook postrouting priority 100; }; \
    add rule ip nat out oifname outer masquerade'";
const MORE_INTERFACES: &str =
    "for n in $(seq 150); do ip link add a$n up type veth peer b$n; ip link set b$n up; done";

fn measure(words: &[String]) -> Outcome {
    let [program] = words else { return Err(HELP.into()) };
    for (number, enforcer) in [(1, "bpf"), (3, "nftables")] {
        let (plain, holder) = (Router::new(number)?, Router::new(number + 1)?);
        let scratch = Scratch::new("forwarding");
        let mut daemon = holder.hold(program, enforcer, &scratch)?;
        println!("{enforcer}: forwards at {:.0} %", relative_rate(&holder, &plain)?);
        plain.run(MASQUERADE)?;
        holder.run(MASQUERADE)?;
        println!("{enforcer}: masquerades at {:.0} %", relative_rate(&holder, &plain)?);
        holder.run(MORE_INTERFACES)?;
        pause(5000);
        let begun = Instant::now();
        kill(Pid::from_raw(daemon.id().cast_signed()), Signal::SIGTERM)?;
        let status = daemon.wait()?;
        println!("{enforcer}: stops in {:.1} s, {status}", begun.elapsed().as_secs_f64());
    }
    Ok(())
}

/// Returns the median of the rounds, in per cent.
fn relative_rate(holder: &Router, plain: &Router) -> Result<f64, Box<dyn Error>> {
    // The daemon follows a change of the firewall within this time.
    pause(3000);
    let mut rates = Vec::new();
    for _ in 0..ROUNDS {
        rates.push(100.0 * plain.seconds_to_forward()? / holder.seconds_to_forward()?);
    }
    rates.sort_by(f64::total_cmp);
    Ok(rates[ROUNDS / 2])
}

/// Routes from 10.NUMBER.0.0/24, where this process is, to 10.NUMBER.1.0/24, where nobody listens.
struct Router {
    number: u8,
    /// Keeps its network namespace.
    keeper: Child,
}

impl Router {
    fn new(number: u8) -> io::Result<Self> {
        let mut keeper = needs::command("sleep infinity");
        isolate(&mut keeper, Users::Same);
        end_with_starter(&mut keeper);
        let router = Self { number, keeper: keeper.spawn()? };
        let (net, pid) = (format!("10.{number}"), router.keeper.id());
        succeed(needs::command("sh -ec").arg(format!(
            "ip link add to{number} up type veth peer inner netns {pid}
             ip link add from{number} up type veth peer outer netns {pid}
             ip address add {net}.0.2/24 dev to{number}
             ip route add {net}.1.0/24 via {net}.0.1"
        )))?;
        router.run(&format!(
            "for it in lo inner outer; do ip link set $it up; done
             ip address add {net}.0.1/24 dev inner
             ip address add {net}.1.1/24 dev outer
             ip neighbour add {net}.1.2 lladdr 02:00:00:00:00:01 dev outer
             sysctl -q net.ipv4.ip_forward=1"
        ))?;
        Ok(router)
    }

    fn enter(&self) -> Command {
        needs::command(&format!("nsenter --net --target {}", self.keeper.id()))
    }

    fn run(&self, script: &str) -> io::Result<()> {
        succeed(self.enter().args(["sh", "-ec", script]))
    }

    /// Starts a cluster of one node with a virtual IP on each side, and waits until it holds them.
    fn hold(&self, program: &str, enforcer: &str, scratch: &Scratch) -> io::Result<Child> {
        let (net, place) = (format!("10.{}", self.number), scratch.path().display());
        let file = scratch.path().join("lifesign.toml");
        let settings = format!(
            r#"version = 1
            cluster = "router"
            key_file = "{place}/key"
            state_dir = "{place}"
            control = "{place}/control"
            enforcer = "{enforcer}"
            node = [{{ name = "alpha" }}]
            link = [{{ name = "lan", interface = "inner", members = {{ alpha = "{net}.0.1" }} }}]
            [[group]]
            name = "gateway"
            addresses = ["{net}.0.100/24@inner", "{net}.1.100/24@outer"]"#
        );
        fs::write(&file, settings)?;
        succeed(Command::new(program).arg("keygen").arg(scratch.path().join("key")))?;
        let mut daemon = self.enter();
        daemon.args([program, "run", "--node", "alpha"]).arg(file);
        end_with_starter(&mut daemon);
        let daemon = daemon.spawn()?;
        let wait = format!("until ping -c 1 -W 1 {net}.0.100; do sleep 1; done");
        succeed(needs::command("timeout 60 sh -c").arg(wait))?;
        Ok(daemon)
    }

    fn seconds_to_forward(&self) -> Result<f64, Box<dyn Error>> {
        let socket = UdpSocket::bind("0.0.0.0:0")?;
        socket.connect(format!("10.{}.1.2:9", self.number))?;
        let (before, begun) = (self.forwarded()?, Instant::now());
        (0..DATAGRAMS).try_for_each(|_| socket.send(&[0; 64]).map(drop))?;
        let seconds = begun.elapsed().as_secs_f64();
        // A router that drops datagrams would look fast.
        let is_whole = self.forwarded()? - before >= DATAGRAMS * 99 / 100;
        if is_whole { Ok(seconds) } else { Err("a router has dropped datagrams".into()) }
    }

    /// Returns how many packets have come out of the router's far side.
    fn forwarded(&self) -> Result<u64, Box<dyn Error>> {
        let (table, name) = (fs::read_to_string("/proc/net/dev")?, format!("from{}:", self.number));
        let packets = table.split_once(&name).and_then(|(_, it)| it.split_whitespace().nth(1));
        Ok(packets.unwrap_or_default().parse()?)
    }
}

fn succeed(command: &mut Command) -> io::Result<()> {
    let status = command.stdout(Stdio::null()).status()?;
    if status.success() { Ok(()) } else { Err(io::Error::other(format!("{command:?}: {status}"))) }
}
