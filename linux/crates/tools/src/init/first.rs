//! `lifesign init` on the first server: asks, writes, and offers the files to the others.

use core::net::{IpAddr, SocketAddr};
use std::fs;
use std::path::{Path, PathBuf};

use lifesign_core::auth::KEY_LEN;
use lifesign_core::time::Duration;
use lifesign_host::config::key::{KeyFile, KeyFileExt};
use lifesign_host::config::{Config, LoadError};
use lifesign_os::text::{self, list};

use super::answers::{self, ADDRESS, PEER, PEER_NAME, WITNESS};
use super::facts::Facts;
use super::files::{NewFile, expect_room, rewrite, write_all};
use super::offer::{Giver, Offer, Parcel};
use super::plan::{Plan, Role, Witness, node_name};
use super::surroundings::Surroundings;
use super::takers::{self, Taker};
use super::text::PORT;
use super::{
    Administrator, Given, InitError, Places, Question, SETTINGS, WITNESS_SETTINGS, checked, dongle,
    expect_no_daemon, steps,
};
use crate::operate;
use crate::quorum_disk;

/// Makes the settings of two servers, and offers them for as long as `span` if that is wanted.
///
/// # Errors
/// Says what is wrong. Unless the settings were written before, nothing was.
pub fn run(
    given: &Given,
    places: &Places,
    span: Duration,
    (own, around): (&Facts, &dyn Surroundings),
    administrator: &mut dyn Administrator,
) -> Result<(), InitError> {
    let file = places.file.clone().unwrap_or_else(|| PathBuf::from(SETTINGS));
    let only_offer = Given { offer: Some(true), ..Given::default() };
    if *given == only_offer && !places.may_replace && file.exists() {
        return offer_again(&file, span, (own, around), administrator);
    }
    expect_no_daemon(&file)?;
    expect_room(&[&file, &places.key_file], places.may_replace)?;
    let (plan, disk) = plan(given, places, (own, around), administrator)?;
    let text = plan.text_with(disk.as_deref());
    Config::parse(&file.to_string_lossy(), &text)
        .map_err(|mistakes| InitError::Settings(LoadError::Wrong(mistakes)))?;
    let key = new_key()?;
    let may_replace = places.may_replace;
    let settings = NewFile { path: file.clone(), text, mode: 0o600, may_replace };
    let path = places.key_file.clone();
    let key_file = NewFile { path, text: key.text(), mode: 0o600, may_replace };
    let files: Vec<NewFile> =
        [key_file, settings].into_iter().chain(steps::missing_units(&file)).collect();
    let written = write_all(&files)?;
    administrator.say(&format!("\nWritten: {written}\n"));
    administrator.say(&checked(&file, false, answers::lent(own, &plan.links))?);
    let question = format!(
        "\nOffer this configuration and the key to {} over the network, for {}",
        others(&plan),
        said(span)
    );
    let is_offered =
        given.offer.unwrap_or_else(|| administrator.is_there() && administrator.agrees(&question));
    if is_offered {
        return offer(plan, &file, key, span, (own, around), administrator);
    }
    administrator.say(&format!(
        "\n{}\n\nCopy the files to {}:\n{}",
        steps::firewall(false),
        others(&plan),
        steps::copies(&plan, &file)
    ));
    if let Witness::QuorumServer { name, .. } = &plan.witness {
        let start = steps::start(Path::new(WITNESS_SETTINGS), Role::QuorumServer);
        administrator.say(&format!("\nNext, on {name}:\n{start}"));
    }
    let servers = list(&plan.names.each_ref().map(String::as_str));
    conclude(&plan, &file, &servers, around, administrator)
}

