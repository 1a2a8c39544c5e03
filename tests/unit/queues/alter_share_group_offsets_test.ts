import { expect, test } from "bun:test";
import { AlterShareGroupOffsets, errorName } from "../../../lib/protocol/mod.ts";
import { GROUP, Queues, TOPIC } from "../../support/queues/setup.ts";

async function reset(queues: Queues, startOffset: number, partitionIndex = 0): Promise<string> {
  const client = await queues.connect(queues.leader(0, "__consumer_offsets"));
  const reply = await client.call(AlterShareGroupOffsets, {
    groupId: GROUP,
    topics: [{ topicName: TOPIC, partitions: [{ partitionIndex, startOffset }] }],
  });
  return errorName(reply.errorCode || reply.responses[0]!.partitions[0]!.errorCode);
}

test("a reset needs a group without members, ends all locks, and takes effect at once", async () => {
  await using queues = await Queues.start();
  await queues.produce(["a", "b", "c"]);
  const member = await queues.member("one");
  await member.heartbeat(0);
  await member.fetch();
  await member.acknowledge(["accept", 0, 1]);
  expect(await reset(queues, 1)).toBe("NON_EMPTY_GROUP");
  await member.heartbeat(-1);
  expect([await reset(queues, -1), await reset(queues, 0, 1), await reset(queues, 1)]).toEqual([
    "OFFSET_OUT_OF_RANGE",
    "UNKNOWN_TOPIC_OR_PARTITION",
    "NONE",
  ]);
  expect([await queues.offsets(), await member.acknowledge(["accept", 2]), await member.jobs()]).toEqual([
    [[1, 2]],
    "INVALID_RECORD_STATE",
    ["b#1", "c#1"],
  ]);
});

test("an offset beyond the end of the log skips no later record", async () => {
  await using queues = await Queues.start();
  const member = await queues.member("one");
  await member.fetch();
  await reset(queues, 1_000);
  await member.fetch();
  await queues.produce(["a"]);
  expect(await member.jobs()).toEqual(["a#1"]);
});

test("a reset wakes a fetch that waits on another node", async () => {
  await using queues = await Queues.start({ nodes: 3 });
  await queues.separateCoordinator();
  await queues.produce(["a"]);
  await reset(queues, 1);
  const member = await queues.member("one");
  await member.fetch();
  const waiting = member.jobs({ maxWaitMs: 8_000 });
  await reset(queues, 0);
  expect(await waiting).toEqual(["a#1"]);
}, 30_000);
