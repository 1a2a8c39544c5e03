import { expect, spyOn, test } from "bun:test";
import { Consumer } from "../../../lib/connect.ts";
import { PATIENT, Queues, text, TOPIC } from "../../support/queues/setup.ts";

const FLAG = { "errors.deadletterqueue.group.enable": "true" };
const DEAD_LETTERS = { "errors.deadletterqueue.topic.name": "dlq.workers", "errors.deadletterqueue.copy.record.enable": "true" };

async function deadLetters({ cluster }: Queues, count: number) {
  await using consumer = await Consumer.connect({ bootstrapServers: cluster.bootstrapServers, autoOffsetReset: "earliest" });
  consumer.assign([{ topic: "dlq.workers", partition: 0 }]);
  const letters = [];
  for await (const { key, value, headers } of consumer) {
    const letter = { key: text(key), value: text(value), headers: Object.fromEntries(headers.map(({ key, value }) => [key, text(value)])) };
    if (letters.push(letter) === count) break;
  }
  return letters;
}

test("ShareAcknowledge refuses records of other members, finished records and bad ranges", async () => {
  await using queues = await Queues.start();
  await queues.produce(["a", "b", "c", "d"]);
  const [one, two] = [await queues.member("one"), await queues.member("two")];
  expect(await one.acknowledge(["accept", 0])).toBe("INVALID_SHARE_SESSION_EPOCH");
  one.epoch = 0;
  await one.fetch({ maxRecords: 3 });
  await two.fetch();
  expect(await one.acknowledge(["accept", 2, 3])).toBe("INVALID_RECORD_STATE");
  expect(await one.acknowledge(["accept", 2], ["accept", 1])).toBe("INVALID_REQUEST");
  expect(await one.acknowledge(["accept", 0], ["accept", 2])).toBe("NONE");
  expect([await one.acknowledge(["release", 2]), await one.acknowledge(["release", 0])]).toEqual(["INVALID_RECORD_STATE", "NONE"]);
  expect(await queues.offsets()).toEqual([[1, 2]]);
});

test("a renewal gives the lock its full time again, unless the group forbids it", async () => {
  await using queues = await Queues.start();
  await queues.produce(["a"]);
  const member = await queues.member("one");
  await member.fetch();
  await queues.configure({ "share.renew.acknowledge.enable": "false" });
  expect(await member.acknowledge(["renew", 0])).toBe("INVALID_RECORD_STATE");
  await queues.configure({ "share.renew.acknowledge.enable": "true", "share.record.lock.duration.ms": "1" });
  expect([await member.acknowledge(["renew", 0]), await member.jobs({ maxWaitMs: 5_000 })]).toEqual(["NONE", ["a#2"]]);
});

test("the last request of a session takes its acknowledgements and releases the rest", async () => {
  await using queues = await Queues.start();
  await queues.produce(["a", "b"]);
  const member = await queues.member("one");
  await member.fetch();
  member.epoch = -1;
  expect([await member.acknowledge(["accept", 0]), await member.jobs()]).toEqual(["NONE", ["b#2"]]);
});

test("rejected and exhausted records become dead letters with their own headers", async () => {
  await using queues = await Queues.start({ group: { ...DEAD_LETTERS, "share.delivery.count.limit": "1" } });
  await queues.admin.createTopics([{ name: "dlq.workers", configs: FLAG }]);
  const headers = [{ key: "trace", value: Buffer.from("7") }, { key: "__dlq.errors.topic", value: Buffer.from("forged") }];
  await queues.produce([{ key: Buffer.from("k"), value: Buffer.from("a"), headers }, "b", "c"]);
  const member = await queues.member("one");
  await member.fetch();
  await member.acknowledge(["reject", 0], ["accept", 1], ["release", 2]);
  const origin = {
    "__dlq.errors.topic": "jobs",
    "__dlq.errors.partition": "0",
    "__dlq.errors.group": "workers",
    "__dlq.errors.delivery.count": "1",
  };
  expect(await deadLetters(queues, 2)).toEqual([
    {
      key: "k",
      value: "a",
      headers: { trace: "7", ...origin, "__dlq.errors.offset": "0", "__dlq.errors.message": expect.stringContaining("rejected") },
    },
    {
      key: null,
      value: "c",
      headers: { ...origin, "__dlq.errors.offset": "2", "__dlq.errors.message": expect.stringContaining("delivery count") },
    },
  ]);
});

test("a record that fits into its topic only with compression gets a dead letter too", async () => {
  await using queues = await Queues.start({ group: DEAD_LETTERS });
  await queues.admin.createTopics([{ name: "dlq.workers", configs: FLAG }]);
  await queues.produce(["a".repeat(2_000_000)], 0, { compression: "gzip" });
  const member = await queues.member("one");
  await member.fetch();
  await member.acknowledge(["reject", 0]);
  expect((await deadLetters(queues, 1))[0]!.value).toHaveLength(2_000_000);
});

