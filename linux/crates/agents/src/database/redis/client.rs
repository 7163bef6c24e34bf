//! A connection to Redis, in version 2 of its protocol.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpStream};
use std::time::{Duration, Instant};

use super::{Config, Error, owner, spare};

/// What a replica follows that is attached to nobody.
pub(super) const NOBODY: [&str; 2] = ["127.0.0.1", "0"];
/// The name of the agent's connections.
pub(super) const NAME: &str = "lifesign";
/// The most bytes of one answer. The longest is the list of clients.
const MOST_BYTES: u64 = 64 << 20;

trait Stream: Read + Write {}

impl<S: Read + Write> Stream for S {}

pub(super) struct Client {
    stream: BufReader<Box<dyn Stream>>,
    address: SocketAddr,
    /// Whether it is the [spare] connection, because Redis takes no other.
    pub(super) is_spare: bool,
}

impl Client {
    pub(super) fn local(config: &Config, deadline: Instant) -> Result<Self, Error> {
        let limit =
            deadline.saturating_duration_since(Instant::now()).max(Duration::from_millis(1));
        let address = SocketAddr::new(Ipv4Addr::LOCALHOST.into(), config.port);
        Self::open(address.ip(), config, limit).or_else(|error| {
            let spare = error.is_maxclients().then(|| spare::borrow(config, limit).ok());
            let stream = spare.flatten().ok_or(error)?;
            Ok(Self { stream: BufReader::new(Box::new(stream)), address, is_spare: true })
        })
    }

    /// Each answer has to come within `limit`.
    pub(super) fn open(host: IpAddr, config: &Config, limit: Duration) -> Result<Self, Error> {
        let address = SocketAddr::new(host, config.port);
        let failed = |error| Error::Unreachable(address, error);
        let stream = TcpStream::connect_timeout(&address, limit).map_err(failed)?;
        stream.set_read_timeout(Some(limit)).map_err(failed)?;
        // Only now: somebody could take the port between a look and the connection.
        if host == Ipv4Addr::LOCALHOST && owner::processes(config)?.is_none() {
            return Err(failed(io::ErrorKind::ConnectionRefused.into()));
        }
        let mut client =
            Self { stream: BufReader::new(Box::new(stream)), address, is_spare: false };
        if let Some(password) = config.password() {
            // A Redis that has no password yet accepts any in this form.
            client.call(&["AUTH", "default", password])?;
        }
        client.call_if_known(&["CLIENT", "SETNAME", NAME]).map(|_| client)
    }

    /// Calls a command that may have been renamed away.
    pub(super) fn call_if_known(&mut self, words: &[&str]) -> Result<Option<Vec<String>>, Error> {
        match self.call(words) {
            Err(Error::Refused(_, said)) if said.starts_with("ERR unknown command") => Ok(None),
            answer => answer.map(Some),
        }
    }

    /// Returns whether just one replica is logged in as the user of `node`. Only its last `follow`
    /// knows that password.
    pub(super) fn has_replica_of(&mut self, node: &str) -> Result<bool, Error> {
        let user = replica_user(node);
        let Some(list) = self.call_if_known(&["CLIENT", "LIST", "TYPE", "replica"])? else {
            return Ok(!self.call(&["ACL", "GETUSER", &user])?.is_empty());
        };
        let field = format!("user={user}");
        Ok(list.concat().split_whitespace().filter(|word| *word == field).count() == 1)
    }

    /// Returns the strings and numbers of the answer in their order, however they are nested.
    pub(super) fn call(&mut self, words: &[&str]) -> Result<Vec<String>, Error> {
        let address = self.address;
        let sent = self.stream.get_mut().write_all(array(words).as_bytes());
        let answer = sent.and_then(|()| read_values(&mut self.stream));
        let answer = answer.map_err(|error| Error::Unreachable(address, error))?;
        answer.map_err(|said| Error::refused(address, &said))
    }

    pub(super) fn info(&mut self) -> Result<Info, Error> {
        Ok(Info(self.call(&["INFO"])?.concat()))
    }

    /// Returns why Redis takes no writes, if it cannot save them. It refuses `PING` then too.
    pub(super) fn disk_error(&mut self) -> Option<Error> {
        let is_misconf = |it| matches!(it, Error::Refused(_, said) if said.starts_with("MISCONF"));
        self.call(&["PING"]).is_err_and(is_misconf).then_some(Error::CannotSave)
    }

    /// Returns why a primary would refuse a write. Redis says that when it queues the command.
    pub(super) fn write_error(&mut self) -> Option<Error> {
        self.info().ok().filter(|it| it.text("role") == "master")?;
        self.call(&["MULTI"]).ok()?;
        let queued = self.call(&["SET", "lifesign", ""]);
        self.call(&["DISCARD"]).ok()?;
        let Err(Error::Refused(_, said)) = queued else { return None };
        match said.split(' ').next()? {
            "NOREPLICAS" => Some(Error::NeedsReplicas),
            "OOM" => Some(Error::OutOfMemory),
            _ => None,
        }
    }

