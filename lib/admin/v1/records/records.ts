/** Operations that read and write a few records. `records/payload.ts` converts keys and values to and from JSON. */
import { z } from "@hono/zod-openapi";
import { offsetAt } from "../../../broker/mod.ts";
import type { Deadline } from "../../../io/mod.ts";
import { COMPRESSION_TYPES, type CompressionType, type Int64, int64ToJson } from "../../../protocol/mod.ts";
import type { RegistryServices } from "../../../registry/mod.ts";
import type { Partition } from "../../../replication/types.ts";
import { JSON_COPIES } from "../../../http/mod.ts";
import {
  type Api,
  checkEndIsKnown,
  field,
  int64,
  int64Param,
  integerParam,
  kafkaProblem,
  led,
  offset,
  OFFSET_MAX,
  onTopic,
  orNull,
  partitionIndex,
  partitionParam,
  ProblemBody,
  Refused,
  statusOf,
  topicName,
  topicNamed,
  unsignedInt64,
} from "../../../http/api/mod.ts";
import {
  decodedBytesOf,
  fromPayload,
  GivenKeyOrValue,
  GivenPayload,
  partDecoder,
  peek,
  READ_PARAMS,
  readableEnd,
  RECORD_FIELDS,
  recordJson,
  transactionField,
  withReadMemory,
} from "../../../search/records/mod.ts";
import { partEncoder } from "./part_encoder.ts";
import { produceRecords, type RecordToProduce } from "./produce.ts";

const tag = "records";
const LIMIT = 20;
const LIMIT_MAX = 1_000;
const BYTES = 262_144;
const BYTES_MAX = 1_048_576;
const RECORDS_MAX = 1_000;

export const RecordPage = z.object({
  records: field(z.array(z.object({ ...RECORD_FIELDS, transaction: transactionField })), "Ordered by offset", []),
  startOffset: offset("First readable offset", 0),
  highWatermark: offset("Offset after the last readable record", 2000),
  lastStableOffset: offset("Offset at which `read_committed` stops: the start of the first open transaction, or the high watermark", 2000),
  nextOffset: offset("Value of `offset` for the next page", 1062),
}).openapi("RecordPage");

const payload = <T extends z.ZodType>(form: T, description: string) =>
  field(form.optional(), description, { format: "json", data: { id: 7 } });

const Produce = z.strictObject({
  records: z.array(
    z.strictObject({
      partition: partitionIndex.optional(),
      key: payload(GivenKeyOrValue, "Text, null, or an object with an encoding"),
      value: payload(GivenKeyOrValue, "Text, null, or an object with an encoding; null is a tombstone"),
      headers: z.array(
        z.strictObject({
          key: z.string().max(1_024).openapi({ description: "Name of the header", examples: ["trace-id"] }),
          value: payload(GivenPayload, "Its value"),
        }),
      ).max(100).optional().openapi({ description: "In the given order", examples: [[{ key: "trace-id", value: "5f2a" }]] }),
      timestamp: unsignedInt64("Milliseconds since 1970. Default: now", 1760000000000).optional(),
    }),
  ).min(1).max(RECORDS_MAX).openapi({
    description: "Records of the same partition are written as one batch",
    examples: [[{ key: "7", value: "paid" }]],
  }),
  acks: z.enum(["all", "leader"]).default("all").openapi({
    description: "Replicas that must have the records on disk before the response",
    examples: ["all"],
  }),
  compression: z.enum(COMPRESSION_TYPES as readonly [CompressionType, ...CompressionType[]]).default("none")
    .openapi({ description: "Compression of the batches", examples: ["zstd"] }),
}).openapi("ProduceRecords");

export const ProducedRecords = z.object({
  results: field(
    z.array(
      z.object({
        partition: partitionIndex,
        offset: field(z.int().min(0).nullable(), "Offset of the record; null if it was rejected or the outcome is unknown", 1042),
        timestamp: int64("Timestamp of the record, in milliseconds since 1970", 1760000000000),
        problem: orNull(
          ProblemBody,
          "Null if the record was written. Status 504: it may have been written. Other statuses: it was rejected",
        ),
      }),
    ),
    "One row for each record, in the order of the request",
    [],
  ),
}).openapi("ProducedRecords");

export function recordRoutes(api: Api, services: RegistryServices): void {
  listRecordsRoute(api, services);
  produceRecordsRoute(api, services);
}

