//! `lifesign-web` has the routes and metrics of a release, and takes its token file.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::process::Command;

use lifesign::demo::cluster::Cluster;

use crate::kept::{
    BA488D9, Folder, Release, Running, TIMEOUT, WEB_PROGRAM, assert_kept, wait_until,
};

/// A web server, in a network namespace in which every port is free.
struct Server {
    address: String,
    token: String,
    /// The header that chooses the format of the metrics, if any.
    accept: &'static str,
    _process: Running,
}

impl Server {
    /// Returns the head of the response in lower case, and its body unless that is a stream.
    fn request(&self, method: &str, path: &str, body: &str) -> (String, String) {
        let (Self { address, token, accept, .. }, len) = (self, body.len());
        let mut stream = TcpStream::connect(address).unwrap();
        stream.set_read_timeout(Some(TIMEOUT)).unwrap();
        let request = format!(
            "{method} {path} HTTP/1.1\r\nHost: {address}\r\nAuthorization: Bearer {token}\r\n\
             {accept}Content-Type: application/x-www-form-urlencoded\r\nContent-Length: {len}\r\n\r\n{body}"
        );
        stream.write_all(request.as_bytes()).unwrap();
        let (mut stream, mut head) = (BufReader::new(stream), String::new());
        while stream.read_line(&mut head).unwrap() > "\r\n".len() {}
        let (head, mut body) = (head.to_lowercase(), String::new());
        let len = head.lines().find_map(|line| line.strip_prefix("content-length: "));
        stream.take(len.map_or(0, |len| len.parse().unwrap())).read_to_string(&mut body).unwrap();
        (head, body)
    }

    /// Waits for all series of `then`. Some, such as a replica's lag, begin with a measurement.
    fn await_metrics(&self, then: &str) {
        let lost = || &series(then) - &series(&self.request("GET", "/metrics", "").1);
        wait_until(|| lost().is_empty(), || format!("{:?} are missing", lost()));
    }
}

/// Returns the types of metrics, and their names with those of their labels.
fn series(metrics: &str) -> BTreeSet<String> {
    let types = metrics.lines().filter(|line| line.starts_with("# TYPE")).map(str::to_owned);
    let samples = metrics.lines().filter(|line| !line.starts_with('#'));
    let names = samples.map(|line| line.rsplit_once(' ').unwrap().0);
    types.chain(names.map(|name| name.split('"').step_by(2).collect())).collect()
}

/// Demands what `release` served for alpha and for the quorum server.
pub(crate) fn assert_served(release: Release, cluster: &Cluster, folder: &Folder) {
    let file = folder.copy(release, "web/token", "token");
    let [alpha, quorum] = [("alpha", 6941), ("quorum", 6942)].map(|(name, port)| {
        let address = format!("127.0.0.1:{port}");
        let mut command = Command::new(WEB_PROGRAM);
        command.args(["--listen", &address, "--control"]).arg(cluster.control(name));
        let process = Running(command.arg("--token-file").arg(&file).spawn().unwrap());
        wait_until(|| TcpStream::connect(&address).is_ok(), || format!("{address} is closed"));
        let accept = if release == BA488D9 { "Accept: */*\r\n" } else { "" };
        Server {
            address,
            accept,
            token: release.text("web/token").trim().to_owned(),
            _process: process,
        }
    });
    alpha.await_metrics(&release.text("web/metrics"));
    quorum.await_metrics(&release.text("web/metrics-quorum"));
    let (_, status) = alpha.request("GET", "/status.json", "");
    assert_kept("status.json", &release.json("web/status.json"), &status.parse().unwrap());
    for line in release.text("web/routes.txt").lines() {
        let [method, path, body, status, kind] = line.splitn(5, ' ').collect::<Vec<_>>()[..] else {
            panic!("{line}");
        };
        let (head, body) = alpha.request(method, path, body.trim_start_matches('-'));
        assert_eq!(head.split(' ').nth(1), Some(status), "{line}: {body}");
        assert!(head.contains(&format!("content-type: {kind}\r\n")), "{line}: {head}");
    }
}
