/**
 * Adds admin requests and their outcomes to the history of the run. A request that the client library sends several times is recorded
 * several times.
 */
import {
  CreatePartitions,
  CreateTopics,
  DeleteGroups,
  DeleteRecords,
  DeleteTopics,
  DescribeConfigs,
  type Draft,
  IncrementalAlterConfigs,
  type Infer,
} from "../../protocol/mod.ts";
import type { Changed, RequestOutcome } from "../history.ts";
import type { Client } from "./client.ts";
import { recordLogStart } from "./plain_requests.ts";
import { outcomeOf, recorders } from "./recorded_cluster.ts";

const TOPIC = 2;
/** Value of `configSource` for a setting that is set on the topic itself. */
const TOPIC_SOURCE = 1;

type Change = Pick<Changed, "change" | "topic" | "partition" | "detail">;

/**
 * Starts recording one admin change, for example a topic creation. Call `complete` on the returned object to add the change to the history
 * with its outcome.
 */
function startChange(client: Client, change: Change) {
  const complete = client.invoke((invocation) => ({ ...invocation, kind: "changed", ...change, outcome: "unknown" }));
  return {
    topic: change.topic,
    partition: change.partition,
    detail: change.detail,
    complete: (outcome: RequestOutcome, detail = change.detail) => {
      complete((invocation) => ({ ...invocation, kind: "changed", ...change, detail, outcome }));
      if (outcome === "ok") client.context.count("changed");
    },
  };
}

type PendingChange = ReturnType<typeof startChange>;

/**
 * Returns a function that records the outcome of an admin request in the history, based on each topic's error code.
 * @param codeOf returns a topic's error code, or undefined if the response does not contain the topic.
 */
function byTopic<Reply>(changes: readonly PendingChange[], codeOf: (reply: Reply, topic: string) => number | undefined) {
  return {
    replied: (reply: Reply) => {
      for (const { topic, complete } of changes) {
        const code = codeOf(reply, topic);
        complete(code === undefined ? "unknown" : outcomeOf(code));
      }
    },
    failed: (outcome: RequestOutcome) => changes.forEach(({ complete }) => complete(outcome)),
  };
}

function createTopics(client: Client, { topics }: Draft<typeof CreateTopics.request>) {
  const changes = topics.map(({ name, numPartitions, configs }) => {
    const detail = configs.map((config) => `${config.name}=${config.value}`).join(" ");
    return startChange(client, { change: "createTopic", topic: name, partition: numPartitions, detail });
  });
  return byTopic(
    changes,
    (reply: Infer<typeof CreateTopics.response>, topic) => reply.topics.find(({ name }) => name === topic)?.errorCode,
  );
}

function deleteTopics(client: Client, { topics }: Draft<typeof DeleteTopics.request>) {
  const changes = (topics ?? []).map(({ name }) =>
    startChange(client, { change: "deleteTopic", topic: name ?? "", partition: 0, detail: "" })
  );
  return byTopic(
    changes,
    ({ responses }: Infer<typeof DeleteTopics.response>, topic) => responses.find(({ name }) => name === topic)?.errorCode,
  );
}

function createPartitions(client: Client, { topics }: Draft<typeof CreatePartitions.request>) {
  const changes = topics.map(({ name, count }) =>
    startChange(client, { change: "createPartitions", topic: name, partition: count, detail: "" })
  );
  return byTopic(
    changes,
    ({ results }: Infer<typeof CreatePartitions.response>, topic) => results.find(({ name }) => name === topic)?.errorCode,
  );
}

/** Records changes of topic configs in the history as `name=value`. A removed config is recorded with an empty value. */
function alterConfigs(client: Client, { resources }: Draft<typeof IncrementalAlterConfigs.request>) {
  const changes = resources.filter(({ resourceType }) => resourceType === TOPIC).map(({ resourceName, configs }) => {
    const detail = configs.map(({ name, value }) => `${name}=${value ?? ""}`).join(" ");
    return startChange(client, { change: "alterConfig", topic: resourceName, partition: 0, detail });
  });
  return byTopic(
    changes,
    ({ responses }: Infer<typeof IncrementalAlterConfigs.response>, topic) =>
      responses.find(({ resourceName }) => resourceName === topic)?.errorCode,
  );
}

function describeConfigs(client: Client) {
  const invokedAt = client.world.now;
  return {
    replied({ results }: Infer<typeof DescribeConfigs.response>) {
      for (const { resourceType, resourceName, errorCode, configs } of results) {
        if (resourceType !== TOPIC || errorCode !== 0) continue;
        const own = Object.fromEntries(
          configs.filter(({ configSource }) => configSource === TOPIC_SOURCE).map(({ name, value }) => [name, value ?? ""]),
        );
        client.observe((invocation) => ({ ...invocation, kind: "described", topic: resourceName, configs: own }), invokedAt);
      }
    },
    failed: () => {},
  };
}

/** Adds the log start offset from a DeleteRecords response to the history. Reports a violation if it is below the requested offset. */
export function recordStartAfterDeletion(
  client: Client,
  { topic, partition, requested, reported }: {
    readonly topic: string;
    readonly partition: number;
    readonly requested: number;
    readonly reported: number;
  },
  invokedAt: number,
): void {
  if (reported < requested) {
    client.world.fail(`log-start: ${topic}-${partition} starts at ${reported} after the deletion of all records below ${requested}`);
  }
  recordLogStart(client, topic, partition, reported, invokedAt);
}

function deleteRecords(client: Client, { topics }: Draft<typeof DeleteRecords.request>) {
  const invokedAt = client.world.now;
  const changes = topics.flatMap(({ name, partitions }) =>
    partitions.map(({ partitionIndex, offset }) =>
      startChange(client, { change: "deleteRecords", topic: name, partition: partitionIndex, detail: String(offset) })
    )
  );
  return {
    replied({ topics }: Infer<typeof DeleteRecords.response>) {
      for (const { topic, partition, detail, complete } of changes) {
        const row = topics.find(({ name }) => name === topic)?.partitions.find(({ partitionIndex }) => partitionIndex === partition);
        if (row?.errorCode === 0) {
          recordStartAfterDeletion(client, { topic, partition, requested: Number(detail), reported: row.lowWatermark }, invokedAt);
          complete("ok", detail === "-1" ? String(row.lowWatermark) : detail);
        } else complete(row === undefined ? "unknown" : outcomeOf(row.errorCode));
      }
    },
    failed: (outcome: RequestOutcome) => changes.forEach(({ complete }) => complete(outcome)),
  };
}

function deleteGroups(client: Client, { groupsNames }: Draft<typeof DeleteGroups.request>) {
  const changes = groupsNames.map((topic) => startChange(client, { change: "deleteGroup", topic, partition: 0, detail: "" }));
  return byTopic(
    changes,
    ({ results }: Infer<typeof DeleteGroups.response>, group) => results.find(({ groupId }) => groupId === group)?.errorCode,
  );
}

export const ADMIN_RECORDERS = recorders([
  [CreateTopics, createTopics],
  [DeleteTopics, deleteTopics],
  [CreatePartitions, createPartitions],
  [IncrementalAlterConfigs, alterConfigs],
  [DescribeConfigs, describeConfigs],
  [DeleteRecords, deleteRecords],
  [DeleteGroups, deleteGroups],
]);
