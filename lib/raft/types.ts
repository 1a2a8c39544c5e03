/**
 * Types of the Raft core, with the terms of Ongaro's thesis. The core is a synchronous step function: it takes one input and returns one
 * `Ready`. The driver in `controller/` executes the work in `Ready`.
 */
import type { NodeId } from "../protocol/ids.ts";

export type { NodeId };

/** A log entry. Indexes start at 1. Index 0 and term 0 stand for the position before the first entry. */
export interface Entry {
  readonly index: number;
  readonly term: number;
  readonly kind: "noop" | "command" | "membership";
  readonly data: Uint8Array;
}

/** State that must be durable before any message that depends on it is sent (thesis figure 3.1). */
export interface HardState {
  readonly term: number;
  readonly votedFor: NodeId | null;
  readonly commit: number;
  /** Random id that this node uses while it is a non-voting learner (`founding.ts`). Absent if the node may vote. */
  readonly learner?: number;
}

export interface SnapshotMeta {
  readonly index: number;
  readonly term: number;
  readonly voters: readonly NodeId[];
}

/** Work that the caller must do after a Raft step. Handle the fields in the order of declaration, but store `snapshot` before `persist`. */
export interface Ready {
  /** Messages that need not wait for the disk. Send them at once. */
  readonly send: readonly Message[];
  /** Data to write and sync to disk. If the stored log already has the index of the first new entry, truncate the log there first. */
  readonly persist: {
    readonly hardState: HardState | null;
    readonly entries: readonly Entry[];
    /**
     * Identifies this write. Null if there is nothing to write.
     * `term` is the node's current term. `index` is that of the last entry written, or 0 if only the hard state is written.
     * Once the write is durable, the driver passes both back in a `persisted` input. Writes must be reported in order.
     */
    readonly mark: { readonly term: number; readonly index: number } | null;
  };
  /** Messages to send when all data from this and earlier steps is durable. */
  readonly sendOncePersisted: readonly Message[];
  /** Committed entries in index order. Each entry is returned exactly once. */
  readonly apply: readonly Entry[];
  /** Set if the role, the term or the known leader has changed. */
  readonly role: { readonly role: Role; readonly term: number; readonly leader: NodeId | null } | null;
  /** A snapshot from the leader. Store it before `persist`, and install it before applying further entries. */
  readonly snapshot: { readonly meta: SnapshotMeta; readonly data: Uint8Array } | null;
  /** Monotonic time in milliseconds by which the driver must call `tick`. Null if no timer is needed. */
  readonly wakeAt: number | null;
}

export interface RaftStatus {
  readonly id: NodeId;
  readonly role: Role;
  readonly term: number;
  readonly leader: NodeId | null;
  readonly commit: number;
  readonly applied: number;
  readonly lastIndex: number;
  readonly durableIndex: number;
  readonly voters: readonly NodeId[];
  /** Whether this node may not vote yet, because it has started without data. */
  readonly isLearner: boolean;
  /** State of the followers. Empty if this node is not the leader. Times are monotonic milliseconds of this node; -Infinity means never. */
  readonly followers: readonly {
    readonly id: NodeId;
    readonly match: number;
    /** Index of the last entry that the follower has certainly applied. */
    readonly applied: number;
    readonly contactAt: number;
    /** Arrival time of the follower's latest reply. This is also the latest possible start time of the follower's read lease. */
    readonly heardAt: number;
    readonly caughtUpAt: number;
  }[];
}

export type Role = "follower" | "precandidate" | "candidate" | "leader";

export type Input =
  | { readonly kind: "tick"; readonly now: number }
  | { readonly kind: "message"; readonly message: Message; readonly now: number }
  /**
   * Appends entries with indexes from `lastIndex + 1` on. Only the leader accepts this input. Other nodes ignore it, so check `Raft.role`
   * first.
   */
  | { readonly kind: "propose"; readonly data: readonly Uint8Array[]; readonly now: number }
  /**
   * Adds or removes one voter (thesis 4.1). Ignored if this node does not lead, another change is in progress, or no entry of this term is
   * committed yet.
   */
  | { readonly kind: "changeVoters"; readonly voters: readonly NodeId[]; readonly now: number }
  /**
   * Gives up leadership, and lets the follower with the most entries start an election at once (thesis 3.10). Other nodes ignore this
   * input.
   */
  | { readonly kind: "resign"; readonly now: number }
  /**
   * Reports that `node` seems to be down. If it was the leader, an election starts soon after its lease expires.
   * If `hasEnded` is true, its process is known to have exited, so the election does not wait for the lease.
   */
  | { readonly kind: "peerDown"; readonly node: NodeId; readonly hasEnded: boolean; readonly now: number }
  /** Reports that a write is durable. Copy `term` and `index` from the `Ready.persist.mark` that came with the write. */
  | { readonly kind: "persisted"; readonly term: number; readonly index: number; readonly now: number }
  /** Reports that a snapshot of the state at `meta.index` is stored, so that the log can drop the entries up to this index. */
  | { readonly kind: "compacted"; readonly meta: SnapshotMeta; readonly data: Uint8Array; readonly now: number };

interface MessageBase {
  readonly from: NodeId;
  readonly to: NodeId;
  readonly term: number;
}

export type Message =
  | (MessageBase & {
    readonly kind: "preVote" | "vote";
    readonly lastIndex: number;
    readonly lastTerm: number;
    /** Whether this election is a leadership transfer. The old leader has then given up its lease, so voters may vote at once. */
    readonly isTransfer?: boolean;
  })
  /** Sent by a leader that gives up leadership. The receiver starts an election at once. */
  | (MessageBase & { readonly kind: "timeoutNow" })
  | (MessageBase & {
    readonly kind: "preVoteReply" | "voteReply";
    readonly granted: boolean;
    /** Whether the log of the sender is empty. Only in replies to pre-votes. */
    readonly isEmpty?: boolean;
  })
  | (MessageBase & {
    readonly kind: "append";
    readonly prevIndex: number;
    readonly prevTerm: number;
    readonly entries: readonly Entry[];
    readonly commit: number;
    /** Send time on the leader's monotonic clock. The follower echoes it in the reply, and the leader measures its lease from it. */
    readonly sentAt: number;
    /** Id of a learner that becomes a voter with this message. */
    readonly promotes?: number;
    /**
     * Grants the follower a read lease that starts at this time. The value is the timestamp (`repliedAt`) of the follower's latest reply.
     * Absent if the leader has no lease itself, or still has more entries to send.
     */
    readonly leaseFrom?: number;
  })
  | (MessageBase & {
    readonly kind: "appendReply";
    readonly success: boolean;
    /** `prevIndex` of the append message that this reply answers. Lets the leader detect and ignore stale rejections. */
    readonly prevIndex: number;
    /**
     * After success: index of the last matching entry that is durable on the follower. After a rejection: index of the last entry that may
     * be the same in both logs.
     */
    readonly index: number;
    /** After a rejection: term of the follower's entry at `index`. After success: 0. */
    readonly hintTerm: number;
    readonly sentAt: number;
    /** Random id that the sender uses while it is a learner. Learners do not count toward a majority. Absent for a voter. */
    readonly learner?: number;
    /** The follower's commit index. The leader uses it to work out which entries the follower has applied. */
    readonly commit?: number;
    /** The follower's timestamp, which the leader echoes in `leaseFrom` to grant a read lease. See `follower_lease.ts`. */
    readonly repliedAt?: number;
  })
  | (MessageBase & { readonly kind: "snapshot"; readonly meta: SnapshotMeta; readonly data: Uint8Array; readonly sentAt: number });
