/** Commands that are repeated because the first reply was lost, and new partitions while a broker is down. */
import { describe, expect, test } from "bun:test";
import { type NodeId, nodeId, type Uuid, uuidFromBytes } from "../../../../lib/protocol/mod.ts";
import {
  decodeSnapshot,
  encodeSnapshot,
  type MetadataCommand,
  MetadataMachine,
  type MetadataRules,
  MetadataState,
} from "../../../../lib/state/mod.ts";
import { electionByLogs } from "./elections.ts";

const rules: MetadataRules = {
  defaultPartitions: 1,
  defaultReplicationFactor: 1,
  internalReplicationFactor: () => 3,
  minInSync: () => 1,
  partitionsPerTopicMax: 50,
  partitionsPerClusterMax: 200,
  checkConfig: () => null,
  checkConfigs: () => null,
  listDefault: () => null,
};
const machine = new MetadataMachine(rules);
const id = (at: number): Uuid => uuidFromBytes(new Uint8Array(16).fill(at));

function run<Kind extends MetadataCommand["kind"]>(state: MetadataState, command: Extract<MetadataCommand, { readonly kind: Kind }>) {
  const { records, reply } = machine.decide<Kind>(state, command);
  for (const record of records) machine.replay(state, record);
  return reply;
}

function threeBrokers(): MetadataState {
  const state = new MetadataState();
  for (const at of [1, 2, 3]) run(state, { kind: "registerBroker", broker: { id: nodeId(at), rack: null, endpoints: [] } });
  return state;
}

const create = (name: string, topicId: Uuid, replicas: readonly number[] = []) => ({
  kind: "createTopics" as const,
  topics: [{
    name,
    topicId,
    partitions: replicas.length > 0 ? -1 : 1,
    replicationFactor: replicas.length > 0 ? -1 : 3,
    assignments: replicas.length > 0 ? [{ partition: 0, replicas }] : [],
    configs: [],
  }],
});
const fence = (state: MetadataState, broker: number) =>
  run(state, { kind: "fenceBrokers", brokers: [{ id: nodeId(broker), brokerEpoch: state.brokers.get(nodeId(broker))!.brokerEpoch }] });

describe("a repeated command", () => {
  test("createTopics succeeds, and does not create a topic again that was deleted since", () => {
    const state = threeBrokers();
    run(state, create("a", id(1)));
    expect(run(state, create("a", id(1)))).toMatchObject([{ ok: true }]);
    run(state, { kind: "deleteTopics", topics: [{ name: "a" }] });
    expect(run(state, create("a", id(1)))).toMatchObject([{ ok: true, value: { name: "a", topicId: id(1), partitions: [{}] } }]);
    expect(state.topics.size).toBe(0);
  });

  test("deleteTopics does not delete a newer topic with the same name", () => {
    const state = threeBrokers();
    run(state, create("a", id(1)));
    const topics = [{ name: "a", knownId: id(1) }];
    expect(run(state, { kind: "deleteTopics", topics })).toMatchObject([{ ok: true }]);
    run(state, create("a", id(2)));
    expect(run(state, { kind: "deleteTopics", topics, isRetry: true })).toMatchObject([{ ok: true, value: { topicId: id(1) } }]);
    expect(state.topics.get("a")?.topicId).toBe(id(2));
    expect(run(state, { kind: "deleteTopics", topics })).toMatchObject([{ ok: true, value: { topicId: id(2) } }]);
  });

  test("changeInSync succeeds if the replicas are already in sync", () => {
    const state = threeBrokers();
    run(state, create("a", id(1)));
    const isr = [1, 2].map(nodeId);
    const { leader, leaderEpoch, partitionEpoch } = state.topics.get("a")!.partitions[0]!;
    const changes = [{ topicId: id(1), partition: 0, leaderEpoch, partitionEpoch, isr }];
    const command = { kind: "changeInSync" as const, leader: nodeId(leader), changes };
    for (let attempt = 0; attempt < 2; attempt++) expect(run(state, command)).toMatchObject([{ ok: true, value: { isr } }]);
    expect(run(state, { ...command, changes: [{ ...changes[0]!, isr: [nodeId(1)] }] })).toMatchObject([{
      error: "INVALID_UPDATE_VERSION",
    }]);
  });

  test("changeInSync with the current replicas prevents an earlier request that is late from being accepted", () => {
    const state = threeBrokers();
    run(state, create("a", id(1)));
    const partition = () => state.topics.get("a")!.partitions[0]!;
    const { leader, leaderEpoch, partitionEpoch, isr } = partition();
    const change = { topicId: id(1), partition: 0, leaderEpoch, partitionEpoch };
    const command = (isr: readonly NodeId[]) => ({
      kind: "changeInSync" as const,
      leader: nodeId(leader),
      changes: [{ ...change, isr }],
    });
    for (let attempt = 0; attempt < 2; attempt++) expect(run(state, command(isr))).toMatchObject([{ ok: true, value: { isr } }]);
    expect(partition()).toMatchObject({ isr, partitionEpoch: partitionEpoch + 1 });
    expect(run(state, command([nodeId(leader)]))).toMatchObject([{ error: "INVALID_UPDATE_VERSION" }]);
  });

  test("electLeaders succeeds if the preferred leader already leads", () => {
    const state = threeBrokers();
    run(state, create("a", id(1)));
    const command = { kind: "electLeaders" as const, partitions: [{ topic: "a", partition: 0 }], isUnclean: false };
    expect(run(state, command)).toMatchObject([{ row: { error: "ELECTION_NOT_NEEDED" } }]);
    expect(run(state, { ...command, isRetry: true })).toMatchObject([{ row: { ok: true, value: { leader: 1 } } }]);
  });
});

