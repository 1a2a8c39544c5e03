/**
 * The group coordinator's state machine for one `__consumer_offsets` partition. It does no I/O: its methods return the records to append
 * and the replies to send. `coordinator/shard_host.ts` does the I/O, and calls `appended` when the records are durable.
 *
 * Membership changes take effect at once. Committed offsets become visible only when they are durable.
 */
import type { KafkaErrorName } from "../../protocol/errors.ts";
import {
  cleanUp,
  commit,
  deleteGroups,
  deleteObsoleteOffsets,
  deleteOffsets,
  deleteTopicOffsets,
  endTransaction,
} from "./offsets/commits.ts";
import { heartbeatWithClassic, joinWithClassic, leaveWithClassic, syncWithClassic } from "./consumer/classic_member.ts";
import { refuseConsumerFetch } from "./consumer/commits.ts";
import { consumerHeartbeat } from "./consumer/heartbeat.ts";
import { loadedConsumerGroups, replayConsumerRecord } from "./consumer/loading.ts";
import { describeConsumerGroup } from "./consumer/reads.ts";
import type { DescribedConsumerGroup, Topics } from "./consumer/types.ts";
import { ClassicGroup } from "./classic/group.ts";
import { join } from "./classic/join.ts";
import type { TopicOffsets } from "./offsets/offset_table.ts";
import { prepareRebalance } from "./classic/rebalance.ts";
import { expired, heartbeat, leave, sync } from "./classic/session.ts";
import { shareHeartbeat } from "./share/heartbeat.ts";
import { loadedShareGroups, replayShareRecord } from "./share/lifecycle.ts";
import { changePositions } from "./share/positions.ts";
import { isShareRecord } from "./share/record_codec.ts";
import type { DescribedShareGroup, ShareProgress } from "./share/types.ts";
import { type AppendCallback, emptyState, type GroupsState, joinRefused, StepContext } from "./state.ts";
import type {
  Command,
  CommittedOffset,
  DescribedGroup,
  Effects,
  GroupAppend,
  GroupRecord,
  GroupSettings,
  ListedGroup,
  Now,
} from "./types.ts";

interface InFlight {
  readonly append: GroupAppend;
  readonly callbacks: readonly AppendCallback[];
}

export class GroupsMachine {
  readonly #state: GroupsState;
  readonly #inFlight = new Map<number, InFlight>();
  #lastToken = 0;
  /** Number of records applied so far. Used to number the records in log order. */
  #applied = 0;

  constructor(settings: GroupSettings) {
    this.#state = emptyState(settings);
  }

