//! The released view of an engine, and the replay that has one.

use core::fmt;

use lifesign_control::explain::Explanation;
use lifesign_control::report::AgreementReport;
use lifesign_control::view::{self, Surroundings};
use lifesign_core::admin::AdminCommand;
use lifesign_core::engine::Engine;
use lifesign_core::engine::Event;
use lifesign_core::engine::Obstacle;
use lifesign_core::engine::Supplement;
use lifesign_core::group::GroupId;
use lifesign_core::group::Reason;
use lifesign_core::node::NodeId;
use lifesign_core::time::Instant;
use lifesign_host::state::recording::block::Origin;
use lifesign_host::state::recording::entry::{Entry, Start};
use lifesign_node::outlook::Prospects;
use lifesign_tools::replay::moment::Moment;
use lifesign_tools::replay::player::{self, Counts, Difference, Step};
use lifesign_tools::replay::segment::{self, Entries, ReadError};

use super::report::{GroupReport, PeerReport, QuorumReport, Report, convert};
use super::settings::{Group, Settings};

/// An engine with everything that is needed to describe it.
#[derive(Clone, Copy)]
pub struct View<'v> {
    /// The settings.
    pub settings: &'v Settings,
    /// The engine.
    pub engine: &'v Engine,
    /// Facts from outside the engine.
    pub around: &'v dyn Surroundings,
}

impl View<'_> {
    fn with<T>(&self, ask: impl FnOnce(view::View<'_>) -> T) -> T {
        ask(view::View {
            settings: &self.settings.inner(),
            engine: self.engine,
            around: self.around,
        })
    }

    pub fn agreement_report(&self) -> AgreementReport {
        self.with(|view| view.agreement_report())
    }

    pub fn peer_report(&self, node: NodeId, now: Instant) -> PeerReport {
        self.with(|view| convert(&view.peer_report(node, now)))
    }

    pub fn report(&self, now: Instant) -> Report {
        self.with(|view| convert(&view.report(now)))
    }

    pub fn quorum_report(&self) -> QuorumReport {
        self.with(|view| convert(&view.quorum_report()))
    }

    pub const fn me(&self) -> NodeId {
        self.engine.config().me
    }

    pub fn event_text(&self, event: &Event) -> Option<String> {
        self.with(|view| view.event_text(event))
    }

    pub fn saying_text(&self, saying: &AdminCommand) -> String {
        self.with(|view| view.saying_text(saying))
    }

    pub fn standby_text(&self, group: Option<GroupId>) -> String {
        self.with(|view| view.standby_text(group))
    }

    pub fn takeover_text(&self, group: Option<GroupId>) -> String {
        self.with(|view| view.takeover_text(group))
    }

    pub fn group_name(&self, group: GroupId) -> String {
        self.with(|view| view.group_name(group))
    }

    pub fn explained(&self, group: GroupId, obstacle: &Obstacle) -> Explanation {
        self.with(|view| view.explained(group, obstacle))
    }

    pub fn reason_text(&self, group: GroupId, reason: Reason) -> String {
        self.with(|view| view.reason_text(group, reason))
    }

    pub fn group_report(
        &self,
        id: GroupId,
        group: &Group,
        services: &[String],
        now: Instant,
    ) -> Option<GroupReport> {
        self.with(|view| convert(&view.group_report(id, &group.inner(), services, now)))
    }

    pub fn holder(&self, group: GroupId) -> Option<NodeId> {
        self.with(|view| view.holder(group))
    }
}

impl Prospects for View<'_> {
    fn standing(&self, group: GroupId, server: NodeId) -> Option<(bool, u16)> {
        self.with(|view| Prospects::standing(&view, group, server))
    }

    fn can_fence(&self, server: NodeId) -> bool {
        self.with(|view| Prospects::can_fence(&view, server))
    }

    fn is_stale(&self, group: GroupId, server: NodeId) -> bool {
        self.with(|view| Prospects::is_stale(&view, group, server))
    }
}

/// A segment up to its entries.
#[derive(Debug)]
pub struct Segment<'f> {
    /// Where it comes from.
    pub origin: Origin,
    /// The settings that the node ran with.
    pub settings: Settings,
    /// The state that it begins with.
    pub start: Start,
    /// What that state leaves out. Version 1 has none.
    pub supplement: Option<Box<Supplement>>,
    /// The entries after that state.
    pub entries: Entries<'f>,
}

impl<'f> Segment<'f> {
    pub fn read(file: &'f [u8]) -> Result<Self, ReadError> {
        let segment::Segment { origin, settings, start, supplement, entries } =
            segment::Segment::read(file)?;
        Ok(Self { origin, settings: Settings::from_inner(settings), start, supplement, entries })
    }
}

/// An engine that gets the recorded input.
#[derive(Debug)]
pub struct Player(player::Player, Settings);

impl Player {
    pub fn new(segment: Segment<'_>) -> Result<(Self, Entries<'_>), ReadError> {
        let Segment { origin, settings, start, supplement, entries } = segment;
        let segment =
            segment::Segment { origin, settings: settings.inner(), start, supplement, entries };
        player::Player::new(segment).map(|(player, entries)| (Self(player, settings), entries))
    }

    pub fn feed(&mut self, entry: &Entry<'_>) -> Result<Step, Difference> {
        self.0.feed(entry)
    }

    pub fn finish(&mut self) -> Result<(), Difference> {
        self.0.finish()
    }

    pub fn moment_of(&self, entry: &Entry<'_>) -> Option<Instant> {
        self.0.moment_of(entry)
    }

    pub const fn now(&self) -> Instant {
        self.0.now()
    }

    pub fn clock(&self, moment: Moment) -> Instant {
        self.0.clock(moment)
    }

    pub fn wall_us(&self, moment: Instant) -> u64 {
        self.0.wall_us(moment)
    }

    pub fn stamp(&self) -> String {
        self.0.stamp()
    }

    pub const fn lost(&self) -> Option<u64> {
        self.0.lost()
    }

    pub const fn counts(&self) -> Counts {
        self.0.counts()
    }

    pub fn node(&self) -> &str {
        self.0.node()
    }

    pub fn other_program(&self) -> Option<&str> {
        self.0.other_program()
    }

    pub const fn is_complete(&self) -> bool {
        self.0.is_complete()
    }

    pub fn set_complete(&mut self, is_complete: bool) {
        self.0.set_complete(is_complete);
    }

    pub fn goes_on_from(&self, before: &Self) -> bool {
        self.0.goes_on_from(&before.0)
    }

    pub fn view(&self) -> View<'_> {
        let view::View { engine, around, .. } = self.0.view();
        View { settings: &self.1, engine, around }
    }
}

impl fmt::Debug for View<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.with(|view| view.fmt(formatter))
    }
}
