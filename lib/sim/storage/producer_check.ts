/** Checks that a follower tracks the state of idempotent producers. It needs this state to detect duplicates if it becomes the leader. */
import { readBatchHeader } from "../../protocol/records/mod.ts";
import type { PartitionLog } from "../../storage/mod.ts";
import { Violation } from "../world.ts";
import type { PartitionModel } from "./partition_model.ts";
import type { StoredBatch } from "./stored_batch.ts";

/** Ids of the producers whose batches the simulated follower copies. */
export const PRODUCERS = [1, 2, 3];
/** Number of batches that the storage remembers for each producer. */
const BATCHES_KEPT = 5;

/**
 * Checks the log's producer state: each producer's last sequence number must be correct, and a retry of a recent batch must be recognized
 * as a duplicate. @throws {Violation}
 */
export function checkProducers(model: PartitionModel, log: PartitionLog): void {
  const states = new Map(log.producers().map((producer) => [producer.producerId, producer.lastSequence]));
  for (const [producerId, batches] of newestBatches(model)) {
    const last = batches[0];
    const expected = last === undefined ? undefined : last.last;
    // If the last batch of a producer was deleted, the log may have forgotten the producer.
    if (states.get(producerId) !== expected && (last === undefined || last.last >= model.start)) {
      throw new Violation(`${model.name}: the last sequence of producer ${producerId} is ${states.get(producerId)}, expected ${expected}`);
    }
    if (model.isCompacted) continue;
    for (const { base, bytes } of batches) {
      if (base < model.start) break;
      const check = log.checkSequence(bytes);
      if (check.kind === "duplicate" && check.baseOffset === base) continue;
      throw new Violation(`${model.name}: a retry of the batch at offset ${base} gets "${check.kind}", expected "duplicate"`);
    }
  }
}

/** Returns the last batches of each producer, newest first. */
function newestBatches(model: PartitionModel): Map<number, StoredBatch[]> {
  const newest = new Map<number, StoredBatch[]>(PRODUCERS.map((id) => [id, []]));
  let left = PRODUCERS.length * BATCHES_KEPT;
  for (const batch of model.newestFirst()) {
    if (batch.transaction?.end != null) continue;
    const batches = newest.get(readBatchHeader(batch.bytes).producerId)!;
    if (batches.length === BATCHES_KEPT) continue;
    batches.push(batch);
    if (--left === 0) break;
  }
  return newest;
}
