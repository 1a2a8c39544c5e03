/**
 * Checks the defaults for retention and compaction with which a node starts. A forgotten flag changes them for existing topics, and a start
 * cannot ask for a confirmation. Source: docs/decisions/68_confirmations.md.
 */
import { cleanupDefaultsOf, type FactCollector } from "../diagnosis/mod.ts";
import type { Services } from "../broker/mod.ts";
import type { NodeBucket } from "../bucket/mod.ts";
import { cleanupDefaults, effectiveSettings, lossOfSettings } from "../config/mod.ts";
import { toNumberOrInfinity, type Uuid } from "../protocol/mod.ts";
import type { TopicImage } from "../state/mod.ts";
import { logOf } from "../telemetry/mod.ts";
import { SettingsRefused } from "./start_attempt.ts";

const log = logOf("node");

/** The words that all these warnings have. */
export const CLEANUP_WARNING = "will delete records";

/** Longest time for which a warning postpones compaction and tiered retention. Equals the default time until the first retention check. */
const NOTICE_MS = 300_000;
const NAMES_MAX = 10;

interface Start {
  /** Whether the node is a broker that has no partitions yet: a new one, or one that has lost its data. */
  readonly isEmptyBroker: boolean;
  /** The topics of `--topic`. */
  readonly topics: readonly Pick<TopicImage, "name" | "configs">[];
  readonly bucket: NodeBucket | null;
}

/**
 * Warns of the records that this node is about to delete, and refuses an empty broker that would delete more than the others.
 * Call this before the broker registers. @throws {SettingsRefused}
 */
export async function checkCleanup(services: Services, facts: FactCollector, { isEmptyBroker, topics, bucket }: Start): Promise<void> {
  if (isEmptyBroker && services.controller.image.topics.size > 0) await refuseShorterRetention(services, facts);
  const checkMs = toNumberOrInfinity(services.settings.logRetentionCheckIntervalMs);
  if (checkMs !== Infinity) warnOfRetention(services, checkMs);
  bucket?.postponeRetention(Math.min(checkMs, NOTICE_MS));
  warnOfCompaction(services, Math.min(checkMs, NOTICE_MS));
  for (const topic of topics) warnOfIgnoredSettings(services, topic);
}

/** `--topic` leaves an existing topic unchanged, which then may keep fewer records than the flag says. */
function warnOfIgnoredSettings({ controller, nodeSettings }: Services, { name, configs }: Start["topics"][number]): void {
  const existing = controller.image.topics.get(name);
  if (existing === undefined) return;
  const actual = effectiveSettings(cleanupDefaults(nodeSettings), existing.configs);
  const loss = lossOfSettings(effectiveSettings(actual, configs), actual);
  if (loss === null) return;
  log("warn", `--topic does not change an existing topic, whose own settings ${CLEANUP_WARNING}`, {
    topic: name,
    loss,
    fix: `To keep them, run "barnabas topic alter ${name} --set NAME=VALUE"`,
  });
}

/** An empty broker gets partitions by itself, and has no records to warn of yet. The broker's retention then deletes their records on all replicas. */
async function refuseShorterRetention({ controller, nodeSettings }: Services, facts: FactCollector): Promise<void> {
  const others = cleanupDefaultsOf(await facts.collect());
  const own = cleanupDefaults(nodeSettings);
  const losses = [...controller.image.topics.values()].flatMap((topic) => {
    const here = effectiveSettings(own, topic.configs);
    const all = others.map(({ defaults }) => lossOfSettings(effectiveSettings(defaults, topic.configs), here));
    // The brokers may differ on purpose. One that keeps as few records shows that these settings are in use already.
    return all.length === 0 || all.includes(null) ? [] : [{ topic, loss: all[0]! }];
  });
  if (losses.length === 0) return;
  const { loss } = losses[0]!;
  const topics = topicsText(losses.filter((one) => one.loss === loss).map(({ topic }) => topic));
  throw new SettingsRefused(
    `Cannot join with these settings: in ${topics}, this node would delete records that the other nodes keep: ${loss}. ` +
      `Start it with the same "log.retention.*" and "log.cleanup.policy" as they have ("barnabas config get broker/${others[0]!.id}"), ` +
      'or set these for the whole cluster with "barnabas config set broker NAME=VALUE"',
  );
}

function warnOfRetention({ io, storage, controller }: Services, inMs: number): void {
  const loss = recordsText([...controller.image.topics.values()], storage.expiringOffsets(io.clock.wall() + inMs));
  if (loss === null) return;
  log("warn", `The first retention check ${CLEANUP_WARNING}`, {
    inMs,
    loss,
    fix: 'To keep them, restart with a longer retention, or run "barnabas config set topic/NAME retention.ms=-1 retention.bytes=-1"',
  });
}

/** Leaves out policies that were set while the cluster ran, because the user has confirmed these. */
function warnOfCompaction({ nodeId, storage, controller: { image } }: Services, inMs: number): void {
  if (["", String(nodeId)].some((id) => image.configs("broker", id).has("log.cleanup.policy"))) return;
  const inheriting = [...image.topics.values()].filter(({ configs }) => !configs.has("cleanup.policy"));
  const records = recordsText(inheriting, storage.uncompactedOffsets());
  if (records === null) return;
  storage.postponeCompaction(inMs);
  log("warn", `The first compaction ${CLEANUP_WARNING}`, {
    inMs,
    loss: `all but the last of each key, and all without a key, among ${records}`,
    fix: 'To keep them, restart without "compact" in log.cleanup.policy, or run "barnabas config set topic/NAME cleanup.policy=delete"',
  });
}

/** Returns null if none of the topics has a count. */
function recordsText(topics: readonly TopicImage[], counts: ReadonlyMap<Uuid, number>): string | null {
  const affected = topics.filter(({ topicId }) => counts.has(topicId));
  const count = affected.reduce((sum, { topicId }) => sum + counts.get(topicId)!, 0);
  return count === 0 ? null : `up to ${count} record${count === 1 ? "" : "s"} of ${topicsText(affected)}`;
}

function topicsText(topics: readonly TopicImage[]): string {
  const names = topics.slice(0, NAMES_MAX).map(({ name }) => name).join(", ");
  const more = topics.length > NAMES_MAX ? ` and ${topics.length - NAMES_MAX} more` : "";
  return `${topics.length} topic${topics.length === 1 ? "" : "s"}: ${names}${more}`;
}