    pub(super) fn get(&mut self, name: &str) -> Result<String, Error> {
        Ok(self.call(&["CONFIG", "GET", name])?.pop().unwrap_or_default())
    }

    pub(super) fn set(&mut self, name: &str, value: &str) -> Result<(), Error> {
        self.call(&["CONFIG", "SET", name, value]).map(drop)
    }

    pub(super) fn detach(&mut self) -> Result<(), Error> {
        self.set("replica-read-only", "yes")?;
        self.call(&["REPLICAOF", NOBODY[0], NOBODY[1]]).map(drop)
    }
}

/// Returns the user as whom the replica of `node` logs in.
pub(super) fn replica_user(node: &str) -> String {
    format!("{NAME}-{node}")
}

/// Returns words as a request or an answer.
pub(super) fn array(words: &[impl AsRef<str>]) -> String {
    let parts = words.iter().map(AsRef::as_ref).map(|it| format!("${}\r\n{it}\r\n", it.len()));
    format!("*{}\r\n{}", words.len(), parts.collect::<String>())
}

/// Reads a request or an answer, and returns its values or the text of its error.
pub(super) fn read_values(from: &mut impl BufRead) -> io::Result<Result<Vec<String>, String>> {
    let (mut from, mut values, mut missing) = (from.take(MOST_BYTES), Vec::new(), 1_usize);
    while missing > 0 {
        missing -= 1;
        let mut line = String::new();
        from.read_line(&mut line)?;
        let (kind, rest) = line.trim_end().split_at_checked(1).unwrap_or_default();
        match (kind, rest.parse::<usize>()) {
            ("-", _) => return Ok(Err(rest.to_owned())),
            ("+" | ":", _) => values.push(rest.to_owned()),
            ("*", Ok(count)) => missing = missing.saturating_add(count),
            ("$", Ok(len)) if len as u64 <= MOST_BYTES => {
                let mut bytes = vec![0; len + 2];
                from.read_exact(&mut bytes)?;
                values.push(String::from_utf8_lossy(&bytes[..len]).into_owned());
            }
            ("$" | "*", Err(_)) => {}
            _ => return Err(io::ErrorKind::UnexpectedEof.into()),
        }
    }
    Ok(Ok(values))
}

/// The answer to `INFO`.
pub(super) struct Info(pub(super) String);

impl Info {
    /// Returns whether it is a replica of the machine at `ip`, and receives nothing from there.
    pub(super) fn is_cut_off_from(&self, ip: IpAddr) -> bool {
        self.text("master_link_status") == "down" && self.text("master_host").parse() == Ok(ip)
    }

    pub(super) fn text(&self, name: &str) -> &str {
        let mut lines = self.0.lines();
        lines.find_map(|line| line.strip_prefix(name)?.strip_prefix(':')).unwrap_or_default()
    }

    pub(super) fn number(&self, name: &str) -> u64 {
        self.text(name).parse().unwrap_or_default()
    }

    pub(super) fn is(&self, name: &str) -> bool {
        self.number(name) != 0
    }

    pub(super) fn has_keys(&self) -> bool {
        self.0.lines().any(|line| line.starts_with("db") && line.contains(":keys="))
    }

    /// Returns whether there are replicas, and all have been heard of in the last two seconds.
    pub(super) fn are_replicas_heard(&self) -> bool {
        let mut lags = self.0.lines().filter_map(|line| line.split_once(",lag="));
        self.is("connected_slaves") && lags.all(|(_, lag)| ["0", "1"].contains(&lag))
    }

    /// Returns the major and the minor version.
    pub(super) fn version(&self) -> [u32; 2] {
        let mut parts = self.text("redis_version").split('.');
        [(); 2].map(|()| parts.next().and_then(|part| part.parse().ok()).unwrap_or_default())
    }

    /// Returns the offset that each replica has confirmed which says that it is the one at `ip`,
    /// once it has its copy.
    pub(super) fn replicas(
        &self,
        ip: IpAddr,
        config: &Config,
    ) -> impl Iterator<Item = Option<u64>> {
        // Under an earlier release, a replica announces what its file says.
        let ports = [Some(&*config.port.to_string()), config.value("replica-announce-port")]
            .map(|port| format!(":ip={ip},port={},", port.unwrap_or_default()));
        let is_meant = move |line: &&str| ports.iter().any(|start| line.contains(start));
        self.0.lines().filter(is_meant).map(|line| {
            let offset = line.split(',').find_map(|field| field.strip_prefix("offset="))?;
            offset.parse().ok().filter(|_| line.contains(",state=online,"))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replica_is_known_by_its_address_and_its_port() {
        let folder = lifesign_test_runner::files::Folder::new("replicas");
        let config = Config::of(&folder.path, "port 7");
        let line = |port, offset| {
            format!("slave0:ip=10.0.0.2,port={port},state=online,offset={offset},lag=0\r\n")
        };
        let info = Info(line(7, 1) + &line(77, 2));
        assert_eq!(Vec::from_iter(info.replicas("10.0.0.2".parse().unwrap(), &config)), [Some(1)]);
    }
}
