//! `lifesign fence`: runs its commands, and asks for confirmation.

use std::process::ExitCode;

use lifesign_agents::fence_test;
use lifesign_host::config::Config;
use lifesign_tools::operate;

use super::grammar::fence::{ConfirmArgs, FenceCommand, NowArgs, TestArgs};
use super::{fail, fail_to_load, fail_usage, is_confirmed, print_text};

/// Runs `command`, and returns the exit status.
pub(super) fn main(command: &FenceCommand) -> ExitCode {
    match command {
        FenceCommand::Test(args) => test(args),
        FenceCommand::Confirm(args) => confirm(args),
        FenceCommand::Now(args) => now(args),
    }
}

fn now(NowArgs { at, node, holding, yes }: &NowArgs) -> ExitCode {
    match if *yes { Ok(true) } else { is_confirmed(&format!("Cut the power of {node}")) } {
        Ok(true) => {}
        Ok(false) => return fail("not confirmed; no node is fenced"),
        Err(why) => return fail(&why),
    }
    print_text(&format!("waiting until this node holds {holding} and has fenced {node}"));
    match operate::fence(&at.control, node, holding) {
        Ok(()) => {
            print_text(&format!("{node} is fenced"));
            ExitCode::SUCCESS
        }
        Err(error) => fail(&error),
    }
}

fn test(args: &TestArgs) -> ExitCode {
    let settings = match Config::load(&args.settings) {
        Ok(settings) => settings,
        Err(error) => return fail_to_load(&error),
    };
    let node = match settings.known_node(&args.node) {
        Ok(node) => node,
        Err(unknown) => return fail_usage(&unknown),
    };
    let attempts = fence_test::all(&settings, node);
    if attempts.is_empty() {
        return fail(&format!(
            "nothing can fence {}; add a `[[node.fence]]` to the node",
            args.node
        ));
    }
    for attempt in &attempts {
        print_text(&attempt.text);
    }
    let all = attempts.iter().all(|attempt| attempt.is_good);
    if all { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn confirm(args: &ConfirmArgs) -> ExitCode {
    let (control, node) = (&args.at.control, &args.node);
    let waiting = match operate::report(control) {
        Ok(report) => report.fencing.into_iter().find(|fence| fence.node == *node),
        Err(error) => return fail(&error),
    };
    let Some(waiting) = waiting else {
        return fail(&format!("no group on this node waits for {node} to be fenced"));
    };
    print_text(&format!(
        "Group {} waits until it is certain that {node} is off; {}.\n\
         If {node} still runs, both nodes will write to the shared storage and destroy its data.\n\
         Pull the plug of {node}, or check the lamp of its power supply. It is not enough that \
         {node} does not answer.",
        waiting.group, waiting.text
    ));
    match if args.yes { Ok(true) } else { is_confirmed(&format!("Is {node} switched off")) } {
        Ok(true) => {}
        Ok(false) => return fail("not confirmed; the group still waits"),
        Err(why) => return fail(&why),
    }
    match operate::confirm(control, node, &waiting.boot) {
        Ok(()) => {
            print_text(&format!("group {} no longer waits for {node}", waiting.group));
            ExitCode::SUCCESS
        }
        Err(error) => fail(&error),
    }
}
