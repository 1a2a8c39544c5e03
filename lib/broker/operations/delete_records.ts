/** Deletes the oldest records of a partition, for the Kafka API and the HTTP API. Source: KIP-107. */
import type { Deadline } from "../../io/mod.ts";
import type { Partition } from "../../replication/types.ts";
import { isInternalTopic, recordDeletionProblem, refused, type Result } from "../../state/mod.ts";
import type { Call } from "../call.ts";
import { kafkaErrorOf } from "../error_mapping.ts";
import { confirmLeadership, leadershipOf } from "./leadership.ts";
import { ledPartition } from "./led_partition.ts";
import type { Services } from "../services.ts";

/**
 * Deletes all records before `offset`. An offset of -1 means the high watermark.
 * @returns the new log start offset, once it is durable. After the error REQUEST_TIMED_OUT, the outcome is unknown.
 */
export async function deleteRecordsBefore(
  services: Services,
  topic: string,
  index: number,
  offset: number,
  { deadline }: Call,
): Promise<Result<number>> {
  const hosted = services.partitions.byName(topic, index) !== null;
  const problem = hosted ? recordDeletionProblem(topic) : null;
  if (problem !== null) return refused(isInternalTopic(topic) ? "INVALID_TOPIC_EXCEPTION" : "POLICY_VIOLATION", problem);
  const partition = ledPartition(services, topic, index);
  if (!partition.ok) return partition;
  const needsEnd = offset === -1 || offset > partition.value.highWatermark;
  if (needsEnd && !await knowsEnd(services, partition.value, deadline)) {
    const why = "its leader has changed, and the end of the committed records is not known yet";
    return refused("LEADER_NOT_AVAILABLE", `Cannot delete the records of "${topic}-${index}": ${why}. Try again`);
  }
  try {
    return await advanceLogStart(services, partition.value, partition.value.deletionTarget(offset), deadline);
  } catch (error) {
    const name = kafkaErrorOf(error);
    if (name === "OFFSET_OUT_OF_RANGE") {
      const range = `the partition has offsets from ${partition.value.logStartOffset} to ${partition.value.highWatermark}`;
      return refused(name, `Cannot delete the records of "${topic}-${index}" before offset ${offset}: ${range}`);
    }
    return refused(name, error instanceof Error ? error.message : String(error));
  }
}

/**
 * Deletes the committed records below `startOffset`, and returns the new log start. That of a tiered partition is in the metadata, and
 * changes first. Otherwise the records would only count as gone from the disks.
 */
export async function advanceLogStart(
  { controller }: Services,
  led: Partition,
  startOffset: number,
  deadline: Deadline,
): Promise<Result<number>> {
  const { topic, topicId, partition, leaderEpoch } = led;
  if (led.settings.log.localRetention !== undefined && startOffset > led.logStartOffset) {
    const changes = [{ topicId, partition, leaderEpoch, action: "delete", startOffset }] as const;
    await controller.changeBucket({ kind: "changeTiers", changes }, deadline);
  }
  if (led.isLeader && led.leaderEpoch === leaderEpoch) return { ok: true, value: await led.advanceLogStart(startOffset, deadline) };
  return refused("NOT_LEADER_OR_FOLLOWER", `Cannot delete the records of "${topic}-${partition}": its leader has changed. Try again`);
}

/** Returns false if a client may have seen a higher high watermark: this node has just become leader (KIP-207), or may have been replaced. */
async function knowsEnd(services: Services, partition: Partition, deadline: Deadline): Promise<boolean> {
  const leadership = leadershipOf(partition);
  const isStillLed = await confirmLeadership([leadership], { services, deadline });
  return isStillLed(leadership) && partition.isHighWatermarkCurrent;
}
