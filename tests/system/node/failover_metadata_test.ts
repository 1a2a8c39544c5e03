/** The metadata that clients get directly after a leader has failed. */
import { expect, test } from "bun:test";
import { Admin } from "../../../lib/connect.ts";
import { Metadata } from "../../../lib/protocol/mod.ts";
import { TestCluster } from "../../support/cluster.ts";
import { KafkaClient } from "../../support/node/kafka_client.ts";

test("a node that has lost its connections to a leader responds to Metadata with the next leader", async () => {
  await using cluster = await TestCluster.start();
  // The leader is also the controller, so the failover needs an election and is slower than the request.
  const leader = cluster.controllerId;
  const others = cluster.ids.filter((id) => id !== leader);
  await using admin = await Admin.connect({ bootstrapServers: cluster.bootstrapServers });
  await admin.createTopics([{ name: "orders", assignments: new Map([[0, [leader, ...others]]]) }]);
  using client = await KafkaClient.connect(cluster.address(others[0]!));
  const { controller } = cluster.node(others[0]!);
  const noticed = new Promise<void>((resolve) => controller.onLeaderChanged = resolve);

  cluster.kill(leader);
  await noticed;
  const { topics } = await client.ask(Metadata, 9, { topics: null });
  expect(topics[0]!.partitions).toMatchObject([{ leaderId: others[0] }]);
});
