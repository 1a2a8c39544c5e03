import { expect, test } from "bun:test";
import type { History } from "../../../lib/sim/history.ts";
import { earlyExpiries } from "../../../lib/sim/oracles/early_expiry.ts";

const at = (ms: number) => ({ client: "c1", invokedAt: ms, completedAt: ms, topic: "t", partition: 0 });

const goneAt = (ms: number, detail: string): History => [
  { ...at(0), kind: "changed", change: "createTopic", detail, outcome: "ok" },
  { ...at(2_000), kind: "produced", recordId: "r", outcome: "ok", offset: 0, idempotent: true, stampedAt: 3_000 },
  { ...at(ms), kind: "logStartSeen", offset: 1 },
];

test.each([
  ["retention.ms=5000", 7_999, 1],
  ["retention.ms=5000", 8_000, 0],
  ["retention.ms=5000 retention.bytes=1", 3_000, 0],
  ["retention.ms=5000 message.timestamp.type=LogAppendTime", 5_999, 1],
  ["retention.ms=5000 message.timestamp.type=LogAppendTime", 6_000, 0],
])("earlyExpiries() with %s and a deletion at %d ms finds %d problems", (detail, ms, count) => {
  expect(earlyExpiries(goneAt(ms, detail))).toHaveLength(count);
});
