//! The options of DRBD on which it rests that no acknowledged write is lost.

use std::path::Path;

use super::resource::{Resource, run};
use super::{Error, Request, status};

pub(super) const FENCING: &str = "resource-and-stonith";
const ENABLED: &str = "/etc/systemd/system/multi-user.target.wants/drbd.service";
/// Options with their only safe value, which is DRBD's default. A handler has none.
const DEFAULTS: [(&str, &str); 10] = [
    ("protocol", "C"),
    ("allow-two-primaries", "no"),
    ("on-congestion", "block"),
    ("on-io-error", "detach"),
    ("after-sb-0pri", "disconnect"),
    ("after-sb-1pri", "disconnect"),
    ("after-sb-2pri", "disconnect"),
    ("rr-conflict", "disconnect"),
    ("fence-peer", ""),
    ("outdate-peer", ""),
];

/// Returns the options of a resource. Only a dry run prints those that it inherits from `common`.
fn dump(name: &str) -> Result<String, Error> {
    run("drbdadm", &["-d", "dump", name])
}

/// Fails if the resource must not run. With an unsafe option in `common` it ran under earlier
/// releases, so only `lifesign check` and the rehearsal object to that.
pub(super) fn check_to_run(name: &str, request: &Request) -> Result<(), Error> {
    match check_file(name, request) {
        Err(Error::Unsafe(_)) if check(&run("drbdadm", &["dump", name])?).is_ok() => Ok(()),
        checked => checked,
    }
}

pub(super) fn check_file(name: &str, request: &Request) -> Result<(), Error> {
    if request.servers()?.len() > 2 {
        return Err(Error::Shape);
    }
    status::check_module()?;
    check(&dump(name)?)
}

pub(super) fn check_kernel(name: &str) -> Result<(), Error> {
    check(&run("drbdsetup", &["show", name])?)
}

/// Both tools print one option in a line.
fn values<'t>(text: &'t str, name: &'t str) -> impl Iterator<Item = &'t str> {
    text.lines().filter_map(move |line| {
        let mut words = line.split(';').next()?.split_whitespace();
        (words.next()? == name).then(|| words.next().unwrap_or("yes"))
    })
}

/// Returns a warning if flushes are off, which is right only behind a battery.
fn flush_warning(text: &str) -> Option<String> {
    let is_off = |name: &&str| {
        values(text, name).any(|it| it == "no")
            || values(text, &format!("no-{name}")).any(|it| it == "yes")
    };
    let name = ["disk-flushes", "md-flushes"].into_iter().find(is_off)?;
    Some(format!(
        "`{name}` is off, so a power cut of both nodes loses synced writes; turn it on, unless the \
         disk's cache has a battery"
    ))
}

fn check(text: &str) -> Result<(), Error> {
    let values = |name| values(text, name);
    let differs = |name, safe: &str| values(name).any(|value| !value.eq_ignore_ascii_case(safe));
    if let Some((name, _)) = DEFAULTS.into_iter().find(|(name, safe)| differs(name, safe)) {
        return Err(Error::Unsafe(name));
    }
    if values("fencing").next().is_none() || differs("fencing", FENCING) {
        return Err(Error::NoFencing);
    }
    Ok(())
}

pub(super) fn advice(name: &str, request: &Request) -> Vec<String> {
    let checked = check_file(name, request).and_then(|()| {
        let resource = Resource::find(name)?;
        if Path::new(status::FILE).exists() { resource.status_if_up() } else { Ok(None) }
    });
    let enabled = "systemd starts DRBD too; run `systemctl disable drbd`";
    let enabled = Path::new(ENABLED).exists().then(|| enabled.to_owned());
    let flushes = dump(name).ok().and_then(|text| flush_warning(&text));
    checked.err().iter().map(Error::to_string).chain(enabled).chain(flushes).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flushes_that_are_off_get_a_warning_in_both_spellings() {
        let lines = ["disk-flushes \tno;", "no-md-flushes;", "disk-flushes;", "md-flushes yes;"];
        assert_eq!(lines.map(|it| flush_warning(it).is_some()), [true, true, false, false]);
    }

    #[test]
    fn what_would_acknowledge_alone_or_overwrite_is_refused() {
        let with = |line| check(&format!("disk {{\n fencing \tresource-and-stonith;\n}}\n{line}"));
        with("protocol C;").unwrap();
        assert!(matches!(check("protocol C;"), Err(Error::NoFencing)));
        assert!(matches!(with("fencing resource-only;"), Err(Error::NoFencing)));
        for line in ["protocol A;", "allow-two-primaries;", "fence-peer \"exit 7\";"] {
            assert!(matches!(with(line), Err(Error::Unsafe(name)) if line.starts_with(name)));
        }
    }
}
