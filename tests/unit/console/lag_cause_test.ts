import { expect, test } from "bun:test";
import { lagCause } from "../../../console/groups/lag_cause.ts";
import type { Group, Offset } from "../../../console/groups/types.ts";

const LATE = { lag: 50, lagMs: 60_000 };
const READ = { lag: 0, lagMs: 0 };
const offsets = (...rows: Partial<Offset>[]): Offset[] =>
  rows.map((row, partition) => ({
    ...{ topic: "tea", partition, committedOffset: 50, committedAtMs: 0, startOffset: 0, lastStableOffset: 100, endOffset: 100 },
    ...{ leaderEpoch: 0, metadata: "", unreadOffset: 50, trouble: null, ...LATE, ...row },
  }));
const rates = (
  producedPerSecond: number,
  consumedPerSecond: number,
) => [{ atMs: 0, stepMs: 1, ...LATE, producedPerSecond, consumedPerSecond }];
const member = { memberId: "m", instanceId: null, clientId: "c", clientHost: "h", assignment: [{ topic: "tea", partitions: [0, 1, 2] }] };

test.each<[string, Partial<Group>]>([
  ["no-offsets", { offsets: [] }],
  ["no-leader", { offsets: offsets(LATE, { lag: null, lagMs: null }) }],
  ["caught-up", { members: [], offsets: offsets(READ, { lag: 1, lagMs: 0 }) }],
  ["keeping-up", { offsets: offsets({ lagMs: 4_000 }) }],
  ["no-members", { members: [], state: "Empty", points: rates(5, 0) }],
  ["too-slow", { members: [], state: "Empty" }],
  ["rebalancing", { state: "PreparingRebalance" }],
  ["rebalancing", { state: "Reconciling" }],
  ["open-transaction", { offsets: offsets(LATE, { lastStableOffset: 50 }) }],
  ["stuck", { offsets: offsets(LATE, { trouble: "stuck" }) }],
  ["unassigned", { offsets: offsets(READ, { topic: "old" }) }],
  ["few-partitions", { offsets: offsets(READ, LATE, READ) }],
  ["no-progress", { points: rates(5, 0) }],
  ["not-measured", { points: [] }],
  ["too-slow", {}],
  ["catching-up", { points: rates(5, 9) }],
])("lagCause() finds %s", (kind, changes) => {
  const group = { state: "Stable" as const, members: [member], offsets: offsets(LATE, LATE, LATE), points: rates(5, 2), ...changes };
  expect<string>(lagCause(group).kind).toBe(kind);
});
