//! A name server that is a thread, and answers as a test wants it.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::thread::{self, JoinHandle};

use lifesign_test_runner::files::Folder;

use super::*;
use crate::config::model::parameter::Parameter;
use crate::process::agent::built_in::tsig::{self, BADTIME};

const KEY: &str = "key lifesign { algorithm hmac-sha256; secret \"c2VjcmV0LXNlY3JldA==\"; };";

/// How a server answers each datagram that it gets.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Way {
    Signed(Rcode),
    Unsigned(Rcode),
    /// Under another number.
    Elsewhere,
    /// By a clock that is so many seconds ahead.
    Ahead(u64),
    Silent,
}

/// Answers one datagram after the other as `ways` say, and returns what was asked.
fn serve(ways: Vec<Way>) -> (Primary, Folder, JoinHandle<Vec<Message>>) {
    let folder = Folder::new("primary");
    let path = folder.path.join("key");
    fs::write(&path, KEY).unwrap();
    fs::set_permissions(&path, fs::Permissions::from_mode(0o600)).unwrap();
    let key = secret::read(&path).unwrap();
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    let told = [
        ("server", socket.local_addr().unwrap().to_string()),
        ("zone", "example.org".to_owned()),
        ("name", "www.example.org".to_owned()),
        ("a", "10.0.0.1".to_owned()),
        ("aaaa", "fd00::1".to_owned()),
        ("key_file", path.display().to_string()),
        ("patience", "20s".to_owned()),
    ];
    let told = told.map(|(name, value)| Parameter { name: name.to_owned(), value, span: 0..0 });
    let primary = Primary::open(&Plan::read(&told).unwrap()).unwrap();
    let server = thread::spawn(move || {
        let mut asked = Vec::new();
        for way in ways {
            let mut buffer = [0; 4096];
            let (len, from) = socket.recv_from(&mut buffer).unwrap();
            let (message, code) = tsig::tests::receive(&key, &buffer[..len]);
            for answer in answers(way, &key, &message, &code) {
                socket.send_to(&answer, from).unwrap();
            }
            asked.push(message);
        }
        asked
    });
    (primary, folder, server)
}

fn answers(way: Way, key: &Key, asked: &Message, code: &[u8]) -> Vec<Vec<u8>> {
    let now = wall_clock();
    let answer = |Rcode(code): Rcode| Message {
        flags: asked.flags | 1 << 15 | AUTHORITATIVE | code,
        answer: Vec::new(),
        authority: Vec::new(),
        ..asked.clone()
    };
    let signed = |mut answer: Message, time: u64, error: (u16, Vec<u8>)| {
        tsig::sign(key, code, &mut answer, time, error);
        vec![answer.to_bytes()]
    };
    let fine = (0, Vec::new());
    match way {
        Way::Silent => Vec::new(),
        Way::Unsigned(code) => vec![answer(code).to_bytes()],
        Way::Signed(code) => signed(answer(code), now, fine),
        Way::Ahead(seconds) => {
            let time = (now + seconds).to_be_bytes()[2..].to_vec();
            signed(answer(Rcode::NOTAUTH), now, (BADTIME, time))
        }
        Way::Elsewhere => {
            let id = asked.id.wrapping_add(1);
            let other = signed(Message { id, ..answer(Rcode::NOERROR) }, now, fine);
            [other, vec![b"short".to_vec()]].concat()
        }
    }
}

fn change(was: Option<&str>) -> Change {
    let addresses = vec!["10.0.0.1".parse().unwrap(), "fd00::1".parse().unwrap()];
    let was = was.map(str::to_owned);
    Change { was, becomes: "token=2 node=beta".to_owned(), addresses }
}

/// Returns each record of an update: its part, owner, class, kind, time to live, and data.
fn records(message: &Message) -> Vec<String> {
    let mut said = Vec::new();
    for (part, section) in [("if", &message.answer), ("do", &message.authority)] {
        for Record { owner, kind, class, ttl, data } in section {
            let text: String = data.iter().map(|byte| format!("{byte:02x}")).collect();
            said.push(format!("{part} {owner} {} {} {ttl} {text}", class.0, kind.0));
        }
    }
    said
}

#[test]
fn an_update_is_made_on_the_condition_that_nobody_was_faster() {
    let text = "746f6b656e3d31206e6f64653d616c706861";
    for (was, condition) in [
        (None, "if _lifesign.www.example.org 254 16 0 ".to_owned()),
        (Some("token=1 node=alpha"), format!("if _lifesign.www.example.org 1 16 0 12{text}")),
    ] {
        let (mut primary, _folder, server) = serve(vec![Way::Signed(Rcode::NOERROR)]);
        assert_eq!(primary.change(&change(was)), Ok(true));
        let asked = server.join().unwrap();
        assert_eq!(asked[0].flags, UPDATE);
        let zone = "example.org".parse().unwrap();
        assert_eq!(asked[0].question, Some((zone, RecordType::SOA)));
        let expected = [
            condition.as_str(),
            "if www.example.org 254 5 0 ",
            "do www.example.org 255 1 0 ",
            "do www.example.org 255 28 0 ",
            "do _lifesign.www.example.org 255 16 0 ",
            "do www.example.org 1 1 5 0a000001",
            "do www.example.org 1 28 5 fd000000000000000000000000000001",
            "do _lifesign.www.example.org 1 16 0 11746f6b656e3d32206e6f64653d62657461",
        ];
        assert_eq!(records(&asked[0]), expected);
    }
}

