/** Describes the changes of each administrative API for the audit log. Leaves out the values of settings and credentials. */
import {
  AddRaftVoter,
  AlterClientQuotas,
  AlterConfigs,
  AlterPartitionReassignments,
  AlterShareGroupOffsets,
  AlterUserScramCredentials,
  type Api,
  CreateAcls,
  CreatePartitions,
  CreateTopics,
  DeleteAcls,
  DeleteGroups,
  DeleteRecords,
  DeleteShareGroupOffsets,
  DeleteTopics,
  ElectLeaders,
  errorName,
  ExportUsers,
  ImportRecords,
  ImportSharePositions,
  ImportUsers,
  IncrementalAlterConfigs,
  OffsetDelete,
  RemoveRaftVoter,
  UnregisterBroker,
  UpdateFeatures,
  WriteTxnMarkers,
} from "../../../protocol/mod.ts";
import type { Properties } from "../../../telemetry/mod.ts";
import { ANONYMOUS } from "../../call.ts";
import { resourceType } from "../../config_resources.ts";
import { aclFieldsOf } from "./acl_codes.ts";
import type { Asking } from "./rules.ts";

/** Returns whether this node logs the changes of a request. Without ACLs, anonymous clients could flood the log with them. */
export function isAudited({ connection, services }: Asking): boolean {
  // The node of the client logs a forwarded request, and the HTTP API logs its own operations.
  if (connection.isForwarded || connection.isInProcess) return false;
  return services.authorizer.isOn || connection.principal !== ANONYMOUS;
}

/** Returns the details of one log line for each change. */
type Describe<Request, Response> = (request: Request, response: Response) => readonly Properties[];

const entry = <Request, Response>({ key }: Api<Request, Response>, describe: NoInfer<Describe<Request, Response>>) =>
  [key, describe as Describe<unknown, unknown>] as const;

const line = (resource: string, { errorCode = 0 }: { readonly errorCode?: number }, details: Properties = {}): Properties => ({
  resource,
  ...details,
  ...errorCode === 0 ? {} : { error: errorName(errorCode) },
});

interface ConfigResource {
  readonly resourceType: number;
  readonly resourceName: string;
}

/** The response has the order of the request. */
function configChanges(
  { resources }: { readonly resources: readonly (ConfigResource & { readonly configs: readonly { readonly name: string }[] })[] },
  { responses }: { readonly responses: readonly { readonly errorCode: number }[] },
): readonly Properties[] {
  return resources.map(({ resourceType: code, resourceName, configs }, at) =>
    line(`${resourceType(code) ?? code}:${resourceName}`, responses[at]!, { settings: configs.map(({ name }) => name) })
  );
}

