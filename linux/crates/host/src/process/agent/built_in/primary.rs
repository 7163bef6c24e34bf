//! Signed questions and updates to a zone's primary name server, after RFC 2136 and RFC 8945.
//!
//! One datagram is sent, and again after longer and longer pauses, until its answer is there or
//! patience is over. What is not signed with our key, for what we asked, is no answer; only if
//! nothing better comes is it told. If the answer is truncated, the request is repeated by TCP.

use core::fmt;
use std::io::{self, Read, Write};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpStream, UdpSocket};

use lifesign_core::time::{Duration, Instant};
use lifesign_os::{clock, error_text};

use super::message::{
    AUTHORITATIVE, Class, HEADER_LEN, MESSAGE_MAX, Message, Rcode, Reader, Record,
};
use super::message::{RecordType, TRUNCATED, UPDATE, text_data, text_of, write_counted};
use super::record::{Change, DomainName, Failure, Plan, Zone, check_mark, is_mark};
use super::secret::{self, Key};
use super::tsig::{SignatureError, SignedRequest};

/// After how long a datagram is sent again for the first time.
const FIRST_PAUSE: Duration = Duration::from_millis(250);
/// The longest answer that is read, in bytes.
const ANSWER_LEN: usize = 4096;

/// A zone's primary name server.
pub struct Primary {
    plan: Plan,
    key: Key,
    socket: UdpSocket,
    deadline: Instant,
}

/// Without the key.
impl fmt::Debug for Primary {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Primary").field("plan", &self.plan).finish_non_exhaustive()
    }
}

/// What came in place of an answer.
enum Noted {
    Nothing,
    /// The system's word, such as that nobody listens there.
    Call(io::Error),
    /// Something that is not signed with our key.
    Unsigned(String),
}

impl Primary {
    /// Reads the key and opens a socket. Patience with the server begins.
    ///
    /// # Errors
    /// Why that is not possible, in one line.
    pub fn open(plan: &Plan) -> Result<Self, String> {
        let key = secret::read(&plan.key_file)?;
        let any: IpAddr = match plan.server {
            SocketAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
            SocketAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
        };
        let socket = UdpSocket::bind((any, 0)).and_then(|socket| {
            socket.connect(plan.server)?;
            Ok(socket)
        });
        let socket = socket
            .map_err(|error| format!("name server {}: {}", plan.server, error_text(&error)))?;
        let deadline = clock::now() + plan.patience;
        Ok(Self { plan: plan.clone(), key, socket, deadline })
    }

    /// Asks for the records of `kind` at `name`, of this server and of no other.
    fn query(&self, name: &DomainName, kind: RecordType) -> Result<Vec<Record>, Failure> {
        let answer = self.ask_until_loaded(name, kind)?;
        // An empty answer names the zone of the name, and a referral the one to ask. The parent
        // would take an update for it, and never answer with that.
        let mut zones = answer
            .authority
            .iter()
            .filter(|it| [RecordType::SOA, RecordType::NS].contains(&it.kind));
        let is_below = |it: &&Record| it.owner.wire().len() > self.plan.zone.wire().len();
        if let Some(Record { owner, .. }) =
            zones.find(is_below).filter(|_| answer.answer.is_empty())
        {
            return Err(self.no(&format!(
                "the name belongs to the zone {owner}: write that as `zone`, and its primary as \
                 `server`"
            )));
        }
        match answer.rcode() {
            Rcode::NOERROR | Rcode::NXDOMAIN if answer.flags & AUTHORITATIVE != 0 => {
                let found = answer.answer.into_iter().filter(|record| record.kind == kind);
                Ok(found.collect())
            }
            Rcode::NOERROR | Rcode::NXDOMAIN => {
                let zone = &self.plan.zone;
                Err(self.no(&format!("it does not have the zone {zone}, and is not its primary")))
            }
            Rcode::REFUSED => {
                Err(self.no("it does not have the zone, or this node may not query it (REFUSED)"))
            }
            code => Err(self.no(&self.reason(code))),
        }
    }

