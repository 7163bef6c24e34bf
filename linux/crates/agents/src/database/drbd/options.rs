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

pub(super) fn check_file(name: &str, request: &Request) -> Result<(), Error> {
    if request.servers()?.len() > 2 {
        return Err(Error::Shape);
    }
    check(&run("drbdadm", &["dump", name])?)
}

pub(super) fn check_kernel(name: &str) -> Result<(), Error> {
    check(&run("drbdsetup", &["show", name])?)
}

/// Both tools print one option in a line.
fn check(text: &str) -> Result<(), Error> {
    let values = |name: &'static str| {
        text.lines().filter_map(move |line| {
            let mut words = line.split(';').next()?.split_whitespace();
            (words.next()? == name).then(|| words.next().unwrap_or("yes"))
        })
    };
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
    checked.err().iter().map(Error::to_string).chain(enabled).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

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
