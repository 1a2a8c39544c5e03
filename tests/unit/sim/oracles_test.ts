import { describe, expect, test } from "bun:test";
import type {
  Changed,
  Committed,
  CommittedOffsetSeen,
  EndOffsetSeen,
  Fetched,
  FinalRead,
  Heartbeat,
  HistoryEvent,
  Listed,
  LogStartSeen,
  Oracle,
  Produced,
  Read,
} from "../../../lib/sim/mod.ts";
import type { AccessChanged, AccessTried } from "../../../lib/sim/history.ts";
import { withUnconfirmedDeletions } from "../../../lib/sim/cluster/outdated_reads.ts";
import { withUncleanElections } from "../../../lib/sim/cluster/unclean_elections.ts";
import { returnedKeys } from "../../../lib/sim/oracles/deleted_keys.ts";
import { judge, ORACLES } from "../../../lib/sim/oracles/mod.ts";
import { consumerWaits, producerWaits } from "../../../lib/sim/oracles/waits.ts";
import { queueCases } from "./queue_histories.ts";
import { schemaCases } from "./schema_histories.ts";

/** Builds a history in which each operation is invoked when the previous one completes, unless it has its own times. */
function history(...events: readonly (HistoryEvent | readonly HistoryEvent[])[]): readonly HistoryEvent[] {
  let now = 0;
  return events.flat().map((event) => {
    if (event.kind === "finalRead") return event;
    const invokedAt = event.invokedAt >= 0 ? event.invokedAt : now;
    const completedAt = event.completedAt >= 0 ? event.completedAt : invokedAt + 1;
    now = completedAt;
    return { ...event, invokedAt, completedAt };
  });
}

const op = { client: "c1", invokedAt: -1, completedAt: -1 };
const account = { ...op, subject: "the password of u", node: "n1" };
const passwordSet = (value: string | null, more: Partial<AccessChanged> = {}): AccessChanged => (
  { ...account, kind: "accessChanged", value, outcome: "ok", ...more }
);
const login = (value: string, more: Partial<AccessTried> = {}): AccessTried => (
  { ...account, kind: "accessTried", value, isAllowed: true, isFinal: false, ...more }
);
const place = { topic: "t", partition: 0 };
const produced = (recordId: string, offset: number, more: Partial<Produced> = {}): Produced => ({
  ...{ ...op, ...place, kind: "produced", recordId, offset, outcome: "ok", idempotent: true },
  ...more,
});
const transactional = (transaction: string, recordId: string, offset: number, more: Partial<Produced> = {}): Produced =>
  produced(recordId, offset, { transaction, ...more });
const read = (recordId: string, offset: number, more: Partial<Read> = {}): Read => ({
  ...{ ...op, ...place, kind: "read", client: "r1", recordId, offset, group: "" },
  ...more,
});
const fetched = (more: Partial<Fetched> = {}): Fetched => ({
  ...{ ...op, ...place, kind: "fetched", leaderEpoch: 5, logStart: 2, highWatermark: 4, entries: [[2, 1], [3, 5]] },
  ...more,
});
/** Final read with consecutive records from `logStart`. */
const finalRead = (recordIds: readonly string[], more: Partial<FinalRead> = {}): FinalRead => {
  const logStart = more.logStart ?? 0;
  return {
    ...{ ...place, kind: "finalRead", reader: "start 1", logStart, end: logStart + recordIds.length },
    records: recordIds.map((recordId, at) => [logStart + at, recordId] as const),
    ...more,
  };
};
const endSeen = (offset: number, more: Partial<EndOffsetSeen> = {}): EndOffsetSeen => ({
  ...op,
  ...place,
  kind: "endOffsetSeen",
  offset,
  ...more,
});
const startSeen = (offset: number, more: Partial<LogStartSeen> = {}): LogStartSeen => ({
  ...op,
  ...place,
  kind: "logStartSeen",
  offset,
  ...more,
});
/** From a producer without idempotence and with one request in flight. */
const singleInFlight = { idempotent: false, singleInFlight: true };
const assigned = (member: string, generation: number, ...partitions: readonly string[]): HistoryEvent => ({
  ...{ ...op, kind: "assigned", client: member, group: "g", member, generation, partitions },
});
/** A heartbeat that was answered, without changes. */
const heartbeat = (member: string, more: Partial<Heartbeat> = {}): Heartbeat => ({
  ...{ ...op, kind: "heartbeat", client: member, group: "g", member, isJoining: false, reported: null, partitions: null, outcome: "ok" },
  ...more,
});
const committed = (member: string, generation: number, offset: number, more: Partial<Committed> = {}): Committed => ({
  ...{ ...op, ...place, kind: "committed", client: member, group: "g", member, generation, offset, outcome: "ok" },
  ...more,
});
const committedSeen = (offset: number, more: Partial<CommittedOffsetSeen> = {}): CommittedOffsetSeen => ({
  ...{ ...op, ...place, kind: "committedOffsetSeen", group: "g", offset },
  ...more,
});
const changed = (change: Changed["change"], more: Partial<Changed> = {}): Changed => ({
  ...{ ...op, ...place, kind: "changed", change, detail: "", outcome: "ok" },
  ...more,
});
const created = (partition: number, detail = "", more: Partial<Changed> = {}) => changed("createTopic", { partition, detail, ...more });
const deleted = (more: Partial<Changed> = {}) => changed("deleteTopic", more);
const recordsDeleted = (offset: number, more: Partial<Changed> = {}) => changed("deleteRecords", { detail: String(offset), ...more });
const listed = (topics: Record<string, number>): Listed => ({ ...op, kind: "listed", topics });
const described = (configs: Record<string, string>): HistoryEvent => ({ ...op, kind: "described", topic: "t", configs });

