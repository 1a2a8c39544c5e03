/** A member's subscription and client details. Includes the conversion to and from the stored record. */
import { protocolBytes } from "../member_bytes.ts";
import type { Subscription } from "./subscription.ts";
import { type AssignorName, type ClassicMember, type ConsumerHeartbeatCommand, isAssignorName, type StoredMember } from "./types.ts";

export interface MemberDetails {
  /** Instance id of a static member (KIP-345), otherwise null. */
  readonly instanceId: string | null;
  readonly rackId: string | null;
  readonly clientId: string;
  readonly clientHost: string;
  readonly subscription: Subscription;
  readonly rebalanceTimeoutMs: number;
  readonly assignor: AssignorName | null;
  /** Set while the member uses the classic protocol. */
  readonly classic: ClassicMember | null;
}

/**
 * Default subscription and client details of a new member. Log replay also uses this as a placeholder for a member whose assignment record
 * comes before its member record.
 */
export const DEFAULT_DETAILS: MemberDetails = {
  instanceId: null,
  rackId: null,
  clientId: "",
  clientHost: "",
  subscription: { topics: [], regex: "" },
  rebalanceTimeoutMs: 0,
  assignor: null,
  classic: null,
};

/**
 * Returns the member's subscription and client details, updated from a heartbeat. Returns `known` itself if nothing has changed.
 */
export function updatedDetails(known: MemberDetails, command: ConsumerHeartbeatCommand): MemberDetails {
  const next: MemberDetails = {
    instanceId: command.instanceId ?? known.instanceId,
    rackId: command.rackId ?? known.rackId,
    clientId: command.clientId,
    clientHost: command.clientHost,
    subscription: updatedSubscription(known.subscription, command),
    rebalanceTimeoutMs: command.rebalanceTimeoutMs === -1 ? known.rebalanceTimeoutMs : command.rebalanceTimeoutMs,
    assignor: command.assignor ?? known.assignor,
    classic: null,
  };
  return isSame(known, next) ? known : next;
}

/** Returns whether the details of two members are equal. Compares each field explicitly, because a loop would slow down every heartbeat. */
function isSame(a: MemberDetails, b: MemberDetails): boolean {
  return a.subscription === b.subscription && a.clientId === b.clientId && a.clientHost === b.clientHost && a.instanceId === b.instanceId &&
    a.rackId === b.rackId && a.rebalanceTimeoutMs === b.rebalanceTimeoutMs && a.assignor === b.assignor && a.classic === b.classic;
}

function updatedSubscription(known: Subscription, { topicNames, topicRegex }: ConsumerHeartbeatCommand): Subscription {
  const topics = topicNames === null || isSameSet(known.topics, topicNames) ? known.topics : topicNames;
  const regex = topicRegex ?? known.regex;
  return topics === known.topics && regex === known.regex ? known : { topics, regex };
}

/** Returns whether both lists contain the same names, in any order. @param known must have no duplicates. */
function isSameSet(known: readonly string[], names: readonly string[]): boolean {
  const unique = new Set(names);
  return unique.size === known.length && known.every((name) => unique.has(name));
}

/** Returns the estimated memory of a member without its subscription, which members share. */
export function memberBytes(memberId: string, { clientId, instanceId, rackId, classic }: MemberDetails): number {
  return memberId.length + clientId.length + (instanceId?.length ?? 0) + (rackId?.length ?? 0) + protocolBytes(classic?.protocols ?? []);
}

export function storedMember({ subscription: { topics, regex }, ...details }: MemberDetails): StoredMember {
  return { ...details, topicNames: topics, topicRegex: regex };
}

export function restoredDetails({ topicNames, topicRegex, assignor, ...stored }: StoredMember): MemberDetails {
  return {
    ...stored,
    subscription: { topics: topicNames, regex: topicRegex },
    assignor: assignor !== null && isAssignorName(assignor) ? assignor : null,
  };
}
