//! The test of a line: round-trip times, throughput, garbage, and the dongle's clock.

use std::fmt::Write;
use std::path::Path;

use lifesign_core::dongle::{self, Info, MAX_ECHO_LEN, MAX_MESSAGE_LEN, Reply};
use lifesign_core::stream::line_len;
use lifesign_core::time::Duration;
use lifesign_os::clock;
use lifesign_os::text::{Page, Paint};
use serde::Serialize;

use super::client::{Client, Received, Timed};
use super::line::{COMMON_SPEEDS, Line};
use super::measure::{Rate, Reading, Spans, step};
use super::{Absence, DongleError};

/// The sizes of the test messages, in bytes.
const SIZES: [usize; 4] = [1, 32, 100, MAX_ECHO_LEN];
/// The interval between readings of the dongle's clock.
const EACH: Duration = Duration::from_millis(100);

/// The time for which a clock is assumed to run evenly; the longest one that agrees with the
/// readings is used.
const WINDOWS_MS: [u64; 2] = [10_000, 2000];

/// The result of a test.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Trial {
    /// The device.
    pub device: String,
    /// Its speed in baud, unless it is a socket.
    pub speed: Option<u32>,
    /// The results for messages of each size.
    pub sizes: Vec<Size>,
    /// The throughput in payload bytes per second, in both directions, with one message at a time.
    pub bytes_per_second: f64,
    /// Runs of bytes that are not a message.
    pub garbage: u64,
    /// Frames of servers that passed by.
    pub frames: u64,
    /// The dongle's clock, if there were enough readings.
    pub clock: Option<ClockTrial>,
    /// What is wrong, as sentences.
    pub faults: Vec<String>,
}

/// The results for messages of one size.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Size {
    /// The payload size in bytes.
    pub bytes: usize,
    /// How many were sent.
    pub sent: usize,
    /// How many did not come back.
    pub lost: usize,
    /// How many came back changed.
    pub wrong: usize,
    /// The median round-trip time.
    pub median_ms: f64,
    /// The 99th percentile of round-trip times.
    pub p99_ms: f64,
}

/// The rate of a dongle's clock, compared with that of this machine.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct ClockTrial {
    /// How much faster it runs, in millionths.
    pub error_ppm: f64,
    /// How far the true rate can be from that.
    pub uncertainty_ppm: f64,
    /// The largest error that the settings allow, in millionths.
    pub allowed_ppm: Option<u32>,
    /// Whether the error is within that limit; `None` if the test was too short to tell.
    pub is_within: Option<bool>,
}

/// Tests the line to the dongle at `device` for `span`. `allowed` is the largest error of a clock
/// in the settings, in millionths.
///
/// # Errors
/// The device cannot be used, or no dongle answers; then the error says what else is at the other
/// end.
pub fn run(
    device: &Path,
    speed: u32,
    span: Duration,
    allowed: Option<u32>,
) -> Result<Trial, DongleError> {
    let mut client = Client::new(Line::open(device, speed)?);
    match client.info() {
        Ok(_) => {}
        Err(DongleError::NoAnswer { heard, .. }) => return Err(search(client, heard)),
        Err(error) => return Err(error),
    }
    let before = client.received();
    let measurements = Measurements::run(&mut client, span)?;
    Ok(measurements.evaluate(&client, before, allowed))
}

/// Searches for the right speed after a missing answer, and returns what was found.
fn search(client: Client, heard: Received) -> DongleError {
    let absence = Absence::of(heard);
    let error = client.no_answer();
    let line = client.line();
    let (path, Some(speed)) = (line.path().to_owned(), line.speed()) else { return error };
    if matches!(absence, Absence::Loopback | Absence::Server) {
        return error;
    }
    drop(client);
    for other in COMMON_SPEEDS.into_iter().filter(|other| *other != speed) {
        let Ok(line) = Line::open(&path, other) else { continue };
        let mut client = Client::new(line);
        // The first request may fail because of data that was sent at the other speed, so there are
        // two.
        if (0..2).any(|_| matches!(client.reading(), Ok(Some(_)))) {
            return DongleError::Failed(format!(
                "the dongle on {} answers at {other} baud, not at {speed}: use --speed {other}, \
                 and write `speed = {other}` in the configuration",
                path.display()
            ));
        }
        if Absence::of(client.received()) == Absence::Server {
            return DongleError::Failed(format!(
                "heartbeats arrive on {} at {other} baud, not at {speed}: the speed is wrong, and \
                 a node is at the other end",
                path.display()
            ));
        }
    }
    error
}

