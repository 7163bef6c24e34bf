//! The command that takes a notice to a target, and what its end means.

use lifesign_host::config::programs::SENDMAIL;
use lifesign_host::config::{Target, Way};
use lifesign_host::process::executor::GRACE;
use lifesign_host::process::executor::message::invocation;
use lifesign_host::process::executor::message::{Command, Outcome, last_words};
use lifesign_host::process::http_helper::{self, Call, Method};

use super::notice::Notice;

/// How much of a command's output is kept for people, in bytes.
const OUTPUT_LEN: u32 = 512;

/// Why a notice has not arrived.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    pub why: String,
    /// Whether the receiver will refuse the same notice again.
    pub is_refusal: bool,
}

/// Returns the name of a target, without what may be secret.
pub fn name(target: &Target) -> String {
    match &target.way {
        Way::Command(command) => command.program().to_owned(),
        Way::Mail(address) => format!("mail to {address}"),
        Way::Webhook(address) => address.server(),
    }
}

/// Returns the command that notifies a target.
pub fn command(target: &Target, notice: &Notice) -> Command {
    let mut command = Command {
        environment: notice.environment(),
        limit_us: target.limit.as_micros(),
        grace_us: GRACE.as_micros(),
        output_len_max: OUTPUT_LEN,
        ..Command::default()
    };
    match &target.way {
        Way::Command(own) => {
            let Command { arguments, secrets, .. } = invocation(own);
            (command.arguments, command.secrets) = (arguments, secrets);
        }
        Way::Mail(address) => {
            command.arguments = SENDMAIL.map(str::to_owned).into();
            command.input = notice.mail(address).into_bytes();
        }
        Way::Webhook(address) => {
            let call = Call { address: address.clone(), timeout: target.limit };
            call.put_into(&mut command, Method::Post);
            command.input = notice.json().into_bytes();
        }
    }
    command
}

/// Returns what the end of that command means.
pub fn result(target: &Target, outcome: &Outcome, output: &str) -> Result<(), Failure> {
    match (&target.way, outcome, output.lines().last()) {
        (_, Outcome::Exited(0), _) => Ok(()),
        (Way::Webhook(_), Outcome::Exited(status), Some(why)) => Err(Failure {
            why: why.to_owned(),
            is_refusal: *status == i32::from(http_helper::REFUSED),
        }),
        _ => Err(Failure { why: format!("{outcome}{}", last_words(output)), is_refusal: false }),
    }
}

#[cfg(test)]
mod tests {
    use lifesign_host::config::model::agent::OURSELVES;

    use super::*;

    #[test]
    fn the_path_of_a_webhook_is_on_no_command_line() {
        let way = Way::Webhook("http://chat:81/hush?hush".parse().unwrap());
        let command =
            command(&Target { way, events: Vec::new(), limit: GRACE }, &Notice::default());
        assert_eq!(command.arguments, [OURSELVES, "post", "http://chat:81"]);
        assert!(command.environment.iter().any(|(_, value)| value.contains("/hush?hush")));
    }
}
