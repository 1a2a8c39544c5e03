/** Doubtful replicas, and elections that compare logs (decision 91). */
import { expect, test } from "bun:test";
import { nodeId, uuidFromBytes } from "../../../../lib/protocol/mod.ts";
import {
  bestLog,
  decodeSnapshot,
  encodeSnapshot,
  type LogEnd,
  type MetadataCommand,
  MetadataMachine,
  MetadataState,
  stateChecksum,
  VERSION_LEVELS,
} from "../../../../lib/state/mod.ts";
import { rules } from "../../controller/fixture.ts";
import { electionByLogs } from "./elections.ts";

const uuid = (byte: number) => uuidFromBytes(new Uint8Array(16).fill(byte));
const machine = new MetadataMachine({ ...rules, minInSync: () => 2 });

/** Returns three brokers with one partition, which broker 1 leads. */
function cluster(level: number = VERSION_LEVELS.faultModel) {
  const state = new MetadataState();
  const image = () => state.topics.get("t")!.partitions[0]!;
  const run = (command: MetadataCommand) => {
    for (const record of machine.decide(state, command).records) state.replay(record);
  };
  const register = (id: number, cleanEpoch?: number, directory = 1) =>
    run({ kind: "registerBroker", broker: { id: nodeId(id), rack: null, endpoints: [], directoryId: uuid(directory), cleanEpoch } });
  run({ kind: "raiseVersionLevel", level });
  for (const id of [1, 2, 3]) register(id);
  const assignments = [{ partition: 0, replicas: [1, 2, 3] }];
  run({ kind: "createTopics", topics: [{ name: "t", topicId: uuid(7), partitions: -1, replicationFactor: -1, assignments, configs: [] }] });
  return {
    state,
    image,
    run,
    register,
    restartCleanly: (id: number) => register(id, state.brokers.get(nodeId(id))!.brokerEpoch),
    fence: (...ids: number[]) => run({ kind: "fenceBrokers", brokers: ids.map((id) => state.brokers.get(nodeId(id))!) }),
    elect: (ends: Record<number, number>, isUnclean = false) => run(electionByLogs(state, "t", ends, isUnclean)),
    changeInSync: (isr: number[], matched: number[] = [], { leader, leaderEpoch, partitionEpoch } = image()) => {
      const change = { topicId: uuid(7), partition: 0, leaderEpoch, partitionEpoch, isr: isr.map(nodeId), matched: matched.map(nodeId) };
      run({ kind: "changeInSync", leader: nodeId(leader), changes: [change] });
    },
  };
}

/** Returns a cluster in which broker 1 has left early, and then the others have crashed together. */
function crashedDuringMaintenance() {
  const world = cluster();
  world.fence(1);
  world.fence(2, 3);
  world.restartCleanly(1);
  return world;
}

test("a crashed replica stays in sync, and is doubtful until the leader has matched it", () => {
  const { register, restartCleanly, changeInSync, run, image, state } = cluster();
  register(1);
  expect(image()).toMatchObject({ leader: 2, isr: [1, 2, 3], doubtful: [1] });
  restartCleanly(1);
  changeInSync([1, 2, 3]);
  run({ kind: "electLeaders", partitions: null, isUnclean: false });
  expect(image()).toMatchObject({ leader: 2, doubtful: [1] });
  const copy = decodeSnapshot(encodeSnapshot(state), state.index);
  expect([copy.topics.get("t")!.partitions[0], stateChecksum(copy)]).toEqual([image(), stateChecksum(state)]);
  changeInSync([1, 2, 3], [1]);
  run({ kind: "electLeaders", partitions: null, isUnclean: false });
  expect([image().leader, image().doubtful]).toEqual([1, undefined]);
});

test("the clean stop of an earlier process does not count, because the directory is an old copy", () => {
  const { register, restartCleanly, image, state } = cluster();
  const { brokerEpoch } = state.brokers.get(nodeId(2))!;
  restartCleanly(2);
  expect(image().doubtful).toBeUndefined();
  register(2, brokerEpoch);
  expect(image()).toMatchObject({ doubtful: [2] });
});

