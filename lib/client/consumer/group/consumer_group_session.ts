/**
 * State machine of a KIP-848 consumer group member. Does no I/O: `ConsumerGroupMember` sends the heartbeats.
 *
 * Any heartbeat response can contain a new assignment. Rebalance callbacks run only while the application is polling. If an assignment
 * arrives during a callback, it is applied afterwards.
 */
import type { KafkaErrorName } from "../../../protocol/mod.ts";
import type { PartitionsByTopic } from "../assignors/types.ts";
import type { GroupAction, MemberSession } from "./group_session.ts";
import { without } from "../partitions.ts";

/** Content of a heartbeat. A field is null if it has not changed since the last heartbeat. */
export interface HeartbeatContent {
  /**
   * Number of times that the member had left or been removed from the group when it sent this heartbeat. Used to ignore stale responses.
   */
  readonly membershipId: number;
  /** Epoch of the member, or 0 to join the group. */
  readonly epoch: number;
  readonly topics: readonly string[] | null;
  readonly owned: PartitionsByTopic | null;
}

/**
 * State of the member. In the state `lost`, the member is outside the group. At the next poll, it calls `onLost` for any partitions that it
 * still has, and then joins.
 */
type Phase = "left" | "lost" | "member" | "failed";

const NOTHING: PartitionsByTopic = new Map();

export class ConsumerGroupSession implements MemberSession {
  #phase: Phase = "left";
  #topics: readonly string[] = [];
  #epoch = 0;
  #membershipId = 0;
  #stateVersion = 0;
  /** Partitions that the application owns. Replace the map instead of mutating it, or heartbeats will not report the change. */
  #owned: PartitionsByTopic = NOTHING;
  /** New assignment that still has to be applied, or null if there is none. */
  #target: PartitionsByTopic | null = null;
  /** Assignment whose rebalance callbacks are running now, or null. */
  #applying: PartitionsByTopic | null = null;
  #hasAssignment = false;
  /** Subscription and owned partitions that the coordinator has acknowledged. Null if unknown, for example after a lost heartbeat. */
  #confirmed: { readonly topics: readonly string[]; readonly owned: PartitionsByTopic } | null = null;
  #failure: { readonly error: KafkaErrorName; readonly why: string | null } = { error: "NONE", why: null };

  /** Number of `leave` calls so far. Used to detect that the member left the group while a rebalance callback was running. */
  get stateVersion(): number {
    return this.#stateVersion;
  }
  /** Epoch of the member, or 0 if it is not in the group. */
  get epoch(): number {
    return this.#epoch;
  }
  get membershipId(): number {
    return this.#membershipId;
  }
  get topics(): readonly string[] {
    return this.#topics;
  }
  get needsPoll(): boolean {
    return this.#target !== null || this.#phase === "lost" || this.#phase === "failed";
  }
  /** Whether the next heartbeat should be sent at once, because the subscription or the owned partitions have changed. */
  get hasNews(): boolean {
    const { topics, owned } = this.#confirmed ?? {};
    return this.#phase === "member" && (topics !== this.#topics || owned !== this.#owned);
  }

  /** Returns whether the application has partitions of the topic, or is getting some in a running callback. */
  holds(topic: string): boolean {
    return this.#owned.has(topic) || (this.#applying?.has(topic) ?? false);
  }

  next(): GroupAction {
    if (this.#phase === "lost") return { do: "revoke", revoked: NOTHING, lost: this.#owned };
    if (this.#phase === "failed") return { do: "fail", ...this.#failure, lost: this.#owned };
    const target = this.#applying = this.#target;
    if (target === null) return { do: "wait" };
    return { do: "apply", revoked: without(this.#owned, target), added: without(target, this.#owned) };
  }

  start(topics: readonly string[]): void {
    const isMember = this.#phase === "lost" || this.#phase === "member";
    const isSame = topics.length === this.#topics.length && topics.every((topic) => this.#topics.includes(topic));
    if (!isSame) this.#topics = topics;
    if (!isMember) this.#phase = "lost";
  }

  /** Returns the content of the next heartbeat, or null if the member is not in the group and not joining it. */
  heartbeat(): HeartbeatContent | null {
    if (this.#phase !== "member") return null;
    const { topics, owned } = this.#confirmed ?? {};
    return {
      membershipId: this.#membershipId,
      epoch: this.#epoch,
      topics: topics === this.#topics ? null : this.#topics,
      owned: owned === this.#owned ? null : this.#owned,
    };
  }

  /** Handles a successful heartbeat response. Returns false if the member has left or been removed since the heartbeat was sent. */
  accepted({ membershipId, topics, owned }: HeartbeatContent, epoch: number): boolean {
    if (membershipId !== this.#membershipId) return false;
    this.#epoch = epoch;
    this.#confirmed = { topics: topics ?? this.#confirmed!.topics, owned: owned ?? this.#confirmed!.owned };
    return true;
  }

  /** Handles a heartbeat that got no response, or a response that asks for a retry. The next heartbeat then contains all fields. */
  unanswered({ membershipId }: HeartbeatContent): void {
    if (membershipId === this.#membershipId) this.#confirmed = null;
  }

  /**
   * Handles an error from the coordinator. Ignores the error if the member has left the group since sending the request.
   * @param why the coordinator's error message, or null.
   */
  refused(membershipId: number, error: KafkaErrorName, why: string | null = null): void {
    if (membershipId !== this.#membershipId || this.#phase !== "member") return;
    const canJoinAgain = this.#epoch > 0 &&
      (error === "UNKNOWN_MEMBER_ID" || error === "FENCED_MEMBER_EPOCH" || error === "GROUP_ID_NOT_FOUND");
    if (!canJoinAgain) this.#failure = { error, why };
    this.#end(canJoinAgain ? "lost" : "failed");
  }

  /** Sets the partitions that the coordinator has assigned. */
  assigned(membershipId: number, partitions: PartitionsByTopic): void {
    if (membershipId !== this.#membershipId) return;
    const current = this.#applying ?? this.#owned;
    const isSame = without(current, partitions).size === 0 && without(partitions, current).size === 0;
    // Report the first assignment to the application even if it is empty.
    const needsCallback = !isSame || !this.#hasAssignment;
    this.#hasAssignment = true;
    this.#target = needsCallback ? partitions : this.#applying;
    // Without a callback, confirm the assignment at once. The coordinator waits for this, for example if it has withdrawn partitions that
    // the application never had.
    if (!needsCallback && this.#applying === null) this.#owned = partitions;
  }

  applied(stateVersion: number): void {
    const applied = this.#applying;
    this.#applying = null;
    if (stateVersion !== this.#stateVersion || applied === null) return;
    this.#owned = applied;
    if (this.#target === applied) this.#target = null;
  }

  revoked(stateVersion: number): void {
    if (stateVersion !== this.#stateVersion || this.#phase !== "lost") return;
    this.#owned = NOTHING;
    this.#hasAssignment = false;
    this.#phase = "member";
  }

  /** Leaves the group because the application has stopped polling. The member joins again when the application next asks for records. */
  leaveUntilNextPoll(): void {
    if (this.#phase === "member") this.#end("lost");
  }

  /** Leaves the group until `start` is called. The caller revokes the partitions. */
  leave(): void {
    this.#end("left");
    this.#owned = NOTHING;
    this.#applying = null;
    this.#stateVersion++;
  }

  #end(phase: Phase): void {
    this.#phase = phase;
    this.#membershipId++;
    this.#epoch = 0;
    this.#target = null;
    this.#confirmed = null;
  }
}
