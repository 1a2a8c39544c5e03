/** A member of a share group with one connection to a random node. It sends the requests itself, so that it can also misbehave. */
import {
  ACKNOWLEDGE_TYPES,
  type AcknowledgeType,
  type Api,
  decodeBatch,
  errorName,
  forEachBatch,
  hasValidCrc,
  type Infer,
  Metadata,
  SHARE_SESSION_EPOCHS,
  ShareAcknowledge,
  ShareFetch,
  ShareGroupHeartbeat,
  type Uuid,
} from "../../protocol/mod.ts";
import { FIRST_WALL_MS } from "../machine.ts";
import type { Client } from "../workloads/client.ts";
import { knob } from "../workloads/knobs.ts";
import { recordIdIn } from "../workloads/values.ts";
import { WireConnection } from "../workloads/wire.ts";

export const GROUP = "queues";
export const TOPIC = "queues";
const TIMEOUT_MS = 15_000;
const RETRY_MS = 100;

interface Place {
  readonly topic: string;
  readonly topicId: Uuid;
  readonly partition: number;
}

type Held = Place & { readonly offset: number };
type Fetched = Infer<typeof ShareFetch.response>["responses"][number]["partitions"][number];

export class ShareMember {
  readonly #client: Client;
  readonly #topics: readonly string[];
  readonly #acceptsAll: boolean;
  readonly #memberId: string;
  #connection!: WireConnection;
  #places: readonly Place[] = [];
  #held: Held[] = [];
  #epoch: number = SHARE_SESSION_EPOCHS.open;
  #memberEpoch = 0;

  constructor(client: Client, topics: readonly string[], acceptsAll: boolean) {
    this.#client = client;
    this.#topics = topics;
    this.#acceptsAll = acceptsAll;
    this.#memberId = client.nextReaderName();
  }

