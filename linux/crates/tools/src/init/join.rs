//! `lifesign init --join`: fetches settings and key from the first server.

use core::net::{IpAddr, SocketAddr};
use std::fs;
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::time::Duration as Wait;

use lifesign_core::time::Duration;
use lifesign_host::config::Config;
use lifesign_host::config::key::KeyFile;
use lifesign_host::config::value::host_said;
use lifesign_host::config::witness::WitnessSettings;
use lifesign_os::{clock, error_text};

use super::facts::Facts;
use super::files::{NewFile, expect_room, write_all};
use super::offer::{Parcel, Receipt, Reply, digits, plain};
use super::plan::{Role, node_name};
use super::session::{Session, SessionError, Side};
use super::surroundings::Surroundings;
use super::text::{PORT, with_cluster, with_key_file};
use super::{
    Administrator, InitError, Places, Question, SETTINGS, WITNESS_SETTINGS, checked,
    expect_no_daemon, steps,
};

/// The question for the code.
const CODE: Question = Question {
    option: "--code",
    text: "The code",
    help: "8 digits, which `lifesign init` shows on the first node",
};

/// How long the first server may take to accept a connection.
const CONNECT: Wait = Wait::from_secs(5);
/// How long everything may take. The first server may be busy with another machine.
const PATIENCE: Duration = Duration::from_millis(30_000);

/// Fetches the files from the server at `from`, writes and checks them, and says what comes next.
///
/// # Errors
/// Says what was wrong. Then nothing was written.
pub fn run(
    from: &str,
    code: Option<&str>,
    places: &Places,
    (own, around): (&Facts, &dyn Surroundings),
    administrator: &mut dyn Administrator,
) -> Result<(), InitError> {
    let witness = places.file.as_deref().unwrap_or_else(|| Path::new(WITNESS_SETTINGS));
    // A quorum server that serves a cluster has a key already.
    if !WitnessSettings::is_meant(witness) {
        expect_room(&[&places.key_file], places.may_replace)?;
    }
    let at = first_server(from, own, around).map_err(InitError::Answer)?;
    let (mut session, reply) = loop {
        let answer = code.map(str::to_owned).or_else(|| administrator.ask(&CODE));
        let digits = answer.map(|answer| digits(&answer)).filter(|digits| !digits.is_empty());
        let Some(digits) = digits else {
            let why = format!("the code is missing: write {} CODE", CODE.option);
            return Err(InitError::Answer(why));
        };
        match ask_for_files(connect(at)?, &digits, own) {
            Ok(answered) => break answered,
            // Whoever has mistyped it types it again, as long as the offer stands.
            Err(SessionError::WrongCode) if code.is_none() => {
                administrator.say("  the code is wrong; after three wrong ones the offer ends");
            }
            Err(error) => return Err(InitError::Failed(explained(&error, at))),
        }
    };
    let parcel = reply.map_err(|why| InitError::Failed(format!("{at}: {}", plain(&why))))?;
    let taken = Taken::new(&parcel, places)
        .and_then(|taken| Ok((taken.write(&parcel, own, places)?, taken)));
    let receipt: Receipt = taken.as_ref().map(|_| ()).map_err(ToString::to_string);
    // The files are here. Whether the first server hears of it does not matter to them.
    let _ = session.send(&receipt);
    let (written, taken) = taken?;
    administrator.say(&format!("Written: {written}\n"));
    administrator.say(&checked(&taken.file, parcel.is_witness, Vec::new())?);
    let role = if parcel.is_witness { Role::QuorumServer } else { Role::Server };
    let next = match taken.is_further {
        true => steps::restart().to_owned(),
        false => steps::start(&taken.file, role),
    };
    administrator.say(&format!("\n{}\n\nNext:\n{next}", steps::firewall(false)));
    let has_dongle = |it: Config| {
        it.links.iter().any(|link| link.serial().is_some_and(|it| it.witness.is_some()))
    };
    // The first server waits for this one, to test its reset line.
    if !parcel.is_witness && Config::load(&taken.file).is_ok_and(has_dongle) {
        steps::offer_start(&taken.file, administrator);
    }
    Ok(())
}

/// Returns where the first server listens.
fn first_server(from: &str, own: &Facts, around: &dyn Surroundings) -> Result<SocketAddr, String> {
    let ips = match from.parse::<IpAddr>() {
        Ok(_) => vec![host_said(from)?],
        Err(_) => around.lookup(from),
    };
    let near = ips.iter().find(|ip| own.network_of(**ip).is_some()).or_else(|| ips.first());
    match near {
        None => Err(format!("no address is known for {from}: write --join ADDRESS")),
        Some(ip) if own.has(*ip) => Err(format!("{ip} is this node: name the first node")),
        Some(ip) => Ok(SocketAddr::new(*ip, PORT)),
    }
}

