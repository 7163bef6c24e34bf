//! ha.cf: the nodes, the links between them, and the times after which a silent node is dead.

use std::path::PathBuf;

use lifesign_core::time::Duration;
use lifesign_host::config::mistake::did_you_mean;
use lifesign_host::config::value::name_said;
use lifesign_host::config::watchdog::device_said;

use super::directive::{self, DIRECTIVES};
use super::fault::{Faults, File, Place, shown};
use super::line::{BOOLEAN_HINT, Line, keep};
use super::medium::Media;
use super::respawn::Respawned;
use super::span::boolean;
use super::stonith::{self, Device};

/// A value, with its place in the file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Located<T> {
    /// The value.
    pub value: T,
    /// The place of its line.
    pub place: Place,
}

/// A comment for the settings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Remark {
    /// Its place in the file.
    pub place: Place,
    /// The old line, and what became of it.
    pub text: String,
}

/// Whether groups return to their preferred nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AutoFailback {
    /// Groups return.
    On,
    /// Groups stay.
    Off,
    /// Groups return, one after the other.
    Legacy,
}

/// The contents of a ha.cf.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HaCf {
    /// The members, in the order of the file.
    pub nodes: Vec<Located<String>>,
    /// The cluster's name.
    pub cluster: Option<Located<String>>,
    /// How often a heartbeat is sent.
    pub keepalive: Option<Located<Duration>>,
    /// The silence after which a node counts as dead.
    pub deadtime: Option<Located<Duration>>,
    /// The same time before the first contact.
    pub initdead: Option<Located<Duration>>,
    /// The media that connect the members.
    pub media: Media,
    /// The machines that are pinged: names or addresses.
    pub pings: Vec<Located<String>>,
    /// Whether groups return to their preferred nodes.
    pub auto_failback: Option<Located<AutoFailback>>,
    /// The machine of the quorum server.
    pub quorum_server: Option<Located<String>>,
    /// Programs that are kept running.
    pub clients: Vec<Located<Respawned>>,
    /// Fence devices.
    pub devices: Vec<Located<Device>>,
    /// The watchdog's device.
    pub watchdog: Option<Located<PathBuf>>,
    /// Comments on lines that need no key in the settings.
    pub remarks: Vec<Remark>,
    warntime: Option<Located<Duration>>,
    deadping: Option<Located<Duration>>,
}

impl HaCf {
    /// The default interval between heartbeats.
    pub const KEEPALIVE: Duration = Duration::from_millis(1000);
    /// The default dead time.
    pub const DEADTIME: Duration = Duration::from_millis(30_000);

    /// Parses a ha.cf, and records everything that is wrong in it.
    #[must_use]
    pub fn parse(text: &str, faults: &mut Faults) -> Self {
        let mut ha = Self::default();
        for (number, line) in (1..).zip(text.lines()) {
            let line = line.split('#').next().unwrap_or_default().trim();
            if line.is_empty() {
                continue;
            }
            let place = Place { file: File::HaCf, line: number };
            let end = line.find(is_blank).unwrap_or(line.len());
            let (name, rest) = line.split_at(end);
            match directive::find(name) {
                Some(directive) => {
                    let words = rest.split(is_blank).filter(|word| !word.is_empty()).collect();
                    let line = Line { place, directive, words, text: line };
                    (directive.read)(&mut ha, &line, faults);
                }
                None => {
                    let known = DIRECTIVES.iter().map(|directive| directive.name);
                    let hint = did_you_mean(name, known)
                        .unwrap_or_else(|| "see `lifesign import --directives`".to_owned());
                    faults.add(place, format!("unknown directive \"{}\"", shown(name)), hint);
                }
            }
        }
        ha.check(faults);
        ha
    }

    /// Returns the interval between heartbeats.
    #[must_use]
    pub fn heartbeat(&self) -> Duration {
        self.keepalive.as_ref().map_or(Self::KEEPALIVE, |said| said.value)
    }

    /// Returns the dead time.
    #[must_use]
    pub fn dead(&self) -> Duration {
        self.deadtime.as_ref().map_or(Self::DEADTIME, |said| said.value)
    }

