//! Rules about shared disks: no mount writes that is older than another server's.

use crate::mutant::{Change, Mutant, caught};

pub(super) const MUTANTS: &[Mutant] = &[
    caught(
        "unfenced-with-an-old-mount",
        "U1: A server is not unfenced while a group may be using the disks.",
        &[Change {
            file: "core/node/src/node/unfencing.rs",
            find: "Stage::Unknown if is_needed && !is_used =>",
            replace: "Stage::Unknown if is_needed =>",
        }],
    ),
    caught(
        "unfenced-without-a-quorum",
        "U1: An unfencing ends with the quorum for its claim.",
        &[Change {
            file: "core/node/src/node/unfencing.rs",
            find: "Stage::Running if !is_needed =>",
            replace: "Stage::Running if !is_needed && false =>",
        }],
    ),
    caught(
        "start-on-an-old-authority",
        "U2: A group starts only when a quorum has answered after the unfencing.",
        &[Change {
            file: "core/node/src/node/unfencing.rs",
            find: "> at + span)",
            replace: "> at + span || true)",
        }],
    ),
    caught(
        "storage-fence-remembered",
        "U3: A storage fence does not count for a later claim.",
        &[Change {
            file: "core/node/src/node/steps.rs",
            find: "if self.has_fence_guard(id) && matches!(role, Role::Claiming(_)) {",
            replace: "if self.has_fence_guard(id) && matches!(role, Role::Claiming(_)) && false {",
        }],
    ),
    caught(
        "fenced-on-request-by-anybody",
        "Only the holder of its group carries out a request to fence.",
        &[Change {
            file: "core/node/src/fencing.rs",
            find: "|| target.is_requested(engine))",
            replace: "|| target.is_requested(engine) || target.request.is_some())",
        }],
    ),
    caught(
        "request-met-by-an-old-fence",
        "A request to fence is met only by a fence that ends after it.",
        &[Change {
            file: "core/node/src/node/orders.rs",
            find: "self.now.since(it.at) < waited",
            replace: "self.now.since(it.at) < waited || true",
        }],
    ),
    caught(
        "reserved-with-an-old-mount",
        "R1: A server registers only while nothing has the disk mounted.",
        &[Change {
            file: "linux/crates/agents/src/reservation.rs",
            find: "take(&mut ScsiDisk::open_unused(path)?, own)",
            replace: "take(&mut ScsiDisk::open_unused(path).or_else(|_| ScsiDisk::open(path))?, own)",
        }],
    ),
    caught(
        "other-keys-stay",
        "R2: The winner removes all other keys.",
        &[Change {
            file: "linux/crates/agents/src/reservation.rs",
            find: ".filter(|key| **key != own) {",
            replace: ".filter(|key| Some(**key) == before.holder && **key != own) {",
        }],
    ),
    caught(
        "reservation-not-read-back",
        "R2: The winner reads back that it is alone.",
        &[Change {
            file: "linux/crates/agents/src/reservation.rs",
            find: "if is_alone { Ok(()) }",
            replace: "if is_alone || true { Ok(()) }",
        }],
    ),
    caught(
        "loser-stays-registered",
        "R2: A server that has not won the disk unregisters.",
        &[Change {
            file: "linux/crates/agents/src/reservation.rs",
            find: "keys.holder != Some(own))",
            replace: "keys.holder != Some(own) && false)",
        }],
    ),
    caught(
        "reservation-released",
        "R3: A stop leaves the disk reserved.",
        &[Change {
            file: "linux/crates/agents/src/reservation.rs",
            find: "Operation::Stop => Ok(()),",
            replace: "Operation::Stop => ScsiDisk::open(path)?.change(Change::Register(0)),",
        }],
    ),
    caught(
        "reservation-released-by-a-failed-start",
        "R3: A start that fails leaves the disk reserved.",
        &[Change {
            file: "linux/crates/agents/src/reservation.rs",
            find: "keys.holder != Some(own))",
            replace: "keys.holder != Some(own) || true)",
        }],
    ),
    caught(
        "foreign-disk-taken",
        "R4: A disk with a foreign key is not touched.",
        &[Change {
            file: "linux/crates/agents/src/reservation.rs",
            find: "key.owner() != owner)",
            replace: "key.owner() != owner && false)",
        }],
    ),
    caught(
        "drbd-resumed-under-a-sleeper",
        "Suspended I/O is not resumed while a thread that is not killed may wait for it.",
        &[Change {
            file: "linux/crates/agents/src/database/drbd/waiters.rs",
            find: "thread.is_asleep && !thread.is_killed()",
            replace: "thread.is_asleep && thread.has(KERNEL_THREAD) && !thread.is_killed()",
        }],
    ),
    caught(
        "drbd-resumed-under-a-queue",
        "Nor while a process has asynchronous I/O.",
        &[Change {
            file: "linux/crates/agents/src/database/drbd/waiters.rs",
            find: "&& thread.has_queue()?",
            replace: "&& thread.has_queue()? && thread.is_killed()",
        }],
    ),
    caught(
        "drbd-resumed-under-a-device",
        "Nor while a virtual block device has writes under way.",
        &[Change {
            file: "linux/crates/agents/src/database/drbd/waiters.rs",
            find: "it.split_whitespace().nth(1) != Some(\"0\")",
            replace: "it.split_whitespace().nth(1).is_none()",
        }],
    ),
    caught(
        "drbd-resumed-blindly",
        "Nor while some processes cannot be seen.",
        &[Change {
            file: "linux/crates/agents/src/database/drbd/waiters.rs",
            find: "BTreeSet::from([Waiter::Unseen])",
            replace: "BTreeSet::new()",
        }],
    ),
    caught(
        "drbd-resumed-with-a-disk",
        "Nor while a new write could succeed.",
        &[Change {
            file: "linux/crates/agents/src/database/drbd/status.rs",
            find: "self.disk == Disk::Missing && self.link == Link::StandAlone",
            replace: "self.link == Link::StandAlone",
        }],
    ),
];