    /// BIND and Knot answer SERVFAIL until they have loaded a zone. Like silence, that says nothing
    /// about the name.
    fn ask_until_loaded(&self, name: &DomainName, kind: RecordType) -> Result<Message, Failure> {
        loop {
            let answer =
                self.exchange(Message::new(fresh_id(), 0, name.clone(), kind), "a question")?;
            if answer.rcode() != Rcode::SERVFAIL {
                return Ok(answer);
            }
            if clock::now() + FIRST_PAUSE.times(2) >= self.deadline {
                let why = self.no("it has not loaded the zone (SERVFAIL); see its log");
                return Err(Failure::Silent(why.into_said()));
            }
            std::thread::sleep(std::time::Duration::from_micros(FIRST_PAUSE.as_micros()));
        }
    }

    /// Says so if the name is an alias of another: a server passes over addresses that it is given
    /// (RFC 2136, section 3.4.2.2).
    fn refuse_alias(&self) -> Result<(), Failure> {
        let name = &self.plan.name;
        let Some(alias) = self.query(name, RecordType::CNAME)?.pop() else { return Ok(()) };
        let target = Reader { bytes: &alias.data, position: 0 }.name();
        let target = target.ok_or_else(|| self.no(GARBLED))?;
        Err(self.no(&format!(
            "{name} is a CNAME of {target} and can have no addresses: write {target} as `name`, or \
             remove the CNAME"
        )))
    }

    /// Signs and sends `message`, which is `what`, until it is answered.
    fn exchange(&self, message: Message, what: &str) -> Result<Message, Failure> {
        let request = SignedRequest::new(&self.key, message, wall_clock());
        if request.bytes.len() > MESSAGE_MAX {
            return Err(Failure::Said("the names are too long for a message".to_owned()));
        }
        let mut pause = FIRST_PAUSE;
        let begun = clock::now();
        loop {
            let mut noted = Noted::Nothing;
            if let Err(error) = self.socket.send(&request.bytes) {
                noted = Noted::Call(error);
            }
            let until = self.deadline.min(clock::now() + pause);
            if let Some(answer) = self.await_answer(&request, until, &mut noted) {
                return answer;
            }
            if let Noted::Unsigned(why) = noted {
                return Err(self.no(&why));
            }
            let now = clock::now();
            if now >= self.deadline {
                let why = match noted {
                    Noted::Call(error) => error_text(&error),
                    _ => format!("no answer to {what} within {}", now.since(begun)),
                };
                return Err(Failure::Silent(format!("name server {}: {why}", self.plan.server)));
            }
            pause = pause.times(2);
        }
    }

    fn await_answer(
        &self,
        request: &SignedRequest<'_>,
        until: Instant,
        noted: &mut Noted,
    ) -> Option<Result<Message, Failure>> {
        let mut buffer = [0; ANSWER_LEN];
        loop {
            let left = until.since(clock::now());
            if left == Duration::ZERO {
                return None;
            }
            let left = std::time::Duration::from_micros(left.as_micros());
            let received = self.socket.set_read_timeout(Some(left));
            match received.and_then(|()| self.socket.recv(&mut buffer)) {
                Ok(len) => {
                    let answer = buffer.get(..len).unwrap_or_default();
                    if answer.len() < HEADER_LEN || answer.get(..2) != request.bytes.get(..2) {
                        continue;
                    }
                    // Such an answer may lack its signature too. Nothing in it is believed.
                    if u16::from_be_bytes([answer[2], answer[3]]) & TRUNCATED != 0 {
                        return Some(self.exchange_by_tcp(request));
                    }
                    match request.check(answer, wall_clock()) {
                        Ok(answer) => return Some(Ok(answer)),
                        Err(error) => *noted = Noted::Unsigned(self.distrust(error)),
                    }
                }
                Err(error) if is_timeout(&error) => {}
                Err(error) => {
                    // The next datagram may find somebody; this one does not.
                    *noted = Noted::Call(error);
                    std::thread::sleep(left);
                }
            }
        }
    }

    fn exchange_by_tcp(&self, request: &SignedRequest<'_>) -> Result<Message, Failure> {
        let server = self.plan.server;
        let answer = ask_by_tcp(server, &request.bytes, self.deadline).map_err(|error| {
            let why = if is_timeout(&error) { "no answer".to_owned() } else { error_text(&error) };
            Failure::Silent(format!(
                "name server {server}: its answer needs TCP: {why}; let it accept TCP from this node"
            ))
        })?;
        request.check(&answer, wall_clock()).map_err(|error| self.no(&self.distrust(error)))
    }

