/**
 * Connects the Raft core to the disk, the network and timers. In each step, the driver passes one input to the core, and gets back data to
 * write and messages to send.
 *
 * Only one disk write runs at a time. If the outcome of a write is unknown, the node stops.
 */
import { invariant } from "../../base/mod.ts";
import { EXIT_SOFTWARE } from "../../io/mod.ts";
import type { Deadline } from "../../io/deadline.ts";
import type { Io, Timer } from "../../io/io.ts";
import {
  CommittedEntryLost,
  type Entry,
  type HardState,
  type Input,
  type Message,
  type Raft,
  type Ready,
  type SnapshotMeta,
} from "../../raft/mod.ts";
import type { RaftStore } from "../../storage/types.ts";
import { Histogram, logOf } from "../../telemetry/mod.ts";
import type { NodeId } from "../../protocol/ids.ts";

/** Transport of Raft messages to the other nodes. Not used on a single node. */
export interface Peers {
  /**
   * Queues a message without blocking. Messages to one peer keep their order. Messages that cannot be sent are dropped, because Raft
   * repeats them.
   */
  send(message: Message): void;
  /** Registers the receiver of incoming messages. Messages from one peer arrive in order. */
  onMessage(receive: (message: Message) => void): void;
  /**
   * Registers a listener for crashes of other nodes. The listener can be called twice for one crash:
   * - when the node closes all its connections, which suggests a crash but can also be caused by a firewall;
   * - when the crash is confirmed (see `hasEnded`).
   *
   * A process exit is detected within milliseconds. A power loss is not detected.
   */
  onPeerDown(listener: (node: NodeId) => void): void;
  /** Returns the time at which the node closed all its connections, probably by crashing. Null if it never did, or has reconnected. */
  downSince(node: NodeId): number | null;
  /**
   * Returns true if the node's process has definitely exited: the node closed its connections and then refused a new one. Returns false for
   * a node that is merely unreachable.
   */
  hasEnded(node: NodeId): boolean;
}

/** The state machine that Raft replicates. */
export interface RaftHost {
  /** Applies committed entries that are durable on this node. Each entry is passed exactly once, in log order. */
  apply(entries: readonly Entry[]): void;
  /** While this is true, the host handles `CommittedEntryLost`. */
  readonly isStarting?: boolean;
  /** Replaces the state with a snapshot from another node. */
  install(meta: SnapshotMeta, data: Uint8Array): void;
  /** Called when the role, the term or the leader has changed. */
  roleChanged(): void;
  /** Called after each step, that is, each time the Raft core has processed an input. */
  stepped?(): void;
  /** Returns a snapshot of the state after the last applied entry. */
  takeSnapshot(): Uint8Array;
  /** Called when this node can no longer commit anything. The outcome of pending proposals is unknown. */
  failed(error: Error): void;
}

export interface RaftDriverSettings {
  /** Timeout of one write. After a timeout, the outcome is unknown and the node stops. */
  readonly persistMs: number;
  /** A snapshot is taken after this many applied entries or bytes, whichever comes first. */
  readonly snapshotEntries: number;
  readonly snapshotBytes: number;
}

export const defaultRaftDriverSettings: RaftDriverSettings = {
  persistMs: 10_000,
  snapshotEntries: 10_000,
  snapshotBytes: 8 << 20,
};

const OTHERS_FORGOT = "The other nodes have continued with an old copy of a disk. Start this node again, and it follows them";

/** Data for the next write. The driver alternates between two instances: it fills one while it writes the other. */
class PendingWrite {
  snapshot: { readonly meta: SnapshotMeta; readonly data: Uint8Array } | null = null;
  hardState: HardState | null = null;
  readonly entries: Entry[] = [];
  readonly marks: { readonly term: number; readonly index: number }[] = [];
  readonly messages: Message[] = [];

  clear(): void {
    this.snapshot = this.hardState = null;
    this.entries.length = this.marks.length = this.messages.length = 0;
  }
}
/** Upper bounds, in seconds, of the histogram buckets for the time that Raft takes to process one input. */
const STEP_BOUNDS = [0.00005, 0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.05, 0.25];

export class RaftDriver {
  readonly #io: Io;
  readonly #settings: RaftDriverSettings;
  readonly #raft: Raft;
  readonly #store: RaftStore;
  readonly #peers: Peers | null;
  readonly #host: RaftHost;

