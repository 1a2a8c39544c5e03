/** Producers that send records with unique ids, and add the outcome of each record to the history. */
import { KafkaError, openProducer, type ProducerApi, type ProducerOptions } from "../../client/mod.ts";
import { COMPRESSION_TYPES, type CompressionType } from "../../protocol/mod.ts";
import type { Produced, RequestOutcome } from "../history.ts";
import type { Draws } from "../random.ts";
import { FIRST_WALL_MS } from "../machine.ts";
import { Violation } from "../world.ts";
import { type Client, NO_RESTARTS } from "./client.ts";
import { atLeastOne, clientOptions, knob, type Knobs, paceMs } from "./knobs.ts";
import { type Budget, type ClientCounts, runClients } from "./run_clients.ts";
import type { WorkloadContext } from "./types.ts";
import { tombstoneOf, valueOf } from "./values.ts";

/** Share of runs in which the producers have very short timeouts. */
const HURRIED_CHANCE = 0.35;

/** Upper limit for the producer's `lingerMs`. If a run randomly picks a higher value, the producer uses its default `lingerMs` instead. */
const LINGER_MS_MAX = 19;

/** Returns random settings for the producers of a run. @param operations number of records that each producer sends. */
export function producerKnobs(draws: Draws, operations: number): Knobs {
  const together = 1 + draws.below(12);
  const lingerMs = draws.below(LINGER_MS_MAX + 6);
  const inFlightMax = draws.pick([1, 1, 2, 3, 4, 5]);
  return {
    valueBytes: atLeastOne(draws.skewed(10, 2_000)),
    pauseMs: paceMs(draws, 2 * operations / (together + 1), 500),
    together,
    lingerMs,
    batchBytes: atLeastOne(draws.skewed(100, inFlightMax === 1 ? 1_000 : 20_000)),
    bufferBytes: draws.chance(0.2) ? atLeastOne(draws.skewed(500, 20_000)) : 1_000_000,
    inFlightMax,
    deliveryTimeoutMs: atLeastOne(draws.skewed(1_000, 60_000)),
    acks0Share: draws.chance(0.1) ? 0.5 : 0,
    acks1Share: draws.chance(0.3) ? 0.5 : 0,
    // Share of producers without idempotence. They keep records in order only with one request in flight, so they are more common in runs
    // with this limit.
    plainShare: draws.chance(inFlightMax === 1 ? 0.7 : 0.3) ? 0.5 : 0,
    compression: draws.chance(0.2) ? draws.below(COMPRESSION_TYPES.length) : COMPRESSION_TYPES.indexOf("none"),
    ...(draws.chance(HURRIED_CHANCE) && hurriedKnobs(draws, lingerMs)),
  };
}

/**
 * Returns random producer settings under which records expire while waiting for a retry. This tests that the producer reports the correct
 * outcome for expired records. The settings combine a short delivery timeout, a long retry backoff and a slow clock.
 */
function hurriedKnobs(draws: Draws, lingerMs: number): Knobs {
  const requestTimeoutMs = atLeastOne(draws.skewed(200, 1_000));
  return {
    requestTimeoutMs,
    deliveryTimeoutMs: requestTimeoutMs + lingerMs + atLeastOne(draws.skewed(1, 300)),
    retryBackoffMs: atLeastOne(draws.skewed(100, 2_000)),
    clockRate: draws.between(0.75, 1),
  };
}

/**
 * Returns whether the producers compress their records. The simulator cannot find compressed records on disk, so it skips their durability
 * check.
 */
export const isCompressed = (context: WorkloadContext): boolean => COMPRESSION_TYPES[knob(context, "compression")] !== "none";

export type Keyed = Pick<Produced, "key" | "isTombstone">;

/** Returns a random key for a record of a compacted topic, and whether the record deletes this key. Other topics need no key. */
export function drawKey({ context, draws }: Client): Keyed {
  const { compactedKeys = 0, tombstoneShare = 0 } = context.plan.knobs;
  if (compactedKeys === 0) return {};
  const key = `key${draws.below(compactedKeys)}`;
  return tombstoneShare > 0 && draws.chance(tombstoneShare) ? { key, isTombstone: true } : { key };
}

/** Returns random guarantees for a producer: which acknowledgements it waits for, and whether it is idempotent. */
function drawGuarantees(client: Client): Pick<ProducerOptions, "acks" | "idempotent"> {
  const { draws, context } = client;
  if (draws.chance(knob(context, "acks0Share"))) return { acks: 0, idempotent: false };
  if (draws.chance(knob(context, "acks1Share"))) return { acks: 1, idempotent: false };
  return { acks: "all", idempotent: !draws.chance(knob(context, "plainShare")) };
}

/**
 * Runs producers until each has sent all its records.
 * @param clients the number of producers and of records per producer. Defaults to the values in `context.plan`.
 */
