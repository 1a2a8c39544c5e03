/**
 * Wraps a client's connection pool, so that requests and their outcomes are added to the history. Each retry gets its own entry, because
 * the original request may still reach the broker later.
 */
import { type Cluster, KafkaError } from "../../client/mod.ts";
import {
  type AnyApi,
  ConsumerGroupHeartbeat,
  ConsumerProtocolAssignment,
  decodePart,
  type Draft,
  errorName,
  type Infer,
  type KafkaErrorName,
  OffsetCommit,
  OffsetFetch,
  Reader,
  SyncGroup,
  toNumberOrInfinity,
} from "../../protocol/mod.ts";
import type { RequestOutcome } from "../history.ts";
import type { Client } from "./client.ts";

/** Adds one request to the history when its outcome is known. Either `replied` or `failed` is called, and only once. */
export interface RequestRecorder<Reply> {
  /** Replacement for the original request, if any. It is tagged with a unique string, so that the simulator can find its data on disk. */
  readonly request?: unknown;
  replied(reply: Reply): void;
  failed(outcome: RequestOutcome): void;
}

/** Functions that create the `RequestRecorder` of a request, by Kafka API key. Requests of all other APIs are not added to the history. */
type Recorders = ReadonlyMap<number, (client: Client, request: never) => RequestRecorder<never>>;

/** Offset commits that take longer than this are not checked for durability, because compaction may already have removed their records. */
const NOT_COMPACTED_MS = 100;

/** After these errors, it is unknown whether the broker has executed the request. */
const UNKNOWN: ReadonlySet<KafkaErrorName> = new Set(["REQUEST_TIMED_OUT", "COORDINATOR_NOT_AVAILABLE", "UNKNOWN_SERVER_ERROR"]);

export const outcomeOf = (code: number): RequestOutcome => code === 0 ? "ok" : UNKNOWN.has(errorName(code)) ? "unknown" : "failed";

export function recordedCluster(client: Client, cluster: Cluster, recorders: Recorders = GROUP_RECORDERS): Cluster {
  const call = ((target, api: AnyApi, request, options) => {
    const recording = recorders.get(api.key)?.(client, request as never);
    const result = cluster.call(target, api as never, (recording?.request ?? request) as never, options);
    // The recorder must get the response before the caller does. Otherwise the caller could send its next request before this one is
    // recorded as complete.
    if (recording !== undefined) {
      result.then(
        (reply) => recording.replied(reply as never),
        (error: unknown) => recording.failed(error instanceof KafkaError && !error.isOutcomeUnknown ? "failed" : "unknown"),
      );
    }
    return result;
  }) as Cluster["call"];
  return {
    options: cluster.options,
    get connectionFailures() {
      return cluster.connectionFailures;
    },
    connect: (deadline) => cluster.connect(deadline),
    call,
    sendWithoutReply: (target, api, request, options) => cluster.sendWithoutReply(target, api, request, options),
    versionOf: (target, api, deadline) => cluster.versionOf(target, api, deadline),
    featureLevel: (target, name, deadline) => cluster.featureLevel(target, name, deadline),
    nodes: (deadline) => cluster.nodes(deadline),
    clusterId: (deadline) => cluster.clusterId(deadline),
    topics: (names, deadline, allowAutoCreate) => cluster.topics(names, deadline, allowAutoCreate),
    allTopics: (deadline) => cluster.allTopics(deadline),
    forgetTopic: (name) => cluster.forgetTopic(name),
    forgetNodes: () => cluster.forgetNodes(),
    hintLeader: (...hint) => cluster.hintLeader(...hint),
    coordinator: (type, key, deadline) => cluster.coordinator(type, key, deadline),
    forgetCoordinator: (type, key) => cluster.forgetCoordinator(type, key),
    retry: (deadline, attempt) => cluster.retry(deadline, attempt),
    close: () => cluster.close(),
    [Symbol.asyncDispose]: () => cluster.close(),
  };
}

function syncGroup(client: Client, request: Draft<typeof SyncGroup.request>) {
  const { groupId: group, memberId, groupInstanceId, generationId: generation } = request;
  // A static member keeps its partitions after a restart but gets a new member id (KIP-345), so only its instance id identifies it.
  const member = groupInstanceId ?? memberId;
  const complete = client.invoke(null);
  return {
    replied({ errorCode, assignment }: Infer<typeof SyncGroup.response>) {
      if (errorCode !== 0) return complete(null);
      const partitions = partitionsIn(assignment);
      complete((invocation) => ({ ...invocation, kind: "assigned", group, member, generation, partitions }));
    },
    failed: () => complete(null),
  };
}