    /// Returns whether `name` itself has records of `kind`, by an update that has only a
    /// prerequisite. Unlike a question, that matches no wildcard (RFC 2136, section 1.1.3).
    fn has(&self, name: &DomainName, kind: RecordType) -> Result<bool, Failure> {
        let mut message = Message::new(fresh_id(), UPDATE, self.plan.zone.clone(), RecordType::SOA);
        let owner = name.clone();
        message.answer.push(Record { owner, kind, class: Class::NONE, ttl: 0, data: Vec::new() });
        match self.exchange(message, "an update")?.rcode() {
            Rcode::NOERROR => Ok(false),
            Rcode::YXRRSET => Ok(true),
            code => Err(self.no(&self.reason(code))),
        }
    }

    /// Says why an answer is not believed.
    fn distrust(&self, error: SignatureError) -> String {
        let name = self.key.name();
        match error {
            SignatureError::ServerBadKey => {
                format!("it does not know the key {name}, or not for this request (BADKEY)")
            }
            SignatureError::ServerBadSignature => {
                format!("its key {name} has another secret than ours (BADSIG)")
            }
            SignatureError::BadTime => {
                "its clock and ours differ by more than five minutes (BADTIME)".to_owned()
            }
            // From 3.4 on at least, Knot answers so whatever its `acl` denies.
            SignatureError::Unsigned(Rcode::NOTAUTH) => format!(
                "it does not accept the key {name} for this request, or is not the primary of the \
                 zone {} (NOTAUTH)",
                self.plan.zone
            ),
            SignatureError::Unsigned(code) if code != Rcode::NOERROR => {
                format!("{}, unsigned", self.reason(code))
            }
            error => format!("its answer fails verification: {error}"),
        }
    }

    /// Says what a code means.
    fn reason(&self, code: Rcode) -> String {
        let (zone, key) = (&self.plan.zone, self.key.name());
        match code {
            Rcode::REFUSED => format!("it does not let the key {key} change this record (REFUSED)"),
            Rcode::NOTAUTH => format!("it is not the primary of the zone {zone} (NOTAUTH)"),
            Rcode::NOTZONE => format!("the name is not in the zone {zone} (NOTZONE)"),
            Rcode::SERVFAIL => "it has failed (SERVFAIL)".to_owned(),
            Rcode::FORMERR => "it does not understand the request (FORMERR)".to_owned(),
            Rcode::NOTIMP => "it accepts no updates (NOTIMP)".to_owned(),
            code => format!("it answers {code}"),
        }
    }

    fn no(&self, why: &str) -> Failure {
        Failure::Said(format!("name server {}: {why}", self.plan.server))
    }
}

impl Zone for Primary {
    fn beside(&mut self) -> Result<Option<String>, Failure> {
        let beside = &self.plan.beside;
        let mut texts = Vec::new();
        for record in self.query(beside, RecordType::TXT)? {
            let text = text_of(&record.data).ok_or_else(|| self.no(GARBLED))?;
            if record.owner == *beside {
                texts.push(String::from_utf8_lossy(&text).into_owned());
            }
        }
        match texts.as_slice() {
            [] => Ok(None),
            [text] if is_mark(text) => Ok(Some(text.clone())),
            _ if !self.has(beside, RecordType::TXT)? => Ok(None),
            [text] => Ok(Some(text.clone())),
            _ => Err(self.no(&format!("there is more than one TXT record at {beside}"))),
        }
    }

    fn addresses(&mut self) -> Result<Vec<IpAddr>, Failure> {
        let mut found = Vec::new();
        for kind in address_types(&self.plan) {
            for record in self.query(&self.plan.name, kind)? {
                found.push(address_of(&record).ok_or_else(|| self.no(GARBLED))?);
            }
        }
        Ok(found)
    }

    fn change(&mut self, change: &Change) -> Result<bool, Failure> {
        let answer = self.exchange(update(fresh_id(), &self.plan, change), "an update")?;
        match answer.rcode() {
            Rcode::NOERROR => Ok(true),
            Rcode::YXRRSET => self.refuse_alias().map(|()| false),
            Rcode::NXRRSET | Rcode::NXDOMAIN | Rcode::YXDOMAIN => Ok(false),
            code => Err(self.no(&self.reason(code))),
        }
    }
}

/// Finds out whether the name could be taken, by an update that has only a prerequisite.
///
/// # Errors
/// What the server would not do. Rights that it gives name by name are not tried.
pub fn validate(primary: &mut Primary) -> Result<(), Failure> {
    if primary.has(&primary.plan.name, RecordType::CNAME)? {
        primary.refuse_alias()?;
    }
    check_mark(primary)
}

