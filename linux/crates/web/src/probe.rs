//! Answers for load balancers, whose status says it all.

use lifesign_control::follow::Sight;
use lifesign_control::protocol::Picture;
use lifesign_control::report::{GroupRole, Status};
use lifesign_control::verdict::{Health, judge, judge_witness};
use lifesign_host::config::health_check::MAX_LAG;
use lifesign_host::config::value::span_said;

use super::response::{Response, Status as Code};

/// What a load balancer asks.
#[derive(Clone, Copy, Debug)]
pub(super) enum Probe<'p> {
    Health,
    /// Whether this node has a role for the group with this name.
    Group(Role<'p>, &'p str),
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Role<'p> {
    Holder,
    Primary,
    /// With the query, which may say how much it may lag.
    Standby(&'p str),
}

impl<'p> Probe<'p> {
    pub(super) fn of(path: &'p str, query: &'p str) -> Option<Self> {
        match path.strip_prefix('/')?.split_once('/') {
            Some(("holds", group)) => Some(Self::Group(Role::Holder, group)),
            Some(("primary", group)) => Some(Self::Group(Role::Primary, group)),
            Some(("replica", group)) => Some(Self::Group(Role::Standby(query), group)),
            _ => (path == "/health").then_some(Self::Health),
        }
    }

    /// Returns the answer. It names nothing, because it is given under any host name.
    pub(super) fn answer(self, sight: &Sight) -> Response {
        let Sight::Picture(picture) = sight else {
            return Response::said(Code::Unavailable, "the daemon does not answer");
        };
        let health = match (self, picture) {
            (Self::Health, Picture::Report(report)) => judge(report).0,
            (Self::Health, Picture::Witness(report)) => judge_witness(report).0,
            (Self::Group(role, name), Picture::Report(report)) => {
                let (status, why) = role.of(name, report);
                return Response::said(status, why);
            }
            (Self::Group(..), Picture::Witness(_)) => {
                return Response::said(Code::NotFound, "a witness holds no group");
            }
        };
        let status = if health == Health::Down { Code::Unavailable } else { Code::Ok };
        Response::said(status, health.word())
    }
}

impl Role<'_> {
    fn of(self, name: &str, report: &Status) -> (Code, &'static str) {
        let Some(group) = report.groups.iter().find(|group| group.name == name) else {
            return (Code::NotFound, "there is no such group");
        };
        let holds = matches!(group.role, GroupRole::Holding | GroupRole::Offering);
        let is_unserved = report.evidence.iter().any(|it| it.is_unserved(name));
        let replicas = report.overview.replicas.iter().filter(|it| it.group == name);
        let own = replicas.clone().find(|it| it.node == report.node);
        match self {
            Self::Holder if holds => (Code::Ok, "this node holds the group"),
            Self::Holder => (Code::Unavailable, "this node does not hold the group"),
            _ if replicas.count() == 0 => (Code::NotFound, "the group has no promotable service"),
            Self::Primary if !holds => (Code::Unavailable, "this node is not the primary"),
            Self::Primary if is_unserved => (Code::Unavailable, "the primary does not serve"),
            Self::Primary => (Code::Ok, "this node is the primary"),
            Self::Standby(query) => match (max_lag_ms(query), own.and_then(|it| it.read_lag_ms)) {
                (None, _) => (Code::BadRequest, "the query is wrong; write it as ?max_lag=30s"),
                (_, None) => (Code::Unavailable, "this node is no standby that keeps up"),
                (Some(most), Some(lag)) if lag < most => (Code::Ok, "this node is a standby"),
                _ => (Code::Unavailable, "the standby lags"),
            },
        }
    }
}

fn max_lag_ms(query: &str) -> Option<u64> {
    let given = || span_said(query.strip_prefix("max_lag=")?).ok();
    Some(if query.is_empty() { MAX_LAG } else { given()? }.as_millis())
}

#[cfg(test)]
mod tests {
    use lifesign_control::report::replication::ReplicaReport;
    use lifesign_control::report::sample::good;

    use super::*;

    #[test]
    fn only_the_holder_and_a_cluster_that_serves_say_200() {
        let statuses = |sight: &Sight| {
            let paths = ["/health", "/holds/www", "/holds/mail"];
            paths.map(|path| &Probe::of(path, "").unwrap().answer(sight).status.line()[..3])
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

    #[test]
    fn a_standby_says_200_within_its_lag_and_the_primary_alone_as_such() {
        let seen = |role, read_lag_ms| {
            let mut report = good();
            report.groups[0].role = role;
            report.overview.replicas.push(ReplicaReport {
                group: "www".to_owned(),
                node: report.node.clone(),
                role: String::new(),
                promoted: role == GroupRole::Holding,
                joining: false,
                lag_ms: Some(0),
                failover: None,
                remote: false,
                read_lag_ms,
            });
            let sight = Sight::Picture(Picture::Report(Box::new(report)));
            let queries = ["", "max_lag=1m", "lag=16MB"].map(|it| ("/replica/www", it));
            let asked = [("/primary/www", "")].into_iter().chain(queries);
            let answers = asked.map(|it| Probe::of(it.0, it.1).unwrap().answer(&sight));
            answers.map(|it| &it.status.line()[..3]).collect::<Vec<_>>()
        };
        assert_eq!(seen(GroupRole::Holding, None), ["200", "503", "503", "400"]);
        assert_eq!(seen(GroupRole::Stopping, None), ["503", "503", "503", "400"]);
        assert_eq!(seen(GroupRole::Idle, Some(9000)), ["503", "200", "200", "400"]);
        assert_eq!(seen(GroupRole::Idle, Some(10_000)), ["503", "503", "200", "400"]);
        let plain = Sight::Picture(Picture::Report(Box::new(good())));
        assert_eq!(Probe::of("/primary/www", "").unwrap().answer(&plain).status, Code::NotFound);
    }
}
