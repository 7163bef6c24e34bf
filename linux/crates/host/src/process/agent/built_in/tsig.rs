//! Signatures of messages under a key that both sides have: TSIG, after RFC 8945.

use core::fmt;
use core::str::FromStr;

use ctutils::CtEq;
use hmac::{Hmac, KeyInit, Mac};
use sha1::Sha1;
use sha2::{Sha256, Sha384, Sha512};

use super::message::{Class, Message, Rcode, Reader, Record, RecordType, length, write_counted};
use super::record::DomainName;

/// By how many seconds the clocks of both sides may differ.
const FUDGE: u16 = 300;

/// How a signature is calculated.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Algorithm {
    /// HMAC with SHA-1.
    Sha1,
    /// HMAC with SHA-256.
    Sha256,
    /// HMAC with SHA-384.
    Sha384,
    /// HMAC with SHA-512.
    Sha512,
}

impl Algorithm {
    const ALL: [Self; 4] = [Self::Sha1, Self::Sha256, Self::Sha384, Self::Sha512];

    const fn name(self) -> &'static str {
        match self {
            Self::Sha1 => "hmac-sha1",
            Self::Sha256 => "hmac-sha256",
            Self::Sha384 => "hmac-sha384",
            Self::Sha512 => "hmac-sha512",
        }
    }

    /// Returns how long a signature is, in bytes.
    const fn len(self) -> usize {
        match self {
            Self::Sha1 => 20,
            Self::Sha256 => 32,
            Self::Sha384 => 48,
            Self::Sha512 => 64,
        }
    }

    fn domain_name(self) -> DomainName {
        DomainName::from_labels([self.name().as_bytes()]).expect("the name is one short label")
    }
}

impl fmt::Display for Algorithm {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.name())
    }
}

impl FromStr for Algorithm {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, &'static str> {
        let found = Self::ALL.into_iter().find(|algorithm| algorithm.name() == text);
        found.ok_or("no algorithm of a key")
    }
}

/// A key that a name server has as well.
#[derive(Clone)]
pub struct Key {
    name: DomainName,
    algorithm: Algorithm,
    secret: Vec<u8>,
}

/// Without the secret.
impl fmt::Debug for Key {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut key = formatter.debug_struct("Key");
        key.field("name", &self.name).field("algorithm", &self.algorithm).finish_non_exhaustive()
    }
}

impl Key {
    pub(super) const fn new(algorithm: Algorithm, secret: Vec<u8>, name: DomainName) -> Self {
        Self { name, algorithm, secret }
    }

    /// Returns the name under which the server knows the key.
    #[must_use]
    pub const fn name(&self) -> &DomainName {
        &self.name
    }

    /// Returns the algorithm that the key is for.
    #[must_use]
    pub const fn algorithm(&self) -> Algorithm {
        self.algorithm
    }

    /// Returns the authentication code of `bytes`.
    fn mac(&self, bytes: &[u8]) -> Vec<u8> {
        match self.algorithm {
            Algorithm::Sha1 => mac::<Hmac<Sha1>>(&self.secret, bytes),
            Algorithm::Sha256 => mac::<Hmac<Sha256>>(&self.secret, bytes),
            Algorithm::Sha384 => mac::<Hmac<Sha384>>(&self.secret, bytes),
            Algorithm::Sha512 => mac::<Hmac<Sha512>>(&self.secret, bytes),
        }
    }
}

fn mac<M: Mac + KeyInit>(secret: &[u8], bytes: &[u8]) -> Vec<u8> {
    let mut mac = <M as KeyInit>::new_from_slice(secret).expect("HMAC takes a key of any length");
    mac.update(bytes);
    mac.finalize().as_bytes().to_vec()
}

/// What a TSIG record says.
#[derive(Clone, Debug)]
struct Signature {
    algorithm: DomainName,
    /// When the message was signed, in seconds since 1970.
    time: u64,
    /// By how many seconds the reader's clock may differ.
    fudge: u16,
    mac: Vec<u8>,
    /// The message's number when it was signed.
    original_id: u16,
    error: u16,
    /// With the error BADTIME, the server's time.
    other: Vec<u8>,
}

impl Signature {
    fn read(data: &[u8]) -> Option<Self> {
        let mut reader = Reader { bytes: data, position: 0 };
        let (algorithm, time, fudge) = (reader.name()?, reader.time()?, reader.u16()?);
        let mac = reader.counted()?.to_vec();
        let (original_id, error) = (reader.u16()?, reader.u16()?);
        let other = reader.counted()?.to_vec();
        Some(Self { algorithm, time, fudge, mac, original_id, error, other })
    }

    fn to_data(&self) -> Vec<u8> {
        let mut data = self.algorithm.wire().to_vec();
        self.write_time(&mut data);
        write_counted(&mut data, &self.mac);
        data.extend(self.original_id.to_be_bytes());
        data.extend(self.error.to_be_bytes());
        write_counted(&mut data, &self.other);
        data
    }

    fn into_record(self, key: &Key) -> Record {
        let (owner, kind, class) = (key.name.clone(), RecordType::TSIG, Class::ANY);
        Record { owner, kind, class, ttl: 0, data: self.to_data() }
    }

    /// Writes the time, which has 48 bits, and the fudge.
    fn write_time(&self, bytes: &mut Vec<u8>) {
        bytes.extend(self.time.to_be_bytes().into_iter().skip(2));
        bytes.extend(self.fudge.to_be_bytes());
    }

