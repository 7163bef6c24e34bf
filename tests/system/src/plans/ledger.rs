//! What the services themselves wrote down about their starts and stops.
//!
//! A line is the node, the group, the service, a word, the token and the time. The words are
//! `starting`, `started`, `stopping` and `stopped`. With `beside`, another node stands in place of
//! the token: the group ran there when this service had begun. The player adds [`Remark`]s.

use std::collections::{BTreeMap, BTreeSet};

/// The services whose records are read, and the laws that they keep.
#[derive(Clone, Debug, Default)]
pub(super) struct Ledger {
    groups: Vec<Listed>,
    read: usize,
    /// Where each service may run: what began to start there and has not stopped.
    running: BTreeMap<(String, String), Vec<String>>,
    tokens: BTreeMap<String, (u64, String)>,
    hampered: BTreeSet<String>,
    is_edited: bool,
}

/// A group whose services keep records.
#[derive(Clone, Debug)]
pub(super) struct Listed {
    /// Its name.
    pub(super) name: &'static str,
    /// Its services, in the order of their start.
    pub(super) services: &'static [&'static str],
    pub(super) protection: Protection,
    /// Whether it starts elsewhere only after a fence.
    pub(super) is_fenced: bool,
}

/// When the services of a group must not run on two nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Protection {
    None,
    /// Unless one of the two is [hampered](Remark::Hampered), which `safety.md` excepts.
    WhileAble,
    Always,
}

/// What the player writes about a node, or about all.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Remark {
    /// Nothing runs there any more.
    Gone,
    /// It may be unable to stop its services, or start one late.
    Hampered,
    /// Groups may have other names and services, so tokens and order say nothing.
    Edited,
    /// Neither is so any more.
    Whole,
}

impl Remark {
    const ALL: [Self; 4] = [Self::Gone, Self::Hampered, Self::Edited, Self::Whole];

    pub(super) const fn word(self) -> &'static str {
        ["gone", "hampered", "edited", "whole"][self as usize]
    }
}

impl Ledger {
    /// Returns the ledger of these groups, in which nothing has been read.
    #[must_use]
    pub(super) fn new(groups: Vec<Listed>) -> Self {
        Self { groups, ..Self::default() }
    }

    /// Reads what has been added to the text since, and returns which laws it broke.
    pub(super) fn read(&mut self, text: &str) -> Vec<String> {
        let end = text.rfind('\n').map_or(0, |at| at + 1);
        let fresh = text.get(self.read..end).unwrap_or_default();
        self.read = self.read.max(end);
        fresh.lines().filter_map(|line| self.judge(line)).collect()
    }

    fn judge(&mut self, line: &str) -> Option<String> {
        let words: Vec<&str> = line.split(' ').collect();
        let &[node, group, service, what, token, ..] = words.as_slice() else {
            return Some(format!("no line of a service: {line}"));
        };
        if let Some(remark) = Remark::ALL.into_iter().find(|remark| remark.word() == what) {
            self.take_in(node, remark);
            return None;
        }
        let Some(listed) = self.groups.iter().find(|listed| listed.name == group).cloned() else {
            return Some(format!("no group of this name: {line}"));
        };
        let broken = match what {
            "beside" => self.judge_overlap(&listed, [node, token]),
            _ if self.is_edited => None,
            "starting" => self.judge_start(&listed, node, service, token),
            "stopping" => self.judge_stop(&listed, node, service),
            _ => None,
        };
        let running = self.running.entry((group.to_owned(), service.to_owned())).or_default();
        match what {
            "starting" if !running.iter().any(|name| name == node) => running.push(node.to_owned()),
            "stopped" => running.retain(|name| name != node),
            _ => {}
        }
        broken.map(|why| format!("{line}: {why}"))
    }

    fn take_in(&mut self, node: &str, remark: Remark) {
        match remark {
            Remark::Gone => {
                self.running.values_mut().for_each(|nodes| nodes.retain(|name| name != node));
            }
            Remark::Hampered => _ = self.hampered.insert(node.to_owned()),
            Remark::Edited => {
                self.is_edited = true;
                self.tokens.clear();
            }
            Remark::Whole => {
                self.is_edited = false;
                self.hampered.clear();
            }
        }
    }

    fn judge_overlap(&self, listed: &Listed, nodes: [&str; 2]) -> Option<String> {
        let is_broken = match listed.protection {
            Protection::None => false,
            Protection::WhileAble => !nodes.iter().any(|node| self.hampered.contains(*node)),
            Protection::Always => true,
        };
        is_broken.then(|| "it runs on two nodes".to_owned())
    }