/** Sent on a connection on which the client does not wait for replies. */
const sent = <Event extends HistoryEvent>(position: number, event: Event) => ({ ...event, position });

interface Cases {
  /** Valid histories: no oracle may complain. */
  readonly valid: Readonly<Record<string, readonly HistoryEvent[]>>;
  /** Invalid histories: this oracle must report exactly one problem. Others may complain too. */
  readonly invalid: Readonly<Record<string, readonly HistoryEvent[]>>;
}

const CASES: Readonly<Record<string, Cases>> = {
  ...schemaCases(history),
  ...queueCases(history),
  "lost-write": {
    valid: {
      "acknowledged and found": history(produced("a", 0), produced("b", 1), finalRead(["a", "b"])),
      "unknown outcome, found or not": history(
        produced("a", -1, { outcome: "unknown" }),
        produced("b", -1, { outcome: "unknown" }),
        finalRead(["b"]),
      ),
      "deleted by a client": history(produced("a", 0), produced("b", 1), recordsDeleted(1), finalRead(["b"], { logStart: 1 })),
      "deleted with its topic": history(created(1), produced("a", 0), deleted()),
      "possibly deleted with its topic": history(produced("a", 0), deleted({ outcome: "unknown" }), finalRead(["a"])),
      "deleted by a tombstone that is gone, too": history(
        created(1, "cleanup.policy=compact"),
        produced("a", 0, { key: "k" }),
        produced("b", 1, { key: "k", isTombstone: true }),
        finalRead([], { end: 2 }),
      ),
      "replaced by a later record with its key": history(
        created(1, "cleanup.policy=compact"),
        produced("a", 0, { key: "k" }),
        produced("b", 1, { key: "k" }),
        finalRead([], { end: 2, records: [[1, "b"]] }),
      ),
      "removed by compaction": history(
        created(1, "cleanup.policy=compact"),
        produced("a", 0),
        produced("b", 1),
        finalRead([], { end: 2, records: [[1, "b"]] }),
      ),
    },
    invalid: {
      "written after the tombstone of its key": history(
        created(1, "cleanup.policy=compact"),
        produced("a", 0, { key: "k", isTombstone: true }),
        produced("b", 1, { key: "k" }),
        produced("c", 2, { key: "other", isTombstone: true }),
        finalRead([], { end: 3 }),
      ),
      "the latest record of its key": history(
        created(1, "cleanup.policy=compact"),
        produced("a", 0, { key: "k" }),
        produced("b", 1, { key: "k" }),
        finalRead(["a"], { end: 2 }),
      ),
      "acknowledged and missing": history(produced("a", 0), produced("b", 1), finalRead(["a"])),
      "missing in the second final read": history(produced("a", 0), finalRead(["a"]), finalRead([], { reader: "start 2" })),
      "written after its topic was created again": history(deleted(), produced("a", 0), finalRead([])),
    },
  },
  "unread-log": {
    valid: {
      "read, or with an unknown outcome": history(
        produced("a", 0),
        produced("b", -1, { partition: 1, outcome: "unknown" }),
        finalRead(["a"]),
      ),
      "deleted with its topic": history(created(1), produced("a", 0), deleted()),
    },
    invalid: {
      "in a partition without a final read": history(produced("a", 0)),
    },
  },
  "refused-write": {
    valid: { "failed and not found": history(produced("a", -1, { outcome: "failed" }), finalRead([])) },
    invalid: {
      "in the log": history(produced("a", -1, { outcome: "failed" }), finalRead(["a"])),
      "read by a consumer": history(produced("a", -1, { outcome: "failed" }), read("a", 0)),
    },
  },
  duplicate: {
    valid: {
      "twice, from a producer without idempotence": history(produced("a", 1, { idempotent: false }), finalRead(["a", "a"])),
      "read by two consumers": history(produced("a", 0), read("a", 0), read("a", 0, { client: "r2" }), finalRead(["a"])),
    },
    invalid: {
      "twice in the log": history(produced("a", 0), finalRead(["a", "a"])),
      "twice, with an unknown outcome": history(produced("a", -1, { outcome: "unknown" }), finalRead(["a", "a"])),
      "read at two offsets": history(produced("a", 0), read("a", 0), read("a", 1)),
      "in another partition": history(produced("a", 0, { idempotent: false }), read("a", 0, { partition: 1 })),
    },
  },
  "producer-order": {
    valid: {
      "in order, with one missing": history(
        produced("a", 0),
        produced("b", -1, { outcome: "unknown" }),
        produced("c", 1),
        finalRead(["a", "c"]),
      ),
      "two producers": history(produced("a", 1), produced("b", 0, { client: "c2" }), finalRead(["b", "a"])),
      "not idempotent": history(produced("a", 1, { idempotent: false }), produced("b", 0, { idempotent: false }), finalRead(["b", "a"])),
    },
    invalid: {
      "reordered": history(produced("a", 1), produced("b", 0), finalRead(["b", "a"])),
      "reordered, sent at the same time": history(
        produced("b", 0, { invokedAt: 0 }),
        produced("a", 1, { invokedAt: 0 }),
        finalRead(["b", "a"]),
      ),
    },
  },
  "single-in-flight": {
    valid: {
      "in order, with later duplicates": history(
        produced("a", 0, singleInFlight),
        produced("b", 1, singleInFlight),
        finalRead(["a", "b", "a"]),
        finalRead(["a", "b", "a"], { reader: "start 2" }),
      ),
      "a timed-out record arrives late": history(
        produced("a", -1, { ...singleInFlight, outcome: "unknown" }),
        produced("b", 0, singleInFlight),
        finalRead(["b", "a"]),
      ),
      "several requests in flight": history(
        produced("a", 1, { idempotent: false }),
        produced("b", 0, { idempotent: false }),
        finalRead(["b", "a"]),
      ),
      "the first of two duplicates was deleted": history(
        recordsDeleted(1),
        produced("a", 2, singleInFlight),
        produced("b", 1, singleInFlight),
        finalRead(["b", "a"], { logStart: 1 }),
      ),
    },
    invalid: { "reordered": history(produced("a", 1, singleInFlight), produced("b", 0, singleInFlight), finalRead(["b", "a"])) },
  },
  "invented-record": {
    valid: { "written by a producer": history(produced("a", 0), read("a", 0), finalRead(["a"])) },
    invalid: { "read": history(read("a", 0)), "in the log": history(finalRead(["a"])) },
  },
  "inconsistent-offsets": {
    valid: {
      "the same record for all clients": history(produced("a", 0), read("a", 0), finalRead(["a"]), finalRead(["a"], { reader: "start 2" })),
      "in a new topic of the same name": history(
        created(1),
        produced("a", 0),
        deleted(),
        created(1),
        produced("b", 0),
        read("b", 0),
        finalRead(["b"]),
      ),
    },
    invalid: {
      "two producers got the same offset": history(produced("a", 0), produced("b", 0, { client: "c2" })),
      "another record at an acknowledged offset": history(produced("a", 1), read("b", 1)),
      "another record after a restart": history(read("a", 0), finalRead(["b"])),
      "two final reads differ": history(finalRead(["a"]), finalRead(["b"], { reader: "start 2" })),
    },
  },
  "dense-offsets": {
    valid: {
      "an empty log": history(finalRead([])),
      "in a compacted topic": history(
        created(1, "cleanup.policy=compact"),
        produced("b", 3),
        finalRead([], { end: 5, records: [[3, "b"]] }),
      ),
    },
    invalid: {
      "a gap": history(finalRead([], { end: 3, records: [[0, "a"], [2, "c"]] })),
      "a gap at the start": history(finalRead([], { logStart: 0, end: 2, records: [[1, "a"]] })),
      "a gap at the end": history(finalRead(["a"], { end: 2 })),
      "beyond the end": history(finalRead(["a", "b"], { end: 1 })),
      "decreasing offsets": history(created(1, "cleanup.policy=compact"), finalRead([], { end: 5, records: [[3, "b"], [1, "a"]] })),
    },
  },
  "monotonic-log": {
    valid: {
      "grows and loses its start": history(
        created(1, "retention.ms=10"),
        produced("a", 0),
        produced("b", 1),
        finalRead(["a"]),
        finalRead(["b"], { logStart: 1 }),
      ),
    },
    invalid: {
      "a shorter log": history(produced("a", -1, { outcome: "unknown" }), finalRead(["a"]), finalRead([], { reader: "start 2" })),
      "a decreasing log start": history(recordsDeleted(1), finalRead(["b"], { logStart: 1 }), finalRead(["a", "b"], { reader: "start 2" })),
    },
  },
  "monotonic-end": {
    valid: {
      "increasing ends": history(endSeen(0), produced("a", 0), endSeen(1), read("a", 0), endSeen(2), finalRead(["a", "b"])),
      "overlapping operations": history(produced("a", 0, { invokedAt: 0, completedAt: 5 }), endSeen(0, { invokedAt: 4, completedAt: 6 })),
      "after a record with an unknown outcome": history(produced("a", -1, { outcome: "unknown" }), endSeen(0)),
      "after a final read": history(finalRead(["a"]), produced("b", 1), endSeen(2)),
      "in a topic that was deleted": history(created(1), produced("a", 0), deleted(), created(1), endSeen(0)),
    },
    invalid: {
      "below an acknowledged record": history(produced("a", 0), endSeen(0)),
      "below a record that was read": history(read("b", 1), endSeen(1)),
      "below an earlier end": history(endSeen(3), endSeen(2)),
      "final read ends below a record that was read": history(created(1, "retention.ms=10"), read("b", 1), finalRead(["a"])),
    },
  },
  "request-order": {
    valid: {
      "ends between earlier and later records": history(sent(0, produced("a", 0)), sent(1, endSeen(1)), sent(2, produced("b", 1))),
      "records of another partition or connection": history(
        sent(0, produced("a", 5, { partition: 1 })),
        sent(0, produced("b", 5, { client: "c2" })),
        sent(1, endSeen(1)),
      ),
      "the last commit": history(
        sent(0, committed("m", -1, 3)),
        sent(1, committed("m", -1, 4)),
        sent(2, committedSeen(4, { client: "m" })),
      ),
      "the last commit, or the one before if its outcome is unknown": history(
        sent(0, committed("m", -1, 3)),
        sent(1, committed("m", -1, 4, { outcome: "unknown" })),
        sent(2, committedSeen(3, { client: "m" })),
      ),
      "requests without a position": history(produced("a", 5), endSeen(0)),
    },
    invalid: {
      "an earlier record is missing": history(sent(0, produced("a", 0)), sent(1, endSeen(0))),
      "the end includes a later record": history(sent(0, endSeen(1)), sent(1, produced("a", 0))),
      "an earlier commit is missing": history(sent(0, committed("m", -1, 3)), sent(1, committedSeen(-1, { client: "m" }))),
      "a later commit is returned": history(
        sent(0, committedSeen(3, { client: "m" })),
        sent(1, committed("m", -1, 3, { outcome: "unknown" })),
      ),
    },
  },
  "poll-order": {
    valid: {
      "in order": history(read("a", 5), read("b", 6), read("c", 0, { partition: 1 }), read("a", 5, { client: "r2" })),
      "from the committed offset after an assignment": history(
        assigned("m", 1, "t-0"),
        read("a", 0, { client: "m", group: "g" }),
        assigned("m", 2, "t-0"),
        read("a", 0, { client: "m", group: "g" }),
      ),
      "after a gap of deleted records": history(recordsDeleted(5), read("a", 1, { invokedAt: 0 }), read("b", 5)),
    },
    invalid: {
      "skipped": history(read("a", 0), read("c", 2)),
      "repeated": history(read("a", 0), read("a", 0)),
      "backwards": history(read("b", 1), read("a", 0)),
      "skipped within an assignment": history(assigned("m", 1, "t-0"), read("a", 0, { client: "m" }), read("c", 2, { client: "m" })),
      "backwards, in a log with deleted records": history(recordsDeleted(1), read("c", 2), read("b", 1)),
    },
  },
  "read-of-deleted": {
    valid: {
      "overlapping operations": history(
        produced("a", 0),
        recordsDeleted(1, { invokedAt: 5 }),
        read("a", 0, { invokedAt: 5, completedAt: 9 }),
      ),
      "in a new topic of the same name": history(
        created(1),
        produced("a", 0),
        deleted(),
        created(1),
        produced("b", 0),
        read("b", 0),
        finalRead(["b"]),
      ),
    },
    invalid: {
      "below the log start": history(produced("a", 0), recordsDeleted(1), read("a", 0)),
      "in a deleted topic": history(produced("a", 0), deleted(), read("a", 0)),
      "in the log of a new topic of the same name": history(produced("a", 0), deleted(), finalRead(["a"])),
    },
  },
  "log-start": {
    valid: {
      "at the requested offset": history(recordsDeleted(2), finalRead([], { logStart: 2, end: 2 })),
      "unknown outcome": history(recordsDeleted(2, { outcome: "unknown" }), finalRead([], { logStart: 2, end: 2 })),
      "possibly all records deleted": history(recordsDeleted(-1, { outcome: "unknown" }), finalRead([], { logStart: 3, end: 3 })),
      "with a retention limit": history(created(1, "retention.ms=100 segment.ms=50"), startSeen(3), finalRead([], { logStart: 3, end: 3 })),
      "new start seen during the deletion": history(
        recordsDeleted(2, { invokedAt: 0, completedAt: 9 }),
        startSeen(2, { invokedAt: 1, completedAt: 2 }),
      ),
      "old start seen during the deletion": history(
        recordsDeleted(2, { invokedAt: 0, completedAt: 9 }),
        startSeen(0, { invokedAt: 1, completedAt: 2 }),
      ),
      "possibly all records deleted, seen by others": history(recordsDeleted(-1, { outcome: "unknown" }), startSeen(3)),
      "in a topic that was deleted": history(recordsDeleted(2), deleted(), created(1), startSeen(0)),
    },
    invalid: {
      "a start below the deleted records": history(recordsDeleted(2), startSeen(1)),
      "a start above the requested offset": history(recordsDeleted(2), startSeen(3), recordsDeleted(4)),
      "a decreasing start": history(recordsDeleted(2, { outcome: "unknown" }), startSeen(2), startSeen(1)),
      "records were not deleted": history(recordsDeleted(2), finalRead(["a", "b"])),
      "no deletion was requested": history(finalRead([], { logStart: 1, end: 1 })),
      "more records deleted than requested": history(
        recordsDeleted(1),
        recordsDeleted(2, { outcome: "failed" }),
        finalRead([], { logStart: 2, end: 2 }),
      ),
      "retention disabled": history(created(1, "retention.ms=-1"), finalRead([], { logStart: 1, end: 1 })),
    },
  },
  "leader-log": {
    valid: {
      "a log that grows and loses its start": history(fetched(), fetched({ logStart: 3, highWatermark: 5, entries: [[3, 5], [4, 5]] })),
      "older offsets in an overlapping fetch": history(fetched(), fetched({ logStart: 1, invokedAt: 0, completedAt: 2 })),
      "another log in another leader epoch": history(fetched(), fetched({ leaderEpoch: 6, highWatermark: 3, entries: [[2, 0]] })),
      "another log in another partition": history(fetched(), fetched({ partition: 1, highWatermark: 3, entries: [[2, 0]] })),
    },
    invalid: {
      "two records at one offset": history(fetched(), fetched({ entries: [[3, 1]] })),
      "a log start that goes back": history(fetched(), fetched({ logStart: 1 })),
      "a high watermark that goes back": history(fetched(), fetched({ highWatermark: 3, entries: [] })),
      "a record below the log start": history(fetched({ logStart: 3 })),
    },
  },
  "one-owner": {
    valid: {
      "one partition each": history(assigned("m1", 1, "t-0"), assigned("m2", 1, "t-1"), assigned("m2", 2, "t-0", "t-1")),
      "reported twice": history(assigned("m1", 1, "t-0"), assigned("m1", 1, "t-0")),
    },
    invalid: { "two owners in one generation": history(assigned("m1", 1, "t-0"), assigned("m2", 1, "t-0")) },
  },
  "exclusive-owner": {
    valid: {
      "given up": history(
        heartbeat("m1", { isJoining: true, partitions: ["t/0"] }),
        heartbeat("m1", { reported: [] }),
        heartbeat("m2", { isJoining: true, partitions: ["t/0"] }),
        heartbeat("m1"),
      ),
      "removed from the group": history(
        heartbeat("m1", { isJoining: true, partitions: ["t/0"] }),
        heartbeat("m2", { isJoining: true, partitions: ["t/0"] }),
        heartbeat("m1", { outcome: "failed" }),
        heartbeat("m1", { isJoining: true, partitions: [] }),
      ),
    },
    invalid: {
      "not given up yet": history(
        heartbeat("m1", { isJoining: true, partitions: ["t/0"] }),
        heartbeat("m2", { isJoining: true, partitions: ["t/0"] }),
        heartbeat("m1", { reported: [] }),
      ),
    },
  },
  generations: {
    valid: {
      "in order": history(
        assigned("m1", 1, "t-0"),
        committed("m1", 1, 0),
        assigned("m1", 2),
        assigned("m2", 2, "t-0"),
        committed("m2", 2, 0),
      ),
      "overlapping operations": history(
        assigned("m1", 1, "t-0"),
        assigned("m2", 2, "t-0"),
        committed("m1", 1, 0, { invokedAt: 1, completedAt: 3 }),
      ),
      "failed": history(assigned("m1", 1, "t-0"), assigned("m2", 2, "t-0"), committed("m1", 1, 0, { outcome: "failed" })),
      "in a group that was deleted in between": history(
        assigned("m1", 3, "t-0"),
        changed("deleteGroup", { topic: "g" }),
        assigned("m2", 1, "t-0"),
        committed("m2", 1, 0),
      ),
    },
    invalid: {
      "a commit of an earlier generation": history(assigned("m1", 1, "t-0"), assigned("m2", 2, "t-0"), committed("m1", 1, 0)),
      "an earlier generation returns": history(assigned("m1", 2, "t-0"), assigned("m2", 1, "t-0")),
    },
  },
  "committed-offsets": {
    valid: {
      "the last commit": history(committedSeen(-1), committed("m", 1, 0), committed("m", 1, 0), committedSeen(0)),
      "unknown outcome": history(committed("m", 1, 0), committed("m", 1, 0, { offset: 0, outcome: "unknown" }), committedSeen(0)),
      "one of two concurrent commits": history(
        committed("m", 1, 0, { invokedAt: 0, completedAt: 9 }),
        committed("m", -1, 0, { invokedAt: 1, completedAt: 8 }),
        committedSeen(0),
      ),
      "deleted": history(committed("m", 1, 0), changed("deleteGroup", { topic: "g" }), committedSeen(-1)),
      "deleted with its topic": history(committed("m", 1, 0), created(1), deleted(), committedSeen(-1)),
    },
    invalid: {
      "not the last commit": history(committed("m", 1, 0), committed("m", 1, 3), committedSeen(0)),
      "failed": history(committed("m", 1, 4, { outcome: "failed" }), committedSeen(4)),
      "never written": history(committedSeen(7)),
      "lost": history(committed("m", 1, 0), committedSeen(-1)),
      "an older value after a newer one was seen": history(
        committed("m", 1, 0, { completedAt: 1 }),
        committed("m", 1, 3, { outcome: "unknown" }),
        committedSeen(3),
        committedSeen(0),
      ),
      "a delayed commit of an older generation": history(
        assigned("m", 1, "t-0"),
        committed("m", 2, 3),
        committed("m", 1, 0, { invokedAt: 0, outcome: "unknown" }),
        committedSeen(0, { invokedAt: 5 }),
      ),
      "seen before it was committed": history(committedSeen(3), committed("m", 1, 3)),
    },
  },
  "group-skip": {
    valid: {
      "after reading the records": history(produced("a", 0), read("a", 0, { group: "g" }), committed("m", 1, 1)),
      "committed by an administrator": history(produced("a", 0), committed("", -1, 1)),
      "in an empty partition": history(committed("m", 1, 5, { outcome: "failed" }), committed("m", 1, 0)),
    },
    invalid: {
      "an unread record": history(produced("a", 0), produced("b", 1), read("b", 1, { group: "g" }), committed("m", 1, 2)),
      "a record read by another group": history(produced("a", 0), read("a", 0, { group: "h" }), committed("m", 1, 1)),
      "a record read later": history(produced("a", 0), committed("m", 1, 1), read("a", 0, { group: "g" })),
    },
  },
  "topic-lists": {
    valid: {
      "created, enlarged, deleted": history(
        listed({}),
        created(1),
        listed({ t: 1, other: 5 }),
        changed("createPartitions", { partition: 3 }),
        listed({ t: 3 }),
        deleted(),
        listed({}),
      ),
      "unknown outcome": history(created(1, "", { outcome: "unknown" }), listed({}), listed({ t: 1 })),
      "failed": history(created(1), created(4, "", { outcome: "failed" }), listed({ t: 1 })),
    },
    invalid: {
      "not listed": history(created(1), listed({})),
      "still listed": history(created(1), deleted(), listed({ t: 1 })),
      "listed again after a deletion was seen": history(
        created(1, "", { completedAt: 1 }),
        deleted({ outcome: "unknown" }),
        listed({}),
        listed({ t: 1 }),
      ),
      "partitions not listed": history(created(1), changed("createPartitions", { partition: 3 }), listed({ t: 1 })),
      "a number of partitions that was never requested": history(created(1), listed({ t: 2 })),
    },
  },
  "topic-lifecycle": {
    valid: {
      "in order": history(created(1), deleted(), created(1), deleted()),
      "possibly deleted in between": history(created(1), deleted({ outcome: "unknown" }), created(1)),
    },
    invalid: {
      "created twice": history(created(1), created(1)),
      "deleted twice": history(created(1), deleted(), deleted()),
      "deleted only after the second creation": history(created(1), created(1), deleted()),
    },
  },
  "topic-configs": {
    valid: {
      "current values": history(
        created(1, "a=1 b=2"),
        described({ a: "1", b: "2" }),
        changed("alterConfig", { detail: "a=3" }),
        described({ a: "3", b: "2" }),
        deleted(),
        created(1),
        described({}),
      ),
    },
    invalid: {
      "an old value": history(created(1, "a=1"), changed("alterConfig", { detail: "a=3" }), described({ a: "1" })),
      "lost": history(created(1, "a=1"), described({})),
      "never written": history(created(1), described({ a: "1" })),
      "the value of a deleted topic with the same name": history(created(1, "a=1"), deleted(), created(1), described({ a: "1" })),
    },
  },
  "torn-transaction": {
    valid: {
      "all records or none": history(
        transactional("x", "a", 0),
        transactional("x", "b", 0, { partition: 1 }),
        transactional("y", "c", -1, { outcome: "unknown" }),
        finalRead(["a"]),
        finalRead(["b"], { partition: 1 }),
      ),
    },
    invalid: {
      "a part": history(
        transactional("x", "a", -1, { outcome: "unknown" }),
        transactional("x", "b", -1, { partition: 1, outcome: "unknown" }),
        finalRead(["a"]),
        finalRead([], { partition: 1 }),
      ),
    },
  },
  "committed-reads": {
    valid: {
      "all committed records": history(
        transactional("x", "a", 0),
        transactional("y", "b", 2),
        read("a", 0),
        read("b", 2),
        finalRead([], { end: 4, records: [[0, "a"], [2, "b"]] }),
      ),
    },
    invalid: {
      "a record that is not committed": history(
        transactional("x", "a", -1, { outcome: "unknown" }),
        read("a", 0),
        finalRead([], { end: 2 }),
      ),
      "a skipped record": history(
        transactional("x", "a", 0),
        transactional("y", "b", 2),
        read("b", 2),
        finalRead([], { end: 4, records: [[0, "a"], [2, "b"]] }),
      ),
    },
  },
  "access": {
    valid: {
      "the current password": history(passwordSet("a"), login("a")),
      "an old password on a node that has not confirmed the change": history(
        passwordSet("a"),
        passwordSet("b"),
        login("a", { node: "n2" }),
      ),
      "a change that may be late": history(passwordSet("a", { outcome: "unknown" }), passwordSet(null), login("a")),
      "a change during the login": history(passwordSet("a"), passwordSet(null), login("a", { invokedAt: 1.5 })),
      "a refusal before the end": history(passwordSet("a"), login("a", { isAllowed: false })),
    },
    invalid: {
      "a password that was never set": history(passwordSet("a"), login("b", { node: "n2" })),
      "a password that is set later": history(login("a"), passwordSet("a")),
      "a removed password": history(passwordSet("a"), passwordSet(null), login("a")),
      "an old password at the end": history(passwordSet("a"), passwordSet("b"), login("a", { node: "n2", isFinal: true })),
      "a refusal at the end": history(passwordSet("a"), login("a", { isAllowed: false, isFinal: true })),
    },
  },
  "hanging-transaction": {
    valid: { "after an unclean election": history(changed("electUnclean"), changed("abortHanging")) },
    invalid: {
      "after a refused election": history(changed("electUnclean", { outcome: "failed" }), changed("abortHanging")),
      "in another partition": history(changed("electUnclean", { partition: 1 }), changed("abortHanging")),
    },
  },
  "transaction-offsets": {
    valid: {
      "with their records": history(
        transactional("x", "a", 0),
        committed("m", -1, 1, { transaction: "x" }),
        transactional("y", "b", -1, { outcome: "unknown" }),
        committed("m", -1, 2, { transaction: "y", outcome: "unknown" }),
        finalRead(["a"]),
        committedSeen(1),
      ),
      "without a final read": history(transactional("x", "a", 0), committed("m", -1, 1, { transaction: "x" }), committedSeen(1)),
    },
    invalid: {
      "without their records": history(
        transactional("x", "a", -1, { outcome: "unknown" }),
        committed("m", -1, 1, { transaction: "x", outcome: "unknown" }),
        committedSeen(1),
        finalRead([]),
      ),
      "missing": history(
        transactional("x", "a", -1, { outcome: "unknown" }),
        committed("m", -1, 1, { transaction: "x", outcome: "unknown" }),
        finalRead(["a"]),
        committedSeen(-1),
      ),
    },
  },
};

