//! `/health` and `/holds/GROUP`: answers for load balancers, whose status says it all.

use lifesign_control::follow::Sight;
use lifesign_control::protocol::Picture;
use lifesign_control::report::{GroupRole, Status};
use lifesign_control::verdict::{Health, judge, judge_witness};

use super::response::{Response, Status as Code};

/// What a load balancer asks.
#[derive(Clone, Copy, Debug)]
pub(super) enum Probe<'p> {
    Health,
    Holds(&'p str),
}

impl<'p> Probe<'p> {
    pub(super) fn of(path: &'p str) -> Option<Self> {
        let health = (path == "/health").then_some(Self::Health);
        path.strip_prefix("/holds/").map(Self::Holds).or(health)
    }

    /// Returns the answer. It names nothing, because it is given under any host name.
    pub(super) fn answer(self, sight: &Sight) -> Response {
        let Sight::Picture(picture) = sight else {
            return Response::said(Code::Unavailable, "the daemon does not answer");
        };
        let health = match (self, picture) {
            (Self::Health, Picture::Report(report)) => judge(report).0,
            (Self::Health, Picture::Witness(report)) => judge_witness(report).0,
            (Self::Holds(group), Picture::Report(report)) => return holds(group, report),
            (Self::Holds(_), Picture::Witness(_)) => {
                return Response::said(Code::NotFound, "a witness holds no group");
            }
        };
        let status = if health == Health::Down { Code::Unavailable } else { Code::Ok };
        Response::said(status, health.word())
    }
}

fn holds(name: &str, report: &Status) -> Response {
    match report.groups.iter().find(|group| group.name == name).map(|group| group.role) {
        Some(GroupRole::Holding | GroupRole::Offering) => {
            Response::said(Code::Ok, "this node holds the group")
        }
        Some(_) => Response::said(Code::Unavailable, "this node does not hold the group"),
        None => Response::said(Code::NotFound, "there is no such group"),
    }
}

#[cfg(test)]
mod tests {
    use lifesign_control::report::sample::good;

    use super::*;

    #[test]
    fn only_the_holder_and_a_cluster_that_serves_say_200() {
        let statuses = |sight: &Sight| {
            let paths = ["/health", "/holds/www", "/holds/mail"];
            paths.map(|path| &Probe::of(path).unwrap().answer(sight).status.line()[..3])
        };
        let seen = |holder: Option<&str>, role| {
            let mut report = good();
            (report.groups[0].holder, report.groups[0].role) = (holder.map(str::to_owned), role);
            statuses(&Sight::Picture(Picture::Report(Box::new(report))))
        };
        assert_eq!(seen(Some("alpha"), GroupRole::Holding), ["200", "200", "404"]);
        assert_eq!(seen(Some("alpha"), GroupRole::Stopping), ["200", "503", "404"]);
        assert_eq!(seen(Some("beta"), GroupRole::Idle), ["200", "503", "404"]);
        assert_eq!(seen(None, GroupRole::Idle), ["503", "503", "404"]);
        assert_eq!(statuses(&Sight::Gone(String::new())), ["503"; 3]);
    }
}
