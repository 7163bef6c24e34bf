//! What it proves that requests for a virtual IP are answered, or not.
//!
//! Loss does not say whose port is bad. So a node that sees loss asks other hosts on the same
//! interface too. The holder asks as well: whoever answers it is a second machine.

use alloc::collections::BTreeSet;
use alloc::string::String;
use core::net::IpAddr;

use lifesign_core::group::{GroupId, Token};
use lifesign_core::node::NodeId;
use serde::{Deserialize, Serialize};

use super::condition::{Cause, Condition, Impact, Kind, State};
use super::schedule::Outcome;

/// A group whose virtual IPs are asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Question {
    /// The group.
    pub group: GroupId,
    /// The node that serves it, which may be this one.
    pub holder: NodeId,
    /// Under which token. Without one nobody serves it, and this node wants to.
    pub token: Option<Token>,
    /// Whether this node is the holder and has to measure its port, because a standby sees loss.
    pub is_suspected: bool,
}

/// How often an address was asked for, and how often it has answered.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Tally {
    /// The requests.
    pub asked: u16,
    /// The answers.
    pub answered: u16,
}

impl Tally {
    const fn lost(self) -> u32 {
        self.asked.saturating_sub(self.answered) as u32
    }

    /// Returns whether at most one request in twenty was lost.
    const fn is_clean(self) -> bool {
        self.asked > 0 && self.lost() * 20 <= self.asked as u32
    }

    /// Returns whether at least one in four was lost.
    pub(crate) const fn is_bad(self) -> bool {
        self.asked > 0 && self.lost() * 4 >= self.asked as u32
    }
}

/// What a node has found out about one virtual IP.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Answers {
    /// Its group.
    pub group: GroupId,
    /// The virtual IP.
    pub ip: IpAddr,
    /// Its answers. It is not asked for where there is no Ethernet.
    pub virtual_ip: Tally,
    /// Those of the holder's own address, if that was asked for.
    pub holder: Tally,
    /// Those of the best among the other hosts that were asked.
    pub others: Tally,
    /// On the holder: what is known of another machine that answers.
    pub stranger: Option<String>,
    /// Whether a machine answers for any address.
    pub has_proxy: bool,
    /// Whether this node has a router on the interface, which answers.
    pub router: Outcome,
}

/// What answers prove; the worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Reach {
    /// Other hosts do not answer this node well.
    OwnPort,
    /// The holder answers for its own address, and no longer for the virtual IP.
    Filtered,
    /// Other hosts answer well, and the holder does not.
    Suspect,
    /// The virtual IP does not answer well, and nothing tells where the fault is.
    Lost,
    /// Nothing.
    Unverified,
    /// The virtual IP answers.
    Reached,
}

/// What a node knows of the way from clients to one group.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Sight {
    pub(crate) question: Question,
    pub(crate) reach: Reach,
    pub(crate) condition: Condition,
}

/// The virtual IPs that have answered between this node and another one, and those whose router
/// has answered.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct History {
    pub(crate) answered: BTreeSet<(IpAddr, NodeId)>,
    pub(crate) routed: BTreeSet<IpAddr>,
}

/// The finding that a virtual IP did not answer while this node held it. A standby cannot repeat
/// that test, and time proves nothing, so the finding stands until its cause is seen to end.
#[derive(Clone, Copy, Debug, Default, Hash)]
pub(crate) struct Filtered {
    /// Whether a test has found a possible cause on this host since then.
    had_doubt: bool,
    /// Whether the next holder has had the same failure.
    was_shared: bool,
}

impl Filtered {
    /// Takes in new answers and the state of the group's condition `address`. Returns whether the
    /// cause has ended: a doubtful rule of the host is gone, or the network has recovered.
    pub(crate) fn has_ended(&mut self, reach: Reach, address: State) -> bool {
        self.was_shared |= reach == Reach::Filtered;
        self.had_doubt |= matches!(address, State::Fails | State::Unverified);
        address == State::Holds && (self.had_doubt || (self.was_shared && reach == Reach::Reached))
    }
}

