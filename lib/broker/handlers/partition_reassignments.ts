/**
 * AlterPartitionReassignments, versions 0-1, and ListPartitionReassignments, version 0 (KIP-455).
 * - A new target replaces a running move. A null target cancels it, and returns to the replicas before the first of these moves.
 * - Unlike in Kafka, a cancellation is never refused. It stays in the list until the original replicas can continue alone.
 */
import { AlterPartitionReassignments, errorCode, ListPartitionReassignments } from "../../protocol/mod.ts";
import { isMoving, newReplicas } from "../../state/mod.ts";
import { onCluster } from "../security/access/rules.ts";
import { type AnyHandler, handler } from "../handler.ts";

export const partitionReassignments: readonly AnyHandler[] = [
  handler({
    api: AlterPartitionReassignments,
    access: onCluster("alter"),
    budgetMs: ({ timeoutMs }) => timeoutMs,
    async handle({ topics, allowReplicationFactorChange }, { services: { controller }, deadline }) {
      const keepsReplicationFactor = !allowReplicationFactorChange;
      const changes = topics.flatMap(({ name, partitions }) =>
        partitions.map(({ partitionIndex, replicas }) => ({ topic: name, partition: partitionIndex, replicas, keepsReplicationFactor }))
      );
      const rows = changes.length === 0 ? [] : await controller.reassignPartitions(changes, deadline);
      let next = 0;
      const responses = topics.map(({ name, partitions }) => ({
        name,
        partitions: partitions.map(({ partitionIndex }) => {
          const row = rows[next++]!;
          const errorMessage = row.ok || row.error === "NO_REASSIGNMENT_IN_PROGRESS" ? null : row.message; // As in Kafka.
          return { partitionIndex, errorCode: row.ok ? 0 : errorCode(row.error), errorMessage };
        }),
      }));
      return { allowReplicationFactorChange, errorCode: 0, errorMessage: null, responses };
    },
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
    async handle(request, { services: { controller }, deadline }) {
      // With outdated metadata, a tool could conclude that a move has ended.
      if (!await controller.current(deadline)) {
        return { errorCode: errorCode("NOT_CONTROLLER"), errorMessage: "This broker cannot reach the controller", topics: [] };
      }
      const wanted = request.topics === null ? null : Map.groupBy(request.topics, ({ name }) => name);
      const topics = [...controller.image.topics.values()].flatMap(({ name, partitions }) => {
        const indexes = wanted === null ? null : new Set(wanted.get(name)?.flatMap(({ partitionIndexes }) => partitionIndexes));
        const moves = partitions.filter((image) => isMoving(image) && indexes?.has(image.partition) !== false).map((image) => ({
          partitionIndex: image.partition,
          replicas: image.replicas,
          addingReplicas: newReplicas(image),
          removingReplicas: image.removing ?? [],
        }));
        return moves.length === 0 ? [] : [{ name, partitions: moves }];
      });
      return { errorCode: 0, errorMessage: null, topics };
    },
    refuse: (_request, error, errorMessage) => ({ errorCode: errorCode(error), errorMessage, topics: [] }),
  }),
];