/// Returns what the answers make, from the command line or the administrator: a plan, and the
/// quorum disk for which the released [`Witness`] has no variant.
fn plan(
    given: &Given,
    places: &Places,
    (own, around): (&Facts, &dyn Surroundings),
    administrator: &mut dyn Administrator,
) -> Result<(Plan, Option<PathBuf>), InitError> {
    let name = node_name(&own.host)?;
    if own.networks.is_empty() {
        let why = "this node has no address on an Ethernet interface that is up; see `ip address`";
        return Err(InitError::Failed(why.to_owned()));
    }
    let answers = [(&given.peer, PEER), (&given.address, ADDRESS), (&given.witness, WITNESS)];
    let missing = answers.iter().filter(|(answer, _)| answer.is_none());
    let missing: Vec<&str> = missing.map(|(_, question)| question.option).collect();
    if !missing.is_empty() && !administrator.is_there() {
        let options = list(&missing);
        return Err(InitError::Answer(format!(
            "not a terminal, so no questions can be asked: answer with {options}"
        )));
    }
    administrator.say(&format!("This node is {name}: {}", own.listed()));
    let judge = |answer: &str| answers::peer(answer, own, around);
    let peer = ask(given.peer.as_deref(), &PEER, administrator, &judge)?;
    let judge = |answer: &str| answers::peer_name(answer, own);
    let peer_name = match peer.name {
        Some(name) => name,
        None if administrator.is_there() => ask(None, &PEER_NAME, administrator, &judge)?,
        None => {
            let why = format!("the name of that node is missing: write {}", PEER_NAME.option);
            return Err(InitError::Answer(why));
        }
    };
    let links = peer.links;
    let judge = |answer: &str| answers::service(answer, own, &links, around);
    let service = ask(given.address.as_deref(), &ADDRESS, administrator, &judge)?;
    let judge = |answer: &str| match around.root().filter(|_| answer.eq_ignore_ascii_case("dongle"))
    {
        Some(root) if dongle::is_pico_meant(root, own) => Ok((Err(root), None)),
        _ => match answers::disk(answer) {
            Some(disk) => Ok((Ok(Witness::Nobody), Some(disk?))),
            None => Ok((Ok(answers::witness(answer, own, &links, around)?), None)),
        },
    };
    let (witness, disk) = ask(given.witness.as_deref(), &WITNESS, administrator, &judge)?;
    let witness = witness.or_else(|root| dongle::find_pico(root, administrator))?;
    let short =
        |name: &str| -> String { name.chars().take_while(|it| *it != '.').take(31).collect() };
    let cluster = format!("{}-{}", short(&name), short(&peer_name));
    let key_file = std::path::absolute(&places.key_file).map_err(|error| error.to_string())?;
    Ok((Plan { cluster, key_file, names: [name, peer_name], links, witness, service }, disk))
}

/// Returns what `judge` makes of an answer: the one that was given, or else the first good one.
fn ask<T>(
    given: Option<&str>,
    question: &Question,
    administrator: &mut dyn Administrator,
    judge: &dyn Fn(&str) -> Result<T, String>,
) -> Result<T, InitError> {
    if let Some(answer) = given {
        let option = question.option;
        return judge(answer).map_err(|why| InitError::Answer(format!("{option} {answer}: {why}")));
    }
    loop {
        let Some(answer) = administrator.ask(question) else {
            return Err(InitError::Answer("no answer; nothing was written".to_owned()));
        };
        match judge(answer.trim()) {
            Ok(good) => return Ok(good),
            Err(why) => administrator.say(&format!("  {why}")),
        }
    }
}

fn new_key() -> Result<KeyFile, InitError> {
    let mut secret = [0; KEY_LEN];
    getrandom::fill(&mut secret).map_err(|error| format!("get a random key: {error}"))?;
    Ok(KeyFile::new(secret))
}

/// Returns the names of the other machines, as in a sentence.
fn others(plan: &Plan) -> String {
    let others = plan.others();
    let names: Vec<&str> = others.iter().map(|(_, name, _)| *name).collect();
    list(&names)
}

/// Returns how long an offer stands, as people say it.
fn said(span: Duration) -> String {
    match span.as_millis() {
        60_000 => "a minute".to_owned(),
        millis if millis.is_multiple_of(60_000) => format!("{} minutes", millis / 60_000),
        millis => text::span(millis),
    }
}

/// Prepares the quorum disk of the settings, if they have one. Its label has the names of the
/// servers, which the other one may correct when it joins.
fn prepare_disk(file: &Path, administrator: &mut dyn Administrator) -> Result<(), InitError> {
    let settings = Config::load(file).map_err(InitError::Settings)?;
    let Some(disk) = settings.quorum_disk_path() else { return Ok(()) };
    quorum_disk::prepare(disk, &settings).map_err(|refusal| {
        let why = refusal.sentence(disk, &settings);
        format!("{why}; then run `lifesign quorum-disk prepare {}`", file.display())
    })?;
    administrator.say(&format!("\nThe quorum disk {} is prepared.", disk.display()));
    Ok(())
}

/// Prepares a quorum disk or gives a dongle its settings, says how lifesign is started on
/// `servers`, and tests a reset line.
fn conclude(
    plan: &Plan,
    file: &Path,
    servers: &str,
    around: &dyn Surroundings,
    administrator: &mut dyn Administrator,
) -> Result<(), InitError> {
    prepare_disk(file, administrator)?;
    let start = format!("\nNext, on {servers}:\n{}", steps::start(file, Role::Server));
    match &plan.witness {
        Witness::Dongle(devices) => {
            let settings = Config::load(file).map_err(InitError::Settings)?;
            let setup = dongle::Setup { file, settings, names: &plan.names, devices };
            let is_ready = setup.provision(around.root().is_some(), administrator);
            if is_ready {
                setup.test_power(administrator);
            }
            administrator.say(&start);
            if is_ready {
                steps::offer_start(file, administrator);
            }
            setup.test_reset(is_ready, administrator);
        }
        Witness::QuorumServer { .. } | Witness::Nobody => administrator.say(&start),
    }
    Ok(())
}

