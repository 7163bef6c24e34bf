//! Selects what a dongle stores from the settings of a cluster, and stores it in the dongle.

mod choice;

use std::fmt::Write;
use std::path::Path;

use lifesign_control::report::FLASH_FAILS;
use lifesign_core::auth::Keyring;
use lifesign_core::dongle::{
    Extension, Info, Lock, NotProvisioned, PURPOSE, Provision, Request, Settings as Stored,
};
use lifesign_core::node::MemberName;
use lifesign_core::time::Duration;
use lifesign_host::config::Config;
use lifesign_host::config::key::ServerKeys;
use lifesign_host::config::safety::cluster_id;
use lifesign_os::text;

use self::choice::Named;
use super::DongleError;
use super::client::Client;
use super::state::{is_current, room_faults};

/// The options of the command line.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ProvisionOptions {
    /// The node at each port; ports are numbered from 1.
    pub ports: Vec<(u8, String)>,
    /// The witness that the dongle is.
    pub witness: Option<String>,
    /// The nodes that its reset lines reset; if empty, those that the settings name.
    pub resets: Vec<String>,
    /// The length of a reset pulse.
    pub pulse: Duration,
}

/// The shortest time between two pulses. A server needs longer to boot after a reset.
const DISTANCE_MS: u16 = 2000;
/// The shortest and the longest pulse in milliseconds: long enough for a reset button, and too
/// short to switch a machine off.
const PULSES_MS: core::ops::RangeInclusive<u64> = 10..=3000;

/// The settings to store in a dongle, with names for the user.
#[derive(Clone, PartialEq, Eq)]
pub struct Provisioning {
    stored: Stored,
    extension: Extension,
    /// The cluster's keys, and those that are derived for this witness.
    keyring: Keyring,
    derived: Keyring,
    cluster: String,
    witness: String,
    /// The node at each port, and whether the port has a reset line to it.
    ports: Named,
    /// The speed of the dongle's lines in the settings.
    speed: Option<u32>,
}

impl core::fmt::Debug for Provisioning {
    fn fmt(&self, formatter: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        // The stored settings contain keys, and are left out.
        formatter
            .debug_struct("Provisioning")
            .field("cluster", &self.cluster)
            .finish_non_exhaustive()
    }
}

impl Provisioning {
    /// Selects what to store from `settings`, their key file, and `options`.
    ///
    /// # Errors
    /// Says which option does not fit the settings, or why the key file cannot be used.
    pub fn new(settings: &Config, options: &ProvisionOptions) -> Result<Self, DongleError> {
        let unfit = |why: String| Err(DongleError::Unfit(why));
        let all =
            ServerKeys::load(settings).map_err(|error| DongleError::Unfit(error.to_string()))?;
        let me =
            choice::witness(settings, options.witness.as_deref()).map_err(DongleError::Unfit)?;
        let resets = choice::resets(settings, me, &options.resets).map_err(DongleError::Unfit)?;
        let (ports, named) =
            choice::ports(settings, &options.ports, resets).map_err(DongleError::Unfit)?;
        let pulse = options.pulse.as_millis();
        if !PULSES_MS.contains(&pulse) {
            let (least, most) = (PULSES_MS.start(), PULSES_MS.end());
            return unfit(format!("a pulse must last {least} ms to {most} ms"));
        }
        let timing = &settings.timing;
        let mut links = settings.links.iter().filter_map(|link| link.serial());
        let speed = links.find(|link| link.witness == Some(me)).map(|link| link.speed);
        let derived = all.of(me).unwrap_or(&all.cluster).clone();
        let (keys, mut extension) = choice::keys(&derived);
        extension.is_derived = true;
        let has_port = |name: &str| named.iter().flatten().any(|(server, _)| server == name);
        let servers = settings.members().filter(|(_, name)| has_port(name));
        extension.servers = servers.map(|(id, name)| (id, MemberName::of(id, name))).collect();
        let stored = Stored {
            cluster: cluster_id(&settings.cluster),
            me,
            // A slightly shorter heartbeat interval and slightly longer waiting times are always
            // safe.
            heartbeat_ms: millis(timing.heartbeat.as_micros() / 1000).max(1),
            dead_ms: millis(timing.dead.as_micros().div_ceil(1000)).max(2),
            longest_promise_ms: millis(timing.longest_promise.as_micros().div_ceil(1000)),
            keys,
            signer: derived.signer(),
            pulse_ms: u16::try_from(pulse).unwrap_or(u16::MAX),
            distance_ms: DISTANCE_MS,
            ports,
        };
        Ok(Self {
            stored,
            extension,
            keyring: all.cluster,
            derived,
            cluster: settings.cluster.clone(),
            witness: settings.name_of(me),
            ports: named,
            speed,
        })
    }

