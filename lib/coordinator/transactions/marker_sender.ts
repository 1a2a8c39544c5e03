/**
 * Writes the commit or abort marker of a transaction to all its partitions, local and remote. Markers for the same node are sent in one
 * request.
 *
 * Failed writes are retried until they succeed, because a missing marker blocks `read_committed` consumers.
 */
import type { Controller } from "../../controller/types.ts";
import type { Io } from "../../io/mod.ts";
import type { KafkaErrorName } from "../../protocol/errors.ts";
import { type NodeId, nodeId } from "../../protocol/mod.ts";
import type { TransactionPartitions } from "../../state/transactions/mod.ts";
import type { Log } from "../../telemetry/mod.ts";
import type { MarkerWriter } from "./marker_writer.ts";
import type { MarkerResults, PartitionMarkers, RemoteMarkers } from "./types.ts";

/** Timeout of one attempt. */
const WRITE_MS = 10_000;
/** Initial retry delay, which doubles with each attempt. A metadata change triggers the retry early. */
const RETRY_MS_MIN = 20;
const RETRY_MS_MAX = 1_000;

export interface MarkerSenderDependencies {
  readonly io: Io;
  readonly nodeId: NodeId;
  readonly controller: Pick<Controller, "image" | "onApplied">;
  readonly writer: MarkerWriter;
  /** Sends markers to other nodes. Null on a single node. */
  readonly remote: RemoteMarkers | null;
  readonly log: Log;
}

interface Queued {
  readonly markers: PartitionMarkers;
  readonly resolve: (results: MarkerResults) => void;
}

export class MarkerSender {
  readonly #dependencies: MarkerSenderDependencies;
  readonly #watching: { cancel(): void };
  /** Markers for other nodes that are sent at the end of this event-loop turn. */
  readonly #queued = new Map<NodeId, Queued[]>();
  #retries = new Set<() => void>();
  #sending = 0;
  #isClosed = false;

  constructor(dependencies: MarkerSenderDependencies) {
    this.#dependencies = dependencies;
    this.#watching = dependencies.controller.onApplied(() => this.#retryNow());
  }

  /** Number of ended transactions whose markers are still missing in some partitions. */
  get size(): number {
    return this.#sending;
  }

  /**
   * Resolves with true when all partitions have the marker, and with false if another node has become the coordinator.
   * @param isCoordinator returns whether this node still is the coordinator of the transaction.
   */
  async send(markers: PartitionMarkers, isCoordinator: () => boolean): Promise<boolean> {
    this.#sending++;
    try {
      let left = markers.partitions;
      for (let delayMs = RETRY_MS_MIN;; delayMs = Math.min(RETRY_MS_MAX, 2 * delayMs)) {
        const results = (await Promise.all(
          this.#byLeader(left).map(([leader, partitions]) => this.#write(leader, { ...markers, partitions })),
        )).flat();
        left = this.#failed(results, markers);
        if (results.some(({ error }) => error === "TRANSACTION_COORDINATOR_FENCED")) return false;
        if (left.size === 0) return true;
        if (this.#isClosed || !isCoordinator()) return false;
        await this.#wait(delayMs);
        // Check again: a new coordinator may have ended the transaction, and a late marker could then end the producer's next one.
        if (this.#isClosed || !isCoordinator()) return false;
      }
    } finally {
      this.#sending--;
    }
  }

  /**
   * Appends the marker to local partitions without waiting for a disk sync (see `MarkerWriter.append`). Returns false if that is not
   * possible. The caller must then fall back to `send`.
   */
  append(markers: PartitionMarkers): boolean {
    return this.#dependencies.writer.append(markers);
  }

  close(): void {
    this.#isClosed = true;
    this.#watching.cancel();
    this.#retryNow();
  }

  /** Groups partitions by their leaders. Leaves out deleted topics. */
  #byLeader(partitions: TransactionPartitions): readonly (readonly [leader: number, TransactionPartitions])[] {
    const { topics } = this.#dependencies.controller.image;
    const byLeader = new Map<number, Map<string, number[]>>();
    for (const [topic, numbers] of partitions) {
      for (const number of numbers) {
        const leader = topics.get(topic)?.partitions[number]?.leader;
        if (leader === undefined) continue;
        let own = byLeader.get(leader);
        if (own === undefined) byLeader.set(leader, own = new Map());
        const list = own.get(topic);
        if (list === undefined) own.set(topic, [number]);
        else list.push(number);
      }
    }
    return [...byLeader];
  }

  async #write(leader: number, markers: PartitionMarkers): Promise<MarkerResults> {
    const { io, nodeId: own, writer, remote } = this.#dependencies;
    if (leader < 0) return resultsOf(markers, "LEADER_NOT_AVAILABLE");
    if (leader === own) return await writer.write(markers, io.deadlines.in("write transaction markers", WRITE_MS));
    if (remote === null) return resultsOf(markers, "NOT_LEADER_OR_FOLLOWER");
    const { promise, resolve } = Promise.withResolvers<MarkerResults>();
    const node = nodeId(leader);
    const queue = this.#queued.get(node);
    if (queue === undefined) {
      this.#queued.set(node, [{ markers, resolve }]);
      void Promise.resolve().then(() => this.#flush(node, remote));
    } else queue.push({ markers, resolve });
    return await promise;
  }

  async #flush(node: NodeId, remote: RemoteMarkers): Promise<void> {
    const queue = this.#queued.get(node)!;
    this.#queued.delete(node);
    try {
      const deadline = this.#dependencies.io.deadlines.in("write transaction markers", WRITE_MS);
      const results = await remote(node, queue.map(({ markers }) => markers), deadline);
      for (const [at, { markers, resolve }] of queue.entries()) resolve(results[at] ?? resultsOf(markers, "REQUEST_TIMED_OUT"));
    } catch {
      // The outcome is unknown. Writing the markers again has no effect on partitions that have them.
      this.#dependencies.io.coveragePoint("coordinator.markers.unknown");
      for (const { markers, resolve } of queue) resolve(resultsOf(markers, "REQUEST_TIMED_OUT"));
    }
  }

  /** Returns the partitions to which the marker must be sent again. */
  #failed(results: MarkerResults, { producerId, producerEpoch }: PartitionMarkers): TransactionPartitions {
    const failed = new Map<string, number[]>();
    for (const { topic, partition, error } of results) {
      if (error === "NONE") continue;
      if (error === "INVALID_PRODUCER_EPOCH") {
        // The producer has a later epoch there, so this transaction has already ended in the partition.
        this.#dependencies.log("warn", "A partition has refused the marker of a transaction", {
          topic,
          partition,
          producerId,
          producerEpoch,
        });
        continue;
      }
      const list = failed.get(topic);
      if (list === undefined) failed.set(topic, [partition]);
      else list.push(partition);
    }
    return failed;
  }

  /** Waits `delayMs` before a retry. Returns early if the metadata changes, because a partition may have a new leader. */
  #wait(delayMs: number): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const timer = this.#dependencies.io.timers.after(delayMs, () => retry());
    const retry = (): void => {
      timer.cancel();
      this.#retries.delete(retry);
      resolve();
    };
    this.#retries.add(retry);
    return promise;
  }

  #retryNow(): void {
    for (const retry of [...this.#retries]) retry();
  }
}

function resultsOf({ partitions }: PartitionMarkers, error: KafkaErrorName): MarkerResults {
  return Array.from(partitions, ([topic, numbers]) => numbers.map((partition) => ({ topic, partition, error }))).flat();
}
