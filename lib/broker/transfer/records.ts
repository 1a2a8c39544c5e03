/**
 * ImportRecords, version 0: appends batches that keep their offsets and timestamps (decision 61).
 * - Appends only if the log ends at the request's offset, so that a repeated request never adds a record twice. Otherwise the error is
 *   OFFSET_OUT_OF_RANGE. Both responses wait until the log end is committed.
 * - The topic's rules for sizes, timestamps and compression do not apply: the records were accepted under the rules of their time.
 */
import { narrow } from "../../io/mod.ts";
import { copyProblem, errorCode, ImportRecords, type KafkaErrorName } from "../../protocol/mod.ts";
import { denial, whole } from "../security/access/rules.ts";
import { handler } from "../handler.ts";
import { advanceLogStart } from "../operations/delete_records.ts";
import { ledPartition } from "../operations/led_partition.ts";

/** Time beyond the client's timeout in which the handler reports that timeout. */
const REPLY_MS = 5_000;

export const transferOutcome = (error: KafkaErrorName, errorMessage: string | null) => ({ errorCode: errorCode(error), errorMessage });

export const importRecords = handler({
  api: ImportRecords,
  access: whole(({ topic }, context) => denial(context, "alter", "cluster") ?? denial(context, "write", "topic", topic)),
  isPipelined: true,
  appendsRecords: true,
  budgetMs: ({ timeoutMs }) => Math.max(0, timeoutMs) + REPLY_MS,

  async handle({ topic, partition: index, offset, records, logStartOffset, timeoutMs }, { services, bufferRef, deadline }) {
    const { image } = services.controller;
    const action = `import records into "${topic}-${index}"`;
    const led = ledPartition(services, topic, index);
    if (!led.ok) return transferOutcome(led.error, led.message);
    if (image.topics.get(topic)?.internal) return transferOutcome("INVALID_TOPIC_EXCEPTION", `Cannot ${action}: it is an internal topic`);
    const problem = copyProblem(records, offset);
    if (problem !== null) return transferOutcome("INVALID_RECORD", `Cannot ${action}: ${problem}`);
    const partition = led.value;
    const endBefore = partition.logEndOffset;
    if (endBefore === offset && records.length > 0) {
      const appended = partition.appendImported(records, bufferRef);
      if (!appended.ok) return transferOutcome(appended.error, appended.message);
      services.traffic.addProduced(partition.topicId, records.length, partition.logEndOffset - endBefore);
    }
    const end = partition.logEndOffset;
    const until = narrow(deadline, "import.acknowledge", services.io.clock.mono(), Math.max(0, timeoutMs));
    const error = await new Promise<KafkaErrorName | null>((resolve) =>
      partition.whenAcknowledged(end - 1, -1, until, { acknowledged: (_tag, error) => resolve(error) }, 0)
    );
    if (error !== null) return transferOutcome(error, null);
    if (endBefore !== offset) return transferOutcome("OFFSET_OUT_OF_RANGE", `Cannot ${action} at offset ${offset}: the log ends at ${end}`);
    if (logStartOffset <= 0) return transferOutcome("NONE", null);
    if (!partition.isLeader) return transferOutcome("NOT_LEADER_OR_FOLLOWER", null);
    const advanced = await advanceLogStart(services, partition, Math.min(logStartOffset, end), until);
    return advanced.ok ? transferOutcome("NONE", null) : transferOutcome(advanced.error, advanced.message);
  },

  refuse: (_request, error, message) => transferOutcome(error, message),
});