  #inputs: Input[] = [];
  #stepping = false;
  #queued = new PendingWrite();
  #spare = new PendingWrite();
  #writing: Promise<void> | null = null;
  #timer: Timer | null = null;
  /** Time at which `#timer` fires. Only valid while a timer is set. */
  #timerAt = 0;
  #closed = false;
  #appliedEntries = 0;
  #appliedBytes = 0;
  #appliedIndex: number;
  #snapshotFailure: string | null = null;
  readonly #log = logOf("controller");
  readonly stepSeconds = new Histogram(STEP_BOUNDS);

  constructor(io: Io, settings: RaftDriverSettings, raft: Raft, store: RaftStore, peers: Peers | null, host: RaftHost) {
    this.#io = io;
    this.#settings = settings;
    this.#raft = raft;
    this.#store = store;
    this.#peers = peers;
    this.#host = host;
    this.#appliedIndex = store.recovered.snapshot?.meta.index ?? 0;
  }

  get raft(): Raft {
    return this.#raft;
  }
  /** Why the last snapshot could not be stored, or null. */
  get snapshotFailure(): string | null {
    return this.#snapshotFailure;
  }
  /** Whether the driver can still write. False after `close` or a failure. */
  get running(): boolean {
    return !this.#closed;
  }

  start(): void {
    this.#peers?.onMessage((message) => this.submit({ kind: "message", message, now: this.#io.clock.mono() }));
    this.submit({ kind: "tick", now: this.#io.clock.mono() });
  }

  /** Proposes an entry and returns its index. Call this only on the leader, and not while the Raft core is processing an input. */
  propose(data: Uint8Array): number {
    invariant(!this.#stepping && this.#raft.role === "leader" && !this.#closed, "only a running leader proposes, between steps");
    const index = this.#raft.lastIndex + 1;
    this.submit({ kind: "propose", data: [data], now: this.#io.clock.mono() });
    return index;
  }
  /** Sets the ids of all nodes. The leader sends its log to those that are not voters as well. May be called during a step. */
  setNodes(nodes: readonly NodeId[]): void {
    this.submit({ kind: "setNodes", nodes, now: this.#io.clock.mono() });
  }

  /** True while the Raft core is processing an input. `propose` must not be called during that time. */
  get stepping(): boolean {
    return this.#stepping;
  }

  /** Passes an input to the Raft core. If the core is still processing another input, queues this one. */
  submit(input: Input): void {
    if (this.#closed) return;
    if (this.#stepping) return void this.#inputs.push(input);
    this.#stepping = true;
    try {
      this.#step(input);
      while (this.#inputs.length > 0) this.#step(this.#inputs.shift()!);
    } catch (error) {
      this.#fail(error);
    } finally {
      this.#stepping = false;
    }
  }

  /** Waits for the write in progress and starts no further one. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#timer?.cancel();
    await this.#writing;
  }

  #step(input: Input): void {
    const { clock } = this.#io;
    const startedAt = clock.mono();
    this.#execute(this.#raft.step(input));
    this.#host.stepped?.();
    this.stepSeconds.observe((clock.mono() - startedAt) / 1000);
  }

  #execute(ready: Ready): void {
    for (const message of ready.send) this.#peers?.send(message);
    this.#collect(ready);
    if (ready.apply.length > 0) this.#apply(ready.apply);
    if (ready.role !== null) this.#host.roleChanged();
    this.#arm(ready.wakeAt);
  }

  #collect(ready: Ready): void {
    const write = this.#queued;
    const { hardState, entries, mark } = ready.persist;
    if (ready.snapshot !== null) {
      write.snapshot = ready.snapshot;
      write.entries.length = 0;
    }
    if (hardState !== null) write.hardState = hardState;
    if (entries.length > 0) {
      // Entries of a newer leader replace queued ones that were not written yet.
      const first = entries[0]!.index;
      while (write.entries.length > 0 && write.entries.at(-1)!.index >= first) write.entries.pop();
      for (const entry of entries) write.entries.push(entry);
    }
    if (mark !== null) write.marks.push(mark);
    for (const message of ready.sendOncePersisted) write.messages.push(message);
    if (write.marks.length > 0 || write.messages.length > 0) this.#startWriting();
  }

  #startWriting(): void {
    this.#writing ??= this.#write();
  }

  async #write(): Promise<void> {
    await null; // wait for everything that is proposed in the same event-loop turn
    while (!this.#closed && (this.#queued.marks.length > 0 || this.#queued.messages.length > 0 || this.#snapshotDue())) {
      const write = this.#queued;
      this.#queued = this.#spare;
      try {
        if (write.snapshot !== null) await this.#install(write.snapshot);
        if (write.hardState !== null || write.entries.length > 0) {
          await this.#store.persist(write.hardState, write.entries, this.#deadlineOf("raft.persist"));
        }
      } catch (error) {
        this.#fail(error);
        break;
      }
      for (const message of write.messages) if (message.term >= this.#raft.term) this.#peers?.send(message);
      const now = this.#io.clock.mono();
      for (const { term, index } of write.marks) this.submit({ kind: "persisted", term, index, now });
      write.clear();
      this.#spare = write;
      if (this.#snapshotDue()) await this.#compact();
    }
    this.#writing = null; // no `await` since the loop condition, so that no new data is missed
  }

  async #install({ meta, data }: NonNullable<PendingWrite["snapshot"]>): Promise<void> {
    await this.#store.saveSnapshot(meta, data, this.#deadlineOf("raft.snapshot"));
    this.#host.install(meta, data);
    this.#appliedIndex = meta.index;
    this.#io.coveragePoint("raft.snapshot_installed");
  }

  #deadlineOf(op: string): Deadline {
    return this.#io.deadlines.in(op, this.#settings.persistMs);
  }

  #apply(entries: readonly Entry[]): void {
    this.#host.apply(entries);
    this.#appliedIndex = entries.at(-1)!.index;
    this.#appliedEntries += entries.length;
    for (const entry of entries) this.#appliedBytes += entry.data.length;
    if (this.#snapshotDue()) this.#startWriting();
  }

  #snapshotDue(): boolean {
    return this.#appliedEntries >= this.#settings.snapshotEntries || this.#appliedBytes >= this.#settings.snapshotBytes;
  }

  /**
   * Stores a snapshot and compacts the log. If this fails, the log is still complete, and the driver tries again after `snapshotEntries`
   * more entries.
   */
  async #compact(): Promise<void> {
    this.#appliedEntries = 0;
    this.#appliedBytes = 0;
    const meta = this.#raft.snapshotMeta(this.#appliedIndex);
    if (meta === null) return;
    const data = this.#host.takeSnapshot();
    try {
      await this.#store.saveSnapshot(meta, data, this.#deadlineOf("raft.snapshot"));
    } catch (error) {
      this.#snapshotFailure = error instanceof Error ? error.message : String(error);
      this.#log("warn", "Cannot store a snapshot of the metadata. The metadata log keeps growing until a later snapshot succeeds", {
        index: meta.index,
        bytes: data.length,
        budgetMs: this.#settings.persistMs,
        cause: this.#snapshotFailure,
      });
      return;
    }
    this.#snapshotFailure = null;
    this.submit({ kind: "compacted", meta, data, now: this.#io.clock.mono() });
  }

  /** Schedules a tick for `wakeAt`, unless an earlier tick is already scheduled. An early tick is harmless to the Raft core. */
  #arm(wakeAt: number | null): void {
    if (wakeAt === null || (this.#timer !== null && this.#timerAt <= wakeAt)) return;
    this.#timer?.cancel();
    this.#timer = this.#io.timers.after(Math.max(0, wakeAt - this.#io.clock.mono()), this.#wake);
    this.#timerAt = wakeAt;
  }

  readonly #wake = (): void => {
    this.#timer = null;
    this.submit({ kind: "tick", now: this.#io.clock.mono() });
  };

  #fail(cause: unknown): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#timer?.cancel();
    const error = cause instanceof Error ? cause : new Error(String(cause));
    this.#host.failed(error);
    const why = `Cannot continue the metadata log: ${error.message}`;
    if (!(error instanceof CommittedEntryLost)) this.#io.fatal(EXIT_SOFTWARE, why);
    else if (this.#host.isStarting !== true) this.#io.fatal(EXIT_SOFTWARE, `${why}. ${OTHERS_FORGOT}`);
  }
}
