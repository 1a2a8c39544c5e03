/** Writes one batch on the leader of its partition, which may be another node. Never retries, because a retry could write duplicates. */
import { kafkaErrorOf, type Services } from "../../../broker/mod.ts";
import { type Deadline, unpooled } from "../../../io/mod.ts";
import { errorName, type Int64, type KafkaErrorName, Produce } from "../../../protocol/mod.ts";
import type { Partition, RecordError } from "../../../replication/types.ts";
import type { TopicImage } from "../../../state/mod.ts";
import { leaderOf, type RemoteLeader } from "../../leaders.ts";

const PRODUCE_VERSION = 13;

export interface Batch {
  readonly topic: TopicImage;
  readonly partition: number;
  readonly bytes: Uint8Array;
  readonly acks: -1 | 1;
}

export type Written =
  | { readonly ok: true; readonly baseOffset: number; readonly logAppendTimeMs: Int64 }
  | { readonly ok: false; readonly error: KafkaErrorName; readonly message: string | null; readonly recordErrors?: readonly RecordError[] };

/** Writes the batch and waits for the acknowledgement. If the outcome is unknown, returns an error that maps to HTTP status 504. */
export async function writeBatch(services: Services, batch: Batch, deadline: Deadline): Promise<Written> {
  const { topic: { name: topic }, partition } = batch;
  const leader = leaderOf(services, { topic, partition });
  if (!leader.ok) return leader;
  try {
    const written =
      await ("node" in leader.value ? forward(services, leader.value, batch, deadline) : append(leader.value, batch, deadline));
    if (written.ok || written.error !== "NOT_LEADER_OR_FOLLOWER") return written;
    return {
      ok: false,
      error: "LEADER_NOT_AVAILABLE",
      message: `The leader of partition ${partition} of "${topic}" is changing: retry in a moment`,
    };
  } catch (error) {
    // An exception must not fail the whole request, because its other batches may have been written.
    return { ok: false, error: kafkaErrorOf(error, "produce"), message: error instanceof Error ? error.message : null };
  }
}

async function append(partition: Partition, { topic, bytes, acks }: Batch, deadline: Deadline): Promise<Written> {
  const result = partition.append(bytes, unpooled, { internal: false, acks });
  if (!result.ok) return result;
  const error = await new Promise<KafkaErrorName | null>((resolve) =>
    partition.whenAcknowledged(result.lastOffset, acks, deadline, { acknowledged: (_, error) => resolve(error) }, 0)
  );
  return error === null ? result : notAcknowledged(topic, error);
}

async function forward(
  { io }: Services,
  { node, requests }: RemoteLeader,
  { topic, partition, bytes, acks }: Batch,
  deadline: Deadline,
): Promise<Written> {
  const { responses } = await requests.send(node, Produce, PRODUCE_VERSION, {
    transactionalId: null,
    acks,
    timeoutMs: Math.ceil(deadline.at - io.clock.mono()),
    topicData: [{ name: topic.name, topicId: topic.topicId, partitionData: [{ index: partition, records: bytes }] }],
  }, deadline);
  const { errorCode, errorMessage = null, baseOffset, logAppendTimeMs = -1, recordErrors = [] } = responses[0]!.partitionResponses[0]!;
  if (errorCode === 0) return { ok: true, baseOffset, logAppendTimeMs };
  const error = errorName(errorCode);
  // The Produce handler returns an offset together with an error if it has appended the batch.
  if (baseOffset >= 0) return notAcknowledged(topic, error);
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
