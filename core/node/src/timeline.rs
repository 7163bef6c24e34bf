//! The score of a database whose history can fork. A later timeline beats any position: the old
//! primary may have written much that nobody has acknowledged.
//!
//! Releases up to 0.3.0 tell the position alone. The highest bit tells the two kinds apart.

const HAS_TIMELINE: u64 = 1 << 63;
const POSITION_BITS: u32 = 51;
const POSITION: u64 = (1 << POSITION_BITS) - 1;
/// Records are aligned to so many bytes.
const UNIT: u64 = 8;

/// Returns the score of a position in bytes. Timelines from 4095 on count as one.
#[cfg(feature = "__internal")]
#[must_use]
pub fn score(timeline: u32, position: u64) -> u64 {
    let timeline = u64::from(timeline).min(!HAS_TIMELINE >> POSITION_BITS);
    HAS_TIMELINE | timeline << POSITION_BITS | (position / UNIT).min(POSITION)
}

/// Returns two scores in a form in which they can be compared.
pub(crate) fn comparable(scores: [u64; 2]) -> [u64; 2] {
    if scores.iter().all(|score| *score >= HAS_TIMELINE) {
        return scores;
    }
    scores.map(|score| if score >= HAS_TIMELINE { score & POSITION } else { score.div_ceil(UNIT) })
}

#[cfg(all(test, feature = "__internal"))]
mod tests {
    use super::*;

    fn is_less(one: u64, other: u64) -> bool {
        let [one, other] = comparable([one, other]);
        one < other
    }

    #[test]
    fn a_later_timeline_wins_unless_an_earlier_release_tells_none() {
        assert!(is_less(score(1, u64::MAX), score(2, 8)) && is_less(score(2, 8), score(2, 16)));
        assert!(is_less(score(4095, 8), score(u32::MAX, 16)));
        assert!(is_less(score(9, 800), 808) && is_less(792, score(1, 800)));
        assert!(!is_less(score(9, 800), 800) && !is_less(800, score(9, 800)));
        assert!(is_less(0, 1) && is_less(1, score(1, 800)));
    }
}
