/** Gives the target the topics, partitions and topic settings of the source. */
import type { TopicView } from "../../client/mod.ts";
import { offsetsAt } from "../copy/export.ts";
import type { Session } from "../copy/session.ts";
import { textOf } from "../copy/settings.ts";
import {
  changesOf,
  changeTopic,
  planTopics,
  replicationFactorOf,
  retentionOf,
  type TopicSettings,
  topicSettingsOf,
} from "../copy/topics.ts";
import { nameOf, valueOf } from "../copy/types.ts";
import { REQUEST_ITEMS_MAX, slicesOf } from "../copy/work.ts";
import { OWN_RECORDS_ADVICE } from "./positions.ts";
import { attempt, attemptEach, type MirroredTopic, type Round, stop } from "./round.ts";

/** Returns the settings of topics by name. Each topic that is missing in the result is a problem of the round. */
export async function readSettings(round: Round, side: Session, names: readonly string[]): Promise<ReadonlyMap<string, TopicSettings>> {
  const settings = new Map<string, TopicSettings>();
  for (const part of slicesOf(names, REQUEST_ITEMS_MAX)) {
    for (const [at, row] of (await side.admin.describeConfigs(part.map((name) => ({ type: "topic", name })))).entries()) {
      if (row.ok) settings.set(part[at]!, topicSettingsOf(part[at]!, row.value));
      else round.problems.add(row.error.message);
    }
  }
  return settings;
}

/** Creates the topics that the target lacks. Returns all topics of the target. */
export async function createMissing(
  round: Round,
  wanted: readonly TopicView[],
  settings: ReadonlyMap<string, TopicSettings>,
  chosenFactor: number | null,
): Promise<ReadonlyMap<string, TopicView>> {
  const { target } = round;
  const views = new Map((await target.admin.listTopics()).map((view) => [view.name, view]));
  const missing = wanted.filter(({ name }) => settings.has(name) && !views.has(name)).map((view) => {
    const { name, partitions } = view;
    const factor = replicationFactorOf(view);
    return { name, partitionCount: partitions.length, replicationFactor: factor === 1 ? null : factor, settings: settings.get(name)! };
  });
  const planned = await attempt(round, () => planTopics(target, missing, chosenFactor));
  for (const part of slicesOf(planned ?? [], REQUEST_ITEMS_MAX)) {
    for (const [name, outcome] of await target.admin.createTopics(part)) {
      if (outcome.ok) views.set(name, outcome.value);
      else round.problems.add(outcome.error.message);
    }
  }
  return views;
}

/** Copies the settings, and adds partitions. Changes only topics whose records all come from the source. */
export async function alignTopics(round: Round, topics: readonly MirroredTopic[]): Promise<void> {
  const compared = topics.filter(({ copies }) => copies.every(({ position, failure }) => position !== null || failure !== null));
  const found = await readSettings(round, round.target, compared.map(({ source }) => source.name));
  await attemptEach(round, compared.filter(({ source }) => found.has(source.name)), async (topic) => {
    await checkExtraPartitions(round, topic);
    const isIntact = topic.copies.every(({ failure }) => failure === null);
    if (isIntact) await alignTopic(round, topic, found.get(topic.source.name)!);
    else if (!topic.isCopy) return stopAll(topic, "another partition of the target has records that the source lacks");
    topic.isCopy = topic.isReady = true;
    await checkStarts(round, topic);
  });
}

function stopAll({ copies }: MirroredTopic, why: string): void {
  for (const copy of copies) stop(copy, why, OWN_RECORDS_ADVICE);
}

/** Stops a topic that has records in partitions that the source lacks. The source's settings could delete them. */
async function checkExtraPartitions({ target, notes }: Round, topic: MirroredTopic): Promise<void> {
  const { name, partitions } = topic.target;
  const extra = partitions.slice(topic.source.partitions.length).map(({ partition }) => ({ topic: name, partition }));
  if (extra.length === 0) return;
  const [starts, ends] = [await offsetsAt(target.requests, extra, "earliest"), await offsetsAt(target.requests, extra, "latest")];
  if (ends.some((end, at) => end > starts[at]!)) stopAll(topic, "the target has records in partitions that the source lacks");
  else notes.add("The target has more partitions, so producers will place keys differently", [name]);
}

async function alignTopic({ target }: Round, topic: MirroredTopic, found: TopicSettings): Promise<void> {
  const { name, partitions: { length } } = topic.source;
  const changes = changesOf(target, topic.target, topic.settings, found).filter((change) => !topic.refused.has(textOf(change)));
  for (const change of await changeTopic(target, name, changes)) topic.refused.add(textOf(change));
  if (length > topic.target.partitions.length) valueOf((await target.admin.createPartitions({ [name]: length })).get(name)!);
}

/** Reports offsets of the source that lie before the target's log start. Retention may act sooner there, because the segments differ. */
async function checkStarts(round: Round, { copies, settings }: MirroredTopic): Promise<void> {
  const shorter = copies.filter(({ failure, start, targetStart }) => failure === null && targetStart > start);
  if (shorter.length === 0) return;
  const { io, admin } = round.source;
  const oldestKeptMs = Math.ceil(io.clock.wall()) - retentionOf(settings, "retention.ms");
  const position = oldestKeptMs > 0 ? { timestamp: oldestKeptMs } : "earliest";
  const rows = await admin.listOffsets(shorter.map(({ topic, partition }) => ({ topic, partition, position })));
  for (const [at, copy] of shorter.entries()) {
    const first = valueOf<number | null>(rows[at]!) ?? Infinity;
    if (first >= copy.targetStart) continue;
    if (retentionOf(settings, "retention.bytes") < Infinity) {
      round.notes.add('The target begins later than the source, perhaps because of "retention.bytes"', [nameOf(copy)]);
    } else {
      const what = `the offsets ${first} to ${copy.targetStart - 1} of "${nameOf(copy)}"`;
      round.problems.add(`The target lacks ${what}, which were deleted there. To copy the topic again, delete it in the target`);
    }
  }
}