test("a crash invalidates a request that adds the replica because of the reports of its last process", () => {
  const { register, changeInSync, image } = cluster();
  changeInSync([1, 3]);
  const before = image();
  register(2);
  changeInSync([1, 2, 3], [], before);
  expect(image()).toMatchObject({ isr: [1, 3], doubtful: [2] });
});

test("a doubtful replica waits for a second eligible one, and the better log wins", () => {
  const { register, elect, image } = crashedDuringMaintenance();
  register(2);
  elect({ 1: 5, 2: 7 });
  expect(image()).toMatchObject({ leader: -1, isr: [], elr: [2, 3] });
  register(3);
  elect({ 2: 7 });
  expect(image().leader).toBe(-1);
  elect({ 1: 50, 2: 7, 3: 8 });
  expect(image()).toMatchObject({ leader: 3, isr: [3], elr: [2], doubtful: [2], uncleanEpoch: 0 });
});

test("an eligible replica without doubt leads at once", () => {
  const { register, restartCleanly, image } = crashedDuringMaintenance();
  register(2);
  restartCleanly(3);
  expect(image()).toMatchObject({ leader: 3, elr: [2] });
});

test("a doubtful replica leads when the other eligible one has lost its disk", () => {
  const { register, image } = crashedDuringMaintenance();
  register(2);
  register(3, undefined, 9);
  expect(image()).toMatchObject({ leader: 2, isr: [2], elr: [], uncleanEpoch: 0 });
});

test("an election ignores log ends from before the latest restart", () => {
  const { register, run, state, image } = crashedDuringMaintenance();
  for (const id of [2, 3]) register(id);
  const election = electionByLogs(state, "t", { 2: 7, 3: 8 }, false);
  register(3);
  run(election);
  expect(image().leader).toBe(-1);
});

test("an unclean election chooses the best log, and needs the answer of each running replica", () => {
  const { register, elect, image } = crashedDuringMaintenance();
  register(2, undefined, 9);
  elect({ 2: 0 }, true);
  expect(image().leader).toBe(-1);
  elect({ 1: 1_000, 2: 0 }, true);
  expect(image()).toMatchObject({ leader: 1, isr: [1], elr: [], uncleanEpoch: image().leaderEpoch });
});

const log = (epoch: number, endOffset: number, isDamaged = false): LogEnd => ({ epoch, endOffset, isDamaged });

test.each<[string, LogEnd, LogEnd, number, number]>([
  ["a later epoch beats a longer log", log(1, 9), log(2, 5), 3, 3],
  ["an intact log beats an equal damaged one", log(1, 5, true), log(1, 5), 3, 3],
  ["a longer damaged log wins only an unclean election", log(1, 9, true), log(1, 5), 3, 2],
  ["an emptied log without epochs beats a shorter one, unless the election is unclean", log(0, 11), log(-1, 16), 3, 2],
  ["an emptied log loses to one that continues it", log(-1, 16), log(0, 17), 3, 3],
  ["the order of the replicas decides a tie", log(1, 5), log(1, 5), 2, 2],
])("bestLog(): %s", (_, second, third, winner, uncleanWinner) => {
  const { register, state, image } = crashedDuringMaintenance();
  for (const id of [2, 3]) register(id);
  const logs = [log(-1, 0), second, third].map((end, at) => ({ ...end, id: nodeId(at + 1) }));
  const comparison = { partitionEpoch: image().partitionEpoch, logs };
  expect<unknown>([false, true].map((isUnclean) => bestLog(state, image(), comparison, isUnclean))).toEqual([winner, uncleanWinner]);
});

test("no replica is doubtful below the version level of the fault model", () => {
  const { register, image } = cluster(VERSION_LEVELS.faultModel - 1);
  register(1);
  expect([image().leader, image().doubtful]).toEqual([2, undefined]);
});
