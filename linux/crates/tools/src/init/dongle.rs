//! The steps of `lifesign init` for a dongle: flashing, provisioning, and the tests of its wiring.

use std::fs::DirBuilder;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use lifesign_core::dongle::{Info, Lock};
use lifesign_core::group::GroupId;
use lifesign_core::time::Duration;
use lifesign_host::config::Config;
use lifesign_net::link::serial::SPEED;
use lifesign_os::clock;

use super::facts::Facts;
use super::plan::Witness;
use super::{Administrator, InitError, Question};
use crate::dongle::client::Client;
use crate::dongle::flash::{self, Drive, FlashError};
use crate::dongle::line::Line;
use crate::dongle::provision::{ProvisionOptions, Provisioning};
use crate::dongle::try_reset::ResetTest;
use crate::dongle::{DongleError, route};

/// The port of a Pico that is USB, from 1.
const USB_PORT: u8 = 3;
/// The other server's adapter, until that server has said its name.
const FIRST_ADAPTER: &str = "/dev/ttyUSB0";
const PULSE: Duration = Duration::from_millis(500);
/// How long a server may take to restart.
const RESTART: Duration = Duration::from_millis(600_000);

const POWER: Question = Question {
    option: "dongle info",
    text: "Test the second power supply",
    help: "now      you pull the Pico's USB cable for a moment; the other node has to keep it running\n\
           later    without that supply, the dongle dies with this node",
};
/// How long a person may take to pull a cable, or to plug it in.
const PLUGGING: Duration = Duration::from_millis(120_000);

const RESET: Question = Question {
    option: "dongle try-reset",
    text: "Test the reset line of the other node",
    help: "reset    resets it at once, without a shutdown; lifesign has to run there\n\
           later    until the test, the line does not count for groups with guard = \"fence\"",
};

/// Returns whether the answer `dongle` means a Pico on USB, and not what is behind an adapter.
pub(super) fn is_pico_meant(root: &Path, own: &Facts) -> bool {
    own.devices.is_empty() || !matches!(Drive::find(root), Err(FlashError::NoBoard))
}

/// Returns the witness that a Pico is, which is flashed first if it is in boot mode.
pub(super) fn find_pico(
    root: &Path,
    administrator: &mut dyn Administrator,
) -> Result<Witness, InitError> {
    loop {
        let why = match (Drive::find(root), &flash::running(root)[..]) {
            (Ok(drive), _) => {
                administrator.say("Copying the firmware to the Pico ..");
                match flash::flash(root, &drive, None) {
                    Ok(device) => return Ok(on_usb(&device)),
                    Err(error) => error.to_string(),
                }
            }
            (Err(error @ FlashError::SeveralBoards(_)), _) | (Err(error), []) => error.to_string(),
            (Err(_), [device]) => return Ok(on_usb(device)),
            (Err(_), _) => "several dongles are plugged in: unplug all but one".to_owned(),
        };
        if !(administrator.is_there() && administrator.agrees(&format!("  {why}\nTry again"))) {
            return Err(InitError::Answer(format!("{why}; or answer with dongle=DEVICE")));
        }
    }
}

fn on_usb(device: &Path) -> Witness {
    Witness::Dongle([device.display().to_string(), FIRST_ADAPTER.to_owned()])
}

/// A dongle between this server and another one, whose settings are written.
pub(super) struct Setup<'a> {
    pub(super) file: &'a Path,
    pub(super) settings: Config,
    pub(super) names: &'a [String; 2],
    pub(super) devices: &'a [String; 2],
}

