/**
 * Checks these rules for consumer groups (KIP-62, KIP-429):
 * - A partition has one owner per generation.
 * - Members of older generations cannot commit.
 * - Clients see the latest committed offset.
 * - The group has read every record below its committed offset.
 */
import type { Assigned, Heartbeat, History, Oracle } from "../history.ts";
import { changesOf, eventsOf, happensBefore, latestEffectAt, lossesOf, mayHaveGaps, partitionName } from "./facts.ts";
import { impossibleReads, initialWrite } from "./register.ts";

/** Returns the partition assignments of each group. Omits deleted groups, because deleting a group resets its generation number. */
function assignmentsByGroup(history: History): ReadonlyMap<string, readonly Assigned[]> {
  const deleted = new Set(changesOf(history, "deleteGroup").map(({ topic }) => topic));
  return Map.groupBy(eventsOf(history, "assigned").filter(({ group }) => !deleted.has(group)), ({ group }) => group);
}

export const oneOwner: Oracle = (history) => {
  const problems: string[] = [];
  for (const [group, all] of assignmentsByGroup(history)) {
    const owners = new Map<string, string>();
    for (const { member, generation, partitions } of all) {
      for (const partition of partitions) {
        const key = `${generation} ${partition}`;
        const owner = owners.get(key);
        if (owner === undefined) owners.set(key, member);
        else if (owner !== member) problems.push(`${group}: ${partition} belongs to ${owner} and ${member} in generation ${generation}`);
      }
    }
  }
  return problems;
};

/**
 * Checks that a partition never has two owners under the consumer protocol (KIP-848). A member may get a partition only after the previous
 * owner has released it or left the group. The previous owner also counts as having left if its next heartbeat fails.
 */
export const exclusiveOwners: Oracle = (history) => {
  const problems: string[] = [];
  const gains = new Map<string, Heartbeat[]>();
  /** Maps each member to the partitions it owns, and each of those partitions to the heartbeat that assigned it. */
  const owned = new Map<string, Map<string, Heartbeat>>();
  for (const event of eventsOf(history, "heartbeat")) {
    const mine = event.isJoining ? new Map<string, Heartbeat>() : owned.get(event.member) ?? new Map<string, Heartbeat>();
    owned.set(event.member, mine);
    for (const [partition, gained] of mine) {
      const other = gains.get(partition)?.find((gain) =>
        gain.member !== event.member && happensBefore(gained, gain) && happensBefore(gain, event)
      );
      if (other !== undefined && event.outcome === "ok") {
        problems.push(`${event.group}: ${other.member} got ${partition} at ${other.completedAt}, but ${event.member} had not given it up`);
      }
      if (other !== undefined || event.reported?.includes(partition) === false) mine.delete(partition);
    }
    for (const partition of event.partitions ?? []) {
      if (mine.has(partition)) continue;
      mine.set(partition, event);
      gains.set(partition, [...gains.get(partition) ?? [], event]);
    }
  }
  return problems;
};

/**
 * Checks that old group generations are fenced: once a member has an assignment in a new generation, older generations get no more
 * assignments and cannot commit offsets.
 */
export const generations: Oracle = (history) => {
  const problems: string[] = [];
  const groups = assignmentsByGroup(history);
  for (const [group, all] of groups) {
    let latest: Assigned | null = null;
    for (const event of all.toSorted((a, b) => a.invokedAt - b.invokedAt)) {
      const newer = all.find((other) => other.generation > event.generation && happensBefore(other, event));
      if (newer !== undefined && newer !== latest) {
        problems.push(
          `${group}: ${event.member} got partitions in generation ${event.generation} after ${newer.member} in ${newer.generation}`,
        );
        latest = newer;
      }
    }
  }
  for (const commit of eventsOf(history, "committed")) {
    if (commit.outcome !== "ok" || commit.generation < 0) continue;
    const newer = groups.get(commit.group)?.find((other) => other.generation > commit.generation && happensBefore(other, commit));
    if (newer === undefined) continue;
    problems.push(
      `${commit.group}: ${commit.member} committed ${
        partitionName(commit)
      } in generation ${commit.generation}, but ${newer.member} was in ${newer.generation} already`,
    );
  }
  return problems;
};

