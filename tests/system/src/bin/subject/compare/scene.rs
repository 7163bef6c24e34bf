//! What happens to the servers, the same for each contender.

use std::io;
use std::process::{Child, Command, Stdio};
use std::thread;
use std::time::Duration;

use lifesign::lab::machine::Machine;

use super::contender::{SERVERS, WITNESS};
use super::course::{Course, Failure};

/// A thing that happens to the holder of the address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scene {
    /// Everything on it dies at once, and its cables are pulled.
    Crash,
    /// It gives the address away in good order.
    Switchover,
    /// It and the other server do not hear each other on any network.
    Split,
    /// Everything on it stands still for seconds, then goes on.
    Frozen,
    /// Everything on it stands still for a moment.
    Restless,
    /// So does everything on the other server and on the quorum server.
    Paused,
    /// Processes without end want the processors.
    Busy,
}

/// What was measured in one round of a scene, from the harm until all is repaired.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Measured {
    /// The longest time in which the client was not answered.
    pub(crate) outage_us: u64,
    /// For how long two servers answered on the wire.
    pub(crate) two_holders_us: u64,
    /// How often another server than the last one began to answer.
    pub(crate) moves: usize,
}

impl Scene {
    pub(crate) const ALL: [Self; 7] = [
        Self::Crash,
        Self::Switchover,
        Self::Split,
        Self::Frozen,
        Self::Restless,
        Self::Paused,
        Self::Busy,
    ];

    /// What is played where no scene is named.
    pub(crate) const USUAL: [Self; 6] =
        [Self::Crash, Self::Switchover, Self::Split, Self::Frozen, Self::Restless, Self::Paused];

    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Crash => "crash",
            Self::Switchover => "switchover",
            Self::Split => "split",
            Self::Frozen => "frozen",
            Self::Restless => "restless",
            Self::Paused => "paused",
            Self::Busy => "busy",
        }
    }

    pub(crate) fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|scene| scene.name() == name)
    }

    /// Plays the scene once and returns what was measured.
    pub(crate) fn play(
        self,
        course: &mut Course,
        (round, rounds): (u64, u64),
    ) -> Result<Measured, Failure> {
        let holder = course.holder().ok_or("nobody or more than one holds the address")?;
        course.await_phase(holder, (real(round) + 0.5) / real(rounds))?;
        let begun_us = course.cluster.lab().now_us();
        self.harm(course, holder)?;
        course.await_ready()?;
        Ok(course.measure(begun_us, holder))
    }

    fn harm(self, course: &mut Course, holder: &'static str) -> Result<(), Failure> {
        let other = if holder == SERVERS[0] { SERVERS[1] } else { SERVERS[0] };
        match self {
            Self::Crash => {
                course.cluster.lab_mut().crash(holder);
                course.await_settled()?;
                course.bring_back(holder)?;
            }
            Self::Switchover => {
                course.contender.hand_over(&course.cluster, holder, other)?;
                course.await_settled()?;
                if !course.cluster.is_running(holder) {
                    course.contender.start_server(&mut course.cluster, holder)?;
                }
            }
            Self::Split => {
                course.cluster.lab().cut(holder, other);
                thread::sleep(HARM);
                course.cluster.lab().heal();
            }
            Self::Frozen => {
                course.cluster.lab_mut().machine(holder).stall(HARM)?;
            }
            Self::Restless => {
                course.cluster.lab_mut().machine(holder).stall(MOMENT)?;
                thread::sleep(REST);
            }
            Self::Paused => {
                let mut all = Vec::new();
                for name in [other, WITNESS, holder] {
                    all.extend(course.cluster.lab_mut().machine(name).process_ids()?);
                }
                Machine::stall_processes(all, MOMENT)?;
            }
            Self::Busy => {
                let busy = (0..BUSY_PROCESSES).map(|_| Busy::start());
                let busy = busy.collect::<io::Result<Vec<_>>>()?;
                thread::sleep(REST);
                drop(busy);
            }
        }
        Ok(())
    }
}

/// A process that does nothing but keep a processor busy; dropping it ends it.
struct Busy(Child);

impl Busy {
    fn start() -> io::Result<Self> {
        let mut command = Command::new("sh");
        command.args(["-c", "while :; do :; done"]).stdin(Stdio::null());
        lifesign::lab::namespace::end_with_starter(&mut command);
        command.spawn().map(Self)
    }
}

impl Drop for Busy {
    fn drop(&mut self) {
        // One that cannot be killed has ended, and waiting for it cannot fail then.
        drop((self.0.kill(), self.0.wait()));
    }
}

/// For how long a holder stands still, and the servers do not hear each other.
const HARM: Duration = Duration::from_secs(3);

/// For how long a restless machine stands still.
const MOMENT: Duration = Duration::from_millis(30);

/// The time from one such moment to the next: there are ten a minute.
const REST: Duration = Duration::from_secs(6);

const BUSY_PROCESSES: usize = 16;

pub(crate) fn milliseconds(us: u64) -> f64 {
    real(us) / 1_000.0
}

#[expect(clippy::cast_precision_loss, reason = "all that is measured is far below 2^53")]
pub(crate) fn real(count: u64) -> f64 {
    count as f64
}
