/** Operations on the leaders and in-sync replicas of all partitions: find partitions with missing replicas, and hold elections. */
import { z } from "@hono/zod-openapi";
import { bestLog, isUnderReplicated, type MetadataImage, type PartitionToElect } from "../../../state/mod.ts";
import type { AdminContext } from "../../context.ts";
import {
  type Api,
  field,
  flag,
  kafkaProblem,
  logStates,
  nextCursor,
  onCluster,
  orNull,
  pageByText,
  pageQuery,
  partitionIndex,
  partitionSortKey,
  PartitionView,
  partitionView,
  ProblemBody,
  Refused,
  topicName,
  visibleTopic,
} from "../../../http/api/mod.ts";

const tag = "cluster";
const PARTITIONS_AT_ONCE_MAX = 10_000;

export const UnderReplicatedPage = z.object({
  partitions: field(z.array(PartitionView.extend({ topic: topicName })), "A page of partitions, ordered by topic and index", []),
  nextCursor,
}).openapi("UnderReplicatedPage");

const Partition = z.strictObject({ topic: topicName, partition: partitionIndex });

const ChosenPartitions = z.strictObject({
  partitions: z.array(Partition).min(1).max(PARTITIONS_AT_ONCE_MAX).optional()
    .openapi({ description: "Default: all partitions that need an election", examples: [[{ topic: "orders", partition: 0 }]] }),
}).openapi("ChosenPartitions");

const NewElections = z.strictObject({
  ...ChosenPartitions.shape,
  loseRecords: flag(
    "Elects the running replica with the best log in partitions without a leader. All records that this replica does not have are lost, even acknowledged ones",
    false,
  ).optional(),
}).openapi("NewElections");

export const Elections = z.object({
  results: field(
    z.array(z.object({
      topic: topicName,
      partition: partitionIndex,
      leader: field(z.int().nullable(), "The new leader; null if there was no election", 1),
      problem: orNull(ProblemBody, "Reason why there was no election; null if there was one"),
    })),
    "One row for each partition of the request, or for each election if the request has no partitions",
    [],
  ),
}).openapi("Elections");

const ReplicaLog = z.object({
  node: field(z.int(), "Id of the node", 1),
  leaderEpoch: field(z.int(), "Leader epoch of the last record; -1 if there is none. A later epoch wins", 4),
  endOffset: field(z.int(), "Offset after the last record. Within one epoch, the longer log wins", 1000),
  isDamaged: flag("Whether earlier records may be damaged or missing", false),
});

export const ElectionPreview = z.object({
  partitions: field(
    z.array(z.object({
      topic: topicName,
      partition: partitionIndex,
      winner: field(z.int().nullable(), "The replica that would be elected; null if none runs, or one that runs has not answered", 1),
      logs: field(z.array(ReplicaLog), "The replicas that have answered", []),
      silentReplicas: field(z.array(z.int()), "The replicas that have not answered. Records that only they have would be lost", [3]),
    })),
    "One row for each of the chosen partitions that has no leader",
    [],
  ),
}).openapi("ElectionPreview");

function previewOf(image: MetadataImage, { topic, partition, comparison }: PartitionToElect) {
  const state = image.topics.get(topic)?.partitions[partition];
  if (state?.leader !== -1 || comparison === undefined) return [];
  const logs = comparison.logs.map(({ id, epoch, endOffset, isDamaged }) => ({ node: id, leaderEpoch: epoch, endOffset, isDamaged }));
  const silentReplicas = state.replicas.filter((id) => !logs.some(({ node }) => node === id));
  const winner = bestLog(image, state, comparison, true);
  return [{ topic, partition, winner, logs: logs.sort((a, b) => a.node - b.node), silentReplicas }];
}

export function leaderRoutes(api: Api, { services }: AdminContext): void {
  const { controller } = services;

  api.add({
    method: "get",
    path: "/v1/under-replicated-partitions",
    id: "listUnderReplicatedPartitions",
    tag,
    summary: "List partitions with missing replicas",
    description: "Partitions with a replica that is not in sync. Contains all partitions without a leader. Empty in a healthy cluster.",
    query: pageQuery,
    access: "filtered",
    answer: UnderReplicatedPage,
    answers: { 200: "A page of partitions" },
  }, async ({ query, caller, deadline }) => {
    const found = [...controller.image.topics.values()].flatMap((image) =>
      image.partitions.filter(isUnderReplicated).map((partition) => ({
        topic: image.name,
        image,
        partition,
      }))
    ).filter(visibleTopic(services.authorizer, caller));
    const { rows, nextCursor } = pageByText(
      found,
      ({ topic, partition }) => partitionSortKey(topic, partition.partition),
      query,
    );
    const logs = await logStates(services, [...new Set(rows.map(({ image }) => image))], deadline);
    const partitions = rows.map(({ topic, image, partition }) => ({ topic, ...partitionView(image, partition, logs, services) }));
    return { status: 200, body: { partitions, nextCursor } };
  });
  electionRoutes(api, controller);
}

function electionRoutes(api: Api, controller: AdminContext["services"]["controller"]): void {
  api.add({
    method: "post",
    path: "/v1/elections/preview",
    id: "previewElections",
    tag,
    summary: "Compare the logs of partitions without a leader",
    description: "Shows where each running replica's log ends, and which one an election with `loseRecords` would choose. Changes nothing.",
    body: ChosenPartitions,
    access: [onCluster("alter")],
    worksReadOnly: true,
    answer: ElectionPreview,
    answers: { 200: "The logs" },
  }, async ({ body: { partitions = null }, deadline }) => {
    await controller.catchUp(deadline);
    const compared = await controller.compareLogs(partitions, deadline);
    return { status: 200, body: { partitions: compared.flatMap((one) => previewOf(controller.image, one)) } };
  });

  api.add({
    method: "post",
    path: "/v1/elections",
    id: "electLeaders",
    tag,
    summary: "Elect partition leaders",
    description:
      "Makes the preferred replicas the leaders of their partitions. The cluster does this by itself some seconds after they are in sync " +
      "again. With `loseRecords`, elects leaders for partitions that have none, which loses acknowledged records: use this only if the other " +
      "replicas cannot return.",
    body: NewElections,
    access: [onCluster("alter")],
    audited: ({ body }) => ({ partitionCount: body.partitions?.length ?? "all", loseRecords: body.loseRecords ?? false }),
    answer: Elections,
    answers: { 200: "All requested elections were held", 207: "Some partitions had no election; see their rows" },
    problems: [404, 507],
  }, async ({ body: { partitions = null, loseRecords = false }, deadline }) => {
    const elections = await controller.electLeaders(partitions, loseRecords, deadline);
    const only = partitions?.length === 1 ? elections[0]!.row : null;
    if (only?.ok === false) throw new Refused(only.error, only.message);
    const results = elections.map(({ topic, partition, row }) => ({
      topic,
      partition,
      leader: row.ok ? row.value.leader : null,
      problem: row.ok ? null : kafkaProblem(row.error, row.message),
    }));
    return { status: results.some(({ problem }) => problem !== null) ? 207 : 200, body: { results } };
  });
}
