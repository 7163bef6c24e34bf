//! The keys beside `http` of a health check, and beside `webhook`.

use core::net::IpAddr;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use toml::Spanned;
use toml::de::DeValue;

use super::command::read_secrets;
use super::mistake::Mistakes;
use super::table::{Misfit, Table, printable};
use super::value;
use super::webhook::Address;
use crate::config::model::command::Secret;
use crate::config::table::unknown_word;

/// The most bytes in the URL and the headers of a webhook, and in the `text` of a check.
const MAX_LEN: usize = 4096;

/// What a request needs besides its URL.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Options {
    pub is_tls: bool,
    /// The certificate authorities to trust, in place of those of the system.
    pub ca_file: Option<PathBuf>,
    pub skips_verification: bool,
    /// The name for the header `Host` and the certificate, in place of the URL's.
    pub host: Option<String>,
    /// The statuses that a check expects; 200 to 399 if there is none.
    pub statuses: Vec<u16>,
    /// What the body must contain.
    pub text: Option<String>,
    pub format: Format,
    pub headers: Vec<(String, String)>,
    pub routing_key: Option<String>,
    /// The names that `${NAME}` stands for, each with the file that has its value.
    pub secrets: Vec<Secret>,
}

/// Which body a webhook gets.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Format {
    /// The fields of the event.
    #[default]
    Json,
    Slack,
    Teams,
    Ntfy,
    PagerDuty,
}

const FORMATS: [(&str, Format); 5] = [
    ("json", Format::Json),
    ("slack", Format::Slack),
    ("teams", Format::Teams),
    ("ntfy", Format::Ntfy),
    ("pagerduty", Format::PagerDuty),
];

/// Reads `http` of a health check, with the keys that belong to it.
pub(super) fn read_check(table: &mut Table<'_>, mistakes: &mut Mistakes) -> Option<Address> {
    let address = table.parsed("http", mistakes, local_address);
    let host = table.parsed("host", mistakes, host_name).map(Spanned::into_inner);
    let statuses = read_statuses(table, mistakes);
    let text = table.parsed("text", mistakes, |text| match text.len() {
        1..=MAX_LEN => Ok(text.to_owned()),
        _ => Err(Misfit { why: format!("it must have 1 to {MAX_LEN} bytes"), hint: None }),
    });
    let skips_verification = !table.boolean("verify", true, mistakes);
    let mut address = read_tls(table, "http", address, mistakes);
    if !table.has("http") {
        refuse(
            table,
            &["host", "status", "text", "verify"],
            "a health check without `http`",
            mistakes,
        );
    }
    let options = &mut address.as_mut()?.options;
    if !options.is_tls {
        refuse(table, &["verify"], "a URL without https", mistakes);
    } else if skips_verification {
        refuse(table, &["ca_file"], "a health check with `verify = false`", mistakes);
    }
    (options.host, options.statuses) = (host, statuses);
    (options.text, options.skips_verification) =
        (text.map(Spanned::into_inner), skips_verification);
    address
}

/// Reads `webhook`, with the keys that belong to it.
pub(super) fn read_webhook(table: &mut Table<'_>, mistakes: &mut Mistakes) -> Option<Address> {
    let address = table.parsed("webhook", mistakes, |text| {
        text.parse::<Address>().map_err(|why| Misfit::new(why, "write \"https://host/path\""))
    });
    let format = table.parsed("format", mistakes, |text| {
        let found = FORMATS.iter().find(|(word, _)| word.eq_ignore_ascii_case(text));
        found.map(|it| it.1).ok_or_else(|| unknown_word("format", text, &FORMATS.map(|it| it.0)))
    });
    let headers = read_headers(table, mistakes);
    let routing_key = table.text("routing_key", mistakes).map(|it| it.into_inner().to_owned());
    let mut address = read_tls(table, "webhook", address, mistakes);
    if !table.has("webhook") {
        refuse(table, &["format", "headers", "routing_key"], "a table without `webhook`", mistakes);
        return None;
    }
    let secrets = read_secrets(table, mistakes);
    let options = &mut address.as_mut()?.options;
    options.secrets = secrets;
    options.format = format.map(Spanned::into_inner).unwrap_or_default();
    if options.format != Format::PagerDuty {
        refuse(table, &["routing_key"], "another format than \"pagerduty\"", mistakes);
    } else if !table.has("routing_key") {
        table.missing("routing_key", "\"${KEY}\"", mistakes);
    }
    (options.headers, options.routing_key) = (headers, routing_key);
    check_texts(table, address.as_ref()?, mistakes);
    address
}