const GARBLED: &str = "its answer is malformed";

/// Returns the types of records that lead to the addresses of `plan`.
fn address_types(plan: &Plan) -> impl Iterator<Item = RecordType> {
    let (has_v4, has_v6) = plan.kinds();
    let types = [(has_v4, RecordType::A), (has_v6, RecordType::AAAA)];
    types.into_iter().filter(|(is_ours, _)| *is_ours).map(|(_, kind)| kind)
}

fn address_of(record: &Record) -> Option<IpAddr> {
    let data = record.data.as_slice();
    match record.kind {
        RecordType::A => <[u8; 4]>::try_from(data).ok().map(IpAddr::from),
        _ => <[u8; 16]>::try_from(data).ok().map(IpAddr::from),
    }
}

/// Returns the update that makes `change`: the condition, then what is taken away and added.
fn update(id: u16, plan: &Plan, change: &Change) -> Message {
    let record = |owner: &DomainName, class, kind, data| Record {
        owner: owner.clone(),
        kind,
        class,
        ttl: 0,
        data,
    };
    let mut message = Message::new(id, UPDATE, plan.zone.clone(), RecordType::SOA);
    let (class, data) = match &change.was {
        Some(text) => (Class::IN, text_data(text)),
        None => (Class::NONE, Vec::new()),
    };
    message.answer.push(record(&plan.beside, class, RecordType::TXT, data));
    if !change.addresses.is_empty() {
        message.answer.push(record(&plan.name, Class::NONE, RecordType::CNAME, Vec::new()));
    }
    let updates = &mut message.authority;
    for kind in address_types(plan) {
        updates.push(record(&plan.name, Class::ANY, kind, Vec::new()));
    }
    updates.push(record(&plan.beside, Class::ANY, RecordType::TXT, Vec::new()));
    let ttl = u32::try_from(plan.ttl.as_micros() / 1_000_000).unwrap_or(0);
    for ip in &change.addresses {
        let (kind, data) = match ip {
            IpAddr::V4(ip) => (RecordType::A, ip.octets().to_vec()),
            IpAddr::V6(ip) => (RecordType::AAAA, ip.octets().to_vec()),
        };
        updates.push(Record { ttl, ..record(&plan.name, Class::IN, kind, data) });
    }
    let becomes = text_data(&change.becomes);
    updates.push(record(&plan.beside, Class::IN, RecordType::TXT, becomes));
    message
}

/// Over TCP each message follows its length (RFC 1035, section 4.2.2).
fn ask_by_tcp(server: SocketAddr, request: &[u8], deadline: Instant) -> io::Result<Vec<u8>> {
    let left = || match deadline.since(clock::now()).as_micros() {
        0 => Err(io::ErrorKind::TimedOut),
        micros => Ok(std::time::Duration::from_micros(micros)),
    };
    let (mut stream, mut bytes) = (TcpStream::connect_timeout(&server, left()?)?, Vec::new());
    write_counted(&mut bytes, request);
    stream.write_all(&bytes)?;
    let (mut received, mut buffer) = (Vec::new(), [0; ANSWER_LEN]);
    loop {
        if let Some(answer) = (Reader { bytes: &received, position: 0 }).counted() {
            return Ok(answer.to_vec());
        }
        stream.set_read_timeout(Some(left()?))?;
        match stream.read(&mut buffer)? {
            0 => return Err(io::ErrorKind::ConnectionAborted.into()),
            len => received.extend(&buffer[..len]),
        }
    }
}

fn is_timeout(error: &io::Error) -> bool {
    use io::ErrorKind::{Interrupted, TimedOut, WouldBlock};
    matches!(error.kind(), Interrupted | TimedOut | WouldBlock)
}

/// Returns a number that nobody can guess, so that nobody can answer in the server's place.
fn fresh_id() -> u16 {
    let mut bytes = [0; 2];
    // Without it, the signature alone tells an answer from others.
    let _ = getrandom::fill(&mut bytes);
    u16::from_ne_bytes(bytes)
}

/// Returns the time that signatures carry, in seconds since 1970.
fn wall_clock() -> u64 {
    clock::wall_us() / 1_000_000
}

#[cfg(test)]
mod tests;
