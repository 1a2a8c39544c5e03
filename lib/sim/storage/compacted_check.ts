/** Checks which records compaction has removed from a log (KIP-58, KIP-534, KIP-98). */
import { Violation } from "../world.ts";
import type { PartitionModel } from "./partition_model.ts";
import type { StoredBatch } from "./stored_batch.ts";

/**
 * Checks that compaction removed only what it was allowed to remove:
 * - aborted records,
 * - records superseded by a later record with the same key,
 * - expired tombstones, once all earlier records with their key are gone.
 * @param seen the offsets of all records between `from` and `end` that are still in the log.
 * @param cleanedTo end of the compacted range. Below it, keys must be unique and aborted records must be gone.
 * @throws {Violation}
 */
export function checkCompacted(model: PartitionModel, seen: ReadonlySet<number>, from: number, end: number, cleanedTo: number): void {
  const violated = (what: string): never => {
    throw new Violation(`${model.name}: ${what}`);
  };
  const latest = new Map<string, number>();
  const latestCleaned = new Map<string, number>();
  /** The data batches (no control batches), each with the outcome of its transaction. Non-transactional batches count as committed. */
  const batches = model.batches.filter(({ transaction }) => transaction?.end == null).map((batch) => ({
    ...batch,
    outcome: model.transactions.of(batch)?.outcome ?? "commit",
  }));
  for (const { base, last, keys, outcome } of batches) {
    if (outcome !== "commit") continue;
    for (let offset = base; offset <= last && offset < end; offset++) {
      latest.set(keys[offset - base]!, offset);
      if (offset < cleanedTo) latestCleaned.set(keys[offset - base]!, offset);
    }
  }
  for (const { base, last, isTombstone, keys, agesFromMs: timestamp, outcome } of batches) {
    for (let offset = Math.max(base, from); offset <= last && offset < end; offset++) {
      const key = keys[offset - base]!;
      const last = latest.get(key);
      if (outcome === "open") {
        if (!seen.has(offset)) violated(`offset ${offset} of an open transaction was compacted`);
      } else if (outcome === "abort") {
        if (seen.has(offset) && offset < cleanedTo) violated(`the aborted offset ${offset} still exists after compaction`);
        if (!seen.has(offset) && !model.limits.mayReplace(timestamp)) violated(`the aborted offset ${offset} was compacted too early`);
      } else if (seen.has(offset)) {
        if (!seen.has(last!)) {
          violated(`offset ${offset} still exists, but the later tombstone ${last} of its key "${key}" does not`);
        }
        if ((latestCleaned.get(key) ?? -1) > offset) {
          violated(`offset ${offset} still exists after compaction, although ${latestCleaned.get(key)} has the same key "${key}"`);
        }
      } else if (last !== offset) {
        if (!model.limits.mayReplace(timestamp)) {
          violated(`offset ${offset} with key "${key}" and timestamp ${timestamp} was compacted too early`);
        }
      } else if (!isTombstone) {
        violated(`offset ${offset} is missing, but no later record has its key "${key}"`);
      } else if (!model.limits.mayForget(timestamp)) {
        violated(`the tombstone ${offset} with key "${key}" and timestamp ${timestamp} was removed too early`);
      }
    }
  }
  for (const batch of model.batches) {
    if (batch.transaction?.end == null || batch.base < from || batch.base >= end || seen.has(batch.base)) continue;
    if (!model.limits.mayForget(batch.timestamp)) {
      violated(`the marker ${batch.base} with timestamp ${batch.timestamp} was removed too early`);
    }
    const left = offsetLeft(model, batch, seen, from);
    if (left !== null) violated(`the marker ${batch.base} was removed before offset ${left} of its transaction`);
  }
}

/** Returns the offset of a record that is still in the log and belongs to the transaction that `marker` ends. Null if there is none. */
function offsetLeft(model: PartitionModel, marker: StoredBatch, seen: ReadonlySet<number>, from: number): number | null {
  const transaction = model.transactions.of(marker);
  if (transaction === null) return null;
  for (const batch of model.batches) {
    if (model.transactions.of(batch) !== transaction || batch === marker) continue;
    for (let offset = Math.max(batch.base, from); offset <= batch.last; offset++) if (seen.has(offset)) return offset;
  }
  return null;
}
