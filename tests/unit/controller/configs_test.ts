import { describe, expect, test } from "bun:test";
import { NodeSettings } from "../../../lib/config/mod.ts";
import { type ConfigChange, followBrokerConfigs, metadataRules } from "../../../lib/controller/mod.ts";
import { nodeId } from "../../../lib/protocol/mod.ts";
import { start, topic } from "./fixture.ts";

for (const [offsets, transactions] of [[5, 3], [3, 5]] as const) {
  test(`each internal topic gains replicas up to its own replication factor (${offsets} and ${transactions})`, async () => {
    const factors = { "offsets.topic.replication.factor": `${offsets}`, "transaction.state.log.replication.factor": `${transactions}` };
    const { controller, soon } = await start(undefined, { rules: metadataRules(new NodeSettings(new Map(Object.entries(factors)))) });
    const topics = [
      topic("__consumer_offsets", { replicationFactor: offsets }),
      topic("__transaction_state", { replicationFactor: transactions }),
    ];
    await controller.createTopics(topics, false, soon());
    for (const id of [2, 3, 4, 5]) await controller.registerBroker({ id: nodeId(id), rack: null, endpoints: [] }, soon());
    expect(topics.map(({ name }) => controller.image.topics.get(name)!.partitions[0]!.replicas.length)).toEqual([offsets, transactions]);
  });
}

describe("a change of min.insync.replicas", () => {
  const NAME = "min.insync.replicas";
  const change = (type: "broker" | "topic", name: string, value: string | null): ConfigChange => ({
    type,
    name,
    replaceAll: false,
    operations: [{ name: NAME, operation: value === null ? "delete" : "set", value }],
  });

  /** Starts three brokers with a minimum of 2 in their settings, and creates a topic with one partition on all of them. */
  async function startWithTopic(configs: readonly { readonly name: string; readonly value: string }[] = []) {
    const settings = new NodeSettings(new Map([[NAME, "2"]]));
    const { controller, soon } = await start(undefined, { rules: metadataRules(settings) });
    followBrokerConfigs(controller, nodeId(1), settings);
    for (const id of [2, 3]) await controller.registerBroker({ id: nodeId(id), rack: null, endpoints: [] }, soon());
    await controller.createTopics([topic("t", { replicationFactor: 3, configs })], false, soon());
    return {
      apply: (...changes: readonly ConfigChange[]) => controller.changeConfigs(changes, false, soon()),
      fenceTwo: () => controller.fenceBrokers([2, 3].map((id) => controller.image.brokers.get(nodeId(id))!), soon()),
      eligibleCount: () => controller.image.topics.get("t")!.partitions[0]!.elr.length,
    };
  }

  test("applies to brokers that are fenced before the change is committed", async () => {
    const { apply, fenceTwo, eligibleCount } = await startWithTopic();
    await Promise.all([apply(change("broker", "", "1")), fenceTwo()]);
    expect(eligibleCount()).toBe(0);
  });

  test.each(["first", "last"])("unblocks a topic that returns to the default, if the same request lowers the default %s", async (order) => {
    const { apply, fenceTwo, eligibleCount } = await startWithTopic([{ name: NAME, value: "2" }]);
    await fenceTwo();
    const changes = [change("broker", "", "1"), change("topic", "t", null)];
    await apply(...order === "first" ? changes : changes.toReversed());
    expect(eligibleCount()).toBe(0);
  });

  test("keeps the eligible leader replicas if the default returns to a value that still blocks writes", async () => {
    const { apply, fenceTwo, eligibleCount } = await startWithTopic();
    await apply(change("broker", "", "3"));
    await fenceTwo();
    await apply(change("broker", "", null));
    expect(eligibleCount()).toBe(2);
  });

  test("for a single broker, stored by an older version, affects neither the leader nor the controller", () => {
    const settings = new NodeSettings(new Map([[NAME, "2"]]));
    settings.override(new Map([[NAME, "1"]]), new Map());
    expect([settings.values.minInsyncReplicas, metadataRules(settings).minInSync(new Map(), new Map())]).toEqual([2, 2]);
  });

  test("is refused for a single broker", async () => {
    const { apply, fenceTwo, eligibleCount } = await startWithTopic();
    await fenceTwo();
    const rows = await apply(change("broker", "2", "1"));
    expect([rows[0], eligibleCount()]).toMatchObject([{ error: "INVALID_CONFIG", message: expect.stringContaining("all brokers") }, 2]);
  });
});
