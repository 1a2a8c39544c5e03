/** One client process of the pipeline workload: sends requests of all types without waiting for earlier responses. */
import {
  type AnyApi,
  ApiVersions,
  Fetch,
  FindCoordinator,
  Heartbeat,
  JoinGroup,
  ListOffsets,
  Metadata,
  OffsetCommit,
  OffsetFetch,
  Produce,
  toNumberOrInfinity,
  ZERO_UUID,
} from "../../protocol/mod.ts";
import type { RequestOutcome } from "../history.ts";
import type { Client } from "./client.ts";
import { knob } from "./knobs.ts";
import { FETCH_BY_NAME_MAX, fetchRequest, PRODUCE_BY_NAME_MAX, produceOutcome, produceRequest, recordReads } from "./plain_requests.ts";
import type { Budget } from "./run_clients.ts";
import { outcomeOf } from "./recorded_cluster.ts";
import { valueOf } from "./values.ts";
import { WireConnection } from "./wire.ts";

const LATEST = -1;
/** Last version of JoinGroup with which a new member can join at once. Later versions need a second request with a member id. */
const JOIN_AT_ONCE_MAX = 3;
/** Last version of OffsetCommit that identifies topics by name. Later versions use topic ids. */
const COMMIT_BY_NAME_MAX = 9;
/** Last version of OffsetFetch with a single group per request. */
const ONE_GROUP_MAX = 7;
const GROUP = "pipeline";

export class PipelineClient {
  readonly #client: Client;
  readonly #topic: string;
  #connection: WireConnection | null = null;
  #connections = 0;
  /** Number of requests sent so far, on all connections. */
  #sent = 0;
  #lastAskedAt = 0;
  /** Highest end offset seen so far, by partition. */
  readonly #ends = new Map<number, number>();
  readonly #unsettled = new Set<Promise<void>>();

  constructor(client: Client, topic: string) {
    this.#client = client;
    this.#topic = topic;
  }

  /** Sends requests until `budget.left` has counted down to 0. Resolves when every request has got a response or lost its connection. */
  async run(budget: Budget): Promise<void> {
    const { context, draws } = this.#client;
    while (budget.left > 0) {
      const connection = await this.#connected();
      for (let left = 1 + draws.below(knob(context, "together")); left > 0 && budget.left > 0; left--) {
        if (connection.isClosed || connection.inFlight >= knob(context, "inFlightMax")) break;
        budget.left--;
        this.#lastAskedAt = this.#client.world.now;
        this.#send(connection, this.#choose());
      }
      if (draws.chance(knob(context, "throwAwayShare"))) connection.close();
      await this.#pause(connection);
    }
    const last = this.#connection;
    if (last !== null) await this.#answered(last);
    await Promise.all(this.#unsettled);
    last?.close();
  }

  async #connected(): Promise<WireConnection> {
    const { context, draws } = this.#client;
    while (this.#connection === null || this.#connection.isClosed) {
      const [host, port] = draws.pick(context.bootstrap).split(":");
      const name = `${this.#client.name}/${++this.#connections}`;
      const address = { host: host!, port: Number(port) };
      this.#connection = await WireConnection.open(this.#client, address, name, knob(context, "connectTimeoutMs"));
      if (this.#connection === null) await this.#client.sleep(100);
    }
    return this.#connection;
  }

  /** Waits for a random time, and then until fewer than `inFlightMax` requests are unanswered. */
  async #pause(connection: WireConnection): Promise<void> {
    const { context, draws } = this.#client;
    await this.#client.sleep(draws.float() * 2 * knob(context, "pauseMs"));
    const most = knob(context, "inFlightMax");
    while (!connection.isClosed && connection.inFlight >= most) await this.#progress(connection);
  }

