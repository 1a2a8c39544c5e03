/** `barnabas cluster elect-leaders`: makes the preferred replicas the leaders of their partitions. Source: KIP-460. */
import type { Responses } from "../../admin/mod.ts";
import type { TopicPartition } from "../../client/mod.ts";
import { confirm, listed } from "../framework/confirm.ts";
import type { Context } from "../framework/context.ts";
import { command } from "../framework/declare.ts";
import { CommandFailed } from "../framework/exit.ts";
import { settle } from "../framework/outcomes.ts";
import { HttpApi } from "../http/api.ts";
import { chosenPartitions, partitionText, withoutLeader } from "../partitions.ts";

export const electLeaders = command({
  name: "elect-leaders",
  summary: "make preferred replicas the leaders of their partitions",
  details: `The preferred leader of a partition is the first in its list of replicas. Barnabas elects it by itself, some
seconds after it is in sync again.

With --lose-records, the running replica with the best log becomes the leader of a partition without a leader. The
command first shows where each log ends. Use this only if the other replicas cannot return: records that the winner
does not have are lost, even acknowledged ones.`,
  connects: true,
  isDestructive: true,
  json: "an array of topic, partition, ok, or error and message",
  flags: {
    "lose-records": { type: "boolean", help: "elect the best logs of partitions without a leader, which can lose acknowledged records" },
  },
  arguments: {
    partitions: {
      label: "TOPIC[:PARTITION,…]",
      help: "default all partitions that need an election",
      many: true,
      optional: true,
      completes: "topic",
    },
  },
  examples: [
    { command: "barnabas cluster elect-leaders", does: "after a restart, without waiting" },
    { command: "barnabas cluster elect-leaders orders:3 --lose-records", does: "if all in-sync replicas are destroyed" },
  ],
  async run(context, { flags, args }) {
    const admin = await context.clients.admin();
    const partitions = args.partitions.length === 0 ? null : await chosenPartitions(admin, "PARTITION", args.partitions);
    const losesRecords = flags["lose-records"];
    if (losesRecords) {
      await showLogs(context, partitions);
      await confirm(context, async () => {
        const names = partitions?.map(partitionText) ?? await withoutLeader(admin);
        const affected = names.length === 0 ? "all partitions without a leader" : listed("partition", names);
        return `Lose acknowledged records of ${affected}, as far as only the failed replicas have them`;
      });
    }
    const elected = await admin.electLeaders(partitions, { isUnclean: losesRecords });
    if (elected.length === 0 && !context.out.isJson) return context.out.note("No partition needs an election");
    await settle(
      context,
      elected.map(({ topic, partition, ...outcome }) => ({ of: { topic, partition }, outcome })),
      ({ of }) => `Elected a leader of ${of["topic"]}-${of["partition"]}`,
    );
  },
});

/** Shows the logs that the election will compare. Only Barnabas reports them. */
async function showLogs(context: Context, partitions: readonly TopicPartition[] | null): Promise<void> {
  const { out } = context;
  const request = { method: "POST", body: partitions === null ? {} : { partitions } } as const;
  try {
    const preview = await new HttpApi(context, null).json<Responses.ElectionPreview>("/v1/elections/preview", "partitions", request);
    for (const { topic, partition, winner, logs, silentReplicas } of preview.partitions) {
      const ends = logs.map(({ node, leaderEpoch, endOffset, isDamaged }) => {
        const end = endOffset === 0 ? "is empty" : `ends at offset ${endOffset} in epoch ${leaderEpoch}`;
        return `node ${node} ${end}${isDamaged ? " (damaged)" : ""}`;
      });
      const silent = silentReplicas.map((node) => `node ${node} does not answer`);
      out.note(
        `${topic}-${partition}: ${[...ends, ...silent].join(", ")}. ${winner === null ? "No replica" : `Node ${winner}`} would lead`,
      );
    }
  } catch (error) {
    if (!(error instanceof CommandFailed)) throw error;
    out.note(`Cannot show which replicas would lead: ${error.message}`);
  }
}