fn connect(at: SocketAddr) -> Result<TcpStream, InitError> {
    TcpStream::connect_timeout(&at, CONNECT).map_err(|error| {
        InitError::Failed(format!(
            "connect to {at} by TCP: {}; is the offer still open there, and does its firewall let \
             port {PORT} in?",
            error_text(&error)
        ))
    })
}

/// Returns the answer of the first server, and the session in which it waits for a receipt.
fn ask_for_files(
    stream: TcpStream,
    code: &str,
    own: &Facts,
) -> Result<(Session, Reply), SessionError> {
    let mut session = Session::begin(stream, Side::Taker, code, clock::now() + PATIENCE)?;
    session.send(own)?;
    let reply = session.receive()?;
    Ok((session, reply))
}

fn explained(error: &SessionError, at: SocketAddr) -> String {
    match error {
        SessionError::WrongCode => {
            format!("{at}: the code is wrong; after three wrong ones the offer ends")
        }
        error => format!("{at}: {error}; nothing was written"),
    }
}

/// What a parcel becomes on this machine.
struct Taken {
    file: PathBuf,
    text: String,
    key_file: PathBuf,
    /// Whether a quorum server serves one more cluster.
    is_further: bool,
}

impl Taken {
    /// Returns the settings as they came, but for the place of the key; or those of a quorum server
    /// with one more cluster.
    fn new(parcel: &Parcel, places: &Places) -> Result<Self, InitError> {
        let usual = if parcel.is_witness { WITNESS_SETTINGS } else { SETTINGS };
        let file = places.file.clone().unwrap_or_else(|| PathBuf::from(usual));
        let key_file = places.key_file.clone();
        if !parcel.is_witness || places.may_replace || !file.exists() {
            expect_no_daemon(&file)?;
            let text = with_key_file(&parcel.settings, &key_file);
            return Ok(Self { file, text, key_file, is_further: false });
        }
        let known = WitnessSettings::load(&file).map_err(InitError::Settings)?;
        let new = WitnessSettings::parse("", &parcel.settings).map_err(|wrong| refused(&wrong))?;
        let name = new.clusters.first().map_or("", |cluster| &cluster.name);
        if known.clusters.iter().any(|cluster| cluster.name == name) {
            return Err(InitError::Failed(format!(
                "{}: the cluster {name} is there already; --force replaces the whole file",
                file.display()
            )));
        }
        let key_file = match key_file.exists() {
            true => key_file.with_file_name(format!("{name}.key")),
            false => key_file,
        };
        let old = fs::read_to_string(&file).map_err(|error| error_text(&error))?;
        let text = with_cluster(&old, &with_key_file(&parcel.settings, &key_file));
        Ok(Self { file, text, key_file, is_further: true })
    }

    /// Writes the files, and returns their names.
    fn write(&self, parcel: &Parcel, own: &Facts, places: &Places) -> Result<String, InitError> {
        let name = self.file.to_string_lossy();
        if parcel.is_witness {
            WitnessSettings::parse(&name, &self.text).map_err(|wrong| refused(&wrong))?;
        } else {
            let settings = Config::parse(&name, &self.text).map_err(|wrong| refused(&wrong))?;
            if settings.node_of_host(&own.host).is_none() {
                let name = node_name(&own.host)?;
                return Err(refused(&format!(
                    "no node in the offered configuration is called {name}"
                )));
            }
        }
        let key = KeyFile::parse(Path::new("key"), &parcel.key).map_err(|wrong| refused(&wrong))?;
        let (path, may_replace) = (self.key_file.clone(), places.may_replace);
        let key = NewFile { path, text: key.text(), mode: 0o600, may_replace };
        let (path, text) = (self.file.clone(), self.text.clone());
        let may_replace = may_replace || self.is_further;
        let settings = NewFile { path, text, mode: 0o600, may_replace };
        let units = steps::missing_units(&self.file);
        let files: Vec<NewFile> = [key, settings].into_iter().chain(units).collect();
        Ok(write_all(&files)?)
    }
}

fn refused(why: &dyn ToString) -> InitError {
    InitError::Failed(format!("the files of the first node are refused: {}", why.to_string()))
}

#[cfg(test)]
mod tests;
