//! Units of systemd that repeat a drill.

use std::path::Path;

/// Returns when a drill is repeated if nobody says otherwise: on the first Sunday of a month.
pub const MONTHLY: &str = "Sun *-*-01..07 04:00";

/// Returns shell commands that install a timer for a drill of `group`, at `times` of systemd's
/// calendar. `program` is the path of lifesign, and `control` the daemon's socket if it is not the
/// usual one.
#[must_use]
pub fn commands(program: &Path, group: &str, times: &str, control: Option<&Path>) -> String {
    let unit = format!("/etc/systemd/system/lifesign-drill-{group}");
    let program = word(program);
    let at = control.map(|control| format!("--control {} ", word(control))).unwrap_or_default();
    format!(
        "\
cat > {unit}.service <<'END'
[Unit]
Description=lifesign: moves {group} to another node and back
After=lifesign.service

[Service]
Type=oneshot
ExecStart={program} drill {at}{group}
END
cat > {unit}.timer <<'END'
[Unit]
Description=lifesign: repeats the drill of {group}

[Timer]
OnCalendar={times}

[Install]
WantedBy=timers.target
END
systemctl daemon-reload
systemctl enable --now lifesign-drill-{group}.timer
"
    )
}

/// Returns a path as one word of a unit's command.
fn word(path: &Path) -> String {
    let path = path.to_string_lossy().replace('\\', "\\\\").replace('"', "\\\"");
    format!("\"{}\"", path.replace('%', "%%").replace('$', "$$"))
}

/// Returns times of systemd's calendar that `text` may be, or what is wrong with it.
///
/// # Errors
/// It has letters that no such time has.
pub fn times(text: &str) -> Result<String, String> {
    let is_time = |letter: char| letter.is_ascii_alphanumeric() || " *-:.,/~+_".contains(letter);
    if text.chars().all(is_time) && !text.trim().is_empty() {
        return Ok(text.trim().to_owned());
    }
    Err(format!("this is not a systemd calendar expression, such as \"{MONTHLY}\""))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_commands_make_two_units_and_start_the_timer() {
        let text = commands(Path::new("/opt/a b/lifesign"), "www", MONTHLY, None);
        let other = commands(Path::new("lifesign"), "www", MONTHLY, Some(Path::new("/run/50%")));
        assert!(other.contains("=\"lifesign\" drill --control \"/run/50%%\" www\n"), "{other}");
        let lines: Vec<&str> = text.lines().collect();
        assert!(lines.contains(&"ExecStart=\"/opt/a b/lifesign\" drill www"), "{text}");
        assert!(lines.contains(&"OnCalendar=Sun *-*-01..07 04:00"), "{text}");
        assert_eq!(lines.iter().filter(|line| **line == "END").count(), 2);
    }

    #[test]
    fn times_are_one_line_without_meaning_to_a_shell() {
        assert_eq!(times(" Mon 03:00 "), Ok("Mon 03:00".to_owned()));
        for wrong in ["", " ", "daily\nExecStart=/bin/sh", "`id`", "%h"] {
            assert!(times(wrong).is_err(), "{wrong}");
        }
    }
}
