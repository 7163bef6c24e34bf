//! Which services of a held group an operator can restart or exchange in place.

use crate::config::Service;

/// Why a restart cannot do what is asked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Unrestartable<'s> {
    /// The group has no such service, or none at all.
    Unknown,
    /// This service starts only with its group: it is promotable, or reserves a disk.
    Tied(&'s Service),
}

/// Returns how many of the `running` services stay in a restart of the one called `name`, or of
/// all. The file has the `wanted` ones.
pub fn kept<'s>(
    (running, wanted): (&'s [Service], &'s [Service]),
    name: Option<&str>,
) -> Result<usize, Unrestartable<'s>> {
    let place = |all: &[Service]| all.iter().position(|it| Some(&*it.name) == name);
    let kept = match name {
        Some(_) => place(running).or_else(|| Some(place(wanted)?.min(common(running, wanted)))),
        None if running.is_empty() && wanted.is_empty() => None,
        None if running.iter().chain(wanted).all(is_tied) => Some(0),
        None => Some(running.iter().take_while(|it| is_tied(it)).count()),
    };
    let kept = kept.ok_or(Unrestartable::Unknown)?;
    tied_after(kept, (running, wanted)).map_or(Ok(kept), |it| Err(Unrestartable::Tied(it)))
}

/// Returns whether the `wanted` services can replace the `running` ones while so many are `kept`.
pub fn is_exchangeable(kept: usize, (running, wanted): (&[Service], &[Service])) -> bool {
    kept <= common(running, wanted) && tied_after(kept, (running, wanted)).is_none()
}

fn tied_after<'s>(kept: usize, both: (&'s [Service], &'s [Service])) -> Option<&'s Service> {
    both.0.iter().skip(kept).chain(both.1.iter().skip(kept)).find(|it| is_tied(it))
}

fn is_tied(service: &Service) -> bool {
    service.replica.is_some() || service.disk().is_some()
}

fn common(running: &[Service], wanted: &[Service]) -> usize {
    let pairs = running.iter().zip(wanted);
    pairs
        .take_while(|(one, other)| one.name == other.name && is_tied(one) == is_tied(other))
        .count()
}
