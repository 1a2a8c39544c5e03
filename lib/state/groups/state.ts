/**
 * The group coordinator's state, and `StepContext`. A step is the handling of one command, timer or append result, and only steps change
 * the state. The `StepContext` holds the current time and collects the step's output.
 */
import type { KafkaErrorName } from "../../protocol/errors.ts";
import type { TransactionMarker } from "../../protocol/records/mod.ts";
import type { ConsumerGroup, ConsumerTimerTarget } from "./consumer/group.ts";
import { type Expiry, ExpiryQueue } from "./expiry_queue.ts";
import { type ClassicGroup, type ClassicTimerTarget, EMPTY_BYTES, type Member } from "./classic/group.ts";
import { OffsetTable } from "./offsets/offset_table.ts";
import type { ShareGroup, ShareTimerTarget } from "./share/group.ts";
import { TransactionalOffsets } from "./offsets/transactional_offsets.ts";
import type { GroupRecord, GroupSettings, HeartbeatReply, JoinReply, Now, ProducerIdentity, Reply, RequestId, SyncReply } from "./types.ts";

/** Purpose of a timer: the timeout that expires, and its group or member. */
export type TimerTarget = ClassicTimerTarget | ConsumerTimerTarget | ShareTimerTarget;

/** Callback for the result of an append. Runs in a later step. `error` is null if the records are durable. */
export type AppendCallback = (context: StepContext, error: KafkaErrorName | null) => void;

export interface GroupsState {
  readonly settings: GroupSettings;
  readonly groups: Map<string, ClassicGroup>;
  /** Groups that use the protocol of KIP-848. `groups` has the classic ones. */
  readonly consumerGroups: Map<string, ConsumerGroup>;
  /** Includes groups whose creation or deletion is being written. No group of another type can have their ids. */
  readonly shareGroups: Map<string, ShareGroup>;
  /** For each consumer group with an append in progress: the callbacks that run when its latest append has succeeded or failed. */
  readonly lastAppends: Map<ConsumerGroup, AppendCallback[]>;
  readonly offsets: OffsetTable;
  readonly transactional: TransactionalOffsets;
  readonly timers: ExpiryQueue<TimerTarget>;
}

export function emptyState(settings: GroupSettings): GroupsState {
  return {
    settings,
    groups: new Map(),
    consumerGroups: new Map(),
    shareGroups: new Map(),
    lastAppends: new Map(),
    offsets: new OffsetTable(),
    transactional: new TransactionalOffsets(),
    timers: new ExpiryQueue(),
  };
}

export class StepContext {
  readonly state: GroupsState;
  readonly now: Now;
  readonly records: GroupRecord[] = [];
  readonly callbacks: AppendCallback[] = [];
  /** The transactional producer, if the records to append are part of a transaction. Otherwise null. */
  producer: ProducerIdentity | null = null;
  /** Commit or abort marker to append instead of records, or null. */
  marker: TransactionMarker | null = null;
  readonly replies: { readonly requestId: RequestId; readonly reply: Reply }[] = [];

  constructor(state: GroupsState, now: Now) {
    this.state = state;
    this.now = now;
  }

  reply(requestId: RequestId, reply: Reply): void {
    this.replies.push({ requestId, reply });
  }

  /** Adds records to the append that the current step will return. Their offsets are marked as pending in the `OffsetTable`. */
  append(records: readonly GroupRecord[], callback: AppendCallback): void {
    for (const record of records) {
      this.records.push(record);
      if (record.kind === "offset") this.state.offsets.pending(record);
    }
    this.callbacks.push(callback);
  }

  schedule(timer: Expiry<TimerTarget>, delayMs: number): void {
    this.state.timers.schedule(timer, this.now.mono + delayMs);
  }

  cancel(timer: Expiry<TimerTarget>): void {
    this.state.timers.cancel(timer);
  }

  /** Restarts the member's session timeout. */
  keepAlive(member: Member): void {
    this.schedule(member.session, member.sessionTimeoutMs);
  }

  /** Answers the member's pending JoinGroup request, if there is one. */
  answerJoin(group: ClassicGroup, member: Member, reply: JoinReply): void {
    if (member.awaitingJoin === null) return;
    this.reply(member.awaitingJoin, reply);
    group.awaitJoin(member, null);
  }

  /** Answers the member's pending SyncGroup request. Returns false if there is none. */
  answerSync(member: Member, reply: SyncReply): boolean {
    if (member.awaitingSync === null) return false;
    this.reply(member.awaitingSync, reply);
    member.awaitingSync = null;
    return true;
  }
}

export function joinRefused(error: KafkaErrorName, memberId: string): JoinReply {
  return { error, memberId, generation: -1, protocolType: null, protocolName: null, leader: "", skipAssignment: false, members: [] };
}

export function syncRefused(error: KafkaErrorName): SyncReply {
  return { error, protocolType: null, protocolName: null, assignment: EMPTY_BYTES };
}

export function heartbeatReply(error: KafkaErrorName): HeartbeatReply {
  return { error };
}
