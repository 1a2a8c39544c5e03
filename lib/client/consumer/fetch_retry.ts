/** Reports errors that the consumer retries to the application's `onFetchRetry` callback. */
import type { KafkaError } from "../errors.ts";
import type { AssignedPartition } from "./assigned_partition.ts";
import type { ConsumerSettings } from "./settings.ts";

/** Calls `onFetchRetry` for each partition. If the callback throws, the next poll throws that error. */
export function reportRetry(
  context: { readonly settings: ConsumerSettings; onError(error: unknown): void },
  partitions: readonly Pick<AssignedPartition, "topic" | "partition" | "fetchOffset">[],
  error: KafkaError,
): void {
  try {
    for (const { topic, partition, fetchOffset } of partitions) {
      context.settings.onFetchRetry?.(error, { topic, partition, offset: fetchOffset ?? -1 });
    }
  } catch (thrown) {
    context.onError(thrown);
  }
}
