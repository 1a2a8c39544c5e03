/** `barnabas topic list`: lists topics with their partition counts and the state of their replicas. */
import type { TopicView } from "../../client/mod.ts";
import { isOffline } from "../cluster/impaired.ts";
import { command } from "../framework/declare.ts";

export const list = command({
  name: "list",
  summary: "list topics",
  connects: true,
  json: "an array of name, topicId, isInternal, partitions, replicationFactor, underReplicated, offline",
  flags: { "internal": { type: "boolean", help: "include internal topics such as __consumer_offsets" } },
  arguments: { pattern: { label: "PATTERN", help: 'only topics that match; "*" matches any text', optional: true, completes: "topic" } },
  examples: [
    { command: "barnabas topic list", does: "all topics of the broker on this machine" },
    { command: "barnabas topic list 'orders-*' --json", does: "matching topics, for a program" },
  ],
  async run({ clients, out }, { flags, args }) {
    const admin = await clients.admin();
    const fits = matcher(args.pattern ?? "*");
    const topics = (await admin.listTopics({ internal: flags.internal })).filter(({ name }) => fits(name))
      .toSorted((a, b) => a.name < b.name ? -1 : 1).map(summaryOf);
    await out.result(topics, () =>
      out.table(
        [{ title: "TOPIC" }, { title: "PARTITIONS", align: "right" }, { title: "REPLICAS", align: "right" }, { title: "TROUBLE" }],
        topics.map(({ name, partitions, replicationFactor, underReplicated, offline }) => [
          name,
          partitions,
          replicationFactor,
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