test("a partition keeps the epoch of its unclean election, also after later elections and a snapshot", () => {
  const state = threeBrokers();
  const register = (at: number) => run(state, { kind: "registerBroker", broker: { id: nodeId(at), rack: null, endpoints: [] } });
  const partition = () => decodeSnapshot(encodeSnapshot(state), 1).topics.get("a")!.partitions[0]!;
  run(state, create("a", id(1), [1, 2]));
  for (const broker of [2, 1]) fence(state, broker);
  register(2);
  expect(partition()).toMatchObject({ leader: -1, leaderEpoch: 1, uncleanEpoch: 0 });
  run(state, electionByLogs(state, "a", { 2: 0 }, true));
  fence(state, 2);
  register(2);
  expect(partition()).toMatchObject({ leader: 2, leaderEpoch: 4, uncleanEpoch: 2 });
});

describe("a repeated command that is refused", () => {
  const unknown = { ok: false, error: "REQUEST_TIMED_OUT" };

  test("electLeaders has an unknown outcome, because the replica of the first election may have failed since", () => {
    const state = threeBrokers();
    run(state, create("a", id(1), [1, 2]));
    for (const broker of [2, 1]) fence(state, broker);
    run(state, { kind: "registerBroker", broker: { id: nodeId(2), rack: null, endpoints: [] } });
    const command = electionByLogs(state, "a", { 2: 0 }, true);
    expect(run(state, command)).toMatchObject([{ row: { ok: true, value: { leader: 2 } } }]);
    fence(state, 2);
    expect(run(state, command)).toMatchObject([{ row: { error: "ELIGIBLE_LEADERS_NOT_AVAILABLE" } }]);
    expect(run(state, { ...command, isRetry: true })).toMatchObject([{ topic: "a", partition: 0, row: unknown }]);
  });

  test("createPartitions and changeConfigs have an unknown outcome, because the topic may have changed since", () => {
    const state = threeBrokers();
    run(state, create("a", id(1)));
    const grow = (totalCount: number) => ({ kind: "createPartitions" as const, requests: [{ topic: "a", totalCount, assignments: null }] });
    for (const count of [2, 3]) run(state, grow(count));
    expect(run(state, { ...grow(2), isRetry: true })).toMatchObject([unknown]);
    run(state, { kind: "deleteTopics", topics: [{ name: "a" }] });
    const changes = [{ type: "topic" as const, name: "a", operations: [], replaceAll: true }];
    const message = expect.stringContaining("it does not exist");
    expect(run(state, { kind: "changeConfigs", changes, isRetry: true })).toMatchObject([{ ...unknown, message }]);
  });

  test("createTopics has an unknown outcome, unless another request has created the topic", () => {
    const state = threeBrokers();
    run(state, create("a", id(1)));
    expect(run(state, { ...create("a", id(2)), isRetry: true })).toMatchObject([{ error: "TOPIC_ALREADY_EXISTS" }]);
    run(state, { kind: "deleteTopics", topics: [{ name: "a" }] });
    for (const broker of [1, 2, 3]) fence(state, broker);
    expect(run(state, { ...create("a", id(1)), isRetry: true })).toMatchObject([unknown]);
  });

  test("changeInSync has an unknown outcome, because the first attempt may still arrive and be accepted", () => {
    const state = threeBrokers();
    fence(state, 2);
    run(state, create("a", id(1), [1, 2]));
    const changes = [{ topicId: id(1), partition: 0, leaderEpoch: 0, partitionEpoch: 0, isr: [1, 2].map(nodeId) }];
    const command = { kind: "changeInSync" as const, leader: nodeId(1), changes };
    expect(run(state, { ...command, isRetry: true })).toMatchObject([unknown]);
    run(state, { kind: "unfenceBroker", broker: { id: nodeId(2), brokerEpoch: 2 } });
    expect(run(state, command)).toMatchObject([{ ok: true, value: { isr: [1, 2] } }]);
  });
});

