/** Node 1 as the leader of three nodes. The other two exist only as replies to its messages. */
import { loneController, openController, type Peers } from "../../../lib/controller/mod.ts";
import { createMemoryIo } from "../../../lib/io/memory/mod.ts";
import type { Io } from "../../../lib/io/mod.ts";
import { type NodeId, nodeId } from "../../../lib/protocol/mod.ts";
import type { Message } from "../../../lib/raft/mod.ts";
import { ManualTime } from "../../support/replication/manual_time.ts";
import { rules } from "./fixture.ts";
import { MemoryRaftStore } from "./memory_raft_store.ts";

/** Starts node 1 as the leader of three nodes. The other two agree to everything while `connected`. */
export async function leader() {
  const time = new ManualTime();
  const io: Io = { ...createMemoryIo({ onFatal: () => {} }), clock: time, timers: time, deadlines: time.deadlines };
  const links = { connected: true, refuses: false, frozen: 0 };
  const downSince = new Map<NodeId, number>();
  const downListeners: ((node: NodeId) => void)[] = [];
  let receive: (message: Message) => void = () => {};
  const peers: Peers = {
    send: (message) => {
      const { from: to, to: from, term } = message;
      if (!links.connected || downSince.has(message.to) || message.to === links.frozen) return;
      if (message.kind === "preVote") receive({ kind: "preVoteReply", from, to, term, granted: true, isEmpty: true });
      if (message.kind === "vote") receive({ kind: "voteReply", from, to, term, granted: true });
      if (message.kind !== "append") return;
      const { prevIndex, entries, sentAt } = message;
      receive({ kind: "appendReply", from, to, term, success: true, prevIndex, index: prevIndex + entries.length, hintTerm: 0, sentAt });
    },
    onPeerDown: (listener) => void downListeners.push(listener),
    downSince: (node) => downSince.get(node) ?? null,
    hasEnded: () => links.refuses,
    onMessage: (receiver) => void (receive = receiver),
  };
  const settings = { ...loneController(nodeId(1), rules), voters: [1, 2, 3].map(nodeId) };
  const started = openController(io, settings, new MemoryRaftStore(), { raft: peers, commands: null, setController() {} });
  time.advance(settings.raft.electionMaxMs);
  const controller = await started;
  await controller.registerBroker({ id: nodeId(1), rack: null, endpoints: [] }, time.deadlines.in("test", 10_000));
  /** Reports that the process of another node has ended. */
  const loseNode = (id: number): void => {
    downSince.set(nodeId(id), time.mono());
    for (const listener of downListeners) listener(nodeId(id));
  };
  /** Reports that the machine of such a node refuses new connections. */
  const refuseNode = (id: number): void => {
    links.refuses = true;
    for (const listener of downListeners) listener(nodeId(id));
  };
  /** Makes another node the leader, which sends one heartbeat and then no longer responds. */
  const followFrozen = (id: number): void => {
    const { term, lastIndex, commit } = controller.core;
    const route = { from: nodeId(id), to: nodeId(1), term: term + 1 };
    links.frozen = id;
    receive({ kind: "append", ...route, prevIndex: lastIndex, prevTerm: term, entries: [], commit, sentAt: time.mono() });
  };
  return { controller, followFrozen, links, loseNode, refuseNode, time, settings };
}
