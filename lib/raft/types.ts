/**
 * Types of the Raft state machine, named as in Ongaro's thesis. Each step of the state machine takes one input and returns a `Ready`, which
 * lists the messages to send and the data to store. The driver in `controller/` performs that I/O.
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
  /** Present while this node is a learner, which may not vote. A random number that identifies its current disk (see `founding.ts`). */
  readonly learnerId?: number;
}

export interface SnapshotMeta {
  readonly index: number;
  readonly term: number;
  readonly voters: readonly NodeId[];
}

/**
 * Work that the caller must do after a Raft step. Process the fields from top to bottom, except that `snapshot` must be stored before
 * `persist`.
 */
export interface Ready {
  /** Messages that need not wait for the disk. Send them at once. */
  readonly send: readonly Message[];
  /**
   * Data to write and sync to disk. If the new entries overlap the stored log, first truncate the log at the index of the first new entry.
   */
  readonly persist: {
    readonly hardState: HardState | null;
    readonly entries: readonly Entry[];
    /**
     * Identifies this write, or null if there is nothing to write. When the write is durable, the caller must pass these values back in a
     * `persisted` input, in the order of the writes.
     * - `term`: the node's current term.
     * - `index`: index of the last entry to write, or 0 if there are no entries.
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
  /** Whether this node may not vote yet, because it has started without data or with an old copy of it. */
  readonly isLearner: boolean;
  /** All other voters and observers. Empty if this node is not the leader. */
  readonly followers: readonly FollowerStatus[];
}

/** The leader's knowledge of a voter or observer. Times are monotonic milliseconds of the leader; -Infinity means never. */
export interface FollowerStatus {
  readonly id: NodeId;
  readonly match: number;
  /** 0 unless the follower is a learner. */
  readonly learnerId: number;
  /** Index of the last entry that the follower has certainly applied. */
  readonly applied: number;
  readonly answeredSentAt: number;
  /** Arrival time of the follower's latest reply. The follower's read lease cannot have started later than this. */
  readonly replyReceivedAt: number;
  readonly caughtUpAt: number;
}

export type Role = "follower" | "precandidate" | "candidate" | "leader";

export type Input =
  | { readonly kind: "tick"; readonly now: number }
  | { readonly kind: "message"; readonly message: Message; readonly now: number }
  /** Appends new entries to the leader's log, starting at `lastIndex + 1`. Ignored on a non-leader, so check `Raft.role` first. */
  | { readonly kind: "propose"; readonly data: readonly Uint8Array[]; readonly now: number }
  /**
   * Adds or removes one voter (thesis 4.1). Ignored unless the local node is the leader, has committed an entry in its term, and has no
   * other membership change in progress.
   */
  | { readonly kind: "changeVoters"; readonly voters: readonly NodeId[]; readonly now: number }
  /**
   * Sets the ids of all nodes of the cluster, in any role of the local node. Those that are not voters are observers: they receive the log,
   * heartbeats and read leases, but never count toward a majority. Voters receive the log even if they are not in the list.
   */
  | { readonly kind: "setNodes"; readonly nodes: readonly NodeId[]; readonly now: number }
  /** Makes the leader step down and ask its most up-to-date follower to start an election (thesis 3.10). Ignored on a non-leader. */
  | { readonly kind: "resign"; readonly now: number }
  /**
   * Reports that `node` seems to be down. If `node` was the leader, an election starts soon after its lease expires.
   * Set `hasEnded` if the process is known to have exited. The election then starts without waiting for the lease.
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
    /** Whether the sender has entries, but is still a learner. Only in replies to pre-votes, and only used for log messages. */
    readonly isCopying?: boolean;
    /** Whether the sender is the leader or has just heard from it. Only in replies to pre-votes. Has no effect on the election. */
    readonly hasLeader?: boolean;
  })
  | (MessageBase & {
    readonly kind: "append";
    readonly prevIndex: number;
    readonly prevTerm: number;
    readonly entries: readonly Entry[];
    readonly commit: number;
    /** Send time on the leader's monotonic clock. The follower returns this value in its reply, so that the leader can renew its lease. */
    readonly sentAt: number;
    /**
     * If set, promotes the receiver from learner to voter. A node with an empty disk picks a random `learnerId`, and accepts only a
     * promotion with that id. So a delayed message cannot promote a node that has lost its disk again.
     */
    readonly promotes?: number;
    /**
     * Start time of a read lease that the leader grants to the follower. Copied from `repliedAt` in the follower's latest reply.
     * The leader grants a lease only if it holds one itself and has no more entries to send.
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
    readonly learnerId?: number;
    /** The follower's commit index. The leader uses it to work out which entries the follower has applied. */
    readonly commit?: number;
    /** The follower's timestamp, which the leader echoes in `leaseFrom` to grant a read lease. See `follower_lease.ts`. */
    readonly repliedAt?: number;
  })
  | (MessageBase & { readonly kind: "snapshot"; readonly meta: SnapshotMeta; readonly data: Uint8Array; readonly sentAt: number });