export function produceAll(
  context: WorkloadContext,
  { topic, partitions, isKept = true }: {
    readonly topic: string;
    readonly partitions: number;
    /** Whether the topic retains all its records. If true, the simulator verifies that every acknowledged record is on disk. */
    readonly isKept?: boolean;
  },
  clients: ClientCounts = {},
): Promise<void> {
  return runClients(
    context,
    `${context.plan.kind}-producer`,
    (client, budget) => new RecordingProducer(client, isKept).sendMany(budget, topic, partitions),
    { restarts: NO_RESTARTS, ...clients },
  );
}

export class RecordingProducer {
  readonly #client: Client;
  readonly #producer: ProducerApi;
  readonly #isIdempotent: boolean;
  readonly #isSingleInFlight: boolean;
  readonly #isAcknowledged: boolean;
  readonly #checksDurability: boolean;

  /**
   * Opens a producer for the client.
   * @param isKept whether the topic retains all its records. If true, the simulator verifies that acknowledged records are on disk.
   */
  constructor(client: Client, isKept = true) {
    const { context } = client;
    const { clockRate } = context.plan.knobs;
    if (clockRate !== undefined) client.machine.clock.drift(clockRate);
    const compression: CompressionType = COMPRESSION_TYPES[knob(context, "compression")]!;
    const kind = drawGuarantees(client);
    this.#client = client;
    this.#isIdempotent = kind.idempotent === true;
    this.#isSingleInFlight = knob(context, "inFlightMax") === 1;
    this.#isAcknowledged = kind.acks !== 0;
    this.#checksDurability = isKept && !isCompressed(context);
    this.#producer = openProducer(client.io, {
      ...clientOptions(context),
      ...kind,
      compression,
      ...knob(context, "lingerMs") <= LINGER_MS_MAX ? { lingerMs: knob(context, "lingerMs") } : {},
      batchBytes: knob(context, "batchBytes"),
      bufferBytes: knob(context, "bufferBytes"),
      inFlightMax: knob(context, "inFlightMax"),
      deliveryTimeoutMs: knob(context, "deliveryTimeoutMs"),
    });
  }

  /** Sends one record and adds its outcome to the history. Reports a violation if the record is acknowledged but not on disk. */
  async send(topic: string, partition: number): Promise<void> {
    const { context, draws } = this.#client;
    const recordId = context.nextRecordId();
    const keyed = drawKey(this.#client);
    const event = {
      kind: "produced",
      topic,
      partition,
      recordId,
      idempotent: this.#isIdempotent,
      singleInFlight: this.#isSingleInFlight,
      ...keyed,
      ...context.plan.knobs["retentionMs"]! > 0 && { stampedAt: this.#client.io.clock.wall() - FIRST_WALL_MS },
    } as const;
    const complete = this.#client.invoke((invocation) => ({ ...invocation, ...event, outcome: "unknown", offset: -1 }));
    const value = valueOf(recordId, draws.skewed(1, 2 * knob(context, "valueBytes")));
    const key = keyed.key ?? (draws.chance(0.3) ? `key${draws.below(5)}` : null);
    let outcome: RequestOutcome = "ok";
    let offset = -1;
    try {
      offset = (await this.#producer.send({ topic, partition, key, ...keyed.isTombstone ? tombstoneOf(recordId) : { value } })).offset;
      if (!this.#isAcknowledged) outcome = "unknown";
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      outcome = error.isOutcomeUnknown ? "unknown" : "failed";
    }
    if (this.#client.hasEnded) return;
    if (outcome === "ok" && this.#checksDurability && !context.isDurable(recordId)) {
      throw new Violation(
        `durability: ${recordId} was acknowledged to ${this.#client.name} at ${topic}-${partition}, offset ${offset}, and is not durable`,
      );
    }
    complete((invocation) => ({ ...invocation, ...event, outcome, offset: outcome === "ok" ? offset : -1 }));
    context.count(outcome === "ok" ? "acknowledged" : outcome);
  }

  /** Sends records to random partitions until `budget.left` has counted down to 0. Occasionally pauses until no record is in flight. */
  async sendMany(budget: Budget, topic: string, partitions: number): Promise<void> {
    const { context, draws } = this.#client;
    const inFlight: Promise<void>[] = [];
    while (budget.left > 0) {
      const together = Math.min(budget.left, 1 + draws.below(knob(context, "together")));
      budget.left -= together;
      for (let at = 0; at < together; at++) inFlight.push(this.send(topic, draws.below(partitions)));
      if (draws.chance(0.3)) await Promise.all(inFlight.splice(0));
      await this.#client.sleep(draws.float() * 2 * knob(context, "pauseMs"));
    }
    await Promise.all(inFlight);
    await this.close();
  }

  async close(): Promise<void> {
    await this.#producer.close();
  }
}
