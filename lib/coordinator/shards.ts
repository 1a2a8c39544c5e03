/**
 * Manages a coordinator's shards on this node. A shard is the state machine for one partition of the coordinator's internal topic. It is
 * opened when this node becomes the partition's leader, and closed when leadership is lost.
 */
import type { Controller } from "../controller/types.ts";
import { type Deadline, type Io, stopIfBroken } from "../io/mod.ts";
import type { KafkaErrorName } from "../protocol/errors.ts";
import type { NodeId } from "../protocol/mod.ts";
import type { Partition, Partitions } from "../replication/types.ts";
import type { MetadataDelta } from "../state/metadata/image.ts";
import type { Log } from "../telemetry/mod.ts";
import type { InternalTopic } from "./internal_topic.ts";
import { ReplayBudget } from "./replay_budget.ts";
import type { Shard } from "./shard.ts";
import { ShardHost } from "./shard_host.ts";

/** Maximum number of partitions that are loaded at the same time. */
const LOADS_MAX = 4;
/** Delay between a failed attempt to load a partition and the next one. */
const RELOAD_AFTER_MS = 5_000;

export interface ShardsOptions<Command, Append extends { readonly token: number }, S extends Shard<Command, Append>> {
  readonly io: Io;
  readonly nodeId: NodeId;
  readonly controller: Controller;
  readonly partitions: Partitions;
  readonly topic: InternalTopic;
  /** `"groups"` or `"transactions"`, for log messages. */
  readonly content: string;
  readonly log: Log;
  /** Maximum size of each read while a partition is loading. */
  readonly loadBufferBytes: number;
  create(partition: Partition): S;
  /** Called when the state machine of a partition is created, before its log is loaded. Commands submitted here run after loading. */
  opened?(host: ShardHost<Command, Append, S>): void;
}

export class Shards<Command, Append extends { readonly token: number }, S extends Shard<Command, Append>> {
  readonly #options: ShardsOptions<Command, Append, S>;
  readonly #hosts = new Map<number, ShardHost<Command, Append, S>>();
  readonly #toLoad: ShardHost<Command, Append, S>[] = [];
  readonly #retryAt = new Map<number, number>();
  /** Errors of the partitions whose last load has failed. */
  readonly #loadFailures = new Map<number, { readonly partition: Partition; readonly cause: string }>();
  readonly #watching: { cancel(): void };
  /** Scheduled retries for partitions that could not be opened, by partition index. */
  readonly #nextOpen = new Map<number, { cancel(): void }>();
  /** Shards that are currently reading their log, at most `LOADS_MAX`. Excludes shards that are waiting for the high watermark. */
  readonly #loading = new Set<ShardHost<Command, Append, S>>();
  readonly #budget: ReplayBudget;
  #isClosed = false;

  /** Starts to load all partitions that this node leads. */
  constructor(options: ShardsOptions<Command, Append, S>) {
    this.#options = options;
    this.#budget = new ReplayBudget(options.io);
    this.#watching = options.controller.onApplied((delta) => this.#applied(delta));
    this.#openAll();
  }

