/** Tests the position -N in partitions with transaction markers or without a leader. */
import { expect, setDefaultTimeout, test } from "bun:test";
import { Broker, Producer } from "../../../mod.ts";
import { type AdminApi, KafkaError } from "../../../lib/client/mod.ts";
import { consumerOf, runWith } from "../../support/cli/fake.ts";

setDefaultTimeout(60_000);

test("-N counts records, and delete-records keeps the last N committed ones", async () => {
  await using broker = await Broker.start({ storage: "memory", topics: ["tx"] });
  const { bootstrapServers } = broker;
  const cli = async (line: string) => {
    const { out, error, code } = await runWith({ isReal: true }, ...line.split(" "), "-q", "-b", bootstrapServers);
    expect({ error, code }).toEqual({ error: "", code: 0 });
    return out;
  };
  await using producer = await Producer.connect({ bootstrapServers, transactionalId: "p" });
  for (const value of ["a", "b", "c"]) await producer.transaction((transaction) => transaction.send({ topic: "tx", value }));
  expect(await cli("consume tx --from -1")).toBe("c\n");
  expect(await cli("consume tx --from -2")).toBe("b\nc\n");
  expect(await cli("consume tx --from -4")).toBe("a\nb\nc\n");

  await expect(producer.transaction(async (transaction) => {
    await Promise.all(Array.from({ length: 500 }, () => transaction.send({ topic: "tx", value: "aborted" })));
    await cli("topic delete-records tx --before -2 -y");
    throw new Error("abort on purpose");
  })).rejects.toThrow("abort on purpose");
  expect(await cli("consume tx --isolation read_committed")).toBe("b\nc\n");
  expect(await cli("consume tx --from -1")).toBe("aborted\n");
  expect(await cli("consume tx --from -1 --isolation read_committed")).toBe("c\n");
  await cli("topic delete-records tx --before -1 -y");
  expect(await cli("consume tx --isolation read_committed")).toBe("c\n");
});

test("topic offsets --at shows the other partitions if one has no leader", async () => {
  const partitions = [-1, 1].map((leader, partition) => ({ partition, leader, leaderEpoch: 0, replicas: [1], isr: [1] }));
  const error = new KafkaError("LEADER_NOT_AVAILABLE", "No leader");
  const admin: Partial<AdminApi> = {
    describeTopics: async () => new Map([["t", { ok: true, value: { name: "t", topicId: "", isInternal: false, partitions } }]]),
    listOffsets: async (at) =>
      at.map((one) => one.partition === 0 ? { ...one, ok: false, error } : { ...one, ok: true, value: one.position === "latest" ? 4 : 0 }),
  };
  const consumer = consumerOf({ topic: "t", partition: 1 }, 0, 4);
  const { out } = await runWith({ admin, consumer }, "topic", "offsets", "t", "--at", "-1", "--json");
  expect(JSON.parse(out)).toMatchObject([{ partition: 0, at: null }, { partition: 1, at: 3 }]);
});
