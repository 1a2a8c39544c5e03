import { expect, test } from "bun:test";
import { nodeId } from "../../../../lib/protocol/mod.ts";
import { decodeSnapshot, encodeSnapshot, isMoving, stateChecksum } from "../../../../lib/state/mod.ts";
import { ids, Model, times } from "./model.ts";

const refusal = (text: string) => ({ ok: false, message: expect.stringContaining(text) });

test("setLeaving refuses to go below a replication factor, and counts the nodes that are already leaving", () => {
  const model = new Model(4);
  model.create("orders", [0], 3);
  expect(model.setLeaving([1, 2])).toMatchObject(refusal('replication factor of "orders" is above 2'));
  expect(model.setLeaving([1, 7])).toMatchObject({ error: "BROKER_ID_NOT_REGISTERED" });
  expect(model.setLeaving([1, 2, 3, 4])).toMatchObject(refusal("no broker would be left"));
  expect(model.state.leaving.size).toBe(0);
  expect([model.setLeaving([1]).ok, model.setLeaving([1]).ok, model.setLeaving([2]).ok]).toEqual([true, true, false]);
});

test("setLeaving refuses to remove the last node that may vote", () => {
  const model = new Model(2);
  model.state.replay({ type: "nodeRegistered", node: { ...model.state.nodes.get(nodeId(2))!, mayVote: false } });
  expect(model.setLeaving([1])).toMatchObject(refusal('no node with the role "controller"'));
});

test("new partitions avoid a leaving broker", () => {
  const model = new Model(3);
  model.setLeaving([2]);
  model.create("orders", times(4), 2);
  expect(model.perBroker()).toEqual([4, 0, 4]);
  expect(model.create("wide", [0], 3)).toMatchObject({ error: "INVALID_REPLICATION_FACTOR" });
});

test("a cancelled removal returns the running moves, and its node is not removed", () => {
  const model = new Model(4);
  model.create("orders", times(3), 1);
  model.setLeaving([1, 4]);
  model.start(model.plan());
  expect(model.setLeaving([2], false)).toMatchObject(refusal("it is not leaving"));
  expect(model.setLeaving([1, 4], false).ok).toBe(true);
  expect(model.state.topics.get("orders")!.partitions.some(isMoving)).toBe(false);
  expect(model.replicasOf("orders")).toEqual([[1], [2], [3]]);
  expect(model.run({ kind: "removeNode", id: nodeId(4), onlyIfLeaving: true })).toMatchObject([refusal("was cancelled")]);
});

test("a move by hand pins its topic and defeats an older plan, but a new replication factor does not pin", () => {
  const model = new Model(2);
  model.place("orders", times(2), [[1], [1]]);
  const plan = model.plan();
  const move = (replicas: number[]) => model.run({ kind: "reassignPartitions", reassignments: [{ ...plan.moves[0]!, replicas }] });
  move([1, 2]);
  expect(model.state.pinned.size).toBe(0);
  expect(model.start(plan)).toMatchObject([refusal("has changed since")]);
  move([2]);
  expect(model.state.pinned.size).toBe(1);
  model.run({ kind: "deleteTopics", topics: [{ name: "orders" }] });
  expect(model.state.pinned.size).toBe(0);
});

test("snapshots and checksums contain leaving nodes and pinned topics", () => {
  const model = new Model(2);
  model.create("orders", [0], 1);
  const checksums = [stateChecksum(model.state)];
  model.setLeaving([2]);
  checksums.push(stateChecksum(model.state));
  model.run({ kind: "pinTopic", topic: "orders", isPinned: true });
  expect(new Set([...checksums, stateChecksum(model.state)]).size).toBe(3);
  const { leaving, pinned } = decodeSnapshot(encodeSnapshot(model.state), 1);
  expect([leaving, pinned]).toEqual([ids(2), model.state.pinned]);
});
