//! What is suggested in place of a command that does not exist.

use clap::error::{ContextKind, ContextValue, Error};

/// Takes hidden commands out of the suggestions, and names `systemctl` for what that does.
pub(super) fn with_useful_tips(mut error: Error) -> Error {
    let grammar = super::command();
    if let Some(ContextValue::Strings(mut names)) = error.remove(ContextKind::SuggestedSubcommand) {
        names.retain(|name| grammar.find_subcommand(name).is_none_or(|it| !it.is_hide_set()));
        if !names.is_empty() {
            error.insert(ContextKind::SuggestedSubcommand, ContextValue::Strings(names));
        }
    }
    if let Some(ContextValue::String(word)) = error.get(ContextKind::InvalidSubcommand)
        && ["reload", "start", "stop"].contains(&word.as_str())
    {
        let tip = format!("for the daemon, run `systemctl {word} lifesign`");
        error.remove(ContextKind::SuggestedSubcommand);
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![tip.into()]));
    }
    error
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_hidden_command_is_suggested() {
        for (typed, suggested) in
            [("reload", "systemctl"), ("restrat", "restart"), ("repl", "replay")]
        {
            let error = crate::command().try_get_matches_from(["lifesign", typed]).unwrap_err();
            let text = with_useful_tips(error).to_string();
            assert!(text.contains(suggested), "{text}");
            assert!(!text.contains("replica") && !text.contains("reservation"), "{text}");
        }
    }
}
