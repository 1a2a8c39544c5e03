/** Checks changes of settings against the rules of tiered storage. Source: KIP-405, KIP-950, decision 7. */
import {
  type BrokerSettings,
  localRetentionProblems,
  type NodeSettings,
  resolveTopicConfig,
  tieringDefaultProblems,
  topicValue,
} from "../config/mod.ts";
import { type ConfigResourceType, isProtectedTopic, type MetadataImage, type TopicImage } from "../state/mod.ts";

type Overrides = ReadonlyMap<string, string>;

const ENABLE = "remote.storage.enable";
const TURN_OFF = `set "${ENABLE}=false" and "remote.log.delete.on.disable=true", which deletes the records that only the bucket has`;

/** Returns why a resource must not get these settings, or null. */
export function tieringProblem(
  settings: NodeSettings,
  image: MetadataImage,
  type: ConfigResourceType,
  name: string,
  after: Overrides,
): string | null {
  if (type === "topic") {
    const topic = image.topics.get(name);
    const problemsOf = (configs: Overrides) => topicProblems(settings.values, image, name, configs);
    return firstNew(topic === undefined ? [] : problemsOf(topic.configs), problemsOf(after));
  }
  if (type !== "broker" || image.bucket?.isRestoring) return null;
  const problemsOf = (configs: Overrides) =>
    defaultProblems(settings.withOverrides(configs, name === "" ? configs : image.configs(type, "")).values, image);
  return firstNew(problemsOf(image.configs(type, name)), problemsOf(after));
}

/** A restore or a restart with other flags can leave a conflict. That must not block other changes. */
function firstNew(before: readonly string[], after: readonly string[]): string | null {
  const known = new Set(before);
  return after.find((problem) => !known.has(problem)) ?? null;
}

/** Returns why the tiering of a topic cannot begin in this cluster, or null. */
function obstacle({ bucketUrl }: BrokerSettings, image: MetadataImage, name: string): string | null {
  const action = `use "${ENABLE}=true" for "${name}"`;
  if (isProtectedTopic(name)) return `Cannot ${action}: the cluster stores its own state there, which must stay on the disks`;
  if (bucketUrl === "") return `Cannot ${action}: the cluster has no bucket. Start all nodes with "--bucket s3://NAME/PREFIX"`;
  if (image.bucket?.isReadOnly && image.bucket.url === bucketUrl) {
    return `Cannot ${action}: this cluster was made with --restore-copy, and never writes to its bucket. Leave the setting out`;
  }
  return null;
}

/** Also true before the first upload, so that no answer depends on the time of a round. */
function usesTiering(settings: BrokerSettings, image: MetadataImage, { name, configs, tiers }: TopicImage): boolean {
  return tiers !== undefined || obstacle(settings, image, name) === null && resolveTopicConfig(configs, settings).tiering.isEnabled;
}

function topicProblems(settings: BrokerSettings, image: MetadataImage, name: string, configs: Overrides): readonly string[] {
  const topic = image.topics.get(name);
  const wasOn = topic !== undefined && usesTiering(settings, image, topic);
  const isChosen = topicValue(configs, ENABLE, false);
  const { tiering, log } = resolveTopicConfig(configs, settings, wasOn);
  const problems = isChosen && !wasOn ? [obstacle(settings, image, name) ?? []].flat() : [];

  const hasOwnValue = configs.has(ENABLE) || topic?.configs.has(ENABLE);
  const turnsOff = wasOn && hasOwnValue && !topicValue(configs, ENABLE, settings.logRemoteStorageEnable);
  if (turnsOff && !tiering.isEnding) {
    problems.push(
      `Cannot turn off tiered storage for "${name}" in this way. To keep its old records readable, set "${ENABLE}=true" and ` +
        `"remote.log.copy.disable=true". Otherwise ${TURN_OFF}`,
    );
  }
  const conflicts = [
    log.cleanupPolicy.compact && "cleanup.policy=compact",
    !topicValue(configs, "bucket.enable", true) && "bucket.enable=false",
  ];
  const advice = wasOn ? `First ${TURN_OFF}. Then wait for "bucket.lag.ms"` : "Choose one of them";
  for (const conflict of conflicts) {
    if (conflict && (isChosen || wasOn)) problems.push(`Cannot use "${conflict}" and tiered storage for "${name}". ${advice}`);
  }
  // An application that knows nothing of tiered storage may choose a retention below the local one of the cluster.
  const hasOwnRules = [ENABLE, "remote.log.copy.disable", "local.retention.ms", "local.retention.bytes"].some((key) => configs.has(key));
  return tiering.isEnabled && hasOwnRules ? [...problems, ...localRetentionProblems(configs, settings)] : problems;
}

function defaultProblems(settings: BrokerSettings, { topics }: MetadataImage): readonly string[] {
  const inheriting = settings.logCleanupPolicy.includes("compact")
    ? [...topics.values()].filter(({ configs }) => !configs.has("cleanup.policy"))
    : [];
  const tiered = inheriting.filter(({ configs, tiers }) => tiers !== undefined || topicValue(configs, ENABLE, false));
  return [
    ...tieringDefaultProblems(settings),
    ...tiered.map(({ name }) =>
      `Cannot compact topics by default: "${name}" uses tiered storage. First set "cleanup.policy=delete" for it`
    ),
  ];
}