fn refuse(table: &mut Table<'_>, keys: &[&'static str], what: &str, mistakes: &mut Mistakes) {
    keys.iter().for_each(|key| table.refuse(key, what, "remove it", mistakes));
}

/// Returns the `address` under `key` with its `ca_file`.
fn read_tls(
    table: &mut Table<'_>,
    key: &str,
    address: Option<Spanned<Address>>,
    mistakes: &mut Mistakes,
) -> Option<Address> {
    let ca_file = table.parsed("ca_file", mistakes, value::path).map(Spanned::into_inner);
    if !table.has(key) || address.as_ref().is_some_and(|it| !it.get_ref().options.is_tls) {
        refuse(table, &["ca_file"], "a table without an https URL", mistakes);
    }
    let mut address = address?.into_inner();
    address.options.ca_file = ca_file;
    Some(address)
}

fn local_address(text: &str) -> Result<Address, Misfit> {
    let address: Address =
        text.parse().map_err(|why| Misfit::new(why, "as in \"http://127.0.0.1:8080/health\""))?;
    if address.host != "localhost" && address.host.parse::<IpAddr>().is_err() {
        return Err(Misfit::new(
            "the URL has a host name, which cannot be resolved while the network is down",
            "write the IP address of the server here, and its name in `host`",
        ));
    }
    Ok(address)
}

fn host_name(text: &str) -> Result<String, Misfit> {
    let is_allowed = |it: char| it.is_ascii_alphanumeric() || "-._".contains(it);
    if (1..=253).contains(&text.len()) && text.chars().all(is_allowed) {
        return Ok(text.to_owned());
    }
    Err(Misfit::new("not a host name", "write it without a port, as in \"www.example.org\""))
}

/// Reads `status`: one number or several.
fn read_statuses(table: &mut Table<'_>, mistakes: &mut Mistakes) -> Vec<u16> {
    let Some(value) = table.value("status") else { return Vec::new() };
    let status = |value: &Spanned<DeValue<'_>>| {
        let text = match value.get_ref() {
            DeValue::Integer(number) => number.as_str(),
            other => other.as_str()?,
        };
        text.parse().ok().filter(|status| (200..600).contains(status))
    };
    let all: Option<Vec<u16>> = match value.get_ref() {
        DeValue::Array(array) => array.iter().map(status).collect(),
        _ => status(value).map(|status| vec![status]),
    };
    all.filter(|all| (1..=64).contains(&all.len())).unwrap_or_else(|| {
        mistakes
            .add(value.span(), "`status` must be an HTTP status from 200 to 599, or several")
            .hint("write status = 200, or status = [200, 401]");
        Vec::new()
    })
}

fn read_headers(table: &mut Table<'_>, mistakes: &mut Mistakes) -> Vec<(String, String)> {
    let Some(table) = table.table("headers", mistakes) else { return Vec::new() };
    let mut headers = Vec::new();
    for (name, value) in table.named_texts(mistakes) {
        let (key, text) = (*name.get_ref(), *value.get_ref());
        let is_token = |it: char| it.is_ascii_alphanumeric() || "-_".contains(it);
        let is_ours = ["content-length", "transfer-encoding"].contains(&&*key.to_lowercase());
        if key.is_empty() || !key.chars().all(is_token) || is_ours {
            mistakes
                .add(name.span(), format!("no header `{}` can be set", printable(key)))
                .hint("write a name such as Authorization, without the colon");
        } else if text.contains(char::is_control) {
            mistakes.add(value.span(), format!("the header `{key}` has a control character"));
        }
        headers.push((key.to_owned(), text.to_owned()));
    }
    headers
}

