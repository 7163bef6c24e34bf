//! The kind and the subject under which the status has an alert.

use lifesign_control::report::AlertKind as Kind;
use lifesign_control::report::evidence::kind_name;
use lifesign_core::group::GroupId;
use lifesign_core::node::LinkId;
use lifesign_host::config::Config;
use lifesign_node::alert::Alert as N;
use lifesign_node::config::Fingerprint;
use lifesign_node::everywhere::Trouble;
use lifesign_node::rehearsal::condition::Condition;

use super::Alert;

fn group_name(id: GroupId, settings: &Config) -> String {
    settings.groups.get(id.index()).map(|group| group.name.clone()).unwrap_or_default()
}

fn subject_of(condition: &Condition, settings: &Config) -> String {
    let group = condition.group.map(|id| group_name(id, settings));
    let whose = group.or_else(|| condition.member.map(|id| settings.name_of(id)));
    [kind_name(condition.kind)].into_iter().chain(whose).collect::<Vec<String>>().join("/")
}

pub(crate) fn of(alert: &Alert, settings: &Config) -> (Kind, String) {
    let (group, member) = (|id| group_name(id, settings), |id| settings.name_of(id));
    let link = |id: LinkId| settings.links.get(id.index()).iter().map(|link| &*link.name).collect();
    let network = |at| settings.networks.iter().skip(at).take(1).map(|it| &*it.name).collect();
    match alert {
        Alert::Node(alert) => of_node(*alert, settings),
        Alert::Condition(it) => (Kind::ConditionFailed, subject_of(it, settings)),
        Alert::Hazard(_, name) => (Kind::ServiceUnsafe, name.clone()),
        Alert::Disputed(id) => (Kind::GroupDisputed, group(*id)),
        Alert::ActionFailed(id) => (Kind::ActionFailed, group(*id)),
        Alert::ReplicaDegraded(id) => (Kind::ReplicaDegraded, group(*id)),
        Alert::DiskPath(disk) => (Kind::DiskPath, disk.rsplit('/').take(1).collect()),
        Alert::LossAccepted(id) => (Kind::LossAccepted, group(*id)),
        Alert::Unguarded(id) => (Kind::WatchdogUnarmed, group(*id)),
        Alert::Watchdog => (Kind::WatchdogUnarmed, String::new()),
        Alert::Addresses(id) => (Kind::AddressRefused, group(*id)),
        Alert::AddressesUnchanged(id) => (Kind::AddressUnchanged, group(*id)),
        Alert::Keepalived => (Kind::Keepalived, String::new()),
        Alert::Routing(id) => (Kind::RouteFailed, group(*id)),
        Alert::RoutesLeft(id) => (Kind::RouteLeft, group(*id)),
        Alert::InterfaceMissing(id) => (Kind::InterfaceMissing, group(*id)),
        Alert::NoCarrier(name) => (Kind::NoCarrier, name.clone()),
        Alert::InterfaceLost(name) => (Kind::InterfaceLost, name.clone()),
        Alert::NetworkInterface(_, name) => (Kind::InterfaceFailed, name.clone()),
        Alert::NetworkMove(at) => (Kind::InterfaceUnchanged, network(*at)),
        Alert::Unreachable(_, name) => (Kind::Unreachable, name.clone()),
        Alert::LeaseUncovered(name) => (Kind::LeaseIncomplete, name.clone()),
        Alert::NatUncovered => (Kind::LeaseIncomplete, String::new()),
        Alert::AbsentUncovered => (Kind::AddressUnsilenced, String::new()),
        Alert::ConnectionsUnlisted => (Kind::ConnectionsUnlisted, String::new()),
        Alert::ConnectionsLeft => (Kind::ConnectionsLeft, String::new()),
        Alert::LinkUnopened(id) => (Kind::LinkUnopened, link(*id)),
        Alert::LinkWaits(id) => (Kind::LinkWaits, link(*id)),
        Alert::Loop(id) => (Kind::LinkLoop, link(*id)),
        Alert::Impostor(id) => (Kind::Impostor, link(*id)),
        Alert::Multicast(id) => (Kind::MulticastLost, link(*id)),
        Alert::Port(id, _) => (Kind::SerialPort, link(*id)),
        Alert::Dongle(id, _) => (Kind::Dongle, link(*id)),
        Alert::OneWay(id, way) => (Kind::OneWay, format!("{}/{}", member(*id), link(*way))),
        Alert::Redundancy(id) => (Kind::RedundancyLost, member(*id)),
        Alert::Flapping(id) => (Kind::Flapping, member(*id)),
        Alert::ShortPromises(id) => (Kind::ShortPromises, member(*id)),
        Alert::WrongTags => (Kind::WrongSignatures, String::new()),
        Alert::OldKeys => (Kind::KeysWrong, String::new()),
        Alert::OtherSettings(id) => (Kind::ConfigDiffers, member(*id)),
        Alert::SettingsUnusable => (Kind::ConfigUnusable, String::new()),
        Alert::OldLines => (Kind::StateWrong, "lines".to_owned()),
        Alert::Unrecorded => (Kind::StateUnsaved, "started".to_owned()),
        Alert::Client(name) => (Kind::ClientFailed, name.clone()),
        Alert::Undelivered(_, name) => (Kind::NotifyFailed, name.clone()),
        Alert::RecordingGaps | Alert::RecordingLost => (Kind::RecordingIncomplete, String::new()),
        Alert::ClockSlewed => (Kind::ClockSlewed, String::new()),
        Alert::LogLost => (Kind::LogIncomplete, String::new()),
        Alert::Unsupervised => (Kind::SupervisorUninformed, String::new()),
        Alert::SupervisorUnaware => (Kind::SupervisorUninformed, String::new()),
        Alert::SupervisorDead => (Kind::SupervisorDead, String::new()),
        Alert::ExecutorDead => (Kind::ExecutorDead, String::new()),
        Alert::CannotWait => (Kind::CannotWait, String::new()),
    }
}