/// Offers files that are there already, as they are.
fn offer_again(
    file: &Path,
    span: Duration,
    (own, around): (&Facts, &dyn Surroundings),
    administrator: &mut dyn Administrator,
) -> Result<(), InitError> {
    let settings = Config::load(file).map_err(InitError::Settings)?;
    let plan = Plan::of(&settings, &own.host)?;
    let key = KeyFile::load(&settings.key_file).map_err(|error| error.to_string())?;
    offer(plan, file, key, span, (own, around), administrator)
}

/// Offers the files until all others have them that do not run yet.
fn offer(
    plan: Plan,
    file: &Path,
    key: KeyFile,
    span: Duration,
    (own, around): (&Facts, &dyn Surroundings),
    administrator: &mut dyn Administrator,
) -> Result<(), InitError> {
    let ip = plan.links[0][0].ip;
    let settings = Config::load(file).map_err(InitError::Settings)?;
    let takers = takers::all(&settings, &plan.names[0]);
    let (awaited, is_running) =
        (takers::awaited(&takers), operate::report(&settings.control).is_ok());
    let offer = Offer::open(SocketAddr::new(ip, PORT), span)?;
    administrator.say(&format!(
        "\n\
         {}\n\n\
         On {}:\n  lifesign init --join {ip}\n\n\
         The code is {}\n\
         Waiting for them, for {} ..",
        steps::firewall(true),
        if awaited.is_empty() { "any one member".to_owned() } else { list(&awaited) },
        offer.code(),
        said(span)
    ));
    let mut handover = Handover { plan, file, key, own, around, takers, administrator };
    let served = offer.serve(&mut handover);
    let Handover { plan, takers, administrator, .. } = handover;
    if let Err(why) = served {
        let waiting = takers::awaited(&takers);
        return Err(InitError::Failed(format!(
            "{why}; still without a configuration: {}; `lifesign init --offer` offers it again",
            if waiting.is_empty() { "nobody".to_owned() } else { list(&waiting) }
        )));
    }
    if is_running {
        return Ok(());
    }
    conclude(&plan, file, "this node", around, administrator)
}

/// Gives settings and key to the others.
struct Handover<'h> {
    plan: Plan,
    file: &'h Path,
    key: KeyFile,
    own: &'h Facts,
    around: &'h dyn Surroundings,
    takers: Vec<Taker>,
    administrator: &'h mut dyn Administrator,
}

impl Handover<'_> {
    /// Returns the settings of both servers, corrected by what the other one says of itself.
    ///
    /// If a daemon runs with the file, or somebody has changed it, it is given as it is.
    fn settings_for(&mut self, peer: &Facts) -> Result<String, String> {
        let path = self.file.display();
        let text =
            fs::read_to_string(self.file).map_err(|error| format!("read {path}: {error}"))?;
        let settings = Config::parse("", &text).ok();
        let disk = settings.as_ref().and_then(Config::quorum_disk_path);
        if text != self.plan.text_with(disk) || expect_no_daemon(self.file).is_err() {
            return Ok(text);
        }
        let mut plan = self.plan.clone();
        let answers = |ip: IpAddr, adapter: &str| {
            self.around.holder_of(ip, adapter).is_ok_and(|holder| holder.is_some())
        };
        let news = plan.learn(self.own, peer, &answers)?;
        let new_text = plan.text_with(disk);
        if news.is_empty() {
            return Ok(text);
        }
        Config::parse(&path.to_string(), &new_text).map_err(|wrong| wrong.to_string())?;
        rewrite(self.file, &new_text, 0o600)?;
        for taker in self.takers.iter_mut().filter(|it| it.name == self.plan.names[1]) {
            taker.name.clone_from(&plan.names[1]);
        }
        self.plan = plan;
        self.administrator.say(&format!("{path} was corrected: {}", news.join("; ")));
        Ok(new_text)
    }
}

impl Giver for Handover<'_> {
    fn give(&mut self, taker: &Facts, from: IpAddr) -> Result<(String, Parcel), String> {
        let at = takers::find(&self.takers, taker, from)?;
        let is_witness = self.takers[at].member.is_witness();
        let settings =
            if is_witness { self.plan.witness_text() } else { self.settings_for(taker)? };
        let Taker { member, name, .. } = self.takers[at].clone();
        let witness = is_witness.then_some(member);
        let key = witness.map_or_else(|| self.key.text(), |it| self.key.for_witness(it).text());
        Ok((name, Parcel { is_witness, settings, key }))
    }

    fn note(&mut self, name: &str) -> bool {
        self.takers.iter_mut().for_each(|taker| taker.is_awaited &= taker.name != name);
        !takers::awaited(&self.takers).is_empty()
    }

    fn say(&mut self, line: &str) {
        self.administrator.say(line);
    }
}

#[cfg(test)]
mod tests;
