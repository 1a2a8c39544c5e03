/** Reports damaged logs to the operator. */
import type { LogDependencies } from "./log_dependencies.ts";
import type { LogState } from "./log_state.ts";

export function reportOffline(dependencies: LogDependencies, log: LogState, reason: string): void {
  dependencies.wentOffline();
  log.report("error", "A partition is offline: restore its files from a backup and restart, or delete the topic", {
    topicId: log.topicId,
    partition: log.partition,
    directory: log.store.directory,
    reason,
  });
}
