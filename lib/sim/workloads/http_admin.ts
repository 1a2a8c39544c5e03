/**
 * Reads and changes topics, records and groups through the HTTP API. HTTP and Kafka protocol operations are recorded in one history, so
 * that they are checked together.
 */
import type { Changed } from "../history.ts";
import type { Client } from "./client.ts";
import { HttpClient, type HttpOperation, type HttpOptions, type HttpResult } from "./http_client.ts";
import { recordStartAfterDeletion } from "./admin_recorders.ts";
import { recordLogStart } from "./plain_requests.ts";
import { recordIdIn, valueOf } from "./values.ts";

const PAGE = "limit=1000";

/** Marks the offsets in the description of a topic. Any node shows them, so they may be stale. */
const FROM_HTTP = { isFromHttp: true } as const;

export class HttpAdmin {
  readonly client: HttpClient;
  readonly #client: Client;

  constructor(client: Client, options?: HttpOptions) {
    this.#client = client;
    this.client = new HttpClient(client, options);
  }

  createTopic(topic: string, partitions: number, configs: Readonly<Record<string, string>>): Promise<HttpResult> {
    const detail = Object.entries(configs).map(([name, value]) => `${name}=${value}`).join(" ");
    const change = { change: "createTopic", topic, partition: partitions, detail } as const;
    // Both POST and PUT can create a topic. PUT returns 200 if the topic already exists. In that case nothing was created.
    if (this.#client.draws.chance(0.5)) {
      return this.#change(change, { method: "POST", path: "/v1/topics", body: { topics: [{ name: topic, partitions, configs }] } });
    }
    return this.#change(
      change,
      { method: "PUT", path: `/v1/topics/${topic}`, body: { partitions, configs } },
      ({ response }) => response?.status !== 200,
    );
  }

  deleteTopic(topic: string): Promise<HttpResult> {
    return this.#change({ change: "deleteTopic", topic, partition: 0, detail: "" }, {
      method: "DELETE",
      path: `/v1/topics/${topic}?confirm=true`,
    });
  }

  growTopic(topic: string, count: number): Promise<HttpResult> {
    const change = { change: "createPartitions", topic, partition: count, detail: "" } as const;
    return this.#change(change, { method: "PUT", path: `/v1/topics/${topic}/partitions`, body: { count } });
  }

  /** @param value null to remove the setting from the topic. */
  alterConfig(topic: string, name: string, value: string | null): Promise<HttpResult> {
    const change = { change: "alterConfig", topic, partition: 0, detail: `${name}=${value ?? ""}` } as const;
    const body = value === null ? { remove: [name] } : { set: { [name]: value } };
    return this.#change(change, { method: "PATCH", path: `/v1/topics/${topic}/configs?confirm=true`, body });
  }

  async deleteRecords(topic: string, partition: number, before: number): Promise<void> {
    const change = { change: "deleteRecords", topic, partition, detail: String(before) } as const;
    const path = `/v1/topics/${topic}/partitions/${partition}/records?before=${before}&confirm=true`;
    const invokedAt = this.#client.world.now;
    const { outcome, response } = await this.#change(change, { method: "DELETE", path });
    if (outcome === "ok") {
      recordStartAfterDeletion(this.#client, { topic, partition, requested: before, reported: response!.body.startOffset }, invokedAt);
    }
  }

  deleteGroup(group: string): Promise<HttpResult> {
    return this.#change({ change: "deleteGroup", topic: group, partition: 0, detail: "" }, {
      method: "DELETE",
      path: `/v1/groups/${group}?confirm=true`,
    });
  }

  async listTopics(): Promise<void> {
    const invokedAt = this.#client.world.now;
    const response = await this.client.get(`/v1/topics?${PAGE}`);
    if (response?.status !== 200) return;
    const topics: Readonly<Record<string, number>> = Object.fromEntries(
      response.body.topics.map(({ name, partitionCount }: { name: string; partitionCount: number }) => [name, partitionCount]),
    );
    this.#client.observe((invocation) => ({ ...invocation, kind: "listed", topics }), invokedAt);
  }

  /** Reads a topic's settings and offsets. @returns the end offsets of its partitions, or null if the request failed. */
  async showTopic(topic: string): Promise<readonly number[] | null> {
    const invokedAt = this.#client.world.now;
    const response = await this.client.get(`/v1/topics/${topic}?${PAGE}`);
    if (response?.status !== 200) return null;
    this.#client.observe((invocation) => ({ ...invocation, kind: "described", topic, configs: response.body.configs }), invokedAt);
    const ends: readonly number[] = response.body.partitions.map(({ highWatermark }: { highWatermark: number | null }) =>
      highWatermark ?? 0
    );
    for (const [partition, offset] of ends.entries()) {
      const { highWatermark, startOffset } = response.body.partitions[partition];
      if (highWatermark === null) continue;
      this.#client.observe((invocation) => ({ ...invocation, ...FROM_HTTP, kind: "endOffsetSeen", topic, partition, offset }), invokedAt);
      recordLogStart(this.#client, topic, partition, startOffset, invokedAt, FROM_HTTP);
    }
    return ends;
  }

  /**
   * Produces one record. Returns the request, so that the caller can resend it, and its outcome.
   * @param repeatKey idempotency key. Pass one if the request will be resent. The checks then tolerate a duplicate record, because a broker
   *   restart erases all idempotency keys.
   */
  async produce(
    topic: string,
    partition: number,
    repeatKey?: string,
  ): Promise<{ readonly operation: HttpOperation; readonly result: HttpResult }> {
    const key = repeatKey ?? this.client.newKey();
    const { context, draws, world } = this.#client;
    const recordId = context.nextRecordId();
    const event = { kind: "produced", topic, partition, recordId } as const;
    const complete = this.#client.invoke((invocation) => ({ ...invocation, ...event, outcome: "unknown", offset: -1, idempotent: false }));
    const body = { records: [{ partition, value: { format: "text", data: valueOf(recordId, draws.skewed(1, 500)) } }] };
    const operation = { method: "POST", path: `/v1/topics/${topic}/records`, body } as const;
    const result = await this.client.change(operation, key);
    const { response, isOnce } = result;
    // The API promises that status 507 rejects the records.
    const outcome = response?.status === 507 && isOnce ? "failed" : result.outcome;
    if (outcome === "ok" && !context.isDurable(recordId)) {
      world.fail(`durability: ${recordId} was acknowledged to ${this.#client.name} over HTTP and is not durable`);
    }
    const offset = outcome === "ok" ? response!.body.results[0].offset : -1;
    // Each request has its own client name. The checks require that the records of one client are in order, but separate requests have no
    // guaranteed order.
    complete((invocation) => ({
      ...invocation,
      ...event,
      client: `${this.#client.name}/${key}`,
      outcome,
      offset,
      idempotent: isOnce && repeatKey === undefined,
    }));
    context.count(outcome === "ok" ? "acknowledged" : outcome);
    return { operation, result };
  }

  /** Reads up to `count` records from the end of a partition. Adds them and the offsets of the partition to the history. */
  async readRecords(topic: string, partition: number, count: number): Promise<void> {
    const client = this.#client;
    const invokedAt = client.world.now;
    const response = await this.client.get(`/v1/topics/${topic}/partitions/${partition}/records?last=${count}&limit=${count}`);
    if (response?.status !== 200) return;
    const { records, startOffset, highWatermark } = response.body;
    const read = { client: client.nextReaderName(), kind: "read", topic, partition, group: "" } as const;
    for (const { offset, value } of records) {
      const recordId = recordIdIn({ value: new TextEncoder().encode(value.data), headers: [] });
      client.observe((invocation) => ({ ...invocation, ...read, offset, recordId }), invokedAt);
    }
    client.observe((invocation) => ({ ...invocation, kind: "endOffsetSeen", topic, partition, offset: highWatermark }), invokedAt);
    recordLogStart(client, topic, partition, startOffset, invokedAt);
    client.context.count("readOverHttp", records.length);
  }

  /** Sets a committed offset of a group. @param offset must exist in the log. Otherwise the broker uses the nearest offset. */
  async resetOffset(group: string, topic: string, partition: number, offset: number): Promise<void> {
    const event = { kind: "committed", group, member: "", generation: -1, topic, partition, offset } as const;
    const complete = this.#client.invoke((invocation) => ({ ...invocation, ...event, outcome: "unknown" }));
    const body = { to: { kind: "offset", offset }, topics: [{ topic, partitions: [partition] }] };
    const { outcome, response } = await this.client.change({
      method: "POST",
      path: `/v1/groups/${group}/offsets/reset?confirm=true`,
      body,
    });
    if (outcome === "ok" && response!.body.offsets[0].after !== offset) {
      this.#client.world.fail(`${topic}-${partition}: was reset to ${response!.body.offsets[0].after} instead of ${offset}`);
    }
    complete((invocation) => ({ ...invocation, ...event, outcome }));
    if (outcome === "ok") this.#client.context.count("committed");
  }

  /** Reads the committed offsets of a group and adds them to the history. A missing group has no committed offsets. */
  async showOffsets(group: string, topic: string, partitions: number): Promise<void> {
    const invokedAt = this.#client.world.now;
    const response = await this.client.get(`/v1/groups/${group}/offsets?topic=${topic}&${PAGE}`);
    if (response === null || (response.status !== 200 && response.status !== 404)) return;
    const rows: readonly { partition: number; committedOffset: number }[] = response.status === 404 ? [] : response.body.offsets;
    for (let partition = 0; partition < partitions; partition++) {
      const offset = rows.find((row) => row.partition === partition)?.committedOffset ?? -1;
      this.#client.observe((invocation) => ({ ...invocation, kind: "committedOffsetSeen", group, topic, partition, offset }), invokedAt);
    }
  }

  /**
   * Sends an admin request and adds its outcome to the history.
   * @param isDone called for a successful response. Returns false if the request nevertheless changed nothing.
   */
  async #change(
    change: Pick<Changed, "change" | "topic" | "partition" | "detail">,
    operation: HttpOperation,
    isDone: (result: HttpResult) => boolean = () => true,
  ): Promise<HttpResult> {
    const invokedAt = this.#client.world.now;
    const complete = this.#client.invoke((invocation) => ({ ...invocation, kind: "changed", ...change, outcome: "unknown" }));
    const result = await this.client.change(operation);
    if (result.mayComeLate) {
      this.#client.observe((invocation) => ({ ...invocation, kind: "changed", ...change, outcome: "unknown" }), invokedAt);
    }
    const outcome = result.outcome !== "ok" || isDone(result) ? result.outcome : result.isOnce ? "failed" : "unknown";
    complete((invocation) => ({ ...invocation, kind: "changed", ...change, outcome }));
    if (outcome === "ok") this.#client.context.count("changed");
    return result;
  }
}
