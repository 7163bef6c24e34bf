//! Receivers of webhooks get the fields that they got, and can end the incidents of a release.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::{fs, thread};

use serde_json::Value;

use crate::kept::{BA488D9, Folder, assert_kept, lifesign};

/// Answers one request, and returns its body.
fn receive(listener: &TcpListener) -> Value {
    let mut stream = BufReader::new(listener.accept().unwrap().0);
    let mut head = String::new();
    while stream.read_line(&mut head).unwrap() > "\r\n".len() {}
    let head = head.to_lowercase();
    let len = head.lines().find_map(|line| line.strip_prefix("content-length: ")).unwrap();
    let body = serde_json::from_reader((&mut stream).take(len.parse().unwrap())).unwrap();
    stream.get_mut().write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n").unwrap();
    body
}

#[test]
fn webhooks_have_every_field() {
    let folder = Folder::new("webhooks");
    for name in BA488D9.files("webhooks", "") {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let (format, address) = (name.trim_end_matches(".json"), listener.local_addr().unwrap());
        let key = if format == "pagerduty" { "routing_key = 'example'" } else { "" };
        let target =
            format!("[[notify]]\nwebhook = 'http://{address}/'\nformat = '{format}'\n{key}");
        let file = folder.0.join("lifesign.toml");
        fs::write(&file, BA488D9.text("settings/pair.toml") + &target).unwrap();
        let receiver = thread::spawn(move || [receive(&listener), receive(&listener)]);
        let said = lifesign(&["notify", "test", &file.to_string_lossy()]);
        assert!(said.status.success(), "{said:?}");
        let then = BA488D9.text(&format!("webhooks/{name}"));
        for (then, now) in then.lines().zip(receiver.join().unwrap()) {
            let then: Value = then.parse().unwrap();
            assert_kept(format, &then, &now);
            // The name of the node, which is that of this machine, stands before the kind.
            let incident =
                |body: &Value| Some(body["dedup_key"].as_str()?.split_once("/alert/")?.1.len());
            assert_eq!(
                (incident(&now), &now["event_action"]),
                (incident(&then), &then["event_action"])
            );
        }
    }
}
