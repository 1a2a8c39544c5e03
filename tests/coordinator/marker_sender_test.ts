import { expect, test } from "bun:test";
import { MarkerSender } from "../../lib/coordinator/transactions/marker_sender.ts";
import { nodeId } from "../../lib/protocol/mod.ts";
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
