//! The pages on a proxy and on a gateway, played with the files and commands that they print.

use std::fs;
use std::process::Command;

use lifesign::lab::machine::Process;
use lifesign_system_tests::trial::{self, Setup, Trial, WITNESS};
use lifesign_tests::needs;
use nix::sys::signal::Signal;

use crate::PROGRAM;

const HAPROXY: &str = include_str!("../../../../linux/docs/haproxy.md");
const GATEWAY: &str = include_str!("../../../../linux/docs/gateway.md");

/// Returns the blocks of a page, each with its language.
fn blocks(page: &str) -> impl Iterator<Item = (&str, &str)> {
    page.split("```").skip(1).step_by(2).filter_map(|block| block.split_once('\n'))
}

/// Returns the block that begins with `path` in a comment.
fn file<'p>(page: &'p str, path: &str) -> &'p str {
    blocks(page).find(|(_, text)| text.starts_with(&format!("# {path}\n"))).unwrap().1
}

/// Starts the cluster with the groups of a block of the page in place of its own.
fn begin(trial: &mut Trial, page: &str, block: usize) {
    let group = blocks(page).filter(|(language, _)| *language == "toml").nth(block).unwrap().1;
    let text = fs::read_to_string(trial.settings()).unwrap();
    trial.write("lifesign.toml", &format!("{}{group}", text.split("[[group]]").next().unwrap()));
    trial.start_all();
    trial.await_that("all is good", |it| it.is_good("alpha") && it.is_good("beta"));
    trial.order("alpha", &["takeover"]);
    trial.await_holder("alpha");
}

fn start(trial: &mut Trial, machine: &str, command: Command) -> Process {
    let machine = trial.cluster_mut().lab_mut().machine(machine);
    machine.boot().unwrap();
    machine.start(command).unwrap()
}

/// Starts a web server on the witness's machine that answers with the address of its client.
fn start_web_server(trial: &mut Trial) {
    let script = "import http.server, socketserver\n\
                  class Handler(http.server.BaseHTTPRequestHandler):\n \
                  def log_message(*_): pass\n \
                  def do_GET(it):\n  it.send_response(200); it.end_headers()\n  \
                  it.wfile.write(it.client_address[0].encode())\n\
                  socketserver.ThreadingTCPServer(('', 8080), Handler).serve_forever()";
    let mut python = needs::command("python3 -c");
    python.arg(script);
    start(trial, WITNESS, python);
}

/// Waits until the web server says that a request of the client for `url` comes from `source`.
fn await_answer(trial: &mut Trial, url: &str, source: &str) {
    let ask = format!("curl --silent --noproxy * --max-time 1 {url}");
    let is_answered = (0..100).any(|_| {
        trial::pause(100);
        trial.said_on("client", &ask) == source
    });
    assert!(is_answered, "{url} through {source}");
}

#[test]
fn haproxy_serves_where_it_works() {
    trial::run(PROGRAM, Setup::pair(), |trial| {
        // The test's namespace has no users but root.
        let text = file(HAPROXY, "/etc/haproxy/haproxy.cfg");
        let text = text.replace("    user haproxy\n    group haproxy\n", "");
        let path = trial.cluster().write("haproxy.cfg", &text).unwrap();
        start_web_server(trial);
        for address in ["10.77.0.31/24", "10.77.0.32/24"] {
            trial.run_on(WITNESS, &format!("ip address add {address} dev eth0"));
        }
        await_answer(trial, "http://10.77.0.31:8080/", "10.77.0.50");
        let proxies = ["alpha", "beta"].map(|node| {
            start(
                trial,
                node,
                needs::command(&format!("/usr/sbin/haproxy -db -f {}", path.display())),
            )
        });
        begin(trial, HAPROXY, 0);
        await_answer(trial, "http://10.77.0.100/", "10.77.0.1");
        proxies[0].signal(Signal::SIGSTOP).unwrap();
        await_answer(trial, "http://10.77.0.100/", "10.77.0.2");
        proxies[0].signal(Signal::SIGCONT).unwrap();
        trial.await_that("alpha is ready again", |it| it.is_good("alpha"));
        proxies[1].signal(Signal::SIGKILL).unwrap();
        await_answer(trial, "http://10.77.0.100/", "10.77.0.1");
    });
}

#[test]
fn a_gateway_translates_through_a_lost_carrier_and_a_crash() {
    play_gateway(0);
}

#[test]
fn a_gateway_with_mac_addresses_does_so_too() {
    play_gateway(1);
}

fn play_gateway(block: usize) {
    trial::run(PROGRAM, Setup::pair().with_second_link(), |trial| {
        start_web_server(trial);
        // It is outside, where only the gateway leads.
        trial.run_on(WITNESS, "ip address add 192.0.2.9/32 dev lo");
        trial.run_on("client", "ip route add default via 10.77.0.100");
        let commands = blocks(GATEWAY).find(|(language, _)| language.is_empty()).unwrap().1;
        for line in commands.lines().filter(|line| !line.starts_with("systemctl enable")) {
            let (command, path) =
                line.strip_suffix("# on both").unwrap().trim().rsplit_once(' ').unwrap();
            let copy = trial.cluster().write("file", file(GATEWAY, path)).unwrap();
            for node in ["alpha", "beta"] {
                trial.run_on(node, &format!("{command} {}", copy.display()));
            }
        }
        begin(trial, GATEWAY, block);
        let expect = |trial: &mut Trial, holder| {
            trial.await_holder(holder);
            await_answer(trial, "http://192.0.2.9:8080/", "10.78.0.100");
        };
        expect(trial, "alpha");
        trial.lab().set_carrier("alpha", 1, false).unwrap();
        expect(trial, "beta");
        // Without any outer carrier the inside address stays, and outlasts its holder.
        trial.lab().set_carrier("beta", 1, false).unwrap();
        let since = trial.lab().now_us();
        trial::pause(2_000);
        assert_eq!(trial.seen_since(since), [trial.lab().index_of("beta")]);
        trial.crash("beta");
        trial.await_that("alpha answers", |it| it.lab().holders(0) == ["alpha"]);
        trial.lab().set_carrier("alpha", 1, true).unwrap();
        expect(trial, "alpha");
    });
}
