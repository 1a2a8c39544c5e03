/** A fake cluster with one share group. Partition N is on node N + 1. The clock moves only when a test advances it. */
import { type Job, type JobHandler, openShareConsumer, openWorker, type WorkerOptions } from "../../../../lib/client/mod.ts";
import { createDeadlines } from "../../../../lib/io/mod.ts";
import {
  ACKNOWLEDGE_TYPES,
  encodeBatch,
  errorCode,
  type KafkaErrorName,
  type ShareAcknowledgeRequest,
  type ShareFetchRequest,
  ZERO_UUID,
} from "../../../../lib/protocol/mod.ts";
import { ManualTime } from "../../../support/io/manual_time.ts";
import { FakeCluster } from "../consumer/fake_cluster.ts";
import { io } from "../../../support/client/setup.ts";

export const LOCK_MS = 3_000;
const OPTIONS = { bootstrapServers: "fake:1", groupId: "g" };

export class FakeQueue {
  readonly time = new ManualTime();
  readonly cluster: FakeCluster;
  /** The acknowledgements so far, for example `accept 0:3-5` for offsets 3 to 5 of partition 0. */
  readonly acknowledged: string[] = [];
  readonly errors: { readonly error: unknown; readonly job?: Job | undefined }[] = [];
  /** Error for the acknowledgements of each partition. */
  acknowledgeError: KafkaErrorName = "NONE";
  /** The offsets that can be acquired, by partition. */
  readonly available: number[][];
  readonly #io = {
    ...io,
    ...{ clock: this.time.clock, timers: this.time.timers },
    deadlines: createDeadlines(this.time.clock, this.time.timers),
  };
  readonly #waiting = new Set<() => void>();
  /** The next epoch and the partitions of each node's session. */
  readonly sessions = new Map<number, { epoch: number; readonly partitions: Set<number> }>();
  #nextOffset = 0;

  constructor(partitions = 1, version = 2) {
    const cluster = this.cluster = new FakeCluster(partitions, this.time);
    cluster.partitions.forEach((partition, i) => partition.leader = i + 1);
    cluster.versionOf = () => Promise.resolve(version);
    this.available = cluster.partitions.map(() => []);
    const assignment = { topicPartitions: [{ topicId: ZERO_UUID, partitions: [...cluster.partitions.keys()] }] };
    cluster.on["ShareGroupHeartbeat"] = () => ({ errorCode: 0, memberEpoch: 1, heartbeatIntervalMs: 5_000, assignment });
    cluster.on["ShareFetch"] = (request: ShareFetchRequest, node) => this.#answer(request, node, request.maxRecords, request.maxWaitMs);
    cluster.on["ShareAcknowledge"] = (request: ShareAcknowledgeRequest, node) => this.#answer(request, node, null, 0);
  }

  add(partition: number, count = 1): void {
    for (let i = 0; i < count; i++) this.available[partition]!.push(this.#nextOffset++);
    for (const wake of [...this.#waiting]) wake();
  }

  /** Advances the clock in small steps, so that the client reacts in between. */
  async pass(ms: number): Promise<void> {
    await this.time.settle();
    for (let passed = 0; passed < ms; passed += 10) {
      this.time.advance(10);
      await this.time.settle();
    }
  }

  async worker(handler: JobHandler, options: Partial<WorkerOptions> = {}) {
    const onError = (error: unknown, job?: Job) => void this.errors.push({ error, job });
    const worker = openWorker(this.#io, { ...OPTIONS, topics: ["t"], ...options }, handler, { onError }, this.cluster);
    await Promise.all([worker.start(), this.pass(10)]);
    return worker;
  }

  consumer() {
    const consumer = openShareConsumer(this.#io, OPTIONS, this.cluster);
    consumer.subscribe(["t"]);
    return consumer;
  }

  get fetches(): readonly ShareFetchRequest[] {
    return this.cluster.requestsOf<ShareFetchRequest>("ShareFetch").map(({ draft }) => draft);
  }

  async #answer({ shareSessionEpoch, topics }: ShareAcknowledgeRequest, node: number, maxRecords: number | null, waitMs: number) {
    const answer = { errorCode: 0, acquisitionLockTimeoutMs: LOCK_MS, nodeEndpoints: [] };
    if (shareSessionEpoch === 0) this.sessions.set(node, { epoch: 0, partitions: new Set() });
    const session = this.sessions.get(node);
    if (session === undefined) return { ...answer, errorCode: errorCode("SHARE_SESSION_NOT_FOUND"), responses: [] };
    if (shareSessionEpoch === -1) this.sessions.delete(node);
    else if (shareSessionEpoch !== session.epoch++) throw new Error(`Wrong epoch ${shareSessionEpoch}`);
    for (const { partitionIndex, acknowledgementBatches } of topics.flatMap(({ partitions }) => partitions)) {
      session.partitions.add(partitionIndex);
      for (const { firstOffset, lastOffset, acknowledgeTypes } of acknowledgementBatches) {
        this.acknowledged.push(`${ACKNOWLEDGE_TYPES[acknowledgeTypes[0]!]} ${partitionIndex}:${firstOffset}-${lastOffset}`);
      }
    }
    const isLeader = (partition: number) => this.cluster.partitions[partition]!.leader === node;
    const hasNews = () => [...session.partitions].some((one) => !isLeader(one) || this.available[one]!.length > 0);
    if (waitMs > 0 && !hasNews()) await this.#wait(waitMs, hasNews);
    const partitions = [...session.partitions].map((partitionIndex) => {
      const moved = isLeader(partitionIndex) ? 0 : errorCode("NOT_LEADER_OR_FOLLOWER");
      const acknowledgeErrorCode = moved || errorCode(this.acknowledgeError);
      const offsets = this.available[partitionIndex]!.splice(0, moved ? 0 : maxRecords ?? 0);
      return {
        ...{ partitionIndex, errorCode: maxRecords === null ? acknowledgeErrorCode : moved, acknowledgeErrorCode },
        currentLeader: { leaderId: 0, leaderEpoch: 0 },
        records: Buffer.concat(
          offsets.map((baseOffset) => encodeBatch({ baseOffset, records: [{ key: null, value: null, timestamp: 0 }] })),
        ),
        acquiredRecords: offsets.map((offset) => ({ firstOffset: offset, lastOffset: offset, deliveryCount: 1 })),
      };
    });
    return { ...answer, responses: [{ topicId: ZERO_UUID, partitions }] };
  }

  #wait(ms: number, hasNews: () => boolean): Promise<void> {
    return new Promise((resolve) => {
      const wake = () => hasNews() && resolve();
      this.#waiting.add(wake);
      this.time.timers.after(ms, () => {
        this.#waiting.delete(wake);
        resolve();
      });
    });
  }
}