    /// Returns the same with the cluster's keys, which servers and firmware of earlier releases
    /// need.
    pub fn with_cluster_keys(&self) -> Self {
        let (keys, mut extension) = choice::keys(&self.keyring);
        extension.servers.clone_from(&self.extension.servers);
        let stored = Stored { keys, signer: self.keyring.signer(), ..self.stored.clone() };
        Self { stored, extension, ..self.clone() }
    }

    /// Returns what will be stored, as text for the user who has to confirm it. `speed` is that of
    /// the line.
    #[must_use]
    pub fn explain(&self, info: &Info, device: &Path, speed: Option<u32>) -> String {
        let stored = &self.stored;
        let mut text = format!(
            "This makes the dongle {} on {} a witness of cluster {}.\n",
            info.board,
            device.display(),
            self.cluster
        );
        let mut row = |name: &str, value: &str| {
            text.push_str(&text::wrap(&format!("  {name:<10}"), value));
        };
        row("witness", &self.witness);
        row(
            "timing",
            &format!(
                "heartbeat {} ms, dead {} ms, longest promise {} ms",
                stored.heartbeat_ms, stored.dead_ms, stored.longest_promise_ms
            ),
        );
        for (number, port) in (1..).zip(&self.ports) {
            let Some((node, is_reset)) = port else { continue };
            let line = if *is_reset {
                format!("{node}, reset by a pulse of {} ms", stored.pulse_ms)
            } else {
                node.clone()
            };
            row(&format!("port {number}"), &line);
        }
        let count = self.keyring.ids().count();
        let keys = if count == 1 { "1 key".to_owned() } else { format!("{count} keys") };
        let (whose, whom) = match self.extension.is_derived && is_current(info) {
            true => ("derived for this witness", "the dongle"),
            false => ("of the cluster", "a node"),
        };
        row(
            "keys",
            &format!(
                "{keys} {whose}, sent over this cable in clear text: anybody who listens on it \
                 could impersonate {whom}"
            ),
        );
        if let (Some((id, _)), Lock::Unlocked) = (info.member, info.lock)
            && id != stored.cluster
        {
            row("before", &format!("the dongle belonged to another cluster (id {:08x})", id.0));
        }
        if let (Some(speed), Some(wanted)) = (speed, self.speed)
            && speed != wanted
        {
            row(
                "note",
                &format!(
                    "the dongle answers at {speed} baud, but the configuration has {wanted} for \
                     its link: write `speed = {speed}` there"
                ),
            );
        }
        text
    }

    /// Stores the settings in the dongle, whose state is `info`, and returns as text what the
    /// dongle has stored then.
    ///
    /// # Errors
    /// Says why nothing was stored, or that this is not known.
    pub fn carry_out(&self, client: &mut Client, info: Info) -> Result<String, DongleError> {
        self.check(&info)?;
        let mut info = info;
        let (mut refused, mut extension) = (None, self.extension.clone());
        getrandom::fill(&mut extension.salt)
            .map_err(|error| DongleError::Failed(format!("get a random number: {error}")))?;
        // The dongle may not have the key that signs yet. Then it accepts one of the other keys.
        for control in self.controls(&info) {
            let request =
                |settings| Request::Provision(Provision { challenge: info.challenge, settings });
            let strange = client.received().strange;
            let mut said =
                client.store(&(request(self.stored.clone()), &extension), control.as_ref())?;
            let is_earlier = said.is_none() && client.received().strange > strange;
            if is_earlier {
                said =
                    client.provision(&request(self.for_earlier_firmware()?), control.as_ref())?;
            }
            let before = info;
            info = client.info()?;
            match said {
                Some(Ok(())) if self.is_stored(&info) => return Ok(self.report(&info, is_earlier)),
                Some(Ok(())) => {
                    return Err(DongleError::Failed(format!(
                        "the dongle says that it has stored the configuration, but shows a \
                         different one: {}",
                        self.state(&info)
                    )));
                }
                None if self.is_stored(&info) && !self.is_stored(&before) => {
                    return Ok(self.report(&info, is_earlier));
                }
                None if self.is_stored(&info) => {
                    return Err(DongleError::Failed(
                        "the dongle did not say whether it has stored the configuration, and shows \
                         the same one as before: run the command again"
                            .to_owned(),
                    ));
                }
                None => refused = refused.or(Some(NotProvisioned::Locked)),
                Some(Err(why)) => refused = Some(why),
            }
            if refused.is_some_and(|why| why != NotProvisioned::Locked) {
                break;
            }
        }
        Err(self.refusal(refused.unwrap_or(NotProvisioned::Locked), &info))
    }