  /** All open shards, including those that are loading. */
  get hosts(): readonly ShardHost<Command, Append, S>[] {
    return [...this.#hosts.values()];
  }

  /** The errors of the partitions that this node leads but cannot load, by partition index. */
  get loadFailures(): ReadonlyMap<number, string> {
    const { partitions, topic } = this.#options;
    const current = [...this.#loadFailures].filter(([index, { partition }]) =>
      partition === partitions.byName(topic.name, index) && partition.isLeader && this.#hosts.get(index)?.state !== "active"
    );
    return new Map(current.map(([index, { cause }]) => [index, cause]));
  }

  /** Returns the state machine responsible for `key` (a group id or transactional id). If it is unavailable, returns a Kafka error. */
  host(key: string): ShardHost<Command, Append, S> | KafkaErrorName {
    return this.at(this.#options.topic.partitionFor(key));
  }

  /** Returns the shard of a partition, or the error for the client. */
  at(index: number): ShardHost<Command, Append, S> | KafkaErrorName {
    const host = this.#open(index);
    return typeof host !== "string" && host.state === "loading" ? "COORDINATOR_LOAD_IN_PROGRESS" : host;
  }

  /** Returns the shards of all partitions that the metadata assigns to this node, or the error for the client if one is not loaded. */
  allLoaded(): readonly S[] | KafkaErrorName {
    const { topic, nodeId } = this.#options;
    const hosts = (topic.image?.partitions ?? []).filter(({ leader }) => leader === nodeId).map(({ partition }) => this.at(partition));
    if (hosts.every((host) => typeof host !== "string")) return hosts.map(({ shard }) => shard);
    return hosts.includes("COORDINATOR_NOT_AVAILABLE") ? "COORDINATOR_NOT_AVAILABLE" : "COORDINATOR_LOAD_IN_PROGRESS";
  }

  #openAll(): void {
    for (let index = 0; index < (this.#options.topic.image?.partitions.length ?? 0); index++) this.#open(index);
  }

  /** Waits until all pending writes are complete or the deadline has passed, and then closes all shards. Called when the node stops. */
  async stop(deadline: Deadline): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const timer = this.#options.io.deadlines.wake(deadline, resolve);
    void Promise.all(this.hosts.map((host) => host.drained())).then(() => resolve());
    await promise;
    timer.cancel();
    this.close();
  }

  /** Rejects all pending requests. Writes nothing, because all changes are already in the log. */
  close(): void {
    this.#isClosed = true;
    this.#watching.cancel();
    for (const host of this.#hosts.values()) host.close();
    this.#hosts.clear();
    for (const next of this.#nextOpen.values()) next.cancel();
  }

  /**
   * Returns the state machine of a partition, or a Kafka error if it is unavailable. If this node leads the partition and has no current
   * state machine for it, creates one. Any outdated one is closed first.
   */
  #open(index: number): ShardHost<Command, Append, S> | KafkaErrorName {
    const { io, partitions, topic, create, opened } = this.#options;
    const known = this.#hosts.get(index);
    const partition = partitions.byName(topic.name, index);
    if (known !== undefined && known.partition === partition && known.state !== "closed") return known;
    known?.close();
    this.#hosts.delete(index);
    this.#nextOpen.get(index)?.cancel();
    this.#nextOpen.delete(index);
    if (this.#isClosed || partition === null || partition.settings.isFilling) return "NOT_COORDINATOR";
    if (!partition.isLeader) {
      // If this node is elected while it truncates the log, it leads only after the truncation, without another change of the metadata.
      this.#nextOpen.set(
        index,
        partition.subscribe(() => {
          if (partition.isLeader) this.#openAfter(index, 0);
        }),
      );
      return "NOT_COORDINATOR";
    }
    const waitMs = (this.#retryAt.get(index) ?? -Infinity) - io.clock.mono();
    if (waitMs > 0) {
      this.#openAfter(index, waitMs);
      return "COORDINATOR_NOT_AVAILABLE";
    }
    const host = new ShardHost<Command, Append, S>(io, partition, create(partition), () => this.#openAfter(index, RELOAD_AFTER_MS));
    this.#hosts.set(index, host);
    opened?.(host);
    this.#toLoad.push(host);
    this.#loadNext();
    return host;
  }

  #openAfter(index: number, delayMs: number): void {
    const { deadlines } = this.#options.io;
    this.#nextOpen.get(index)?.cancel();
    this.#nextOpen.set(index, deadlines.wake(deadlines.in("coordinator.open", delayMs), () => this.#open(index)));
  }

  #loadNext(): void {
    while (this.#loading.size < LOADS_MAX) {
      const host = this.#toLoad.shift();
      if (host === undefined) return;
      if (host.state !== "loading" || host.loadIfEmpty()) continue;
      this.#loading.add(host);
      void this.#load(host).finally(() => this.#letNextLoad(host));
    }
  }

  #letNextLoad(host: ShardHost<Command, Append, S>): void {
    if (this.#loading.delete(host)) this.#loadNext();
  }

  async #load(host: ShardHost<Command, Append, S>): Promise<void> {
    const { io, log, content, loadBufferBytes } = this.#options;
    const { partition } = host.partition;
    const startedAt = io.clock.mono();
    const elapsedMs = () => Math.round(io.clock.mono() - startedAt);
    try {
      // With too few in-sync replicas, a load waits until another node returns. Other partitions must not wait that long.
      await host.load(loadBufferBytes, this.#budget, () => this.#letNextLoad(host));
      this.#loadFailures.delete(partition);
      const records = host.partition.logEndOffset - host.partition.logStartOffset;
      log("debug", `Loaded the ${content} of a partition`, { partition, records, elapsedMs: elapsedMs() });
    } catch (error) {
      stopIfBroken(io, error);
      host.close();
      this.#retryAt.set(partition, io.clock.mono() + RELOAD_AFTER_MS);
      this.#loadFailures.set(partition, { partition: host.partition, cause: error instanceof Error ? error.message : String(error) });
      const properties = { partition, error: String(error), elapsedMs: elapsedMs(), againInMs: RELOAD_AFTER_MS };
      log("warn", `Cannot load the ${content} of a partition. They are not available`, properties);
    }
  }

  #applied({ topicsCreated, topicsChanged, topicsDeleted }: MetadataDelta): void {
    const { name } = this.#options.topic;
    if (![...topicsCreated, ...topicsChanged, ...topicsDeleted].some((topic) => topic.name === name)) return;
    for (const index of [...this.#hosts.keys()]) this.#open(index);
    this.#openAll();
  }
}
