/**
 * `barnabas transaction find-hanging` finds transactions that are open in a partition, but forgotten by their coordinator. `barnabas
 * transaction abort-hanging` aborts them. Source: KIP-664.
 */
import type { AdminApi, PartitionOutcome, PartitionTransaction } from "../../client/mod.ts";
import { confirm, listed } from "../framework/confirm.ts";
import { command } from "../framework/declare.ts";
import { CommandFailed } from "../framework/exit.ts";
import { partitionErrors, settle } from "../framework/outcomes.ts";
import { chosenPartitions, partitionText } from "../partitions.ts";
import { durationText } from "../../base/mod.ts";
import { timeText } from "../framework/values.ts";

const OLDER_THAN = {
  type: "duration",
  default: "15m",
  help: "only transactions whose last record is older than this. Use at least the longest transaction timeout of your producers",
} as const;

export const findHanging = command({
  name: "find-hanging",
  summary: "find transactions that are open in a partition, but forgotten by their coordinator",
  details: "Hanging transactions block consumers that read only committed records.",
  connects: true,
  json: "an array of topic, partition, producerId, producerEpoch, coordinatorEpoch, startOffset, lastTimestamp",
  flags: { "older-than": OLDER_THAN },
  arguments: {
    topics: {
      label: "TOPIC[:PARTITIONS]",
      help: "for example orders or orders:0,3-5; default: all",
      many: true,
      optional: true,
      completes: "topic",
    },
  },
  examples: [{ command: "barnabas transaction find-hanging", does: "check all partitions" }],
  async run({ clients, out }, { flags, args }) {
    const found = await hanging(await clients.admin(), args.topics ?? [], flags["older-than"]);
    const rows = transactionsOf(found);
    await out.result(rows, () =>
      out.table(
        [
          { title: "TOPIC" },
          { title: "PARTITION", align: "right" },
          { title: "PRODUCER", align: "right" },
          { title: "EPOCH", align: "right" },
          { title: "START OFFSET", align: "right" },
          { title: "LAST WRITE" },
        ],
        rows.map((row) => [row.topic, row.partition, row.producerId, row.producerEpoch, row.startOffset, timeText(row.lastTimestamp)]),
      ));
    if (!out.isJson) {
      out.note(rows.length === 0 ? noneFound(found, flags["older-than"]) : 'Abort them with "barnabas transaction abort-hanging TOPIC"');
    }
    for (const line of partitionErrors(found)) out.error(line);
    if (found.some(({ ok }) => !ok)) throw new CommandFailed("");
  },
});

export const abortHanging = command({
  name: "abort-hanging",
  summary: "abort the hanging transactions of partitions",
  connects: true,
  isDestructive: true,
  json: "an array of topic, partition, producerId, ok, or error and message",
  flags: { "older-than": OLDER_THAN },
  arguments: { topics: { label: "TOPIC[:PARTITIONS]", help: "for example orders or orders:0,3-5", many: true, completes: "topic" } },
  examples: [{ command: "barnabas transaction abort-hanging orders:3", does: "so that consumers can read on" }],
  async run(context, { flags, args }) {
    const admin = await context.clients.admin();
    const found = await hanging(admin, args.topics, flags["older-than"]);
    const transactions = transactionsOf(found);
    if (transactions.length > 0) {
      const partitions = listed("partition", [...new Set(transactions.map(partitionText))]);
      await confirm(context, `Abort the hanging transactions in ${partitions}, and discard their records`);
    } else if (!context.out.isJson) context.out.note(noneFound(found, flags["older-than"]));
    const aborted = await Promise.all(transactions.map(async (one) => ({ one, outcome: await admin.abortTransaction(one) })));
    const failed = found.flatMap((row) => row.ok ? [] : [{ of: { topic: row.topic, partition: row.partition }, outcome: row }]);
    await settle(
      context,
      [
        ...failed,
        ...aborted.map(({ one: { topic, partition, producerId }, outcome }) => ({ of: { topic, partition, producerId }, outcome })),
      ],
      ({ of }) => `The transaction of producer ${of["producerId"]} in ${of["topic"]}-${of["partition"]} is aborted`,
    );
  },
});

function noneFound(found: readonly Found[], olderThanMs: number): string {
  const checked = found.filter(({ ok }) => ok).length;
  const where = checked === found.length ? "" : ` in the ${checked} of ${found.length} partitions that could be checked`;
  if (olderThanMs === 0) return `No hanging transactions found${where}`;
  return `No hanging transactions found${where}. Open transactions with a record in the last ${
    durationText(olderThanMs)
  } were not checked: ` +
    "use a shorter --older-than to include them";
}

type Found = PartitionOutcome<readonly PartitionTransaction[]>;

async function hanging(admin: AdminApi, topics: readonly string[], olderThanMs: number): Promise<readonly Found[]> {
  const partitions = topics.length > 0
    ? await chosenPartitions(admin, "TOPIC", topics)
    : (await admin.listTopics({ internal: true })).flatMap(({ name, partitions }) =>
      partitions.map(({ partition }) => ({ topic: name, partition }))
    );
  return await admin.findHangingTransactions(partitions, { olderThanMs });
}

const transactionsOf = (found: readonly Found[]): readonly PartitionTransaction[] => found.flatMap((row) => row.ok ? row.value : []);
