/** The facts and the findings about share groups. */
import { type Finding, fix, type Rules, type Sample, sampleOf, sampleText, wordOf } from "../diagnosis/mod.ts";
import { localQueueIds } from "./lag.ts";
import type { QueueServices } from "./services.ts";

type QueueProblems = Sample<{ readonly groupId: string; readonly cause: string }>;

export interface QueueFacts {
  /** Among the share groups that this node coordinates. */
  readonly unusableDeadLetterTopics: QueueProblems;
  /** Among the partitions that this node leads, like the next one. */
  readonly failingDeadLetters: QueueProblems;
  /** The cause is the name of a partition in which too many records wait. */
  readonly fullPartitions: QueueProblems;
}

export const queueRules: Rules<{ readonly queues: QueueFacts }> = { ofBroker: [queueFindings] };

export function queueFacts(services: QueueServices): QueueFacts {
  const { shares } = services;
  const { blocked, full } = shares.stats();
  const isUsable = (groupId: string) => shares.deadLetterTopicOf(groupId).ok;
  const unusable = localQueueIds(services).flatMap((groupId) => {
    const topic = shares.deadLetterTopicOf(groupId);
    return topic.ok ? [] : [{ groupId, cause: topic.message }];
  });
  // The coordinator reports the groups whose topic cannot be used at all.
  const failing = new Map(blocked.filter(({ groupId }) => isUsable(groupId)).map(({ groupId, problem }) => [groupId, problem]));
  return {
    unusableDeadLetterTopics: sampleOf(unusable),
    failingDeadLetters: sampleOf(Array.from(failing, ([groupId, cause]) => ({ groupId, cause }))),
    fullPartitions: sampleOf(full.map(({ groupId, topic, partition }) => ({ groupId, cause: `${topic}:${partition}` }))),
  };
}

function* queueFindings({ id, queues }: { readonly id: number; readonly queues: QueueFacts }): Iterable<Finding> {
  const { unusableDeadLetterTopics, failingDeadLetters, fullPartitions } = queues;
  for (const { count, examples } of [unusableDeadLetterTopics, failingDeadLetters].filter(({ count }) => count > 0)) {
    const { groupId, cause } = examples[0]!;
    yield {
      id: "dead-letters-blocked",
      severity: "warning",
      nodes: [id],
      problem: `The dead letters of ${
        sampleText({ count, examples: examples.map(({ groupId }) => groupId) }, "queue")
      } have to wait. ${cause}`,
      impact: 'No record is lost. A partition stops when "share.partition.max.waiting.records" of its records wait',
      fixes: [
        examples === failingDeadLetters.examples
          ? fix("Remove the cause, and check the result", `barnabas queue describe ${wordOf(groupId)}`)
          : fix(
            "Create or mark the dead-letter topic. For another one, add --dead-letters TOPIC",
            `barnabas queue create ${wordOf(groupId)}`,
          ),
      ],
    };
  }
  if (fullPartitions.count === 0) return;
  const group = wordOf(fullPartitions.examples[0]!.groupId);
  const examples = fullPartitions.examples.map(({ groupId, cause }) => `${cause} of ${groupId}`);
  yield {
    id: "queue-full",
    severity: "warning",
    nodes: [id],
    problem: `Queues have reached their limit of waiting records in ${sampleText({ ...fullPartitions, examples }, "partition")}`,
    impact: "Newer records are not delivered until some of those that wait for a retry, their timestamp or the dead-letter topic are done",
    fixes: [
      fix("See what the records wait for", `barnabas queue describe ${group}`),
      fix(
        "Raise the limit. The memory of the node limits it too",
        `barnabas config set group/${group} share.partition.max.waiting.records=100000`,
      ),
    ],
  };
}
