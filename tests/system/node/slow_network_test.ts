/** A cluster with long round trips between its nodes. */
import { expect, test } from "bun:test";
import { Admin, Producer } from "../../../lib/connect.ts";
import type { RunningNode } from "../../../lib/node/mod.ts";
import { TestCluster } from "../../support/cluster.ts";

test.each([[400, {}], [900, { "peer.round.trip.max.ms": "1000" }]])(
  "with a round trip of %i ms and the settings %j, all nodes serve producers and consumers",
  async (roundTripMs, settings) => {
    await using cluster = await TestCluster.start({ settings });
    const { bootstrapServers } = cluster;
    await using admin = await Admin.connect({ bootstrapServers });
    await admin.createTopics([{ name: "orders", partitions: 3, replicationFactor: 3 }]);
    await using producer = await Producer.connect({ bootstrapServers });
    const send = () => Promise.all([0, 1, 2].map((partition) => producer.send({ topic: "orders", partition, value: "a" })));
    await send();
    const { term } = cluster.node(1).controller.quorum();

    cluster.setRoundTrip(roundTripMs);
    // After three round trips, the leases from the fast network have expired.
    for (let round = 0; round < 3; round++) await send();
    const ends = await admin.listOffsets([0, 1, 2].map((partition) => ({ topic: "orders", partition, position: "latest" })));
    expect(ends).toMatchObject([{ value: 4 }, { value: 4 }, { value: 4 }]);
    expect(cluster.node(1).controller.quorum().term).toBe(term);
  },
);

test("a node that cannot serve consumers on a slow network is not ready, and names the round trip and the setting", async () => {
  await using cluster = await TestCluster.start({ settings: { "peer.round.trip.max.ms": "100", "admin.listener": "127.0.0.1:0" } });
  cluster.setRoundTrip(400);
  for (const node of cluster.ids.map((id) => cluster.node(id))) {
    await afterRaftSteps(node, () => !node.isReady);
    const response = await fetch(`http://127.0.0.1:${node.adminAddress!.port}/readyz`);
    expect(response.status).toBe(503);
    expect(await response.text()).toMatch(
      /cannot serve consumers: the round trip to node \d takes \d{3,} ms, but .*peer.round.trip.max.ms/,
    );
  }
  cluster.setRoundTrip(0);
  for (const node of cluster.ids.map((id) => cluster.node(id))) await afterRaftSteps(node, () => node.isReady);
});

/** Waits until a condition is true. Checks it after each step of the node's Raft core. */
function afterRaftSteps({ controller }: RunningNode, condition: () => boolean): Promise<void> {
  const stepped = controller.stepped.bind(controller);
  return new Promise((resolve) => {
    controller.stepped = () => {
      stepped();
      if (condition()) resolve();
    };
  });
}
