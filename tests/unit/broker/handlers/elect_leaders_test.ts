/** Tests ElectLeaders on a single node. `tests/system/node/cluster_apis_test.ts` tests elections in a cluster. */
import { expect, test } from "bun:test";
import { electLeaders } from "../../../../lib/broker/handlers/elect_leaders.ts";
import { errorName } from "../../../../lib/protocol/mod.ts";
import { topic } from "../../controller/fixture.ts";
import { startBroker } from "./metadata_fixture.ts";

test("ElectLeaders returns a result for each requested partition, and without a list only for those that need an election", async () => {
  const broker = await startBroker();
  await broker.controller.createTopics([topic("orders")], false, broker.soon());
  for (const version of [0, 1, 2]) {
    const elect = async (topicPartitions: object[] | null) => {
      const { errorCode, replicaElectionResults } = await broker.ask(electLeaders, version, { electionType: 0, topicPartitions });
      expect(errorCode).toBe(0);
      return replicaElectionResults.map((row) => [row.topic, ...row.partitionResult.map(({ errorCode }) => errorName(errorCode))]);
    };
    expect(await elect(null)).toEqual([["orders"]]);
    expect(await elect([{ topic: "orders", partitions: [0, 9] }, { topic: "missing", partitions: [0] }])).toEqual([
      ["orders", "ELECTION_NOT_NEEDED", "UNKNOWN_TOPIC_OR_PARTITION"],
      ["missing", "UNKNOWN_TOPIC_OR_PARTITION"],
    ]);
  }
});

test("ElectLeaders refuses unknown types of elections", async () => {
  const broker = await startBroker();
  const { errorCode } = await broker.ask(electLeaders, 2, { electionType: 2, topicPartitions: null });
  expect(errorName(errorCode!)).toBe("INVALID_REQUEST");
});
