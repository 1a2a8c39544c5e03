/** Applies defaults to the producer options and validates them. Source: the Java producer's configuration. */
import { requireCompression } from "../../protocol/mod.ts";
import { rejectOptions } from "../options.ts";
import type { OutgoingRecord, ProducerOptions } from "../types.ts";

type Defaulted = Omit<ProducerOptions, "partitioner" | "lingerMs" | "transactionalId" | keyof import("../types.ts").ClientOptions>;

export interface ProducerSettings extends Required<Defaulted> {
  /** Time that a batch waits for more records. Null if not set: a batch then waits only while it is small and its broker is busy. */
  readonly lingerMs: number | null;
  /** Null if the producer has no transactions. */
  readonly transactionalId: string | null;
  readonly partitioner: ((record: OutgoingRecord, partitions: number) => number) | null;
}

/**
 * Maximum number of requests in flight for idempotent producers. Brokers detect duplicates only among a producer's last 5 batches (KIP-98).
 */
const IDEMPOTENT_IN_FLIGHT_MAX = 5;

/** Returns the options with defaults. @throws {KafkaError} `INVALID_CONFIG` for an invalid option. */
export function producerSettings(options: ProducerOptions): ProducerSettings {
  const acks = options.acks ?? "all";
  const settings: ProducerSettings = {
    acks,
    idempotent: options.idempotent ?? acks === "all",
    compression: options.compression ?? "none",
    lingerMs: options.lingerMs ?? null,
    batchBytes: options.batchBytes ?? 262_144,
    deliveryTimeoutMs: options.deliveryTimeoutMs ?? 120_000,
    inFlightMax: options.inFlightMax ?? IDEMPOTENT_IN_FLIGHT_MAX,
    bufferBytes: options.bufferBytes ?? 32 * 1024 * 1024,
    partitioner: options.partitioner ?? null,
    transactionalId: options.transactionalId ?? null,
    transactionTimeoutMs: options.transactionTimeoutMs ?? 60_000,
  };
  if (settings.idempotent && acks !== "all") rejectOptions(`"idempotent" needs "acks" to be "all"`);
  if (settings.transactionalId !== null && !settings.idempotent) rejectOptions(`"transactionalId" needs "idempotent" to be true`);
  try {
    requireCompression(settings.compression);
  } catch (error) {
    rejectOptions(`"compression" is ${JSON.stringify(settings.compression)}. ${(error as Error).message}`);
  }
  if (settings.idempotent && settings.inFlightMax > IDEMPOTENT_IN_FLIGHT_MAX) {
    rejectOptions(`"inFlightMax" is ${settings.inFlightMax}, expected at most ${IDEMPOTENT_IN_FLIGHT_MAX} for an idempotent producer`);
  }
  return settings;
}
