/**
 * A simple, fast replacement for the real Raft log store (`RaftStore`). At most one write is in progress at a time. If a write is
 * interrupted, fails or times out, only a random prefix of it reaches the disk.
 */
import { type Deadline, DeadlineExceeded, type Disk, IoFailed } from "../../io/mod.ts";
import type { Entry, HardState, SnapshotMeta } from "../../raft/mod.ts";
import type { RaftStore } from "../../storage/mod.ts";
import type { SimDisk } from "../disk/types.ts";
import type { Incarnation, MachineClock } from "../machine.ts";
import type { DiskFault } from "../plan.ts";
import type { Draws } from "../random.ts";
import type { EndKind, ScheduledEvent, World } from "../world.ts";
import { NO_FILES } from "../null_io.ts";

/** Checks the changes of the data on disk. Its methods are called before each change is made. */
export interface DiskObserver {
  /**
   * Called before an entry is written to the disk of a node.
   * @param before term of the entry at the previous index.
   * @param replaces the entry that is overwritten, or null.
   */
  entryWritten(node: number, entry: Entry, before: number, replaces: Entry | null): void;
  snapshotWritten(node: number, meta: SnapshotMeta, data: Uint8Array, drops: readonly Entry[]): void;
}

type Snapshot = NonNullable<RaftStore["recovered"]["snapshot"]>;

/** One write: a hard state (term, vote and commit index) followed by entries, or a snapshot. */
class Write {
  readonly hardState: HardState | null;
  readonly entries: readonly Entry[];
  readonly snapshot: Snapshot | null;
  readonly owner: Incarnation;
  readonly completion = Promise.withResolvers<void>();
  /** Virtual time at which the disk completes the write. */
  doneAt = 0;
  /** Virtual time at which the deadline of the caller expires. */
  readonly budgetEndsAt: number;
  readonly budgetMs: number;
  event: ScheduledEvent | null = null;

  constructor(
    owner: Incarnation,
    budget: { readonly ms: number; readonly endsAt: number },
    hardState: HardState | null,
    entries: readonly Entry[],
    snapshot: Snapshot | null,
  ) {
    this.owner = owner;
    this.budgetMs = budget.ms;
    this.budgetEndsAt = budget.endsAt;
    this.hardState = hardState;
    this.entries = entries;
    this.snapshot = snapshot;
  }

  get kind(): "persist" | "snapshot" {
    return this.snapshot === null ? "persist" : "snapshot";
  }
  /** Number of items in this write. An item is the hard state, one entry or a snapshot. A crash can interrupt the write between items. */
  get parts(): number {
    return this.snapshot !== null ? 1 : (this.hardState === null ? 0 : 1) + this.entries.length;
  }
}

export class ModelDisk implements SimDisk {
  readonly node: number;
  hardState: HardState | null = null;
  snapshot: Snapshot | null = null;
  /** The entries after the snapshot, without gaps. */
  entries: Entry[] = [];
  readonly #world: World;
  readonly #observer: DiskObserver;
  readonly #draws: Draws;
  #writeMs: number;
  #writeTail: number;
  #pending: Write | null = null;
  #stalledUntil = 0;
  #fullUntil = 0;
  #slow = { factor: 1, until: 0 };
  #nextFailure: DiskFault["kind"] | null = null;

  constructor(
    world: World,
    node: number,
    observer: DiskObserver,
    { writeMs, writeTail }: { readonly writeMs: number; readonly writeTail: number },
  ) {
    this.#world = world;
    this.node = node;
    this.#observer = observer;
    this.#draws = world.draws(`disk/${node}`);
    this.#writeMs = writeMs;
    this.#writeTail = writeTail;
  }

  get snapshotIndex(): number {
    return this.snapshot === null ? 0 : this.snapshot.meta.index;
  }
  get lastIndex(): number {
    return this.snapshotIndex + this.entries.length;
  }
  /** The term that a node with this disk has after a restart. */
  get term(): number {
    const { hardState, entries } = this;
    const ofLast = entries.length > 0 ? entries[entries.length - 1]!.term : this.#snapshotTerm;
    return hardState !== null && hardState.term > ofLast ? hardState.term : ofLast;
  }
  /** Whether a node with this disk starts as a learner. */
  get isLearner(): boolean {
    return this.hardState === null || this.hardState.learnerId !== undefined;
  }
  get isWriting(): boolean {
    return this.#pending !== null;
  }

