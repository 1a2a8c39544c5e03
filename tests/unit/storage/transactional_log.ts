/** Writes transactions to a log as a partition does: batches of several producers, and markers that commit or abort. */
import { unpooled } from "../../../lib/io/mod.ts";
import { encodeEndTransactionMarker } from "../../../lib/protocol/records/mod.ts";
import type { PartitionLog } from "../../../lib/storage/mod.ts";
import { append, batch } from "../../support/storage/setup.ts";

export class TransactionalLog {
  log: PartitionLog;
  readonly #epochs = new Map<number, number>();

  constructor(log: PartitionLog) {
    this.log = log;
  }

  /** Appends a batch with one record. Returns its offset. */
  write(producerId: number, { value = "value", sequence = -1, ...changes }: Record<string, string | number> = {}): number {
    const producer = { producerId, producerEpoch: this.#epochs.get(producerId) ?? 0, baseSequence: sequence as number };
    return append(this.log, batch(value as string, { ...producer, transactional: true, ...changes }));
  }

  /** Ends the transaction, and increases the epoch of the producer as in KIP-890. */
  end(producerId: number, isCommit: boolean, timestamp = 1_700_000_000_000): number {
    const producerEpoch = (this.#epochs.get(producerId) ?? 0) + 1;
    const marker = { isCommit, producerId, producerEpoch, coordinatorEpoch: 0, isNewEpoch: true };
    const check = this.log.checkMarker(marker);
    if (check.kind !== "append") throw new Error(`The marker is refused: ${check.kind}`);
    this.#epochs.set(producerId, producerEpoch);
    const type = isCommit ? { type: "commit" } as const : { type: "abort", aborted: check.transaction } as const;
    return this.log.append(encodeEndTransactionMarker({ ...marker, ...type, timestamp }), unpooled, 0, timestamp).baseOffset;
  }

  /** Returns the producer ids and first offsets of the aborted transactions with records between `from` and `end`. */
  async aborted(from = 0, end = this.log.logEndOffset): Promise<string> {
    const found = await this.log.abortedTransactions(from, end);
    return found.map(({ producerId, firstOffset }) => `${producerId}@${firstOffset}`).join(" ");
  }
}
