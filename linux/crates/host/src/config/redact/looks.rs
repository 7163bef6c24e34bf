//! How a password or a token is known among arguments and parameters.
//!
//! A program's output loses all that may be one. The imports leave out, and `lifesign check` warns
//! of, only what is likely to be one, since a person then has to act.

use super::private_parts;

/// How much something looks like a secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Look {
    Possible,
    Likely,
}

/// A part of a text that looks like a secret.
#[derive(Clone, Copy, Debug)]
pub struct Found<'t> {
    /// The number of the argument or the parameter.
    pub place: usize,
    pub text: &'t str,
    pub look: Look,
}

/// Options that many programs have for other things, with the programs that take a secret by them.
const SHORT_OPTIONS: [(&str, &[&str]); 4] = [
    ("-p", &["sshpass", "mongo", "fence_"]),
    ("-P", &["ipmitool", "mosquitto", "sqlcmd"]),
    ("-a", &["redis-", "valkey-"]),
    ("-w", &["ldap"]),
];
/// The programs that take one right behind `-p`.
const GLUING: [&str; 3] = ["mysql", "mariadb", "sshpass"];
const SEPARATORS: [char; 8] = [' ', '\t', '\n', '"', '\'', ';', ',', '&'];

/// Returns how much an option, a parameter or a variable of this name looks like a secret.
pub fn of_name(name: &str) -> Option<Look> {
    const SIGNS: [&str; 8] =
        ["pass", "pw", "secret", "token", "key", "auth", "credential", "community"];
    const ENDS: [&str; 20] = [
        "pass",
        "passwd",
        "password",
        "passphrase",
        "pwd",
        "_pw",
        "secret",
        "token",
        "community",
        "credentials",
        "apikey",
        "api_key",
        "access_key",
        "secret_key",
        "authkey",
        "auth_key",
        "masterauth",
        "cli_auth",
        "authorization",
        "hexadecimal_kg",
    ];
    let name = name.to_ascii_lowercase().replace('-', "_");
    let name = name.trim_end_matches(|letter: char| letter.is_ascii_digit() || letter == ':');
    let is_switch =
        ["bypass", "proxy_pass", "no_password", "ask_pass"].iter().any(|end| name.ends_with(end));
    if !is_switch && (name == "pw" || ENDS.iter().any(|end| name.ends_with(end))) {
        return Some(Look::Likely);
    }
    (SIGNS.iter().any(|sign| name.contains(sign)) && !name.ends_with("file"))
        .then_some(Look::Possible)
}

/// Returns whether a parameter of this name is likely to be a secret.
pub fn is_secret(name: &str) -> bool {
    of_name(name) == Some(Look::Likely)
}

/// Does what [`of_name`] does for a `value` under that name, which may only say where the secret
/// is.
fn of_pair(name: &str, value: &str) -> Option<Look> {
    let is_path = value.starts_with('/') && !name.to_ascii_lowercase().contains("pass");
    let is_variable = value.strip_prefix('$').is_some_and(|rest| {
        rest.starts_with(['{', '(']) || !rest.contains(|letter: char| letter.is_ascii_lowercase())
    });
    let is_plain = is_path || is_variable || ["", "yes", "no", "true", "false"].contains(&value);
    of_name(name).map(|look| if is_plain { Look::Possible } else { look })
}

