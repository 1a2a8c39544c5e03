import { expect, test } from "bun:test";
import { NodeSettings } from "../../lib/config/mod.ts";
import { metadataRules } from "../../lib/controller/mod.ts";
import { nodeId } from "../../lib/protocol/mod.ts";
import { start, topic } from "./fixture.ts";

for (const [offsets, transactions] of [[5, 3], [3, 5]] as const) {
  test(`each internal topic gains replicas up to its own replication factor (${offsets} and ${transactions})`, async () => {
    const factors = { offsetsTopicReplicationFactor: offsets, transactionStateLogReplicationFactor: transactions };
    const { controller, soon } = await start(undefined, { rules: metadataRules({ ...new NodeSettings().values, ...factors }) });
    const topics = [
      topic("__consumer_offsets", { replicationFactor: offsets }),
      topic("__transaction_state", { replicationFactor: transactions }),
    ];
    await controller.createTopics(topics, false, soon());
    for (const id of [2, 3, 4, 5]) await controller.registerBroker({ id: nodeId(id), rack: null, endpoints: [] }, soon());
    expect(topics.map(({ name }) => controller.image.topics.get(name)!.partitions[0]!.replicas.length)).toEqual([offsets, transactions]);
  });
}
