/** `barnabas cluster elect-leaders`: makes the preferred replicas the leaders of their partitions. Source: KIP-460. */
import { confirm, listed } from "../framework/confirm.ts";
import { command } from "../framework/declare.ts";
import { settle } from "../framework/outcomes.ts";
import { chosenPartitions, partitionText, withoutLeader } from "../partitions.ts";

export const electLeaders = command({
  name: "elect-leaders",
  summary: "make preferred replicas the leaders of their partitions",
  details: `The preferred leader of a partition is the first in its list of replicas. Barnabas elects it by itself, some
seconds after it is in sync again.

With --lose-records, any available replica becomes the leader of a partition without a leader. Use this only if
the other replicas cannot return: records that this replica does not have are lost, even acknowledged ones.`,
  connects: true,
  isDestructive: true,
  json: "an array of topic, partition, ok, or error and message",
  flags: {
    "lose-records": { type: "boolean", help: "elect available replicas of partitions without a leader, which loses acknowledged records" },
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