    /// Returns what the code of `message` is calculated from (RFC 8945, section 4.3). If `message`
    /// is an answer, `request` is the code of what it answers.
    fn signed(&self, key: &Key, request: &[u8], message: &[u8]) -> Vec<u8> {
        let mut bytes = Vec::new();
        if !request.is_empty() {
            write_counted(&mut bytes, request);
        }
        bytes.extend(message);
        bytes.extend(key.name.wire().to_ascii_lowercase());
        bytes.extend(Class::ANY.0.to_be_bytes());
        bytes.extend(0_u32.to_be_bytes());
        bytes.extend(key.algorithm.domain_name().wire());
        self.write_time(&mut bytes);
        bytes.extend(self.error.to_be_bytes());
        write_counted(&mut bytes, &self.other);
        bytes
    }
}

/// Signs `message` at `time`, with an `error` if there is one and what belongs to it, and returns
/// its code. If `message` is an answer, `request` is the code of what it answers.
pub(super) fn sign(
    key: &Key,
    request: &[u8],
    message: &mut Message,
    time: u64,
    (error, other): (u16, Vec<u8>),
) -> Vec<u8> {
    let (algorithm, original_id) = (key.algorithm.domain_name(), message.id);
    let mac = Vec::new();
    let mut signature = Signature { algorithm, time, fudge: FUDGE, mac, original_id, error, other };
    signature.mac = key.mac(&signature.signed(key, request, &message.to_bytes()));
    let mac = signature.mac.clone();
    message.additional.push(signature.into_record(key));
    mac
}

/// Why an answer is not believed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SignatureError {
    /// It makes no sense, or something stands behind its signature.
    Malformed,
    /// It has no signature, and this code.
    Unsigned(Rcode),
    /// It is signed with another key.
    OtherKey,
    /// Only a part of its signature is there.
    Truncated,
    /// Its signature is that of something else.
    Mismatch,
    /// The server's clock and ours differ by more than [`FUDGE`].
    BadTime,
    /// The server says that it does not know our key.
    ServerBadKey,
    /// The server says that our signature is wrong.
    ServerBadSignature,
}

impl fmt::Display for SignatureError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Malformed => "format error",
            Self::Unsigned(_) => "unsigned answer",
            Self::OtherKey => "unknown key",
            Self::Truncated => "short signature",
            Self::Mismatch => "bad signature",
            Self::BadTime => "bad time",
            Self::ServerBadKey => "unknown key on server",
            Self::ServerBadSignature => "server failed to verify MAC",
        })
    }
}

/// What a server finds wrong with a request's signature.
const BADSIG: u16 = 16;
const BADKEY: u16 = 17;
pub(super) const BADTIME: u16 = 18;

/// A request that is signed, and what its answer must be signed with.
#[derive(Debug)]
pub(super) struct SignedRequest<'a> {
    key: &'a Key,
    mac: Vec<u8>,
    /// What is sent.
    pub(super) bytes: Vec<u8>,
}

impl<'a> SignedRequest<'a> {
    /// Signs `message` at `now`, in seconds since 1970.
    pub(super) fn new(key: &'a Key, mut message: Message, now: u64) -> Self {
        let mac = sign(key, &[], &mut message, now, (0, Vec::new()));
        Self { key, mac, bytes: message.to_bytes() }
    }

    /// Returns what the server says in `answer`, if it is the server who says it.
    pub(super) fn check(&self, answer: &[u8], now: u64) -> Result<Message, SignatureError> {
        let (mut message, last) = Message::read(answer).ok_or(SignatureError::Malformed)?;
        let record = message.additional.pop();
        if message.additional.iter().any(|record| record.kind == RecordType::TSIG) {
            return Err(SignatureError::Malformed);
        }
        let Some(record) = record.filter(|record| record.kind == RecordType::TSIG) else {
            return Err(SignatureError::Unsigned(message.rcode()));
        };
        let signature = Signature::read(&record.data).ok_or(SignatureError::Malformed)?;
        // A server that cannot check our signature does not sign its answer.
        let error = if message.rcode() == Rcode::NOTAUTH { signature.error } else { 0 };
        match error {
            BADKEY => return Err(SignatureError::ServerBadKey),
            BADSIG => return Err(SignatureError::ServerBadSignature),
            _ => {}
        }
        let algorithm = self.key.algorithm;
        if record.owner != self.key.name || signature.algorithm != algorithm.domain_name() {
            return Err(SignatureError::OtherKey);
        }
        if signature.mac.len() < algorithm.len() {
            return Err(SignatureError::Truncated);
        }
        // The message was signed before its signature was in it, under its first number.
        let mut signed = answer.get(..last).ok_or(SignatureError::Malformed)?.to_vec();
        signed.splice(..2, signature.original_id.to_be_bytes());
        signed.splice(10..12, length(&message.additional).to_be_bytes());
        let expected = self.key.mac(&signature.signed(self.key, &self.mac, &signed));
        if !expected.as_slice().ct_eq(&signature.mac).to_bool() {
            return Err(SignatureError::Mismatch);
        }
        if error == BADTIME || signature.time.abs_diff(now) > u64::from(signature.fudge) {
            return Err(SignatureError::BadTime);
        }
        Ok(message)
    }
}

#[cfg(test)]
pub(super) mod tests;
