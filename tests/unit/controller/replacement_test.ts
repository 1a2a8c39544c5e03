import { afterEach, expect, test } from "bun:test";
import { hasLostData, logCopying } from "../../../lib/controller/mod.ts";
import { createMemoryIo } from "../../../lib/io/memory/mod.ts";
import { nodeId, type Uuid, ZERO_UUID } from "../../../lib/protocol/mod.ts";
import type { MetadataDelta, MetadataImage, TopicImage } from "../../../lib/state/mod.ts";
import { configureLog } from "../../../lib/telemetry/mod.ts";

const OWN = nodeId(3);
const BEGINS = expect.stringContaining("copies its partitions from the other nodes");
const ENDS = expect.stringContaining("is in sync");
afterEach(() => void configureLog({ level: "error", format: "text", write: () => {} }));

const topic = (name: string, replicas: number[], isr: number[]) =>
  ({ name, topicId: name, partitions: [{ replicas, isr }] }) as unknown as TopicImage;

function startCopying(topics: readonly TopicImage[]) {
  const logged: string[] = [];
  configureLog({ level: "info", format: "text", write: (line) => logged.push(line) });
  const image = { topics: new Map(topics.map((each) => [each.name, each])) } as unknown as MetadataImage;
  const listeners = new Set<(delta: MetadataDelta, image: MetadataImage) => void>();
  logCopying(createMemoryIo({ onFatal: () => {} }).clock, {
    image,
    onApplied(listener) {
      listeners.add(listener);
      return { cancel: () => void listeners.delete(listener) };
    },
  }, OWN);
  const unchanged = { topicsCreated: [], topicsChanged: [], topicsDeleted: [], brokersChanged: false, configsChanged: [] };
  const apply = (delta: Partial<MetadataDelta>) => listeners.forEach((listener) => listener({ ...unchanged, ...delta }, image));
  return { logged, apply };
}

test("hasLostData() is true only if the broker was registered with another directory", () => {
  const imageWith = (directoryId: string) => ({ brokers: new Map([[OWN, { directoryId }]]) }) as unknown as MetadataImage;
  expect(["old", "new", ZERO_UUID].map((before) => hasLostData(imageWith(before), OWN, "new" as Uuid))).toEqual([true, false, false]);
  expect(hasLostData(imageWith("old"), nodeId(1), "new" as Uuid)).toBe(false);
});

test("logCopying() logs the end once, when every topic is in sync or deleted", () => {
  const { logged, apply } = startCopying([topic("a", [1, 3], [1]), topic("b", [1, 3], [1]), topic("elsewhere", [1, 2], [1])]);
  apply({ topicsChanged: [topic("a", [1, 3], [1, 3])] });
  expect(logged).toEqual([expect.stringContaining("from the other nodes partitions=2")]);
  apply({ topicsDeleted: [topic("b", [1, 3], [1])] });
  apply({});
  expect(logged).toEqual([BEGINS, ENDS]);
});

test("logCopying() warns about partitions with a single replica, and does not wait for them", () => {
  const { logged } = startCopying([topic("a", [3], [])]);
  expect(logged).toEqual([BEGINS, expect.stringMatching(/only replica was on this node.* partitions=1 /), ENDS]);
});
