/** Producers that send faster than the disk can write. */
import { expect, test } from "bun:test";
import { loadSettings, NodeSettings } from "../../../lib/config/mod.ts";
import { createMemoryIo } from "../../../lib/io/memory/mod.ts";
import { startNode } from "../../../lib/node/mod.ts";
import { encodeRequest, errorName, Fetch, Metadata, Produce, type Uuid, Writer, ZERO_UUID } from "../../../lib/protocol/mod.ts";
import { batch } from "../../support/replication/partition_setup.ts";
import { guardedDisk } from "../../support/guarded_disk.ts";
import { TestClient } from "../../support/node/client.ts";

/** Starts a node with a short commit queue. From `stall` to `resume`, its disk writes nothing. */
async function start() {
  let resumed = Promise.resolve();
  let resume = () => {};
  const fatals: string[] = [];
  const io = createMemoryIo({ onFatal: (_code, why) => void fatals.push(why) });
  const disk = guardedDisk(io.disk, {
    async change(work) {
      await resumed;
      return await work();
    },
    read: (work) => work(),
  });
  const { given } = loadSettings({ flags: new Map([["listeners", "127.0.0.1:0"], ["admin.listener", "none"]]) });
  const node = await startNode({
    io: { ...io, disk },
    config: new NodeSettings(given),
    directory: "memory",
    inMemory: true,
    topics: [{ name: "orders", partitions: 1, configs: new Map() }],
    tuning: { storage: { queueBytesMax: 100_000 } },
  });
  return {
    node,
    fatals,
    address: node.listeners[0]!.bound,
    stall: () => void (resumed = new Promise((resolve) => resume = resolve)),
    resume: () => resume(),
    [Symbol.asyncDispose]: () => node.stop(),
  };
}

const request = (topicId: Uuid, acks: -1 | 0, records: Uint8Array) => ({
  acks,
  timeoutMs: 10_000,
  topicData: [{ name: "orders", topicId, partitionData: [{ index: 0, records }] }],
});

test("producers wait while the disk is slow: no errors, no lost records, and other clients are served", async () => {
  await using broker = await start();
  const { topicId } = broker.node.controller.image.topics.get("orders")!;
  using reader = await TestClient.connect(broker);
  using withoutReplies = await TestClient.connect(broker);
  const producers = await Promise.all(Array.from({ length: 4 }, () => TestClient.connect(broker)));
  const records = batch(1, { records: [{ timestamp: 1, key: null, value: new Uint8Array(1_000) }] });

  broker.stall();
  const replies = producers.flatMap((producer) => Array.from({ length: 90 }, () => producer.call(Produce, request(topicId, -1, records))));
  for (let i = 0; i < 300; i++) {
    const header = { apiVersion: Produce.maxVersion, correlationId: i, clientId: "test" };
    withoutReplies.raw.send(...encodeRequest(Produce, header, request(topicId, 0, records), new Writer()));
  }
  for (let i = 0; i < 20; i++) await reader.call(Metadata, { topics: [{ name: "orders", topicId: ZERO_UUID }] });
  const partitions = [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1 << 20 }];
  const fetched = await reader.call(Fetch, {
    maxWaitMs: 0,
    minBytes: 1,
    maxBytes: 1 << 20,
    topics: [{ topic: "orders", topicId, partitions }],
  });
  expect(fetched.responses[0]?.partitions[0]?.errorCode ?? 0).toBe(0);
  expect(broker.node.services.storage.stats.queuedBytes).toBeLessThan(100_000);

  broker.resume();
  const errors = (await Promise.all(replies)).map(({ responses }) => errorName(responses[0]!.partitionResponses[0]!.errorCode));
  expect(new Set(errors)).toEqual(new Set(["NONE"]));
  const partition = broker.node.services.partitions.byName("orders", 0)!;
  while (partition.highWatermark < 660 && !withoutReplies.raw.isClosed) {
    await new Promise<void>((resolve) => partition.subscribe(resolve));
  }
  expect([partition.highWatermark, withoutReplies.raw.isClosed]).toEqual([660, false]);
  for (const producer of producers) producer[Symbol.dispose]();
  expect(broker.fatals).toEqual([]);
});