impl Answers {
    /// Returns whether the virtual IP or another host answers with more than a little loss.
    #[must_use]
    pub fn has_loss(&self) -> bool {
        [self.virtual_ip, self.others]
            .iter()
            .any(|it| it.answered > 0 && it.lost() * 6 > it.asked.into())
    }

    /// Returns whether other hosts were asked, and none has answered.
    pub(crate) const fn is_isolated(&self) -> bool {
        self.others.asked > 0 && self.others.answered == 0
    }

    /// Judges them. Silence counts only if the virtual IP `has_answered` earlier, or if the
    /// holder's own address does.
    pub(crate) fn judge(&self, question: Question, is_holder: bool, has_answered: bool) -> Sight {
        let Self { virtual_ip, holder, others, .. } = *self;
        let loss = Cause::Loss(virtual_ip.answered, virtual_ip.asked);
        let own_port = (Reach::OwnPort, Cause::PortLoss(others.answered, others.asked));
        let (reach, cause) = match () {
            () if virtual_ip.asked == 0 => (Reach::Unverified, Cause::NoEthernet),
            () if self.has_proxy => (Reach::Unverified, Cause::AllAnswered),
            () if is_holder && question.is_suspected && others.is_bad() => own_port,
            () if is_holder || !virtual_ip.is_bad() => (Reach::Reached, Cause::None),
            () if !has_answered && holder.answered == 0 => (Reach::Unverified, Cause::NoAnswers),
            () if !has_answered => (Reach::Lost, loss),
            () if holder.is_clean() && virtual_ip.answered == 0 => (Reach::Filtered, loss),
            () if others.is_clean() => (Reach::Suspect, loss),
            () if others.is_bad() && !holder.is_clean() => own_port,
            () => (Reach::Lost, loss),
        };
        let mut condition = Condition::new(Kind::Clients, Some(self.group));
        if reach != Reach::Reached {
            let state = if reach == Reach::Unverified { State::Unverified } else { State::Fails };
            condition = condition.with(state, cause).about(question.holder);
            condition.subject = alloc::format!("{}", self.ip);
        }
        if reach == Reach::OwnPort {
            (condition.impact, condition.member) = (Impact::Start, None);
        }
        Sight { question, reach, condition }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Judges on a standby that so many of 40 requests were answered, where any were made.
    fn reach(answered: [Option<u16>; 3], has_answered: bool) -> Reach {
        let tally = |answered| Tally { asked: 40, answered };
        let [virtual_ip, holder, others] = answered.map(|it| it.map(tally).unwrap_or_default());
        let (group, ip) = (GroupId::new(0).unwrap(), [10, 0, 0, 1].into());
        let (stranger, has_proxy, router) = (None, false, Outcome::Skipped);
        let answers =
            Answers { group, ip, virtual_ip, holder, others, stranger, has_proxy, router };
        let holder = NodeId::new(0).unwrap();
        let question = Question { group, holder, token: Some(Token(1)), is_suspected: false };
        answers.judge(question, false, has_answered).reach
    }

    #[test]
    fn loss_is_laid_to_the_holder_only_if_another_host_answers_well() {
        for (answered, expected) in [
            ([Some(31), Some(31), Some(40)], Reach::Reached),
            ([Some(30), Some(30), Some(38)], Reach::Suspect),
            ([Some(0), None, Some(40)], Reach::Suspect),
            ([Some(30), Some(30), Some(37)], Reach::Lost),
            ([Some(20), Some(20), None], Reach::Lost),
            ([Some(20), Some(20), Some(30)], Reach::OwnPort),
            ([Some(0), Some(40), None], Reach::Filtered),
        ] {
            assert_eq!(reach(answered, true), expected, "{answered:?}");
        }
    }

    #[test]
    fn a_virtual_ip_that_has_never_answered_moves_nothing() {
        assert_eq!(reach([Some(0), Some(0), Some(40)], false), Reach::Unverified);
        assert_eq!(reach([Some(0), Some(40), Some(40)], false), Reach::Lost);
        assert_eq!(reach([None; 3], false), Reach::Unverified);
    }
}
