/** The checks of metadata decisions fire for wrong records, and for no command. */
import { expect, test } from "bun:test";
import { InvariantBroken } from "../../../../lib/base/mod.ts";
import { nodeId, uuidFromBytes } from "../../../../lib/protocol/mod.ts";
import { Draws } from "../../../../lib/sim/mod.ts";
import { checkDecision } from "../../../../lib/state/metadata/invariants.ts";
import {
  type MetadataCommand,
  MetadataMachine,
  type MetadataRecord,
  MetadataState,
  type PartitionImage,
  VERSION_LEVEL_MAX,
} from "../../../../lib/state/mod.ts";
import { rules, start, topic } from "../../controller/fixture.ts";
import { electionByLogs } from "./elections.ts";

const uuid = (byte: number) => uuidFromBytes(new Uint8Array(16).fill(byte));
const ids = (...numbers: number[]) => numbers.map(nodeId);
const TOPIC = uuid(7);
const machine = new MetadataMachine({ ...rules, minInSync: () => 2 });
const BEFORE: PartitionImage = {
  partition: 0,
  leader: 1,
  leaderEpoch: 5,
  partitionEpoch: 8,
  replicas: ids(1, 2, 3, 4),
  isr: ids(1, 2),
  elr: [],
  uncleanEpoch: 2,
};

function run(state: MetadataState, command: MetadataCommand): void {
  for (const record of machine.decide(state, command).records) state.replay(record);
}

/** Returns four brokers, of which broker 4 is fenced, and a topic with one partition. */
function stateWith(partition = BEFORE): MetadataState {
  const state = new MetadataState();
  run(state, { kind: "raiseVersionLevel", level: VERSION_LEVEL_MAX });
  for (const id of ids(1, 2, 3, 4)) run(state, { kind: "registerBroker", broker: { id, rack: null, endpoints: [], directoryId: uuid(1) } });
  state.replay({ type: "brokerFenced", id: nodeId(4), fenced: true });
  state.replay({
    type: "topicCreated",
    topic: { name: "t", topicId: TOPIC, internal: false, partitions: [partition], configs: new Map() },
  });
  return state;
}

const changed = (change: Partial<PartitionImage>): MetadataRecord => ({
  type: "partitionsChanged",
  topicId: TOPIC,
  partitions: [{ ...BEFORE, partitionEpoch: 9, ...change }],
});

test.each<[string, MetadataRecord]>([
  ["each on another broker", changed({ replicas: ids(1, 2, 2) })],
  ["subsets of the replicas", changed({ isr: ids(1, 5) })],
  ["subsets of the replicas", changed({ elr: ids(5) })],
  ["both the ISR and the ELR", changed({ elr: ids(2) })],
  ["the leader is in the ISR", changed({ isr: ids(2) })],
  ["only followers are doubtful", changed({ doubtful: ids(1) })],
  ["no fenced broker", changed({ isr: ids(1, 4) })],
  ["no fenced broker", { type: "brokerFenced", id: nodeId(2), fenced: true }],
  ["not later than the leader epoch", changed({ uncleanEpoch: 6 })],
  ["raises the partition epoch", changed({ partitionEpoch: 8 })],
  ["epochs never decrease", changed({ leaderEpoch: 4 })],
  ["epochs never decrease", changed({ uncleanEpoch: 0 })],
  ["a new leader has a new leader epoch", changed({ leader: 2 })],
  ["only an unclean election", changed({ leader: 3, leaderEpoch: 6, isr: ids(3) })],
  ["changed ones exist", changed({ partition: 1 })],
  ["added partitions are new", { type: "partitionsAdded", topicId: TOPIC, partitions: [BEFORE] }],
  ["the leader is in the ISR", { type: "partitionsAdded", topicId: TOPIC, partitions: [{ ...BEFORE, partition: 1, leader: 3 }] }],
  ["existing topics", { type: "partitionsChanged", topicId: uuid(8), partitions: [] }],
  ["a new broker epoch", { type: "brokerRegistered", broker: stateWith().brokers.get(nodeId(4))! }],
])("checkDecision() throws for a record that breaks a rule: %s", (rule, record) => {
  expect(() => checkDecision(stateWith(), [record])).toThrow(rule);
});

