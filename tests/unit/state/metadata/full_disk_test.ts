import { expect, test } from "bun:test";
import { nodeId, uuidFromBytes } from "../../../../lib/protocol/mod.ts";
import { type MetadataCommand, MetadataMachine, type MetadataRules, MetadataState } from "../../../../lib/state/mod.ts";

test.each([[1, [1, 2]], [2, [1]], [3, []]])(
  "with min.insync.replicas=%i, brokers whose disks are full at the same moment leave only while the others suffice",
  (minInSync, gone) => {
    const rules = { internalReplicationFactor: () => 3, minInSync: () => minInSync, checkConfigs: () => null, partitionsPerTopicMax: 1 };
    const machine = new MetadataMachine({ ...rules, partitionsPerClusterMax: 1 } as unknown as MetadataRules);
    const state = new MetadataState();
    const run = (command: MetadataCommand) => {
      for (const record of machine.decide(state, command as never).records) machine.replay(state, record);
    };
    const ids = [1, 2, 3].map(nodeId);
    for (const id of ids) run({ kind: "registerBroker", broker: { id, rack: null, endpoints: [] } });
    const topicId = uuidFromBytes(new Uint8Array(16).fill(7));
    run({ kind: "createTopics", topics: [{ name: "t", topicId, partitions: 1, replicationFactor: 3, assignments: [], configs: [] }] });
    for (const id of ids) {
      const { brokerEpoch } = state.brokers.get(id)!;
      run({ kind: "handOverPartitions", broker: { id, brokerEpoch } });
    }
    const isr = ids.slice(gone.length);
    expect(state.topics.get("t")!.partitions).toMatchObject([{ leader: isr[0], leaderEpoch: gone.length, isr, elr: [] }]);
  },
);
