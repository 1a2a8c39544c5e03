import { expect, test } from "bun:test";
import { type CopyPlan, lacksCommitted, type LogView, planCopy } from "../../../lib/replication/follower/copy_plan.ts";
import type { LeaderRecords } from "../../../lib/replication/messages.ts";
import { EpochHistory } from "../../../lib/storage/log/epochs.ts";
import { batch } from "../../support/replication/partition_setup.ts";

type Log = Partial<LogView> & { readonly epochs?: readonly (readonly [epoch: number, start: number])[] };

/** Returns a log that by default has offsets 0 and 1 in epoch 1, and offsets 2 and 3 in epoch 3. */
function logOf({ epochs = [[1, 0], [3, 2]], logStartOffset = 0, logEndOffset = 4, ...more }: Log): LogView {
  const history = new EpochHistory();
  history.restore(epochs);
  return {
    ...{ logStartOffset, logEndOffset, highWatermark: 0, purgeOffset: 0, uncleanEpoch: 0, isCompacted: false, unverified: null },
    ...{ latestEpoch: history.latest, ...more },
    epochAt: (offset) => history.at(offset),
    epochEnd: (epoch) => history.end(epoch, logStartOffset, logEndOffset),
  };
}

/** Returns batches with one record each. */
const records = (leaderEpoch: number, ...offsets: number[]): Uint8Array =>
  Buffer.concat(offsets.map((baseOffset) => batch(1, { baseOffset, leaderEpoch })));
const twoRecords = (leaderEpoch: number, baseOffset: number) => batch(2, { baseOffset, leaderEpoch });
const from = (startOffset: number, previousEpoch: number, records: Uint8Array = new Uint8Array(0), more: Partial<LeaderRecords> = {}) => ({
  ...{ startOffset, previousEpoch, records, logStartOffset: 0 },
  ...more,
});
const fromLogStart = (offset: number, previousEpoch: number, records?: Uint8Array) =>
  from(offset, previousEpoch, records, { logStartOffset: offset });

const append = (at = 0): CopyPlan => ({ kind: "append", at });
const present = (endOffset: number): CopyPlan => ({ kind: "present", endOffset });
const differs = (epoch: number, endOffset: number): CopyPlan => ({ kind: "differs", epoch, endOffset });
const truncate = (offset: number): CopyPlan => ({ kind: "truncate", offset });
const reset = (offset: number): CopyPlan => ({ kind: "reset", offset });
const AGAIN: CopyPlan = { kind: "startAgain" };
const DAMAGED: CopyPlan = { kind: "damaged" };

const EMPTY: Log = { epochs: [], logEndOffset: 0 };
const EMPTIED: Log = { epochs: [], logStartOffset: 4 };
const TRIMMED: Log = { epochs: [[3, 2]], logStartOffset: 3 };
const PURGED = { purgeOffset: 9 };
const wrongCrc = records(3, 4).map((byte, at, all) => at === all.length - 1 ? byte ^ 1 : byte);

