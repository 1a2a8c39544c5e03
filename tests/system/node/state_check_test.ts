import { expect, test } from "bun:test";
import type { MetadataState } from "../../../lib/state/mod.ts";
import { TestCluster } from "../../support/cluster.ts";

test("a node whose metadata differs from that of the other nodes stops", async () => {
  const cluster = await TestCluster.start();
  const { controller, services: { io } } = cluster.node(1);
  const soon = () => io.deadlines.in("test", 10_000);
  await controller.createTopics([{ name: "a", partitions: 1, replicationFactor: 3, assignments: [], configs: [] }], false, soon());
  await controller.checkState(soon());
  const wrong = cluster.ids.find((id) => id !== cluster.controllerId)!;
  const state = cluster.node(wrong).controller.image as MetadataState;
  state.replay({ type: "configsChanged", resource: "topic", name: "a", changes: [["retention.ms", "1"]] });
  const stopped = cluster.nextFailure();
  await controller.checkState(soon());
  expect(await stopped).toStartWith(`Node ${wrong}: Cannot continue: the metadata of this node differs`);
  cluster.failures.length = 0;
  await cluster[Symbol.asyncDispose]();
});