impl Setup<'_> {
    /// Gives the dongle its settings and returns `true`, or says how that is done. Only the device
    /// of a Pico is known to be a dongle, so nothing is sent to another one without a question.
    pub(super) fn provision(
        &self,
        has_devices: bool,
        administrator: &mut dyn Administrator,
    ) -> bool {
        let ([device, _], file) = (self.devices, self.file.display());
        let is_pico = flash::is_pico(Path::new(device));
        let question = format!("\nStore the configuration and the key in the dongle on {device}");
        if has_devices && (is_pico || (administrator.is_there() && administrator.agrees(&question)))
        {
            match self.store(administrator) {
                Ok(()) => return true,
                Err(error) => administrator.say(&format!("  {error}")),
            }
        }
        let ports = self.ports(if is_pico { USB_PORT } else { 1 });
        let ports = ports.map(|(port, name)| format!("--port {port}={name}")).join(" ");
        administrator.say(&format!(
            "\n\
             Next, on this node, once:\n  lifesign dongle provision {device} --settings {file} \
             {ports}"
        ));
        false
    }

    /// Leads through the test that a Pico runs on without this server's power.
    pub(super) fn test_power(&self, administrator: &mut dyn Administrator) {
        let other = &self.names[1];
        if !flash::is_pico(Path::new(&self.devices[0])) {
            return;
        }
        while is_wanted(&POWER, "now", administrator) {
            let said = match self.outlasts_unplugging(administrator) {
                Ok(true) => return administrator.say(&format!("It ran on: {other} supplies it.")),
                Ok(false) => format!(
                    "the dongle has restarted: check the 5 V wire from {other}, and that the \
                     diode's ring points to VSYS"
                ),
                Err(error) => error.to_string(),
            };
            administrator.say(&format!("  {said}"));
        }
        administrator.say(
            "\nThe second power supply is untested. Pull the Pico's USB cable: its light has to \
             stay lit, or go on blinking.",
        );
    }

    fn outlasts_unplugging(
        &self,
        administrator: &mut dyn Administrator,
    ) -> Result<bool, DongleError> {
        let info = || -> Result<Info, DongleError> { Client::new(self.line()?).info() };
        let (before, device) = (info()?, Path::new(&self.devices[0]));
        administrator.say("Pull the Pico's USB cable ..");
        await_success(|| match device.exists() {
            true => Err(DongleError::Unfit(format!("{} was not unplugged", device.display()))),
            false => Ok(()),
        })?;
        administrator.say("Plug it in again ..");
        let after = await_success(info)?;
        Ok(after.starts == before.starts && after.uptime > before.uptime)
    }

    /// Leads through the test of the other server's line, and names the commands for what is left.
    pub(super) fn test_reset(&self, is_ready: bool, administrator: &mut dyn Administrator) {
        let mut is_tested = false;
        while is_ready && !is_tested && is_wanted(&RESET, "reset", administrator) {
            match self.reset(administrator) {
                Ok(_) => is_tested = true,
                Err(error) => administrator.say(&format!("  {error}")),
            }
        }
        if is_tested {
            administrator.say(&format!("{} was reset and is back: its line works.", self.names[1]));
        }
        for at in usize::from(is_tested)..2 {
            let (tester, target, device) =
                (&self.names[at], &self.names[1 - at], &self.devices[at]);
            administrator.say(&format!(
                "\nTo test the reset line of {target}, move its groups away, and run on \
                 {tester}:\n  lifesign dongle try-reset {device} {target} --settings {}",
                self.file.display()
            ));
        }
    }

    /// Returns the ports of both servers: the other one has the first that is free.
    fn ports(&self, own: u8) -> [(u8, String); 2] {
        let [me, other] = self.names.clone();
        [(own, me), (if own == 1 { 2 } else { 1 }, other)]
    }

    fn line(&self) -> Result<Line, DongleError> {
        route::open(Path::new(&self.devices[0]), SPEED, &self.settings.control)
    }

    fn store(&self, administrator: &mut dyn Administrator) -> Result<(), DongleError> {
        let mut client = Client::new(self.line()?);
        let info = client.info()?;
        if info.lock != Lock::Unprovisioned {
            let why =
                "the dongle already has a configuration, and keeps it until it is provisioned";
            return Err(DongleError::OtherCluster(why.to_owned()));
        }
        let ports = self.ports(info.port.saturating_add(1)).into();
        let options = ProvisionOptions { ports, pulse: PULSE, ..ProvisionOptions::default() };
        let plan = Provisioning::new(&self.settings, &options)?;
        administrator.say(&format!("\n{}", plan.explain(&info, client.line().path(), None)));
        administrator.say(&plan.carry_out(&mut client, info)?);
        Ok(())
    }

    fn reset(&self, administrator: &mut dyn Administrator) -> Result<PathBuf, DongleError> {
        let [me, other] = self.names;
        // No daemon may have run here yet. An error shows when the result is saved.
        let _ = DirBuilder::new().mode(0o700).create(&self.settings.state_dir);
        let mut test = ResetTest::new(self.line()?, &self.settings, (me, other), None)?;
        let name_of = |id: GroupId| self.settings.groups.get(id.index()).map(|it| it.name.clone());
        let boot = test.find(|id| name_of(id).unwrap_or_default())?;
        administrator.say(&format!("Resetting {other}, and waiting until it is back .."));
        test.run(boot, RESTART)
    }
}

/// Returns whether the answer is `word`, and not `later`.
fn is_wanted(test: &Question, word: &str, administrator: &mut dyn Administrator) -> bool {
    while administrator.is_there() {
        match administrator.ask(test).map(|answer| answer.to_lowercase()).as_deref() {
            Some("later") | None => break,
            Some(answer) if answer == word => return true,
            Some(_) => administrator.say(&format!("  write {word} or later")),
        }
    }
    false
}

fn await_success<T>(attempt: impl Fn() -> Result<T, DongleError>) -> Result<T, DongleError> {
    let until = clock::now() + PLUGGING;
    loop {
        match attempt() {
            Err(_) if clock::now() < until => {
                std::thread::sleep(std::time::Duration::from_millis(50));
            }
            outcome => return outcome,
        }
    }
}
