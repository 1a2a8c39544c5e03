/**
 * The plan of a run: everything that is decided before the run starts. A plan is plain data, so it can be printed, shrunk, saved as a
 * script and run again. The seed also determines all random decisions during the run, such as delays and packet sizes.
 */

export type SuiteName =
  | "raft"
  | "peers"
  | "metadata"
  | "storage"
  | "broker"
  | "cluster"
  | "failover"
  | "handover"
  | "operator"
  | "unclean"
  | "access"
  | "upgrade"
  | "elastic"
  | "registry"
  | "queues"
  | "transfer"
  | "bucket"
  | "tiering";

export interface Plan {
  readonly suite: SuiteName;
  readonly seed: number;
  /** Faults happen until this virtual time in milliseconds. Then all of them end, and the system must recover. */
  readonly horizonMs: number;
  readonly nodes: number;
  /** Settings of the broker and of the simulation that differ from their defaults, by name. For example `{ "log.segmentBytes": 4096 }`. */
  readonly knobs: Readonly<Record<string, number>>;
  readonly workloads: readonly WorkloadPlan[];
  readonly faults: readonly Fault[];
}

export interface WorkloadPlan {
  /** Kind of work that the clients do, for example `groups` or `retention`. */
  readonly kind: string;
  readonly clients: number;
  /** Number of operations that each client performs. */
  readonly operations: number;
  readonly knobs: Readonly<Record<string, number>>;
}

interface Timed {
  /** Virtual milliseconds since the start of the run. */
  readonly at: number;
}
interface NodeFault extends Timed {
  /** Number of the node, starting with 1. */
  readonly node: number;
}
interface Lasting {
  readonly forMs: number;
}

export type ProcessFault =
  /** The process is killed or paused, or its machine loses power. After `forMs` it starts again or continues. */
  | NodeFault & Lasting & { readonly kind: "kill" | "powerLoss" | "pause" }
  /** The process gets SIGTERM and shuts down gracefully. It restarts `forMs` after it exits. */
  | NodeFault & Lasting & { readonly kind: "stop" }
  /** The wall clock jumps by `deltaMs`, forwards or backwards. */
  | NodeFault & { readonly kind: "wallJump"; readonly deltaMs: number }
  /** The wall clock of one node of a cluster is wrong by `deltaMs`, which is longer than the default retention, and is then corrected. */
  | NodeFault & Lasting & { readonly kind: "wrongClock"; readonly deltaMs: number }
  /** The monotonic clock and the wall clock run at `rate` times their normal speed. */
  | NodeFault & Lasting & { readonly kind: "drift"; readonly rate: number };

/** A fault that pauses a client or changes the speed of its clock. `machine` is the name of the client's machine. */
export type ClientFault =
  | Timed & Lasting & { readonly kind: "clientPause"; readonly machine: string }
  | Timed & Lasting & { readonly kind: "clientDrift"; readonly machine: string; readonly rate: number };

export type DiskFault =
  /**
   * The next sync fails with EIO or ENOSPC. As on Linux, later syncs skip the affected data: it stays readable from the page cache, but is
   * lost in a power loss.
   */
  | NodeFault & { readonly kind: "syncFails" }
  /** All syncs and O_DSYNC writes hang for `forMs` milliseconds, including those already in progress. */
  | NodeFault & Lasting & { readonly kind: "syncStalls" }
  /** Syncs report success but make nothing durable. */
  | NodeFault & Lasting & { readonly kind: "syncLies" }
  | NodeFault & Lasting & { readonly kind: "diskSlow"; readonly factor: number }
  | NodeFault & Lasting & { readonly kind: "diskFull" }
  /** The next write fails with EIO and writes nothing. */
  | NodeFault & { readonly kind: "writeFails" }
  /** The next read fails with EIO. */
  | NodeFault & { readonly kind: "readFails" }
  /**
   * One bit flips in a random file. If no replica can repair the damage, the broker may refuse to start or to read the log. It must never
   * return wrong data or a shorter log.
   */
  | NodeFault & { readonly kind: "bitRot" };

