//! What instances and sync groups track, as health checks.

use core::ops::RangeInclusive;
use std::collections::BTreeMap;

use lifesign_core::time::Duration;
use lifesign_host::config::keepalived::{Fault, FaultExt, Place, Statement};
use lifesign_host::config::written_span;

use super::address::interface_of;
use super::command::Command;
use super::instance::{number, seconds};
use super::keywords::{self, REPEATED, Scope};
use super::node::Context;
use crate::import::account::{Account, open, settled};
use crate::import::text::{Text, listed, quoted};

/// A health check.
#[derive(Clone, Debug)]
pub(super) struct Check<'f> {
    pub(super) place: &'f Place,
    pub(super) subject: Subject<'f>,
    /// As keepalived has it: added while it passes if positive, and while it fails if negative.
    pub(super) weight: i64,
    /// Further keys of its table.
    keys: Vec<(&'static str, String)>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Subject<'f> {
    Command(Command),
    Process(&'f str),
    Interface(&'f str),
}

/// Whether weights count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Tracking {
    Weighted,
    /// As in a sync group, or with priority 255.
    Unweighted,
}

/// The blocks `vrrp_script` and `vrrp_track_process` of a file, by keyword and name.
#[derive(Debug)]
pub(super) struct Definitions<'f>(BTreeMap<(&'f str, &'f str), &'f Statement>);

impl<'f> Definitions<'f> {
    pub(super) fn of(statements: &'f [Statement], account: &mut Account) -> Self {
        let mut all = BTreeMap::new();
        for it in statements.iter().filter(|it| matches!(it.keyword(), SCRIPT | PROCESS)) {
            if !core::ptr::eq(*all.entry((it.keyword(), it.peek(1))).or_insert(it), it) {
                account.set_aside(it, REPEATED);
            }
        }
        Self(all)
    }
}

const SCRIPT: &str = "vrrp_script";
const PROCESS: &str = "vrrp_track_process";
/// The most lines in the lists of what one block tracks.
const MOST_TRACKED: usize = 64;

impl<'f> Check<'f> {
    /// Reads what an instance or a sync group tracks.
    pub(super) fn read_all(
        block: &'f Statement,
        tracking: Tracking,
        context: &Context<'f, '_>,
        account: &mut Account,
    ) -> Vec<Self> {
        let lists = block.inside().iter().filter(|it| is_list(it, account));
        let lines: Vec<_> =
            lists.flat_map(|list| list.inside().iter().map(move |it| (list, it))).collect();
        if let Some((_, line)) = lines.get(MOST_TRACKED) {
            let what = format!("{} tracks more than {MOST_TRACKED} things", block.peek(1));
            account.fault(Fault::new(&line.place, what, "write one script that checks several"));
            return Vec::new();
        }
        let mut checks = Vec::new();
        for (list, line) in lines {
            let Some(mut check) = Self::read((block, list.keyword()), line, context, account)
            else {
                continue;
            };
            if line.peek(1) == "weight" {
                check.weight = weight(line, 1, account);
            }
            if check.weight != 0 && tracking == Tracking::Unweighted {
                let remark = "With priority 255, and in a sync group without \
                              `sync_group_tracking_weight`, keepalived ignores a script or process \
                              that has a weight, and the weight of an interface. So does lifesign.";
                account.note(&line.place, line.keyword(), open(remark));
                check.weight = 0;
                if !matches!(check.subject, Subject::Interface(_)) {
                    continue;
                }
            }
            checks.push(check);
        }
        checks
    }

    pub(super) const fn of_interface(place: &'f Place, name: &'f str, weight: i64) -> Self {
        Self { place, subject: Subject::Interface(name), weight, keys: Vec::new() }
    }

    /// Reads a `line` in the block of the keyword `list`, which stands in `owner`.
    fn read(
        (owner, list): (&Statement, &str),
        line: &'f Statement,
        context: &Context<'f, '_>,
        account: &mut Account,
    ) -> Option<Self> {
        let name = line.take(0);
        let kind = match list {
            "track_script" => SCRIPT,
            "track_process" => PROCESS,
            _ => {
                return Some(Self::of_interface(&line.place, interface_of(line, name, account), 0));
            }
        };
        let definition = context.definitions.0.get(&(kind, name));
        // Both are statements at the top of one file, which lie in its order.
        if let Some(late) =
            definition.filter(|it| core::ptr::from_ref(**it) > core::ptr::from_ref(owner))
        {
            let remark = "keepalived ignores what is defined only after the block that tracks it, \
                          and so it is left out. To have it checked, move its definition up.";
            late.take_whole();
            account.set_aside(line, open(remark));
            return None;
        }
        let check = definition.and_then(|it| Self::define(it, context, account));
        if check.is_none() {
            let remark = "These files do not define this, or give it nothing to run. Nothing \
                          checks it, as in keepalived.";
            account.set_aside(line, open(remark));
        }
        check
    }

    /// Reads a `vrrp_script` or a `vrrp_track_process`.
    fn define(
        block: &'f Statement,
        context: &Context<'f, '_>,
        account: &mut Account,
    ) -> Option<Self> {
        block.take_value();
        let last = |keyword: &str| {
            let mut all = block.inside().iter().filter(|it| it.keyword() == keyword);
            let last = all.next_back();
            all.for_each(Statement::take_whole);
            last
        };
        let weight = last("weight").map_or(0, |it| weight(it, 0, account));
        let (subject, keys) = if block.keyword() == PROCESS {
            let line = last("process")?;
            if line.len() > 2 {
                let remark = keywords::remark(Scope::Process, "param_match")?;
                account.note(&line.place, &line.take_words()[2..].join(" "), remark);
            }
            let name = line.take_value().rsplit('/').next()?;
            if name == "keepalived" {
                account.note(&line.place, name, super::script::SPEAKS);
            }
            (Subject::Process(name), vec![("rise", "1".to_owned())])
        } else {
            let command = Command::of_check(last("script")?, account)?;
            let user = context.users.of(last("user"), account);
            let lines = ["interval", "timeout", "rise", "fall"].map(last);
            (Subject::Command(Command { user, ..command }), timing(lines, account))
        };
        Some(Self { place: &block.place, subject, weight, keys })
    }

    /// Returns whether `other` is the same but for its line.
    pub(super) fn is_like(&self, other: &Self) -> bool {
        (&self.subject, self.weight, &self.keys) == (&other.subject, other.weight, &other.keys)
    }

    /// Writes its keys, for the servers `nodes` or for all.
    pub(super) fn write(&self, text: &mut Text, nodes: Option<&[&str]>) {
        // Only a command can be limited to some servers.
        let mut command = |words: &[&str]| text.key("command", &listed(words));
        match (&self.subject, nodes) {
            (Subject::Command(it), _) => it.write(text),
            (Subject::Process(name), None) => text.key("process", &quoted(name)),
            (Subject::Interface(name), None) => text.key("interface", &quoted(name)),
            (Subject::Process(name), Some(_)) => command(&["/usr/bin/pgrep", "-x", name]),
            (Subject::Interface(name), Some(_)) => {
                command(&["/bin/grep", "-qx", "1", &format!("/sys/class/net/{name}/carrier")]);
            }
        }
        nodes.into_iter().for_each(|nodes| text.key("nodes", &listed(nodes)));
        self.keys.iter().for_each(|(key, value)| text.key(key, value));
        if self.weight != 0 {
            text.key("weight", &self.weight.unsigned_abs().to_string());
        }
    }
}

/// Takes the keyword of a list of what is tracked, and returns whether it is one.
fn is_list(it: &Statement, account: &mut Account) -> bool {
    if matches!(it.keyword(), "track_file" | "track_bfd") {
        let what = format!("lifesign has no health check like `{}`", it.keyword());
        let remedy = "replace it with a vrrp_script in a copy of the file";
        account.fault(Fault::new(&it.place, what, remedy));
    }
    matches!(it.keyword(), "track_script" | "track_process" | "track_interface")
        && !it.take(0).is_empty()
}

/// Takes `weight N [reverse|noreverse]`, which begins at the word `at`.
fn weight(line: &Statement, at: usize, account: &mut Account) -> i64 {
    line.take(at);
    match line.peek(at + 2) {
        "reverse" => {
            let what = "`reverse`: a node is never better because a health check fails";
            let remedy = "write a script that succeeds where the virtual IP should be";
            account.fault(Fault::new(&line.place, what, remedy));
        }
        "noreverse" => drop(line.take(at + 2)),
        _ => {}
    }
    match line.take(at + 1).parse::<i64>() {
        Ok(weight @ -253..=253) => return weight,
        Ok(_) => {
            account.note(&line.place, "weight", open("keepalived ignores a weight beyond 253."));
        }
        Err(_) => account.misfit(line, line.peek(at + 1), "a whole number"),
    }
    0
}

/// Returns the keys for the lines `interval`, `timeout`, `rise` and `fall`. Without them keepalived
/// runs a script every second, and believes each result.
fn timing(lines: [Option<&Statement>; 4], account: &mut Account) -> Vec<(&'static str, String)> {
    let [interval, timeout, rise, fall] = lines;
    let mut within = |line: Option<&Statement>, is_time, usual: u64, range: RangeInclusive<u64>| {
        let Some(line) = line else { return usual.clamp(*range.start(), *range.end()) };
        let value = match is_time {
            true => seconds(line, account).map(Duration::as_millis),
            false => number(line, account).and_then(|it| u64::try_from(it).ok()),
        };
        let value = value.filter(|value| *value != 0).unwrap_or(usual);
        if !range.contains(&value) {
            account.set_aside(
                line,
                settled("These are beyond lifesign's limits, and were set to those."),
            );
        }
        value.clamp(*range.start(), *range.end())
    };
    let interval = within(interval, true, 1000, 100..=3_600_000);
    let timeout = within(timeout, true, interval, 10..=60_000);
    let span = |millis| quoted(&written_span(Duration::from_millis(millis)));
    let [rise, fall] = [rise, fall].map(|line| within(line, false, 1, 1..=100).to_string());
    vec![("interval", span(interval)), ("timeout", span(timeout)), ("rise", rise), ("fall", fall)]
}
