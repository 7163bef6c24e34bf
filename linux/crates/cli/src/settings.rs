//! `apply`, `settings` and `recover`: prints what has become of a file, and what is in force.

use std::process::ExitCode;

use lifesign_host::config::Config;
use lifesign_tools::{active_config, recover};

use super::grammar::settings::{ApplyArgs, RecoverArgs, SettingsArgs};
use super::{fail, fail_to_load, is_confirmed, print_text};

pub(super) fn apply(args: &ApplyArgs) -> ExitCode {
    // Mistakes are shown where they stand, before anybody is asked.
    if let Some(Err(error)) = args.file.as_deref().map(Config::load) {
        return fail_to_load(&error);
    }
    let mut tell = |text: &str| eprintln!("{text}");
    let applied = match &args.file {
        Some(file) => active_config::apply(&args.at.control, file, args.dry_run, &mut tell),
        None => active_config::call_off(&args.at.control, &mut tell),
    };
    match applied {
        Ok(applied) => {
            print_text(&applied.text);
            if applied.is_good { ExitCode::SUCCESS } else { ExitCode::FAILURE }
        }
        Err(error) => fail(&error),
    }
}

pub(super) fn show(args: &SettingsArgs) -> ExitCode {
    let result = active_config::in_force(&args.at.control).and_then(|in_force| {
        if args.write {
            in_force.write().inspect(|_| active_config::reload(&args.at.control))
        } else if args.diff {
            in_force.diff()
        } else {
            Ok(in_force.text.trim_end().to_owned())
        }
    });
    match result {
        Ok(text) if text.is_empty() => ExitCode::SUCCESS,
        Ok(text) => {
            print_text(&text);
            ExitCode::SUCCESS
        }
        Err(error) => fail(&error),
    }
}

pub(super) fn recover(args: &RecoverArgs) -> ExitCode {
    let done = recover::risk(&args.at.control, &args.gone).and_then(|risk| {
        print_text(&risk);
        if !args.yes && !is_confirmed("Are all others switched off for good")? {
            return Err("not confirmed; nothing has changed".to_owned());
        }
        recover::declare(&args.at.control, &args.gone)
    });
    done.inspect(|text| print_text(text)).map_or_else(|why| fail(&why), |_| ExitCode::SUCCESS)
}
