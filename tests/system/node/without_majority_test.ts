/** A node of a cluster whose other nodes are down. */
import { expect, test } from "bun:test";
import { NotController } from "../../../lib/controller/mod.ts";
import { TestCluster } from "../../support/cluster.ts";

test("without a majority, a change of the metadata fails with a known outcome, and the error says why", async () => {
  await using cluster = await TestCluster.start();
  const { controller, services: { io } } = cluster.node(1);
  cluster.kill(2);
  cluster.kill(3);
  const topic = { name: "late", partitions: 1, replicationFactor: 1, assignments: [], configs: [] };
  const create = () => controller.createTopics([topic], false, io.deadlines.in("test", 50));
  // At first, the node may still lead or send the request to another node.
  let error = await create().catch((cause: unknown) => cause);
  while (!(error instanceof NotController) || error.leader !== null || error.outcomeUnknown) {
    error = await create().catch((cause: unknown) => cause);
  }
  expect(error.message).toContain("a majority of the nodes must run");
});
