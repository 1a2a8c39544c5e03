/** Converts errors of the transaction coordinator for old clients. */
import type { KafkaErrorName } from "../../protocol/mod.ts";

/** Replaces PRODUCER_FENCED with INVALID_PRODUCER_EPOCH for clients that predate KIP-588. Leaves other errors unchanged. */
export const fencedError = (error: KafkaErrorName, knowsFenced: boolean): KafkaErrorName =>
  error === "PRODUCER_FENCED" && !knowsFenced ? "INVALID_PRODUCER_EPOCH" : error;
