/**
 * Checks that transactions are atomic for `read_committed` consumers: all records and offset commits of a transaction become visible, or
 * none do. Sources: KIP-98, Jepsen's `G1a` and `fractured read`.
 */
import type { History, Oracle } from "../history.ts";
import { byPartition, changesOf, eventsOf, partitionName } from "./facts.ts";

/** Checks that transactions are atomic: each final read at the end of the run must see all records of a transaction or none. */
export const tornTransactions: Oracle = (history) => {
  const transactions = recordsByTransaction(history);
  return [...Map.groupBy(eventsOf(history, "finalRead"), ({ reader }) => reader)].flatMap(([reader, reads]) => {
    const visible = new Set(reads.flatMap(({ records }) => records.map(([, recordId]) => recordId)));
    return [...transactions].flatMap(([transaction, events]) => {
      const missing = events.find(({ recordId }) => !visible.has(recordId));
      const found = events.find(({ recordId }) => visible.has(recordId));
      return missing === undefined || found === undefined ? [] : [
        `${transaction}: ${reader} has ${found.recordId} of ${partitionName(found)}, but not ${missing.recordId} of ${
          partitionName(missing)
        }`,
      ];
    });
  });
};

/** Checks that consumers read committed records only, and skip none of them. */
export const committedReads: Oracle = (history) => {
  const problems: string[] = [];
  const transactional = new Set([...recordsByTransaction(history).values()].flat().map(({ recordId }) => recordId));
  const committed = new Map(
    [...byPartition(eventsOf(history, "finalRead"))].map(([place, reads]) => [place, reads[0]!.records] as const),
  );
  /** Each client's next expected record in each partition, as an index into the partition's committed records. */
  const next = new Map<string, number>();
  for (const read of eventsOf(history, "read")) {
    const place = partitionName(read);
    const records = committed.get(place);
    if (!transactional.has(read.recordId) || records === undefined) continue;
    const at = records.findIndex(([offset]) => offset === read.offset);
    const expected = next.get(`${read.client} ${place}`) ?? 0;
    next.set(`${read.client} ${place}`, at + 1);
    if (at < 0) problems.push(`${place}: ${read.client} read ${read.recordId} at offset ${read.offset}, which is not committed`);
    else if (at > expected) {
      problems.push(
        `${place}: ${read.client} read offset ${read.offset} and skipped ${records[expected]![1]} at offset ${records[expected]![0]}`,
      );
    }
  }
  return problems;
};

/**
 * Checks that a transaction's offset commits take effect if and only if its records do. Assumes that each transaction commits a higher
 * offset than the previous one.
 */
export const transactionOffsets: Oracle = (history) => {
  const problems: string[] = [];
  const finalReads = eventsOf(history, "finalRead");
  // If a disk has damaged records, the run has no complete reads to check.
  if (finalReads.length === 0) return problems;
  const firstFinalRead = history.indexOf(finalReads[0]!);
  const visible = new Set(finalReads.flatMap(({ records }) => records.map(([, recordId]) => recordId)));
  const records = recordsByTransaction(history);
  const commits = eventsOf(history, "committed").filter(({ transaction }) => records.has(transaction ?? ""));
  for (const [at, seen] of history.entries()) {
    if (seen.kind !== "committedOffsetSeen") continue;
    for (const { group, offset, transaction } of commits) {
      if (group !== seen.group) continue;
      const isVisible = visible.has(records.get(transaction!)![0]!.recordId);
      if (offset === seen.offset && !isVisible) {
        problems.push(`${group}: ${seen.client} saw the offset ${offset} of ${transaction}, whose records are not committed`);
      }
      if (offset > seen.offset && isVisible && at > firstFinalRead) {
        problems.push(`${group}: ${seen.client} saw the offset ${seen.offset}, but ${transaction} had committed ${offset}`);
      }
    }
  }
  return problems;
};

/** Checks that a transaction hangs only in a partition with an unclean election, which may have lost the transaction's marker. */
export const hangingTransactions: Oracle = (history) => {
  const elected = new Set(changesOf(history, "electUnclean").map(partitionName));
  return changesOf(history, "abortHanging").map(partitionName).filter((place) => !elected.has(place))
    .map((place) => `${place}: a transaction stayed open, although the partition had no unclean election`);
};

const recordsByTransaction = (history: History) =>
  Map.groupBy(eventsOf(history, "produced").filter(({ transaction }) => transaction !== undefined), ({ transaction }) => transaction!);
