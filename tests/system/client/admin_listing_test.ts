/** Lists of groups and transactions while coordinators fail. */
import { expect, setDefaultTimeout, test } from "bun:test";
import { Admin } from "../../../mod.ts";
import { errorName, ListGroups, ListTransactions, Metadata } from "../../../lib/protocol/mod.ts";
import { TestClient } from "../../support/node/client.ts";
import { TestCluster } from "../../support/cluster.ts";
import { ScriptedBroker } from "../../support/client/scripted_broker.ts";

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

test("listGroups() waits while all brokers are fenced, instead of returning an empty list", async () => {
  let emptyReplies = 0;
  using broker = await ScriptedBroker.start((asked, broker) => {
    if (asked.api === ListGroups) {
      return broker.reply(asked, {
        errorCode: 0,
        groups: [{ groupId: "g", protocolType: "consumer", groupState: "Empty", groupType: "classic" }],
      });
    }
    if (asked.api !== Metadata || emptyReplies++ >= 6) return undefined;
    return broker.reply(asked, { brokers: [], clusterId: "c", controllerId: -1, topics: [] });
  });
  await using admin = await Admin.connect({ bootstrapServers: broker.address, retryBackoffMs: 1 });
  expect(await admin.listGroups()).toMatchObject([{ groupId: "g" }]);
});
