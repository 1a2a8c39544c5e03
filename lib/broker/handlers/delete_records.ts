/**
 * DeleteRecords, versions 0-2: deletes all records below an offset.
 * - Offset -1 means the high watermark. For offsets above the high watermark or below -1, the error is OFFSET_OUT_OF_RANGE. Offsets below
 *   the log start change nothing. A new leader returns LEADER_NOT_AVAILABLE for -1 and for such high offsets, until it knows which records
 *   are committed.
 * - If a partition occurs more than once, only its last entry is executed and answered.
 * - The error is INVALID_TOPIC_EXCEPTION for internal topics, and POLICY_VIOLATION for topics that are only compacted.
 * - Responds when the new log start is durable. After `timeout_ms`, or if a forwarded request gets no response, the error is
 *   REQUEST_TIMED_OUT, and the outcome is unknown.
 */
import {
  DeleteRecords,
  type DeleteRecordsRequest,
  type DeleteRecordsResponse,
  errorCode,
  type KafkaErrorName,
  toNumberOrInfinity,
} from "../../protocol/mod.ts";
import { mapBounded } from "../bounded.ts";
import { recordDeletionError } from "../error_mapping.ts";
import { deleteRecordsBefore } from "../operations/delete_records.ts";
import { perTopic } from "../security/access/rules.ts";
import { handler, type RequestContext } from "../handler.ts";

const CONCURRENT_DELETIONS_MAX = 8;

type PartitionRequest = DeleteRecordsRequest["topics"][number]["partitions"][number];
type PartitionResponse = DeleteRecordsResponse["topics"][number]["partitions"][number];

export const deleteRecords = handler<DeleteRecordsRequest, DeleteRecordsResponse>({
  api: DeleteRecords,
  access: perTopic("delete", "topics"),

  budgetMs: (request) => Math.max(0, request.timeoutMs),

  async handle(request, context) {
    const topics = new Map<string, Map<number, PartitionRequest>>();
    for (const { name, partitions } of request.topics) {
      const ofTopic = topics.get(name) ?? topics.set(name, new Map()).get(name)!;
      for (const at of partitions) ofTopic.set(at.partitionIndex, at);
    }
    const deletions = [...topics].flatMap(([topic, partitions]) => Array.from(partitions.values(), (at) => ({ topic, at })));
    const rows = await mapBounded(deletions, CONCURRENT_DELETIONS_MAX, ({ topic, at }) => deleteFrom(topic, at, context));
    let next = 0;
    return {
      throttleTimeMs: 0,
      topics: Array.from(topics, ([name, partitions]) => ({ name, partitions: Array.from(partitions, () => rows[next++]!) })),
    };
  },

  refuse: (request, error) => ({
    throttleTimeMs: 0,
    topics: request.topics.map((topic) => ({
      name: topic.name,
      partitions: topic.partitions.map((at) => errorRow(at, recordDeletionError(error))),
    })),
  }),
});

async function deleteFrom(topic: string, at: PartitionRequest, context: RequestContext): Promise<PartitionResponse> {
  const call = { caller: context.connection, deadline: context.deadline };
  const row = await deleteRecordsBefore(context.services, topic, at.partitionIndex, toNumberOrInfinity(at.offset), call);
  return row.ok ? { partitionIndex: at.partitionIndex, lowWatermark: row.value, errorCode: 0 } : errorRow(at, row.error);
}

function errorRow(at: PartitionRequest, error: KafkaErrorName): PartitionResponse {
  return { partitionIndex: at.partitionIndex, lowWatermark: -1, errorCode: errorCode(error) };
}