/** The last column is the plan for a replica that may empty its log, if that plan is different. */
const RULES: readonly (readonly [name: string, log: Log, leader: LeaderRecords, plan: CopyPlan, ifMayEmpty?: CopyPlan])[] = [
  ["starts again if the log ends below the leader's purge offset", {}, from(4, 3, undefined, PURGED), present(4), AGAIN],
  ["starts again if the log ends below its own purge offset", PURGED, from(4, 3), present(4), AGAIN],
  ["continues if the purge offsets are equal", PURGED, from(4, 3, undefined, PURGED), present(4)],
  ["continues if the log has reached both purge offsets", { purgeOffset: 4 }, from(4, 3), present(4)],
  ["starts again if an emptied log starts after the leader's", EMPTIED, from(4, 3), { ...present(4), purgeOffset: 0 }, AGAIN],

  ["resets the log if the leader has deleted the next records", {}, fromLogStart(7, 3), reset(7)],
  ["resets the log to the batch that contains the leader's log start", {}, fromLogStart(7, 3, twoRecords(3, 6)), reset(6)],
  [
    "truncates a later epoch before the leader's log start",
    { highWatermark: 4 },
    fromLogStart(3, 2, records(2, 3)),
    truncate(2),
  ],
  ["truncates an earlier epoch before the leader's log start", {}, fromLogStart(4, 5), truncate(3)],
  ["counts other records below the leader's log start as equal", {}, fromLogStart(4, -1, records(3, 4)), append()],
  ["counts records below the local log start as equal", TRIMMED, from(1, 1, records(1, 1)), present(2)],
  ["reports a later epoch below the local log start", TRIMMED, from(2, 4), differs(3, 2)],
  ["counts a gap before the first local record as equal", { epochs: [[3, 2]] }, from(2, 1, records(3, 2)), present(3)],
  ["counts a gap before the first local record of the epoch as equal", {}, from(2, 3, undefined, { startEpoch: 4 }), truncate(2)],
  ["reports another epoch before the records", {}, from(4, 2), differs(1, 2)],
  ["reports a log that ends before the records", {}, from(6, 3), differs(3, 4)],

  ["starts again if a rebuilt log has gaps", { unverified: "records" }, from(4, 3), present(4), AGAIN],
  ["starts again if a rebuilt log begins after the leader's", { ...TRIMMED, unverified: "start" }, from(4, 3), present(4), AGAIN],
  [
    "continues a rebuilt log with the leader's start",
    { ...TRIMMED, unverified: "start" },
    from(4, 3, undefined, { logStartOffset: 3 }),
    present(4),
  ],
  ["continues a rebuilt log after it was emptied", { ...EMPTIED, unverified: "records" }, fromLogStart(4, 3), {
    ...present(4),
    purgeOffset: 0,
  }],
  ["refuses a wrong CRC", {}, from(4, 3, wrongCrc), DAMAGED],
  ["refuses an incomplete batch", {}, from(4, 3, records(3, 4).subarray(0, -1)), DAMAGED],
  ["truncates an end from before the leader's epoch there", { highWatermark: 3 }, from(3, 3, undefined, { startEpoch: 4 }), truncate(3)],
  ["truncates a committed end that the leader lacks", { highWatermark: 4 }, from(3, 3, undefined, { startEpoch: 4 }), truncate(3)],
  ["truncates a committed record that the leader has replaced", { highWatermark: 4 }, from(2, 1, records(2, 2)), truncate(2)],
  ["truncates uncommitted records in a gap of the leader's log", { highWatermark: 3 }, from(2, 1, records(3, 6)), truncate(3)],
  ["keeps committed records in a gap of the leader's log", { highWatermark: 4 }, from(2, 1, records(3, 6)), append()],
  ["truncates a later epoch in a gap of the leader's log", { highWatermark: 4 }, from(2, 1, records(2, 6)), truncate(2)],
  ["doubts an earlier epoch in a gap of the leader's log", { highWatermark: 4 }, from(2, 1, records(4, 6)), append(), truncate(2)],
  ["appends records that follow the log", {}, from(4, 3, records(3, 4)), append()],
  ["skips batches that the log has", {}, from(3, 3, records(3, 3, 4)), append(batch().length)],
  ["appends nothing if the log has all batches", {}, from(2, 1, records(3, 2)), present(3)],
  ["truncates at a batch that reaches beyond the log end", {}, from(3, 3, twoRecords(3, 3)), truncate(3)],
  ["truncates at a batch of another epoch", { highWatermark: 2 }, from(2, 1, records(4, 2)), truncate(2)],
  ["truncates at a batch of an earlier epoch that contains the local log start", TRIMMED, from(3, 1, twoRecords(1, 2)), truncate(2)],
  ["keeps a batch of the same epoch that contains the local log start", TRIMMED, from(3, 3, twoRecords(3, 2)), present(4)],
  ["truncates at a batch of a later epoch below the local log start", TRIMMED, from(1, 1, records(4, 1)), truncate(1)],
  [
    "starts again if an empty log has deleted a later epoch than that of the next batch",
    { ...TRIMMED, logStartOffset: 4 },
    from(4, 1, records(1, 4)),
    { ...append(), purgeOffset: 0 },
    AGAIN,
  ],
  [
    "continues an empty log in the epoch of its deleted records",
    { ...TRIMMED, logStartOffset: 4 },
    from(4, 3, records(3, 4)),
    { ...append(), purgeOffset: 0 },
  ],

  ["gives an empty log the leader's purge offset", EMPTY, from(0, -1, records(1, 0), PURGED), { ...append(), ...PURGED }],
  ["sets the purge offset even if the records are damaged", EMPTY, from(0, -1, wrongCrc, PURGED), { ...DAMAGED, ...PURGED }],
  ["sets no purge offset if the logs differ before the records", EMPTY, from(4, 3, undefined, PURGED), differs(3, 0)],
];

for (const [name, log, leader, plan, ifMayEmpty = plan] of RULES) {
  test(`planCopy() ${name}`, () => {
    expect([planCopy(logOf(log), leader, false), planCopy(logOf(log), leader, true)]).toEqual([plan, ifMayEmpty]);
  });
}

test("lacksCommitted() is true only for a difference below the high watermark", () => {
  const lacking = RULES.filter(([, log, leader]) => lacksCommitted(logOf(log), leader)).map(([name]) => name);
  expect(lacking).toEqual([
    "truncates a later epoch before the leader's log start",
    "truncates a committed end that the leader lacks",
    "truncates a committed record that the leader has replaced",
  ]);
});

const COMPACTED: Log = { isCompacted: true, highWatermark: 4 };
/** The latest unclean election began epoch 4. The columns are those of `RULES`. */
const AFTER_ELECTION: typeof RULES = [
  ["truncates a committed end that the leader lacks", { highWatermark: 4 }, from(3, 3, undefined, { startEpoch: 4 }), truncate(3)],
  ["starts again if a compacted log has lost records", COMPACTED, from(2, 1, records(4, 2)), truncate(2), AGAIN],
  ["starts again even if a compacted log has the leader's epochs", COMPACTED, from(4, 3, records(4, 4)), append(), AGAIN],
  [
    "starts again if a compacted log has only matched after an earlier election",
    { ...COMPACTED, uncleanEpoch: 3 },
    from(4, 3),
    present(4),
    AGAIN,
  ],
  ["continues a compacted log that has matched since", { ...COMPACTED, uncleanEpoch: 4 }, from(4, 3), present(4)],
  ["continues a compacted log with records from after it", { ...COMPACTED, epochs: [[1, 0], [4, 2]] }, from(4, 4), present(4)],
  ["continues an empty compacted log", { ...EMPTY, isCompacted: true }, from(0, -1, records(1, 0)), { ...append(), purgeOffset: 0 }],
  ["starts again if the leader has deleted all records that it could compare", {}, fromLogStart(4, 1), present(4), AGAIN],
  ["only truncates a log that is not compacted", { highWatermark: 4 }, from(2, 1, records(4, 2)), truncate(2)],
];

for (const [name, log, leader, plan, ifMayEmpty = plan] of AFTER_ELECTION) {
  test(`after an unclean election, planCopy() ${name}`, () => {
    expect([planCopy(logOf(log), leader, false, 4), planCopy(logOf(log), leader, true, 4)]).toEqual([plan, ifMayEmpty]);
  });
}
