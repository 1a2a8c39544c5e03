/** Writes one batch through the Produce handler, and explains its errors. Never retries, because a retry could write duplicates. */
import { errorName, type Int64, type KafkaErrorName, Produce, type ProduceResponse } from "../../protocol/mod.ts";
import type { RecordError } from "../../replication/types.ts";
import type { TopicImage } from "../../state/mod.ts";
import type { Call } from "../call.ts";
import { kafkaErrorOf } from "../error_mapping.ts";
import type { Services } from "../services.ts";
import { leaderOf } from "./led_partition.ts";

const PRODUCE_VERSION = 13;
const TIMEOUT_MS_MAX = 0x7fffffff;

export interface Batch {
  readonly topic: TopicImage;
  readonly partition: number;
  readonly bytes: Uint8Array;
  readonly acks: -1 | 1;
}

export type Written =
  | { readonly ok: true; readonly baseOffset: number; readonly logAppendTimeMs: Int64 }
  | { readonly ok: false; readonly error: KafkaErrorName; readonly message: string | null; readonly recordErrors?: readonly RecordError[] };

/**
 * Writes the batch on the leader, which may be another node, and waits for the acknowledgement. After the errors REQUEST_TIMED_OUT and
 * NOT_ENOUGH_REPLICAS_AFTER_APPEND, the outcome is unknown.
 */
export async function writeBatch(services: Services, { topic, partition, bytes, acks }: Batch, call: Call): Promise<Written> {
  const leader = leaderOf(services, { topic: topic.name, partition });
  if (!leader.ok) return leader;
  const request = {
    transactionalId: null,
    acks,
    timeoutMs: Math.min(TIMEOUT_MS_MAX, Math.ceil(call.deadline.at - services.io.clock.mono())),
    topicData: [{ name: topic.name, topicId: topic.topicId, partitionData: [{ index: partition, records: bytes }] }],
  };
  try {
    return await services.execute(Produce, PRODUCE_VERSION, request, call, (response) => outcomeOf(response, topic, leader.value));
  } catch (error) {
    // An exception must not fail the caller's whole request, because its other batches may have been written.
    return { ok: false, error: kafkaErrorOf(error, "produce"), message: error instanceof Error ? error.message : null };
  }
}

function outcomeOf({ responses }: ProduceResponse, topic: TopicImage, node: number): Written {
  const row = responses[0]!.partitionResponses[0]!;
  const { errorCode, errorMessage = null, baseOffset, logAppendTimeMs = -1, recordErrors = [] } = row;
  if (errorCode === 0) return { ok: true, baseOffset, logAppendTimeMs };
  const error = errorName(errorCode);
  // The Produce handler returns an offset together with an error if it has appended the batch.
  if (baseOffset >= 0) return notAcknowledged(topic, error);
  if (error === "NOT_LEADER_OR_FOLLOWER") {
    const message = `The leader of partition ${row.index} of "${topic.name}" is changing: retry in a moment`;
    return { ok: false, error: "LEADER_NOT_AVAILABLE", message };
  }
  if (error === "UNKNOWN_TOPIC_ID") {
    return { ok: false, error, message: `Cannot produce to "${topic.name}": the topic was deleted, or node ${node} does not know it yet` };
  }
  return {
    ok: false,
    error,
    message: errorMessage,
    recordErrors: recordErrors.flatMap(({ batchIndex, batchIndexErrorMessage: message }) => message ? [{ batchIndex, message }] : []),
  };
}

/** Returns the error for a batch that was appended but not acknowledged. The outcome is unknown, unless the topic was deleted. */
function notAcknowledged({ name }: TopicImage, error: KafkaErrorName): Written {
  if (error === "UNKNOWN_TOPIC_OR_PARTITION") {
    return { ok: false, error, message: `Cannot produce to "${name}": the topic was deleted during the request` };
  }
  return { ok: false, error: error === "REQUEST_TIMED_OUT" ? error : "NOT_ENOUGH_REPLICAS_AFTER_APPEND", message: null };
}
