/** Gives the target the topics, partitions and topic settings of the source. */
import type { ConfigChange, ConfigEntry, TopicView } from "../../client/mod.ts";
import { ownSettings } from "../backup/cluster_parts.ts";
import { replicationFactorOf } from "../backup/create.ts";
import { possibleFactor } from "../backup/restore.ts";
import { REQUEST_ITEMS_MAX, valueOf } from "../backup/work.ts";
import { attempt, attemptEach, type MirroredTopic, nameOf, note, type Round, slicesOf } from "./round.ts";

/** Settings that decide which records a topic accepts and keeps. They are also copied if the topic inherits them from its brokers. */
const INHERITED =
  /^(cleanup\.policy|retention\.(ms|bytes)|delete\.retention\.ms|min\.compaction\.lag\.ms|max\.message\.bytes|message\.timestamp\.type)$/;
const MIN_IN_SYNC = "min.insync.replicas";

/** Creates the topics that the target lacks, without settings. Returns all topics of the target. */
export async function createMissing(round: Round, wanted: readonly TopicView[], chosenFactor: number | null) {
  const { target } = round;
  const views = new Map((await target.admin.listTopics()).map((view) => [view.name, view]));
  for (const [factor, alike] of Map.groupBy(wanted.filter(({ name }) => !views.has(name)), replicationFactorOf)) {
    const replicationFactor = chosenFactor ??
      (factor === 1 ? -1 : await attempt(round, () => possibleFactor(target, alike[0]!.name, factor)));
    if (replicationFactor === null) continue;
    const isLowered = chosenFactor === null && factor > 1 && replicationFactor < factor;
    for (const part of slicesOf(alike, REQUEST_ITEMS_MAX)) {
      const topics = part.map(({ name, partitions }) => ({ name, partitions: partitions.length, replicationFactor }));
      for (const [name, outcome] of await target.admin.createTopics(topics)) {
        if (outcome.ok) views.set(name, outcome.value);
        else round.problems.add(outcome.error.message);
        if (outcome.ok && isLowered) {
          note(round, `Lowered the replication factor to ${replicationFactor}, because the target has too few brokers`, name);
        }
      }
    }
  }
  return views;
}

/** Copies the settings, and adds partitions. Changes only topics whose records all come from the source. */
export async function alignTopics(round: Round, topics: readonly MirroredTopic[]): Promise<void> {
  const { source, target } = round;
  const compared = topics.filter(({ copies }) => copies.every(({ position, failure }) => position !== null || failure !== null));
  for (const part of slicesOf(compared, REQUEST_ITEMS_MAX)) {
    const resources = part.map(({ source: { name } }) => ({ type: "topic" as const, name }));
    const [wanted, found] = [await source.admin.describeConfigs(resources), await target.admin.describeConfigs(resources)];
    await attemptEach(round, [...part.entries()], async ([at, topic]) => {
      const { name, partitions: { length } } = topic.source;
      if (topic.copies.every(({ failure }) => failure === null)) {
        await applyChanges(round, topic, changesOf(round, topic, valueOf(wanted[at]!), valueOf(found[at]!)));
        if (length > topic.target.partitions.length) valueOf((await target.admin.createPartitions({ [name]: length })).get(name)!);
      }
      if (length < topic.target.partitions.length) {
        note(round, "The target has more partitions, so producers will place keys differently", name);
      }
      topic.isReady = true;
      await checkStarts(round, topic, valueOf(wanted[at]!));
    });
  }
}

/** Reports offsets of the source that lie before the target's log start. Retention may act sooner there, because the segments differ. */
async function checkStarts(round: Round, { copies }: MirroredTopic, settings: readonly ConfigEntry[]): Promise<void> {
  const shorter = copies.filter(({ failure, start, targetStart }) => failure === null && targetStart > start);
  if (shorter.length === 0) return;
  const setting = (name: string) => settings.find((entry) => entry.name === name)?.value;
  const limit = (name: string) => setting("cleanup.policy")?.includes("delete") ? Number(setting(name) ?? -1) : -1;
  const { io, admin } = round.source;
  const retentionMs = limit("retention.ms");
  const position = retentionMs < 0 ? "earliest" : { timestamp: Math.max(0, Math.ceil(io.clock.wall()) - retentionMs) };
  const rows = await admin.listOffsets(shorter.map(({ topic, partition }) => ({ topic, partition, position })));
  for (const [at, copy] of shorter.entries()) {
    const first = valueOf<number | null>(rows[at]!) ?? Infinity;
    if (first >= copy.targetStart) continue;
    if (limit("retention.bytes") >= 0) {
      note(round, 'The target begins later than the source, perhaps because of "retention.bytes"', nameOf(copy));
    } else {
      const what = `the offsets ${first} to ${copy.targetStart - 1} of "${nameOf(copy)}"`;
      round.problems.add(`The target lacks ${what}, which were deleted there. To copy the topic again, delete it in the target`);
    }
  }
}

function changesOf(
  round: Round,
  { target }: MirroredTopic,
  ofSource: readonly ConfigEntry[],
  ofTarget: readonly ConfigEntry[],
): readonly ConfigChange[] {
  const [wanted, own] = [{ ...ownSettings(ofSource, "topic") }, ownSettings(ofTarget, "topic")];
  for (const { name, value } of ofSource) {
    if (value === null || !INHERITED.test(name)) continue;
    if (name in own || ofTarget.find((entry) => entry.name === name)?.value !== value) wanted[name] = value;
  }
  const factor = replicationFactorOf(target);
  if (factor > 0 && Number(wanted[MIN_IN_SYNC]) > factor) {
    wanted[MIN_IN_SYNC] = String(factor);
    note(round, `Lowered "${MIN_IN_SYNC}" to the replication factor`, target.name);
  }
  return Object.keys({ ...own, ...wanted }).filter((name) => own[name] !== wanted[name]).map((name) =>
    name in wanted ? { name, operation: "set", value: wanted[name]! } : { name, operation: "delete" }
  );
}

/** Applies the changes together, because settings can depend on each other. After a refusal, applies them one by one. */
async function applyChanges(round: Round, topic: MirroredTopic, all: readonly ConfigChange[]): Promise<void> {
  const textOf = ({ name, value = "" }: ConfigChange) => `${name}=${value}`;
  const changes = all.filter((change) => !topic.refused.has(textOf(change)));
  if (changes.length === 0) return;
  const { name } = topic.target;
  const outcome = (await round.target.admin.alterConfigs([{ resource: { type: "topic", name }, changes }]))[0]!;
  if (outcome.ok) return;
  if (outcome.error.error !== "INVALID_CONFIG") throw outcome.error;
  if (changes.length > 1) {
    for (const change of changes) await applyChanges(round, topic, [change]);
  } else {
    topic.refused.add(textOf(changes[0]!));
    note(round, `Left out the setting "${textOf(changes[0]!)}", which the target does not accept`, name);
  }
}
