/**
 * Finds the node that can execute a call of an embedded broker or cluster, and waits while there is none. A single broker is a list of one
 * node. The waits retry like a Kafka client, because the end of an election or the loading of a group is not an event.
 */
import type { Call, PartitionName } from "../broker/mod.ts";
import { Closed, type Io, sleep } from "../io/mod.ts";
import type { RunningNode } from "../node/mod.ts";
import type { Partition } from "../replication/types.ts";
import type { MetadataImage, PartitionImage, TopicImage } from "../state/metadata/image.ts";
import { RequestRefused, WaitTimeoutError } from "./errors.ts";

const RETRY_MS = 5;

/** A call of a public method. */
export interface TimedCall extends Call {
  readonly method: string;
  readonly timeoutMs: number;
}

/** The result of an attempt that must be repeated. `what` becomes the message of the timeout. */
export class Missing {
  constructor(readonly what: string) {}
}

export type Attempt<T> = T | Missing | Promise<T | Missing>;

export interface Leader {
  readonly node: RunningNode;
  readonly partition: Partition;
}

export class Nodes {
  /** The `Io` of the caller. Its timers work whatever happens to the nodes. */
  readonly io: Io;
  readonly kind: "broker" | "cluster";
  /** Default timeout of calls. */
  readonly waitMs: number;
  readonly #describeFaults: () => readonly string[];
  readonly #available = new Set<RunningNode>();
  readonly #calls = new Set<{ readonly node: RunningNode; interrupt(): void }>();
  readonly #listeners = new Set<() => void>();
  #isClosed = false;

  /** @param describeFaults returns what is wrong with the nodes, for the messages of timeouts. */
  constructor(io: Io, kind: Nodes["kind"], waitMs: number, describeFaults: () => readonly string[] = () => []) {
    this.io = io;
    this.kind = kind;
    this.waitMs = waitMs;
    this.#describeFaults = describeFaults;
  }

