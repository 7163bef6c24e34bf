//! Timelines, and where the histories of two servers part.

use std::path::{Path, PathBuf};

use super::error::{Error, Result, parse};
use super::files;
use super::instance::Instance;

/// The history file of a timeline that only the archive has. A promotion skips the number of any
/// file, and a running standby follows no timeline without ancestors. Standbys fetch it too.
pub(super) const PLACEHOLDER: &str = "# lifesign: this timeline is taken in the WAL archive\n";

/// Each timeline with the position at which it begins, oldest first.
#[derive(Debug)]
pub(super) struct History(Vec<(u32, u64)>);

/// What a standby needs, if timelines of the same number and beginning are the same. They may not
/// be: two servers that are promoted without seeing each other choose the same number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Need {
    Stream,
    /// Back to this position.
    Rewind(u64),
    Copy,
}

impl History {
    /// Returns that of the newest timeline here, which is the one that a standby follows.
    pub(super) fn local(instance: &Instance) -> Result<Self> {
        match history_files(instance)?.into_iter().rfind(|(_, path)| !is_placeholder(path)) {
            Some((timeline, path)) => Self::parse(timeline, &files::text(&path)?),
            None => Self::parse(1, ""),
        }
    }

    /// Reads the history file of `timeline`. Each line has an ancestor, and where that ends.
    pub(super) fn parse(timeline: u32, text: &str) -> Result<Self> {
        let (mut all, mut begin) = (Vec::new(), 0);
        for mut words in text.lines().map(str::split_whitespace) {
            if let Some(ancestor) = words.next().filter(|word| !word.starts_with('#')) {
                all.push((parse(ancestor)?, begin));
                begin = position(words.next().unwrap_or_default())?;
            }
        }
        all.push((timeline, begin));
        Ok(Self(all))
    }

    pub(super) fn timeline(&self) -> u32 {
        self.0.last().map_or(1, |(timeline, _)| *timeline)
    }

    /// Returns what a standby whose WAL reaches to `end` needs to follow `source`.
    pub(super) fn need(&self, end: u64, source: &Self) -> Need {
        let common = self.0.iter().zip(&source.0).take_while(|(own, other)| own == other).count();
        let (own, other) = (&self.0[common..], &source.0[common..]);
        let fork = own.iter().chain(other).map(|(_, begin)| *begin).min().unwrap_or(u64::MAX);
        let has_clash = own.iter().any(|own| other.iter().any(|other| own.0 == other.0));
        if end <= fork && own.is_empty() {
            Need::Stream
        } else if end > fork && common > 0 && !has_clash {
            Need::Rewind(fork)
        } else {
            Need::Copy
        }
    }

    /// Returns the file with the WAL just before `end`, and how many of its bytes come before that.
    /// The first file of a timeline begins with a copy of its parent's last.
    pub(super) fn segment(&self, end: u64, size: u64) -> (String, u64) {
        let number = end.saturating_sub(1) / size;
        let timeline = self.0.iter().rfind(|it| it.1 / size <= number).map_or(1, |it| it.0);
        let begin = number * size;
        let (high, low) = (begin >> 32, (begin & 0xffff_ffff) / size);
        (format!("pg_wal/{timeline:08X}{high:08X}{low:08X}"), end - begin)
    }

    /// Returns the beginnings of the segments from `position` on in which several timelines begin.
    pub(super) fn segments_with_several_forks(&self, position: u64, size: u64) -> Vec<u64> {
        let forks: Vec<u64> = self.0.iter().skip(1).map(|(_, begin)| begin / size).collect();
        let shared = forks.chunk_by(u64::eq).filter(|it| it.len() > 1 && it[0] >= position / size);
        shared.map(|it| it[0] * size).collect()
    }

    /// Returns the history files of the next timelines, up to the first that the archive lacks.
    pub(super) fn later_in_archive(
        &self,
        is_archived: impl Fn(&str) -> Result<bool>,
    ) -> Result<Vec<String>> {
        let names = (self.timeline()..u32::MAX).skip(1).map(|it| format!("{it:08X}.history"));
        names
            .map_while(|name| is_archived(&name).map(|it| it.then_some(name)).transpose())
            .collect()
    }

    /// Returns the files of earlier timelines that a restore needs, from the name `first` on.
    pub(super) fn inherited(&self, first: &str, size: u64) -> Vec<String> {
        let own = self.0.last().map_or(0, |(_, begin)| begin / size);
        let segments = (1..=own).rev().map(|end| self.segment(end * size, size).0);
        let segments = segments.map(|path| path.trim_start_matches("pg_wal/").to_owned());
        let mut all: Vec<String> = segments.take_while(|name| **name >= *first).collect();
        let earlier = self.0.iter().skip(1).filter(|it| it.0 != self.timeline());
        all.extend(earlier.map(|it| format!("{:08X}.history", it.0)).filter(|it| **it >= *first));
        all.sort_unstable();
        all
    }
}

