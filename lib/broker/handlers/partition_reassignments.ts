/**
 * AlterPartitionReassignments, versions 0-1, and ListPartitionReassignments, version 0 (KIP-455). Replicas cannot move yet. Assigning a
 * partition to its current replicas succeeds without a change. Any other assignment gets INVALID_REPLICA_ASSIGNMENT. The list of
 * reassignments is always empty.
 */
import {
  AlterPartitionReassignments,
  type AlterPartitionReassignmentsRequest,
  errorCode,
  ListPartitionReassignments,
} from "../../protocol/mod.ts";
import { type MetadataImage, refused, type Row } from "../../state/mod.ts";
import { onCluster } from "../access/rules.ts";
import { type AnyHandler, handler } from "../handler.ts";

type PartitionRequest = AlterPartitionReassignmentsRequest["topics"][number]["partitions"][number];

export const partitionReassignments: readonly AnyHandler[] = [
  handler({
    api: AlterPartitionReassignments,
    access: onCluster("alter"),
    budgetMs: ({ timeoutMs }) => timeoutMs,
    handle: ({ topics, allowReplicationFactorChange }, { services }) => ({
      allowReplicationFactorChange,
      errorCode: 0,
      errorMessage: null,
      responses: topics.map(({ name, partitions }) => ({
        name,
        partitions: partitions.map((partition) => {
          const checked = check(name, partition, services.controller.image);
          const { partitionIndex } = partition;
          if (checked.ok) return { partitionIndex, errorCode: 0, errorMessage: null };
          return { partitionIndex, errorCode: errorCode(checked.error), errorMessage: checked.message || null };
        }),
      })),
    }),
    refuse: ({ topics }, error, errorMessage) => ({
      errorCode: errorCode(error),
      errorMessage,
      responses: topics.map(({ name, partitions }) => ({
        name,
        partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode: errorCode(error), errorMessage })),
      })),
    }),
  }),

  handler({
    api: ListPartitionReassignments,
    access: onCluster("describe"),
    budgetMs: ({ timeoutMs }) => timeoutMs,
    handle: () => ({ errorCode: 0, errorMessage: null, topics: [] }),
    refuse: (_request, error, errorMessage) => ({ errorCode: errorCode(error), errorMessage, topics: [] }),
  }),
];

function check(topic: string, { partitionIndex, replicas }: PartitionRequest, { topics, brokers }: MetadataImage): Row<null> {
  const partitions = topics.get(topic)?.partitions;
  if (partitions === undefined) return refused("UNKNOWN_TOPIC_OR_PARTITION", `Unable to find a topic named ${topic}.`);
  const current = partitions[partitionIndex]?.replicas;
  if (current === undefined) {
    return refused("UNKNOWN_TOPIC_OR_PARTITION", `Unable to find partition ${topic}:${partitionIndex}.`);
  }
  if (replicas === null) return refused("NO_REASSIGNMENT_IN_PROGRESS", "");
  const invalid = (why: string) => refused("INVALID_REPLICA_ASSIGNMENT", `The manual partition assignment includes ${why}`);
  if (replicas.length === 0) return invalid("an empty replica list.");
  const known = new Set<number>(brokers.keys());
  const unknown = replicas.find((id) => !known.has(id));
  if (unknown !== undefined) return invalid(`broker ${unknown}, but no such broker is registered.`);
  const twice = replicas.find((id, at) => replicas.indexOf(id) !== at);
  if (twice !== undefined) return invalid(`the broker ${twice} more than once.`);
  if (replicas.length === current.length && replicas.every((id, at) => id === current[at])) return { ok: true, value: null };
  return refused(
    "INVALID_REPLICA_ASSIGNMENT",
    `Cannot move partition ${topic}:${partitionIndex} from brokers ${current.join(", ")} to ${
      replicas.join(", ")
    }: moving replicas is not supported`,
  );
}
