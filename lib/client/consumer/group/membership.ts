/**
 * The membership of a consumer in its group. `GroupMember` implements it for classic groups, `ConsumerGroupMember` for the protocol of
 * KIP-848.
 */
import type { Deadline, Io } from "../../../io/mod.ts";
import type { KafkaErrorName } from "../../../protocol/mod.ts";
import type { Cluster } from "../../types.ts";
import type { MemberSession } from "./group_session.ts";
import type { Committer } from "./offset_commits.ts";
import type { ConsumerSettings } from "../settings.ts";

export interface GroupMemberContext {
  readonly io: Io;
  readonly cluster: Cluster;
  readonly settings: ConsumerSettings;
  readonly groupId: string;
  /** Returns how many times the application has polled, and whether a poll is in progress. Used to enforce `maxPollIntervalMs`. */
  progress(): { readonly polls: number; readonly isPolling: boolean };
  /** Notifies the consumer that its next poll must run a rebalance callback or throw an error. */
  onChange(): void;
  onError(error: unknown): void;
}

export interface Membership {
  readonly session: MemberSession;
  /** Member id, generation and instance id for offset commits. */
  readonly committer: Committer;
  /** Whether the group subscribes to a topic that does not exist yet. Only the leader of a classic group tracks this. */
  readonly hasMissingTopics: boolean;
  /** Joins the group, or changes the subscription. */
  start(topics: readonly string[], reason: string): void;
  /** Starts a rebalance if partition counts have changed. Only the leader of a classic group does this; other members do nothing. */
  checkTopics(deadline: Deadline): Promise<void>;
  /** Wakes the background loop that runs the next step of the group protocol. Call it after each change of the member's state. */
  wake(): void;
  /** Restarts the member's background loop if an error has stopped it. */
  resume(): void;
  /** Handles the error code of an offset commit. Returns true to retry, false to fail the commit, or null to let the caller decide. */
  onCommitError(error: KafkaErrorName, committer: Committer): boolean | null;
  /**
   * Closes this member and returns a classic one to replace it, if the coordinator has refused a protocol that was only the default.
   * Otherwise returns null. Call it after the `onLost` callback for the failure.
   */
  fallBack(error: KafkaErrorName): Membership | null;
  /** Leaves the group. The member joins again when `start` is called. */
  leave(deadline: Deadline): Promise<void>;
  /** Leaves the group for good. Never throws: if the request fails, the group removes the member when its session expires. */
  close(deadline: Deadline): Promise<void>;
}
