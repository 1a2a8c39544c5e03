/** A node that catches up with a snapshot of the metadata can miss a whole leader epoch in which another node was the coordinator. */
import { expect, test } from "bun:test";
import { nodeId, TRANSACTIONS_TOPIC } from "../../../lib/protocol/mod.ts";
import { topicImage } from "../replication/metadata.ts";
import { TestNode } from "./setup.ts";

test("Transactions completes a commit after a missed leader epoch in which another coordinator wrote the marker", async () => {
  const node = new TestNode([topicImage(TRANSACTIONS_TOPIC, 901, 1), topicImage("orders", 1, 1)]);
  const settled = async <T>(reply: Promise<T>): Promise<T> => {
    await node.settle();
    return await reply;
  };
  const transactionalId = "t";
  const initializing = { transactionalId, timeoutMs: 60_000, producerId: -1, producerEpoch: -1 };
  const { producerId, producerEpoch } = await settled(node.transactions.initialize(initializing, node.deadline()));
  const producer = { transactionalId, producerId, producerEpoch, version: 2 };
  const partitions = new Map([["orders", [0]]]);
  await settled(node.transactions.addPartitions({ ...producer, partitions, isCheck: false }, node.deadline()));
  // The marker cannot be written yet, because the leader of the partition is out of reach.
  node.change("orders", { leader: 2, leaderEpoch: 5, replicas: [1, 2].map(nodeId) });
  await settled(node.transactions.end({ ...producer, isCommit: true }, node.deadline()));
  expect(node.transactions.describe(transactionalId).stored?.state).toBe("PrepareCommit");

  // This node was the coordinator in epoch 4. Another one has written the marker in epoch 5.
  node.change("orders", { leader: 1, leaderEpoch: 6 });
  const marker = { producerId, producerEpoch: producerEpoch + 1, coordinatorEpoch: 5, isCommit: true, isNewEpoch: true };
  expect(node.replicaSet.byName("orders", 0)!.endTransaction(marker).ok).toBe(true);
  node.change(TRANSACTIONS_TOPIC, { leaderEpoch: 6 });
  await node.settle();
  node.time.advance(120_000);
  await node.settle();
  expect(node.transactions.describe(transactionalId).stored?.state).toBe("CompleteCommit");
});
