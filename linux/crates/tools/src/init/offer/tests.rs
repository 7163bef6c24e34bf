//! The offer over loopback: with the code, without it, cut, slow and too long.

use std::io::{Read, Write};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::{self, JoinHandle};

use lifesign_net::namespace::{Users, enter};

use super::super::session::LONGEST_BODY;
use super::*;

/// Gives the same to everybody, as often as it is asked to.
struct Same {
    left: usize,
    said: Sender<String>,
}

impl Giver for Same {
    fn give(&mut self, taker: &Facts, _: IpAddr) -> Result<(String, Parcel), String> {
        match taker.host.as_str() {
            "nobody" => Err("not for\u{7} you".to_owned()),
            host => Ok((host.to_owned(), parcel())),
        }
    }

    fn note(&mut self, _: &str) -> bool {
        self.left -= 1;
        self.left > 0
    }

    fn say(&mut self, line: &str) {
        self.said.send(line.to_owned()).unwrap();
    }
}

fn parcel() -> Parcel {
    let [settings, key] = ["settings \u{e4}", "key"].map(str::to_owned);
    Parcel { is_witness: false, settings, key }
}

/// An offer in a thread of its own.
struct Standing {
    at: SocketAddr,
    code: String,
    said: Receiver<String>,
    thread: JoinHandle<Result<(), String>>,
}

impl Standing {
    /// Offers to so many takers for a while.
    fn begin(takers: usize, millis: u64) -> Self {
        let span = Duration::from_millis(millis);
        let mut offer = Offer::open(SocketAddr::from(([127, 0, 0, 1], 0)), span).unwrap();
        offer.patience = Duration::from_millis(3_000);
        let at = offer.listener.local_addr().unwrap();
        let code = digits(&offer.code());
        assert_eq!((code.len(), offer.code().len()), (8, 9));
        let (sender, said) = channel();
        let thread = thread::spawn(move || offer.serve(&mut Same { left: takers, said: sender }));
        Self { at, code, said, thread }
    }

    fn session(&self, code: &str) -> Result<Session, SessionError> {
        let stream = TcpStream::connect(self.at)?;
        let until = clock::now() + Duration::from_millis(20_000);
        Session::begin(stream, Side::Taker, code, until)
    }

    /// Takes what there is, as `lifesign init --join` does.
    fn take(&self, code: &str, host: &str) -> Result<Reply, SessionError> {
        let mut session = self.session(code)?;
        session.send(&Facts { host: host.to_owned(), ..Facts::default() })?;
        let reply = session.receive()?;
        if matches!(reply, Reply::Ok(_)) {
            session.send(&Receipt::Ok(()))?;
        }
        Ok(reply)
    }

    /// Returns what came of the offer, and every line that was said.
    fn end(self) -> (Result<(), String>, Vec<String>) {
        let outcome = self.thread.join().unwrap();
        (outcome, self.said.into_iter().collect())
    }
}

fn is_alone(test: &str) -> bool {
    let test = format!("init::offer::tests::{test}");
    enter(&test, Users::New).unwrap().is_some()
}

#[test]
fn whoever_knows_the_code_gets_the_files_one_after_the_other() {
    if !is_alone("whoever_knows_the_code_gets_the_files_one_after_the_other") {
        return;
    }
    let offer = Standing::begin(2, 60_000);
    assert_eq!(offer.take(&offer.code, "nobody").unwrap().unwrap_err(), "not for\u{7} you");
    assert_eq!(offer.take(&offer.code, "beta").unwrap().unwrap(), parcel());
    // Another machine waits while one is served.
    let first = offer.session(&offer.code).unwrap();
    let begun = clock::now();
    let second = offer.take(&offer.code, "quorum").unwrap().unwrap();
    assert!(clock::now().since(begun) >= Duration::from_millis(400));
    drop(first);
    assert_eq!(second, parcel());
    let (outcome, said) = offer.end();
    assert_eq!(outcome, Ok(()));
    assert_eq!(
        said,
        [
            "127.0.0.1: not for\u{7} you",
            "beta has its configuration and the key.",
            "127.0.0.1: the other side is too slow",
            "quorum has its configuration and the key."
        ]
    );
}

