/** Planted bugs in transactions, which the suites broker and cluster must find. */
import type { SuiteName } from "../../../lib/sim/mod.ts";
import type { PlantedBug } from "./types.ts";

const MACHINE = "lib/state/transactions/transactions_machine.ts";
const TRANSITIONS = "lib/state/transactions/transitions.ts";

const planted = (suite: SuiteName, name: string, file: string, line: string, wrong: string): PlantedBug => ({
  name,
  suite,
  file,
  line,
  wrong,
});

export const PLANTED: readonly PlantedBug[] = [
  planted(
    "broker",
    "a late EndTxn request ends the next transaction",
    TRANSITIONS,
    `  if (!hasCurrentEpoch(command, current)) return "PRODUCER_FENCED";\n`,
    `  if (producerEpoch < current.producerEpoch - 1) return "PRODUCER_FENCED";\n`,
  ),
  planted(
    "broker",
    "a new producer has the epoch of the one that it replaces",
    TRANSITIONS,
    "next: { ...next, producerEpoch: current.producerEpoch + 1 }, lastProducerEpoch",
    "next, lastProducerEpoch",
  ),
  planted(
    "broker",
    "a transaction that times out keeps its epoch",
    TRANSITIONS,
    "  const producerEpoch = Math.min(EPOCH_MAX, current.producerEpoch + 1);\n",
    "  const { producerEpoch } = current;\n",
  ),
  planted(
    "broker",
    "a restarted coordinator forgets transactions that were ending",
    MACHINE,
    "      if (isEnding(transaction.stored)) context.markers.push(markersOf(transaction));\n      else this",
    "      if (!isEnding(transaction.stored)) this",
  ),
  planted(
    "broker",
    "a restarted coordinator does not abort transactions that time out",
    MACHINE,
    "      else this.#startTimeout(transaction, now);\n",
    "",
  ),
  planted(
    "broker",
    "a transaction ends although a partition has no marker yet",
    "lib/coordinator/transactions/transaction_shard.ts",
    "this.#ended(marker);\n      else this.#send(marker);",
    "this.#ended(marker);\n      else this.#ended(marker);",
  ),
  planted(
    "broker",
    "offsets of an aborted transaction take effect",
    "lib/state/groups/groups_machine.ts",
    "      if (isCommit) this.#applyOffset(",
    "      if (isCommit || !isCommit) this.#applyOffset(",
  ),
  planted(
    "broker",
    "the offsets of open transactions are lost in a restart",
    "lib/state/groups/groups_machine.ts",
    "      this.#addUndecided(producerId, record);\n    } else if",
    "    } else if",
  ),
  planted(
    "broker",
    "consumers get no list of aborted transactions",
    "lib/replication/partition/partition_reads.ts",
    "  return await log.abortedTransactions(fetchOffset, end);",
    "  return end < 0 ? await log.abortedTransactions(fetchOffset, end) : NO_ABORTED;",
  ),
  planted(
    "broker",
    "consumers with read_committed see open transactions",
    "lib/replication/partition/partition.ts",
    "    return Math.min(this.highWatermark, this.#log.firstUnstableOffset);",
    "    return this.highWatermark;",
  ),
  planted(
    "broker",
    "an old producer writes to a partition that is not in its transaction",
    "lib/broker/produce/transaction_partitions.ts",
    'missing !== undefined && missing.size > 0 ? "TRANSACTION_ABORTABLE"',
    'missing !== undefined && missing.size < 0 ? "TRANSACTION_ABORTABLE"',
  ),
  planted(
    "cluster",
    "markers that a partition could not write are not sent again",
    "lib/coordinator/transactions/marker_sender.ts",
    "        if (left.size === 0) return true;",
    "        if (left.size >= 0) return true;",
  ),
];
