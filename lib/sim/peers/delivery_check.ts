/**
 * Checks that the transport between nodes (`Peers`) never corrupts, duplicates or reorders messages. It may lose them. Snapshots are exempt
 * from the order check, because they are sent in chunks and other messages can overtake them.
 */
import type { Message } from "../../raft/mod.ts";
import { sameEntry } from "../raft/ledger.ts";
import type { World } from "../world.ts";

/** Number of recently sent snapshots to remember for each pair of nodes. Older ones are assumed to be no longer in transit. */
const SNAPSHOTS_MAX = 20;

interface Route {
  /** Messages that may still arrive, oldest first. When a message arrives, those sent before it are considered lost. */
  messages: Message[];
  readonly snapshots: Message[];
}

export class DeliveryCheck {
  readonly #world: World;
  readonly #routes = new Map<number, Route>();

  constructor(world: World) {
    this.#world = world;
  }

  sent(message: Message): void {
    const { messages, snapshots } = this.#route(message);
    if (message.kind !== "snapshot") return void messages.push(message);
    snapshots.push(message);
    if (snapshots.length > SNAPSHOTS_MAX) snapshots.shift();
  }

  received(message: Message): void {
    const route = this.#route(message);
    const sent = message.kind === "snapshot" ? route.snapshots : route.messages;
    const at = sent.findIndex((other) => isSame(other, message));
    if (at < 0) {
      const { kind, from, to, term } = message;
      this.#world.fail(`Node ${to} received a message that node ${from} did not send, or sent earlier: ${kind} of term ${term}`);
    } else if (message.kind !== "snapshot") route.messages = sent.slice(at + 1);
  }

  #route({ from, to }: Message): Route {
    const key = from * 16 + to;
    let route = this.#routes.get(key);
    if (route === undefined) this.#routes.set(key, route = { messages: [], snapshots: [] });
    return route;
  }
}

function isSame(one: Message, other: Message): boolean {
  const fields = Object.entries(one) as [keyof Message, unknown][];
  return fields.length === Object.keys(other).length && fields.every(([name, value]) => isSameValue(value, other[name]));
}

function isSameValue(one: unknown, other: unknown): boolean {
  if (typeof one !== "object" || one === null) return one === other;
  if (one instanceof Uint8Array) return other instanceof Uint8Array && Buffer.compare(one, other) === 0;
  if (Array.isArray(one)) {
    return Array.isArray(other) && one.length === other.length &&
      one.every((item, at) => typeof item === "object" ? sameEntry(item, other[at]) : item === other[at]);
  }
  return Object.entries(one).every(([name, value]) => isSameValue(value, (other as Record<string, unknown>)[name]));
}