    /// Returns whether groups return to their home nodes.
    #[must_use]
    pub fn returns(&self) -> bool {
        let word = self.auto_failback.as_ref().map_or(AutoFailback::Legacy, |said| said.value);
        word != AutoFailback::Off
    }

    /// Records contradictions and missing values.
    fn check(&self, faults: &mut Faults) {
        stonith::check(self, faults);
        let file = Place { file: File::HaCf, line: 0 };
        if self.nodes.is_empty() {
            faults.add(file, "no node is defined", "add a line `node NAME NAME`");
        }
        if self.media.is_empty() {
            faults.add(file, "no medium is defined", "add a line such as `bcast eth0`");
        }
        let (keepalive, dead) = (self.heartbeat(), self.dead());
        let place = |said: &Option<Located<Duration>>| said.as_ref().map(|said| said.place);
        let of_both = place(&self.deadtime).or_else(|| place(&self.keepalive)).unwrap_or(file);
        if dead <= keepalive.times(2) {
            faults.add(
                of_both,
                format!("deadtime {dead} is not more than twice keepalive {keepalive}"),
                "raise deadtime or lower keepalive",
            );
        }
        if let Some(said) = self.deadping.as_ref().filter(|said| said.value <= keepalive.times(2)) {
            let what = format!("deadping {} is not more than twice keepalive", said.value);
            faults.add(said.place, what, "raise deadping");
        }
        if let Some(said) = self.initdead.as_ref().filter(|said| said.value < dead) {
            let what = format!("initdead {} is shorter than deadtime {dead}", said.value);
            faults.add(said.place, what, "raise it, or remove the line");
        }
        if let Some(said) = self.warntime.as_ref().filter(|said| said.value > dead) {
            let what = format!("warntime {} is longer than deadtime {dead}", said.value);
            faults.add(said.place, what, "lower it, or remove the line");
        }
    }
}

/// Returns whether a character separates words.
const fn is_blank(letter: char) -> bool {
    matches!(letter, ' ' | '\t' | ',' | '\r')
}

pub(super) fn node(ha: &mut HaCf, line: &Line<'_>, faults: &mut Faults) {
    for word in line.some(faults) {
        let name = word.to_lowercase();
        if let Err(why) = name_said(&name) {
            line.wrong(faults, &why, "use the name that `uname -n` prints");
        } else if let Some(first) = ha.nodes.iter().find(|node| node.value == name) {
            let what = format!("{name} is already a node, at {}", first.place);
            line.wrong(faults, &what, "list each node once");
        } else {
            ha.nodes.push(Located { value: name, place: line.place });
        }
    }
}

pub(super) fn cluster(ha: &mut HaCf, line: &Line<'_>, faults: &mut Faults) {
    let Some(word) = line.only(faults) else { return };
    match name_said(word) {
        Ok(value) => {
            keep(&mut ha.cluster, Some(Located { value, place: line.place }), line, faults);
        }
        Err(why) => line.wrong(faults, &why, "use another cluster name"),
    }
}

pub(super) fn keepalive(ha: &mut HaCf, line: &Line<'_>, faults: &mut Faults) {
    let said = line.span(faults);
    if said.as_ref().is_some_and(|said| said.value < Duration::from_millis(1)) {
        line.wrong(faults, "the shortest interval between heartbeats is 1 ms", "use 1ms or more");
        return;
    }
    keep(&mut ha.keepalive, said, line, faults);
}

pub(super) fn deadtime(ha: &mut HaCf, line: &Line<'_>, faults: &mut Faults) {
    keep(&mut ha.deadtime, line.span(faults), line, faults);
}

pub(super) fn warntime(ha: &mut HaCf, line: &Line<'_>, faults: &mut Faults) {
    keep(&mut ha.warntime, line.span(faults), line, faults);
    line.remark(ha, line.directive.help);
}

pub(super) fn initdead(ha: &mut HaCf, line: &Line<'_>, faults: &mut Faults) {
    keep(&mut ha.initdead, line.span(faults), line, faults);
}

