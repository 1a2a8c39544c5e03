/** `barnabas topic list`: lists topics with their partition counts and the state of their replicas. */
import type { TopicView } from "../../client/mod.ts";
import { isOffline } from "../cluster/impaired.ts";
import { command } from "../framework/declare.ts";
import { SIZE_COLUMNS, sizeCells, sizesOf, topicSizes } from "./sizes.ts";

export const list = command({
  name: "list",
  summary: "list topics",
  details: "The sizes are those of one replica. The total size includes the records of a tiered topic that have left the disks.",
  connects: true,
  json: "an array of name, topicId, isInternal, partitions, replicationFactor, underReplicated, offline, sizeBytes (local), totalSizeBytes",
  flags: { "internal": { type: "boolean", help: "include internal topics such as __consumer_offsets" } },
  arguments: { pattern: { label: "PATTERN", help: 'only topics that match; "*" matches any text', optional: true, completes: "topic" } },
  examples: [
    { command: "barnabas topic list", does: "all topics of the broker on this machine" },
    { command: "barnabas topic list 'orders-*' --json", does: "matching topics, for a program" },
  ],
  async run(context, { flags, args }) {
    const { clients, out } = context;
    const admin = await clients.admin();
    const fits = matcher(args.pattern ?? "*");
    const views = (await admin.listTopics({ internal: flags.internal })).filter(({ name }) => fits(name))
      .toSorted((a, b) => a.name < b.name ? -1 : 1);
    const sizes = await topicSizes(context, args.pattern?.split("*")[0] ?? "", flags.internal);
    const topics = views.map((view) => ({ ...summaryOf(view), ...sizesOf(sizes.get(view.name)) }));
    await out.result(topics, () =>
      out.table(
        [{ title: "TOPIC" }, { title: "PARTITIONS", align: "right" }, { title: "REPLICAS", align: "right" }, ...SIZE_COLUMNS, {
          title: "TROUBLE",
        }],
        topics.map(({ name, partitions, replicationFactor, underReplicated, offline, ...rest }) => [
          name,
          partitions,
          replicationFactor,
          ...sizeCells(rest),
          [...(offline > 0 ? [`${offline} offline`] : []), ...(underReplicated > 0 ? [`${underReplicated} under-replicated`] : [])].join(
            ", ",
          ),
        ]),
      ));
    if (topics.length === 0 && !out.isJson) out.note("No topics found");
  },
});

/** Returns what `barnabas topic list` shows about a topic. */
export function summaryOf({ name, topicId, isInternal, partitions }: TopicView) {
  return {
    name,
    topicId,
    isInternal,
    partitions: partitions.length,
    replicationFactor: Math.max(0, ...partitions.map(({ replicas }) => replicas.length)),
    underReplicated: partitions.filter(({ isr, replicas }) => isr.length < replicas.length).length,
    offline: partitions.filter(isOffline).length,
  };
}

/** Returns a function that tests whether a name matches the pattern. `*` matches any text; all other characters are literal. */
export function matcher(pattern: string): (name: string) => boolean {
  const parts = pattern.split("*").map((part) => part.replace(/[^\w-]/g, "\\$&"));
  const expression = new RegExp(`^${parts.join("[^]*")}$`);
  return (name) => expression.test(name);
}