  /** Runs a command. The reply is returned either by this call or by a later one, tagged with the command's `requestId`. */
  step(command: Command, now: Now): Effects {
    const context = new StepContext(this.#state, now);
    const consumerGroup = "groupId" in command ? this.#state.consumerGroups.get(command.groupId) : undefined;
    switch (command.kind) {
      case "join":
        if (this.#state.shareGroups.has(command.groupId)) {
          context.reply(command.requestId, joinRefused("INCONSISTENT_GROUP_PROTOCOL", command.memberId));
          break;
        }
        // Members of the classic protocol choose the protocol and the assignor of a group that has no members.
        if (consumerGroup === undefined || consumerGroup.state === "Empty") join(context, command);
        else joinWithClassic(context, consumerGroup, command);
        break;
      case "sync":
        if (consumerGroup === undefined) sync(context, command);
        else syncWithClassic(context, consumerGroup, command);
        break;
      case "heartbeat":
        if (consumerGroup === undefined) heartbeat(context, command);
        else heartbeatWithClassic(context, consumerGroup, command);
        break;
      case "leave":
        if (consumerGroup === undefined) leave(context, command);
        else leaveWithClassic(context, consumerGroup, command);
        break;
      case "commit":
        commit(context, command);
        break;
      case "endTransaction":
        endTransaction(context, command);
        break;
      case "deleteGroups":
        deleteGroups(context, command);
        break;
      case "deleteOffsets":
        deleteOffsets(context, command);
        break;
      case "topicsDeleted":
        deleteTopicOffsets(context, command.topics);
        break;
      case "existingTopics":
        deleteObsoleteOffsets(context, command.topics);
        break;
      case "cleanUp":
        cleanUp(context);
        break;
      case "consumerHeartbeat":
        consumerHeartbeat(context, command);
        break;
      case "shareHeartbeat":
        shareHeartbeat(context, command);
        break;
      case "sharePositions":
        changePositions(context, command);
        break;
    }
    return this.#effects(context);
  }

  /**
   * Reports that an append is durable, or that it has failed with `error`. The caller may report a failure only when it is certain that the
   * records will never appear in the log.
   */
  appended(token: number, error: KafkaErrorName | null, now: Now): Effects {
    const context = new StepContext(this.#state, now);
    const { append, callbacks } = this.#inFlight.get(token)!;
    this.#inFlight.delete(token);
    for (const record of append.records) {
      if (record.kind !== "offset") continue;
      if (error !== null) this.#state.offsets.failed(record);
      else if (append.producer !== null) this.#addUndecided(append.producer.producerId, record);
      else this.#applyOffset(record, true, now.wall);
    }
    if (append.marker !== null && error === null) this.#endTransaction(append.marker.producerId, append.marker.isCommit, now.wall);
    for (const callback of callbacks) callback(context, error);
    return this.#effects(context);
  }

  /** Runs all timers that are due. */
  tick(now: Now): Effects {
    const context = new StepContext(this.#state, now);
    for (let timer = this.#state.timers.popDue(now.mono); timer !== null; timer = this.#state.timers.popDue(now.mono)) {
      expired(context, timer.target);
    }
    return this.#effects(context);
  }

  /**
   * Applies one record during log replay. Never fails.
   * @param producerId id of the transactional producer that wrote the record, or null if the record is not part of a transaction.
   */
  replay(record: GroupRecord, producerId: number | null = null): void {
    if (record.kind === "offset" && producerId !== null) {
      this.#state.offsets.pending(record);
      this.#addUndecided(producerId, record);
    } else if (record.kind === "offset") this.#applyOffset(record, false, record.value?.commitTimestampMs ?? -1);
    else if (isShareRecord(record)) replayShareRecord(this.#state, record);
    else if (record.kind !== "group") replayConsumerRecord(this.#state, record);
    else if (record.value === null) this.#state.groups.delete(record.groupId);
    else {
      this.#state.consumerGroups.delete(record.groupId);
      this.#state.groups.set(record.groupId, ClassicGroup.restore(record.groupId, record.value));
    }
  }

  /** Applies a transaction's commit or abort marker during log replay. */
  replayMarker(producerId: number, isCommit: boolean): void {
    this.#endTransaction(producerId, isCommit, null);
  }

  /** Ends loading. Restarts the session timeouts of all members, because the times of their last heartbeats are unknown. */
  loaded(now: Now): Effects {
    const context = new StepContext(this.#state, now);
    for (const group of this.#state.groups.values()) {
      for (const member of group.members) context.keepAlive(member);
      const mustRebalance = group.state === "PreparingRebalance" || group.isUnassigned || group.size > this.#state.settings.maxSize;
      if (mustRebalance) prepareRebalance(context, group);
    }
    loadedConsumerGroups(context);
    loadedShareGroups(context);
    return this.#effects(context);
  }

  // ── reads of the durable state ───────────────────────────────────────────────────────────────────────────────

  get groupCount(): number {
    return this.#state.groups.size + this.#state.consumerGroups.size + this.#state.shareGroups.size;
  }

  get offsetCount(): number {
    return this.#state.offsets.size;
  }

  list(): ListedGroup[] {
    const classic = Array.from(this.#state.groups.values(), (group): ListedGroup => {
      const { groupId, protocolType } = group;
      return { groupId, protocolType: protocolType ?? "", state: shownState(group), type: "classic" };
    });
    const consumer = Array.from(this.#state.consumerGroups.values(), (group): ListedGroup => {
      return { groupId: group.groupId, protocolType: "consumer", state: shownState(group), type: "consumer" };
    });
    const share = [...this.#state.shareGroups.values()].filter(({ isDurable }) => isDurable)
      .map(({ groupId, state }): ListedGroup => ({ groupId, protocolType: "share", state, type: "share" }));
    return [...classic, ...consumer, ...share];
  }

  /** Returns null if there is no share group with this id. */
  describeShareGroup(groupId: string, topics: Topics): DescribedShareGroup | null {
    const group = this.#state.shareGroups.get(groupId);
    return group?.isDurable ? group.describe(topics) : null;
  }

  /** Returns null if there is no share group with this id. */
  shareProgress(groupId: string): ShareProgress | null {
    const group = this.#state.shareGroups.get(groupId);
    return group?.isDurable ? group.progress() : null;
  }

  /** Describes a group that uses the protocol of KIP-848. Returns null if it does not exist. */
  describeConsumerGroup(groupId: string): DescribedConsumerGroup | null {
    const group = this.#state.consumerGroups.get(groupId);
    return group === undefined ? null : describeConsumerGroup(group, this.#state.settings.consumerGroup(groupId));
  }

  /** Describes a classic group. Returns null if it does not exist. */
  describe(groupId: string): DescribedGroup | null {
    const group = this.#state.groups.get(groupId);
    if (group === undefined) return null;
    const isStable = group.state === "Stable";
    return {
      groupId,
      state: shownState(group),
      protocolType: group.protocolType ?? "",
      protocolName: isStable ? group.protocolName ?? "" : "",
      members: [...group.members].map((member) => ({
        memberId: member.memberId,
        instanceId: member.instanceId,
        clientId: member.clientId,
        clientHost: member.clientHost,
        metadata: isStable ? group.metadataOf(member) : new Uint8Array(0),
        assignment: member.assignment,
      })),
    };
  }

  /**
   * Validates the member id and epoch of an OffsetFetch request. Returns an error code, or NONE. Always returns NONE for classic groups.
   */
  refuseFetch(groupId: string, memberId: string | null, memberEpoch: number): KafkaErrorName {
    const group = this.#state.consumerGroups.get(groupId);
    return group === undefined ? "NONE" : refuseConsumerFetch(group, memberId, memberEpoch);
  }

  committed(groupId: string, topic: string, partition: number): CommittedOffset | null {
    return this.#state.offsets.get(groupId, topic, partition);
  }

  allCommitted(groupId: string): readonly TopicOffsets[] {
    return this.#state.offsets.all(groupId);
  }

  /** Returns whether an open transaction has a pending offset commit for the partition. */
  isUndecided(groupId: string, topic: string, partition: number): boolean {
    return this.#state.transactional.has(groupId, topic, partition);
  }

  /** Returns the group's partitions that have a pending offset commit in an open transaction. */
  undecided(groupId: string): readonly { readonly topic: string; readonly partition: number }[] {
    return this.#state.transactional.ofGroup(groupId);
  }

  #applyOffset(record: OffsetRecord, wasPending: boolean, nowWallMs: number, order = ++this.#applied): void {
    const { offsets, transactional } = this.#state;
    offsets.applied(record, order, wasPending);
    if (record.value === null) {
      // The group or its offset was deleted, so a transaction that ends later must not restore it.
      for (const deleted of transactional.delete(record)) offsets.failed(deleted.record);
      return;
    }
    this.#createGroup(record.groupId, nowWallMs);
  }

  /** Creates an empty classic group unless the group exists. Needed when an offset is committed for an unknown group. */
  #createGroup(groupId: string, nowWallMs: number): void {
    const { groups, consumerGroups } = this.#state;
    if (!groups.has(groupId) && !consumerGroups.has(groupId)) groups.set(groupId, new ClassicGroup(groupId, nowWallMs));
  }

  #addUndecided(producerId: number, record: OffsetRecord): void {
    const replaced = this.#state.transactional.add(producerId, { record, order: ++this.#applied });
    if (replaced !== null) this.#state.offsets.failed(replaced.record);
    // The group exists before the transaction ends, so that administrators can see and delete it.
    this.#createGroup(record.groupId, record.value?.commitTimestampMs ?? -1);
  }

  /**
   * Applies a transaction's offsets on commit, or discards them on abort.
   * @param nowWallMs timestamp for any group that this call has to create. Null during log replay, which uses the offset's commit time.
   */
  #endTransaction(producerId: number, isCommit: boolean, nowWallMs: number | null): void {
    for (const { record, order } of this.#state.transactional.end(producerId)) {
      if (isCommit) this.#applyOffset(record, true, nowWallMs ?? record.value?.commitTimestampMs ?? -1, order);
      else this.#state.offsets.failed(record);
    }
  }

  #effects(context: StepContext): Effects {
    const { callbacks, records, producer, marker, replies } = context;
    let append: GroupAppend | null = null;
    if (callbacks.length > 0) {
      append = { token: ++this.#lastToken, records, producer, marker };
      this.#inFlight.set(append.token, { append, callbacks });
    }
    return { append, replies, wakeAt: this.#state.timers.nextAt };
  }
}

type OffsetRecord = Extract<GroupRecord, { kind: "offset" }>;

/** Returns the group state to report to clients. `Dead` (being deleted) is reported as `Empty`, because the deletion may still fail. */
function shownState<State extends string>({ state }: { readonly state: State | "Dead" | "Empty" }): State | "Empty" {
  return state === "Dead" ? "Empty" : state;
}
