/** The findings about transactions that hang, or stay open for long. */
import { sumOf } from "../../base/mod.ts";
import { IDLE_TRANSACTION_MS, LONG_TRANSACTION_MS, sampleOf } from "../facts/facts.ts";
import { type Finding, fix, sampleText } from "./finding.ts";
import type { Cluster, Rules } from "./cluster.ts";

export const transactionRules: Rules = { ofCluster: [transactions] };

function* transactions({ brokers, nodes }: Cluster): Iterable<Finding> {
  // A transaction hangs if no coordinator knows it. That is certain only if all coordinators have answered.
  const isComplete = brokers.length === nodes.length && brokers.every(({ transactions }) => transactions.knownProducers !== null);
  const known = new Set(brokers.flatMap(({ transactions }) => transactions.knownProducers ?? []));
  const unknown = brokers.flatMap(({ transactions }) => transactions.idle).filter(({ producerId }) => !known.has(producerId));
  if (isComplete && unknown.length > 0) {
    const hanging = sampleOf([...new Set(unknown.map(({ partition }) => partition))]);
    const olderThan = `--older-than ${IDLE_TRANSACTION_MS / 60_000}m`;
    yield {
      id: "transactions-hanging",
      severity: "error",
      nodes: [],
      problem: `Transactions that no coordinator knows are open in ${sampleText(hanging, "partition")}`,
      impact: "These transactions never end. Consumers with read_committed get no newer records, and compaction stops",
      fixes: [
        fix("List them", `barnabas transaction find-hanging ${olderThan}`),
        fix("Abort them", `barnabas transaction abort-hanging ${hanging.examples.join(" ")} ${olderThan}`),
      ],
    };
  }
  const count = sumOf(brokers, ({ transactions }) => transactions.long.count);
  if (count > 0) {
    const { examples } = sampleOf(brokers.flatMap(({ transactions }) => transactions.long.examples));
    const minutes = LONG_TRANSACTION_MS / 60_000;
    yield {
      id: "transactions-long",
      severity: "warning",
      nodes: [],
      problem: `Open for more than ${minutes} minutes: ${sampleText({ count, examples }, "transaction")}`,
      impact: "Consumers with read_committed get no newer records until the producer ends its transaction, or its timeout passes",
      fixes: [
        fix(
          "Check whether their applications are slow or have stopped",
          `barnabas transaction list --state Ongoing --older-than ${minutes}m`,
        ),
        // Clients choose these ids. Only harmless ones may appear in a command that the user copies into a shell.
        fix("Abort a transaction, and then restart its application", `barnabas transaction abort ${examples.find(isPlainWord) ?? "ID"}`),
      ],
    };
  }
}

const isPlainWord = (text: string): boolean => /^\w[\w.:@/+-]*$/.test(text);
