//! Fence agents: programs that make certain that another server is silent.
//!
//! | kind | program | is told | answers |
//! |---|---|---|---|
//! | `fence_NAME` | `/usr/sbin/fence_NAME`, `/sbin/fence_NAME` | `key=value` lines on standard input | exit status; of `status` 0 is on and 2 is off |
//! | `external/NAME` | `/usr/lib/stonith/plugins/external/NAME` | parameters in the environment, `reset NODE` | exit status |
//! | `dongle` | the reset line of a dongle, over its serial link | | an acknowledgement |
//!
//! The first are those of Red Hat's cluster and of Pacemaker, the second those of cluster-glue and
//! so of Linux-HA. Passwords are in files that only root may read: the executor reads them when
//! they are used, so they are in no settings, no argument, no recording and no message.

use lifesign_core::fence::{AgentAnswer, FenceAction};
use lifesign_core::time::Duration;

use super::metadata::Metadata;
use super::{GRACE, Parameter};
use crate::config::model::fence::NO_TIMEOUT;
use crate::process::executor::PATH;
use crate::process::executor::message::{Command, Outcome, Place, Secret};

pub use crate::config::model::fence::{
    Fence, Kind, LINE_LIMIT, fences_of, has_line, means_against,
};

/// Where cluster-glue keeps what its plug-ins call.
const SHARED: &str = "/usr/share/cluster-glue";

impl Kind {
    /// Returns the word by which it is asked for `deed`, if it can be.
    #[must_use]
    pub const fn word(&self, deed: FenceAction) -> Option<&'static str> {
        match (self, deed) {
            (Self::Dongle, _) | (Self::External(_), FenceAction::Status) => None,
            (_, FenceAction::Off) => Some("off"),
            (_, FenceAction::On) => Some("on"),
            (Self::External(_), FenceAction::Reboot) => Some("reset"),
            (Self::Rhcs(_), FenceAction::Reboot) => Some("reboot"),
            (Self::Rhcs(_), FenceAction::Status) => Some("status"),
        }
    }
}

impl Fence {
    /// Returns what to run so that the agent does `deed` to `node`, within `limit`.
    #[must_use]
    pub fn command(&self, deed: FenceAction, node: &str, limit: Duration) -> Option<Command> {
        Some(self.call(self.kind.word(deed)?, node, limit))
    }

    /// Returns what to run so that the agent does what `word` says, about `node`.
    #[must_use]
    pub fn call(&self, word: &str, node: &str, limit: Duration) -> Command {
        let mut arguments = vec![self.program.display().to_string()];
        let pairs = self.parameters.iter();
        let pairs = pairs.map(|parameter| (parameter.name.clone(), parameter.value.clone()));
        let (mut environment, mut input) = (Vec::new(), String::new());
        let place = if let Kind::Rhcs(_) = self.kind {
            input = format!("action={word}\nnodename={node}\n");
            input.extend(pairs.map(|(name, value)| format!("{name}={value}\n")));
            Place::Input
        } else {
            arguments.extend([word.to_owned(), node.to_owned()]);
            environment.push(("PATH".to_owned(), format!("{PATH}:{SHARED}")));
            // They write to standard error then, which is kept with what they say.
            environment.push(("HA_LOGFACILITY".to_owned(), "none".to_owned()));
            environment.extend(pairs);
            Place::Environment
        };
        let secret = |parameter: &Parameter| Secret {
            name: parameter.name.clone(),
            path: parameter.value.clone(),
            place,
        };
        Command {
            arguments,
            environment,
            limit_us: limit.as_micros(),
            grace_us: GRACE.as_micros(),
            output_len_max: OUTPUT_LEN,
            input: input.into_bytes(),
            secrets: self.secrets.iter().map(secret).collect(),
            ..Command::default()
        }
    }
}

/// Has an agent drop its own timeouts of a few seconds, as it does under Pacemaker, so that only
/// `timeout` counts. Timeouts among its parameters stay.
pub(crate) fn disable_timeouts(fence: &mut Fence, metadata: &Metadata) {
    const CHOICES: [&str; 4] =
        ["disable_timeout", "power_timeout", "shell_timeout", "login_timeout"];
    let (name, value) = NO_TIMEOUT;
    if metadata.parameters.iter().any(|known| known.name == name)
        && !fence.parameters.iter().any(|it| CHOICES.contains(&&*it.name))
    {
        let span = fence.span.clone();
        fence.parameters.push(Parameter { name: name.to_owned(), value: value.to_owned(), span });
    }
}