/** The machine fails, and returns after `forMs` with the same node id, but without some of its data. */
export type ReplacementFault =
  /** The disk is empty. */
  | NodeFault & Lasting & { readonly kind: "newDisk" }
  /**
   * The disk is copied at `at`, while the node runs. At least `ageMs` later, the machine fails and the copy is put back. Unless
   * `othersDownMs` is 0, all other nodes are killed at that moment, and stay down for so long.
   */
  | NodeFault & Lasting & { readonly kind: "oldCopy"; readonly ageMs: number; readonly othersDownMs: number }
  /** One bit flips in a file that the node reads when it starts: the WAL, the checkpoint, Raft's files or the state of other nodes. */
  | NodeFault & Lasting & { readonly kind: "startFileRot" }
  /** The last frame of the WAL gets a wrong bit, or is overwritten with zeros. It then looks like a write that the failure has interrupted. */
  | NodeFault & Lasting & { readonly kind: "lastFrameRot" }
  | NodeFault & Lasting & { readonly kind: "lostCheckpoint" };

/** The replacements after which the disk still has files. */
export const FORGETFUL_DISKS = ["oldCopy", "startFileRot", "lastFrameRot", "lostCheckpoint"] as const;

export const isReplacement = (fault: Fault): fault is ReplacementFault =>
  fault.kind === "newDisk" || FORGETFUL_DISKS.some((kind) => kind === fault.kind);

/** A segment or index of a running node of a cluster gets a changed byte, becomes shorter or disappears (`cluster/file_damage.ts`). */
export type DamageFault = NodeFault & { readonly kind: "damage" };

/** A machine starts for the first time, and its node joins the cluster. Earlier faults of this node have no effect. */
export type JoinFault = NodeFault & { readonly kind: "join" };

/** An administrator starts or cancels the removal of the node with this id. */
export type RemovalFault = NodeFault & { readonly kind: "remove" | "keep" };

/** `toggleVoter` asks to add the node as a voter, or to remove it. `quorumSize` sets a random number of voters (`cluster/voters.ts`). */
export type VoterFault = NodeFault & { readonly kind: "toggleVoter" | "quorumSize" };

/** Network faults. `from` and `to` are machine names rather than node ids, so that they can also refer to clients. */
export type NetFault =
  /** All connections of the node are reset. */
  | NodeFault & { readonly kind: "reset" }
  /** The network blocks all traffic from machine `from` to machine `to`. The opposite direction is not affected. */
  | Timed & Lasting & { readonly kind: "cut"; readonly from: string; readonly to: string }
  /** Large packets from machine `from` to machine `to` vanish, as with a wrong MTU. Each blocks its connection. */
  | Timed & Lasting & { readonly kind: "dropLarge"; readonly from: string; readonly to: string }
  /** All connections between the two machines break, but one or both ends still consider them open. */
  | Timed & { readonly kind: "halfOpen"; readonly from: string; readonly to: string }
  | Timed & Lasting & { readonly kind: "throttle"; readonly from: string; readonly to: string; readonly bytesPerMs: number }
  /** Each packet from machine `from` to machine `to` takes `delayMs` longer. */
  | Timed & Lasting & { readonly kind: "slowLink"; readonly from: string; readonly to: string; readonly delayMs: number };

/**
 * Isolates the next elected Raft leader after it has sent `messages` messages.
 * If an earlier fault of this kind still isolates a node, that node is reconnected at the same moment.
 */
export type LeaderFault = Timed & Lasting & { readonly kind: "leaderCut"; readonly messages: number };

export type Fault =
  | ProcessFault
  | ClientFault
  | DiskFault
  | ReplacementFault
  | DamageFault
  | JoinFault
  | RemovalFault
  | VoterFault
  | NetFault
  | LeaderFault;

export interface RunResult {
  /** The first broken invariant, or null. */
  readonly violation: string | null;
  /** Hash of all events in order. Two runs of the same plan must have the same hash. */
  readonly hash: string;
  readonly events: number;
  readonly virtualMs: number;
  /** Number of times the run reached each coverage point. A coverage point is a call of `io.coveragePoint(name)` in the broker's code. */
  readonly coverage: ReadonlyMap<string, number>;
  /** Number of completed operations by kind, such as `acknowledged` or `read`. Shows whether clients made progress despite the faults. */
  readonly counts: Readonly<Record<string, number>>;
  /** The last events as text, if the run was traced. */
  readonly lines: readonly string[];
}

/** A kind of simulation. It runs a complete broker, a cluster or a part of the broker. */
export interface Suite {
  readonly name: SuiteName;
  /**
   * Generates the plan for a seed. Each plan enables only a random subset of the fault kinds, which finds more bugs than always enabling
   * all of them (swarm testing).
   */
  plan(seed: number): Plan;
  /**
   * Runs the plan. Never throws: errors in the simulated code are returned as a violation.
   * @param trace if true, the result includes the run's most recent events as text.
   */
  run(plan: Plan, trace?: boolean): RunResult;
}
