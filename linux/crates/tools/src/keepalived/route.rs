//! `virtual_routes` and `virtual_rules`.

use lifesign_host::config::keepalived::{Fault, FaultExt, Place, Statement};
use lifesign_host::config::routing::Candidates;

use crate::import::account::{Account, open, shown};
use crate::import::text::{Text, listed, quoted};

/// The protocol number of keepalived's routes. With it, no route of the host is ever deleted.
const PROTOCOL: u8 = 18;
/// Linux passes no longer argument to a program (`MAX_ARG_STRLEN`).
const LONGEST_ARGUMENT: usize = (128 << 10) - 1;

/// A route or a policy rule.
#[derive(Clone, Debug)]
pub(super) struct Route<'f> {
    pub(super) place: &'f Place,
    is_rule: bool,
    /// As `ip` takes it.
    words: Vec<&'f str>,
}

impl<'f> Route<'f> {
    /// Reads a line of `virtual_routes`, or of `virtual_rules` if it `is_rule`. Its words are those
    /// of `ip route` and `ip rule`, with few exceptions.
    pub(super) fn read(line: &'f Statement, is_rule: bool, account: &mut Account) -> Option<Self> {
        let is_plain = |letter: char| letter.is_ascii_alphanumeric() || ".:/_-".contains(letter);
        let (mut words, mut rest) = (Vec::new(), line.take_words().into_iter());
        while let Some(word) = rest.next() {
            match word {
                "or" => {
                    let remedy = "write `nexthop via ..` for each, in a copy of the file";
                    account.fault(Fault::new(&line.place, "`or` between gateways", remedy));
                    return None;
                }
                "gw" => words.push("via"),
                "default6" => words.push("::/0"),
                "no_track" | "track_group" => {
                    let remark = "A group moves when its routes cannot be set up on a node.";
                    account.note(&line.place, word, open(remark));
                    (word == "track_group").then(|| rest.next());
                }
                _ if word.chars().all(is_plain) => words.push(word),
                _ => {
                    let what = format!("{:?} is no part of a route", shown(word));
                    account.fault(Fault::new(&line.place, what, "write it as `ip route` takes it"));
                    return None;
                }
            }
        }
        // keepalived allows the source before the destination, and `ip` does not mind it after.
        if let ["src", source, rest @ ..] = words.as_slice()
            && !is_rule
            && !rest.contains(&"nexthop")
        {
            words = [rest, &["src", source]].concat();
        }
        // `ip` would give a route without a gateway the scope of its link, and keepalived does not.
        let has = |word| words.contains(&word);
        if !is_rule && has("dev") && !has("via") && !has("scope") && !line.text.contains(':') {
            words.extend(["scope", "global"]);
        }
        Some(Self { place: &line.place, is_rule, words })
    }

    /// Returns whether `other` is the same but for its line.
    pub(super) fn is_like(&self, other: &Self) -> bool {
        (self.is_rule, &self.words) == (other.is_rule, &other.words)
    }

    /// Returns it as an entry of `routes` or `rules`. keepalived puts a route before one of the
    /// host with the same destination and metric, which a route without either word may well meet.
    fn entry(&self) -> String {
        let is_apart = self.words.iter().any(|it| ["table", "metric", "preference"].contains(it));
        let prepend = if self.is_rule || is_apart { "" } else { " prepend" };
        format!("{}{prepend}", self.words.join(" "))
    }

    /// Returns the command for a shell that adds or deletes it.
    fn command(&self, is_added: bool) -> String {
        let family = if self.words.iter().any(|word| word.contains(':')) { " -6" } else { "" };
        let mut words: Vec<String> = self.words.iter().map(|it| (*it).to_owned()).collect();
        if !self.is_rule && !self.words.iter().any(|it| it.starts_with("proto")) {
            let at = self.words.iter().position(|it| *it == "nexthop");
            words.insert(at.unwrap_or(words.len()), format!("proto {PROTOCOL}"));
        }
        let verb = match (self.is_rule, is_added) {
            (true, true) => "rule add",
            (true, false) => "rule del",
            (false, true) => "route prepend",
            (false, false) => "route del",
        };
        format!("/sbin/ip{family} {verb} {}", words.join(" "))
    }
}

/// The routes and rules of a group on each of its servers.
#[derive(Debug)]
pub(super) struct Routing<'r, 'f>(pub(super) Vec<(&'r str, Vec<&'r Route<'f>>)>);

impl Routing<'_, '_> {
    /// Returns the routes and rules if all servers have the same.
    fn common(&self) -> Option<&[&Route<'_>]> {
        let (_, first) = self.0.first()?;
        let is_same = |it: &[&Route<'_>]| {
            it.len() == first.len() && it.iter().zip(first).all(|(one, other)| one.is_like(other))
        };
        self.0.iter().all(|(_, it)| is_same(it)).then_some(first)
    }

    /// Writes `routes` and `rules` if they can express all of it, as one entry may need another.
    /// Returns whether they can.
    pub(super) fn write_keys(&self, text: &mut Text, candidates: &mut Candidates) -> bool {
        let Some(all) = self.common() else { return false };
        let entries: [Vec<String>; 2] = [false, true].map(|is_rule| {
            all.iter().filter(|it| it.is_rule == is_rule).map(|it| it.entry()).collect()
        });
        let [routes, rules] =
            entries.each_ref().map(|it| it.iter().map(String::as_str).collect::<Vec<_>>());
        let is_accepted = candidates.accept(&routes, &rules);
        for (key, entries) in [("routes", routes), ("rules", rules)] {
            if is_accepted && !entries.is_empty() {
                text.key(key, &listed(&entries));
            }
        }
        is_accepted
    }

    /// Writes a service that has `ip` add and delete them.
    pub(super) fn write_service(&self, text: &mut Text, account: &mut Account) {
        let Some(first) = self.0.iter().find_map(|(_, all)| all.first()) else { return };
        text.table("[[group.service]]");
        text.remark(&format!(
            "{}: `routes` and `rules` cannot express all of these, or they differ between the \
             nodes, so `ip` adds them. Nothing puts them back when they are removed.",
            first.place
        ));
        text.key("name", &quoted("routes"));
        for (key, is_start) in [("start", true), ("stop", false)] {
            let script = match self.common() {
                Some(all) => script(all, is_start),
                None => {
                    let case = |(name, all): &(&str, Vec<_>)| {
                        format!("{name}) {};; ", script(all, is_start))
                    };
                    format!(
                        "case $LIFESIGN_NODE in {}esac",
                        self.0.iter().map(case).collect::<String>()
                    )
                }
            };
            if is_start && script.len() > LONGEST_ARGUMENT {
                let what =
                    format!("these routes need a command of more than {LONGEST_ARGUMENT} bytes");
                let remedy =
                    "take them out of a copy of the file, and write a service with `ip -batch`";
                account.fault(Fault::new(first.place, what, remedy));
            }
            text.key(key, &listed(&["/bin/sh", "-c", &script]));
        }
    }
}

/// Returns a line for a shell that deletes the routes, and adds them again if it `is_start`.
fn script(routes: &[&Route<'_>], is_start: bool) -> String {
    let deleted = routes.iter().rev().map(|it| format!("{} 2>/dev/null; ", it.command(false)));
    let added = routes.iter().filter(|_| is_start).map(|it| format!("{} && ", it.command(true)));
    deleted.chain(added).collect::<String>() + "true"
}
