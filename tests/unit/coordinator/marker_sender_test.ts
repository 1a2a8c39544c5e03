import { expect, test } from "bun:test";
import { MarkerSender } from "../../../lib/coordinator/transactions/marker_sender.ts";
import { nodeId, OFFSETS_TOPIC } from "../../../lib/protocol/mod.ts";
import { topicImage } from "../replication/metadata.ts";
import { TestNode } from "./setup.ts";

test("MarkerSender does not retry a marker if the node has stopped being the coordinator during the retry delay", async () => {
  const node = new TestNode([topicImage("orders", 1, 1)]);
  let attempts = 0;
  const remote = () => {
    attempts++;
    return Promise.resolve([[{ topic: "orders", partition: 0, error: "REQUEST_TIMED_OUT" as const }]]);
  };
  const { io, controller, markers: writer } = node;
  const sender = new MarkerSender({ io, nodeId: nodeId(99), controller, writer, remote, log() {} });
  const abort = { producerId: 1, producerEpoch: 1, coordinatorEpoch: 0, isCommit: false, isNewEpoch: false };
  let isCoordinator = true;
  const sent = sender.send({ ...abort, partitions: new Map([["orders", [0]]]) }, () => isCoordinator);
  await node.settle();
  isCoordinator = false;
  node.time.advance(1_000);
  expect([await sent, attempts, sender.size]).toEqual([false, 1, 0]);
});

test.each(["orders", OFFSETS_TOPIC])("MarkerSender does not retry a marker that %s has refused as outdated", async (topic) => {
  const node = new TestNode([topicImage(topic, 1, 1)]);
  const { io, controller, markers: writer } = node;
  const sender = new MarkerSender({ io, nodeId: nodeId(1), controller, writer, remote: null, log() {} });
  const send = async (producerEpoch: number, coordinatorEpoch: number) => {
    const abort = { producerId: 1, producerEpoch, coordinatorEpoch, isCommit: false, isNewEpoch: true };
    const sent = sender.send({ ...abort, partitions: new Map([[topic, [0]]]) }, () => true);
    await node.settle();
    return await Promise.race([sent, Promise.resolve("retries")]);
  };
  expect(await send(5, 5)).toBe(true);
  // The producer has a later epoch, so the transaction has ended there. A later coordinator epoch means that this coordinator is replaced.
  expect([await send(4, 5), await send(6, 4)]).toEqual([true, false]);
});