    /// Returns the settings for a firmware that takes no extension.
    fn for_earlier_firmware(&self) -> Result<Stored, DongleError> {
        if self.keyring.encrypts(self.keyring.signer()) {
            return Err(DongleError::Failed(format!("nothing was stored. {EARLIER}")));
        }
        let mut stored = self.with_cluster_keys().stored;
        stored.keys.retain(|(id, _)| !self.keyring.encrypts(*id));
        Ok(stored)
    }

    /// Checks for everything that the dongle would refuse.
    fn check(&self, info: &Info) -> Result<(), DongleError> {
        let has = info.ports.len();
        if self.stored.ports.len() > has {
            return Err(DongleError::Unfit(format!(
                "the dongle has no port {}, only {has} ports",
                self.stored.ports.len()
            )));
        }
        match info.member {
            Some((id, _)) if info.lock == Lock::Locked && id != self.stored.cluster => {
                Err(DongleError::OtherCluster(format!(
                    "the dongle belongs to another cluster (its id is {:08x}, and that of {} is \
                     {:08x}): {UNLOCK}",
                    id.0, self.cluster, self.stored.cluster.0
                )))
            }
            _ => self.stored.check(has).map_err(|why| DongleError::Unfit(why.to_string())),
        }
    }

    /// Returns the keys with which the settings can be signed, in the order in which to try them.
    fn controls(&self, info: &Info) -> Vec<Option<Keyring>> {
        if info.lock != Lock::Locked {
            return vec![None];
        }
        let derived = is_current(info).then_some(&self.derived);
        let keyrings = derived.into_iter().chain([&self.keyring]).flat_map(|keys| {
            let others = keys.ids().filter(|id| *id != keys.signer());
            [keys.signer()].into_iter().chain(others).filter_map(|id| keys.with_signer(id))
        });
        keyrings.map(|it| Some(it.derive(PURPOSE))).collect()
    }

    fn is_stored(&self, info: &Info) -> bool {
        let stored = &self.stored;
        info.member == Some((stored.cluster, stored.me))
            && (info.longest_promise_ms == stored.longest_promise_ms
                || (is_current(info) && info.longest_promise_ms > stored.longest_promise_ms))
            && stored.ports.iter().zip(&info.ports).all(|(wanted, port)| wanted.name == port.name)
    }

    fn report(&self, info: &Info, is_earlier: bool) -> String {
        let wait = format!(
            "The dongle makes its first promise after {} ms, because it may have forgotten older \
             ones.",
            info.longest_promise_ms
        );
        let notes = [(!info.promises).then_some(wait.as_str()), is_earlier.then_some(EARLIER)];
        notes.into_iter().flatten().fold(self.state(info), |text, note| format!("{text}\n{note}"))
    }

    /// Returns what the dongle has stored, according to its own report.
    fn state(&self, info: &Info) -> String {
        match info.member {
            None => "The dongle has no configuration and forwards nothing.".to_owned(),
            Some((id, me)) if (id, me) == (self.stored.cluster, self.stored.me) => {
                format!("The dongle is the witness {} of cluster {}.", self.witness, self.cluster)
            }
            Some((id, _)) => format!("The dongle belongs to a cluster with id {:08x}.", id.0),
        }
    }

    fn refusal(&self, why: NotProvisioned, info: &Info) -> DongleError {
        let advice = match why {
            NotProvisioned::Locked => format!(
                "; it knows none of the keys in this key file: use the file from which it was \
                 last provisioned, or {UNLOCK}"
            ),
            NotProvisioned::Challenge => "; another program is using it too: try again".to_owned(),
            NotProvisioned::Store => format!("; {FLASH_FAILS}"),
            _ => String::new(),
        };
        let mut text = format!("the dongle has not accepted the configuration: {why}{advice}.");
        let _ = write!(text, " {}", self.state(info));
        DongleError::Failed(text)
    }

    /// Returns in which way the cluster is too large for the dongle.
    #[must_use]
    pub fn faults(info: &Info, settings: &Config) -> Vec<String> {
        room_faults(info, settings)
    }
}

/// How to unlock a dongle by hand.
const UNLOCK: &str = "hold its unlock pin (connect GP22 of a Pico, or PA0 of an STM32F405, to \
     3.3 V) and run the command again";

/// What a dongle cannot do that takes no extension.
const EARLIER: &str = "Its firmware is an earlier release, which holds only two keys, cannot \
     encrypt, and allows no configuration change while the cluster runs: flash the firmware of \
     this release.";

fn millis(millis: u64) -> u32 {
    u32::try_from(millis).unwrap_or(u32::MAX)
}
