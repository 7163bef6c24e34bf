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
        "reservation-released",
        "R3: A stop leaves the disk reserved.",
        &[Change {
            file: "linux/crates/agents/src/reservation.rs",
            find: "Operation::Stop =>",
            replace: "Operation::Stop => complete(ScsiDisk::open(path)?.change(PathId(0), \
                      Change::Unregister(own)))?, Operation::Demote =>",
        }],
    ),
    caught(
        "other-keys-stay",
        "R2: The winner removes all other keys.",
        &[Change {
            file: "core/node/src/reservation.rs",
            find: "for other in other_keys(disk, path, own).await? {",
            replace: "for other in other_keys(disk, path, own).await?.into_iter().skip(1) {",
        }],
    ),
    caught(
        "reservation-not-read-back",
        "R2: The winner reads back that it is alone.",
        &[Change {
            file: "core/node/src/reservation.rs",
            find: "if disk.keys(path).await? == [own] &&",
            replace: "if !disk.keys(path).await?.is_empty() &&",
        }],
    ),
    caught(
        "mounted-partition-unseen",
        "R1: A multipath device is in use while one of its partitions is.",
        &[Change {
            file: "linux/crates/agents/src/reservation/sysfs.rs",
            find: "mapped.into_iter().map(",
            replace: "mapped.into_iter().take(0).map(",
        }],
    ),
    caught(
        "loser-stays-registered",
        "R2: A node that has not won the disk unregisters.",
        &[Change {
            file: "core/node/src/reservation.rs",
            find: "    if is_lost {",
            replace: "    if is_lost && false {",
        }],
    ),
    caught(
        "reservation-released-by-a-failed-start",
        "R3: A start that fails leaves the disk reserved.",
        &[Change {
            file: "core/node/src/reservation.rs",
            find: "winner = withdraw(disk, path, own).await;",
            replace: "winner = disk.change(path, Change::Unregister(own)).await;",
        }],
    ),
    caught(
        "foreign-disk-taken",
        "R4: A disk with a foreign key is not touched.",
        &[Change {
            file: "core/node/src/reservation.rs",
            find: "key.of_group() != own.of_group())",
            replace: "key.of_group() != own.of_group() && false)",
        }],
    ),
    caught(
        "paths-to-different-disks",
        "R4: Nor is one whose paths lead to different disks.",
        &[Change {
            file: "core/node/src/reservation.rs",
            find: "Some(it) != first)",
            replace: "Some(it) != first && false)",
        }],
    ),
    caught(
        "path-registered-in-use",
        "R5: A path is suspended before it is registered beside a mount.",
        &[Change {
            file: "core/node/src/reservation.rs",
            find: "disk.set_state(path, PathState::Suspended).await?;",
            replace: "",
        }],
    ),
    caught(
        "path-resumed-unverified",
        "R5: It is resumed only if the node still has the reservation.",
        &[Change {
            file: "core/node/src/reservation.rs",
            find: "{ Err(Fault::Lost) } else { Ok(()) }",
            replace: "{ Ok(()) } else { Ok(()) }",
        }],
    ),
    caught(
        "dead-path-not-suspended",
        "R5: A start suspends a path on which its key may arrive late.",
        &[Change {
            file: "core/node/src/reservation.rs",
            find: ".filter(|_| is_won)",
            replace: ".filter(|_| false)",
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
    caught(
        "left-node-keeps-its-disks",
        "With storage fences, a node that has left is fenced too.",
        &[Change {
            file: "core/src/engine/obstacle.rs",
            find: "if !self.has_storage_fences => None",
            replace: "if !self.has_storage_fences || true => None",
        }],
    ),
    caught(
        "left-node-switched-off",
        "A node that has left is fenced by its storage fences alone.",
        &[Change {
            file: "core/node/src/fencing.rs",
            find: "&& !self.has_left && !self.is_running",
            replace: "&& !self.has_left && false",
        }],
    ),
    caught(
        "left-node-removed-unfenced",
        "With storage fences, a change forgets a node that has left only while another \
         holds the group.",
        &[Change {
            file: "core/src/engine/storage_fences.rs",
            find: "&& self.has_last_holder(group)\n",
            replace: "&& (self.has_last_holder(group) || true)\n",
        }],
    ),
    caught(
        "storage-fence-before-the-quorum",
        "U3: A storage fence does not count for a claim that had no quorum yet.",
        &[Change {
            file: "core/src/engine/storage_fences.rs",
            find: "!self.has_storage_fences || self.group(group)",
            replace: "true || self.group(group)",
        }],
    ),
    caught(
        "storage-fence-outlasts-the-group",
        "For a change of the settings, a storage fence counts until the group is let go.",
        &[Change {
            file: "core/node/src/node/steps.rs",
            find: "role == Role::Idle && reason != Reason::Settings",
            replace: "role == Role::Idle && false",
        }],
    ),
    caught(
        "leave-message-outlasts-storage-fences",
        "What was learnt with storage fences is no proof without them.",
        &[Change {
            file: "core/src/engine/storage_fences.rs",
            find: "if had_them && !has_storage_fences &&",
            replace: "if false && had_them &&",
        }],
    ),
];