/// The measurements of a test.
#[derive(Debug, Default)]
struct Measurements {
    times: [Vec<Duration>; SIZES.len()],
    sent: [usize; SIZES.len()],
    wrong: [usize; SIZES.len()],
    readings: Vec<ClockReading>,
    /// The total time of all echoes.
    spent: Duration,
}

impl Measurements {
    fn run(client: &mut Client, span: Duration) -> Result<Self, DongleError> {
        let mut measurements = Self::default();
        let end = clock::now() + span;
        let mut due = clock::now();
        let mut number = 0_u16;
        loop {
            let now = clock::now();
            if now.has_reached(due) || now.has_reached(end) {
                due = now + EACH;
                if let Some(read) = client.reading()? {
                    measurements.readings.push(ClockReading::new(client.line(), &read));
                }
                // The clock is read at the very end, because the time between the first and the
                // last reading counts.
                if now.has_reached(end) {
                    return Ok(measurements);
                }
            }
            measurements.echo(client, number)?;
            number = number.wrapping_add(1);
        }
    }

    fn echo(&mut self, client: &mut Client, number: u16) -> Result<(), DongleError> {
        let at = usize::from(number) % SIZES.len();
        let test_data = test_data(number, SIZES[at]);
        self.sent[at] += 1;
        let begun = clock::now();
        match client.echo(number, &test_data)? {
            Some(Timed { asked, answered, answer: true }) => {
                self.times[at].push(answered.since(asked));
            }
            Some(_) => self.wrong[at] += 1,
            None => {}
        }
        self.spent = self.spent + clock::now().since(begun);
        Ok(())
    }

    fn evaluate(self, client: &Client, before: Received, allowed: Option<u32>) -> Trial {
        let mut sizes = Vec::new();
        let mut carried = 0;
        for (at, times) in self.times.into_iter().enumerate() {
            let returned = times.len();
            carried += 2 * SIZES[at] * returned;
            let spans = Spans::new(times);
            sizes.push(Size {
                bytes: SIZES[at],
                sent: self.sent[at],
                lost: self.sent[at] - returned - self.wrong[at],
                wrong: self.wrong[at],
                median_ms: millis(spans.percentile(50)),
                p99_ms: millis(spans.percentile(99)),
            });
        }
        let readings = ClockReading::readings(&self.readings);
        let step = step(&readings);
        // The rate of a clock without a crystal changes while it warms up.
        let windows = WINDOWS_MS.into_iter().map(Duration::from_millis);
        let rate = Rate::of(&readings, step)
            .or_else(|| windows.into_iter().find_map(|it| Rate::over(&readings, step, it)));
        let pairs = readings.windows(2);
        let has_restarted = pairs.into_iter().any(|pair| pair[1].far < pair[0].far);
        let clock = rate.map(|rate| ClockTrial {
            error_ppm: rate.middle(),
            uncertainty_ppm: rate.uncertainty(),
            allowed_ppm: allowed,
            is_within: allowed.and_then(|allowed| rate.is_within(allowed)),
        });
        let heard = client.received();
        let mut trial = Trial {
            device: client.line().path().display().to_string(),
            speed: client.line().speed(),
            sizes,
            bytes_per_second: carried as f64 * 1e6 / self.spent.as_micros().max(1) as f64,
            garbage: heard.garbage - before.garbage,
            frames: heard.frames - before.frames,
            clock,
            faults: Vec::new(),
        };
        trial.faults = trial.find_faults(has_restarted);
        trial
    }
}

/// Returns test data that differs for each message, and contains bytes with no bit and with all
/// bits set.
fn test_data(number: u16, len: usize) -> Vec<u8> {
    let [low, high] = number.to_le_bytes();
    let bytes = [0x00, 0xff, 0x55, 0xaa, low, high, 0x0d, 0x11, 0x13, 0x1a];
    bytes.into_iter().cycle().skip(usize::from(low)).take(len).collect()
}

/// A reading of the dongle's clock, with the shortest times that request and answer need on the
/// line.
#[derive(Clone, Copy, Debug)]
struct ClockReading {
    reading: Reading,
    out: Duration,
    back: Duration,
}

impl ClockReading {
    fn new(line: &Line, read: &Timed<Info>) -> Self {
        let Timed { asked, answered, answer } = read;
        let mut buffer = [0; MAX_MESSAGE_LEN];
        let len = dongle::encode(&Reply::Info(answer.clone()), &mut buffer).unwrap_or(0);
        // The speed of adapters is a few percent off, and they deliver a byte before its stop bit.
        let least = |len: usize| line.line_time(len.saturating_sub(3)).scaled(95, 100);
        let reading = Reading { asked: *asked, answered: *answered, far: answer.uptime };
        Self { reading, out: least(line_len(QUESTION_LEN)), back: least(line_len(len)) }
    }

