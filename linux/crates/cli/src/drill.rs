//! `lifesign drill`: moves a group there and back, or prints how to repeat that.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use lifesign_tools::drill::{drill, schedule};
use lifesign_tools::init::CONTROL;

use super::grammar::drill::DrillArgs;
use super::{fail, print_json, print_text};

pub(super) fn main(args: &DrillArgs) -> ExitCode {
    let control = &args.at.control;
    if let Some(times) = &args.schedule {
        let program = std::env::current_exe().unwrap_or_else(|_| PathBuf::from(PROGRAM));
        let control = Some(control.as_path()).filter(|control| *control != Path::new(CONTROL));
        print_text(schedule::commands(&program, &args.group, times, control).trim_end());
        return ExitCode::SUCCESS;
    }
    let mut tell = |text: &str| eprintln!("{text}");
    match drill(control, &args.group, args.to.as_deref(), &mut tell) {
        Ok(done) => {
            if args.json {
                print_json(&done);
            } else {
                print_text(done.to_string().trim_end());
            }
            if done.good { ExitCode::SUCCESS } else { ExitCode::FAILURE }
        }
        Err(error) => fail(&error),
    }
}

/// Where the program is if the kernel does not say.
const PROGRAM: &str = "/usr/sbin/lifesign";
