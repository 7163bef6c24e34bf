//! `lifesign dongle`: runs its commands, and asks for confirmation.

use std::io;
use std::os::fd::AsFd;
use std::path::Path;
use std::process::ExitCode;

use lifesign_core::dongle::Info;
use lifesign_core::group::GroupId;
use lifesign_core::time::Duration;
use lifesign_host::config::{Config, host_name};
use lifesign_lab::dongle_emulator;
use lifesign_os::clock;
use lifesign_os::text::Page;
use lifesign_tools::dongle::client::Client;
use lifesign_tools::dongle::flash::{self, Drive};
use lifesign_tools::dongle::history::History;
use lifesign_tools::dongle::line::Line;
use lifesign_tools::dongle::provision::{ProvisionOptions, Provisioning};
use lifesign_tools::dongle::state::DongleState;
use lifesign_tools::dongle::try_reset::ResetTest;
use lifesign_tools::dongle::{DongleError, route, trial};
use lifesign_tools::init::CONTROL;
use nix::errno::Errno;
use nix::sys::signal::{SigSet, Signal};
use nix::sys::signalfd::{SfdFlags, SignalFd};

use super::grammar::dongle::{
    DaemonArgs, DeviceArgs, DongleCommand, EmulateArgs, FlashArgs, OutputArgs, ProvisionArgs,
    QueryArgs, TestArgs, TryResetArgs,
};
use super::{fail_to_load, is_confirmed, print_json, print_text};

/// Runs `command`, and returns the exit status.
pub(super) fn main(command: DongleCommand) -> ExitCode {
    let done = match command {
        DongleCommand::Flash(args) => return flash(args),
        DongleCommand::Info(args) => info(&args),
        DongleCommand::Provision(args) => provision(args),
        DongleCommand::Log(args) => log(&args),
        DongleCommand::Test(args) => test(&args),
        DongleCommand::TryReset(args) => try_reset(args),
        DongleCommand::Emulate(args) => emulate(args),
    };
    match done {
        Ok(status) => status,
        Err(error) => fail(&error),
    }
}

fn fail(error: &DongleError) -> ExitCode {
    if let DongleError::Settings(error) = error {
        return fail_to_load(error);
    }
    eprintln!("error: {error}");
    ExitCode::from(error.status())
}

fn flash(FlashArgs { drive, image }: FlashArgs) -> ExitCode {
    let root = Path::new("/");
    let drive = drive.map_or_else(|| Drive::find(root), |path| Ok(Drive::at(path)));
    match drive.and_then(|drive| flash::flash(root, &drive, image.as_deref())) {
        Ok(device) => {
            print_text(&format!("The dongle runs, as {}", device.display()));
            ExitCode::SUCCESS
        }
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::from(error.status())
        }
    }
}

fn control<'a>(daemon: &'a DaemonArgs, settings: Option<&'a Config>) -> &'a Path {
    let named = daemon.control.as_deref().or_else(|| settings.map(|it| it.control.as_path()));
    named.unwrap_or_else(|| Path::new(CONTROL))
}

fn open(at: &DeviceArgs, daemon: &DaemonArgs, settings: &Config) -> Result<Line, DongleError> {
    route::open(&at.device, at.line.speed, control(daemon, Some(settings)))
}

fn connect(args: &QueryArgs, settings: Option<&Config>) -> Result<Client, DongleError> {
    let control = control(&args.daemon, settings);
    Ok(Client::new(match &args.device {
        Some(device) => route::open(device, args.line.speed, control)?,
        None => route::open_only(control)?,
    }))
}

fn load(path: Option<&Path>) -> Result<Option<Config>, DongleError> {
    path.map(Config::load).transpose().map_err(DongleError::Settings)
}

fn info(args: &QueryArgs) -> Result<ExitCode, DongleError> {
    let settings = load(args.output.settings.as_deref())?;
    let mut client = connect(args, settings.as_ref())?;
    let info = client.info()?;
    let wall_us = clock::wall_us();
    let history = History::new(&client.log()?, &info, wall_us, settings.as_ref());
    let state =
        DongleState::of(&info, client.line().path(), settings.as_ref()).with_pulses(&history);
    if args.output.json {
        print_json(&state);
    } else {
        print_text(state.render(Page::of(&io::stdout())).trim_end());
    }
    Ok(match (state.is_foreign, state.faults.is_empty()) {
        (true, _) => ExitCode::from(DongleError::OtherCluster(String::new()).status()),
        (false, is_good) => {
            if is_good {
                ExitCode::SUCCESS
            } else {
                ExitCode::FAILURE
            }
        }
    })
}