/**
 * Checks that clients see a group's latest committed offset, or -1 if there is none. `register.ts` has the rules for concurrent operations.
 * Offsets of a deleted topic may stay visible until the topic is recreated, as in Kafka.
 */
export const committedOffsets: Oracle = (history) => {
  const created = changesOf(history, "createTopic").filter(({ outcome }) => outcome === "ok");
  const topicDeletions = changesOf(history, "deleteTopic").map((change) => {
    const next = created.find(({ topic, invokedAt }) => topic === change.topic && invokedAt >= change.completedAt);
    return { ...change, completedAt: next?.completedAt ?? Infinity };
  });
  const deletions = [...changesOf(history, "deleteGroup"), ...topicDeletions];
  const assignments = assignmentsByGroup(history);
  const commits = Map.groupBy(eventsOf(history, "committed").filter(({ outcome }) => outcome !== "failed"), keyOf);
  return [...Map.groupBy(eventsOf(history, "committedOffsetSeen"), keyOf)].flatMap(([key, reads]) => {
    const { group, topic } = reads[0]!;
    const hasGenerations = assignments.get(group)?.some(({ generation }) => generation >= 0) ?? false;
    const writes = (commits.get(key) ?? []).map((commit) => ({
      value: commit.offset,
      invokedAt: commit.invokedAt,
      completedAt: latestEffectAt(commit),
      isCertain: commit.outcome === "ok",
      // If a newer generation has committed before, a late commit of an older generation has no effect.
      ...(hasGenerations && { fence: commit.generation }),
    }));
    const resets = deletions.filter((change) => change.topic === (change.change === "deleteGroup" ? group : topic)).map((change) => ({
      value: -1,
      invokedAt: change.invokedAt,
      completedAt: latestEffectAt(change),
      isCertain: change.outcome === "ok",
    }));
    const observed = reads.map(({ client, invokedAt, completedAt, offset }) => ({ client, invokedAt, completedAt, value: offset }));
    return impossibleReads([initialWrite(-1), ...writes, ...resets], observed).map(({ read, why }) =>
      `${key}: ${read.client} saw the committed offset ${read.value} at ${read.completedAt}, but ${why}`
    );
  });
};

/**
 * Checks that members commit only what they have read: every acknowledged record below a committed offset was read by some member of the
 * group.
 */
export const groupSkips: Oracle = (history) => {
  const problems: string[] = [];
  const losses = lossesOf(history);
  const acknowledged = Map.groupBy(
    eventsOf(history, "produced").filter(({ outcome, offset }) => outcome === "ok" && offset >= 0),
    partitionName,
  );
  const read = new Map<string, Map<number, number>>();
  for (const { group, offset, completedAt, ...place } of eventsOf(history, "read")) {
    const key = keyOf({ group, ...place });
    const offsets = read.get(key) ?? new Map<number, number>();
    if (!offsets.has(offset)) offsets.set(offset, completedAt);
    read.set(key, offsets);
  }
  /** For each group and partition: the offset below which records have already been checked. */
  const checkedBelow = new Map<string, number>();
  for (const commit of eventsOf(history, "committed")) {
    // A commit without a generation comes from an administrator, who may commit any offset.
    if (commit.outcome !== "ok" || commit.generation < 0 || mayHaveGaps(losses, commit)) continue;
    const key = keyOf(commit);
    const from = checkedBelow.get(key) ?? 0;
    checkedBelow.set(key, Math.max(from, commit.offset));
    for (const { offset, recordId } of acknowledged.get(partitionName(commit)) ?? []) {
      if (offset < from || offset >= commit.offset || (read.get(key)?.get(offset) ?? Infinity) <= commit.invokedAt) continue;
      problems.push(`${key}: ${commit.member} committed ${commit.offset}, but no member had read ${recordId} at offset ${offset}`);
    }
  }
  return problems;
};

const keyOf = (event: { readonly group: string; readonly topic: string; readonly partition: number }): string =>
  `${event.group}/${partitionName(event)}`;
