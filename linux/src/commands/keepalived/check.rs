//! Scripts of keepalived as checks of a group.

use lifesign_core::time::Duration;

use super::node::Script;
use crate::commands::linux_ha::text::{Text, listed, quoted};
use crate::settings::written_span;

/// Letters that mean something to a shell.
const OF_SHELLS: &str = "|&;<>()$`\\\"'*?[]#~=%!{}";

/// Writes the tables for a script. keepalived tries it every second and believes its first answer.
pub(super) fn write(text: &mut Text, script: &Script) {
    if script.weight != 0 {
        text.remark(&format!(
            "{}: weight {} counts before `prefer`, however small it is: the group goes where the \
             least weight is lost",
            script.place, script.weight
        ));
    }
    let process = |name: &String| ("process", quoted(name));
    let mut subjects: Vec<(&str, String)> = script.processes.iter().map(process).collect();
    if !script.command.is_empty() {
        subjects.push(subject(&script.command));
    }
    let second = Duration::from_millis(1000);
    let interval = script.interval.unwrap_or(second);
    let limit = script.limit.unwrap_or(interval);
    for (key, value) in subjects {
        text.table("[[group.ready]]");
        text.key(key, &value);
        text.key("interval", &span(interval, 100, 3_600_000));
        if key != "process" {
            text.key("limit", &span(limit, 10, 60_000));
        }
        for (key, count) in [("rise", script.rise), ("fall", script.fall)] {
            text.key(key, &count.unwrap_or(1).clamp(1, 100).to_string());
        }
        if script.weight != 0 {
            text.key("weight", &script.weight.unsigned_abs().min(1000).to_string());
        }
    }
}

/// Returns a time that is not shorter or longer than these milliseconds.
fn span(span: Duration, least: u64, most: u64) -> String {
    quoted(&written_span(span.clamp(Duration::from_millis(least), Duration::from_millis(most))))
}

/// Returns the key and the value of what a command looks at.
fn subject(command: &str) -> (&'static str, String) {
    let words: Vec<&str> = command.split_whitespace().collect();
    let program = words.first().and_then(|word| word.rsplit('/').next()).unwrap_or_default();
    let is_name =
        |name: &str| !name.starts_with('-') && !name.contains(|it| OF_SHELLS.contains(it));
    match (program, words.get(1..).unwrap_or_default()) {
        ("killall" | "pkill", ["-0", name])
        | ("pidof", [name])
        | ("pgrep", [name] | ["-x", name])
            if is_name(name) && !name.contains('/') =>
        {
            ("process", quoted(name))
        }
        ("systemctl", ["is-active", name] | ["is-active", "-q" | "--quiet", name])
            if is_name(name) =>
        {
            ("unit", quoted(name))
        }
        _ => ("command", listed(&command_words(command))),
    }
}

/// Returns a command as a program and arguments. What only a shell understands goes to one.
pub(super) fn command_words(command: &str) -> Vec<String> {
    if command.starts_with('/') && !command.contains(|letter| OF_SHELLS.contains(letter)) {
        command.split_whitespace().map(str::to_owned).collect()
    } else {
        ["/bin/sh", "-c", command].map(str::to_owned).into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_script_looks_at_is_recognised() {
        for (command, key, value) in [
            ("killall -0 haproxy", "process", "\"haproxy\""),
            ("/usr/bin/pgrep -x named", "process", "\"named\""),
            ("systemctl is-active --quiet nginx", "unit", "\"nginx\""),
            ("/etc/check.sh 1  2", "command", "[\"/etc/check.sh\", \"1\", \"2\"]"),
            ("curl -f x", "command", "[\"/bin/sh\", \"-c\", \"curl -f x\"]"),
            ("/bin/a || exit 1", "command", "[\"/bin/sh\", \"-c\", \"/bin/a || exit 1\"]"),
        ] {
            assert_eq!(subject(command), (key, value.to_owned()), "{command}");
        }
    }
}
