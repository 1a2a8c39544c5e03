/** Checks the settings of tiered storage against each other. Source: KIP-405, KIP-950. */
import type { BrokerSettings } from "../node_settings.ts";
import { topicValue } from "./topic_config.ts";

/** Returns the conflicts between the local and the total retention of a tiered topic. @param prefix of the names in the messages. */
export function localRetentionProblems(overrides: ReadonlyMap<string, string>, broker: BrokerSettings, prefix = ""): readonly string[] {
  const limits = [
    ["retention.ms", broker.logRetentionMs, broker.logLocalRetentionMs],
    ["retention.bytes", broker.logRetentionBytes, broker.logLocalRetentionBytes],
  ] as const;
  return limits.flatMap(([name, defaultTotal, defaultLocal]) => {
    const [total, local] = [topicValue(overrides, name, defaultTotal), topicValue(overrides, `local.${name}`, defaultLocal)];
    if (local === -2 || local === total) return [];
    const cannot = `Cannot use "${prefix}local.${name}=${local}"`;
    if (topicValue(overrides, "remote.log.copy.disable", false)) {
      return [`${cannot} with "remote.log.copy.disable=true", because no more records leave the disks. Set it to -2`];
    }
    const keepsMore = total >= 0 && (local === -1 || local > total);
    return keepsMore
      ? [`${cannot}: the disks cannot keep more than "${prefix}${name}=${total}". Set a lower limit, or -2 for the same`]
      : [];
  });
}

/** Returns why tiered storage cannot be the default of a broker with these settings. */
export function tieringDefaultProblems(broker: BrokerSettings): readonly string[] {
  if (!broker.logRemoteStorageEnable) return [];
  if (broker.bucketUrl === "") return ['Cannot use "log.remote.storage.enable=true" without a bucket: start all nodes with --bucket URL'];
  return localRetentionProblems(new Map(), broker, "log.");
}
