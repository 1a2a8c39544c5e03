import { expect, test } from "bun:test";
import { loneController, openController, type Peers } from "../../../lib/controller/mod.ts";
import { createMemoryIo } from "../../../lib/io/memory/mod.ts";
import { nodeId } from "../../../lib/protocol/mod.ts";
import type { Entry, Message } from "../../../lib/raft/mod.ts";
import { encodeRecords, encodeSnapshot, type MetadataRecord, MetadataState } from "../../../lib/state/mod.ts";
import { topicId, topicImage } from "../replication/metadata.ts";
import { rules } from "./fixture.ts";
import { MemoryRaftStore } from "./memory_raft_store.ts";

const VOTERS = [1, 2, 3].map(nodeId);
const RECORDS: readonly MetadataRecord[] = [
  { type: "clusterCreated", clusterId: topicId(9) },
  { type: "topicCreated", topic: topicImage("orders", 1, 1) },
];

/** Starts node 1 of three. `hear` delivers a heartbeat from node 2, which leads term 1. */
function follower(store: MemoryRaftStore) {
  const io = createMemoryIo({ onFatal: () => {} });
  let receive: (message: Message) => void = () => {};
  const peers: Peers = {
    send: () => {},
    onPeerDown: () => {},
    downSince: () => null,
    hasEnded: () => false,
    onMessage: (receiver) => void (receive = receiver),
  };
  const deadline = io.deadlines.in("test", 10_000);
  const started = openController(io, { ...loneController(nodeId(1), rules), voters: VOTERS }, store, {
    raft: peers,
    commands: null,
    setController() {},
  });
  let isStarted = false;
  void started.then(() => isStarted = true);
  const hear = (prevIndex: number, commit: number, entries: readonly Entry[] = []) =>
    receive({ kind: "append", from: nodeId(2), to: nodeId(1), term: 1, prevIndex, prevTerm: 1, entries, commit, sentAt: 0 });
  const settle = () => new Promise<void>((resolve) => setImmediate(resolve));
  return { started: io.deadlines.guard(deadline, "start", started), hear, settle, isStarted: () => isStarted };
}

test("openController() waits until the leader's commit index is applied, because the stored one may be older", async () => {
  const store = new MemoryRaftStore();
  const entries = RECORDS.map((record, at): Entry => ({ index: at + 1, term: 1, kind: "command", data: encodeRecords([record]) }));
  const deadline = createMemoryIo({ onFatal: () => {} }).deadlines.in("test", 1_000);
  await store.persist({ term: 1, votedFor: null, commit: 1 }, entries, deadline);
  const node = follower(store);
  await node.settle();
  expect(node.isStarted()).toBe(false);
  node.hear(2, 3);
  await node.settle();
  expect(node.isStarted()).toBe(false);
  node.hear(2, 3, [{ index: 3, term: 1, kind: "noop", data: new Uint8Array(0) }]);
  const controller = await node.started;
  expect([controller.image.index, [...controller.image.topics.keys()]]).toEqual([3, ["orders"]]);
  await controller.close();
});

test("openController() starts a follower whose snapshot covers the whole log", async () => {
  const store = new MemoryRaftStore();
  const state = new MetadataState();
  for (const record of RECORDS) state.replay(record);
  const deadline = createMemoryIo({ onFatal: () => {} }).deadlines.in("test", 1_000);
  await store.persist({ term: 1, votedFor: null, commit: 2 }, [], deadline);
  await store.saveSnapshot({ index: 2, term: 1, voters: VOTERS }, encodeSnapshot(state), deadline);
  const node = follower(store);
  await node.settle();
  expect(node.isStarted()).toBe(false);
  node.hear(2, 2);
  const controller = await node.started;
  expect(controller.image.index).toBe(2);
  await controller.close();
});
