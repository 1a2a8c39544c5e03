/** A fake two-node cluster with logs in memory. Tests can replace any response. */
import { KafkaError } from "../../../../lib/client/errors.ts";
import { clientSettings } from "../../../../lib/client/options.ts";
import { retry } from "../../../../lib/client/retry.ts";
import type { CallOptions, Cluster, ClusterNode, TopicView } from "../../../../lib/client/types.ts";
import type { Io } from "../../../../lib/io/mod.ts";
import {
  type Api,
  baseOffsetOf,
  decode,
  type Draft,
  encode,
  type Fetch,
  type FetchRequest,
  lastOffsetOf,
  type ListOffsets,
  Reader,
  Writer,
  ZERO_UUID,
} from "../../../../lib/protocol/mod.ts";
import { io } from "../../../support/client/setup.ts";

export interface FakePartition {
  leader: number;
  leaderEpoch: number;
  /** Complete batches with their base offsets. */
  batches: Uint8Array[];
}

type FetchReply = Draft<typeof Fetch.response>;
export type FetchRow = FetchReply["responses"][number]["partitions"][number];
/** Returns a response, or undefined for the default one. */
type Script = (draft: never, node: number) => unknown;

export class FakeCluster implements Cluster {
  readonly options = clientSettings({ bootstrapServers: "fake:1", retryBackoffMs: 2, retryBackoffMaxMs: 10 });
  readonly connectionFailures = 0;
  readonly partitions: FakePartition[];
  /** Custom responses by API name. */
  readonly on: Record<string, Script> = {};
  /** Custom row for one partition in a fetch response. */
  onRow: (row: FetchRow, node: number) => FetchRow | undefined = () => undefined;
  readonly calls: { readonly api: string; readonly node: number; readonly draft: unknown }[] = [];
  readonly forgotten: string[] = [];
  topicRequests = 0;
  readonly #time: Pick<Io, "clock" | "timers">;
  #recordsArrived = Promise.withResolvers<void>();

  /** @param time the clock and timers of the client under test. They end waiting fetches and the backoff of retries. */
  constructor(partitions: number, time: Pick<Io, "clock" | "timers"> = io) {
    this.#time = time;
    this.partitions = Array.from({ length: partitions }, () => ({ leader: 1, leaderEpoch: 5, batches: [] }));
  }

  /** Wakes waiting fetches, so that they check for records again. */
  wake(): void {
    this.#recordsArrived.resolve();
    this.#recordsArrived = Promise.withResolvers();
  }

  requestsOf<T>(api: string): { readonly node: number; readonly draft: T }[] {
    return this.calls.filter((call) => call.api === api).map(({ node, draft }) => ({ node, draft: draft as T }));
  }

  async call<Out, Read>(
    target: number | "any" | "controller",
    api: Api<unknown, never, Out, Read>,
    draft: Out,
    { maxVersion = Infinity }: CallOptions,
  ): Promise<Read> {
    const node = typeof target === "number" ? target : 1;
    this.calls.push({ api: api.name, node, draft });
    await Promise.resolve();
    const reply = await this.on[api.name]?.(draft as never, node) ?? await this.#defaultResponse(api.name, draft, node);
    // Encodes and decodes the response, so that missing fields get their defaults.
    const version = Math.min(api.maxVersion, maxVersion);
    const writer = new Writer();
    encode(api.response, version, reply as never, writer);
    return decode(api.response, version, new Reader(writer.finishJoined()));
  }

