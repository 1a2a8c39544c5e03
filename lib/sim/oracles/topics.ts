/**
 * Checks that clients see the effects of confirmed topic changes: creation, deletion, added partitions and new settings. A missing topic is
 * treated as having 0 partitions. See `register.ts` for the rules on reads that overlap a change.
 */
import type { Changed, History, Oracle } from "../history.ts";
import { changesOf, configsOf, eventsOf, happensBefore, latestEffectAt } from "./facts.ts";
import { impossibleReads, initialWrite, type Write } from "./register.ts";

const writeOf = <Value>(change: Changed, value: Value): Write<Value> => ({
  value,
  invokedAt: change.invokedAt,
  completedAt: latestEffectAt(change),
  isCertain: change.outcome === "ok",
});

/** Returns the topics that a client of this history has created. The initial state of other topics is unknown, so they are not checked. */
const topicsOf = (history: History): ReadonlySet<string> => new Set(changesOf(history, "createTopic").map(({ topic }) => topic));

const LIFECYCLE: ReadonlySet<string> = new Set(["createTopic", "deleteTopic", "createPartitions"]);

export const topicLists: Oracle = (history) => {
  const lists = eventsOf(history, "listed");
  const changes = eventsOf(history, "changed").filter(({ change, outcome }) => outcome !== "failed" && LIFECYCLE.has(change));
  return [...topicsOf(history)].flatMap((topic) => {
    const writes = changes.filter((change) => change.topic === topic)
      .map((change) => writeOf(change, change.change === "deleteTopic" ? 0 : change.partition));
    const reads = lists.map(({ client, invokedAt, completedAt, topics }) => ({
      client,
      invokedAt,
      completedAt,
      value: topics[topic] ?? 0,
    }));
    return impossibleReads([initialWrite(0), ...writes], reads).map(({ read, why }) =>
      `${topic}: ${read.client} saw ${read.value} partitions at ${read.completedAt}, but ${why}`
    );
  });
};

/**
 * Checks that creations and deletions of a topic alternate. There must be a deletion between two successful creations, and a creation
 * between two successful deletions.
 */
export const topicLifecycle: Oracle = (history) => [
  ...withoutOpposite(changesOf(history, "createTopic"), changesOf(history, "deleteTopic")),
  ...withoutOpposite(changesOf(history, "deleteTopic"), changesOf(history, "createTopic")),
];

function withoutOpposite(kind: readonly Changed[], other: readonly Changed[]): readonly string[] {
  const problems: string[] = [];
  for (const [topic, all] of Map.groupBy(kind.filter(({ outcome }) => outcome === "ok"), (change) => change.topic)) {
    const between = other.filter((change) => change.topic === topic);
    for (const first of all) {
      for (const second of all) {
        if (first === second || !happensBefore(first, second)) continue;
        if (between.some((change) => latestEffectAt(change) > first.invokedAt && change.invokedAt < second.completedAt)) continue;
        problems.push(
          `${topic}: ${first.change} was acknowledged at ${first.completedAt} and again at ${second.completedAt}, without the opposite change between them`,
        );
      }
    }
  }
  return problems;
}

/** Checks that clients see confirmed changes of topic settings. An unset setting is treated as the empty string. */
export const topicConfigs: Oracle = (history) => {
  const problems: string[] = [];
  const changes = eventsOf(history, "changed").filter(({ outcome }) => outcome !== "failed");
  const created = topicsOf(history);
  for (const [topic, reads] of Map.groupBy(eventsOf(history, "described"), (event) => event.topic)) {
    if (!created.has(topic)) continue;
    const own = changes.filter((change) => change.topic === topic);
    const names = new Set([
      ...own.flatMap(({ detail }) => [...configsOf(detail).keys()]),
      ...reads.flatMap(({ configs }) => Object.keys(configs)),
    ]);
    for (const name of names) {
      const writes = own.flatMap((change) => {
        const value = configsOf(change.detail).get(name);
        if (change.change === "createTopic" || change.change === "deleteTopic") return [writeOf(change, value ?? "")];
        return change.change === "alterConfig" && value !== undefined ? [writeOf(change, value)] : [];
      });
      const observed = reads.map(({ client, invokedAt, completedAt, configs }) => ({
        client,
        invokedAt,
        completedAt,
        value: configs[name] ?? "",
      }));
      for (const { read, why } of impossibleReads([initialWrite(""), ...writes], observed)) {
        problems.push(`${topic}: ${read.client} saw that ${name} is "${read.value}" at ${read.completedAt}, but ${why}`);
      }
    }
  }
  return problems;
};