function groupHeartbeat(client: Client, request: Draft<typeof ConsumerGroupHeartbeat.request>) {
  const { groupId: group, memberId: member, memberEpoch, topicPartitions } = request;
  const names = (topics: NonNullable<typeof topicPartitions>) =>
    topics.flatMap(({ topicId, partitions }) => partitions.map((partition) => `${topicId}/${partition}`));
  // A member that leaves gives up all partitions.
  const reported = memberEpoch < 0 ? [] : topicPartitions ? names(topicPartitions) : null;
  const event = { kind: "heartbeat", group, member, isJoining: memberEpoch === 0, reported } as const;
  const complete = client.invoke(null);
  return {
    replied({ errorCode, assignment }: Infer<typeof ConsumerGroupHeartbeat.response>) {
      const partitions = assignment ? names(assignment.topicPartitions) : null;
      complete((invocation) => ({ ...invocation, ...event, partitions, outcome: outcomeOf(errorCode) }));
    },
    failed: (outcome: RequestOutcome) => complete((invocation) => ({ ...invocation, ...event, partitions: null, outcome })),
  };
}

/** Decodes a member's assignment into a list of `topic-partition` strings. Empty bytes mean that no partitions are assigned. */
function partitionsIn(assignment: Uint8Array): readonly string[] {
  if (assignment.length === 0) return [];
  const reader = new Reader(assignment);
  const version = Math.min(reader.int16(), ConsumerProtocolAssignment.maxVersion);
  const { assignedPartitions } = decodePart(ConsumerProtocolAssignment, version, reader);
  return assignedPartitions.flatMap(({ topic, partitions }) => partitions.map((partition) => `${topic}-${partition}`));
}

/**
 * Returns the recorder for an OffsetCommit request. It tags each offset with a unique metadata string, so that the simulator can verify
 * that acknowledged commits are on disk.
 */
function offsetCommit(client: Client, request: Draft<typeof OffsetCommit.request>) {
  const { groupId: group, memberId: member, generationIdOrMemberEpoch: generation = -1 } = request;
  const invokedAt = client.world.now;
  const rows = request.topics.flatMap(({ name: topic, partitions }) =>
    partitions.map(({ partitionIndex: partition, committedOffset }) => {
      const event = {
        kind: "committed",
        group,
        member,
        generation,
        topic,
        partition,
        offset: toNumberOrInfinity(committedOffset),
      } as const;
      const complete = client.invoke((invocation) => ({ ...invocation, ...event, outcome: "unknown" }));
      const recordId = client.context.nextRecordId();
      return {
        topic,
        partition,
        recordId,
        complete: (outcome: RequestOutcome) => complete((invocation) => ({ ...invocation, ...event, outcome })),
      };
    })
  );
  let next = 0;
  const topics = request.topics.map((topic) => ({
    ...topic,
    partitions: topic.partitions.map((partition) => ({ ...partition, committedMetadata: rows[next++]!.recordId })),
  }));
  return {
    request: { ...request, topics },
    replied({ topics }: Infer<typeof OffsetCommit.response>) {
      for (const { topic, partition, recordId, complete } of rows) {
        const found = topics.find(({ name }) => name === topic)?.partitions.find(({ partitionIndex }) => partitionIndex === partition);
        const outcome = found === undefined ? "unknown" : outcomeOf(found.errorCode);
        complete(outcome);
        if (outcome !== "ok") continue;
        client.context.count("committed");
        if (client.world.now - invokedAt < NOT_COMPACTED_MS) client.expectDurable(recordId, `committed ${topic}-${partition} with`);
      }
    },
    failed: (outcome: RequestOutcome) => rows.forEach(({ complete }) => complete(outcome)),
  };
}

function offsetFetch(client: Client, { groups, groupId }: Draft<typeof OffsetFetch.request>) {
  const invokedAt = client.world.now;
  const group = groups?.[0]?.groupId ?? groupId ?? "";
  return {
    replied(reply: Infer<typeof OffsetFetch.response>) {
      const { errorCode, topics } = reply.groups[0] ?? reply;
      if (errorCode !== 0) return;
      for (const { name: topic, partitions } of topics) {
        for (const { partitionIndex: partition, committedOffset, errorCode } of partitions) {
          if (errorCode === 0) {
            client.observe(
              (invocation) => ({
                ...invocation,
                kind: "committedOffsetSeen",
                group,
                topic,
                partition,
                offset: toNumberOrInfinity(committedOffset),
              }),
              invokedAt,
            );
          }
        }
      }
    },
    failed: () => {},
  };
}

export const recorders = (all: readonly (readonly [AnyApi, unknown])[]): Recorders =>
  new Map(all.map(([api, recorder]) => [api.key, recorder as (client: Client, request: never) => RequestRecorder<never>]));

export const GROUP_RECORDERS = recorders([[SyncGroup, syncGroup], [ConsumerGroupHeartbeat, groupHeartbeat], [OffsetCommit, offsetCommit], [
  OffsetFetch,
  offsetFetch,
]]);