fn provision(args: ProvisionArgs) -> Result<ExitCode, DongleError> {
    let ProvisionArgs { at, daemon, settings, ports, witness, resets, pulse, cluster_key, yes } =
        args;
    let settings = Config::load(&settings).map_err(DongleError::Settings)?;
    let plan = Provisioning::new(&settings, &ProvisionOptions { ports, witness, resets, pulse })?;
    let plan = if cluster_key { plan.with_cluster_keys() } else { plan };
    let mut client = Client::new(open(&at, &daemon, &settings)?);
    let info = client.info()?;
    let faults = Provisioning::faults(&info, &settings);
    if !faults.is_empty() {
        return Err(DongleError::Failed(format!(
            "this dongle is too small for the cluster: {}",
            faults.join("; ")
        )));
    }
    print_text(plan.explain(&info, &at.device, client.line().speed()).trim_end());
    if !yes
        && !is_confirmed("Store this configuration in the dongle").map_err(DongleError::Unfit)?
    {
        print_text("Nothing was stored. The dongle is unchanged.");
        return Ok(ExitCode::FAILURE);
    }
    // The first challenge may have expired while the user was reading.
    let info: Info = client.info()?;
    print_text(&plan.carry_out(&mut client, info)?);
    Ok(ExitCode::SUCCESS)
}

fn log(args: &QueryArgs) -> Result<ExitCode, DongleError> {
    let settings = load(args.output.settings.as_deref())?;
    let mut client = connect(args, settings.as_ref())?;
    let info = client.info()?;
    let wall_us = clock::wall_us();
    let history = History::new(&client.log()?, &info, wall_us, settings.as_ref());
    if args.output.json {
        print_json(&history);
    } else {
        print_text(history.render().trim_end());
    }
    Ok(ExitCode::SUCCESS)
}

fn test(args: &TestArgs) -> Result<ExitCode, DongleError> {
    let TestArgs { at, output: OutputArgs { settings, json }, seconds } = args;
    let allowed = load(settings.as_deref())?.map(|settings| settings.clock_error);
    let span = Duration::from_millis(u64::from(*seconds) * 1000);
    let trial = trial::run(&at.device, at.line.speed, span, allowed)?;
    if *json {
        print_json(&trial);
    } else {
        print_text(trial.render(Page::of(&io::stdout())).trim_end());
    }
    Ok(if trial.is_good() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn try_reset(args: TryResetArgs) -> Result<ExitCode, DongleError> {
    let TryResetArgs { at, daemon, target, settings, node, state_dir, limit, yes } = args;
    let settings = Config::load(&settings).map_err(DongleError::Settings)?;
    let me = node.unwrap_or_else(host_name);
    let line = open(&at, &daemon, &settings)?;
    let mut test = ResetTest::new(line, &settings, (&me, &target), state_dir)?;
    let name_of = |group: GroupId| {
        settings.groups.get(group.index()).map_or_else(String::new, |group| group.name.clone())
    };
    test.find(name_of)?;
    print_text(&format!(
        "{target} will be reset at once, without a shutdown. If cables are swapped, another node \
         is reset."
    ));
    if !yes && !is_confirmed(&format!("Reset {target}")).map_err(DongleError::Unfit)? {
        print_text("Nothing was reset.");
        return Ok(ExitCode::FAILURE);
    }
    // It may have restarted or taken a group while the user was reading.
    let boot = test.find(name_of)?;
    let file = test.run(boot, limit)?;
    print_text(&format!(
        "{target} was reset and is back: its reset line works. The result is saved in {}; a daemon \
         that uses another port reads it on `systemctl reload lifesign`.",
        file.display()
    ));
    Ok(ExitCode::SUCCESS)
}

fn emulate(args: EmulateArgs) -> Result<ExitCode, DongleError> {
    let EmulateArgs { ports, dir, state, speed, unlock, on_reset, json } = args;
    // Signals are blocked before any thread starts, or else a thread would get them.
    let mut caught = SigSet::empty();
    caught.extend([Signal::SIGTERM, Signal::SIGINT, Signal::SIGHUP]);
    let failed = |errno: Errno| DongleError::Failed(errno.desc().to_lowercase());
    caught.thread_block().map_err(failed)?;
    let signals = SignalFd::with_flags(&caught, SfdFlags::SFD_CLOEXEC).map_err(failed)?;
    let is_unlocked = unlock;
    let options =
        dongle_emulator::Options { ports, directory: dir, state, speed, is_unlocked, on_reset };
    dongle_emulator::run(&options, signals.as_fd(), &mut |happening| {
        if json {
            print_text(&serde_json::to_string(happening).unwrap_or_default());
        } else {
            let (seconds, millis) = (happening.uptime_ms / 1000, happening.uptime_ms % 1000);
            print_text(&format!("[{seconds:>6}.{millis:03}] {}", happening.text));
        }
    })?;
    Ok(ExitCode::SUCCESS)
}