test("every oracle has test cases", () => {
  expect(Object.keys(CASES).toSorted()).toEqual(Object.keys(ORACLES).toSorted());
});

for (const [name, { valid, invalid }] of Object.entries(CASES)) {
  describe(name, () => {
    for (const [title, events] of Object.entries(valid)) {
      test(`accepts: ${title}`, () => expect((ORACLES as Readonly<Record<string, Oracle>>)[name]!(events)).toEqual([]));
    }
    for (const [title, events] of Object.entries(invalid)) {
      test(`rejects: ${title}`, () => {
        const problems = (ORACLES as Readonly<Record<string, Oracle>>)[name]!(events);
        expect(problems).toHaveLength(1);
        expect(judge(events)).toContain(`${name}: ${problems[0]}`);
      });
    }
  });
}

test("a valid history with every kind of event passes all oracles", () => {
  const all = history(
    created(1),
    listed({ t: 1 }),
    produced("a", 0),
    produced("b", 1),
    produced("c", -1, { outcome: "unknown" }),
    produced("d", -1, { outcome: "failed" }),
    assigned("m", 1, "t-0"),
    read("a", 0, { client: "m", group: "g" }),
    read("b", 1, { client: "m", group: "g" }),
    committedSeen(-1),
    committed("m", 1, 2),
    committedSeen(2),
    recordsDeleted(1),
    read("b", 1),
    finalRead(["b", "c"], { logStart: 1 }),
    finalRead(["b", "c"], { logStart: 1, reader: "start 2" }),
  );
  expect(judge(all)).toEqual([]);
});

