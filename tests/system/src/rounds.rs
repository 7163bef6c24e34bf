//! Rounds on real daemons: something is done to a cluster, and then an audit looks whether all is
//! as it has to be; over and over.
//!
//! They are what the test suite of Linux-HA heartbeat's clusters was, see [`Kind`]. A seed and a
//! number say all about a [`Round`], which begins on a cluster that is whole and brings each group
//! to a place that is drawn, so it can be played again alone. The audit asks the network, the
//! machines' kernels and the services' own records first, and the daemons last. Each server has a
//! container, a tunnel and a firewall, and the audit asks for the addresses from all these sides.
//!
//! A daemon that gets no processor can do nothing. So whatever must come is waited for anew after
//! the machine has stood still. No round is played twice.

mod audit;
mod fences;
mod gateway;
mod gauge;
mod host;
mod kind;
mod ledger;
mod measure;
mod play;
mod scenery;
mod sides;
mod stage;
mod tell;
mod view;

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};

use lifesign::system::clock;

pub use self::kind::{Kind, Round};
pub use self::measure::{Figures, Ratio};
pub use self::scenery::Shape;
pub use self::stage::Stage;

/// Plays rounds one after the other on one cluster, and says after each what `told` is to know: the
/// round, and what was odd about it, such as a long wait; mostly nothing.
///
/// # Errors
/// Says what went wrong in which round, all that is known of it, and how to play it again.
pub fn play(
    program: &str,
    shape: Shape,
    rounds: impl IntoIterator<Item = Round>,
    mut told: impl FnMut(&Round, &str),
) -> Result<Figures, String> {
    let mut figures = Figures::default();
    let mut stage = caught(|| Stage::build(program, shape))
        .map_err(|why| format!("the cluster does not start: {why}"))?;
    for round in rounds {
        let begun_us = clock::now().as_micros();
        drop(stage.fresh_journals());
        let played = caught(|| stage.play(&round, &mut figures));
        if let Err(why) = stage.demand_safety().and(played) {
            return Err(failure(&mut stage, &round, begun_us, &why));
        }
        let took_us = clock::now().as_micros() - begun_us;
        figures.rounds.entry(round.kind.word()).or_default().push(took_us as f64 / 1e6);
        told(&round, &std::mem::take(&mut stage.slow).join(", "));
    }
    Ok(figures)
}

/// Returns all that is to be known of a round that went wrong.
fn failure(stage: &mut Stage, round: &Round, begun_us: u64, why: &str) -> String {
    format!(
        "seed {} round {} ({}, {} of a million lost): {why}\n{}{}\n{}\nagain: cargo run --release \
         -p lifesign-system-tests -- rounds --shape {} --seed {} --from {} --rounds 1",
        round.seed,
        round.number,
        round.kind,
        round.loss_ppm,
        stage.seen(begun_us),
        stage.fresh_journals(),
        stage.told(),
        stage.shape.word(),
        round.seed,
        round.number,
    )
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
