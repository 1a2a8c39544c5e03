/** State machine with the transactional ids of one `__transaction_state` partition. `ShardHost` runs it. */
import { unpooled } from "../../io/mod.ts";
import type { KafkaErrorName } from "../../protocol/errors.ts";
import { forEachBatch, isControl, lastOffsetOf, readBatchHeader } from "../../protocol/records/mod.ts";
import type { AppendResult, Partition } from "../../replication/types.ts";
import type { Now } from "../../state/groups/mod.ts";
import {
  decodeTransactionRecord,
  encodeTransactionRecord,
  type MarkersToWrite,
  type TransactionPartitions,
  type TransactionsAppend,
  type TransactionsCommand,
  type TransactionsEffects,
  type TransactionSettings,
  TransactionsMachine,
} from "../../state/transactions/mod.ts";
import { encodeBatches, recordsIn } from "../log_format.ts";
import type { Shard } from "../shard.ts";
import type { MarkerSender } from "./marker_sender.ts";

export class TransactionShard implements Shard<TransactionsCommand, TransactionsAppend> {
  readonly machine: TransactionsMachine;
  /** Submits a command to this state machine. The coordinator sets this function after it creates the state machine. */
  submit: (command: TransactionsCommand) => void = () => {};
  readonly #partition: Partition;
  readonly #markers: MarkerSender;
  #isClosed = false;

  /**
   * @param isOnSameDisk returns true if this node holds the only replica of this `__transaction_state` partition and of every partition
   *   passed to the function.
   */
  constructor(
    partition: Partition,
    settings: TransactionSettings,
    markers: MarkerSender,
    isOnSameDisk: (partitions: TransactionPartitions) => boolean,
  ) {
    this.machine = new TransactionsMachine(settings, isOnSameDisk);
    this.#partition = partition;
    this.#markers = markers;
  }

  step(command: TransactionsCommand, now: Now): TransactionsEffects {
    return this.#withMarkers(this.machine.step(command, now));
  }
  appended(token: number, error: KafkaErrorName | null, now: Now): TransactionsEffects {
    return this.#withMarkers(this.machine.appended(token, error, now));
  }
  tick(now: Now): TransactionsEffects {
    return this.#withMarkers(this.machine.tick(now));
  }
  loaded(now: Now): TransactionsEffects {
    return this.#withMarkers(this.machine.loaded(now));
  }

  *write({ records }: TransactionsAppend, partition: Partition, nowWallMs: number): Iterable<AppendResult> {
    for (const batch of encodeBatches(records.map(encodeTransactionRecord), null, nowWallMs)) {
      yield partition.append(batch, unpooled, { internal: true });
    }
  }

  replay(bytes: Uint8Array): number {
    let next = -1;
    forEachBatch(bytes, (at) => {
      next = lastOffsetOf(bytes, at) + 1;
      if (isControl(readBatchHeader(bytes, at))) return;
      for (const record of recordsIn(bytes, at, decodeTransactionRecord)) this.machine.replay(record);
    });
    return next;
  }

  closed(): void {
    this.#isClosed = true;
  }

  /**
   * Appends a transaction's markers right after its PrepareCommit or PrepareAbort record, so that one disk sync covers the record and the
   * markers. This is done only if all partitions of the transaction are on the same disk as this `__transaction_state` partition.
   * @returns the replies that can be sent before the sync.
   */
  written({ replies, markers }: TransactionsAppend): TransactionsEffects["replies"] {
    for (const marker of markers) {
      if (this.#markers.append({ ...marker, coordinatorEpoch: this.#partition.leaderEpoch })) this.#ended(marker);
      else this.#send(marker);
    }
    return replies;
  }

  #withMarkers(effects: TransactionsEffects): TransactionsEffects {
    for (const marker of effects.markers) this.#send(marker);
    return effects;
  }

  #send(marker: MarkersToWrite): void {
    void this.#markers.send({ ...marker, coordinatorEpoch: this.#partition.leaderEpoch }, () => !this.#isClosed).then((isWritten) => {
      if (isWritten) this.#ended(marker);
    });
  }

  #ended({ transactionalId, producerId, producerEpoch }: MarkersToWrite): void {
    this.submit({ kind: "markersWritten", transactionalId, producerId, producerEpoch });
  }
}
