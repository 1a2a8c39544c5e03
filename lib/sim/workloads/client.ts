/**
 * One process of a simulated client, running on its own machine. Each process records its operations in the history under a unique name. If
 * the process is killed, its pending operations get the outcome `unknown`.
 */
import { KafkaError } from "../../client/mod.ts";
import { type Io, sleep } from "../../io/mod.ts";
import type { HistoryEvent } from "../history.ts";
import type { Machine } from "../machine.ts";
import type { Draws } from "../random.ts";
import type { World } from "../world.ts";
import type { WorkloadContext } from "./types.ts";

/** The parts that all events in the history have in common: the client, and when the operation began and ended. */
export interface Invocation {
  readonly client: string;
  readonly invokedAt: number;
  readonly completedAt: number;
}

type EventBuilder = (invocation: Invocation) => HistoryEvent;

export class Client {
  readonly name: string;
  readonly machine: Machine;
  readonly io: Io;
  readonly context: WorkloadContext;
  /** Random numbers for the decisions of this client. */
  readonly draws: Draws;
  readonly #pending = new Set<() => void>();
  #readings = 0;
  #isGone = false;

  /** Starts a process on the machine, which must not already run one. */
  constructor(context: WorkloadContext, name: string, machine: Machine) {
    this.context = context;
    this.name = name;
    this.machine = machine;
    this.io = machine.start();
    this.draws = context.world.draws(`workload/${name}`);
    context.onRunEnd(() => this.end());
  }

  get world(): World {
    return this.context.world;
  }
  get hasEnded(): boolean {
    return this.#isGone;
  }

  /**
   * Starts recording an operation in the history. Call this when the client sends the request.
   * @param onUnknown builds the event to record if the process dies before the operation completes. Null records nothing.
   * @returns a function that completes the operation. Pass it the event to record, or null for none. Only the first call has an effect.
   */
  invoke(onUnknown: EventBuilder | null): (event: EventBuilder | null) => void {
    const invokedAt = this.world.now;
    let isOver = false;
    const complete = (event: EventBuilder | null): void => {
      if (isOver) return;
      isOver = true;
      this.#pending.delete(end);
      if (event !== null) this.context.record(event({ client: this.name, invokedAt, completedAt: this.world.now }));
    };
    const end = (): void => complete(onUnknown);
    if (this.#isGone) end();
    else this.#pending.add(end);
    return complete;
  }

  /** Adds an observation to the history, for example a record that the client has read. */
  observe(event: EventBuilder, invokedAt = this.world.now): void {
    if (!this.#isGone) this.context.record(event({ client: this.name, invokedAt, completedAt: this.world.now }));
  }

  /**
   * Reports a violation if a record would not survive a power loss. Do not call this for topics whose records may be deleted.
   * @param recordId the unique string that the record contains.
   * @param how what the client did with the record, for example "committed". Used in the error message.
   */
  expectDurable(recordId: string, how: string): void {
    if (!this.#isGone && !this.context.isDurable(recordId)) {
      this.world.fail(`durability: ${recordId}, which ${this.name} ${how}, is not durable`);
    }
  }

  /**
   * Returns a new, unique client name for recording one fetch in the history. The history checks expect each client to read offsets in
   * order, so unrelated fetches must be recorded under different names.
   */
  nextReaderName(): string {
    return `${this.name}/${++this.#readings}`;
  }

  /** Waits for a time on the client's own clock, which may run fast or slow. Never resolves if the process ends first. */
  sleep(ms: number): Promise<void> {
    return sleep(this.io.timers, ms);
  }

  /** Ends the process. Pending operations get an unknown outcome. */
  end(): void {
    this.#isGone = true;
    for (const end of [...this.#pending]) end();
  }

  /**
   * Calls `attempt` until it succeeds or throws a permanent error. Clients that create topics or read all data use this, because they must
   * not give up during faults.
   */
  async retryUntilOk<T>(attempt: () => Promise<T>): Promise<T> {
    for (;;) {
      try {
        return await attempt();
      } catch (error) {
        if (!(error instanceof KafkaError)) throw error;
        if (!error.retriable && !error.isOutcomeUnknown) throw error;
      }
      await this.sleep(200);
    }
  }
}

/** How often the process of a client is killed and restarted. */
export interface Restarts {
  /** Number of times that the process is started. Every process except the last one is killed. */
  readonly count: number;
  /** Maximum time between the start of a process and its death. */
  readonly lifeMs: number;
  /** Maximum time between the death of a process and its restart. */
  readonly pauseMs: number;
}

export const NO_RESTARTS: Restarts = { count: 1, lifeMs: 1, pauseMs: 1 };

/**
 * Runs `body` in a process on a new machine. If the process is killed, runs `body` again in a new process. @returns the result of the last
 * call.
 */
export async function runClient(
  context: WorkloadContext,
  name: string,
  body: (client: Client) => Promise<void>,
  { count, lifeMs, pauseMs }: Restarts = NO_RESTARTS,
): Promise<void> {
  const machine = context.machine(name);
  const draws = context.world.draws(`lives/${name}`);
  for (let life = 1;; life++) {
    const client = new Client(context, life === 1 ? name : `${name}.${life}`, machine);
    const killAfterMs = life < count ? draws.between(0, lifeMs) : null;
    if (await runProcess(machine, client, body, killAfterMs, draws)) return;
    await pause(context.world, draws.between(0, pauseMs));
  }
}

/** Runs `body` in one process. Resolves with false if the process was killed. */
function runProcess(
  machine: Machine,
  client: Client,
  body: (client: Client) => Promise<void>,
  killAfterMs: number | null,
  draws: Draws,
): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const end = (kind: "process" | "power"): void => {
      if (client.hasEnded) return;
      client.end();
      machine.end(kind);
    };
    const killer = killAfterMs === null ? null : client.world.after(killAfterMs, "client.killed", null, () => {
      if (client.hasEnded) return;
      end(draws.chance(0.5) ? "process" : "power");
      resolve(false);
    });
    body(client).then(() => {
      if (client.hasEnded) return;
      if (killer !== null) killer.cancelled = true;
      end("process");
      resolve(true);
    }, (error) => {
      if (!client.hasEnded) reject(error);
    });
  });
}

/**
 * Runs `work` with background clients alongside it. Rejects as soon as `work` or a background client fails.
 * @param startOthers starts the background clients. They must stop when `isOver` returns true, which happens once `work` is done.
 */
export async function runAlongside(
  startOthers: (isOver: () => boolean) => readonly Promise<void>[],
  work: () => Promise<unknown>,
): Promise<void> {
  let isOver = false;
  const others = startOthers(() => isOver);
  await Promise.all([...others, work().then(() => void (isOver = true))]);
}

const pause = (world: World, ms: number): Promise<void> => new Promise((resolve) => void world.after(ms, "client.waits", null, resolve));
