//! `lifesign rehearse`: prints the conditions of all nodes, tested now.

use std::io::stdout;
use std::process::ExitCode;

use lifesign_control::summary::Summarised;
use lifesign_control::verdict::{Health, judge};
use lifesign_os::text::Page;
use lifesign_tools::rehearse::{rehearse, render};

use super::grammar::RehearseArgs;
use super::{fail, print_json, print_text};

pub(super) fn main(args: &RehearseArgs) -> ExitCode {
    let mut tell = |nodes: &[String]| eprintln!("waiting for the tests of {}", nodes.join(", "));
    let report = match rehearse(&args.at.control, &mut tell) {
        Ok(report) => report,
        Err(error) => return fail(&error),
    };
    if args.json {
        print_json(&Summarised::new(&report));
    } else {
        print_text(render(&report, Page::of(&stdout())).trim_end());
    }
    if judge(&report).0 == Health::Good { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