test("producerWaits() reports records that failed or were acknowledged too late", () => {
  const late = produced("late", 1, { invokedAt: 10, completedAt: 111 });
  const events = history(produced("in time", 0, { invokedAt: 0, completedAt: 100 }), late, produced("failed", -1, { outcome: "failed" }));
  expect(producerWaits(100)(events)).toEqual([expect.stringContaining("late, sent to t-0 at 10 ms"), expect.stringContaining("failed")]);
});

test("consumerWaits() reports acknowledged records that were first read too late, or never", () => {
  const sent = [produced("a", 0), produced("b", 1), produced("c", 2)];
  const events = history(sent, read("a", 0), read("a", 0, { completedAt: 500 }), read("b", 1));
  expect(consumerWaits(100)(events)).toEqual([expect.stringMatching(/b, .* read after 499 ms/), expect.stringMatching(/c, .* never read/)]);
});

test("returnedKeys() reports a value that is older than an acknowledged tombstone of its key", () => {
  const tombstone = produced("b", 5, { key: "k", isTombstone: true });
  const valueAt = (offset: number) => new Map([["k", { offset }]]);
  expect(returnedKeys([tombstone], valueAt(4))).toEqual(["k has the value at offset 4, but was deleted at offset 5"]);
  expect(returnedKeys([tombstone], valueAt(6))).toEqual([]);
  expect(returnedKeys([tombstone], new Map())).toEqual([]);
  expect(returnedKeys([{ ...tombstone, outcome: "unknown", offset: -1 }], valueAt(4))).toEqual([]);
});

