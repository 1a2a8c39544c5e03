/** Batches and requests that no ordinary client sends, and nodes that are short of memory. */
import { expect, spyOn, test } from "bun:test";
import { AlterShareGroupOffsets, OFFSETS_TOPIC } from "../../../lib/protocol/mod.ts";
import { GROUP, Queues, TOPIC } from "../../support/queues/setup.ts";

const DELAYED = { "share.delayed.delivery.enable": "true" };
const SMALL_NODE = { "memory.limit.bytes": String(256 * 1024 * 1024) };

const servicesOf = ({ cluster }: Queues) => cluster.node(1).services;
const offsetRecords = (queues: Queues) => servicesOf(queues).partitions.byName(OFFSETS_TOPIC, 0)!.logEndOffset;

test("a record with an offset outside of its batch makes the group skip no other record", async () => {
  await using queues = await Queues.start({ group: DELAYED });
  await queues.produce([1_000, 1].map((offsetDelta) => ({ offsetDelta, timestamp: Date.now() + 600_000 })), 0, { compression: "gzip" });
  await queues.produce(["a"]);
  const member = await queues.member("one");
  expect(await member.jobs()).toEqual(["a#1"]);
  await queues.produce(["b"]);
  expect(await member.jobs()).toEqual(["b#1"]);
});

test("a fetch that decodes large batches lets other work run", async () => {
  await using queues = await Queues.start({ group: DELAYED });
  const member = await queues.member("one");
  await member.fetch();
  const large = { value: new Uint8Array(5_000_000), timestamp: Date.now() + 600_000 };
  for (let count = 0; count < 3; count++) await queues.produce([large], 0, { compression: "zstd" });
  await queues.produce(["a"]);
  const { io, partitions } = servicesOf(queues);
  const partition = partitions.byName(TOPIC, 0)!;
  const read = partition.read.bind(partition);
  const events: string[] = [];
  spyOn(partition, "read").mockImplementation((request, deadline) => {
    events.push(`read ${request.fetchOffset}`);
    io.timers.soon(() => void events.push("turn"));
    return read(request, deadline);
  });
  expect(await member.jobs()).toEqual(["a#1"]);
  expect(events.slice(0, 5)).toEqual(["read 0", "turn", "read 1", "turn", "read 2"]);
});

test("a reset writes one record for a partition that it repeats, and accepts the largest offset", async () => {
  await using queues = await Queues.start();
  const member = await queues.member("one");
  await member.fetch();
  const before = offsetRecords(queues);
  const partitions = Array(1_000).fill({ partitionIndex: 0, startOffset: Number.MAX_SAFE_INTEGER });
  await member.client.call(AlterShareGroupOffsets, { groupId: GROUP, topics: [{ topicName: TOPIC, partitions }] });
  expect([offsetRecords(queues) - before, await queues.offsets()]).toEqual([1, [[Number.MAX_SAFE_INTEGER, 0]]]);
});

test("a few large sessions keep no other member out", async () => {
  await using queues = await Queues.start({ broker: SMALL_NODE });
  await queues.produce(["a"]);
  const { topicId } = queues.topic();
  // Each size fills what the larger ones have left.
  for (const count of [1_000, 100, 10, 1]) {
    const own = await queues.member("greedy");
    const partitions = Array.from({ length: count }, (_, at) => ({ partitionIndex: at + 1, acknowledgementBatches: [] }));
    for (let at = 0; at < 16; at++) {
      await own.fetch({ memberId: `${count}-${at}`, shareSessionEpoch: 0, maxRecords: 0, topics: [{ topicId, partitions }] });
    }
  }
  expect(await (await queues.member("one")).jobs()).toEqual(["a#1"]);
});

test("a fetch with more partitions than fit into the memory opens them again only after a pause", async () => {
  await using queues = await Queues.start({ partitions: 520, broker: SMALL_NODE });
  const member = await queues.member("one");
  await member.fetch();
  const store = spyOn(servicesOf(queues).groups, "changeSharePositions");
  await member.fetch({ maxWaitMs: 500 });
  // The wait has room for at most four rounds, each of which displaces a few partitions.
  expect(store.mock.calls.filter(([, { change }]) => change === "open").length).toBeLessThanOrEqual(4 * 16);
}, 30_000);