    fn judge_start(
        &mut self,
        listed: &Listed,
        node: &str,
        service: &str,
        token: &str,
    ) -> Option<String> {
        let token: u64 = token.parse().ok()?;
        let may_be_late = listed.protection != Protection::Always && self.hampered.contains(node);
        let last = if may_be_late {
            None
        } else {
            self.tokens.insert(listed.name.to_owned(), (token, node.to_owned()))
        };
        if let Some((last, before)) = last
            && (token < last || token == last && before != node)
        {
            return Some(format!("{before} has started the group under token {last}"));
        }
        let earlier = listed.services.iter().take_while(|name| **name != service);
        let mut missing = earlier.filter(|name| !self.runs(listed.name, name, node));
        missing.next().map(|name| format!("{name} comes first and does not run"))
    }

    fn judge_stop(&self, listed: &Listed, node: &str, service: &str) -> Option<String> {
        // A timer starts it elsewhere, so a stop that fails holds up no other.
        if !listed.is_fenced && self.hampered.contains(node) {
            return None;
        }
        let later = listed.services.iter().skip_while(|name| **name != service).skip(1);
        let mut left = later.filter(|name| self.runs(listed.name, name, node));
        left.next().map(|name| format!("{name} stops first and still runs"))
    }

    fn runs(&self, group: &str, service: &str, node: &str) -> bool {
        let nodes = self.running.get(&(group.to_owned(), service.to_owned()));
        nodes.into_iter().flatten().any(|name| name == node)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn judged(lines: &[&str]) -> Vec<String> {
        let listed = |name, services, protection| Listed {
            name,
            services,
            protection,
            is_fenced: name == "g",
        };
        let mut ledger = Ledger::new(vec![
            listed("g", &["db", "web"], Protection::Always),
            listed("s", &["x", "y"], Protection::WhileAble),
            listed("h", &["x"], Protection::None),
        ]);
        let mut text = String::new();
        let mut broken = Vec::new();
        for line in lines {
            text += line;
            broken.extend(ledger.read(&text));
            text.push('\n');
            broken.extend(ledger.read(&text));
        }
        broken
    }

    #[test]
    fn a_move_in_good_order_breaks_nothing() {
        let lines = [
            "a g db starting 1",
            "a g db started 1",
            "a g web starting 1",
            "a g web stopping 1",
            "a g web stopped 1",
            "a g db stopping 1",
            "a g db stopped 1",
            "b g db starting 2",
            "b g web starting 2",
        ];
        assert_eq!(judged(&lines), Vec::<String>::new());
    }

    #[test]
    fn each_law_is_noticed_when_it_is_broken() {
        let cases: [(&[&str], &str); 6] = [
            (&["a * * hampered 0", "* * * edited 0", "b g db beside a"], "two nodes"),
            (&["a * * hampered 0", "* * * whole 0", "b s x beside a"], "two nodes"),
            (&["a g web starting 1"], "db comes first"),
            (&["a g db starting 1", "a g web starting 1", "a g db stopping 1"], "web stops first"),
            (&["a h x starting 2", "b h x starting 2"], "under token 2"),
            (&["a h x starting 2", "a h x starting 1"], "under token 2"),
        ];
        for (lines, expected) in cases {
            let broken = judged(lines);
            assert_eq!(broken.len(), 1, "{lines:?}: {broken:?}");
            assert!(broken[0].contains(expected), "{broken:?}");
        }
    }

    #[test]
    fn only_a_hampered_node_stops_out_of_order_and_never_what_is_fenced() {
        let timed = ["a s x starting 1", "a s y starting 1", "a s x stopping 1"];
        let fenced = ["a g db starting 1", "a g web starting 1", "a g db stopping 1"];
        let hampered = |lines: &[&str]| judged(&[&["a * * hampered 0"], lines].concat()).len();
        assert_eq!([judged(&timed).len(), hampered(&timed), hampered(&fenced)], [1, 0, 1]);
    }

    #[test]
    fn a_machine_that_is_gone_runs_nothing() {
        let lines = ["a g db starting 1", "a * * gone 0", "a g web starting 2"];
        assert_eq!(judged(&lines).len(), 1);
    }

    #[test]
    fn a_group_may_run_twice_without_a_guard_or_where_nothing_can_stop_it() {
        let lines = ["b h x beside a", "a * * hampered 0", "b s x beside a"];
        assert_eq!(judged(&lines), Vec::<String>::new());
        assert_eq!(judged(&["c * * hampered 0", "b s x beside a"]).len(), 1);
    }
}
