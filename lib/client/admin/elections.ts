/** Elects partition leaders. Source: KIP-460. */
import { ElectLeaders } from "../../protocol/mod.ts";
import { KafkaError } from "../errors.ts";
import { atController } from "../routes.ts";
import type { PartitionOutcome } from "../admin_types.ts";
import type { TopicPartition } from "../types.ts";
import { byTopic } from "./at_leaders.ts";
import type { AdminContext } from "./context.ts";
import { outcomeOf, trackingAttempts } from "./outcomes.ts";

const PREFERRED = 0;
const UNCLEAN = 1;

/** Asks the controller to elect leaders for `partitions`. If `partitions` is null, covers every partition that needs an election. */
export async function electLeaders(
  admin: AdminContext,
  partitions: readonly TopicPartition[] | null,
  isUnclean: boolean,
): Promise<readonly PartitionOutcome<void>[]> {
  const { cluster } = admin;
  const deadline = admin.deadline("elect leaders");
  const attempt = async () => {
    const reply = await cluster.call("controller", ElectLeaders, {
      electionType: isUnclean ? UNCLEAN : PREFERRED,
      topicPartitions: partitions === null
        ? null
        : byTopic(partitions).map(([topic, rows]) => ({ topic, partitions: rows.map(({ partition }) => partition) })),
      timeoutMs: admin.brokerTimeoutMs(deadline),
    }, { deadline, minVersion: isUnclean ? 1 : 0 });
    const whole = outcomeOf(reply.errorCode, "elect leaders", null, () => undefined);
    if (!whole.ok) throw whole.error;
    return reply.replicaElectionResults.flatMap(({ topic, partitionResult }) =>
      partitionResult.map(({ partitionId: partition, errorCode, errorMessage }) => ({
        topic,
        partition,
        ...outcomeOf(errorCode, `elect a leader of "${topic}-${partition}"`, errorMessage, () => undefined),
      }))
    );
  };
  // The response to a retry would omit the partitions that have lost records in the first attempt.
  const mayRepeat = !isUnclean || partitions !== null;
  return await trackingAttempts((track) =>
    atController(cluster, deadline, () => track(mayRepeat ? attempt() : attempt().catch(stopIfUnknown)))
  );
}

/** Rethrows the error of an attempt. Makes the error not retriable if the attempt may have taken effect. */
function stopIfUnknown(cause: unknown): never {
  if (!(cause instanceof KafkaError && cause.isOutcomeUnknown)) throw cause;
  throw new KafkaError(cause.error, cause.message, { cause, retriable: false, isOutcomeUnknown: true });
}
