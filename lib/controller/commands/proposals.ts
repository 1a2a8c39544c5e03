/**
 * Metadata changes that are proposed but not applied yet. Each command is checked immediately against a speculative state, which includes
 * all earlier proposals. The caller gets the result after the change is committed and applied.
 */
import type { Deadline, TimerHandle } from "../../io/deadline.ts";
import { invariant } from "../../base/mod.ts";
import { DeadlineExceeded, Overloaded, stopIfBroken } from "../../io/mod.ts";
import type { Io } from "../../io/io.ts";
import {
  decodeRecords,
  encodeRecords,
  type MetadataCommand,
  type MetadataImage,
  MetadataMachine,
  type MetadataRecord,
  type MetadataReplies,
  MetadataState,
} from "../../state/mod.ts";
import { NotController } from "../errors.ts";
import type { RaftDriver } from "../quorum/raft_driver.ts";
import type { Entry } from "../../raft/mod.ts";

interface Waiting {
  /** Index of the Raft entry. The proposal is answered when this entry is applied. */
  readonly index: number;
  /** Raft term of the entry. Null if the command wrote no entry of its own and only waits for an earlier proposal's entry at `index`. */
  readonly term: number | null;
  readonly records: readonly MetadataRecord[];
  readonly resolve: () => void;
  readonly reject: (error: Error) => void;
}

/**
 * Kinds of commands that complete only after all active brokers have applied them. A client's next Metadata request then shows the change,
 * whichever broker receives the request.
 */
const PROPAGATED: ReadonlySet<MetadataCommand["kind"]> = new Set([
  "createTopics",
  "createPartitions",
  "deleteTopics",
  "fenceBrokers",
  "reassignPartitions",
]);

/** Maximum number of pending proposals. At the limit, new ones fail with `Overloaded`. */
const WAITING_MAX = 10_000;

export class Proposals {
  readonly #io: Io;
  readonly #machine: MetadataMachine;
  readonly #driver: () => RaftDriver;
  readonly #propagated: (index: number, deadline: Deadline) => Promise<void>;
  /** The metadata as it will be once all pending Raft entries are applied. Null unless this node is the leader. */
  #speculative: MetadataState | null = null;
  /** Pending proposals, in the order of their Raft entries. */
  #waiting: Waiting[] = [];

  /** @param propagated resolves when all active brokers have applied the entry. */
  constructor(
    io: Io,
    machine: MetadataMachine,
    driver: () => RaftDriver,
    propagated: (index: number, deadline: Deadline) => Promise<void>,
  ) {
    this.#io = io;
    this.#machine = machine;
    this.#driver = driver;
    this.#propagated = propagated;
  }

  /** Starts to accept proposals after this node became leader. @param unapplied Entries in this node's log that are not applied yet. */
  lead(committed: MetadataState, unapplied: readonly Entry[]): void {
    const speculative = committed.clone();
    for (const entry of unapplied) {
      if (entry.kind === "command") { for (const record of decodeRecords(entry.data)) speculative.replay(record); }
    }
    speculative.takeDelta();
    this.#speculative = speculative;
  }

  /** Stops accepting proposals and rejects pending ones. Their outcome is unknown, because the next leader may still commit them. */
  follow(error: Error): void {
    this.#speculative = null;
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const { reject } of waiting) reject(error);
  }

  /** The metadata with all pending changes. Null unless this node is the leader. */
  get speculative(): MetadataImage | null {
    return this.#speculative;
  }

  get leading(): boolean {
    return this.#speculative !== null;
  }

  /**
   * Checks `command`, proposes its changes, and waits until they are committed and applied.
   * @param dryRun Only checks the command (`validate_only`).
   * @param isPropagated whether to wait until all active brokers have applied the changes, too.
   * @throws {NotController}
   * @throws {Overloaded}
   * @throws {DeadlineExceeded} The outcome is then unknown.
   */
  async propose<Kind extends MetadataCommand["kind"]>(
    command: Extract<MetadataCommand, { readonly kind: Kind }>,
    deadline: Deadline,
    dryRun = false,
    isPropagated = PROPAGATED.has(command.kind),
  ): Promise<MetadataReplies[Kind]> {
    while (this.#driver().stepping) await null; // wait until the current Raft step ends
    const speculative = this.#speculative;
    const driver = this.#driver();
    if (speculative === null || !driver.running) throw new NotController(driver.raft.leader, false);
    if (this.#waiting.length >= WAITING_MAX) throw new Overloaded("metadata proposals", WAITING_MAX);
    const decision = this.#decide<Kind>(speculative, command);
    const records = dryRun ? [] : decision.records;
    // Another node may be the leader by now. Without a valid lease, commit an empty entry to confirm that this node still leads.
    if (records.length > 0 || driver.raft.leaseUntil <= this.#io.clock.mono()) {
      const bytes = encodeRecords(records);
      for (const record of records) this.#machine.replay(speculative, record);
      speculative.takeDelta();
      const index = driver.propose(bytes);
      await this.#applied(index, driver.raft.term, records, deadline);
      if (isPropagated && records.length > 0) await this.#propagated(index, deadline);
    } else if (this.#waiting.length > 0) {
      // The result may depend on earlier proposals. Wait until they are committed.
      await this.#applied(this.#waiting.at(-1)!.index, null, [], deadline);
    }
    return decision.reply;
  }

  /** Returns the records of `entry` if this node proposed them. Returns null otherwise: the caller must then decode the entry. */
  recordsOf(entry: Entry): readonly MetadataRecord[] | null {
    const waiting = this.#waiting.find((candidate) => candidate.index >= entry.index);
    return waiting?.index === entry.index && waiting.term === entry.term ? waiting.records : null;
  }

  /** Resolves all proposals whose entry is at or before `index`. */
  applied(index: number): void {
    let count = 0;
    while (count < this.#waiting.length && this.#waiting[count]!.index <= index) count++;
    for (const { resolve } of this.#waiting.splice(0, count)) resolve();
  }

  /** Stops the node here if the decision breaks an invariant, because many callers log all errors and try again. */
  #decide<Kind extends MetadataCommand["kind"]>(state: MetadataState, command: Extract<MetadataCommand, { readonly kind: Kind }>) {
    try {
      return this.#machine.decide<Kind>(state, command);
    } catch (error) {
      stopIfBroken(this.#io, error);
      throw error;
    }
  }

  #applied(index: number, term: number | null, records: readonly MetadataRecord[], deadline: Deadline): Promise<void> {
    const startedAt = this.#io.clock.mono();
    return new Promise((resolve, reject) => {
      let timer: TimerHandle | null = null;
      const waiting: Waiting = {
        index,
        term,
        records,
        resolve: () => {
          timer?.cancel();
          resolve();
        },
        reject: (error) => {
          timer?.cancel();
          const wroteNothing = records.length === 0 && error instanceof NotController;
          reject(wroteNothing ? new NotController(error.leader, false) : error);
        },
      };
      invariant(index >= (this.#waiting.at(-1)?.index ?? 0), "proposals wait in the order of their entries");
      this.#waiting.push(waiting);
      // A timeout only ends the caller's wait. The proposal stays in the list, because `recordsOf` needs its records.
      timer = this.#io.deadlines.wake(
        deadline,
        () => reject(new DeadlineExceeded(deadline.op, "metadata", this.#io.clock.mono() - startedAt)),
      );
    });
  }
}
