//! Makes one request for the daemon: `lifesign get`, `lifesign post`, and the program
//! `lifesign-http`, which a daemon of 0.2.0 still runs after an upgrade of the package.
#![expect(
    clippy::print_stderr,
    clippy::print_stdout,
    reason = "the daemon shows the last line to people"
)]

use std::io::{self, Read};
use std::process::ExitCode;

use clap::Parser;
use lifesign_host::process::executor::INPUT_LEN_MAX;
use lifesign_host::process::http_helper::{Call, Method, REFUSED, secret_variable};

use crate::webhook::Address;
use crate::{http, webhook};

/// HTTP client of lifesign, which runs it for health checks and webhooks
#[derive(Debug, Parser)]
#[command(name = "lifesign-http", version, after_help = EXIT_STATUS)]
enum Arguments {
    /// Request a page, as a health check does
    Get { url: Address },
    /// Post the event on standard input, as a webhook does
    Post { url: Address },
}

const EXIT_STATUS: &str =
    "Exit status: 0 success, 1 failure, 2 wrong usage, 3 the server refuses this request.";

/// Runs the program, and returns its exit status.
#[must_use]
pub fn main() -> ExitCode {
    match Arguments::parse() {
        Arguments::Get { url } => request(Method::Get, &url),
        Arguments::Post { url } => request(Method::Post, &url),
    }
}

/// Makes the request that the daemon has put into the environment, or else one for `url`.
pub fn request(method: Method, url: &Address) -> ExitCode {
    let by_hand = || Ok(Call { address: url.clone(), timeout: webhook::TIMEOUT });
    let Ok(Call { address, timeout }) = Call::of_environment().unwrap_or_else(by_hand) else {
        eprintln!("lifesign-http is of another release than the daemon; restart lifesign");
        return ExitCode::FAILURE;
    };
    let result = if method == Method::Get {
        http::check(&address, timeout).map(|status| println!("answers with status {status}"))
    } else {
        let mut event = String::new();
        if let Err(error) = io::stdin().take(INPUT_LEN_MAX as u64).read_to_string(&mut event) {
            eprintln!("read standard input: {error}");
            return ExitCode::FAILURE;
        }
        webhook::deliver(&address, &event, timeout, |it| std::env::var(secret_variable(it)).ok())
    };
    result.map_or_else(
        |error| {
            eprintln!("{error}");
            if error.is_refusal() { ExitCode::from(REFUSED) } else { ExitCode::FAILURE }
        },
        |()| ExitCode::SUCCESS,
    )
}
