/**
 * The network in simulations of Raft and of the cluster metadata. It passes Raft messages as objects, which is faster than bytes over TCP.
 * Messages can be delayed, lost, duplicated and reordered, and each direction between two nodes can be cut. A message to a dead process is
 * lost. A paused process gets its messages when it continues.
 */
import type { Peers } from "../../controller/mod.ts";
import type { Io } from "../../io/mod.ts";
import type { NodeId } from "../../protocol/mod.ts";
import type { Message } from "../../raft/mod.ts";
import type { Machine } from "../machine.ts";
import { NO_NET } from "../null_io.ts";
import type { NetFault } from "../plan.ts";
import type { Draws } from "../random.ts";
import { LeaderIsolation, type NodeIsolation } from "./leader_isolation.ts";
import type { RaftNetwork } from "./network.ts";
import type { Owner, ScheduledEvent, World } from "../world.ts";

export interface LinkKnobs {
  readonly delayMs: number;
  readonly stray: number;
  readonly strayMs: number;
  readonly loss: number;
  readonly duplicates: number;
  readonly reorder: number;
}

interface Link {
  readonly draws: Draws;
  cutUntil: number;
  /** Arrival time of the last message. The next message arrives later, unless the network reorders messages. */
  lastAt: number;
}

export class Links implements RaftNetwork, NodeIsolation {
  readonly net = NO_NET;
  readonly #world: World;
  readonly #boxes: Mailbox[] = [];
  readonly #links: Link[] = [];
  #knobs: LinkKnobs;
  /** Cuts newly elected leaders off from the network. Null until the first `leaderCut` fault, to avoid its overhead on every message. */
  #leaderIsolation: LeaderIsolation | null = null;

  constructor(world: World, knobs: LinkKnobs) {
    this.#world = world;
    this.#knobs = knobs;
  }

  addNode(node: number, machine: Machine, received: () => void): void {
    this.#boxes[node] = new Mailbox(node, machine, received);
    for (let other = 1; other < node; other++) {
      this.#connect(other, node);
      this.#connect(node, other);
    }
  }

  #connect(from: number, to: number): void {
    this.#links[from * 16 + to] = { draws: this.#world.draws(`link/${from}>${to}`), cutUntil: 0, lastAt: 0 };
  }

  attach(node: number, _io: Io, sent: (message: Message) => void): Peers {
    const box = this.#boxes[node]!;
    box.receive = null;
    const owner = box.machine.process!;
    return {
      send: (message) => {
        if (!owner.alive) return;
        sent(message);
        this.#send(message);
      },
      onPeerDown: () => {},
      downSince: () => null,
      hasEnded: () => false,
      onMessage: (receive) => void (box.receive = receive),
    };
  }

  apply(fault: NetFault): void {
    if (fault.kind !== "cut") throw new Error(`This suite does not support the fault "${fault.kind}"`);
    const link = this.#links[numberOf(fault.from) * 16 + numberOf(fault.to)];
    if (link !== undefined) link.cutUntil = Math.max(link.cutUntil, this.#world.now + fault.forMs);
  }

  cutNextLeader(messages: number, forMs: number): void {
    (this.#leaderIsolation ??= new LeaderIsolation(this)).isolateNext({ messages, forMs });
  }

  isolate(node: NodeId, forMs: number): void {
    const until = this.#world.now + forMs;
    for (const link of this.#of(node)) link.cutUntil = Math.max(link.cutUntil, until);
  }

  /** Ends all network cuts of the node. */
  reconnect(node: NodeId): void {
    for (const link of this.#of(node)) link.cutUntil = 0;
  }

  heal(nodes: readonly number[], delayMaxMs: number): void {
    this.#leaderIsolation = null;
    const { reorder, delayMs } = this.#knobs;
    this.#knobs = { reorder, delayMs: Math.min(delayMs, delayMaxMs), stray: 0, strayMs: 0, loss: 0, duplicates: 0 };
    for (const from of this.#boxes.keys()) {
      for (const to of this.#boxes.keys()) {
        const link = this.#links[from * 16 + to];
        if (link !== undefined) link.cutUntil = nodes.includes(from) && nodes.includes(to) ? 0 : Infinity;
      }
    }
  }

  #of(node: NodeId): readonly Link[] {
    return [...this.#boxes.keys()].flatMap((other) => [this.#links[node * 16 + other], this.#links[other * 16 + node]])
      .filter((link) => link !== undefined);
  }

  #send(message: Message): void {
    this.#leaderIsolation?.beforeSend(message);
    const link = this.#links[message.from * 16 + message.to]!;
    const { draws } = link;
    const { loss, duplicates } = this.#knobs;
    if (link.cutUntil > this.#world.now || loss > 0 && draws.chance(loss)) return;
    this.#carry(link, message);
    if (duplicates > 0 && draws.chance(duplicates)) this.#carry(link, message);
  }

  #carry(link: Link, message: Message): void {
    const { draws } = link;
    const { delayMs, stray, strayMs, reorder } = this.#knobs;
    const now = this.#world.now;
    let arrives = now - Math.log(1 - draws.float()) * delayMs;
    if (stray > 0 && draws.chance(stray)) arrives += draws.float() * strayMs;
    else if (reorder === 0) arrives = link.lastAt = Math.max(link.lastAt, arrives);
    const box = this.#boxes[message.to]!;
    this.#world.afterWith(arrives - now, message.kind, box, box.arrived, message);
  }
}

/** Returns the number of a node from its name, for example `node3`. */
const numberOf = (name: string): number => Number(name.slice("node".length));

/** Receives the messages for a machine and passes them to its current process. */
class Mailbox implements Owner {
  readonly id: number;
  readonly machine: Machine;
  readonly received: () => void;
  receive: ((message: Message) => void) | null = null;
  readonly arrived = (message: Message): void => {
    this.receive?.(message);
    this.received();
  };

  constructor(id: number, machine: Machine, received: () => void) {
    this.id = id;
    this.machine = machine;
    this.received = received;
  }

  get alive(): boolean {
    return this.machine.process !== null;
  }
  get paused(): boolean {
    return this.machine.process!.paused;
  }
  defer(event: ScheduledEvent): void {
    this.machine.process!.defer(event);
  }
}
