/**
 * Tracks the startup of a node until its metadata is up to date. The commit index stored on disk may be stale, so startup ends only when
 * the node has caught up with the leader and applied an entry of the current term.
 */
import type { Deadline, Io } from "../../io/mod.ts";
import { DeadlineExceeded } from "../../io/mod.ts";
import { ZERO_UUID } from "../../protocol/mod.ts";
import type { Raft } from "../../raft/mod.ts";
import type { MetadataImage } from "../../state/mod.ts";
import { NotController } from "../errors.ts";

/** The phases of a node's startup, in their usual order. After a leader change, the node may return to an earlier phase. */
export type StartPhase = "electing a leader" | "applying committed entries" | "creating the cluster" | "usable";

export interface StartOptions {
  readonly io: Io;
  readonly raft: Raft;
  readonly image: () => MetadataImage;
  /** Returns the Raft term of the last applied entry. */
  readonly appliedTerm: () => number;
  /** Proposes the id of a new cluster. Called only on the leader. */
  readonly createCluster: (deadline: Deadline) => Promise<unknown>;
  /** Timeout for startup. Set it to Infinity to wait indefinitely for the other nodes. */
  readonly startMs: number;
}

export class StartPhases {
  readonly #options: StartOptions;
  readonly #deadline: Deadline;
  /** Resolves when the phase is "usable". */
  readonly #done = Promise.withResolvers<void>();
  #phase: StartPhase = "electing a leader";
  #isCreating = false;

  constructor(options: StartOptions) {
    this.#options = options;
    this.#deadline = options.io.deadlines.in("start of the metadata", options.startMs);
  }

  /** Resolves when the metadata is usable. Call `advance` after each event that can change the phase. */
  async finished(): Promise<void> {
    const { io, startMs } = this.#options;
    if (startMs === Infinity) return await this.#done.promise;
    const timer = io.deadlines.wake(this.#deadline, () => this.fail(new DeadlineExceeded(this.#deadline.op, this.#phase, startMs)));
    await this.#done.promise.finally(() => timer.cancel());
  }

  /** Recomputes the current startup phase. Call this after each applied entry and after each leader change. */
  advance(): void {
    if (this.#phase === "usable") return;
    this.#phase = this.#next();
    if (this.#phase === "usable") this.#done.resolve();
    else if (this.#phase === "creating the cluster" && !this.#isCreating) void this.#createCluster();
  }

  fail(error: Error): void {
    this.#done.reject(error);
  }

  #next(): StartPhase {
    const { raft, image, appliedTerm } = this.#options;
    const { clusterId, index } = image();
    if (raft.leader === null) return "electing a leader";
    // The leader of a new cluster need not wait: Raft can then write the cluster id together with the leader's first entry.
    if (raft.role === "leader" && clusterId === ZERO_UUID) return "creating the cluster";
    const isCurrent = appliedTerm() === raft.term && index >= (raft.leaderCommit ?? 0);
    return isCurrent && clusterId !== ZERO_UUID ? "usable" : "applying committed entries";
  }

  async #createCluster(): Promise<void> {
    this.#isCreating = true;
    try {
      await this.#options.createCluster(this.#deadline);
    } catch (error) {
      // If another node has become the leader, that node proposes the cluster id.
      if (!(error instanceof NotController)) this.fail(error as Error);
    }
    this.#isCreating = false;
  }
}
