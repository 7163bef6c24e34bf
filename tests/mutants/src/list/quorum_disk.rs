//! Rules of the quorum disk: it supports one server, and forgets no token and no floor.

use crate::mutant::{Change, Mutant, caught};

const AREA: &str = "core/src/quorum_disk/area.rs";
const DISK: &str = "core/src/quorum_disk.rs";
const LAYOUT: &str = "core/src/quorum_disk/layout.rs";
const RECORD: &str = "core/src/quorum_disk/record.rs";
const RING: &str = "core/src/quorum_disk/ring.rs";
const TICKET: &str = "core/src/quorum_disk/ticket.rs";

pub(super) const MUTANTS: &[Mutant] = &[
    caught(
        "ticket-used-again",
        "V1: No ticket is sent twice.",
        &[
            Change {
                file: AREA,
                find: "layout::write(self.id, &(boot, number), block)",
                replace: "layout::write(self.id, &(boot, 1_u64), block)",
            },
            Change {
                file: AREA,
                find: "Some(Step::Ticket(group, number, authority))",
                replace: "Some(Step::Ticket(group, 1, authority))",
            },
        ],
    ),
    caught(
        "ticket-ripe-at-once",
        "V2: A ticket is ripe only after a whole promise.",
        &[Change {
            file: TICKET,
            find: "sent.since(self.written) >= promise",
            replace: "(sent.since(self.written) >= promise || true)",
        }],
    ),
    caught(
        "ticket-aged-from-sending",
        "V2: The wait counts from the answer to the write.",
        &[Change { file: TICKET, find: "written: answered,", replace: "written: sent," }],
    ),
    caught(
        "ticket-waits-for-the-own-promise",
        "V2: The wait is the longer promise of the two servers.",
        &[Change {
            file: AREA,
            find: "self.other.iter().map(|it| it.promise(group)).fold(own, Duration::max)",
            replace: "own",
        }],
    ),
    caught(
        "disk-echoes-a-later-frame",
        "V3: A read echoes a frame that was sent before it.",
        &[Change {
            file: AREA,
            find: "[look.echo].into_iter()",
            replace: "[server.echo()].into_iter()",
        }],
    ),
    caught(
        "ticket-not-compared",
        "V4: Any other content ends a ticket.",
        &[Change {
            file: AREA,
            find: "content() == Some((look.echo.boot, ticket.number))",
            replace: "(content() == Some((look.echo.boot, ticket.number)) || true)",
        }],
    ),
    caught(
        "ticket-outlasts-a-gap",
        "V4: A ticket ends if no read has found it for as long as an authority.",
        &[Change {
            file: TICKET,
            find: "answered.since(self.seen) < self.longest_gap",
            replace: "(answered.since(self.seen) < self.longest_gap || true)",
        }],
    ),
    caught(
        "gap-grows-before-the-record",
        "V4: A longer authority counts only after a read that the record has covered.",
        &[Change { file: TICKET, find: "self.longest_gap.min(authority)", replace: "authority" }],
    ),
    caught(
        "quorum-disk-cached",
        "V5: Reads pass every cache.",
        &[Change {
            file: "linux/crates/host/src/process/quorum_disk/device.rs",
            find: "flags | libc::O_DIRECT | libc::O_DSYNC",
            replace: "flags | libc::O_DSYNC",
        }],
    ),
    caught(
        "token-supported-unrecorded",
        "R1: A read supports only a token that the record covers.",
        &[Change {
            file: AREA,
            find: "saved.token(id) >= want.token",
            replace: "(saved.token(id) >= want.token || true)",
        }],
    ),
    caught(
        "promise-supported-unrecorded",
        "R1: A read supports only settings and promises that the record covers.",
        &[
            Change {
                file: AREA,
                find: "saved.promise(id) >= group.promise",
                replace: "(saved.promise(id) >= group.promise || true)",
            },
            Change {
                file: AREA,
                find: "Some(it.version) == server.version()",
                replace: "(Some(it.version) == server.version() || true)",
            },
        ],
    ),
    caught(
        "floor-answered-unrecorded",
        "R1: The disk confirms only a floor that is in the record.",
        &[Change {
            file: AREA,
            find: "self.ring.saved()?.floor(name)",
            replace: "self.needed.record.floor(name)",
        }],
    ),
    caught(
        "used-token-supported",
        "R2: A claim needs a token above those in both records.",
        &[Change {
            file: AREA,
            find: "self.other.iter().map(|it| \
                      it.token(group)).fold(self.earlier.token(group), Token::max)",
            replace: "Token::default()",
        }],
    ),
    caught(
        "floor-of-the-other-ignored",
        "R2: The disk answers with the floors of both records.",
        &[Change {
            file: AREA,
            find: "self.other.as_ref().and_then(|it| it.floor(name))",
            replace: "None::<crate::floor::Mark>",
        }],
    ),
    caught(
        "record-read-once",
        "R2: The other server's record is read anew before a ticket is ripe.",
        &[Change {
            file: AREA,
            find: "ring::newest(self.id, self.place.other(), blocks).map(|(_, record)| \
                      record)",
            replace: "memory.other.take().or(ring::newest(self.id, self.place.other(), \
                      blocks).map(|it| it.1))",
        }],
    ),
    caught(
        "new-disk-learns-from-a-claim",
        "F8: A disk without a floor learns it from the holder alone.",
        &[Change {
            file: AREA,
            find: "purpose == Purpose::Announcement",
            replace: "(purpose == Purpose::Announcement || true)",
        }],
    ),
    caught(
        "recorded-token-lowered",
        "R3: Tokens in a record only grow.",
        &[Change { file: RECORD, find: "token.max(*largest)", replace: "token" }],
    ),
    caught(
        "recorded-floor-lowered",
        "R3: Floors in a record only grow.",
        &[Change { file: RECORD, find: "floor.max(*known)", replace: "floor" }],
    ),
    caught(
        "recorded-promise-cut-short",
        "R3: A promise stays in the record until it has run out.",
        &[Change {
            file: RECORD,
            find: "now.has_reached(*until)",
            replace: "(now.has_reached(*until) || true)",
        }],
    ),
    caught(
        "record-number-used-again",
        "R4: A number that an earlier start has reserved is not used.",
        &[Change {
            file: RING,
            find: "markers.filter_map(|at| layout::read(id, blocks, at)).fold(newest, \
                      u64::max)",
            replace: "newest",
        }],
    ),
    caught(
        "newest-record-overwritten",
        "R4: The newest record is never overwritten.",
        &[Change {
            file: RING,
            find: "record_block(self.place, number) == record_block(self.place, self.newest)",
            replace: "(record_block(self.place, number) == record_block(self.place, \
                      self.newest) && false)",
        }],
    ),
    caught(
        "disk-accepts-a-change",
        "C1: The disk accepts no change of the settings.",
        &[Change {
            file: AREA,
            find: "Some((body, settings, Tail { extension: None, floors }))",
            replace: "Some((body, server.engine.member().settings_message(server.engine.now()) \
                      .map_or(settings, |own| SettingsMessage { name: settings.name, ..own }), \
                      Tail { extension: None, floors }))",
        }],
    ),
    caught(
        "disk-votes-unmet",
        "C2: The disk has no vote without a record of the other server.",
        &[Change {
            file: AREA,
            find: "memory.other.is_none()",
            replace: "(memory.other.is_none() && false)",
        }],
    ),
    caught(
        "copy-of-the-disk-votes",
        "C2: A disk has no vote while the other server votes with another.",
        &[Change {
            file: AREA,
            find: "self.watch.is_elsewhere()",
            replace: "(self.watch.is_elsewhere() && false)",
        }],
    ),
    caught(
        "disk-votes-for-old-settings",
        "C2: The disk has no vote for settings that have ended.",
        &[Change {
            file: AREA,
            find: "self.other.as_ref().map(|it| it.version).filter(is_other).or(earlier)",
            replace: "None",
        }],
    ),
    caught(
        "disk-of-another-cluster-used",
        "Nothing is written to the disk of another cluster.",
        &[Change {
            file: DISK,
            find: "label.cluster != server.engine.config().cluster",
            replace: "(label.cluster != server.engine.config().cluster && false)",
        }],
    ),
    caught(
        "disk-of-other-servers-used",
        "Nothing is written to the disk of other servers.",
        &[Change {
            file: DISK,
            find: "label.place_of(server.names)",
            replace: "label.place_of(server.names).or(Some(layout::Place::First))",
        }],
    ),
    caught(
        "block-of-an-earlier-label-counts",
        "Nothing counts that was written for another label.",
        &[Change {
            file: LAYOUT,
            find: "written_for == id",
            replace: "(written_for == id || true)",
        }],
    ),
    caught(
        "torn-block-counts",
        "A block with a wrong checksum says nothing.",
        &[Change {
            file: LAYOUT,
            find: "*rest.first_chunk()? == CHECK.checksum(checked).to_le_bytes()",
            replace: "(*rest.first_chunk()? == CHECK.checksum(checked).to_le_bytes() || true)",
        }],
    ),
    caught(
        "network-speaks-for-the-disk",
        "No frame from the network is a vote of the disk.",
        &[Change {
            file: "core/node/src/node.rs",
            find: "frame::peek(bytes).is_ok_and(|header| header.sender.is_witness())",
            replace: "(frame::peek(bytes).is_ok_and(|header| header.sender.is_witness()) && \
                      false)",
        }],
    ),
    caught(
        "good-before-the-disk-supports",
        "The status is GOOD only once the disk supports each holder.",
        &[
            Change {
                file: AREA,
                find: "self.supported.covers(server.held())",
                replace: "(self.supported.covers(server.held()) || true)",
            },
            Change {
                file: AREA,
                find: "theirs.contains(want.group)",
                replace: "(theirs.contains(want.group) || true)",
            },
        ],
    ),
    caught(
        "used-disk-prepared",
        "Only an empty disk is prepared.",
        &[Change {
            file: "linux/crates/tools/src/quorum_disk.rs",
            find: "expect_empty(&mut device)?",
            replace: "drop(expect_empty(&mut device))",
        }],
    ),
    caught(
        "voteless-server-comes-first",
        "A server that gets no vote from the disk does not keep the other from a ticket.",
        &[Change {
            file: "core/src/quorum_disk/pulse.rs",
            find: ".filter(|_| has_vote)",
            replace: ".filter(|_| has_vote || true)",
        }],
    ),
    caught(
        "first-groups-keep-the-disk",
        "The groups take turns at writing their tickets.",
        &[Change {
            file: AREA,
            find: "Some(*id) <= self.last_ticket",
            replace: "Some(*id) <= self.last_ticket && false",
        }],
    ),
];