describe("new partitions while a broker is down", () => {
  test("have a replica on it that is not in sync", () => {
    const state = threeBrokers();
    fence(state, 1);
    expect(run(state, create("a", id(1)))).toMatchObject([{ ok: true }]);
    run(state, { kind: "createPartitions", requests: [{ topic: "a", totalCount: 6, assignments: null }] });
    for (const { leader, replicas, isr } of state.topics.get("a")!.partitions) {
      expect([...replicas].sort()).toEqual([1, 2, 3].map(nodeId));
      expect([...isr].sort()).toEqual([2, 3].map(nodeId));
      expect(leader).toBe(isr[0]!);
    }
  });

  test("can be assigned to it manually together with another one", () => {
    const state = threeBrokers();
    fence(state, 1);
    expect(run(state, create("a", id(1), [1, 2]))).toMatchObject([{ ok: true, value: { partitions: [{ leader: 2, isr: [2] }] } }]);
    expect(run(state, create("b", id(2), [1]))).toMatchObject([{ error: "INVALID_REPLICA_ASSIGNMENT" }]);
  });

  test("can be led by it later, if too few replicas were in sync to commit records", () => {
    const state = threeBrokers();
    const strict = new MetadataMachine({ ...rules, minInSync: () => 2 });
    const decide = (command: MetadataCommand) => strict.decide(state, command).records.forEach((record) => strict.replay(state, record));
    fence(state, 1);
    decide(create("a", id(1), [1, 2]));
    decide(create("b", id(2), [1, 2, 3]));
    decide({ kind: "createPartitions", requests: [{ topic: "a", totalCount: 2, assignments: [[2, 1]] }] });
    expect(state.topics.get("b")!.partitions).toMatchObject([{ isr: [2, 3], elr: [] }]);
    fence(state, 2);
    decide({ kind: "registerBroker", broker: { id: nodeId(1), rack: null, endpoints: [] } });
    expect(state.topics.get("a")!.partitions).toMatchObject([{ leader: 1 }, { leader: 1 }]);
  });

  test("are refused if all brokers are down", () => {
    const state = threeBrokers();
    for (const broker of [1, 2, 3]) fence(state, broker);
    expect(run(state, create("a", id(1)))).toMatchObject([{ error: "INVALID_REPLICATION_FACTOR" }]);
  });
});

test("registerBroker removes eligible leader replicas that block writes after a restart with a lower min.insync.replicas", () => {
  const state = threeBrokers();
  const strict = new MetadataMachine({ ...rules, minInSync: () => 2 });
  fence(state, 2);
  for (const record of strict.decide(state, create("a", id(1), [1, 2])).records) state.replay(record);
  const partition = () => state.topics.get("a")!.partitions[0]!;
  expect(partition()).toMatchObject({ isr: [1], elr: [2], partitionEpoch: 0 });
  // The last node of a rolling restart has no replica. The controller has the new setting only now.
  run(state, { kind: "registerBroker", broker: { id: nodeId(3), rack: null, endpoints: [] } });
  expect(partition()).toMatchObject({ leader: 1, isr: [1], elr: [], partitionEpoch: 1 });
});
