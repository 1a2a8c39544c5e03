import { expect, test } from "bun:test";
import { NodeSettings } from "../../../lib/config/mod.ts";
import { nodeId } from "../../../lib/protocol/mod.ts";
import { ByteBucket, copyRates, CopyThrottle } from "../../../lib/replication/leader/copy_throttle.ts";
import type { LocalPartition } from "../../../lib/replication/mod.ts";
import { metadataImage, topicImage } from "./metadata.ts";
import { NODE, partitionState, SETTINGS } from "../../support/replication/partition_setup.ts";

const NEW = nodeId(4);
const RATE = 10_000;
const BATCH = 300;
const moving = partitionState({ replicas: [NODE, NEW], isr: [NODE], adding: [NEW] });

/** Returns the seconds until a follower has copied 100,000 old bytes and all new ones. It reads whole batches, every 10 ms. */
function secondsToCopy(appendedPerSecond: number, more: Partial<LocalPartition> = {}): number {
  let now = 1_000;
  const partition = { partition: 0, image: moving, settings: SETTINGS, appendedBytes: 0, awaits: () => false, ...more };
  const throttle = new CopyThrottle(partition as LocalPartition, NEW, [new ByteBucket({ mono: () => now, wall: () => now }, () => RATE)]);
  for (let missing = 100_000; missing > 0 && now < 60_000; now += 10) {
    partition.appendedBytes += appendedPerSecond / 100;
    missing += appendedPerSecond / 100;
    for (let allowed; missing > 0 && (allowed = throttle.allowance(1 << 20)) > 0;) {
      const bytes = Math.max(1, Math.floor(allowed / BATCH)) * BATCH;
      throttle.sent(bytes);
      missing -= bytes;
    }
  }
  return Math.round(now / 1_000 - 1);
}

test.each([0, RATE / 10, 50 * RATE])(
  "CopyThrottle copies the old records at its rate while producers write %d bytes per second",
  (rate) => {
    expect(secondsToCopy(rate)).toBe(10);
  },
);

test("CopyThrottle throttles only new replicas and listed ones, and never while writes wait for them", () => {
  const image = partitionState({ replicas: [NODE, NEW], isr: [NODE] });
  expect(secondsToCopy(0, { image })).toBe(0);
  expect(secondsToCopy(0, { awaits: () => true })).toBe(0);
  const rebuilt = partitionState({ replicas: [NODE, NEW, nodeId(2), nodeId(3)], isr: [NODE], adding: [NEW] });
  expect(secondsToCopy(0, { image: rebuilt, settings: { ...SETTINGS, minInsyncReplicas: 2 } })).toBe(0);
  expect(secondsToCopy(0, { image, settings: { ...SETTINGS, throttledFollowers: new Set(["0:4"]) } })).toBe(10);
  expect(secondsToCopy(0, { image, settings: { ...SETTINGS, throttledLeaders: new Set(["*"]) } })).toBe(10);
  expect(secondsToCopy(0, { image, settings: { ...SETTINGS, throttledLeaders: new Set(["0:4"]) } })).toBe(0);
});

test("copyRates() prefers Kafka's settings, and divides the rate of a follower among its leaders", () => {
  const partitions = [moving, { ...moving, partition: 1 }, { ...moving, partition: 2, leader: 2 }];
  const configs: Record<string, [string, string][]> = {
    "": [["move.bytes.per.second", "1000"]],
    "4": [["follower.replication.throttled.rate", "600"]],
  };
  const image = {
    ...metadataImage([topicImage("orders", 1, 3, { partitions })]),
    configs: (_: string, id: string) => new Map(configs[id]),
  };
  const rates = copyRates({ mono: () => 0, wall: () => 0 }, NODE, () => image, new NodeSettings().values);
  expect([rates.total(), rates.to(NEW), rates.to(nodeId(5))]).toEqual([1000, 300, 1000]);
});