/// Returns what the end of `deed` says, and the same in a few words.
#[must_use]
pub fn judge(deed: FenceAction, outcome: &Outcome) -> (AgentAnswer, String) {
    let answer = match (deed, outcome) {
        (FenceAction::Status, Outcome::Exited(0)) => {
            return (AgentAnswer::IsOn, "says that it is on".into());
        }
        (FenceAction::Status, Outcome::Exited(2)) => {
            return (AgentAnswer::IsOff, "says that it is off".into());
        }
        (FenceAction::Off | FenceAction::Reboot | FenceAction::On, Outcome::Exited(0)) => {
            AgentAnswer::Done
        }
        _ => AgentAnswer::Failed,
    };
    (answer, outcome.to_string())
}

/// Returns the word for `deed`, for people.
#[must_use]
pub const fn deed_word(deed: FenceAction) -> &'static str {
    match deed {
        FenceAction::Off => "off",
        FenceAction::Reboot => "reboot",
        FenceAction::Status => "status",
        FenceAction::On => "on",
    }
}

/// How much of an agent's output is kept, in bytes.
const OUTPUT_LEN: u32 = 1024;

#[cfg(test)]
mod tests {
    use super::*;
    use lifesign_core::fence::FenceMethod;

    fn fence(kind: Kind) -> Fence {
        let parameter = |name: &str, value: &str| Parameter {
            name: name.to_owned(),
            value: value.to_owned(),
            span: 0..0,
        };
        Fence {
            program: kind.program(),
            kind,
            span: 0..0,
            manner: FenceMethod::Off,
            level: 1,
            parameters: vec![parameter("ip", "10.0.0.1")],
            secrets: vec![parameter("password", "/etc/lifesign/alpha.password")],
            limit: Duration::from_millis(60_000),
            tells: true,
        }
    }

    #[test]
    fn timeouts_are_disabled_where_the_agent_can_and_the_user_has_chosen_none() {
        for (known, given, count) in
            [("disable_timeout", "ip", 2), ("disable_timeout", "power_timeout", 1), ("ip", "ip", 1)]
        {
            let parameters = format!("<parameters><parameter name='{known}'/></parameters>");
            let metadata =
                Metadata::parse(&format!("<resource-agent>{parameters}</resource-agent>"));
            let mut fence = fence(Kind::Rhcs("fence_none".into()));
            given.clone_into(&mut fence.parameters[0].name);
            disable_timeouts(&mut fence, &metadata.unwrap());
            assert_eq!(fence.parameters.len(), count, "{known} {given}");
        }
    }

    #[test]
    fn each_kind_is_called_in_its_own_way() {
        let limit = Duration::from_millis(1000);
        let rhcs = fence(Kind::Rhcs("fence_none".into()));
        let command = rhcs.command(FenceAction::Reboot, "alpha", limit).unwrap();
        assert_eq!(command.arguments, ["/usr/sbin/fence_none"], "nothing on the command line");
        assert_eq!(command.input, b"action=reboot\nnodename=alpha\nip=10.0.0.1\n");
        assert!(command.environment.is_empty());
        assert_eq!(command.secrets[0].place, Place::Input);
        let external = fence(Kind::External("none".into()));
        let command = external.command(FenceAction::Reboot, "alpha", limit).unwrap();
        let program = "/usr/lib/stonith/plugins/external/none";
        assert_eq!(command.arguments, [program, "reset", "alpha"]);
        assert!(command.input.is_empty());
        assert!(command.environment.contains(&("ip".to_owned(), "10.0.0.1".to_owned())));
        assert_eq!(command.secrets[0].place, Place::Environment);
        assert_eq!(
            external.command(FenceAction::Status, "alpha", limit),
            None,
            "that of the device"
        );
        assert!(!external.means().tells && rhcs.means().tells);
    }

    #[test]
    fn an_end_is_good_by_exit_status_alone() {
        for deed in [FenceAction::Off, FenceAction::Reboot, FenceAction::On] {
            assert_eq!(judge(deed, &Outcome::Exited(0)).0, AgentAnswer::Done);
            for bad in [
                Outcome::Exited(1),
                Outcome::Exited(2),
                Outcome::Signalled(9),
                Outcome::TimedOut,
                Outcome::Cancelled,
                Outcome::Unkillable,
                Outcome::NotStarted(String::new()),
            ] {
                assert_eq!(judge(deed, &bad).0, AgentAnswer::Failed, "{deed:?}: {bad:?}");
            }
        }
        for (status, answer) in
            [(0, AgentAnswer::IsOn), (2, AgentAnswer::IsOff), (1, AgentAnswer::Failed)]
        {
            assert_eq!(judge(FenceAction::Status, &Outcome::Exited(status)).0, answer);
        }
    }
}