#[test]
fn three_wrong_codes_end_the_offer() {
    if !is_alone("three_wrong_codes_end_the_offer") {
        return;
    }
    let offer = Standing::begin(1, 60_000);
    let wrong = if offer.code == "00000000" { "11111111" } else { "00000000" };
    for _ in 0..3 {
        let error = offer.take(wrong, "beta").unwrap_err();
        assert!(matches!(error, SessionError::WrongCode), "{error:?}");
    }
    let at = offer.at;
    let (outcome, said) = offer.end();
    assert_eq!(outcome.unwrap_err(), "3 wrong codes ended the offer");
    assert_eq!(said[2], "127.0.0.1: a wrong code, 3 of 3");
    assert!(TcpStream::connect(at).is_err(), "nobody listens any more");
}

#[test]
fn what_is_cut_slow_foreign_or_too_long_ends_alone() {
    if !is_alone("what_is_cut_slow_foreign_or_too_long_ends_alone") {
        return;
    }
    let offer = Standing::begin(1, 60_000);
    // Cut after the keys were exchanged: nothing was guessed.
    drop(offer.session("12").unwrap());
    let mut foreign = TcpStream::connect(offer.at).unwrap();
    foreign.write_all(b"GET / HTTP/1.1\r\n\r\n").unwrap();
    // Bytes that come one by one, each in time, do not prolong it.
    let mut slow = TcpStream::connect(offer.at).unwrap();
    let begun = clock::now();
    for byte in b"lifesign\x01lifesign" {
        thread::sleep(std::time::Duration::from_millis(2_000));
        if slow.write_all(&[*byte]).is_err() {
            break;
        }
    }
    assert_eq!(slow.read(&mut [0; 64]).unwrap_or(0), 0, "it has got no answer");
    assert!(clock::now().since(begun) < Duration::from_millis(20_000));
    let long = "x".repeat(LONGEST_BODY);
    let mut session = offer.session(&offer.code).unwrap();
    assert!(matches!(session.send(&long), Err(SessionError::TooLong)));
    session.claim_length(LONGEST_BODY + 1);
    assert!(session.receive::<Reply>().is_err());
    assert_eq!(offer.take(&offer.code, "beta").unwrap().unwrap(), parcel());
    let (outcome, said) = offer.end();
    assert_eq!(outcome, Ok(()));
    let whys: Vec<&str> = said.iter().filter_map(|line| line.strip_prefix("127.0.0.1: ")).collect();
    assert_eq!(
        whys,
        [
            "the other side has closed the connection",
            "the other side is not `lifesign init` of this version",
            "the other side is too slow",
            "a message is too long"
        ]
    );
}

#[test]
fn an_offer_ends_with_its_time_and_with_too_many_connections() {
    if !is_alone("an_offer_ends_with_its_time_and_with_too_many_connections") {
        return;
    }
    let (outcome, said) = Standing::begin(1, 200).end();
    assert_eq!((outcome.unwrap_err().as_str(), said.len()), ("the offer has expired", 0));
    let offer = Standing::begin(1, 60_000);
    let until = clock::now() + Duration::from_millis(20_000);
    while !offer.thread.is_finished() && !clock::now().has_reached(until) {
        drop(TcpStream::connect(offer.at));
    }
    let (outcome, said) = offer.end();
    assert_eq!(outcome.unwrap_err(), "32 connections ended the offer");
    assert_eq!(said.len(), 32);
}

#[test]
fn a_taker_finds_out_that_the_other_side_does_not_know_the_code() {
    if !is_alone("a_taker_finds_out_that_the_other_side_does_not_know_the_code") {
        return;
    }
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let at = listener.local_addr().unwrap();
    let until = clock::now() + Duration::from_millis(20_000);
    let other = thread::spawn(move || {
        let (stream, _) = listener.accept().unwrap();
        let mut session = Session::begin(stream, Side::Offerer, "11111111", until).unwrap();
        assert!(matches!(session.receive::<Facts>(), Err(SessionError::WrongCode)));
        session.send(&Reply::Ok(parcel())).unwrap();
    });
    let stream = TcpStream::connect(at).unwrap();
    let mut session = Session::begin(stream, Side::Taker, "22222222", until).unwrap();
    session.send(&Facts::default()).unwrap();
    assert!(matches!(session.receive::<Reply>(), Err(SessionError::WrongCode)));
    other.join().unwrap();
}
