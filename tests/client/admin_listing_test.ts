/** Lists of groups and transactions while coordinators fail, on three real nodes in this process. */
import { expect, setDefaultTimeout, test } from "bun:test";
import { Admin } from "../../mod.ts";
import { errorName, ListGroups, ListTransactions } from "../../lib/protocol/mod.ts";
import { TestClient } from "../node/client.ts";
import { TestCluster } from "../support/cluster.ts";

setDefaultTimeout(60_000);

test("listGroups() and listTransactions() include the coordinators of a node that has just failed", async () => {
  const settings = { "offsets.topic.num.partitions": "3", "transaction.state.log.num.partitions": "3" };
  await using cluster = await TestCluster.start({ settings });
  await using admin = await Admin.connect({ bootstrapServers: cluster.bootstrapServers });
  // These ids belong to three different partitions.
  const ids = ["a", "b", "c"];
  await admin.createTopics([{ name: "tea" }]);
  for (const id of ids) await admin.alterGroupOffsets(id, [{ topic: "tea", partition: 0, offset: 0 }]);
  await admin.fenceProducers(ids);

  cluster.kill(cluster.controllerId);
  const [groups, transactions] = await Promise.all([admin.listGroups(), admin.listTransactions()]);
  expect(groups.map(({ groupId }) => groupId)).toEqual(ids);
  expect(transactions.map(({ transactionalId }) => transactionalId)).toEqual(ids);
});

test("a node that cannot catch up on the metadata returns an error instead of a list that may be too short", async () => {
  await using cluster = await TestCluster.start();
  using client = await TestClient.connect({ address: cluster.address(1) });
  cluster.node(1).controller.current = () => Promise.resolve(false);
  const replies = [await client.call(ListGroups, {}), await client.call(ListTransactions, { stateFilters: [], producerIdFilters: [] })];
  expect(replies.map(({ errorCode }) => errorName(errorCode))).toEqual(["COORDINATOR_NOT_AVAILABLE", "COORDINATOR_LOAD_IN_PROGRESS"]);
});
