import { expect, test } from "bun:test";
import { Delays } from "../../../lib/peers/mod.ts";
import { nodeId } from "../../../lib/protocol/mod.ts";
import { ManualTime } from "../../support/replication/manual_time.ts";

test.each([
  [3, [1_200], 0],
  [3, [0, 1_200], 0],
  [3, [1_500, 1_200], 2_400],
  [3, [0, 1_500, 1_200], 2_400],
  [3, [4_000, 1_200], 0],
  [3, [0, 60_000, 60_000], 5_000],
  [4, [1_200, 1_200], 0],
  [5, [2_000, 1_100, 1_500, 1_200], 2_400],
])("delays.toleratedMs() with %d nodes and the syncs %j returns %d", (count, [own, ...others], expected) => {
  const delays = new Delays(new ManualTime(), () => count);
  delays.measured("syncMs", own!);
  for (const [at, syncMs] of others.entries()) delays.reported(nodeId(at + 2), { syncMs, pauseMs: 0 });
  expect([delays.toleratedMs("syncMs"), delays.toleratedMs("pauseMs")]).toEqual([expected, 0]);
});

test("a node forgets its own delays and the reports of silent nodes within five minutes", () => {
  const time = new ManualTime();
  const delays = new Delays(time, () => 3);
  delays.measured("pauseMs", 900);
  for (const node of [2, 3]) delays.reported(nodeId(node), delays.own);
  time.advance(149_000);
  expect([delays.own.pauseMs, delays.toleratedMs("pauseMs")]).toEqual([900, 1_800]);
  time.advance(151_000);
  expect([delays.own.pauseMs, delays.toleratedMs("pauseMs")]).toEqual([0, 0]);
});
