//! Rules by which a group is served whenever that is safe.

use crate::mutant::{Change, Mutant, caught};

pub(super) const MUTANTS: &[Mutant] = &[
    caught(
        "damping-keeps-down",
        "A holder that stays unfit yields, however often the group has moved.",
        &[Change {
            file: "core/node/src/damping.rs",
            find: ">= LONGEST_DAMPING",
            replace: ">= LONGEST_DAMPING.times(999)",
        }],
    ),
    caught(
        "shared-failure-counts",
        "A failure that all nodes share uses up no move.",
        &[Change {
            file: "core/node/src/damping.rs",
            find: "*at < failure.since",
            replace: "*at <= now",
        }],
    ),
    caught(
        "ballots-outrun-the-disks",
        "A change ends although the voters' disks are slower than ten heartbeats.",
        &[Change { file: "core/src/engine/change_lock.rs", find: ".max(for_disks)", replace: "" }],
    ),
    caught(
        "claim-keeps-its-turn",
        "A claim that cannot fence is withdrawn, so that another node can try.",
        &[Change {
            file: "core/node/src/fencing/turns.rs",
            find: ">= PATIENCE",
            replace: ">= PATIENCE.times(999)",
        }],
    ),
    caught(
        "turn-ignores-slow-agents",
        "Each node gets its turn to fence, also if the agents are slow to fail.",
        &[Change { file: "core/src/engine/fence_turns.rs", find: "TURN + took", replace: "TURN" }],
    ),
    caught(
        "failed-fence-is-forgotten",
        "A node that could not fence does not stop a group on its holder again.",
        &[Change {
            file: "core/node/src/node/fitness.rs",
            find: "&& self.failed_fence(id).is_none()",
            replace: "",
        }],
    ),
    caught(
        "failback-fences",
        "A failback waits while the next holder might have to fence a node.",
        &[Change {
            file: "core/src/engine/holder.rs",
            find: "!self.move_may_need_fence(group)",
            replace: "!self.move_may_need_fence(group) || true",
        }],
    ),
    caught(
        "back-off-keeps-down",
        "A penalised node tries a group that nobody serves.",
        &[Change {
            file: "core/node/src/failures.rs",
            find: "now + back_off",
            replace: "now + back_off.times(999)",
        }],
    ),
    caught(
        "maintenance-keeps-down",
        "A group without a holder is claimed in maintenance.",
        &[Change {
            file: "core/src/engine/admin.rs",
            find: "self.has_rules_of_0_2 ||",
            replace: "!self.has_rules_of_0_2 ||",
        }],
    ),
    caught(
        "no-head-start",
        "After a pause for all, other nodes leave a group to its last holder.",
        &[Change {
            file: "core/src/engine/resumption.rs",
            find: "gives_way.then(|| since + self.head_start())",
            replace: "gives_way.then_some(since)",
        }],
    ),
    caught(
        "stop-goes-on-beneath",
        "A failed stop leaves the services before it alone.",
        &[Change {
            file: "core/node/src/lifecycle.rs",
            find: "is_good || self.is_forced",
            replace: "true",
        }],
    ),
    caught(
        "spared-services-outlive-authority",
        "Without fencing, they stop when the authority ends.",
        &[Change {
            file: "core/node/src/node/failed_stop.rs",
            find: "group.lifecycle.is_forced = true;",
            replace: "",
        }],
    ),
    caught(
        "spared-services-stop-late",
        "That does not wait for the next attempt.",
        &[Change {
            file: "core/node/src/node/failed_stop.rs",
            find: "group.retry = Some(self.now);",
            replace: "",
        }],
    ),
    caught(
        "stuck-node-exits-in-vain",
        "A stuck node has itself fenced only if the others have a quorum.",
        &[Change {
            file: "core/node/src/node/failed_stop.rs",
            find: "quorum.is_met_by(voters)",
            replace: "quorum.is_met_by(voters.with(self.me()))",
        }],
    ),
    caught(
        "restart-during-a-change",
        "Only a group that has started, and stays, is restarted.",
        &[Change {
            file: "core/node/src/node/restart.rs",
            find: "!stays || !self.has_started",
            replace: "!stays && !self.has_started",
        }],
    ),
    caught(
        "one-of-three-decides",
        "No node has a deciding vote if the others are a quorum without it.",
        &[
            Change {
                file: "core/src/engine/deciding_vote.rs",
                find: "!quorum.is_met_by(others)",
                replace: "true",
            },
            Change {
                file: "core/src/engine/deciding_vote.rs",
                find: "others.len() == 1",
                replace: "true",
            },
        ],
    ),
    caught(
        "deciding-vote-by-silence",
        "Only a farewell gives the deciding vote.",
        &[Change {
            file: "core/src/peer.rs",
            find: "matches!(self.past.last(), Some(Ending::Left(_)))",
            replace: "self.past.last().is_some()",
        }],
    ),
    caught(
        "deciding-vote-in-a-change",
        "The deciding vote does not count once a change has begun.",
        &[Change {
            file: "core/src/engine/deciding_vote.rs",
            find: "member.change.next().is_none()",
            replace: "true",
        }],
    ),
    caught(
        "last-group-keeps-the-lock",
        "The 32nd group stops when another node claims the change lock.",
        &[Change {
            file: "core/src/engine/change_lock.rs",
            find: "told.lock.is_some()",
            replace: "told.lock.is_some() && false",
        }],
    ),
    caught(
        "recovery-advised-at-first-start",
        "A node that has met nobody advises no recovery.",
        &[Change {
            file: "core/node/src/node/advising.rs",
            find: "engine.has_agreed() ||",
            replace: "true ||",
        }],
    ),
    caught(
        "recovery-beside-an-unknown-holder",
        "A recovery is refused while a witness supports a node that the own file does not list.",
        &[Change {
            file: "core/node/src/node/agreement.rs",
            find: "self.strangers.are_supported(&self.engine)",
            replace: "false",
        }],
    ),
    caught(
        "recovery-advised-beside-a-holder",
        "No recovery is advised while a witness supports another node.",
        &[Change {
            file: "core/node/src/node/advising.rs",
            find: "!self.strangers.are_supported(engine)",
            replace: "true",
        }],
    ),
    caught(
        "copy-displaces-the-original",
        "A start that still sends is not replaced.",
        &[Change {
            file: "core/src/peer/table.rs",
            find: "peer.is_original(boot, now)",
            replace: "false",
        }],
    ),
    caught(
        "maintenance-keeps-an-unreachable-holder",
        "In maintenance, a holder that clients cannot reach gives its group up.",
        &[Change {
            file: "core/node/src/node/yielding.rs",
            find: "self.give_up(id);",
            replace: "",
        }],
    ),
    caught(
        "restarted-member-takes-the-copy",
        "Of two starts, a member takes the one that another supports.",
        &[Change {
            file: "core/src/peer/table.rs",
            find: "self.is_supported(header.sender, boot)",
            replace: "false",
        }],
    ),
    caught(
        "connections-ended-in-a-pause",
        "A holder that has only lost its quorum keeps the connections of its clients.",
        &[Change {
            file: "core/node/src/node/connections.rs",
            find: "is_gone && may_resume",
            replace: "!is_gone && may_resume",
        }],
    ),
    caught(
        "connections-never-ended",
        "Kept connections are ended once another node holds the group.",
        &[Change {
            file: "core/node/src/node/connections.rs",
            find: "has_moved ||",
            replace: "has_moved &&",
        }],
    ),
    caught(
        "follower-stays-down",
        "A follower that keeps failing takes its leader to another node.",
        &[Change {
            file: "core/node/src/failures.rs",
            find: ">= self.share.min(2)",
            replace: "> self.share",
        }],
    ),
    caught(
        "follower-moves-for-ever",
        "A follower that starts nowhere takes its leader to each node once.",
        &[Change {
            file: "core/node/src/node/fitness.rs",
            find: "|| is_no_better()",
            replace: "|| (is_up && is_no_better())",
        }],
    ),
    caught(
        "maintenance-keeps-a-dead-balancer",
        "Maintenance does not keep a group without services on a node that is not ready.",
        &[Change {
            file: "core/node/src/config.rs",
            find: "!self.services.is_empty() && (",
            replace: "(",
        }],
    ),
    caught(
        "maintenance-keeps-a-dead-service",
        "Maintenance does not keep a service down that may run twice.",
        &[Change {
            file: "core/node/src/node/yielding.rs",
            find: "iter().any(Service::is_dead)",
            replace: "iter().take(0).any(Service::is_dead)",
        }],
    ),
    caught(
        "maintenance-moves-a-guarded-service",
        "A service that must not run twice, and may have been stopped by hand, stays on its holder.",
        &[Change {
            file: "core/node/src/node/yielding.rs",
            find: "!(is_exclusive &&",
            replace: "!(is_exclusive && false &&",
        }],
    ),
    caught(
        "restart-beside-a-moved-service",
        "After maintenance, a guarded service is restarted only once the standbys have swept.",
        &[Change {
            file: "core/node/src/node/services.rs",
            find: "self.sweep_wait(id).is_some()",
            replace: "false",
        }],
    ),
    caught(
        "failover-beside-a-moved-service",
        "A failover in maintenance waits for that too.",
        &[Change {
            file: "core/node/src/node/leases.rs",
            find: "if sweep_wait.is_some() {",
            replace: "if false {",
        }],
    ),
    caught(
        "ordered-restart-beside-a-moved-service",
        "So does a restart that the operator orders.",
        &[Change {
            file: "core/node/src/node/restart.rs",
            find: "self.sweep_wait(id);",
            replace: "self.sweep_wait(id).filter(|_| false);",
        }],
    ),
    caught(
        "failed-sweep-counts",
        "A standby that could not stop a service has not swept.",
        &[Change {
            file: "core/node/src/node/strays.rs",
            find: "Debt::Begun && strays.stuck.is_empty()",
            replace: "Debt::Begun",
        }],
    ),
    caught(
        "start-is-believed",
        "A service has started only when its monitor says so.",
        &[Change {
            file: "core/node/src/node/services.rs",
            find: "plain.for_each(",
            replace: "plain.take(0).for_each(",
        }],
    ),
    caught(
        "dead-executor-keeps-a-group",
        "A daemon that can run no monitor makes way for a ready standby.",
        &[Change {
            file: "core/node/src/node/executor_loss.rs",
            find: ">= NOTICE",
            replace: ">= NOTICE.times(999)",
        }],
    ),
    caught(
        "exit-without-a-supervisor",
        "It stays if nothing would stop its services.",
        &[Change {
            file: "core/node/src/node/executor_loss.rs",
            find: "if self.losses.supervisor {",
            replace: "if false {",
        }],
    ),
    caught(
        "exit-without-a-quorum",
        "It stays if the others need its vote.",
        &[Change {
            file: "core/node/src/node/executor_loss.rs",
            find: "it.voters.without(self.me())",
            replace: "it.voters",
        }],
    ),
    caught(
        "dead-executor-keeps-a-stuck-group",
        "A daemon without its executor leaves a stop to its supervisor.",
        &[Change {
            file: "core/node/src/node/executor_loss.rs",
            find: "stopping.next().is_some() ||",
            replace: "",
        }],
    ),
    caught(
        "move-waits-for-a-penalty",
        "A move tries its target, whatever has failed there.",
        &[Change {
            file: "core/node/src/node/fitness.rs",
            find: ".iter().any(has_failed)",
            replace: ".iter().take(0).any(has_failed)",
        }],
    ),
    caught(
        "maintenance-moves-unguarded-data",
        "Storage without a written guard stays on its holder in maintenance too.",
        &[Change {
            file: "linux/crates/host/src/node_config.rs",
            find: "unguarded_service(group).is_some()",
            replace: "unguarded_service(group).is_some() && false",
        }],
    ),
    caught(
        "shared-failure-counts-on-serial-links",
        "A failure that all nodes share uses up no move with serial links alone.",
        &[Change {
            file: "core/node/src/node/fitness.rs",
            find: "it.unready.contains(id)",
            replace: "it.unready.contains(id) && false",
        }],
    ),
    caught(
        "one-carrier-keeps-a-group-down",
        "A node without one of its carriers takes a group that no other node takes.",
        &[Change {
            file: "core/node/src/interface.rs",
            find: "self.is_partly_equipped && is_due",
            replace: "false && is_due",
        }],
    ),
    caught(
        "standby-keeps-a-group-down",
        "A node on standby gets a group that its holder does not serve.",
        &[Change {
            file: "core/node/src/node/yielding.rs",
            find: "(is_standby && proved",
            replace: "(false && proved",
        }],
    ),
    caught(
        "dead-executor-keeps-a-claim",
        "A daemon that cannot run a fence agent makes way for one that can.",
        &[Change {
            file: "core/node/src/node/executor_loss.rs",
            find: "|| self.needs_to_fence()",
            replace: "|| self.needs_to_fence() && false",
        }],
    ),
    caught(
        "exit-for-a-fence-drops-a-group",
        "A group is not given up for a fence that may fail.",
        &[Change {
            file: "core/node/src/node/executor_loss.rs",
            find: "is_pair || group.config.guard == Guard::Fence",
            replace: "is_pair || group.config.guard == Guard::Fence && false",
        }],
    ),
    caught(
        "dead-executor-keeps-its-turn",
        "A node that cannot run a fence agent lets another one try.",
        &[Change {
            file: "core/node/src/fencing/turns.rs",
            find: "if !has_executor =>",
            replace: "if !has_executor && false =>",
        }],
    ),
];
