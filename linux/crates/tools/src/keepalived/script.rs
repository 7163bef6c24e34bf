//! Commands and scripts that stop keepalived or look for it. They no longer work once it is gone.

use std::path::Path;

use lifesign_host::config::keepalived::Place;
use lifesign_os::foreign::foreign_text;

use crate::import::account::{Account, Remark, open, settled};

pub(super) const SPEAKS: Remark<'_> = open(
    "These commands or scripts speak of keepalived, which no longer holds the virtual IPs. A check \
     that stops it to force a failover has to exit with 1 instead. Remove one that only looks for \
     keepalived: it can never pass.",
);
const UNREAD: Remark<'_> = settled(
    "These programs are not on this host, so the import has not read them. If one stops keepalived \
     or looks for it, change that.",
);

/// Remarks on the command at `place`, and on the scripts among its `words`.
pub(super) fn inspect(place: &Place, words: &[String], account: &mut Account) {
    let Some(program) = words.iter().find(|it| *it != "/usr/bin/env") else { return };
    if speaks(&words.join(" ")) {
        account.note(place, program, SPEAKS);
    } else if program.starts_with('/') && !Path::new(program).exists() {
        account.note(place, program, UNREAD);
    }
    let paths = words.iter().flat_map(|it| it.split_whitespace()).filter(|it| it.starts_with('/'));
    // A device or a file of the kernel might never end.
    let is_plain =
        |path: &&str| Path::new(path).metadata().is_ok_and(|it| it.is_file() && it.len() > 0);
    for path in paths.take(3).filter(is_plain) {
        let text = foreign_text(Path::new(path)).ok().flatten().filter(|it| !it.contains('\0'));
        if let Some(at) = text.and_then(|text| text.lines().position(speaks)) {
            account.note(
                &Place { file: path.into(), line: at + 1 },
                &format!("called at {place}"),
                SPEAKS,
            );
        }
    }
}

/// Returns whether a line names keepalived as a process or a unit, and not in a path or a message.
fn speaks(line: &str) -> bool {
    const NAMES: [&str; 6] = [
        "keepalived",
        "keepalived.service",
        "keepalived.pid",
        "vrrp.pid",
        "[k]eepalived",
        "keepalive[d]",
    ];
    const HARMLESS: [&str; 8] = ["echo", "printf", "logger", "mail", "mailx", "cd", "mkdir", "ls"];
    let is_of_word = |letter: char| letter.is_alphanumeric() || "/._-[]".contains(letter);
    let is_name = |word: &str| match word.rsplit_once('/') {
        Some((folder, "keepalived")) => folder.ends_with("bin") || folder.ends_with("init.d"),
        Some((_, name)) => NAMES.contains(&name),
        None => NAMES.contains(&word),
    };
    let code = line.split(" #").next().filter(|it| !it.trim_start().starts_with('#'));
    code.into_iter().flat_map(|it| it.split([';', '&', '|', '`', '('])).any(|command| {
        let words = command.split(|letter| !is_of_word(letter));
        let is_harmless =
            |word: &str| word.rsplit('/').next().is_some_and(|it| HARMLESS.contains(&it));
        words.take_while(|word| !is_harmless(word)).any(is_name)
    })
}

#[cfg(test)]
mod tests {
    use super::speaks;

    #[test]
    fn a_process_or_unit_counts_and_a_path_or_message_does_not() {
        for line in [
            "echo dead; systemctl stop keepalived.service",
            "/etc/init.d/keepalived stop",
            "kill $(cat /run/keepalived.pid)",
            "n=`ps -C keepalived | wc -l`",
            "os.system('pkill keepalived')",
        ] {
            assert!(speaks(line), "{line}");
        }
        for line in [
            "# keepalived calls it",
            "logger -t keepalived up",
            "/etc/keepalived/x",
            "D=/etc/keepalived",
        ] {
            assert!(!speaks(line), "{line}");
        }
    }
}
