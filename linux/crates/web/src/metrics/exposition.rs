//! The text format of `OpenMetrics` 1.0.0.

use core::fmt::{self, Write};
use std::borrow::Cow;

/// Labels with their values.
pub(super) type Labels<'r> = Vec<(&'static str, Cow<'r, str>)>;

/// A metric family: metrics that differ only in their labels. Its unit is `seconds` if its name
/// ends with that.
#[derive(Debug)]
pub(super) struct Family<'r> {
    /// Its name, without the suffix that its samples have because of its type.
    name: &'static str,
    /// What it means, in a sentence.
    help: &'static str,
    /// If there are none, nothing is written of the family.
    metrics: Metrics<'r>,
}

impl<'r> Family<'r> {
    /// Returns a family of numbers that only grow while a process runs.
    pub(super) fn counter(
        name: &'static str,
        help: &'static str,
        metrics: impl Iterator<Item = (Labels<'r>, u64)>,
    ) -> Self {
        Self { name, help, metrics: Metrics::Counter(metrics.collect()) }
    }

    /// Returns a family of present values.
    pub(super) fn gauge(
        name: &'static str,
        help: &'static str,
        metrics: impl Iterator<Item = (Labels<'r>, Number)>,
    ) -> Self {
        Self { name, help, metrics: Metrics::Gauge(metrics.collect()) }
    }

    /// Returns a family of distributions. Those without buckets are left out.
    pub(super) fn histogram(
        name: &'static str,
        help: &'static str,
        metrics: impl Iterator<Item = (Labels<'r>, Histogram)>,
    ) -> Self {
        let known = metrics.filter(|(_, histogram)| !histogram.buckets.is_empty());
        Self { name, help, metrics: Metrics::Histogram(known.collect()) }
    }

    /// Returns a family of texts that do not change while a process runs.
    pub(super) fn info(
        name: &'static str,
        help: &'static str,
        metrics: impl Iterator<Item = Labels<'r>>,
    ) -> Self {
        Self { name, help, metrics: Metrics::Info(metrics.collect()) }
    }
}

/// The metrics of a family, by its type.
#[derive(Debug)]
enum Metrics<'r> {
    Counter(Vec<(Labels<'r>, u64)>),
    Gauge(Vec<(Labels<'r>, Number)>),
    Histogram(Vec<(Labels<'r>, Histogram)>),
    Info(Vec<Labels<'r>>),
}

/// A present value.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Number {
    Whole(u64),
    Seconds(f64),
}

impl Number {
    /// Returns how many `items` there are.
    pub(super) fn of(items: usize) -> Self {
        Self::Whole(u64::try_from(items).unwrap_or(u64::MAX))
    }

    /// Returns whole milliseconds.
    pub(super) fn millis(millis: u64) -> Self {
        Self::Seconds(seconds(millis.saturating_mul(1000)))
    }

    /// Returns milliseconds with decimals, which are exact to a microsecond.
    pub(super) fn precise_millis(millis: f64) -> Self {
        Self::Seconds((millis * 1e3).round() / 1e6)
    }
}

/// How values are distributed.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Histogram {
    /// Pairs of upper bound in microseconds and number of values between the bound before and this
    /// one, in increasing order; the last pair has no bound.
    pub(super) buckets: Vec<(Option<u64>, u64)>,
    /// The sum of all values in seconds, if it is known.
    pub(super) sum: Option<f64>,
}

impl From<bool> for Number {
    fn from(is_so: bool) -> Self {
        Self::Whole(is_so.into())
    }
}

impl fmt::Display for Number {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Whole(number) => write!(formatter, "{number}"),
            // The debug format always has a decimal point or an exponent, as the format demands.
            Self::Seconds(seconds) => write!(formatter, "{seconds:?}"),
        }
    }
}

/// Returns the text of an exposition.
pub(super) fn text<'r>(families: impl IntoIterator<Item = Family<'r>>) -> String {
    let mut text = String::new();
    for family in families {
        // Writing to a string does not fail.
        let _written = write_family(&mut text, &family);
    }
    text + "# EOF\n"
}

fn write_family(text: &mut String, Family { name, help, metrics }: &Family<'_>) -> fmt::Result {
    let (kind, is_empty) = match metrics {
        Metrics::Counter(all) => ("counter", all.is_empty()),
        Metrics::Gauge(all) => ("gauge", all.is_empty()),
        Metrics::Histogram(all) => ("histogram", all.is_empty()),
        Metrics::Info(all) => ("info", all.is_empty()),
    };
    if is_empty {
        return Ok(());
    }
    writeln!(text, "# TYPE {name} {kind}")?;
    if name.ends_with("_seconds") {
        writeln!(text, "# UNIT {name} seconds")?;
    }
    writeln!(text, "# HELP {name} {}", Escaped(help))?;
    match metrics {
        Metrics::Counter(all) => {
            for (labels, count) in all {
                writeln!(text, "{name}_total{} {count}", Set(labels, None))?;
            }
        }
        Metrics::Gauge(all) => {
            for (labels, value) in all {
                writeln!(text, "{name}{} {value}", Set(labels, None))?;
            }
        }
        Metrics::Histogram(all) => {
            for (labels, histogram) in all {
                write_histogram(text, name, labels, histogram)?;
            }
        }
        Metrics::Info(all) => {
            for labels in all {
                writeln!(text, "{name}_info{} 1", Set(labels, None))?;
            }
        }
    }
    Ok(())
}

fn write_histogram(
    text: &mut String,
    name: &str,
    labels: &Labels<'_>,
    Histogram { buckets, sum }: &Histogram,
) -> fmt::Result {
    let mut count = 0;
    for (bound, more) in buckets {
        count += more;
        let bound = match bound {
            Some(micros) => Number::Seconds(seconds(*micros)).to_string(),
            None => "+Inf".to_owned(),
        };
        writeln!(text, "{name}_bucket{} {count}", Set(labels, Some(&bound)))?;
    }
    // There is a count if and only if there is a sum.
    if let Some(sum) = sum {
        let set = Set(labels, None);
        writeln!(text, "{name}_count{set} {count}")?;
        writeln!(text, "{name}_sum{set} {}", Number::Seconds(*sum))?;
    }
    Ok(())
}

/// Returns microseconds as seconds.
#[expect(clippy::cast_precision_loss, reason = "285 years of microseconds are exact")]
fn seconds(micros: u64) -> f64 {
    micros as f64 / 1e6
}

/// The labels of a sample, and the upper bound of a bucket.
struct Set<'l>(&'l Labels<'l>, Option<&'l str>);

impl fmt::Display for Set<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let labels = self.0.iter().map(|(name, value)| (*name, value.as_ref()));
        let all = labels.chain(self.1.map(|bound| ("le", bound)));
        formatter.write_char('{')?;
        for (at, (name, value)) in all.enumerate() {
            let comma = if at == 0 { "" } else { "," };
            write!(formatter, "{comma}{name}=\"{}\"", Escaped(value))?;
        }
        formatter.write_char('}')
    }
}

/// A text in which what would end it is escaped.
struct Escaped<'t>(&'t str);

impl fmt::Display for Escaped<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        for letter in self.0.chars() {
            match letter {
                '\\' => formatter.write_str("\\\\")?,
                '"' => formatter.write_str("\\\"")?,
                '\n' => formatter.write_str("\\n")?,
                // Nowhere may a line end with it.
                '\r' => formatter.write_char(' ')?,
                other => formatter.write_char(other)?,
            }
        }
        Ok(())
    }
}
