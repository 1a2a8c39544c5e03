/** The list of nodes in the metadata. */
import { expect, test } from "bun:test";
import { nodeId, uuidFromBytes } from "../../../../lib/protocol/mod.ts";
import {
  decodeSnapshot,
  encodeSnapshot,
  type MetadataCommand,
  MetadataMachine,
  MetadataState,
  stateChecksum,
} from "../../../../lib/state/mod.ts";
import { metadataRules } from "../../../../lib/controller/mod.ts";
import { NodeSettings } from "../../../../lib/config/mod.ts";

const machine = new MetadataMachine(metadataRules(new NodeSettings()), () => [nodeId(1)]);
const uuid = (at: number) => uuidFromBytes(new Uint8Array(16).fill(at));
const machineAt = (at: number) => ({
  address: { host: `h${at}`, port: 1 },
  hasMoved: true,
  isBroker: true,
  mayVote: true,
  directoryId: uuid(at),
});

function run<Kind extends MetadataCommand["kind"]>(state: MetadataState, command: Extract<MetadataCommand, { readonly kind: Kind }>) {
  const { records, reply } = machine.decide<Kind>(state, command);
  for (const record of records) machine.replay(state, record);
  return reply;
}

const join = (state: MetadataState, at: number, id: number | null = null) =>
  run(state, { kind: "joinNode", node: { ...machineAt(at), id: id === null ? null : nodeId(id) } })[0];
const register = (state: MetadataState, id: number) =>
  run(state, { kind: "registerBroker", broker: { id: nodeId(id), rack: null, endpoints: [] } });

function oneNode(): MetadataState {
  const state = new MetadataState();
  run(state, { kind: "createNodeList", list: { originId: uuid(9), founders: [{ ...machineAt(1), id: nodeId(1) }] } });
  return state;
}

test("joinNode gives a directory one id, and leaves the entry of a known id unchanged", () => {
  const state = oneNode();
  expect([join(state, 2), join(state, 3, 7), join(state, 2), join(state, 4), join(state, 5, 2)]).toMatchObject(
    [2, 7, 2, 8, 2].map((value) => ({ value })),
  );
  expect(join(state, 2, 3)).toMatchObject({ error: "INVALID_REGISTRATION" });
  expect(state.nodes.get(nodeId(2))).toMatchObject(machineAt(2));
});

test("removeNode refuses a voter and a node with replicas", () => {
  const state = oneNode();
  join(state, 2);
  register(state, 2);
  const topic = { name: "orders", topicId: uuid(8), partitions: 1, replicationFactor: 1, assignments: [], configs: [] };
  run(state, { kind: "createTopics", topics: [topic] });
  expect([1, 2, 3].map((id) => run(state, { kind: "removeNode", id: nodeId(id) })[0])).toMatchObject(
    ["it is a voter", 'of "orders"', "no such node"].map((text) => ({ message: expect.stringContaining(text) })),
  );
});

test("the id and the broker epoch of a removed node are not used again, also after a snapshot", () => {
  const before = oneNode();
  join(before, 2);
  const epoch = register(before, 2);
  run(before, { kind: "removeNode", id: nodeId(2) });
  register(before, 2);
  expect(before.brokers.size).toBe(0);
  const state = decodeSnapshot(encodeSnapshot(before), 0);
  expect(stateChecksum(state)).toBe(stateChecksum(before));
  expect([join(state, 3), register(state, 3)]).toEqual([{ ok: true, value: nodeId(3) }, epoch + 1]);
});

test.each(["_schemas", "__consumer_offsets", "__transaction_state"])("%s is created only when three founders have registered", (name) => {
  const ofThree = new MetadataMachine(machine.rules, () => [1, 2, 3].map(nodeId));
  const state = new MetadataState();
  const topics = [{ name, topicId: uuid(5), partitions: 1, replicationFactor: 3, assignments: [], configs: [] }];
  const create = (on = ofThree) => on.decide<"createTopics">(state, { kind: "createTopics", topics }).reply[0];
  for (const id of [1, 2]) {
    register(state, id);
    expect(create()).toMatchObject({ error: "INVALID_REPLICATION_FACTOR" });
    expect(create(machine)).toMatchObject({ ok: true });
  }
  register(state, 3);
  expect(create()).toMatchObject({ value: { partitions: [{ isr: expect.arrayContaining([1, 2, 3]) }] } });
});
