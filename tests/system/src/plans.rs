//! Plans on real daemons. A seed draws a [`Plan`]: the shape of a cluster, and what happens to it.
//!
//! A *round* does one thing to a cluster that is whole, and knows who is to hold what meanwhile;
//! see [`Kind`]. In a *storm*, [accidents](Accident) and edits of the files overlap, and the
//! cluster has to become whole once all are mended. At no time may two servers answer for an
//! address, or a guarded service run twice.
//!
//! The audit asks the network, the machines' kernels and the services' own records first, and the
//! daemons last. Each server has a container, a tunnel and a firewall, and the audit asks for the
//! addresses from all these sides.
//!
//! A daemon that gets no processor can do nothing. So whatever must come is waited for anew after
//! the machine has stood still. No step is played twice.

mod audit;
mod database;
mod draw;
mod fences;
mod files;
mod gateway;
mod gauge;
mod host;
mod kind;
mod ledger;
mod measure;
mod plan;
mod round;
mod scenery;
mod shape;
mod sides;
mod stage;
mod storm;
mod tell;
mod view;

use std::any::Any;
use std::fs;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;

use lifesign::system::clock;

pub use self::kind::Kind;
use self::kind::Round;
pub use self::measure::{Figures, Ratio};
pub use self::plan::{Accident, Edit, Group, Manner, Member, Part, Plan, Step};
pub use self::shape::{Database, Shape, Voters};
use self::stage::Outcome;
pub use self::stage::Stage;

/// The name of a plan among its logs.
pub const PLAN_FILE: &str = "plan.toml";

/// Plays a plan in the caller's namespaces, and leaves it in the folder `logs` with all that was
/// written meanwhile. After each step, `told` hears what was odd about it, such as a long wait.
///
/// # Errors
/// Says what went wrong in which step, all that is known of it, and how to play it again.
pub fn play(
    program: &str,
    plan: &Plan,
    logs: &Path,
    mut told: impl FnMut(&Step, &str),
) -> Result<Figures, String> {
    let file = logs.join(PLAN_FILE);
    let kept = fs::create_dir_all(logs).and_then(|()| fs::write(&file, plan.to_string()));
    kept.map_err(|error| format!("{}: {error}", file.display()))?;
    let (mut stage, mut figures) = (Stage::build(program, plan.shape), Figures::default());
    let mut begun_us = 0;
    let played = caught(|| {
        stage.begin()?;
        for (step, number) in plan.steps.iter().zip(1..) {
            if !stage.storm.is_on {
                begun_us = clock::now().as_micros();
                drop(stage.fresh_journals());
            }
            let played = caught(|| stage.take(step, &mut figures));
            stage.demand_safety().and(played).map_err(|why| format!("step {number}: {why}"))?;
            told(step, &std::mem::take(&mut stage.slow).join(", "));
        }
        stage.audit_archive();
        Ok(figures)
    });
    let played = played.map_err(|why| {
        let (seen, journals) = (stage.seen(begun_us), stage.fresh_journals());
        format!(
            "{why}\n{seen}{journals}\n{}\n{why}\nagain: cargo run --release -p \
             lifesign-system-tests -- plan {}",
            stage.told(),
            file.display()
        )
    });
    let kept = stage.keep_logs(logs).map_err(|error| format!("{}: {error}", logs.display()));
    played.and_then(|figures| kept.map(|()| figures))
}

impl Stage {
    fn take(&mut self, step: &Step, figures: &mut Figures) -> Outcome {
        match *step {
            Step::Round { kind, pick } => return self.play(&Round::new(kind, pick), figures),
            Step::Gather { member } => return self.gather(member.name()),
            Step::Wait { ms } => return self.watch(ms),
            Step::Audit => return self.end_storm(),
            Step::Cause(accident) => self.cause(accident),
            Step::Mend(accident) => self.mend(accident),
        }
        Ok(())
    }
}

/// Makes a panic of what a trial does an error like any other.
fn caught<T>(body: impl FnOnce() -> Result<T, String>) -> Result<T, String> {
    catch_unwind(AssertUnwindSafe(body)).unwrap_or_else(|panic| Err(said(panic.as_ref())))
}

fn said(panic: &(dyn Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().cloned();
    text.or_else(|| panic.downcast_ref::<&str>().map(|text| (*text).to_owned()))
        .unwrap_or_else(|| "a panic".to_owned())
}
