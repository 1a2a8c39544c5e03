/**
 * The rebalance of a classic group: waits for members, starts a generation, and waits until all members have requested their assignment.
 * Source: KIP-62 (rebalance timeout), KIP-134 (initial delay), KIP-345 (static members), KIP-389 (group size).
 */
import { type ClassicGroup, EMPTY_BYTES, type Member } from "./group.ts";
import { appendGroup, retryFormerIds, storeRemoval } from "./save.ts";
import { joinRefused, type StepContext, syncRefused } from "../state.ts";
import type { JoinReply, StoredGroup } from "../types.ts";

/** Minimum time between two checks for absent static members. With a rebalance timeout of 0, the timer would fire in an endless loop. */
const STATIC_WAIT_MS_MIN = 1_000;

/** Starts a rebalance, or completes the current one if all members have joined. */
export function rebalanceOrComplete(context: StepContext, group: ClassicGroup): void {
  if (group.canRebalance) prepareRebalance(context, group);
  else completeIfAllJoined(context, group);
}

export function prepareRebalance(context: StepContext, group: ClassicGroup): void {
  if (group.state === "CompletingRebalance") cancelAssignment(context, group);
  group.pendingSync.clear();
  context.cancel(group.syncTimer);
  const fromEmpty = group.state === "Empty";
  group.moveTo("PreparingRebalance", context.now.wall);
  if (fromEmpty) {
    const delayMs = context.state.settings.initialRebalanceDelayMs;
    group.initialDelay = { delayMs, remainingMs: Math.max(group.rebalanceTimeoutMs - delayMs, 0), memberAdded: false };
    context.schedule(group.joinTimer, delayMs);
  } else if (group.allJoined) {
    completeJoin(context, group);
  } else {
    context.schedule(group.joinTimer, group.rebalanceTimeoutMs);
  }
}

/** Completes the rebalance if all members have joined. Does nothing while `group.initial.rebalance.delay.ms` is still running. */
export function completeIfAllJoined(context: StepContext, group: ClassicGroup): void {
  if (group.state === "PreparingRebalance" && group.initialDelay === null && group.allJoined) completeJoin(context, group);
}

/** Completes the rebalance after its timeout, or extends the initial delay if new members have joined. */
export function joinTimerFired(context: StepContext, group: ClassicGroup): void {
  if (group.state !== "PreparingRebalance") return;
  const delay = group.initialDelay;
  if (delay === null || !delay.memberAdded || delay.remainingMs === 0) return completeJoin(context, group);
  const delayMs = Math.min(context.state.settings.initialRebalanceDelayMs, delay.remainingMs);
  group.initialDelay = { delayMs, remainingMs: Math.max(delay.remainingMs - delay.delayMs, 0), memberAdded: false };
  context.schedule(group.joinTimer, delayMs);
}

/** Removes members that did not request their assignment in time, and starts another rebalance. */
export function syncTimerFired(context: StepContext, group: ClassicGroup): void {
  if (group.pendingSync.size === 0 || (group.state !== "CompletingRebalance" && group.state !== "Stable")) return;
  for (const memberId of [...group.pendingSync]) {
    const member = group.member(memberId);
    if (member !== null) removeMember(context, group, member);
  }
  prepareRebalance(context, group);
}

/** Removes a member and answers its pending requests. The caller decides whether the group needs a rebalance. */
export function removeMember(context: StepContext, group: ClassicGroup, member: Member): void {
  context.cancel(member.session);
  // Return an empty member id, so that a running client joins again as a new member.
  context.answerJoin(group, member, joinRefused("UNKNOWN_MEMBER_ID", ""));
  context.answerSync(member, syncRefused("UNKNOWN_MEMBER_ID"));
  group.remove(member.memberId);
  // The group itself is stored at the end of the next rebalance. If the coordinator changes before that, the new one must not wait for this
  // member until its session expires.
  storeRemoval(context, group, member);
}

/** Removes a member id that a client has received, but not used yet (KIP-394). Returns false if it does not exist. */
export function removePendingMember(context: StepContext, group: ClassicGroup, memberId: string): boolean {
  const timer = group.pendingJoin.get(memberId);
  if (timer === undefined) return false;
  context.cancel(timer);
  return group.pendingJoin.delete(memberId);
}

/** Starts or completes a rebalance after members were removed. */
export function rebalanceAfterRemoval(context: StepContext, group: ClassicGroup): void {
  if (group.state === "Stable" || group.state === "CompletingRebalance") prepareRebalance(context, group);
  else if (group.state === "PreparingRebalance" && group.allJoined) completeJoin(context, group);
}

export function completeJoin(context: StepContext, group: ClassicGroup): void {
  context.cancel(group.joinTimer);
  group.waitsForFormerIds = false;
  for (const member of [...group.members]) {
    // Static members stay until their session expires, even if they did not rejoin in time (KIP-345).
    if (member.awaitingJoin === null && member.instanceId === null) removeMember(context, group, member);
  }
  if (group.size > 0 && !group.ensureLeaderJoined()) {
    // All remaining members are static and have not joined. Wait until they join or their sessions expire.
    context.schedule(group.joinTimer, Math.max(group.rebalanceTimeoutMs, STATIC_WAIT_MS_MIN));
    return;
  }
  if (group.size > 0 && group.formerIds.size > 0) {
    // A static member must not learn its new id yet. A new coordinator could still load the former id, and would fence the new one.
    group.waitsForFormerIds = true;
    group.initialDelay = null;
    return retryFormerIds(context, group);
  }
  group.startGeneration(context.now.wall);
  if (group.state === "Empty") {
    // The result of this write does not matter: without the record, the old members return after a restart, and their sessions expire.
    appendGroup(context, group, group.store(() => EMPTY_BYTES));
    return;
  }
  for (const member of group.members) {
    context.answerJoin(group, member, currentGeneration(group, member, false));
    context.keepAlive(member);
    member.isNew = false;
    group.pendingSync.add(member.memberId);
  }
  context.schedule(group.syncTimer, group.rebalanceTimeoutMs);
}

/** Returns the JoinGroup reply for the current generation. Only the leader receives the list of members. */
export function currentGeneration(group: ClassicGroup, member: Member, skipAssignment: boolean): JoinReply {
  return {
    error: "NONE",
    memberId: member.memberId,
    generation: group.generation,
    protocolType: group.protocolType,
    protocolName: group.protocolName,
    leader: group.leader ?? "",
    skipAssignment,
    members: group.leader !== member.memberId
      ? []
      : [...group.members].map((each) => ({ memberId: each.memberId, instanceId: each.instanceId, metadata: group.metadataOf(each) })),
  };
}

/** Discards the current assignment. Members that wait for it must join again. */
function cancelAssignment(context: StepContext, group: ClassicGroup): void {
  for (const member of group.members) {
    member.assignment = EMPTY_BYTES;
    if (context.answerSync(member, syncRefused("REBALANCE_IN_PROGRESS"))) context.keepAlive(member);
  }
}

/** Returns the record of a new group without members. */
export function emptyGroup(group: ClassicGroup): StoredGroup {
  return {
    protocolType: "",
    generation: 0,
    protocolName: null,
    leader: null,
    stateTimestampMs: group.stateTimestampMs,
    members: [],
  };
}
