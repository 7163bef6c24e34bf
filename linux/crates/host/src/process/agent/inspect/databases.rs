//! What the built-in agents for replicated data find wrong with this machine.

use lifesign_core::node::NodeId;

use super::Inspector;
use super::units::PATIENCE;
use crate::config::Config;
use crate::config::model::agent::Agent;
use crate::config::model::built_in::Operation;
use crate::process::agent::child::{self, Answer};
use crate::process::agent::database_protocol;

/// The most bytes of an answer.
const MOST_BYTES: usize = 16 * 1024;

impl Inspector {
    /// Nothing here is a mistake: a server with a broken database still has to vote.
    pub(super) fn look_at_databases(&mut self, settings: &Config, me: NodeId) {
        for group in settings.groups.iter().filter(|group| group.prefer.contains(&me)) {
            let Some(service) = group.promotable() else { continue };
            let Some((agent, Agent { parameters, .. })) = service.database() else { continue };
            let words = agent.command(Operation::Check, parameters).words;
            let words: Vec<&str> = words.iter().map(String::as_str).collect();
            let mut environment = database_protocol::environment(settings, group);
            environment.push(("LIFESIGN_NODE".to_owned(), settings.name_of(me)));
            environment.push(("LIFESIGN_GROUP".to_owned(), group.name.clone()));
            environment.push(("LIFESIGN_SERVICE".to_owned(), service.name.clone()));
            // It learns which secrets there are, and not their values.
            environment
                .extend(service.stop.secrets.iter().map(|it| (it.name.clone(), String::new())));
            let answer = child::ask(&words, &environment, b"", PATIENCE, MOST_BYTES);
            let text = answer.and_then(findings);
            let text = text.unwrap_or_else(|why| format!("{agent} is not checked: {why}"));
            let name = format!("{}/{}", group.name, service.name);
            self.advice.extend(text.lines().map(|line| format!("{name}: {line}")));
        }
    }
}

/// Returns the findings of an agent. Silence means that there are none only if it has ended well.
fn findings(answer: Answer) -> Result<String, String> {
    if answer.text.trim().is_empty() {
        answer.good(|code| format!("exit status {code}"))
    } else {
        Ok(answer.text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_agent_that_fails_without_output_has_checked_nothing() {
        let of = |script| {
            child::ask(&["/bin/sh", "-c", script], &[], b"", PATIENCE, 100).and_then(findings)
        };
        assert_eq!(of("true"), Ok(String::new()));
        assert_eq!(of("printf wrong; exit 1"), Ok("wrong".to_owned()));
        assert!(of("exit 1").is_err() && of("echo; kill -9 $$").is_err());
    }
}
