/**
 * Computes the target assignment of a consumer group. After topics, members or subscriptions change, the next heartbeat triggers a new
 * computation, at most once per `group.consumer.assignment.interval.ms`. Source: KIP-848, KIP-1101 (metadata hash).
 */
import type { Uuid } from "../../../protocol/ids.ts";
import type { Now } from "../types.ts";
import type { Assignor, AssignorMember } from "./assignor.ts";
import type { ConsumerGroup } from "./group.ts";
import { checkTarget } from "./invariants.ts";
import { samePartitions } from "./partitions.ts";
import { rangeAssignor } from "./range_assignor.ts";
import type { Subscription } from "./subscription.ts";
import type { AssignorName, ConsumerGroupSettings, StoredRegex, Topics } from "./types.ts";
import { uniformAssignor } from "./uniform_assignor.ts";

const ASSIGNORS: Readonly<Record<AssignorName, Assignor>> = { uniform: uniformAssignor, range: rangeAssignor };

/** Requests a new target assignment if the subscribed topics have changed. */
export function considerTopics(group: ConsumerGroup, topics: Topics, now: Now): void {
  resolveRegexes(group, topics, now);
  group.topicsVersion = topics.version;
  group.topicsCheckedAtMs = now.mono;
  const hash = metadataHash(group, topics);
  if (hash === group.metadataHash) return;
  group.metadataHash = hash;
  group.changes.add("consumerGroup");
  group.requestTarget();
}

function resolveRegexes(group: ConsumerGroup, topics: Topics, now: Now): void {
  const used = new Set(group.subscriptions.map(({ regex }) => regex).filter((regex) => regex !== ""));
  for (const regex of [...group.regexes.keys()]) if (!used.has(regex)) group.setRegex(regex, null);
  for (const regex of used) {
    const found = topics.matching(regex) ?? [];
    const known = group.regexes.get(regex);
    if (known !== undefined && sameNames(known, found)) continue;
    group.setRegex(regex, { topics: found, version: topics.version, timestampMs: now.wall });
  }
}

function sameNames({ topics }: StoredRegex, found: readonly string[]): boolean {
  return topics.length === found.length && topics.every((name, index) => name === found[index]);
}

/** Returns the names of all subscribed topics in ascending order. */
function subscribedNames(group: ConsumerGroup): string[] {
  const names = new Set<string>();
  for (const subscription of group.subscriptions) for (const name of group.topicsOf(subscription)) names.add(name);
  return [...names].sort();
}

/** Returns a hash of the subscribed topics that exist, with their ids and numbers of partitions. 0 if there are none, as in Kafka. */
function metadataHash(group: ConsumerGroup, topics: Topics): number {
  let low = 0x811c9dc5;
  let high = 0x1b873593;
  let isEmpty = true;
  for (const name of subscribedNames(group)) {
    const topic = topics.byName.get(name);
    if (topic === undefined) continue;
    isEmpty = false;
    const text = `${topic.topicId}${topic.partitions.length};`;
    for (let i = 0; i < text.length; i++) {
      low = Math.imul(low ^ text.charCodeAt(i), 0x01000193);
      high = Math.imul(high ^ text.charCodeAt(i), 0x85ebca6b) ^ (high >>> 13);
    }
  }
  // Use 53 bits of the hash, because a JavaScript number can hold these exactly.
  return isEmpty ? 0 : (high >>> 11) * 2 ** 32 + (low >>> 0);
}

/** Returns the topic ids of a subscription. Leaves out topics that do not exist. */
export function subscribedIds(group: ConsumerGroup, subscription: Subscription, topics: Topics): ReadonlySet<Uuid> {
  const ids = new Set<Uuid>();
  for (const name of group.topicsOf(subscription)) {
    const topic = topics.byName.get(name);
    if (topic !== undefined) ids.add(topic.topicId);
  }
  return ids;
}

/** Computes a new target assignment, but not before `assignmentIntervalMs` has passed since the last one. */
export function updateTarget(group: ConsumerGroup, topics: Topics, settings: ConsumerGroupSettings, now: Now): void {
  if (now.mono - group.assignedAtMs < settings.assignmentIntervalMs) return;
  const idsOf = new Map(group.subscriptions.map((subscription) => [subscription, subscribedIds(group, subscription, topics)]));
  const members = new Map<string, AssignorMember>();
  for (const { memberId, details: { instanceId, subscription } } of group.members) {
    members.set(memberId, { name: instanceId ?? memberId, topics: idsOf.get(subscription)!, previous: group.target(memberId) });
  }
  const partitionCounts = new Map<Uuid, number>();
  for (const name of subscribedNames(group)) {
    const topic = topics.byName.get(name);
    if (topic !== undefined) partitionCounts.set(topic.topicId, topic.partitions.length);
  }
  const input = { members, partitionCounts };
  const target = ASSIGNORS[preferredAssignor(group, settings)](input);
  checkTarget(input, target);
  for (const [memberId, partitions] of target) {
    if (!samePartitions(group.target(memberId), partitions)) group.setTarget(memberId, partitions);
  }
  group.targetEpoch = group.epoch;
  group.targetTimestampMs = now.wall;
  group.assignedAtMs = now.mono;
  group.changes.add("consumerTarget");
}

/** Returns the assignor that most members request. */
export function preferredAssignor(group: ConsumerGroup, { defaultAssignor }: ConsumerGroupSettings): AssignorName {
  const votes = new Map<AssignorName, number>();
  for (const { details: { assignor } } of group.members) if (assignor !== null) votes.set(assignor, (votes.get(assignor) ?? 0) + 1);
  let preferred: AssignorName | null = null;
  for (const [name, count] of votes) if (preferred === null || count > votes.get(preferred)!) preferred = name;
  return preferred ?? defaultAssignor;
}