  /** Returns the term of the entry at `index`, or null if it is unknown. A snapshot keeps only the term of its last entry. */
  termAt(index: number): number | null {
    const at = index - this.snapshotIndex - 1;
    if (at === -1) return this.#snapshotTerm;
    return at >= 0 && at < this.entries.length ? this.entries[at]!.term : null;
  }
  get #snapshotTerm(): number {
    return this.snapshot === null ? 0 : this.snapshot.meta.term;
  }

  /** Returns whether a restarted node would still have this committed entry. */
  holds(index: number, term: number): boolean {
    return index < this.snapshotIndex || this.termAt(index) === term;
  }

  /** Opens the store for a new process of the node. */
  open(owner: Incarnation, clock: MachineClock): RaftStore {
    const budget = ({ at }: Deadline): { readonly ms: number; readonly endsAt: number } => {
      const ms = at - clock.mono();
      return { ms, endsAt: this.#world.now + clock.worldMs(ms) };
    };
    return {
      recovered: { hardState: this.hardState, entries: [...this.entries], snapshot: this.snapshot },
      persist: (hardState, entries, deadline) => this.#write(new Write(owner, budget(deadline), hardState, entries, null)),
      saveSnapshot: (meta, data, deadline) => this.#write(new Write(owner, budget(deadline), null, NO_ENTRIES, { meta, data })),
    };
  }

  mount(): Disk {
    return NO_FILES;
  }

  /** Interrupts the write in progress, so that only a random prefix of it reaches the disk. */
  end(_kind: EndKind): void {
    const write = this.#pending;
    if (write === null) return;
    write.event!.cancelled = true;
    this.#pending = null;
    this.#makeDurable(write, this.#randomParts(write));
  }

  apply(fault: DiskFault): void {
    const now = this.#world.now;
    if (fault.kind === "syncStalls") this.#stalledUntil = Math.max(this.#stalledUntil, now + fault.forMs);
    else if (fault.kind === "diskFull") this.#fullUntil = Math.max(this.#fullUntil, now + fault.forMs);
    else if (fault.kind === "diskSlow") this.#slow = { factor: fault.factor, until: now + fault.forMs };
    else if (fault.kind === "syncFails" || fault.kind === "writeFails") this.#nextFailure = fault.kind;
    else throw new Error(`The modelled log store does not support the fault "${fault.kind}"`);
    const write = this.#pending;
    if (write !== null && this.#stalledUntil > write.doneAt) this.#schedule(write, this.#stalledUntil);
  }

  /** Replaces the disk by an empty one. Call this while no process runs. */
  replace(): void {
    this.hardState = this.snapshot = null;
    this.entries = [];
  }

  heal(): void {
    this.#stalledUntil = this.#fullUntil = 0;
    this.#slow = { factor: 1, until: 0 };
    this.#nextFailure = null;
    this.#writeTail = 0;
    this.#writeMs = Math.min(this.#writeMs, 5);
    const write = this.#pending;
    if (write !== null) this.#schedule(write, Math.min(write.doneAt, this.#world.now + this.#randomWriteMs()));
  }

  isDurable(): boolean {
    throw new Error("The modelled log store has no record ids: use holds()");
  }

  /** Starts a write. Has no effect if the process has ended, and the promise then never settles. */
  #write(write: Write): Promise<void> {
    if (write.owner.alive) this.#start(write);
    return write.completion.promise;
  }

  #start(write: Write): void {
    if (this.#pending !== null) {
      return this.#world.fail(`Node ${this.node} starts a ${write.kind} while a ${this.#pending.kind} is in progress`);
    }
    this.#pending = write;
    // On a full disk, the real store waits for free space before it writes entries. The write of a snapshot fails at once.
    if (write.kind === "snapshot" && this.#fullUntil > this.#world.now) this.#nextFailure ??= "diskFull";
    const fullUntil = write.kind === "persist" ? this.#fullUntil : 0;
    this.#schedule(write, Math.max(this.#world.now + this.#randomWriteMs(), this.#stalledUntil, fullUntil));
  }

  #randomWriteMs(): number {
    const { factor, until } = this.#slow;
    const slow = until > this.#world.now ? factor : 1;
    const mean = this.#writeTail > 0 && this.#draws.chance(this.#writeTail) ? 20 * this.#writeMs : this.#writeMs;
    return -Math.log(1 - this.#draws.float()) * mean * slow;
  }

  #schedule(write: Write, doneAt: number): void {
    if (write.event !== null) write.event.cancelled = true;
    write.doneAt = doneAt;
    const world = this.#world;
    const at = Math.min(doneAt, write.budgetEndsAt);
    // The event has no owner (null), because the disk completes the write even if the process has ended.
    write.event = world.afterWith(at - world.now, write.kind, null, this.#finish, write);
  }

  readonly #finish = (write: Write): void => {
    this.#pending = null;
    const { owner } = write;
    const error = this.#errorOf(write);
    this.#makeDurable(
      write,
      error === null ? write.parts : error instanceof IoFailed && write.snapshot !== null ? 0 : this.#randomParts(write),
    );
    if (!owner.alive) return;
    if (owner.paused) this.#world.deliverOnResume("disk", owner, () => this.#complete(write, error));
    else this.#complete(write, error);
  };

  #complete({ completion }: Write, error: Error | null): void {
    if (error === null) completion.resolve();
    else completion.reject(error);
  }

  #errorOf(write: Write): Error | null {
    if (write.doneAt > write.budgetEndsAt) return new DeadlineExceeded(`raft.${write.kind}`, "store", write.budgetMs);
    if (this.#nextFailure === null) return null;
    const code = this.#nextFailure === "diskFull" ? "ENOSPC" : "EIO";
    this.#nextFailure = null;
    return new IoFailed("write", "store", code);
  }

  #randomParts({ parts }: Write): number {
    return this.#draws.below(parts + 1);
  }

  /** Persists the first `parts` items of a write. An item is the hard state, one entry or a snapshot. */
  #makeDurable({ hardState, entries, snapshot }: Write, parts: number): void {
    let left = parts;
    if (snapshot !== null) {
      if (left > 0) this.#saveSnapshot(snapshot);
      return;
    }
    if (hardState !== null && left-- > 0) this.#saveHardState(hardState);
    for (const entry of entries) {
      if (left-- <= 0) return;
      this.#put(entry);
    }
  }

  /** Stores the hard state, and checks that it keeps the vote of its term (Raft's thesis 3.8). */
  #saveHardState(next: HardState): void {
    const { term, votedFor = null } = this.hardState ?? {};
    if (term === next.term && votedFor !== null && next.votedFor !== votedFor) {
      this.#world.fail(`Node ${this.node} overwrites its vote for ${votedFor} in term ${term}`);
    }
    this.hardState = next;
  }

  #put(entry: Entry): void {
    const at = entry.index - this.snapshotIndex - 1;
    if (at < 0) return;
    if (at > this.entries.length) return this.#world.fail(`Node ${this.node} writes entry ${entry.index} after entry ${this.lastIndex}`);
    const replaces = this.entries[at] ?? null;
    this.#observer.entryWritten(this.node, entry, this.termAt(entry.index - 1)!, replaces);
    this.entries.length = at;
    this.entries.push(entry);
  }

  #saveSnapshot(snapshot: Snapshot): void {
    const { meta, data } = snapshot;
    const agrees = this.termAt(meta.index) === meta.term;
    const after = this.entries.slice(Math.max(0, meta.index - this.snapshotIndex));
    this.#observer.snapshotWritten(this.node, meta, data, agrees ? [] : after);
    this.entries = agrees ? after : [];
    this.snapshot = snapshot;
  }
}

const NO_ENTRIES: readonly Entry[] = [];