test("records that cannot be decoded get dead letters without content, and hold up no others", async () => {
  await using queues = await Queues.start({ group: DEAD_LETTERS, broker: { "memory.limit.bytes": String(256 * 1024 * 1024) } });
  await queues.admin.createTopics([{ name: "dlq.workers", configs: FLAG }]);
  await queues.produce([{ offsetDelta: 1_000 }, "x"], 0, { compression: "gzip" });
  await queues.produce(["a".repeat(5_000_000)], 0, { compression: "gzip" });
  await queues.produce(["b"]);
  const member = await queues.member("one");
  expect(await member.jobs()).toHaveLength(4);
  await member.acknowledge(["reject", 0, 3]);
  const letters = (await deadLetters(queues, 4)).map(({ value, headers }) => [headers["__dlq.errors.offset"], value]);
  expect(letters).toEqual([["0", null], ["1", null], ["2", null], ["3", "b"]]);
});

test("a dead letter waits while the high watermark of a new leader is below its record", async () => {
  await using queues = await Queues.start({ group: DEAD_LETTERS });
  await queues.admin.createTopics([{ name: "dlq.workers", configs: FLAG }]);
  await queues.produce(["a"]);
  const member = await queues.member("one");
  await member.fetch();
  const { io, partitions } = queues.cluster.node(1).services;
  const partition = partitions.byName(TOPIC, 0)!;
  const read = partition.read.bind(partition);
  let [staleReads, hadTurn] = [0, false];
  // The high watermark can only rise in a later turn of the event loop.
  spyOn(partition, "read").mockImplementation(async (request, deadline) => {
    if (hadTurn || ++staleReads === 100) return await read(request, deadline);
    io.timers.soon(() => void (hadTurn = true));
    return { ...await read({ ...request, fetchOffset: 1 }, deadline), highWatermark: 0 };
  });
  await member.acknowledge(["reject", 0]);
  expect([(await deadLetters(queues, 1))[0]!.value, staleReads]).toEqual(["a", 1]);
});

test("a dead letter waits for its topic and through a restart, while other records pass", async () => {
  await using queues = await Queues.start({ group: DEAD_LETTERS });
  await queues.produce(["a", "b"]);
  const member = await queues.member("one");
  await member.fetch({ maxRecords: 1 });
  expect([await member.acknowledge(["reject", 0]), await member.jobs(), await member.acknowledge(["accept", 1])]).toEqual([
    "NONE",
    ["b#1"],
    "NONE",
  ]);
  const { shares } = queues.cluster.node(1).services;
  expect(shares.stats().blocked).toMatchObject([{ records: 1, problem: expect.stringContaining("create this topic") }]);
  await queues.admin.createTopics([{ name: "dlq.workers" }]);
  expect(shares.deadLetterTopicOf("workers")).toMatchObject({ message: expect.stringContaining("group.enable=true") });
  await queues.configure({ "errors.deadletterqueue.topic.name": "jobs" });
  expect(shares.deadLetterTopicOf("workers")).toMatchObject({ message: expect.stringContaining('starts with "dlq."') });
  queues.cluster.kill(1);
  await queues.cluster.start(1);
  await queues.configure(DEAD_LETTERS);
  await queues.configure(FLAG, { type: "topic", name: "dlq.workers" });
  await (await queues.member("one")).fetch({ maxWaitMs: 300 });
  expect(await deadLetters(queues, 1)).toMatchObject([{ value: "a" }]);
});

test("the broker can create the dead-letter topic, and copies no record unless asked to", async () => {
  const broker = { "errors.deadletterqueue.auto.create.topics.enable": "true", "auto.create.topics.enable": "false" };
  await using queues = await Queues.start({ broker, group: { "errors.deadletterqueue.topic.name": "dlq.workers" } });
  await queues.produce(["a"]);
  const member = await queues.member("one");
  await member.fetch();
  await member.acknowledge(["reject", 0]);
  await queues.cluster.until(({ topics }) => topics.has("dlq.workers"));
  expect(await deadLetters(queues, 1)).toMatchObject([{ key: null, value: null, headers: { "__dlq.errors.offset": "0" } }]);
});

test("locks and acknowledgements survive the failure of the coordinator", async () => {
  await using queues = await Queues.start({ nodes: 3 });
  const coordinator = await queues.separateCoordinator();
  await queues.produce(["a", "b"]);
  const member = await queues.member("one");
  expect(await member.jobs(PATIENT)).toEqual(["a#1", "b#1"]);
  queues.cluster.kill(coordinator);
  expect([await member.acknowledge(["accept", 0]), await member.acknowledge(["release", 1])]).toEqual(["NONE", "NONE"]);
  expect(await member.jobs(PATIENT)).toEqual(["b#2"]);
}, 30_000);