  async #answered(connection: WireConnection): Promise<void> {
    while (!connection.isClosed && connection.inFlight > 0) await this.#progress(connection);
  }

  /** Waits for the next response. After a timeout, closes the connection, which makes the outcome of the pending requests unknown. */
  async #progress(connection: WireConnection): Promise<void> {
    const patienceMs = knob(this.#client.context, "patienceMs");
    if (patienceMs === 0) return await connection.progress();
    const left = this.#lastAskedAt + patienceMs - this.#client.world.now;
    if (left <= 0) return connection.close();
    await Promise.race([connection.progress(), this.#client.sleep(left + 1)]);
  }

  #choose(): keyof typeof SHARES {
    const { draws, context } = this.#client;
    const kinds = Object.keys(SHARES) as (keyof typeof SHARES)[];
    let at = draws.float() * kinds.reduce((sum, kind) => sum + knob(context, SHARES[kind]), 0);
    return kinds.find((kind) => (at -= knob(context, SHARES[kind])) < 0) ?? "produce";
  }

  #send(connection: WireConnection, kind: keyof typeof SHARES): void {
    const settled = this.#ask(connection, kind).then(() => void this.#unsettled.delete(settled));
    this.#unsettled.add(settled);
  }

  /** Returns the ID of the next request for the history: the name of its connection and its sequence number. */
  #nextRequest(): SentRequest {
    return { client: `${this.#client.name}/${this.#connections}`, position: this.#sent++ };
  }

  #ask(connection: WireConnection, kind: keyof typeof SHARES): Promise<void> {
    const partition = this.#client.draws.below(knob(this.#client.context, "partitions"));
    switch (kind) {
      case "produce":
        return this.#produce(connection, partition);
      case "fetch":
        return this.#fetchRecords(connection, partition);
      case "list":
        return this.#listOffsets(connection, partition);
      case "join":
        return this.#join(connection);
      case "small":
        return this.#small(connection, partition);
    }
  }

  async #produce(connection: WireConnection, partition: number): Promise<void> {
    const { context, draws } = this.#client;
    const topic = this.#topic;
    const recordId = context.nextRecordId();
    // Each record is sent only once, and in order on its connection. So the log must contain it at most once and in this order, as for an
    // idempotent producer.
    const event = { ...this.#nextRequest(), kind: "produced", topic, partition, recordId, idempotent: true } as const;
    const complete = this.#client.invoke((invocation) => ({ ...invocation, ...event, outcome: "unknown", offset: -1 }));
    const acks = draws.pick([-1, -1, -1, 1, 0]);
    const value = valueOf(recordId, draws.skewed(1, knob(context, "valueBytes")));
    const request = produceRequest(this.#client, topic, partition, value, acks, knob(context, "timeoutMs"));
    let [outcome, offset]: [RequestOutcome, number] = ["unknown", -1];
    if (acks === 0) connection.sendWithoutReply(Produce, this.#version(Produce, PRODUCE_BY_NAME_MAX), request);
    else {
      const reply = await connection.call(Produce, this.#version(Produce, PRODUCE_BY_NAME_MAX), request);
      if (reply !== null) [outcome, offset] = produceOutcome(reply);
    }
    if (outcome === "ok") {
      if (!context.isDurable(recordId)) {
        this.#client.world.fail(`durability: ${recordId} was acknowledged to ${event.client} and is not durable`);
      }
      this.#learnEnd(partition, offset + 1);
    }
    complete((invocation) => ({ ...invocation, ...event, outcome, offset }));
    context.count(outcome === "ok" ? "acknowledged" : outcome);
  }

  async #fetchRecords(connection: WireConnection, partition: number): Promise<void> {
    const { context, draws, world } = this.#client;
    const invokedAt = world.now;
    const sent = this.#nextRequest();
    const end = this.#ends.get(partition) ?? 0;
    const offset = draws.chance(0.6) ? end : draws.below(end + 1);
    const request = fetchRequest(this.#topic, partition, offset, {
      maxWaitMs: knob(context, "waitMs"),
      minBytes: draws.pick([1, 1, 1, 1_000]),
      bytesMax: 1 + draws.below(20_000),
    });
    const row = (await connection.call(Fetch, this.#version(Fetch, FETCH_BY_NAME_MAX), request))?.responses[0]?.partitions[0];
    if (row?.errorCode !== 0) return;
    this.#observeEnd(partition, row.highWatermark, invokedAt, sent);
    if (row.records !== null) recordReads(this.#client, { topic: this.#topic, partition, offset, isKept: true }, row.records, invokedAt);
  }

  async #listOffsets(connection: WireConnection, partition: number): Promise<void> {
    const invokedAt = this.#client.world.now;
    const sent = this.#nextRequest();
    const topics = [{ name: this.#topic, partitions: [{ partitionIndex: partition, timestamp: LATEST }] }];
    const request = { replicaId: -1, topics, timeoutMs: knob(this.#client.context, "timeoutMs") };
    const row = (await connection.call(ListOffsets, this.#version(ListOffsets), request))?.topics[0]?.partitions[0];
    if (row?.errorCode === 0) this.#observeEnd(partition, row.offset, invokedAt, sent);
  }

  /** Joins a group but never sends SyncGroup, so that the other members have to wait until this member times out. */
  async #join(connection: WireConnection): Promise<void> {
    const { context } = this.#client;
    await connection.call(JoinGroup, this.#version(JoinGroup, JOIN_AT_ONCE_MAX), {
      ...{ groupId: GROUP, sessionTimeoutMs: 6_000, rebalanceTimeoutMs: knob(context, "waitMs"), memberId: "", protocolType: "consumer" },
      protocols: [{ name: "range", metadata: new Uint8Array(0) }],
    });
  }

  /** Sends a small request that the broker can answer at once. Its response must still come after the responses to all earlier requests. */
  async #small(connection: WireConnection, partition: number): Promise<void> {
    switch (this.#client.draws.below(8)) {
      case 0:
        return void await connection.call(ApiVersions, this.#version(ApiVersions), {
          clientSoftwareName: "pipeline",
          clientSoftwareVersion: "1",
        });
      case 1:
        return void await connection.call(Metadata, this.#version(Metadata, 9, 4), { topics: null, allowAutoTopicCreation: false });
      case 2:
        return void await connection.call(FindCoordinator, this.#version(FindCoordinator, 3), { key: GROUP, keyType: 0 });
      case 3:
      case 4:
        return await this.#commit(connection, partition);
      case 5:
      case 6:
        return await this.#fetchCommitted(connection, partition);
      default:
        return void await connection.call(Heartbeat, this.#version(Heartbeat), { groupId: GROUP, generationId: 1, memberId: "nobody" });
    }
  }

  /**
   * Commits an offset to a group that only this connection uses. The offset increases with each request, so reading it back shows which
   * commit was the last to take effect.
   */
  async #commit(connection: WireConnection, partition: number): Promise<void> {
    const sent = this.#nextRequest();
    const [topic, offset] = [this.#topic, sent.position];
    const event = { ...sent, kind: "committed", group: sent.client, member: "", generation: -1, topic, partition, offset } as const;
    const complete = this.#client.invoke((invocation) => ({ ...invocation, ...event, outcome: "unknown" }));
    const partitions = [{ partitionIndex: partition, committedOffset: offset, committedMetadata: "" }];
    const request = {
      groupId: sent.client,
      generationIdOrMemberEpoch: -1,
      memberId: "",
      topics: [{ name: topic, topicId: ZERO_UUID, partitions }],
    };
    const reply = await connection.call(OffsetCommit, this.#version(OffsetCommit, COMMIT_BY_NAME_MAX), request);
    const row = reply?.topics[0]?.partitions[0];
    complete((invocation) => ({ ...invocation, ...event, outcome: row === undefined ? "unknown" : outcomeOf(row.errorCode) }));
  }

  async #fetchCommitted(connection: WireConnection, partition: number): Promise<void> {
    const invokedAt = this.#client.world.now;
    const sent = this.#nextRequest();
    const topics = [{ name: this.#topic, partitionIndexes: [partition] }];
    const request = { groupId: sent.client, topics, requireStable: false };
    const reply = await connection.call(OffsetFetch, this.#version(OffsetFetch, ONE_GROUP_MAX), request);
    const row = reply?.errorCode === 0 ? reply.topics[0]?.partitions[0] : undefined;
    if (row?.errorCode !== 0) return;
    const event = {
      ...sent,
      kind: "committedOffsetSeen",
      group: sent.client,
      topic: this.#topic,
      partition,
      offset: toNumberOrInfinity(row.committedOffset),
    } as const;
    this.#client.observe((invocation) => ({ ...invocation, ...event }), invokedAt);
  }

  #observeEnd(partition: number, offset: number, invokedAt: number, sent: SentRequest): void {
    this.#learnEnd(partition, offset);
    this.#client.observe(
      (invocation) => ({ ...invocation, ...sent, kind: "endOffsetSeen", topic: this.#topic, partition, offset }),
      invokedAt,
    );
  }

  #learnEnd(partition: number, end: number): void {
    this.#ends.set(partition, Math.max(end, this.#ends.get(partition) ?? 0));
  }

  #version({ minVersion, maxVersion }: AnyApi, most = maxVersion, least = minVersion): number {
    return least + this.#client.draws.below(Math.min(most, maxVersion) - least + 1);
  }
}

interface SentRequest {
  /** Name of the connection, which counts as a separate client in the history. */
  readonly client: string;
  readonly position: number;
}

/** For each request type, the name of the setting that determines how often it is sent. */
const SHARES = { produce: "produceShare", fetch: "fetchShare", list: "listShare", small: "smallShare", join: "joinShare" } as const;
