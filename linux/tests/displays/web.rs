//! The program `lifesign-web`, as browsers and others meet it.

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::process::{Child, Command, Output, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use crate::daemon::{Daemon, good, group};

const PROGRAM: &str = env!("CARGO_BIN_EXE_lifesign-web");

/// The program at a port of its own.
struct Page {
    child: Child,
    address: SocketAddr,
}

impl Page {
    fn open(daemon: &Daemon, options: &[&str]) -> Self {
        Self::open_as("", daemon, options)
    }

    fn open_as(user: &str, daemon: &Daemon, options: &[&str]) -> Self {
        let mut child = Command::new(PROGRAM)
            .env("LIFESIGN_USER", user)
            .args(["--listen", "127.0.0.1:0", "--control"])
            .arg(daemon.path("control"))
            .args(options)
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let mut line = String::new();
        let mut stderr = BufReader::new(child.stderr.take().unwrap());
        stderr.read_line(&mut line).unwrap();
        thread::spawn(move || stderr.lines().for_each(drop));
        let address = line.trim().strip_prefix("listening at http://");
        Self { child, address: address.unwrap_or_else(|| panic!("{line}")).parse().unwrap() }
    }

    fn connect(&self) -> TcpStream {
        let stream = TcpStream::connect(self.address).unwrap();
        stream.set_read_timeout(Some(Duration::from_secs(20))).unwrap();
        stream
    }

    /// Sends a request with `headers` and `body`, and returns the status and the whole answer.
    fn ask(&self, line: &str, headers: &str, body: &str) -> (u16, String) {
        let host = if headers.contains("Host:") { "" } else { "Host: localhost\r\n" };
        let len = body.len();
        let request =
            format!("{line} HTTP/1.1\r\n{host}{headers}Content-Length: {len}\r\n\r\n{body}");
        let stream = self.connect();
        (&stream).write_all(request.as_bytes()).unwrap();
        answer(&stream)
    }

    fn get(&self, path: &str) -> String {
        let (status, answer) = self.ask(&format!("GET {path}"), "", "");
        assert_eq!(status, 200, "{answer}");
        answer
    }
}

impl Drop for Page {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn answer(mut stream: &TcpStream) -> (u16, String) {
    let mut answer = String::new();
    stream.read_to_string(&mut answer).unwrap();
    let status = answer.split(' ').nth(1).and_then(|status| status.parse().ok());
    (status.unwrap_or_else(|| panic!("no answer: {answer}")), answer)
}

#[test]
fn the_page_is_whole_and_the_json_is_that_of_status() {
    let daemon = Daemon::start("whole", good());
    let page = Page::open(&daemon, &[]);
    let html = page.get("/");
    for part in [
        "GOOD",
        "alpha holds www, all members are alive",
        "if alpha fails, beta takes www",
        "would be survived",
        "holds www (token 1): the group has started",
        "default-src 'none'",
    ] {
        assert!(html.contains(part), "{part} is missing: {html}");
    }
    assert!(!html.contains("://"), "nothing comes from elsewhere");
    let text = page.get("/status.json");
    let json: Value = serde_json::from_str(text.split_once("\r\n\r\n").unwrap().1).unwrap();
    assert_eq!(json["groups"][0]["holder"], "alpha");
    assert_eq!(json["summary"]["verdict"], "GOOD");
    let (status, head) = page.ask("HEAD /", "", "");
    assert!(status == 200 && head.ends_with("\r\n\r\n"), "{head}");
    assert_eq!(page.ask("GET /nothing", "", "").0, 404);
}

#[test]
fn names_and_sentences_of_others_stay_text() {
    let evil = "<img src=x onerror=a()>\"'&\r\n\r\ndata: x</script>";
    let mut report = good();
    report["groups"][0]["name"] = evil.into();
    report["cluster"] = evil.into();
    report["links"][0]["name"] = evil.into();
    report["peers"][0]["name"] = evil.into();
    report["alerts"] = json!([{ "text": evil, "since_ms": 1 }]);
    report["decisions"][0]["text"] = evil.into();
    let daemon = Daemon::start("text", report);
    let token = daemon.path("token");
    let page = Page::open(&daemon, &["--token-file", token.to_str().unwrap()]);
    let html = page.get("/");
    assert!(!html.contains("<img") && !html.contains("onerror=a()>\""), "{html}");
    assert_eq!(html.matches("</script>").count(), 1);
    assert!(html.contains("&lt;img src=x onerror=a()&gt;&quot;&#39;&amp;"), "{html}");
    let stream = page.connect();
    (&stream).write_all(b"GET /events HTTP/1.1\r\nHost: [::1]\r\n\r\n").unwrap();
    let lines = BufReader::new(&stream).lines().map(Result::unwrap);
    let event: Vec<String> = lines.skip_while(|line| !line.is_empty()).skip(1).take(3).collect();
    assert!(event[0].starts_with("data: <main ") && event[0].ends_with("</main>"), "{event:?}");
    assert!(event[1].is_empty() && event[2].starts_with("data: <main "), "{event:?}");
}

#[test]
fn the_largest_cluster_fits_into_one_answer() {
    let mut report = good();
    let long = "x".repeat(600);
    let links: Vec<String> = (0..8).map(|number| format!("link-number-{number}")).collect();
    report["groups"] = (0..32).map(|number| group(&format!("a-group-number-{number}"))).collect();
    report["links"] = links
        .iter()
        .map(|name| {
            let mut link = report["links"][0].clone();
            link["name"] = name.as_str().into();
            link
        })
        .collect();
    let mut peer = report["peers"][0].clone();
    peer["links"] = links
        .iter()
        .map(|name| {
            let mut link = peer["links"][0].clone();
            link["link"] = name.as_str().into();
            link
        })
        .collect();
    report["peers"] = vec![peer; 18].into();
    report["alerts"] = vec![json!({ "text": long, "since_ms": 1 }); 32].into();
    report["decisions"] = vec![json!({ "text": long, "ago_ms": 1 }); 32].into();
    let daemon = Daemon::start("largest", report);
    let html = Page::open(&daemon, &[]).get("/");
    assert!(html.len() <= 60 * 1024, "{} bytes", html.len());
}

#[test]
fn all_browsers_follow_at_once_and_the_daemon_is_asked_once() {
    let daemon = Daemon::start("follow", good());
    let page = Page::open(&daemon, &[]);
    let mut browsers: Vec<BufReader<TcpStream>> = (0..20)
        .map(|_| {
            let stream = page.connect();
            (&stream).write_all(b"GET /events HTTP/1.1\r\nHost: localhost\r\n\r\n").unwrap();
            BufReader::new(stream)
        })
        .collect();
    let mut await_text = |text: &str| {
        for browser in &mut browsers {
            let mut line = String::new();
            while !line.contains(text) {
                line.clear();
                assert_ne!(browser.read_line(&mut line).unwrap(), 0, "the stream has ended");
            }
        }
    };
    await_text("GOOD");
    let before = daemon.reports();
    let begun = Instant::now();
    for number in 0..40 {
        let mut report = good();
        let text = format!("news number {number}.");
        report["decisions"][0]["text"] = text.as_str().into();
        daemon.say(report);
        await_text(&text);
    }
    // News that waited for the refresh, which comes once a second, would take 40 s.
    assert!(begun.elapsed() < Duration::from_secs(30), "{:?}", begun.elapsed());
    let asked = daemon.reports() - before;
    let most = 2 * 40 + 2 * begun.elapsed().as_secs() + 2;
    assert!(asked as u64 <= most, "asked {asked} times for 20 browsers");
}

#[test]
fn what_is_too_long_or_never_ends_is_refused_and_harms_nobody() {
    let daemon = Daemon::start("limits", good());
    let page = Page::open(&daemon, &[]);
    let long = format!("X: {}\r\n", "x".repeat(9000));
    assert_eq!(page.ask("GET /", &long, "").0, 431);
    assert_eq!(page.ask("POST /actions", "", &"x".repeat(5000)).0, 413);
    let stream = page.connect();
    let head = "POST /actions HTTP/1.1\r\nHost: localhost\r\nContent-Length: 10000000\r\n\r\n";
    (&stream).write_all(head.as_bytes()).unwrap();
    // The program may close the connection at any moment of this.
    let _ = (&stream).write_all(&vec![b'x'; 10_000_000]);
    let idle: Vec<TcpStream> = (0..400).map(|_| page.connect()).collect();
    assert!(page.get("/").contains("GOOD"), "beside 400 idle connections");
    assert_eq!((&idle[0]).read(&mut [0]).unwrap(), 0, "the oldest has given up its place");
    let last = &idle[399];
    last.set_read_timeout(Some(Duration::from_millis(10))).unwrap();
    assert!((&*last).read(&mut [0]).is_err(), "the latest still has one");
}

#[test]
fn only_who_has_the_token_and_comes_from_here_can_act() {
    let daemon = Daemon::start("actions", good());
    let (token, name) = (daemon.path("token"), "http://localhost");
    let page = Page::open(&daemon, &["--token-file", token.to_str().unwrap()]);
    let secret = fs::read_to_string(&token).unwrap();
    let bearer = format!("Authorization: Bearer {}\r\n", secret.trim());
    let act = |headers: &str| page.ask("POST /actions", headers, "action=standby&group=www");
    for (headers, expected) in [
        (String::new(), 401),
        ("Authorization: Bearer x\r\n".to_owned(), 401),
        (format!("{bearer}Origin: http://example.org\r\n"), 403),
        (format!("{bearer}Origin: null\r\n"), 403),
        (format!("{bearer}Sec-Fetch-Site: cross-site\r\n"), 403),
        (format!("{bearer}Host: example.org\r\nOrigin: http://example.org\r\n"), 421),
    ] {
        let (status, said) = act(&headers);
        assert_eq!(status, expected, "{headers}: {said}");
    }
    assert_eq!(daemon.orders(), [""; 0]);
    assert_eq!(act(&format!("{bearer}Origin: {name}\r\nSec-Fetch-Site: same-origin\r\n")).0, 202);
    let form = format!("action=maintenance+on+1h&group=&token={}", secret.trim());
    let (status, html) = page.ask("POST /actions", "Accept: text/html\r\n", &form);
    assert!(status == 202 && html.contains("<h1>accepted: the page shows the result</h1>"));
    let expected = [
        r#"{"version":1,"command":"standby","group":"www"}"#,
        r#"{"version":1,"command":"maintain","for_ms":3600000}"#,
    ];
    assert_eq!(daemon.orders(), expected);
    let closed = Page::open(&daemon, &[]);
    assert!(!closed.get("/").contains("<form"));
    assert_eq!(closed.ask("POST /actions", &bearer, "action=standby").0, 403);
    assert_eq!(daemon.orders().len(), 2);
}

#[test]
fn a_daemon_that_has_gone_is_told_and_the_next_one_found() {
    let mut daemon = Daemon::start("gone", good());
    let page = Page::open(&daemon, &[]);
    // What is shown may be a moment old.
    let await_text = |text: &str| {
        let until = Instant::now() + Duration::from_secs(20);
        while !page.get("/").contains(text) {
            assert!(Instant::now() < until, "{text} does not appear");
            thread::sleep(Duration::from_millis(20));
        }
    };
    await_text("GOOD");
    daemon.end();
    await_text("NO ANSWER");
    assert_eq!(page.ask("GET /status.json", "", "").0, 503);
    daemon.begin();
    await_text("GOOD");
}

#[test]
fn wrong_usage_and_a_port_in_use_are_one_line() {
    let daemon = Daemon::start("usage", good());
    let page = Page::open(&daemon, &[]);
    let used = page.address.to_string();
    for (options, code, expected) in [
        (&["--listen", &used][..], 1, format!("error: listen at {used}: address already in use\n")),
        (
            &["--listen", "0.0.0.0:0"],
            2,
            "error: other hosts can reach 0.0.0.0:0; add --read-only-to-all if they may see the \
             state\n"
                .to_owned(),
        ),
    ] {
        let Output { status, stderr, .. } = Command::new(PROGRAM).args(options).output().unwrap();
        let said = String::from_utf8(stderr).unwrap();
        assert_eq!((status.code(), said.to_lowercase()), (Some(code), expected.to_lowercase()));
    }
    let wrong = Command::new(PROGRAM).args(["--listen", "nowhere"]).output().unwrap();
    assert_eq!(wrong.status.code(), Some(2));
}

#[test]
fn a_page_that_has_given_up_root_shows_and_acts_through_its_relay() {
    if !nix::unistd::geteuid().is_root() {
        lifesign_test_runner::needs::skip("other users need root; run the tests as root");
    }
    let mut daemon = Daemon::start("relayed", good());
    let file = daemon.path("token");
    let page = Page::open_as("6941", &daemon, &["--token-file", file.to_str().unwrap()]);
    assert!(page.get("/status.json").contains("alpha"));
    let status = fs::read_to_string(format!("/proc/{}/status", page.child.id())).unwrap();
    assert!(status.contains("Uid:\t6941\t6941\t6941"), "{status}");
    let header = format!("Authorization: Bearer {}\r\n", fs::read_to_string(file).unwrap().trim());
    let act = || page.ask("POST /actions", &header, "action=standby");
    assert_eq!((act().0, daemon.orders().len()), (202, 1));
    daemon.end();
    let (status, answer) = act();
    assert!(status == 503 && answer.contains(daemon.path("control").to_str().unwrap()), "{answer}");

    let refused = Command::new(PROGRAM).env("LIFESIGN_USER", "no-such").output().unwrap();
    assert_eq!(refused.status.code(), Some(1));
    assert!(String::from_utf8_lossy(&refused.stderr).contains("has no user"), "{refused:?}");
}
