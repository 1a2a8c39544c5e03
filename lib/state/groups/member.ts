/** A member of a classic group, with its pending requests and its session timer. */
import type { Expiry } from "./expiry_queue.ts";
import type { TimerTarget } from "./state.ts";
import type { MemberProtocol, RequestId } from "./types.ts";

export const EMPTY_BYTES: Uint8Array = new Uint8Array(0);

export interface Member {
  readonly memberId: string;
  /** Instance id of a static member (KIP-345), otherwise null. */
  readonly instanceId: string | null;
  readonly clientId: string;
  readonly clientHost: string;
  rebalanceTimeoutMs: number;
  sessionTimeoutMs: number;
  /** Supported protocols in the member's order of preference. Never empty. */
  protocols: readonly MemberProtocol[];
  assignment: Uint8Array;
  /** Pending JoinGroup request, or null. The reply is sent when the rebalance ends. */
  awaitingJoin: RequestId | null;
  /** Pending SyncGroup request, or null. The reply is sent when the assignment is durable. */
  awaitingSync: RequestId | null;
  /** True until the first JoinGroup is answered. Unlike other members, a new member can time out while its JoinGroup is pending. */
  isNew: boolean;
  readonly session: Expiry<TimerTarget>;
}

/** Returns the member's metadata for `protocol`, or null if the member does not support it. */
export function metadataFor(member: Member, protocol: string): Uint8Array | null {
  return member.protocols.find((candidate) => candidate.name === protocol)?.metadata ?? null;
}

/** Returns whether both lists have the same protocols and metadata in the same order. */
export function sameProtocols(a: readonly MemberProtocol[], b: readonly MemberProtocol[]): boolean {
  return a.length === b.length && a.every((protocol, i) => protocol.name === b[i]!.name && sameBytes(protocol.metadata, b[i]!.metadata));
}

function sameBytes(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && a.every((byte, i) => byte === b[i]);
}