const CHANGES: ReadonlyMap<number, Describe<unknown, unknown>> = new Map([
  entry(CreateTopics, (_request, { topics }) => topics.map((row) => line(`topic:${row.name}`, row))),
  entry(DeleteTopics, (_request, { responses }) => responses.map((row) => line(`topic:${row.name ?? row.topicId}`, row))),
  entry(CreatePartitions, (_request, { results }) => results.map((row) => line(`topic:${row.name}`, row))),
  entry(
    DeleteRecords,
    (_request, { topics }) =>
      topics.flatMap(({ name, partitions }) =>
        partitions.map((row) => line(`topic:${name}`, row, { partition: row.partitionIndex, logStartOffset: Number(row.lowWatermark) }))
      ),
  ),
  entry(UnregisterBroker, ({ brokerId }, response) => [line(`broker:${brokerId}`, response)]),
  entry(AlterConfigs, configChanges),
  entry(IncrementalAlterConfigs, configChanges),
  entry(DeleteGroups, (_request, { results }) => results.map((row) => line(`group:${row.groupId}`, row))),
  entry(
    AlterShareGroupOffsets,
    ({ groupId }, response) =>
      response.errorCode !== 0
        ? [line(`group:${groupId}`, response)]
        : response.responses.flatMap(({ topicName, partitions }) =>
          partitions.map((row) => line(`group:${groupId}`, row, { topic: topicName, partition: row.partitionIndex }))
        ),
  ),
  entry(
    DeleteShareGroupOffsets,
    ({ groupId }, response) =>
      response.errorCode !== 0
        ? [line(`group:${groupId}`, response)]
        : response.responses.map((row) => line(`group:${groupId}`, row, { topic: row.topicName })),
  ),
  entry(
    OffsetDelete,
    ({ groupId }, response) =>
      response.errorCode !== 0
        ? [line(`group:${groupId}`, response)]
        : response.topics.flatMap(({ name, partitions }) =>
          partitions.map((row) => line(`group:${groupId}`, row, { topic: name, partition: row.partitionIndex }))
        ),
  ),
  entry(
    ElectLeaders,
    (_request, response) =>
      response.errorCode
        ? [line("cluster", response)]
        : response.replicaElectionResults.flatMap(({ topic, partitionResult }) =>
          partitionResult.map((row) => line(`topic:${topic}`, row, { partition: row.partitionId }))
        ),
  ),
  entry(AddRaftVoter, ({ voterId }, response) => [line("cluster", response, { voter: voterId })]),
  entry(RemoveRaftVoter, ({ voterId }, response) => [line("cluster", response, { voter: voterId })]),
  entry(
    AlterPartitionReassignments,
    ({ topics }, { responses }) =>
      responses.flatMap(({ name, partitions }, at) =>
        partitions.map((row, place) =>
          line(`topic:${name}`, row, { partition: row.partitionIndex, replicas: topics[at]!.partitions[place]!.replicas })
        )
      ),
  ),
  entry(
    WriteTxnMarkers,
    (_request, { markers }) =>
      markers.flatMap(({ producerId, topics }) =>
        topics.flatMap(({ name, partitions }) =>
          partitions.map((row) => line(`topic:${name}`, row, { partition: row.partitionIndex, producerId: String(producerId) }))
        )
      ),
  ),
  entry(
    UpdateFeatures,
    ({ featureUpdates }, response) => featureUpdates.map((one) => line(`feature:${one.feature}`, response, { level: one.maxVersionLevel })),
  ),
  entry(
    CreateAcls,
    ({ creations }, { results }) =>
      creations.map((one, at) => line("acl", results[at]!, { acl: aclFieldsOf({ ...one, patternType: one.resourcePatternType }) })),
  ),
  entry(
    DeleteAcls,
    (_request, { filterResults }) =>
      filterResults.flatMap((result) =>
        result.errorCode !== 0 ? [line("acl", result)] : result.matchingAcls.map((row) => line("acl", row, { acl: aclFieldsOf(row) }))
      ),
  ),
  entry(AlterUserScramCredentials, ({ upsertions }, { results }) => {
    const set = new Set(upsertions.map(({ name }) => name));
    return results.map((row) => line(`user:${row.user}`, row, { credentials: set.has(row.user) ? "set" : "deleted" }));
  }),
  entry(ExportUsers, (_request, response) => [line("cluster", response)]),
  entry(ImportUsers, ({ credentials }, response) => credentials.map(({ user }) => line(`user:${user}`, response, { credentials: "set" }))),
  // A mirror repeats the request in each round.
  entry(ImportSharePositions, ({ groupId, positions }, response) => {
    const topics = [...new Set(positions.map(({ topic }) => topic))];
    return response.isChanged || response.errorCode !== 0 ? [line(`group:${groupId}`, response, { topics })] : [];
  }),
  // An import has many requests for each partition. The last one has no records.
  entry(ImportRecords, ({ topic, partition, offset, records, logStartOffset }, response) => {
    return records.length === 0 ? [line(`topic:${topic}`, response, { partition, logStartOffset, logEndOffset: offset })] : [];
  }),
  entry(AlterClientQuotas, (request, { entries }) => {
    const changes = new Map(request.entries.map(({ entity, ops }) => [JSON.stringify(entity), ops]));
    return entries.map((row) => line("quota", row, { entity: row.entity, changes: changes.get(JSON.stringify(row.entity)) }));
  }),
]);

/** Returns null for an API that changes nothing, or only does the daily work of producers and consumers. */
export const changesOf = (apiKey: number): Describe<unknown, unknown> | null => CHANGES.get(apiKey) ?? null;
