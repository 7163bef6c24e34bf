//! `min_score` of a promotable service: a smaller score does not show that a replica is attached.
//!
//! It stands beside [`Settings`](super::Settings), whose released types cannot have further
//! fields, and is read from the same text.

use serde::{Deserialize, Serialize};

use super::mistake::Mistakes;
use super::table::Table;
use super::{Group, document};

const KEY: &str = "min_score";

/// The key in one file: each service by its group's name and its own, with what is written.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MinScores(Vec<((String, String), Option<u64>)>);

impl MinScores {
    /// Reads them from settings that have no mistake.
    pub fn parse(source: &str) -> Self {
        let name = |table: &Table<'_>| table.peek("name").unwrap_or_default().to_owned();
        let all = document::parse_with("", source, |mut top, mistakes| {
            let mut all = Vec::new();
            for mut group in top.tables("group", usize::MAX, mistakes) {
                for mut service in group.tables("service", usize::MAX, mistakes) {
                    all.push(((name(&group), name(&service)), read(&mut service, mistakes)));
                }
            }
            Some(all)
        });
        Self(all.unwrap_or_default())
    }

    /// Returns the value for the promotable service of `group`, by the first of `files` that has
    /// this service.
    pub fn of(files: [&Self; 2], group: &Group) -> u64 {
        let Some(service) = group.promotable() else { return 0 };
        let mut all = files.into_iter().flat_map(|file| &file.0);
        let entry = all.find(|((own, name), _)| *own == group.name && *name == service.name);
        entry.and_then(|(_, written)| *written).unwrap_or_else(|| {
            // Before there was the key, this word of Redis stood for it.
            let score = service.replica.iter().flat_map(|replica| &replica.score);
            score.flatten().any(|word| word.contains("repl_offset")).into()
        })
    }
}

/// Reads the key of a service.
pub(super) fn read(table: &mut Table<'_>, mistakes: &mut Mistakes) -> Option<u64> {
    let least = table.integer(KEY, 0..=i64::MAX.cast_unsigned(), mistakes)?;
    if *least.get_ref() > 0 && !table.has("score") {
        mistakes
            .add(least.span(), "without `score`, no replica reaches `min_score`")
            .hint("add `score`, or leave this key out");
    }
    Some(least.into_inner())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::Settings;
    use crate::config::sample::EXAMPLE;

    const SCRIPT: &str = "score = ['/position']\n";
    const INLINE: &str = "score = ['/bin/sh', '-c', 'redis-cli info | grep master_repl_offset']\n";

    fn text(keys: &str) -> String {
        let head = &EXAMPLE[..EXAMPLE.find("start = ").unwrap()];
        format!("{head}promotable = true\nagent = 'ocf:heartbeat:redis'\n{keys}")
    }

    #[test]
    fn the_key_counts_and_else_the_word_of_redis() {
        for (score, key, least) in [
            (SCRIPT, "", 0),
            (SCRIPT, "min_score = 1", 1),
            (INLINE, "", 1),
            (INLINE, "min_score = 0", 0),
        ] {
            let own = text(&format!("{score}{key}"));
            let group = &Settings::parse("test.toml", &own).unwrap().groups[0];
            let [own, other] = [own, text(&format!("{score}min_score = 7"))];
            let [own, other] = [MinScores::parse(&own), MinScores::parse(&other)];
            assert_eq!(MinScores::of([&own, &other], group), least, "{score}{key}");
            assert_eq!(MinScores::of([&MinScores::default(), &other], group), 7);
        }
    }

    #[test]
    fn the_key_needs_a_score() {
        let said = Settings::parse("test.toml", &text("min_score = 1")).unwrap_err().summary();
        assert!(said.contains("`score`") && !said.contains('\n'), "{said}");
    }
}
