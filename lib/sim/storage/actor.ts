/**
 * The base class of all clients in simulations of the storage. Calls `act` repeatedly while the storage is open, until all operations are
 * done.
 */
import type { Draws } from "../random.ts";
import type { RunningNode, StorageRun, Workload } from "./run.ts";
import type { Knobs } from "./settings.ts";

const FINISHING_MS = 1_000;

export abstract class Actor implements Workload {
  protected readonly run: StorageRun;
  protected readonly draws: Draws;
  protected node: RunningNode | null = null;
  /** Number of operations that the client has yet to start. */
  protected left: number;
  protected isFinishing = false;
  readonly #kind: string;
  readonly #thinkMs: number;

  constructor(run: StorageRun, kind: string, name: string, operations: number, knobs: Knobs) {
    this.run = run;
    this.draws = run.world.draws(`${kind}/${name}`);
    this.left = operations;
    this.#kind = kind;
    this.#thinkMs = knobs["thinkMs"] ?? 20;
  }

  started(node: RunningNode): void {
    this.node = node;
    this.resumed();
    this.again();
  }

  ended(): void {
    this.node = null;
    this.lost();
  }

  finish(): void {
    this.isFinishing = true;
    this.left = 1;
  }

  get isDone(): boolean {
    return this.isFinishing && this.left === 0 && !this.isBusy;
  }

  /** True while an operation is pending. */
  protected abstract readonly isBusy: boolean;
  /** Starts the next operations. May return the delay in milliseconds until the next call of `act`. By default, the delay is random. */
  protected abstract act(node: RunningNode): number | void;
  /** Called each time the storage has been opened, including after restarts. */
  protected resumed(): void {}
  /** Called when the storage process has ended. Its pending operations will not complete. */
  protected lost(): void {}

  /**
   * Schedules the next call of `act`, by default after a random pause. At the end of the run, pauses are short, so that all operations
   * finish in time.
   */
  protected again(delayMs = Math.min(this.#thinkMs, this.isFinishing ? FINISHING_MS : Infinity) * 2 * this.draws.float()): void {
    const { node } = this;
    if (node === null) return;
    this.run.world.after(delayMs, this.#kind, node.incarnation, () => {
      if (this.node !== node) return;
      this.again(this.act(node) ?? undefined);
    });
  }

  /** Calls `done` or `failed` when `work` settles, unless the process has ended by then. */
  protected watch<T>(node: RunningNode, work: Promise<T>, done: (value: T) => void, failed: (error: Error) => void): void {
    this.run.watch(node.incarnation, work, done, failed);
  }
}
