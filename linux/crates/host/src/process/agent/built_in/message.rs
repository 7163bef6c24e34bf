//! Messages of the domain name system (RFC 1035) and its updates (RFC 2136), written and read.

use core::fmt;

use super::record::DomainName;

/// How long a message's header is, in bytes.
pub(super) const HEADER_LEN: usize = 12;
/// The longest message, in bytes.
pub(super) const MESSAGE_MAX: usize = 65_535;

/// The opcode of an update, where the header's flags have it.
pub(super) const UPDATE: u16 = 5 << 11;
/// The flag of an answer by a server that has the zone.
pub(super) const AUTHORITATIVE: u16 = 1 << 10;
/// The flag of an answer that did not fit into its datagram.
pub(super) const TRUNCATED: u16 = 1 << 9;
/// The flags that are the answer's code.
const RCODE: u16 = 0xF;

/// What a record says.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct RecordType(pub(super) u16);

impl RecordType {
    pub(super) const A: Self = Self(1);
    pub(super) const NS: Self = Self(2);
    pub(super) const CNAME: Self = Self(5);
    pub(super) const SOA: Self = Self(6);
    pub(super) const TXT: Self = Self(16);
    pub(super) const AAAA: Self = Self(28);
    pub(super) const TSIG: Self = Self(250);
}

/// Where a record belongs, or what an update does with it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Class(pub(super) u16);

impl Class {
    pub(super) const IN: Self = Self(1);
    pub(super) const NONE: Self = Self(254);
    pub(super) const ANY: Self = Self(255);
}

/// What comes of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Rcode(pub(super) u16);

impl Rcode {
    pub(super) const NOERROR: Self = Self(0);
    pub(super) const FORMERR: Self = Self(1);
    pub(super) const SERVFAIL: Self = Self(2);
    pub(super) const NXDOMAIN: Self = Self(3);
    pub(super) const NOTIMP: Self = Self(4);
    pub(super) const REFUSED: Self = Self(5);
    pub(super) const YXDOMAIN: Self = Self(6);
    pub(super) const YXRRSET: Self = Self(7);
    pub(super) const NXRRSET: Self = Self(8);
    pub(super) const NOTAUTH: Self = Self(9);
    pub(super) const NOTZONE: Self = Self(10);
}

impl fmt::Display for Rcode {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = match *self {
            Self::NOERROR => "NOERROR",
            Self::FORMERR => "FORMERR",
            Self::SERVFAIL => "SERVFAIL",
            Self::NXDOMAIN => "NXDOMAIN",
            Self::NOTIMP => "NOTIMP",
            Self::REFUSED => "REFUSED",
            Self::YXDOMAIN => "YXDOMAIN",
            Self::YXRRSET => "YXRRSET",
            Self::NXRRSET => "NXRRSET",
            Self::NOTAUTH => "NOTAUTH",
            Self::NOTZONE => "NOTZONE",
            Self(code) => return write!(formatter, "{code}"),
        };
        formatter.write_str(name)
    }
}

/// A record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Record {
    pub(super) owner: DomainName,
    pub(super) kind: RecordType,
    pub(super) class: Class,
    /// How long it may be kept, in seconds.
    pub(super) ttl: u32,
    /// At most 65535 bytes.
    pub(super) data: Vec<u8>,
}

/// A message: a header, a question and three sections of records.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Message {
    pub(super) id: u16,
    pub(super) flags: u16,
    /// What is asked for; of an update, its zone.
    pub(super) question: Option<(DomainName, RecordType)>,
    /// Of an update, its conditions.
    pub(super) answer: Vec<Record>,
    /// Of an update, what it adds and takes away.
    pub(super) authority: Vec<Record>,
    pub(super) additional: Vec<Record>,
}

impl Message {
    /// Returns a message without records.
    pub(super) fn new(id: u16, flags: u16, name: DomainName, kind: RecordType) -> Self {
        let (answer, authority, additional) = (Vec::new(), Vec::new(), Vec::new());
        Self { id, flags, question: Some((name, kind)), answer, authority, additional }
    }

    /// Returns what came of the request that the message answers.
    pub(super) const fn rcode(&self) -> Rcode {
        Rcode(self.flags & RCODE)
    }

    /// Returns the message's bytes.
    pub(super) fn to_bytes(&self) -> Vec<u8> {
        let sections = [&self.answer, &self.authority, &self.additional];
        let mut bytes = Vec::new();
        for field in [self.id, self.flags, u16::from(self.question.is_some())] {
            bytes.extend(field.to_be_bytes());
        }
        for section in sections {
            bytes.extend(length(section).to_be_bytes());
        }
        if let Some((name, kind)) = &self.question {
            bytes.extend(name.wire());
            bytes.extend(kind.0.to_be_bytes());
            bytes.extend(Class::IN.0.to_be_bytes());
        }
        for record in sections.into_iter().flatten() {
            record.write(&mut bytes);
        }
        bytes
    }