  /** Works while `continues` returns true, or until it loses or drops its connection. */
  async run(continues: () => boolean): Promise<void> {
    const { draws, context } = this.#client;
    const [host, port] = draws.pick(context.bootstrap).split(":");
    const connection = await WireConnection.open(this.#client, { host: host!, port: Number(port) }, this.#memberId, TIMEOUT_MS);
    if (connection !== null) {
      this.#connection = connection;
      await this.#findPartitions(host!);
      while (this.#places.length > 0 && !connection.isClosed && continues() && (this.#acceptsAll || draws.chance(0.9))) await this.#step();
      if (this.#epoch !== SHARE_SESSION_EPOCHS.open && (this.#acceptsAll || draws.chance(0.5))) await this.#acknowledge(true);
      connection.close();
    }
    await this.#client.sleep(draws.between(1, RETRY_MS));
  }

  async #findPartitions(host: string): Promise<void> {
    const metadata = await this.#call(Metadata, { topics: null, allowAutoTopicCreation: false });
    if (!metadata?.topics.some(({ name }) => name === TOPIC)) return;
    const own = metadata.brokers.find((broker) => broker.host === host)?.nodeId;
    this.#places = metadata.topics.filter(({ name }) => this.#topics.includes(name!)).flatMap(({ name, topicId, partitions }) =>
      partitions.filter(({ leaderId }) => leaderId === own).map(({ partitionIndex }) => ({
        topic: name!,
        topicId,
        partition: partitionIndex,
      }))
    );
  }

  async #step(): Promise<void> {
    const { draws, context } = this.#client;
    if (knob(context, "resetAfterMs") === 0 && draws.chance(0.2)) await this.#heartbeat();
    if (this.#held.length > 0 && draws.chance(0.5)) await this.#acknowledge(false);
    else await this.#acquire();
    if (this.#acceptsAll) return;
    await this.#client.sleep(draws.float() * 2 * (draws.chance(0.05) ? knob(context, "lockMs") : knob(context, "pauseMs")));
  }

  /** Only the coordinator accepts it. Fetching needs no membership. */
  async #heartbeat(): Promise<void> {
    const memberEpoch = this.#memberEpoch > 0 && this.#client.draws.chance(0.3) ? -1 : this.#memberEpoch;
    const request = {
      groupId: GROUP,
      memberId: this.#memberId,
      memberEpoch,
      subscribedTopicNames: memberEpoch === 0 ? this.#topics : null,
    };
    const reply = await this.#call(ShareGroupHeartbeat, request);
    this.#memberEpoch = Math.max(0, reply?.memberEpoch ?? 0);
    if (reply?.errorCode === 0) this.#client.context.count("heartbeats");
  }

  async #acquire(): Promise<void> {
    const { draws, world } = this.#client;
    const invokedAt = world.now;
    const { topics, complete } = this.#acknowledgements(false);
    const added = this.#epoch === SHARE_SESSION_EPOCHS.open ? this.#places : [];
    const limits = {
      maxWaitMs: this.#acceptsAll ? 50 : draws.pick([0, 20, 300]),
      minBytes: 1,
      maxBytes: this.#acceptsAll ? 1_000_000 : Math.ceil(draws.skewed(1, 100_000)),
      maxRecords: this.#acceptsAll ? 500 : Math.ceil(draws.skewed(1, 30)),
      batchSize: 1,
      shareAcquireMode: draws.below(2),
    };
    const reply = await this.#call(ShareFetch, {
      ...this.#session(this.#epoch++),
      ...limits,
      topics: [
        ...topics,
        ...added.map(({ topicId, partition }) => ({ topicId, partitions: [{ partitionIndex: partition, acknowledgementBatches: [] }] })),
      ],
      forgottenTopicsData: [],
    });
    complete((place) => rowOf(reply?.responses, place)?.acknowledgeErrorCode);
    const before = this.#held.length;
    for (const place of this.#places) {
      const row = rowOf(reply?.responses, place);
      if (row !== undefined) this.#received(place, row, invokedAt);
    }
    const count = this.#held.length - before;
    if (limits.shareAcquireMode === 1 && count > limits.maxRecords) {
      world.fail(`${this.#memberId} got ${count} records instead of ${limits.maxRecords}`);
    }
    const hasMoved = reply?.responses.some(({ partitions }) => partitions.some(({ errorCode }) => errorCode !== 0));
    if (reply?.errorCode !== 0 || (hasMoved && draws.chance(0.5))) this.#connection.close();
  }

  #received(place: Place, { records, acquiredRecords }: Fetched, invokedAt: number): void {
    const { context, world } = this.#client;
    const byOffset = new Map<number, ReturnType<typeof decodeBatch>[number]>();
    forEachBatch(records, (at) => {
      if (!hasValidCrc(records, at)) world.fail(`${this.#memberId} got a damaged batch`);
      for (const record of decodeBatch(records, at, 1 << 24)) byOffset.set(record.offset, record);
    });
    for (const { firstOffset, lastOffset, deliveryCount } of acquiredRecords) {
      for (let offset = firstOffset; offset <= lastOffset; offset++) {
        const record = byOffset.get(offset);
        if (record === undefined) {
          return world.fail(`${this.#memberId} acquired ${place.topic}-${place.partition} at ${offset} without a record`);
        }
        if (deliveryCount > knob(context, "deliveriesMax")) world.fail(`${this.#memberId} got a record for the ${deliveryCount}th time`);
        const dueAt = place.topic === TOPIC && knob(context, "delayMs") > 0 ? Number(record.timestamp) - FIRST_WALL_MS : 0;
        const { topic, partition } = place;
        const delivery = { topic, partition, offset, member: this.#memberId, recordId: recordIdIn(record), dueAt };
        this.#client.observe((invocation) => ({ ...invocation, ...delivery, kind: "delivered" }), invokedAt);
        context.count("delivered");
        this.#held = [...this.#held.filter((one) => one.topic !== topic || one.partition !== partition || one.offset !== offset), {
          ...place,
          offset,
        }];
      }
    }
  }

  async #acknowledge(isLast: boolean): Promise<void> {
    const { topics, complete } = this.#acknowledgements(true);
    const reply = await this.#call(ShareAcknowledge, {
      ...this.#session(isLast ? SHARE_SESSION_EPOCHS.close : this.#epoch++),
      isRenewAck: true,
      topics,
    });
    complete((place) => rowOf(reply?.responses, place)?.errorCode);
    if (reply?.errorCode !== 0) this.#connection.close();
  }

  /** Decides about most of the held records. `complete` adds the outcomes to the history, given the error code of each partition. */
  #acknowledgements(mayRenew: boolean) {
    const { draws, context } = this.#client;
    const typeOf = (): AcknowledgeType => {
      if (this.#acceptsAll || !draws.chance(knob(context, "failShare"))) return "accept";
      return draws.pick(["release", "release", "reject", mayRenew ? "renew" : "release"] as const);
    };
    const chosen = this.#held.filter(() => this.#acceptsAll || draws.chance(0.8)).sort((a, b) => a.offset - b.offset).map((held) => {
      const { topic, partition, offset } = held;
      const event = {
        kind: "acknowledged",
        topic,
        partition,
        offset,
        member: this.#memberId,
        type: typeOf(),
        backoffMs: knob(context, "backoffMs"),
      } as const;
      return { held, event, end: this.#client.invoke((invocation) => ({ ...invocation, ...event, outcome: "unknown" })) };
    });
    this.#held = this.#held.filter((one) => !chosen.some(({ held, event }) => held === one && event.type !== "renew"));
    const topics = Array.from(Map.groupBy(chosen, ({ held }) => `${held.topic}-${held.partition}`).values(), (own) => ({
      topicId: own[0]!.held.topicId,
      partitions: [{
        partitionIndex: own[0]!.held.partition,
        acknowledgementBatches: own.map(({ event: { offset, type } }) => (
          { firstOffset: offset, lastOffset: offset, acknowledgeTypes: [ACKNOWLEDGE_TYPES.indexOf(type)] }
        )),
      }],
    }));
    const complete = (codeOf: (place: Place) => number | undefined): void => {
      for (const { held, event, end } of chosen) {
        const code = codeOf(held);
        const outcome = code === 0 ? "ok" : code !== undefined && errorName(code) === "INVALID_RECORD_STATE" ? "failed" : "unknown";
        if (outcome === "failed") this.#held = this.#held.filter((one) => one !== held);
        context.count(`${event.type}.${outcome}`);
        end((invocation) => ({ ...invocation, ...event, outcome }));
      }
    };
    return { topics, complete };
  }

  #session(shareSessionEpoch: number) {
    return { groupId: GROUP, memberId: this.#memberId, shareSessionEpoch };
  }

  /** Returns null if the connection is lost, or if there is no response in time. */
  async #call<Draft, Reply>(api: Api<unknown, never, Draft, Reply>, request: Draft): Promise<Reply | null> {
    const timer = this.#client.io.timers.after(TIMEOUT_MS, () => this.#connection.close());
    const reply = await this.#connection.call(api, api.maxVersion, request);
    timer.cancel();
    return reply;
  }
}

function rowOf<Row extends { readonly partitionIndex: number }>(
  topics: readonly { readonly topicId: Uuid; readonly partitions: readonly Row[] }[] | undefined,
  place: Place,
): Row | undefined {
  return topics?.find(({ topicId }) => topicId === place.topicId)?.partitions.find(({ partitionIndex }) =>
    partitionIndex === place.partition
  );
}
