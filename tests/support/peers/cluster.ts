/** Nodes that exchange Raft messages over the simulated network, without a Raft core. */
import { resetSync } from "@logtape/logtape";
import { createMemoryDisk } from "../../../lib/io/memory/mod.ts";
import { PeerNetwork, type PeerNode, type PeerSecurity, type PeerSettings } from "../../../lib/peers/mod.ts";
import { RaftPeers, sameVoters } from "../../../lib/controller/mod.ts";
import { type NodeId, nodeId, type Uuid, uuidFromBytes } from "../../../lib/protocol/mod.ts";
import type { Message } from "../../../lib/raft/mod.ts";
import { Machine, Network, type SimDisk, World } from "../../../lib/sim/mod.ts";
import { configureLog } from "../../../lib/telemetry/mod.ts";

const NO_DISK: SimDisk = { mount: () => createMemoryDisk(0), end() {}, apply() {}, heal() {}, isDurable: () => false };
export const PORT = 9093;
const QUIET = { lossShare: 0, delayMsMin: 0.1, delayMsMax: 0.2 };

export const uuidOf = (number: number): Uuid => uuidFromBytes(new Uint8Array(16).fill(number));
export const heartbeat = (from: number, to: number, sentAt: number): Message => ({
  kind: "append",
  from: nodeId(from),
  to: nodeId(to),
  term: 1,
  prevIndex: 0,
  prevTerm: 0,
  entries: [],
  commit: 0,
  sentAt,
});

/** Returns a list of nodes. @param machines the number of the machine for each node id. */
export const nodesAt = (machines: Readonly<Record<number, number>>): readonly PeerNode[] =>
  Object.entries(machines).map(([id, at]) => ({ id: nodeId(Number(id)), address: { host: `node${at}`, port: PORT } }));

export interface NodeOptions {
  /** Node id. Default: the number of the machine. */
  readonly id?: number;
  readonly clusterId?: Uuid | null;
  /** Machine for each node id in the list of voters. */
  readonly voters?: Readonly<Record<number, number>>;
  /** Machine for each node id in the list of nodes. Default: the voters. */
  readonly nodes?: Readonly<Record<number, number>>;
  readonly settings?: Partial<PeerSettings>;
  readonly security?: PeerSecurity;
}

export class TestNode {
  readonly received: Message[] = [];
  readonly down: NodeId[] = [];

  constructor(readonly machine: Machine, readonly peers: RaftPeers) {
    peers.onMessage((message) => this.received.push(message));
    peers.onPeerDown((id) => this.down.push(id));
  }
}

export class Cluster {
  readonly world = new World(1);
  readonly network = new Network(this.world, QUIET);
  readonly log: { readonly event: string; readonly cause?: string }[] = [];
  readonly #machines = new Map<number, Machine>();
  #incarnations = 0;
  /** Number of machines that `Stranger` has used. */
  strangers = 0;

  constructor() {
    configureLog({ level: "debug", format: "json", write: (line) => this.log.push(JSON.parse(line) as { event: string }) });
  }
  [Symbol.dispose](): void {
    resetSync();
    if (this.world.violation !== null) throw this.world.violation;
  }

  /** Starts a process on a machine. @param number the machine has the name `node<number>`. */
  start(
    number: number,
    { id = number, clusterId = null, voters = { 1: 1, 2: 2, 3: 3 }, nodes = voters, settings, security }: NodeOptions = {},
  ): TestNode {
    const machine = this.machine(number);
    const io = machine.start();
    const ids = Object.keys(voters).map((voter) => nodeId(Number(voter)));
    const local = { nodeId: nodeId(id), incarnationId: uuidOf(++this.#incarnations), clusterId: () => clusterId, voters: sameVoters(ids) };
    const peers = new RaftPeers(new PeerNetwork(io, { ...local, ...security && { security } }, nodesAt(nodes), settings));
    void peers.network.start({ host: machine.name, port: PORT });
    return new TestNode(machine, peers);
  }

  machine(number: number): Machine {
    let machine = this.#machines.get(number);
    if (machine === undefined) this.#machines.set(number, machine = new Machine(this.world, `node${number}`, NO_DISK, this.network));
    return machine;
  }

  run(ms: number, done?: () => boolean): void {
    this.world.run(this.world.now + ms, done);
  }

  /** Causes in the log. */
  get causes(): readonly string[] {
    return this.log.map(({ cause }) => cause ?? "");
  }
}
