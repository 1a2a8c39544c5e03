/** Checks that `retention.ms` deletes no record before its time, measured by the true clock (decision 92). */
import type { Oracle } from "../history.ts";
import { changesOf, configsOf, eventsOf, partitionName } from "./facts.ts";

/** A node keeps its own clock if that is at most a second wrong. */
const TOLERANCE_MS = 1_000;

/** Applies only to clusters in which at most one clock is wrong. */
export const earlyExpiries: Oracle = (history) => {
  const deletions = changesOf(history, "deleteRecords");
  const starts = Map.groupBy(eventsOf(history, "logStartSeen"), partitionName);
  return changesOf(history, "createTopic").flatMap(({ topic, detail }) => {
    const configs = configsOf(detail);
    if (!configs.has("retention.ms") || configs.has("retention.bytes")) return [];
    const isStampedByBroker = configs.get("message.timestamp.type") === "LogAppendTime";
    return eventsOf(history, "produced").filter((record) => record.topic === topic && record.offset >= 0).flatMap((record) => {
      const stampedAt = isStampedByBroker ? record.invokedAt - TOLERANCE_MS : record.stampedAt ?? -Infinity;
      const expiresAt = stampedAt + Number(configs.get("retention.ms"));
      const place = partitionName(record);
      const gone = starts.get(place)?.find(({ offset, completedAt }) => offset > record.offset && completedAt < expiresAt);
      const isDeleted = deletions.some((one) =>
        partitionName(one) === place && (one.detail === "-1" || record.offset < Number(one.detail))
      );
      return gone === undefined || isDeleted ? [] : [
        `early-expiry: ${place}: offset ${record.offset} expires at ${Math.round(expiresAt)}, but was gone at ${
          Math.round(gone.completedAt)
        }`,
      ];
    });
  });
};
