/** Tests which changes of settings count as a loss of records. */
import { describe, expect, test } from "bun:test";
import { lossOfSettings } from "../../../lib/config/mod.ts";

type Settings = Readonly<Record<string, string | null>>;

const COMPACT = { "cleanup.policy": "compact" };
const COMPACTED = "all records but the last of each key, and all without a key";

const CASES: readonly (readonly [before: Settings, after: Settings, loss: string | null])[] = [
  [{}, {}, null],
  [{}, { "retention.ms": "3600000" }, "records older than 1 hour"],
  [{}, { "retention.ms": "0" }, "records older than 0 ms"],
  [{}, { "retention.ms": "-0" }, "records older than 0 ms"],
  [{}, { "retention.ms": "-1" }, null],
  [{}, { "retention.ms": "soon" }, null],
  [{ "retention.ms": "-1" }, { "retention.ms": null }, "records older than 7 days"],
  [{ "retention.ms": "1000" }, { "retention.ms": "1001" }, null],
  [{}, { "retention.bytes": "2097152" }, "the oldest records of each partition that is larger than 2 MiB"],
  [{ "retention.bytes": "5" }, { "retention.bytes": "-7" }, null],
  [COMPACT, { ...COMPACT, "retention.ms": "1" }, null],
  [COMPACT, { "cleanup.policy": "compact, delete" }, "records older than 7 days"],
  [COMPACT, { "retention.ms": "-1" }, null],
  [{}, COMPACT, COMPACTED],
  [{}, { "cleanup.policy": "delete,compact", "retention.ms": "1500" }, `records older than 1500 ms; ${COMPACTED}`],
  [{ ...COMPACT, "min.compaction.lag.ms": "60000" }, COMPACT, "records older than 0 ms whose key has a later record"],
  [COMPACT, { ...COMPACT, "delete.retention.ms": "2000" }, "tombstones older than 2 seconds"],
  [{}, { "delete.retention.ms": "2000" }, null],
  [{}, { "unclean.leader.election.enable": "TRUE" }, "the newest records of a partition whose in-sync replicas all fail"],
  [{ "log.retention.ms": "-1" }, { "log.retention.ms": null, "log.retention.hours": "48" }, "records older than 2 days"],
  [{ "log.retention.ms": "-1" }, { "log.retention.ms": "-1", "log.retention.hours": "1" }, null],
  [{}, { "log.cleanup.policy": "compact" }, COMPACTED],
];

describe("lossOfSettings()", () => {
  for (const [before, after, loss] of CASES) {
    test(`describes the change from ${JSON.stringify(before)} to ${JSON.stringify(after)}`, () => {
      expect(lossOfSettings(new Map(Object.entries(before)), new Map(Object.entries(after)))).toBe(loss);
    });
  }
});
