import { expect, test } from "bun:test";
import { effectiveMinInSync, nodeId, uuidFromBytes } from "../../../../lib/protocol/mod.ts";
import {
  decodeSnapshot,
  encodeSnapshot,
  type MetadataCommand,
  MetadataMachine,
  MetadataState,
  movesForReplicationFactor,
  stateChecksum,
} from "../../../../lib/state/mod.ts";
import { electionByLogs } from "./elections.ts";

const topicId = uuidFromBytes(new Uint8Array(16).fill(7));
const machine = new MetadataMachine({
  defaultPartitions: 1,
  defaultReplicationFactor: 1,
  internalReplicationFactor: () => 3,
  minInSync: () => 2,
  partitionsPerTopicMax: 50,
  partitionsPerClusterMax: 200,
  checkConfig: () => null,
  checkConfigs: () => null,
  listDefault: () => null,
});

/** Returns a cluster with a topic that has these partitions. The brokers 1 and 2 share a rack, as do 3 and 4, and 5 and 6. */
function cluster(partitions: readonly number[][], name = "orders", brokers = 6) {
  const state = new MetadataState();
  const run = (command: MetadataCommand) => {
    const { records, reply } = machine.decide(state, command);
    for (const record of records) state.replay(record);
    const [row] = Array.isArray(reply) ? reply : [];
    return row?.ok === false ? row.error : null;
  };
  const register = (id: number) =>
    run({ kind: "registerBroker", broker: { id: nodeId(id), rack: `r${Math.ceil(id / 2)}`, endpoints: [] } });
  for (let id = 1; id <= brokers; id++) register(id);
  const assignments = partitions.map((replicas, partition) => ({ partition, replicas }));
  run({ kind: "createTopics", topics: [{ name, topicId, partitions: -1, replicationFactor: -1, assignments, configs: [] }] });
  const image = () => state.topics.get(name)!.partitions[0]!;
  const change = (isr: readonly number[], endsMove: boolean) =>
    run({ kind: "changeInSync", leader: nodeId(image().leader), changes: [{ ...image(), topicId, isr: isr.map(nodeId), endsMove }] });
  return {
    state,
    run,
    register,
    image,
    move: (replicas: readonly number[] | null, keepsReplicationFactor = false) =>
      run({ kind: "reassignPartitions", reassignments: [{ topic: name, partition: 0, replicas, keepsReplicationFactor }] }),
    inSync: (...isr: number[]) => change(isr, false),
    end: (...isr: number[]) => change(isr, true),
    text() {
      const { leader, replicas, isr, adding = [], removing = [] } = image();
      return `leader ${leader} of ${replicas.join("")}, isr ${isr.toSorted().join("")}, +${adding.join("")} -${removing.join("")}`;
    },
  };
}

test("a move ends with the ISR change that adds the last new replica, in a new leader epoch", () => {
  const { move, end, text, image, state } = cluster([[1, 2, 3]]);
  move([1, 4, 5]);
  const copy = decodeSnapshot(encodeSnapshot(state), 0);
  expect([copy.topics.get("orders")!.partitions[0], stateChecksum(copy)]).toEqual([image(), stateChecksum(state)]);
  end(1, 2, 3, 4);
  expect(text()).toBe("leader 1 of 14523, isr 1234, +45 -23");
  end(1, 2, 3, 4, 5);
  expect([text(), image().leaderEpoch]).toEqual(["leader 1 of 145, isr 145, + -", 1]);
});

test("a leader that moves away first hands over, and stays in sync until its successor ends the move", () => {
  const { move, end, text } = cluster([[1]]);
  move([2]);
  end(1, 2);
  expect(text()).toBe("leader 1 of 21, isr 12, +2 -1");
  end(1, 2);
  expect(text()).toBe("leader 2 of 21, isr 12, +2 -1");
  end(1, 2);
  expect(text()).toBe("leader 2 of 2, isr 2, + -");
});

test.each([
  ["fewer replicas would be in sync", [1, 2, 3, 4], [1, 2, 3], [1, 2, 4]],
  ["writes would stop", [1, 2, 3], [4, 2, 3], [1, 4]],
])("a move does not end if %s", (_why, from, to, isr) => {
  const { move, inSync, end } = cluster([from]);
  move(to);
  inSync(...isr);
  expect(end(...isr)).toBe("INVALID_REQUEST");
});

test("new replicas do not count for min.insync.replicas until the move ends", () => {
  const { move, inSync, end, image } = cluster([[1]]);
  move([1, 2, 3]);
  inSync(1, 2);
  inSync(1);
  expect([effectiveMinInSync(2, image()), effectiveMinInSync(null, image()), image().elr]).toEqual([1, 1, []]);
  end(1, 2, 3);
  expect(effectiveMinInSync(2, image())).toBe(2);
});

test("a new broker's replica of an internal topic counts for min.insync.replicas once it has been in sync", () => {
  const { register, inSync, image } = cluster([[1]], "__consumer_offsets", 1);
  register(2);
  register(3);
  expect([image().replicas.length, effectiveMinInSync(2, image())]).toEqual([3, 1]);
  inSync(1, 2);
  expect(effectiveMinInSync(2, image())).toBe(2);
});

test("a cancellation returns to the replicas before the first move, and keeps a new replica while it is needed", () => {
  const { move, inSync, end, text } = cluster([[1, 2]]);
  move([3, 4]);
  move([3, 5]);
  expect(text()).toBe("leader 1 of 3512, isr 12, +35 -12");
  inSync(1, 3);
  for (const _attempt of [1, 2]) {
    expect(move(null)).toBeNull();
    expect(text()).toBe("leader 1 of 123, isr 13, +3 -3");
  }
  expect(end(1, 3)).toBe("INVALID_REQUEST");
  end(1, 2, 3);
  expect([text(), move(null)]).toEqual(["leader 1 of 12, isr 12, + -", "NO_REASSIGNMENT_IN_PROGRESS"]);
});

test("an unclean election prefers an original replica to one that a move has only begun to fill", () => {
  const { move, inSync, run, state, image } = cluster([[1, 2, 3]]);
  inSync(1, 2);
  move([4, 2, 3]);
  run({ kind: "fenceBrokers", brokers: [1, 2].map((id) => state.brokers.get(nodeId(id))!) });
  run(electionByLogs(state, [...state.topics.keys()][0]!, { 3: 100, 4: 10 }, true));
  expect(image().leader).toBe(3);
});

test("reassignPartitions refuses invalid targets", () => {
  const { move, state } = cluster([[1, 2]]);
  state.replay({ type: "nodeLeaving", id: nodeId(6), isLeaving: true });
  for (const target of [[], [1, 1], [1, 9], [1, 6]]) expect(move(target)).toBe("INVALID_REPLICA_ASSIGNMENT");
  expect([move([1, 2, 3], true), move([1, 3], true)]).toEqual(["INVALID_REPLICATION_FACTOR", null]);
});

test("movesForReplicationFactor() keeps the preferred leaders, and spreads replicas over racks and brokers", () => {
  const targets = (partitions: number[][], factor: number) => {
    const { state } = cluster(partitions);
    const moves = movesForReplicationFactor(state, state.topics.get("orders")!, factor);
    return moves.ok ? moves.value.map(({ replicas }) => replicas!.join("")) : moves.error;
  };
  expect(targets([[1], [2], [1], [2]], 3)).toEqual(["135", "246", "135", "246"]);
  expect(targets([[1, 2, 3], [3, 4, 1]], 2)).toEqual(["13", "31"]);
  expect(targets([[1]], 7)).toBe("INVALID_REPLICATION_FACTOR");
});