function listRecordsRoute(api: Api, services: RegistryServices): void {
  api.add({
    method: "get",
    path: "/v1/topics/{topic}/partitions/{partition}/records",
    id: "listRecords",
    tag,
    summary: "Read records",
    description:
      "Returns records from an offset, from a time, or from the end of the partition (default). Commits no offsets and does not wait for " +
      "new records. A record that is larger than `maxBytes` is truncated. The same limit applies again to the decoded JSON.",
    params: { topic: topicName, partition: partitionParam },
    query: {
      offset: integerParam({ min: 0, max: OFFSET_MAX, example: 1042 }, "First offset to show").optional(),
      timestamp: int64Param("Starts with the first record at or after this time, in milliseconds since 1970", 1760000000000).optional(),
      last: integerParam(
        { min: 1, max: LIMIT_MAX, example: 10 },
        "Starts this many offsets before the end. Transaction markers and skipped records also have offsets, so fewer records may follow, or none",
      ).optional(),
      limit: integerParam({ min: 1, max: LIMIT_MAX, default: LIMIT, example: 10 }, "Maximum number of records").optional(),
      maxBytes: integerParam({ min: 1, max: BYTES_MAX, default: BYTES, example: 65536 }, "Maximum size of keys, values and headers")
        .optional(),
      ...READ_PARAMS,
    },
    access: [onTopic("read")],
    answer: RecordPage,
    answers: { 200: "A page of records" },
    problems: [404, 413, 429, 507],
  }, async ({ params, query, caller, deadline }) => {
    const { limit = LIMIT, maxBytes = BYTES } = query;
    const partition = await led(services, params, deadline);
    const isCommittedOnly = query.isolation === "read_committed";
    const from = await begin(partition, { ...query, limit, isCommittedOnly }, deadline);
    const call = { caller, deadline };
    const { records, nextOffset } = await withReadMemory(services, call, JSON_COPIES * maxBytes, async (unpackedBytesMax) => {
      const page = await peek(services, partition, { from, limit, maxBytes, isCommittedOnly }, call, unpackedBytesMax);
      const decoder = await partDecoder(services, params.topic, query, call);
      const shown = [];
      let decodedBytes = 0;
      for (const record of page.records) {
        const json = recordJson(record, query, maxBytes, await decoder.decode(record));
        decodedBytes += decodedBytesOf(json);
        if (shown.length > 0 && decodedBytes > maxBytes) break;
        shown.push({ ...json, transaction: record.transaction });
      }
      return { records: shown, nextOffset: page.records[shown.length]?.offset ?? page.nextOffset };
    });
    return {
      status: 200,
      body: {
        records,
        startOffset: partition.logStartOffset,
        highWatermark: partition.highWatermark,
        lastStableOffset: partition.lastStableOffset,
        nextOffset,
      },
    };
  });
}

function produceRecordsRoute(api: Api, services: RegistryServices): void {
  api.add({
    method: "post",
    path: "/v1/topics/{topic}/records",
    id: "produceRecords",
    tag,
    summary: "Produce records",
    description:
      "Writes a few records. Without `partition`, the key determines the partition, as in Kafka's clients. All records without a key go to " +
      "the same partition. Send an `Idempotency-Key` to repeat the request safely. For many records, use a Kafka client, which is faster. " +
      "Any node accepts the request, and forwards the records to the leaders.",
    params: { topic: topicName },
    body: Produce,
    access: [onTopic("write")],
    // Records are data, as with Kafka's Produce API.
    audited: () => null,
    answer: ProducedRecords,
    answers: { 200: "All records were written", 207: "Some records were rejected or have an unknown outcome; see their rows" },
    problems: [404, 413, 429, 507],
  }, async ({ params, body, caller, deadline }) => {
    const topic = topicNamed(params.topic, services);
    const encode = partEncoder(services, topic.name, { caller, deadline });
    const records: RecordToProduce[] = [];
    for (const [index, given] of body.records.entries()) {
      const headers = given.headers?.map(({ key, value }) => ({ key, value: fromPayload(value) })) ?? [];
      const key = await encode("key", given, headers, index);
      const value = await encode("value", given, headers, index);
      records.push({ partition: given.partition ?? null, key, value, headers, timestamp: given.timestamp ?? null });
    }
    const options = { acks: body.acks === "all" ? -1 : 1, compression: body.compression } as const;
    const rows = await produceRecords(services, topic, records, options, { caller, deadline });
    if (rows.every(({ error }) => error !== null)) {
      // An unknown outcome takes precedence, because all other errors mean that nothing was written.
      const { error, message } = rows.find(({ error }) => statusOf(error!) === 504) ?? rows[0]!;
      throw new Refused(error!, message);
    }
    const results = rows.map(({ partition, offset, timestamp, error, message }) => ({
      partition,
      offset,
      timestamp: int64ToJson(timestamp),
      problem: error === null ? null : kafkaProblem(error, message),
    }));
    return { status: rows.some(({ error }) => error !== null) ? 207 : 200, body: { results } };
  });
}

interface Start {
  readonly offset?: number | undefined;
  readonly timestamp?: Int64 | undefined;
  readonly last?: number | undefined;
  readonly limit: number;
  readonly isCommittedOnly: boolean;
}

async function begin(
  partition: Partition,
  { offset, timestamp, last, limit, isCommittedOnly }: Start,
  deadline: Deadline,
): Promise<number> {
  const given = Object.entries({ offset, timestamp, last }).filter(([, value]) => value !== undefined);
  if (given.length > 1) {
    const errors = given.slice(1).map(([name, value]) => ({
      in: "query" as const,
      path: name,
      accepted: `absent where \`${given[0]![0]}\` is given`,
      got: String(value),
    }));
    throw new Refused(
      "INVALID_REQUEST",
      `Cannot combine several start positions: use one of ${given.map(([name]) => `"${name}"`).join(", ")}`,
      errors,
    );
  }
  const { logStartOffset: start, highWatermark: end } = partition;
  if (offset === undefined || offset > end) checkEndIsKnown(partition);
  if (offset !== undefined) {
    if (offset >= start && offset <= end) return offset;
    throw new Refused("OFFSET_OUT_OF_RANGE", `Cannot start at offset ${offset}: the partition has offsets from ${start} to ${end}`, [
      { in: "query", path: "offset", accepted: `${start} to ${end}`, got: String(offset) },
    ]);
  }
  const readable = readableEnd(partition, isCommittedOnly);
  if (timestamp !== undefined) return (await offsetAt(partition, timestamp, readable, deadline))?.offset ?? readable;
  return Math.max(start, readable - (last ?? limit));
}