/// Returns what looks like a secret in the `words` of a command, and then in its `parameters`.
pub fn secrets<'t>(words: &[&'t str], parameters: &[(&str, &'t str)]) -> Vec<Found<'t>> {
    let values = parameters.iter().map(|(_, value)| *value);
    let texts: Vec<(usize, &str)> = words.iter().copied().chain(values).enumerate().collect();
    // One argument may be a whole script, a header or a connection string.
    let split =
        |&(place, text): &(usize, &'t str)| text.split(SEPARATORS).map(move |part| (place, part));
    let parts: Vec<(usize, &str)> =
        texts.iter().flat_map(split).filter(|(_, part)| !part.is_empty()).collect();
    let runs = |programs: &[&str]| {
        let mut names = parts.iter().filter_map(|(_, part)| part.rsplit('/').next());
        names.any(|name| programs.iter().any(|program| name.starts_with(program)))
    };
    let mut all = Vec::new();
    for (place, (name, text)) in (words.len()..).zip(parameters) {
        all.extend(of_pair(name, text).map(|look| Found { place, text, look }));
    }
    for list in [&texts, &parts] {
        let befores = [""].into_iter().chain(list.iter().map(|(_, word)| *word));
        for (before, &(place, word)) in befores.zip(list) {
            let found =
                in_word(before, word, &runs).into_iter().filter(|(text, _)| !text.is_empty());
            all.extend(found.map(|(text, look)| Found { place, text, look }));
        }
    }
    all
}

/// Returns what looks like a secret in a `word`, which comes after the word `before`.
fn in_word<'t>(
    before: &str,
    word: &'t str,
    runs: &dyn Fn(&[&str]) -> bool,
) -> Vec<(&'t str, Look)> {
    let likely_if = |is_so| if is_so { Look::Likely } else { Look::Possible };
    let value_if =
        |is_so: bool, value| likely_if(is_so && of_pair("pw", value) == Some(Look::Likely));
    let option = SHORT_OPTIONS.iter().find(|(option, _)| *option == before);
    let is_label = before.starts_with('-') && !before.contains('=')
        || before.ends_with([':', '=']) && !before.contains(SEPARATORS);
    let announced = match option {
        _ if word.starts_with(['-', '/']) || ["Bearer", "Basic"].contains(&word) => None,
        Some((_, programs)) => Some(value_if(runs(programs), word)),
        None if ["Bearer", "Basic"].contains(&before) => Some(value_if(true, word)),
        None => of_pair(before.trim_end_matches('='), word).filter(|_| is_label),
    };
    let mut all = Vec::from_iter(announced.map(|look| (word, look)));
    // The parts of a longer text are looked at by themselves.
    for (at, _) in word.match_indices('=') {
        let (name, value) =
            (word[..at].rsplit(['=', '?']).next().unwrap_or_default(), &word[at + 1..]);
        let look = of_pair(name, value).map(|look| {
            look.min(likely_if(
                !name.contains(SEPARATORS)
                    && (name.starts_with("--") || !value.contains(SEPARATORS)),
            ))
        });
        all.extend(look.map(|look| (value, look)));
    }
    let login = word.split_once([':', '%']).filter(|_| ["-u", "-U", "--user"].contains(&before));
    all.extend(login.map(|(_, password)| (password, value_if(runs(&["curl", "smb"]), password))));
    let login = word.split_once('%').filter(|(user, _)| {
        ["user=", "username="].iter().any(|name| user.starts_with(name))
            && !word.contains(SEPARATORS)
    });
    all.extend(login.map(|(_, password)| (password, value_if(runs(&["cifs", "smb"]), password))));
    let glued = word.strip_prefix("-p");
    all.extend(glued.map(|rest| (rest, value_if(runs(&GLUING) && !rest.contains(' '), rest))));
    if word.contains("://") {
        let is_one = !word.contains([' ', '\n']);
        let [login, path] = private_parts(word).map(|part| &word[part]);
        all.push(match login.split_once(':') {
            Some((_, password)) if !password.ends_with('/') => {
                (password, value_if(is_one, password))
            }
            _ => (login, Look::Possible),
        });
        all.push((path, likely_if(is_one && word.contains("hook") && path.len() > 24)));
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `|` parts the words, and `:=` makes one a parameter.
    fn found(line: &str, least: Look) -> Vec<&str> {
        let words: Vec<&str> = line.split('|').filter(|word| !word.contains(":=")).collect();
        let parameters: Vec<_> = line.split('|').filter_map(|word| word.split_once(":=")).collect();
        let all = secrets(&words, &parameters).into_iter().filter(|found| found.look >= least);
        all.map(|found| found.text).collect()
    }

    #[test]
    fn a_secret_is_known_by_its_name_its_option_or_its_place_in_a_url() {
        for line in [
            "/ask|--password=hush",
            "/ask|--api-key|hush",
            "/usr/bin/mysqladmin|-phush|ping",
            "/bin/sh|-c|redis-cli -a hush ping",
            "/usr/bin/curl|-u|me:hush",
            "/ask|-H|Authorization: Bearer hush",
            "/ask|postgres://me:hush@db",
            "/ask|http://web/?a=1&token=hush&b=2",
            "/ask|host=db password=hush port=1",
            "/bin/sh|-c|PGPASSWORD='hush' psql",
            "monitor_password:=hush",
            "run_opts:=-e MARIADB_ROOT_PASSWORD=hush",
            "run_opts:=--env=DB_PASS=hush",
            "fstype:=cifs|options:=username=web%hush,ro",
            "hexadecimal_kg:=hush",
            "options:=user=web,pass=hush,ro",
            "binfile:=/usr/bin/mysql|cmdline_options:=-phush",
        ] {
            let likely = found(line, Look::Likely);
            assert!(
                !likely.is_empty() && likely.iter().all(|it| *it == "hush"),
                "{line}: {likely:?}"
            );
        }
    }

    #[test]
    fn what_may_be_something_else_is_hidden_only_from_output() {
        for line in
            ["/ask|-p|hush", "/ask|-phush", "/ask|-c|curl 'https://chat/hush'", "auth:=hush"]
        {
            assert!(found(line, Look::Possible).contains(&"hush"), "{line}");
            assert_eq!(found(line, Look::Likely), [""; 0], "{line}");
        }
        for line in
            ["options:=credentials=/etc/cifs", "/bin/sh|-c|mysql -p$PASSWORD", "bypass:=web"]
        {
            assert_eq!(found(line, Look::Likely), [""; 0], "{line}");
        }
        let plain = "/ask|hush|--keyfile=hush|--token=a|hush|http://hush/|state:=hush";
        assert!(!found(plain, Look::Possible).contains(&"hush"));
    }
}