pub(super) fn deadping(ha: &mut HaCf, line: &Line<'_>, faults: &mut Faults) {
    keep(&mut ha.deadping, line.span(faults), line, faults);
    line.remark(ha, line.directive.help);
}

pub(super) fn ping(ha: &mut HaCf, line: &Line<'_>, faults: &mut Faults) {
    let hosts = line.some(faults).iter();
    ha.pings.extend(hosts.map(|host| Located { value: (*host).to_owned(), place: line.place }));
}

pub(super) fn ping_group(ha: &mut HaCf, line: &Line<'_>, faults: &mut Faults) {
    match line.words.as_slice() {
        [_, hosts @ ..] if !hosts.is_empty() => {
            let hosts = hosts.iter();
            ha.pings
                .extend(hosts.map(|host| Located { value: (*host).to_owned(), place: line.place }));
        }
        _ => line.wrong(
            faults,
            "the name of the ping group or its hosts are missing",
            "write ping_group NAME HOST ..",
        ),
    }
}

pub(super) fn auto_failback(ha: &mut HaCf, line: &Line<'_>, faults: &mut Faults) {
    let value = line.parsed(faults, failback_of, "write on, off or legacy");
    let said = value.map(|value| Located { value, place: line.place });
    keep(&mut ha.auto_failback, said, line, faults);
}

fn failback_of(word: &str) -> Option<AutoFailback> {
    match boolean(word) {
        Some(true) => Some(AutoFailback::On),
        Some(false) => Some(AutoFailback::Off),
        None => word.eq_ignore_ascii_case("legacy").then_some(AutoFailback::Legacy),
    }
}

pub(super) fn nice_failback(ha: &mut HaCf, line: &Line<'_>, faults: &mut Faults) {
    let value = line.parsed(faults, boolean, BOOLEAN_HINT);
    let value = value.map(|is_nice| if is_nice { AutoFailback::Off } else { AutoFailback::Legacy });
    let said = value.map(|value| Located { value, place: line.place });
    keep(&mut ha.auto_failback, said, line, faults);
    line.remark(ha, line.directive.help);
}

pub(super) fn quorum_server(ha: &mut HaCf, line: &Line<'_>, faults: &mut Faults) {
    let Some(word) = line.only(faults) else { return };
    let said = Located { value: word.to_owned(), place: line.place };
    keep(&mut ha.quorum_server, Some(said), line, faults);
}

pub(super) fn watchdog(ha: &mut HaCf, line: &Line<'_>, faults: &mut Faults) {
    let Some(word) = line.only(faults) else { return };
    match device_said(word) {
        Ok(value) => {
            keep(&mut ha.watchdog, Some(Located { value, place: line.place }), line, faults);
        }
        Err(why) => line.wrong(faults, &why, "write watchdog /dev/watchdog"),
    }
}

pub(super) fn autojoin(ha: &mut HaCf, line: &Line<'_>, faults: &mut Faults) {
    match line.only(faults) {
        Some("none") => line.remark(ha, line.directive.help),
        Some(_) => line.wrong(
            faults,
            "unlisted nodes cannot join, because votes are counted among the listed nodes",
            "list all nodes in `node`, and remove the line",
        ),
        None => {}
    }
}

pub(super) fn apphbd(ha: &mut HaCf, line: &Line<'_>, faults: &mut Faults) {
    match line.parsed(faults, boolean, BOOLEAN_HINT) {
        Some(true) => {
            line.wrong(faults, "apphbd is not supported", "use WatchdogSec of the service manager");
        }
        Some(false) => line.remark(ha, line.directive.help),
        None => {}
    }
}

pub(super) fn crm(ha: &mut HaCf, line: &Line<'_>, faults: &mut Faults) {
    let Some(word) = line.only(faults) else { return };
    if boolean(word) == Some(false) {
        line.remark(ha, "haresources rules");
    } else {
        line.wrong(
            faults,
            "resources of Pacemaker cannot be converted",
            "write them in haresources, and set crm off",
        );
    }
}