#[test]
fn what_a_server_says_is_what_comes_of_it() {
    let no = |why: &str| Err(Some(why.to_owned()));
    for (way, expected) in [
        (Way::Signed(Rcode::NOERROR), Ok(true)),
        (Way::Signed(Rcode::NXRRSET), Ok(false)),
        (
            Way::Signed(Rcode::REFUSED),
            no("it does not let the key lifesign change this record (REFUSED)"),
        ),
        (
            Way::Signed(Rcode::NOTAUTH),
            no("it is not the primary of the zone example.org (NOTAUTH)"),
        ),
        (Way::Signed(Rcode::SERVFAIL), no("it has failed (SERVFAIL)")),
        (Way::Signed(Rcode::NOTIMP), no("it accepts no updates (NOTIMP)")),
        (Way::Unsigned(Rcode::NOERROR), no("its answer fails verification: unsigned answer")),
        (
            Way::Unsigned(Rcode::REFUSED),
            no("it does not let the key lifesign change this record (REFUSED), unsigned"),
        ),
        (Way::Ahead(301), no("its clock and ours differ by more than five minutes (BADTIME)")),
    ] {
        let (mut primary, _folder, server) = serve(vec![way]);
        let outcome = primary.change(&change(None));
        let place = format!("name server {}: ", primary.plan.server);
        let outcome = outcome.map_err(|failure| match failure {
            Failure::Said(why) => why.strip_prefix(&place).map(str::to_owned),
            Failure::Silent(_) => None,
        });
        assert_eq!(outcome, expected, "{way:?}");
        server.join().unwrap();
    }
}

#[test]
fn who_was_faster_is_told_from_an_alias() {
    let ways = vec![Way::Signed(Rcode::YXRRSET), Way::Signed(Rcode::NOERROR)];
    let (mut primary, _folder, server) = serve(ways);
    assert_eq!(primary.change(&change(None)), Ok(false));
    assert_eq!(server.join().unwrap()[1].question.as_ref().unwrap().1, RecordType::CNAME);
}

#[test]
fn what_is_not_for_us_is_passed_over_and_what_is_lost_is_sent_again() {
    let ways = vec![Way::Elsewhere, Way::Silent, Way::Signed(Rcode::NOERROR)];
    let (mut primary, _folder, server) = serve(ways);
    assert_eq!(primary.change(&change(None)), Ok(true));
    let asked = server.join().unwrap();
    let ids: Vec<u16> = asked.iter().map(|message| message.id).collect();
    assert_eq!(ids, [ids[0]; 3]);
}

#[test]
fn a_validation_tries_the_key_and_changes_nothing() {
    let ways = [Rcode::NOERROR, Rcode::NXDOMAIN, Rcode::REFUSED].map(Way::Signed);
    let (mut primary, _folder, server) = serve(ways.to_vec());
    assert_eq!(validate(&mut primary), Ok(()));
    assert!(validate(&mut primary).unwrap_err().into_said().ends_with("(REFUSED)"));
    let asked = server.join().unwrap();
    assert_eq!(asked[0].flags, UPDATE);
    assert_eq!(records(&asked[0]), ["if www.example.org 254 5 0 "]);
}

#[test]
fn a_zone_that_is_not_loaded_is_waited_for_and_then_counts_as_silence() {
    let ways = [Rcode::SERVFAIL, Rcode::NXDOMAIN, Rcode::SERVFAIL].map(Way::Signed);
    let (mut primary, _folder, server) = serve(ways.to_vec());
    assert_eq!(primary.beside(), Ok(None));
    primary.deadline = clock::now() + FIRST_PAUSE;
    assert!(matches!(primary.beside(), Err(Failure::Silent(_))));
    server.join().unwrap();
}

#[test]
fn a_denial_names_the_key_only_if_that_may_be_the_cause() {
    for (way, is_named) in
        [(Way::Unsigned(Rcode::NOTAUTH), true), (Way::Signed(Rcode::REFUSED), false)]
    {
        let (mut primary, _folder, server) = serve(vec![way]);
        let said = primary.beside().unwrap_err().into_said();
        assert_eq!(said.contains("lifesign"), is_named, "{said}");
        server.join().unwrap();
    }
}
