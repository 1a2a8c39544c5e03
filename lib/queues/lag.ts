/** Counts the unfinished records and the dead letters of share groups. Runs on their coordinator. Source: docs/decisions/84_share_groups.md. */
import { EARLIEST, LATEST, leaderOffsets, NODE_CALLER, type PartitionName } from "../broker/mod.ts";
import type { Deadline } from "../io/mod.ts";
import type { Result } from "../state/mod.ts";
import { type Backlog, DeliveryWindow, type StoredWindow, windowAt } from "../state/share/mod.ts";
import type { QueueServices, QueueSources } from "./services.ts";

export interface QueuePartition extends PartitionName {
  readonly window: StoredWindow;
  /** Null if the leader does not respond. */
  readonly backlog: Backlog | null;
  /** Age of the oldest record that is waiting or in progress. 0 if there is none, and null if it is unknown. */
  oldestMs: number | null;
}

export interface QueueState {
  readonly groupId: string;
  readonly partitions: readonly QueuePartition[];
  /** The partitions of the dead-letter topic. Their unfinished records were not sent back yet. */
  readonly deadLetters: readonly QueuePartition[];
}

const CONCURRENT_GROUPS = 16;

/** Returns null if there is no such share group. The ages are not filled in. */
export async function queueState(services: QueueServices, groupId: string, deadline: Deadline): Promise<Result<QueueState | null>> {
  const { shares, controller } = services;
  const progress = await shares.progress(groupId, deadline);
  if (!progress.ok) return progress;
  if (progress.value === null) return { ok: true, value: null };
  const { deadLetterTopic } = shares.configOf(groupId);
  const known = new Set(progress.value.map(({ topic, partition }) => `${topic}/${partition}`));
  const topics = new Set([...queueTopics(services, groupId), ...deadLetterTopic === null ? [] : [deadLetterTopic]]);
  // The group reads these from their beginning.
  const unread = [...topics].flatMap((topic) =>
    (controller.image.topics.get(topic)?.partitions ?? []).map(({ partition }) => ({ topic, partition }))
  ).filter(({ topic, partition }) => !known.has(`${topic}/${partition}`));
  const offsetsAt = (time: number) => leaderOffsets(services, unread, time, { caller: NODE_CALLER, deadline });
  const [starts, ends] = await Promise.all([offsetsAt(EARLIEST), offsetsAt(LATEST)]);
  const added = unread.map((name, at) => {
    const [start, end] = [starts[at]!, ends[at]!];
    const window = windowAt(start.ok ? start.value : 0);
    return { ...name, window, backlog: start.ok && end.ok ? new DeliveryWindow(window).backlog(end.value) : null };
  });
  const all = [...progress.value, ...added].map((row) => ({ ...row, oldestMs: row.backlog?.oldestOffset === -1 ? 0 : null }))
    .sort((a, b) => a.topic === b.topic ? a.partition - b.partition : a.topic < b.topic ? -1 : 1);
  const deadLetters = all.filter(({ topic }) => topic === deadLetterTopic);
  return { ok: true, value: { groupId, partitions: all.filter(({ topic }) => topic !== deadLetterTopic), deadLetters } };
}

/** Returns the states of several groups with their ages. Omits a group that has left this node, or for which there was no time. */
export async function queueStates(sources: QueueSources, ids: readonly string[], readsMax: number, deadline: Deadline) {
  const { services } = sources;
  const states = new Map<string, QueueState>();
  const left = ids.values();
  await Promise.all(Array.from({ length: CONCURRENT_GROUPS }, async () => {
    for (const id of left) {
      if (services.io.clock.mono() >= deadline.at) return;
      const row = await queueState(services, id, deadline);
      if (row.ok && row.value !== null) states.set(id, row.value);
    }
  }));
  await addAges(sources, [...states.values()].flatMap(({ partitions }) => partitions), readsMax, deadline);
  return states;
}

export async function addAges({ recordTimes }: QueueSources, partitions: readonly QueuePartition[], readsMax: number, deadline: Deadline) {
  const behind = partitions.filter(({ backlog }) => backlog !== null && backlog.oldestOffset >= 0);
  const ranges = behind.map(({ topic, partition, window, backlog }) => {
    const from = backlog!.oldestOffset;
    return { topic, partition, from, end: Math.max(window.endOffset, from + backlog!.waiting + backlog!.inProgress) };
  });
  for (const [at, { ageMs }] of (await recordTimes.ages(ranges, readsMax, deadline)).entries()) behind[at]!.oldestMs = ageMs;
}

const sumOf = (rows: readonly QueuePartition[], countOf: (backlog: Backlog) => number): number | null =>
  rows.reduce<number | null>((sum, { backlog }) => sum === null || backlog === null ? null : sum + countOf(backlog), 0);

/** Returns the number of unfinished records. Null if that of a partition is unknown. */
export const unfinishedIn = (rows: readonly QueuePartition[]): number | null =>
  sumOf(rows, ({ waiting, inProgress, delayed, pendingDeadLetters }) => waiting + inProgress + delayed + pendingDeadLetters);

/** Returns the figures of several partitions together. A figure is null if it is unknown in any of them. */
export const figuresOf = (rows: readonly QueuePartition[]) => ({
  waiting: sumOf(rows, ({ waiting }) => waiting),
  inProgress: sumOf(rows, ({ inProgress }) => inProgress),
  delayed: sumOf(rows, ({ delayed }) => delayed),
  pendingDeadLetters: sumOf(rows, ({ pendingDeadLetters }) => pendingDeadLetters),
  oldestMs: rows.reduce<number | null>((most, { oldestMs }) => most === null || oldestMs === null ? null : Math.max(most, oldestMs), 0),
});

/** Returns the ids of the share groups that this node coordinates. */
export const localQueueIds = ({ groups }: QueueServices): string[] =>
  groups.listLoaded().filter(({ type }) => type === "share").map(({ groupId }) => groupId);

/** Returns the topics in which a share group has positions, without its dead-letter topic. */
export function queueTopics({ groups, shares, controller }: QueueServices, groupId: string): string[] {
  const { deadLetterTopic } = shares.configOf(groupId);
  const topics = groups.shareProgress(groupId).progress?.topics ?? [];
  return topics.flatMap(({ topicId }) => controller.image.topicById(topicId)?.name ?? []).filter((name) => name !== deadLetterTopic);
}