    /// Reads a message, and returns where its last record begins as well.
    pub(super) fn read(bytes: &[u8]) -> Option<(Self, usize)> {
        let mut reader = Reader { bytes, position: 0 };
        let (id, flags) = (reader.u16()?, reader.u16()?);
        let counts = [reader.u16()?, reader.u16()?, reader.u16()?, reader.u16()?];
        let [questions, answers, authorities, additionals] = counts;
        let mut question = None;
        for _ in 0..questions {
            let (name, kind, _class) = (reader.name()?, RecordType(reader.u16()?), reader.u16()?);
            question = Some((name, kind));
        }
        let mut last = reader.position;
        let mut section = |count: u16| {
            let mut records = Vec::new();
            for _ in 0..count {
                last = reader.position;
                records.push(reader.record()?);
            }
            Some(records)
        };
        let (answer, authority) = (section(answers)?, section(authorities)?);
        let additional = section(additionals)?;
        Some((Self { id, flags, question, answer, authority, additional }, last))
    }
}

impl Record {
    /// Writes the record behind `bytes`.
    fn write(&self, bytes: &mut Vec<u8>) {
        bytes.extend(self.owner.wire());
        bytes.extend(self.kind.0.to_be_bytes());
        bytes.extend(self.class.0.to_be_bytes());
        bytes.extend(self.ttl.to_be_bytes());
        write_counted(bytes, &self.data);
    }
}

/// Writes `data` behind `bytes`, and before it how long it is.
pub(super) fn write_counted(bytes: &mut Vec<u8>, data: &[u8]) {
    bytes.extend(length(data).to_be_bytes());
    bytes.extend(data);
}

/// Returns how many there are, as messages have it. More than that make a message too long.
pub(super) fn length<T>(all: &[T]) -> u16 {
    u16::try_from(all.len()).unwrap_or(u16::MAX)
}

/// Returns the data of a TXT record that says `text`, in parts of at most 255 bytes.
pub(super) fn text_data(text: &str) -> Vec<u8> {
    let mut data = Vec::new();
    for part in text.as_bytes().chunks(255) {
        data.push(u8::try_from(part.len()).unwrap_or(u8::MAX));
        data.extend(part);
    }
    if data.is_empty() {
        data.push(0);
    }
    data
}

/// Returns what a TXT record with `data` says, all parts of it.
pub(super) fn text_of(data: &[u8]) -> Option<Vec<u8>> {
    let mut text = Vec::new();
    let mut reader = Reader { bytes: data, position: 0 };
    loop {
        let length = reader.u8()?;
        text.extend(reader.take(usize::from(length))?);
        if reader.position == data.len() {
            return Some(text);
        }
    }
}

/// Reads one thing of a message after the other. None is what does not make sense.
#[derive(Debug)]
pub(super) struct Reader<'a> {
    pub(super) bytes: &'a [u8],
    pub(super) position: usize,
}

impl<'a> Reader<'a> {
    fn take(&mut self, length: usize) -> Option<&'a [u8]> {
        let end = self.position.checked_add(length)?;
        let taken = self.bytes.get(self.position..end)?;
        self.position = end;
        Some(taken)
    }

    fn array<const N: usize>(&mut self) -> Option<[u8; N]> {
        self.take(N)?.try_into().ok()
    }

    fn u8(&mut self) -> Option<u8> {
        self.array().map(u8::from_be_bytes)
    }

    pub(super) fn u16(&mut self) -> Option<u16> {
        self.array().map(u16::from_be_bytes)
    }

    fn u32(&mut self) -> Option<u32> {
        self.array().map(u32::from_be_bytes)
    }

    /// Reads what stands behind its own length.
    pub(super) fn counted(&mut self) -> Option<&'a [u8]> {
        let length = self.u16()?;
        self.take(usize::from(length))
    }

    /// Reads a time in seconds, which has 48 bits.
    pub(super) fn time(&mut self) -> Option<u64> {
        let (high, low) = (self.u16()?, self.u32()?);
        Some(u64::from(high) << 32 | u64::from(low))
    }

    /// Reads a name. Its end may be a pointer to an end that stands before it in the message.
    pub(super) fn name(&mut self) -> Option<DomainName> {
        let mut labels = Vec::new();
        let mut behind = None;
        loop {
            let begin = self.position;
            match self.u8()? {
                0 => break,
                length @ 1..=63 => labels.push(self.take(usize::from(length))?),
                high @ 192.. => {
                    let target = usize::from(high & 63) << 8 | usize::from(self.u8()?);
                    behind.get_or_insert(self.position);
                    // Backwards only, and with no more labels than a name can have, it ends.
                    if target >= begin || labels.len() > 127 {
                        return None;
                    }
                    self.position = target;
                }
                _ => return None,
            }
        }
        self.position = behind.unwrap_or(self.position);
        DomainName::from_labels(labels)
    }

    fn record(&mut self) -> Option<Record> {
        let (owner, kind, class) = (self.name()?, RecordType(self.u16()?), Class(self.u16()?));
        let (ttl, mut data) = (self.u32()?, self.counted()?.to_vec());
        if kind == RecordType::CNAME && !data.is_empty() {
            // Its end may stand elsewhere in the message.
            let position = self.position - data.len();
            data = Reader { bytes: self.bytes, position }.name()?.wire().to_vec();
        }
        Some(Record { owner, kind, class, ttl, data })
    }
}