test("in a cluster, the log start may go back only if its deletion was not confirmed", () => {
  const problemsAfter = (outcome: Changed["outcome"]) => {
    const deletion: Changed = { ...op, ...place, kind: "changed", change: "deleteRecords", detail: "3", outcome };
    const seen = (offset: number): LogStartSeen => ({ ...op, ...place, kind: "logStartSeen", offset });
    return ORACLES["log-start"](withUnconfirmedDeletions(history(deletion, seen(3), seen(0)), 1_000));
  };
  expect(problemsAfter("unknown")).toEqual([]);
  expect(problemsAfter("ok")).toContainEqual(expect.stringContaining("had already seen 3"));
});

describe("withUncleanElections()", () => {
  const problems = (...events: readonly HistoryEvent[]) =>
    judge(withUncleanElections(history(...events))).map((text) => text.split(":")[0]);
  const elected = changed("electUnclean");

  test("allows the loss of records only before the last election", () => {
    expect(problems(produced("a", 0), read("a", 0), elected, produced("b", 0), finalRead(["b"]))).toEqual([]);
    expect(problems(elected, produced("a", 0), elected, finalRead([]))).toEqual([]);
    expect(problems(elected, produced("a", 0), finalRead([]))).toContain("lost-write");
  });

  test("keeps earlier reads of records that were never written", () => {
    expect(problems(read("a", 0), elected, finalRead([]))).toContain("invented-record");
  });

  test("keeps earlier fetches that name their leader epoch", () => {
    expect(problems(fetched(), fetched({ entries: [[3, 1]] }), elected)).toEqual(["leader-log"]);
  });

  test("does not let an earlier deletion remove later records", () => {
    const before = [produced("a", 0), recordsDeleted(1), elected, produced("b", 0)];
    expect(problems(...before, finalRead(["b"]))).toEqual([]);
    expect(problems(...before, finalRead([], { logStart: 1 }))).toEqual(["log-start"]);
  });
});