/// Notes if the texts of a webhook are too long, or do not fit its `secrets`.
fn check_texts(table: &Table<'_>, address: &Address, mistakes: &mut Mistakes) {
    let Options { headers, routing_key, secrets, .. } = &*address.options;
    let values = headers.iter().map(|(_, value)| value).chain(routing_key);
    let texts: Vec<&String> = values.chain([&address.path]).collect();
    let names = headers.iter().map(|(name, _)| name);
    if texts.iter().copied().chain(names).map(String::len).sum::<usize>() > MAX_LEN {
        let title = format!("the URL and the headers of a webhook can have {MAX_LEN} bytes");
        mistakes.add(table.span(), title);
    }
    // Earlier releases took a plain URL with `${` as it stands.
    let is_plain = *address.options == Options::default();
    let used = texts.iter().flat_map(|text| text.split("${").skip(1)).filter(|_| !is_plain);
    let used: Vec<&str> = used.filter_map(|rest| Some(rest.split_once('}')?.0)).collect();
    if let Some(name) = used.iter().find(|name| secrets.iter().all(|it| it.name != **name)) {
        let name = printable(name);
        mistakes
            .add(table.span(), format!("this webhook has no secret `{name}`"))
            .hint(format!("add `secrets = {{ {name} = \"/path/of/file\" }}`"));
    }
    if let Some(Secret { name, .. }) = secrets.iter().find(|it| !used.contains(&&*it.name)) {
        let name = printable(name);
        mistakes
            .add(table.span(), format!("this webhook does not use its secret `{name}`"))
            .hint(format!("write ${{{name}}} in the path of the URL, a header or `routing_key`"));
    }
}

#[cfg(test)]
mod tests {
    use crate::config::Config;
    use crate::config::sample::EXAMPLE;

    #[test]
    fn a_key_that_cannot_work_is_refused() {
        let check = "[[group.ready]]\nhttp = 'https://127.0.0.1/'\n";
        let hook = "[[notify]]\nwebhook = 'https://chat.example/'\n";
        for (head, keys, part) in [
            ("[[group.ready]]\ntcp = 80\n", "status = 200", "`status` does not belong"),
            ("[[group.ready]]\nhttp = 'http://[::1]/'\n", "verify = false", "`verify` does not"),
            (check, "verify = false\nca_file = '/ca'", "`ca_file` does not belong"),
            (check, "host = 'a:443'", "`host` cannot be"),
            (check, "status = [200, 99]", "`status` must be"),
            (check, "text = ''", "`text` cannot be"),
            ("[[notify]]\nmail = 'a@b'\n", "format = 'slack'", "`format` does not belong"),
            ("[[notify]]\n", "webhook = 'http://me:word@a/'", "`webhook` cannot be"),
            (hook, "format = 'slak'", "`format` cannot be"),
            (hook, "format = 'pagerduty'", "has no `routing_key`"),
            (hook, "routing_key = 'a'", "`routing_key` does not belong"),
            (hook, "headers = { 'A:' = 'b' }", "no header `A:`"),
            (hook, "headers = { A = \"b\\r\\nC: d\" }", "control character"),
            (hook, "headers = { A = '${WORD}' }", "has no secret `WORD`"),
            (hook, "secrets = { WORD = '/word' }", "does not use its secret"),
            (hook, &format!("headers = {{ A = '{}' }}", "a".repeat(5000)), "4096 bytes"),
        ] {
            let said = Config::parse("", &format!("{EXAMPLE}{head}{keys}\n")).unwrap_err();
            assert!(said.summary().contains(part), "{keys}: {}", said.summary());
        }
    }

    #[test]
    fn headers_are_in_no_recording_and_no_error() {
        let hook = "[[notify]]\nwebhook = 'https://chat.example/hush'\nformat = 'pagerduty'\n\
                    routing_key = 'hush'\nheaders = { Authorization = 'Bearer hush' }\n";
        let settings = Config::parse("", &format!("{EXAMPLE}{hook}")).unwrap();
        assert!(!format!("{:?}", settings.redacted()).contains("hush"));
        let wrong = hook.replace("hush' }", "hush', 'A:' = '' }").replace("pagerduty", "json");
        let said = Config::parse("", &format!("{EXAMPLE}{wrong}")).unwrap_err().to_string();
        assert!(said.contains("routing_key") && !said.contains("hush"), "{said}");
    }
}