  async #defaultResponse(name: string, draft: unknown, node: number): Promise<unknown> {
    if (name === "Fetch") return await this.#fetch(draft as FetchRequest, node);
    if (name === "ListOffsets") return this.#listOffsets(draft as Draft<typeof ListOffsets.request>);
    throw new KafkaError("UNSUPPORTED_VERSION", `Cannot answer ${name}: the test has no reply for it`);
  }

  connect(): Promise<void> {
    return Promise.resolve();
  }
  sendWithoutReply(): Promise<void> {
    return Promise.resolve();
  }
  versionOf(): Promise<number> {
    // An old version, where responses identify topics by name.
    return Promise.resolve(12);
  }
  featureLevel(): Promise<number> {
    return Promise.resolve(0);
  }
  nodes(): Promise<readonly ClusterNode[]> {
    return Promise.resolve([1, 2].map((id) => ({ id, host: "fake", port: id, rack: null })));
  }
  clusterId(): Promise<string> {
    return Promise.resolve("fake");
  }
  topics(names: readonly string[]): Promise<ReadonlyMap<string, TopicView | KafkaError>> {
    this.topicRequests++;
    const view: TopicView = {
      name: "t",
      topicId: ZERO_UUID,
      isInternal: false,
      partitions: this.partitions.map(({ leader, leaderEpoch }, partition) => ({
        partition,
        leader,
        leaderEpoch,
        replicas: [1, 2],
        isr: [1, 2],
      })),
    };
    return Promise.resolve(
      new Map(names.map((name) => [name, name === "t" ? view : new KafkaError("UNKNOWN_TOPIC_OR_PARTITION", `Cannot find "${name}"`)])),
    );
  }
  allTopics(): Promise<readonly TopicView[]> {
    return this.topics(["t"]).then((found) => [...found.values()] as TopicView[]);
  }
  forgetTopic(name: string): void {
    this.forgotten.push(name);
  }
  forgetNodes(): void {}
  hintLeader(_topic: unknown, partition: number, leader: number, leaderEpoch: number): void {
    Object.assign(this.partitions[partition]!, { leader, leaderEpoch });
  }
  coordinator(): Promise<number> {
    return Promise.resolve(1);
  }
  readonly coordinatorsForgotten: string[] = [];
  forgetCoordinator(_type: string, key: string): void {
    this.coordinatorsForgotten.push(key);
  }
  retry<T>(deadline: Parameters<Cluster["retry"]>[0], attempt: () => Promise<T>): Promise<T> {
    const pause = (ms: number) => new Promise<void>((resolve) => void this.#time.timers.after(ms, resolve));
    return retry({ mono: () => this.#time.clock.mono(), random: () => 0.5, pause }, this.options, deadline, attempt);
  }
  close(): Promise<void> {
    this.wake();
    return Promise.resolve();
  }
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Handles a fetch without sessions. Waits up to `maxWaitMs` if there are no records. */
  async #fetch(draft: FetchRequest, node: number): Promise<FetchReply> {
    for (let hasWaited = false;; hasWaited = true) {
      const rows = draft.topics.flatMap(({ partitions }) => partitions).map((requestsOf) => this.#row(requestsOf, node));
      const hasContent = rows.some(({ errorCode, preferredReadReplica = -1, records }) =>
        errorCode !== 0 || preferredReadReplica >= 0 || (records as Uint8Array).length > 0
      );
      if (hasContent || hasWaited) return { errorCode: 0, responses: [{ topic: "t", topicId: ZERO_UUID, partitions: rows }] };
      const timeout = new Promise<void>((resolve) => void this.#time.timers.after(draft.maxWaitMs, resolve));
      await Promise.race([this.#recordsArrived.promise, timeout]);
    }
  }

  #row({ partition, fetchOffset }: FetchRequest["topics"][number]["partitions"][number], node: number): FetchRow {
    const { batches } = this.partitions[partition]!;
    const records = Buffer.concat(batches.filter((batch) => lastOffsetOf(batch) >= fetchOffset));
    const end = batches.length === 0 ? 0 : lastOffsetOf(batches.at(-1)!) + 1;
    const row: FetchRow = {
      ...{ partitionIndex: partition, errorCode: 0, highWatermark: end, lastStableOffset: end, abortedTransactions: [], records },
    };
    return this.onRow(row, node) ?? row;
  }

  #listOffsets(draft: Draft<typeof ListOffsets.request>): Draft<typeof ListOffsets.response> {
    return {
      topics: draft.topics.map(({ name, partitions }) => ({
        name,
        partitions: partitions.map(({ partitionIndex, timestamp }) => {
          const { batches } = this.partitions[partitionIndex]!;
          const [first, last] = [batches[0], batches.at(-1)];
          const offset = first === undefined || last === undefined ? 0 : timestamp === -2 ? baseOffsetOf(first) : lastOffsetOf(last) + 1;
          return { partitionIndex, errorCode: 0, offset, leaderEpoch: 5 };
        }),
      })),
    };
  }
}