  /** The nodes that run, and are neither paused nor isolated. */
  get available(): readonly RunningNode[] {
    return [...this.#available];
  }

  setAvailable(node: RunningNode, isAvailable: boolean): void {
    if (isAvailable) this.#available.add(node);
    else this.#available.delete(node);
    for (const changed of this.#listeners) changed();
  }

  /** Calls `changed` when `available` changes, and at the close. */
  onChanged(changed: () => void): { cancel(): void } {
    this.#listeners.add(changed);
    return { cancel: () => this.#listeners.delete(changed) };
  }

  /** Ends the calls in progress on a node that was killed or paused. That node would not even report their timeouts. */
  interrupt(node: RunningNode): void {
    for (const call of this.#calls) if (call.node === node) call.interrupt();
  }

  /** Lets all waits fail with `Closed`. */
  close(): void {
    this.#isClosed = true;
    for (const changed of this.#listeners) changed();
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** @throws {Closed} */
  checkOpen(): void {
    if (this.#isClosed) throw new Closed(this.kind);
  }

  /** Returns the available node with the newest metadata. */
  latest(): RunningNode | Missing {
    return this.available.toSorted((a, b) => b.controller.image.index - a.controller.image.index)[0] ?? new Missing("no node is available");
  }

  image(): MetadataImage | Missing {
    const node = this.latest();
    return node instanceof Missing ? node : node.controller.image;
  }

  controller(): RunningNode | Missing {
    // A node that was just resumed may not know yet that it was replaced.
    const term = Math.max(...this.available.map(({ controller }) => controller.quorum().term));
    const found = this.available.find(({ controller, services }) => {
      const quorum = controller.quorum();
      return quorum.leader === services.nodeId && quorum.term === term;
    });
    return found ?? new Missing("there is no controller, which needs a majority of the nodes");
  }

  /** Returns the leader, once it knows which records are committed. @throws {RequestRefused} for an unknown partition. */
  leader(name: PartitionName): Leader | Missing {
    const image = this.image();
    if (image instanceof Missing) return image;
    const { leader, leaderEpoch } = partitionIn(image, name);
    const node = this.available.find(({ services }) => services.nodeId === leader);
    const partition = node?.services.partitions.byName(name.topic, name.partition);
    if (partition?.isLeader && partition.leaderEpoch === leaderEpoch && partition.isHighWatermarkCurrent) return { node: node!, partition };
    return new Missing(`"${name.topic}-${name.partition}" has no ${leader === -1 ? "" : "working "}leader`);
  }

  /** Repeats `attempt` until its result is not `Missing`. The first attempt starts at once. @throws {WaitTimeoutError} @throws {Closed} */
  async retry<T>({ method, timeoutMs, deadline }: TimedCall, attempt: () => Attempt<T>): Promise<T> {
    for (;;) {
      this.checkOpen();
      const result = await attempt();
      if (!(result instanceof Missing)) return result;
      this.checkOpen();
      if (this.io.clock.mono() >= deadline.at) {
        const reasons = new Set([result.what, ...this.#describeFaults()]);
        throw new WaitTimeoutError(`${method}() timed out after ${timeoutMs} ms: ${[...reasons].join("; ")}`);
      }
      await sleep(this.io.timers, RETRY_MS);
    }
  }

  /** Runs `work` on the leader of a partition, and again on the next leader if the node fails meanwhile. */
  read<T>(name: PartitionName, call: TimedCall, work: (leader: Leader) => Attempt<T>): Promise<T> {
    return this.retry<T>(call, () => {
      const leader = this.leader(name);
      return leader instanceof Missing ? leader : this.run(leader.node, work(leader));
    });
  }

  /** Runs `work` once, on the leader of a partition or on the controller. @throws {RequestRefused} if the node fails meanwhile. */
  write<T>(at: PartitionName | "controller", call: TimedCall, work: (node: RunningNode) => Promise<T>): Promise<T> {
    return this.retry<T>(call, async () => {
      const found = at === "controller" ? this.controller() : this.leader(at);
      if (found instanceof Missing) return found;
      const node = "partition" in found ? found.node : found;
      const result = await this.run(node, work(node));
      if (!(result instanceof Missing)) return result;
      throw new RequestRefused("REQUEST_TIMED_OUT", `${call.method}() may or may not have taken effect: ${result.what}`);
    });
  }

  /** Returns the result of `work`, or `Missing` if its node is killed or paused first. */
  run<T>(node: RunningNode, work: Attempt<T>): Promise<T | Missing> {
    const { promise, resolve } = Promise.withResolvers<Missing>();
    const call = { node, interrupt: () => resolve(new Missing(`node ${node.services.nodeId} stopped responding during the call`)) };
    this.#calls.add(call);
    return Promise.race([work, promise]).finally(() => this.#calls.delete(call));
  }
}

/** @throws {RequestRefused} for an unknown topic. */
export function topicIn(image: MetadataImage, name: string): TopicImage {
  const found = image.topics.get(name);
  if (found !== undefined) return found;
  const names = [...image.topics.values()].filter(({ internal }) => !internal).map(({ name }) => `"${name}"`);
  const there = names.length === 0 ? "there are none" : `there are ${names.slice(0, 10).join(", ")}${names.length > 10 ? ", …" : ""}`;
  throw new RequestRefused("UNKNOWN_TOPIC_OR_PARTITION", `Cannot find the topic "${name}": ${there}`);
}

/** @throws {RequestRefused} for an unknown topic or partition. */
export function partitionIn(image: MetadataImage, { topic, partition }: PartitionName): PartitionImage {
  const { partitions } = topicIn(image, topic);
  const found = partitions[partition];
  if (found !== undefined) return found;
  throw new RequestRefused(
    "UNKNOWN_TOPIC_OR_PARTITION",
    `Cannot find "${topic}-${partition}": the last partition of the topic is ${partitions.length - 1}`,
  );
}
