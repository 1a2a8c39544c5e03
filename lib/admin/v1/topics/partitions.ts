/** Operations on a partition: list its producers, and delete old records. */
import { int64ToJson } from "../../../protocol/mod.ts";
import { z } from "@hono/zod-openapi";
import { deleteRecordsBefore, LATEST, type PartitionName, type Services } from "../../../broker/mod.ts";
import {
  type Api,
  checkEndIsKnown,
  count,
  field,
  int64,
  led,
  lossOfRecords,
  nextCursor,
  offset,
  OFFSET_MAX,
  onTopic,
  pageByNumber,
  pageQuery,
  partitionIndex,
  partitionParam,
  Refused,
  topicName,
  topicNamed,
} from "../../../http/api/mod.ts";
import type { Deadline } from "../../../io/mod.ts";

const params = { topic: topicName, partition: partitionParam };

export const ProducerPage = z.object({
  producers: field(
    z.array(z.object({
      producerId: count("Producer id, assigned by the broker", 1000),
      producerEpoch: field(z.int(), "Increased each time the producer id is used again", 0),
      lastSequence: field(z.int(), "Sequence number of the last record; -1 if unknown", 41),
      lastTimestamp: int64("Timestamp of the last batch, in milliseconds since 1970; -1 if unknown", 1760000000000),
      coordinatorEpoch: field(z.int(), "Epoch of the transaction coordinator; -1 if there is none", -1),
      currentTxnStartOffset: field(z.int(), "First offset of the open transaction; -1 if there is none", -1),
    })),
    "Ordered by id",
    [],
  ),
  nextCursor,
}).openapi("ProducerPage");

export const DeletedRecords = z.object({
  topic: topicName,
  partition: partitionIndex,
  startOffset: offset("New first offset"),
}).openapi("DeletedRecords");

export function partitionRoutes(api: Api, services: Services): void {
  api.add({
    method: "get",
    path: "/v1/topics/{topic}/partitions/{partition}/producers",
    id: "listProducers",
    tag: "topics",
    summary: "List producers of a partition",
    description: "Idempotent producers that have written to a partition. The broker uses this state to detect duplicate batches.",
    params,
    query: pageQuery,
    access: [onTopic("read")],
    answer: ProducerPage,
    answers: { 200: "A page of producers" },
    problems: [404],
  }, async ({ params, query, deadline }) => {
    const partition = await led(services, params, deadline);
    const { rows, nextCursor } = pageByNumber(partition.producers(), ({ producerId }) => producerId, query);
    return {
      status: 200,
      body: { producers: rows.map((producer) => ({ ...producer, lastTimestamp: int64ToJson(producer.lastTimestamp) })), nextCursor },
    };
  });

  api.add({
    method: "delete",
    path: "/v1/topics/{topic}/partitions/{partition}/records",
    id: "deleteRecords",
    tag: "records",
    summary: "Delete old records",
    description: "Deletes all records before an offset. The other records keep their offsets. Responds when the deletion is durable.",
    params,
    query: {
      before: z.union([
        z.literal("latest"),
        z.string().regex(/^\d{1,16}$/, "`latest`, or an offset").transform(Number).pipe(z.int().min(0).max(OFFSET_MAX)),
      ]).openapi({
        type: "string",
        pattern: "^(latest|\\d{1,15})$",
        description: "First offset to keep; `latest` deletes all readable records",
        example: "1042",
      }),
    },
    access: [onTopic("delete")],
    loses: async ({ params, query: { before }, deadline }) => {
      const local = await ledUpTo(services, params, before, deadline);
      return lossOfRecords(services, topicNamed(params.topic, services), local, before);
    },
    answer: DeletedRecords,
    answers: { 200: "The new first offset" },
    problems: [404, 507],
  }, async ({ params: { topic, partition }, query, caller, deadline }) => {
    await ledUpTo(services, { topic, partition }, query.before, deadline);
    const row = await deleteRecordsBefore(services, topic, partition, query.before === "latest" ? LATEST : query.before, {
      caller,
      deadline,
    });
    if (!row.ok) throw new Refused(row.error, row.message);
    return { status: 200, body: { topic, partition, startOffset: row.value } };
  });
}

/** Returns the partition if this node leads it, and can tell whether it has the records before an offset. @throws {Refused} */
async function ledUpTo(services: Services, name: PartitionName, before: number | "latest", deadline: Deadline) {
  const local = await led(services, name, deadline);
  if (before === "latest" || before > local.highWatermark) checkEndIsKnown(local);
  return local;
}