test("a partition that is stored in a wrong state does not stop the controller", () => {
  const state = stateWith({ ...BEFORE, isr: ids(1, 2, 4) });
  run(state, { kind: "fenceBrokers", brokers: [state.brokers.get(nodeId(1))!] });
  expect(state.topicById(TOPIC)!.partitions[0]).toMatchObject({ leader: 2, isr: [2, 4] });
});

test("changeInSync refuses a leader that leaves the ISR to a replica that was not in sync", () => {
  const changes = [{ topicId: TOPIC, partition: 0, leaderEpoch: 5, partitionEpoch: 8, isr: ids(3) }];
  const { reply } = machine.decide<"changeInSync">(stateWith(), { kind: "changeInSync", leader: nodeId(1), changes });
  expect(reply).toMatchObject([{ ok: false, error: "INELIGIBLE_REPLICA" }]);
});

test("no sequence of commands breaks an invariant, even if other nodes propose arbitrary ISRs", () => {
  const draws = new Draws(Number(process.env["PROPERTY_SEED"] ?? 1), "metadata");
  const state = stateWith();
  const anyId = () => nodeId(1 + draws.below(5));
  const anyIds = () => Array.from({ length: draws.below(4) }, anyId);
  const instance = (id = anyId()) => ({ id, brokerEpoch: state.brokers.get(id)?.brokerEpoch ?? 0 });
  for (let step = 0; step < 10_000; step++) {
    const { partition, leader, leaderEpoch, partitionEpoch } = draws.pick(state.topicById(TOPIC)!.partitions);
    const change = () => ({ topicId: TOPIC, partition, leaderEpoch, partitionEpoch, isr: anyIds(), matched: anyIds() });
    const key = { topic: "t", partition };
    run(
      state,
      draws.pick<MetadataCommand>([
        { kind: "changeInSync", leader: leader as never, changes: [change(), change()] },
        { kind: "fenceBrokers", brokers: anyIds().map((id) => instance(id)) },
        { kind: "unfenceBroker", broker: instance() },
        { kind: "registerBroker", broker: { id: anyId(), rack: null, endpoints: [], directoryId: uuid(draws.pick([1, 1, 1, 2])) } },
        { kind: "electLeaders", partitions: draws.pick([null, [key, key]]), isUnclean: draws.chance(0.5) },
        electionByLogs(state, "t", Object.fromEntries([1, 2, 3, 4].map((id) => [id, draws.below(3)])), draws.chance(0.5)),
        { kind: "createPartitions", requests: [{ topic: "t", totalCount: draws.below(5), assignments: draws.pick([null, [anyIds()]]) }] },
      ]),
    );
  }
  expect(state.topicById(TOPIC)!.partitions[0]!.leaderEpoch).toBeGreaterThan(100);
});

test("the controller stops the node and proposes nothing if a decision breaks an invariant", async () => {
  const { controller, fatal, soon } = await start();
  const created = await controller.createTopics([topic("orders")], false, soon());
  expect(created).toMatchObject([{ ok: true }]);
  // The controller shares this object with its speculative state. No decision can raise the epoch any further.
  Object.assign(controller.image.topics.get("orders")!.partitions[0]!, { partitionEpoch: Infinity });
  const { index, brokers } = controller.image;
  await expect(controller.fenceBrokers([brokers.get(nodeId(1))!], soon(), false)).rejects.toThrow(InvariantBroken);
  expect(fatal).toEqual([expect.stringContaining("each change raises the partition epoch")]);
  expect(controller.image.index).toBe(index);
  await controller.close();
});