    /// Returns the readings with narrower limits for the time of each.
    ///
    /// The dongle reads its clock after the request has arrived and before the answer is sent, and
    /// both need time on the line. That narrows the limits. But if any answer came sooner than the
    /// speed of the line allows, the line is a pseudo-terminal, and the limits stay.
    fn readings(all: &[Self]) -> Vec<Reading> {
        let is_line =
            all.iter().all(|it| it.reading.answered.since(it.reading.asked) >= it.out + it.back);
        let narrowed = |it: &Self| Reading {
            asked: it.reading.asked + it.out,
            answered: it.reading.answered - it.back,
            far: it.reading.far,
        };
        all.iter().map(|it| if is_line { narrowed(it) } else { it.reading }).collect()
    }
}

/// The length of the shortest request.
const QUESTION_LEN: usize = 2;

fn millis(span: Duration) -> f64 {
    span.as_micros() as f64 / 1000.0
}

impl Trial {
    /// Returns whether nothing is wrong.
    #[must_use]
    pub fn is_good(&self) -> bool {
        self.faults.is_empty()
    }

    fn find_faults(&self, has_restarted: bool) -> Vec<String> {
        let mut faults = Vec::new();
        let sum = |of: fn(&Size) -> usize| self.sizes.iter().map(of).sum::<usize>();
        let (sent, lost, wrong) = (sum(|it| it.sent), sum(|it| it.lost), sum(|it| it.wrong));
        if lost + wrong > 0 {
            faults
                .push(format!("{lost} of {sent} messages were lost and {wrong} came back changed"));
        }
        if self.garbage > 0 {
            let garbage = self.garbage;
            faults
                .push(format!("{garbage} byte sequences were not a message: noise, or lost bytes"));
        }
        let Some(clock) = self.clock else {
            let why = if has_restarted {
                "the dongle has restarted during the test: see `lifesign dongle log`"
            } else {
                "the dongle's clock could not be measured: too few answers, or it runs unevenly"
            };
            faults.push(why.to_owned());
            return faults;
        };
        if let (Some(false), Some(allowed)) = (clock.is_within, clock.allowed_ppm) {
            faults.push(format!(
                "the dongle's clock is {:+.0} ppm off, but the configuration allows only {allowed} \
                 ppm: raise clock_error",
                clock.error_ppm
            ));
        }
        faults
    }

    /// Returns the page as text.
    #[must_use]
    pub fn render(&self, page: Page) -> String {
        let speed = self.speed.map(|speed| format!(" at {speed} baud")).unwrap_or_default();
        let mut text = format!("{}{speed}, round trips:\n", self.device);
        let head = "     bytes      sent      lost     wrong   median ms      p99 ms";
        let _ = writeln!(text, "{}", page.paint(Paint::Heading, head));
        for size in &self.sizes {
            let Size { bytes, sent, lost, wrong, median_ms, p99_ms } = size;
            let _ = writeln!(
                text,
                "  {bytes:>8}  {sent:>8}  {lost:>8}  {wrong:>8}  {median_ms:>10.3}  {p99_ms:>10.3}"
            );
        }
        let _ = writeln!(
            text,
            "  {:.0} bytes/s of payload; garbage {}; frames of nodes {}",
            self.bytes_per_second, self.garbage, self.frames
        );
        if let Some(clock) = self.clock {
            let ClockTrial { error_ppm, uncertainty_ppm, .. } = clock;
            let _ = write!(text, "  clock {error_ppm:+.0} ppm, to within {uncertainty_ppm:.0}");
            text.push_str(&match (clock.allowed_ppm, clock.is_within) {
                (Some(allowed), Some(true)) => {
                    format!("; within the {allowed} ppm that the configuration allows")
                }
                (Some(allowed), Some(false)) => {
                    format!("; outside the {allowed} ppm that the configuration allows")
                }
                (Some(allowed), None) => {
                    format!(
                        "; a longer test is needed to compare it with the {allowed} ppm that the \
                         configuration allows"
                    )
                }
                (None, _) => String::new(),
            });
            text.push('\n');
        }
        for fault in &self.faults {
            let _ = writeln!(text, "{} {fault}", page.paint(Paint::Bad, "error:"));
        }
        if self.is_good() {
            let _ = writeln!(text, "{}", page.paint(Paint::Good, "GOOD: the line works"));
        }
        text
    }
}