/// Returns the history files with their timelines, the oldest first.
fn history_files(instance: &Instance) -> Result<Vec<(u32, PathBuf)>> {
    let numbered = |path: PathBuf| {
        Some((u32::from_str_radix(files::name(&path).strip_suffix(".history")?, 16).ok()?, path))
    };
    Ok(files::entries(&instance.data.join("pg_wal"))?.into_iter().filter_map(numbered).collect())
}

/// Returns the latest timeline of which there is WAL here. A history file alone proves nothing: a
/// standby fetches it even from a primary that it cannot follow.
pub(super) fn written_timeline(data: &Path) -> Result<u32> {
    let all = files::entries(&data.join("pg_wal"))?;
    let segments = all.iter().map(|path| files::name(path)).filter(|name| name.len() == 24);
    let timeline = |name: &str| u32::try_from(u128::from_str_radix(name, 16).ok()? >> 64).ok();
    Ok(segments.filter_map(timeline).max().unwrap_or(1))
}

fn is_placeholder(path: &Path) -> bool {
    files::text(path).is_ok_and(|it| it == PLACEHOLDER)
}

/// Removes the placeholders that no timeline has followed. A standby would not start with them.
pub(super) fn remove_last_placeholders(instance: &Instance) -> Result<()> {
    let newest = history_files(instance)?.into_iter().rev().map(|(_, path)| path);
    newest.take_while(|path| is_placeholder(path)).try_for_each(|path| files::remove(&path))
}

/// Reads a position such as `16/B374D848`.
pub(super) fn position(said: &str) -> Result<u64> {
    let half = |text| u32::from_str_radix(text, 16).ok().map(u64::from);
    let read = said.split_once('/').and_then(|(high, low)| Some(half(high)? << 32 | half(low)?));
    read.ok_or_else(|| Error::Unexpected { said: said.to_owned() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_standby_on_the_way_of_its_source_streams() {
        let source = History::parse(4, "1\t0/100\twhy\n\n# note\n3\t0/300\twhy\n").unwrap();
        for (timeline, text, end, need) in [
            (1, "", 0x100, Need::Stream),
            (1, "", 0x101, Need::Rewind(0x100)),
            (3, "1 0/100", 0x200, Need::Stream),
            (3, "1 0/100", 0x400, Need::Rewind(0x300)),
            (2, "1 0/80", 0x90, Need::Rewind(0x80)),
            (2, "1 0/80", 0x70, Need::Copy),
            (3, "1 0/110", 0x200, Need::Copy),
            (4, "1 0/100\n3 0/300", 0x900, Need::Stream),
        ] {
            let own = History::parse(timeline, text).unwrap();
            assert_eq!(own.need(end, &source), need, "{own:?} to {end:x}");
        }
    }

    #[test]
    fn a_promotion_inherits_whole_segments_and_histories_of_its_own_way() {
        let history = History::parse(4, "1 0/3000100\n3 0/5000100").unwrap();
        let name = |timeline: u32, segment: u32| format!("{timeline:08X}{segment:016X}");
        let all = [name(1, 2), "00000003.history".to_owned(), name(3, 3), name(3, 4)];
        for at in 0..all.len() {
            assert_eq!(history.inherited(&all[at], 1 << 24), all[at..]);
        }
        assert_eq!(history.inherited(&name(1, 3), 1 << 24), all[1..]);
        assert!(history.inherited(&name(3, 5), 1 << 24).is_empty());
    }

    #[test]
    fn a_promotion_skips_each_later_timeline_of_the_archive() {
        let archive = ["00000009.history", "0000000A.history", "0000000B.history"];
        for (timeline, from) in [(8, 0), (9, 1), (11, 3)] {
            let history = History::parse(timeline, "1 0/100").unwrap();
            let later = history.later_in_archive(|name| Ok(archive.contains(&name)));
            assert_eq!(later.unwrap(), archive[from..]);
        }
    }

    #[test]
    fn a_timeline_counts_once_there_is_wal_of_it() {
        let folder = lifesign_test_runner::files::Folder::new("timelines");
        std::fs::create_dir(folder.path.join("pg_wal")).unwrap();
        for name in ["000000010000000700000009", "0000000A0000000000000002", "0000000B.history"] {
            files::write(&folder.path.join("pg_wal").join(name), "").unwrap();
        }
        assert_eq!(written_timeline(&folder.path).unwrap(), 10);
    }

    #[test]
    fn a_position_is_in_the_file_of_the_newest_timeline_that_has_it() {
        let history = History::parse(10, "1 2/3000100").unwrap();
        let segment = |end| history.segment(position(end).unwrap(), 1 << 24);
        assert_eq!(segment("2/3000000"), ("pg_wal/000000010000000200000002".into(), 1 << 24));
        assert_eq!(segment("2/3000080"), ("pg_wal/0000000A0000000200000003".into(), 0x80));
    }
}