#[deny(clippy::wildcard_enum_match_arm, reason = "each alert has a kind")]
fn of_node(alert: N, settings: &Config) -> (Kind, String) {
    let (group, member) = (|id| group_name(id, settings), |id| settings.name_of(id));
    let pair = |id, node| format!("{}/{}", group(id), member(node));
    let service = |id, at| settings.service_name(id, at);
    match alert {
        N::ServiceFailed(id, at, _) => (Kind::ServiceFailed, service(id, at)),
        N::ServiceUnanswered(id, at) => (Kind::ServiceUnanswered, service(id, at)),
        N::ServiceUnmonitored(id, at) => (Kind::ServiceUnmonitored, service(id, at)),
        N::ServiceRestarted(id, at) => (Kind::ServiceRestarted, service(id, at)),
        N::ServiceDegraded(id, at) => (Kind::ServiceDegraded, service(id, at)),
        N::Everywhere(program, trouble) => of_everywhere(program, trouble, settings),
        N::Stray(id, at) | N::RunsTwice(id, at) => (Kind::ServiceStray, service(id, at)),
        N::GroupFailed(id) => (Kind::GroupFailed, group(id)),
        N::ActionBlocked(id) => (Kind::ActionBlocked, group(id)),
        N::CheckUnanswered(id, _) => (Kind::CheckUnanswered, group(id)),
        N::WeightLost(id) => (Kind::WeightLost, group(id)),
        N::Unready(id) => (Kind::NotReady, group(id)),
        N::Damped(id) => (Kind::MovesUsedUp, group(id)),
        N::Untaken(id) => (Kind::NoReadyNode, group(id)),
        N::ReplicaFailed(id, _) => (Kind::ReplicaFailed, group(id)),
        N::ReplicaPromoted(id) => (Kind::ReplicaPromoted, group(id)),
        N::ReplicaDown(id) => (Kind::ReplicaDown, group(id)),
        N::Replication(id, node, _) => (Kind::ReplicaBehind, pair(id, node)),
        N::ReplicationUnknown(id) => (Kind::ReplicationUnknown, group(id)),
        N::Overruled(id) => (Kind::ReplicaOverruled, group(id)),
        N::Barred(id) => (Kind::ReplicaBarred, group(id)),
        N::Objection(id, _) => (Kind::PromotionWaits, group(id)),
        N::NoFloor(id, node) => (Kind::FloorUnsupported, pair(id, node)),
        N::FloorMissing(id, node) => (Kind::FloorMissing, pair(id, node)),
        N::Unmet(id, node) => (Kind::PeerUnmet, pair(id, node)),
        N::Unfenceable(id, node) => (Kind::NoFence, pair(id, node)),
        N::FenceFailed(id, node, _) => (Kind::FenceFailed, pair(id, node)),
        N::ResetFailed(id, node, ..) => (Kind::ResetFailed, pair(id, node)),
        N::LeftOff(id, _) => (Kind::LeftOff, member(id)),
        N::UnfencingFailed(_) => (Kind::UnfencingFailed, String::new()),
        N::UnfencingWaits(id) => (Kind::UnfencingWaits, group(id)),
        N::LineUntested(id) => (Kind::ResetLineUntested, member(id)),
        N::LineBroken(id) => (Kind::ResetLineBroken, member(id)),
        N::Unfed(id) => (Kind::WatchdogUnfed, group(id)),
        N::Conflict(id) => (Kind::AddressConflict, group(id)),
        N::Killed(id) => (Kind::DaemonKilled, member(id)),
        N::Doubled(id) => (Kind::MemberDoubled, member(id)),
        N::NoVote(id) => (Kind::NoVote, member(id)),
        N::QuorumDisk(_) => (Kind::QuorumDisk, String::new()),
        N::FileWrong => (Kind::FileWrong, String::new()),
        N::OtherBindings(id) => (Kind::ConfigDiffers, member(id)),
        N::OtherWitness(id) => (Kind::WitnessDiffers, member(id)),
        N::SettingsUnknown => (Kind::ConfigUnknown, String::new()),
        N::TokensUnsaved => (Kind::StateUnsaved, "tokens".to_owned()),
        N::RecordUnsaved => (Kind::StateUnsaved, "settings".to_owned()),
        N::AdminStateUnsaved => (Kind::StateUnsaved, "word".to_owned()),
        N::LinesUnsaved => (Kind::StateUnsaved, "lines".to_owned()),
        N::FloorsUnsaved => (Kind::StateUnsaved, "floors".to_owned()),
        N::StampsUnsaved => (Kind::StateUnsaved, "stamps".to_owned()),
        _ => (Kind::Unknown, String::new()),
    }
}

fn of_everywhere(program: Fingerprint, trouble: Trouble, settings: &Config) -> (Kind, String) {
    let kind = match trouble {
        Trouble::Failed(_) | Trouble::Unstopped => Kind::ServiceFailed,
        Trouble::Unanswered => Kind::ServiceUnanswered,
        Trouble::Degraded => Kind::ServiceDegraded,
        Trouble::Unmonitored => Kind::ServiceUnmonitored,
        Trouble::Restarted => Kind::ServiceRestarted,
    };
    (kind, crate::node::everywhere_subject(program, settings).unwrap_or_default())
}
