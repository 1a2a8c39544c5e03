/** The worker: runs a handler for each record of a share group, renews the lock meanwhile, and acknowledges the result. */
import type { Deadline, Io } from "../../io/mod.ts";
import { Signal } from "../consumer/signal.ts";
import { CorruptBatch, KafkaError } from "../errors.ts";
import { argument } from "../input/arguments.ts";
import { callback } from "../input/checks.ts";
import type { Cluster } from "../types.ts";
import type { Lock } from "./locks.ts";
import { Receiver } from "./receiver.ts";
import { workerSettings } from "./settings.ts";
import type { Acknowledgement, Job, JobHandler, WorkerApi, WorkerOptions } from "./types.ts";

/** Settings for the code that embeds a worker. Applications cannot set them. */
export interface WorkerHost {
  /** Used if the options have no `onError`. */
  readonly onError: NonNullable<WorkerOptions["onError"]>;
  /** Returns how many more jobs are wanted, including those that are running. */
  readonly jobsLeft?: () => number;
  /** Called while no handler runs and the leaders have no records. */
  readonly onIdle?: () => void;
}

export interface RunningWorker extends WorkerApi {
  /** Joins the group, and waits for the first partitions. Closes the worker if that fails. @throws {KafkaError} */
  start(): Promise<void>;
}

/** Creates a worker without connecting. @throws {KafkaError} `INVALID_CONFIG` for an invalid option. */
export const openWorker = (io: Io, options: WorkerOptions, handler: JobHandler, host: WorkerHost, cluster?: Cluster): RunningWorker =>
  new JobWorker(io, options, handler, host, cluster);

class JobWorker implements RunningWorker {
  readonly #io: Io;
  readonly #settings: ReturnType<typeof workerSettings>;
  readonly #handler: JobHandler;
  readonly #host: WorkerHost;
  readonly #receiver: Receiver;
  readonly #running = new Map<Lock, Job>();
  readonly #changed = new Signal();
  /** False once the worker starts no further handlers. */
  #isTaking = true;
  /** The errors of the start, or null after it. */
  #startErrors: unknown[] | null = [];
  #closing: Promise<void> | null = null;

  constructor(io: Io, options: WorkerOptions, handler: JobHandler, host: WorkerHost, cluster?: Cluster) {
    this.#io = io;
    this.#settings = workerSettings(options);
    this.#handler = argument("Worker.start", "handler", callback<JobHandler>, handler);
    this.#host = host;
    this.#receiver = new Receiver(io, this.#settings, {
      demand: (buffered) => this.#closing === null ? this.#freeSlots - buffered : 0,
      onChange: () => this.#onChange(),
      onAging: (lock) => this.#acknowledge(lock, this.#running.get(lock), "renew"),
      onError: (error) => {
        if (this.#startErrors === null || error instanceof CorruptBatch) return this.#report(error);
        this.#startErrors.push(error);
        this.#changed.notifyAll();
      },
    }, cluster);
  }

  async start(): Promise<void> {
    try {
      await this.#receiver.connect();
      await this.#join(this.#io.deadlines.in("join group", this.#receiver.cluster.options.requestTimeoutMs), this.#startErrors!);
      this.#startErrors = null;
    } catch (error) {
      await this.close();
      throw error;
    }
  }

  close(): Promise<void> {
    return this.#closing ??= this.#drain();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #join(deadline: Deadline, errors: readonly unknown[]): Promise<void> {
    const { cluster } = this.#receiver;
    const { topics, groupId } = this.#settings;
    // A group starts at the end of a topic. If a producer created the topic later, the group would skip the first jobs.
    await cluster.retry(deadline, async () => {
      for (const view of (await cluster.topics(topics, deadline, true)).values()) {
        if (view instanceof KafkaError) throw view.error === "UNKNOWN_TOPIC_OR_PARTITION" ? missingTopic(view) : view;
      }
    });
    this.#receiver.subscribe(topics);
    while (!this.#receiver.isAssigned && this.#closing === null) {
      const fatal = errors.find((error) => !(error instanceof KafkaError && error.retriable));
      if (fatal !== undefined) throw fatal;
      if (await this.#changed.wait(this.#io, deadline)) continue;
      throw errors.at(-1) ??
        new KafkaError("REQUEST_TIMED_OUT", `Cannot join share group "${groupId}": it has assigned no partition in time`);
    }
  }

  async #drain(): Promise<void> {
    const deadline = this.#io.deadlines.in("close worker", this.#settings.closeTimeoutMs);
    // The records of the fetches in flight are handled too. Releasing them would use up one of their attempts.
    this.#receiver.wake();
    while (await this.#changed.wait(this.#io, deadline)) if (this.#running.size === 0 && !this.#receiver.isFetching) break;
    this.#isTaking = false;
    await this.#receiver.close();
  }

  get #freeSlots(): number {
    return this.#isTaking ? Math.min(this.#settings.concurrency, this.#host.jobsLeft?.() ?? Infinity) - this.#running.size : 0;
  }

  #onChange(): void {
    for (const lock of this.#receiver.take(this.#freeSlots)) void this.#run(lock);
    if (this.#running.size === 0 && this.#receiver.isIdle) this.#host.onIdle?.();
    this.#changed.notifyAll();
  }

  async #run(lock: Lock): Promise<void> {
    const job: Job = jobOf(lock, () => this.#acknowledge(lock, job, "reject"));
    this.#running.set(lock, job);
    let outcome: Acknowledgement = "accept";
    try {
      await this.#handler(job);
    } catch (error) {
      outcome = "release";
      if (lock.lost === null || error !== lock.lost) this.#report(error, job);
    }
    this.#running.delete(lock);
    this.#acknowledge(lock, job, outcome);
    this.#receiver.wake();
  }

  #acknowledge(lock: Lock, job: Job | undefined, type: Acknowledgement): void {
    if (lock.outcome === null) lock.owner.acknowledge(lock, type).catch((error) => this.#report(error, job));
  }

  /** Calls `onError` in a microtask of its own. If the callback throws, the runtime reports that, and the worker's state stays intact. */
  #report(error: unknown, job?: Job): void {
    void Promise.resolve().then(() => (this.#settings.onError ?? this.#host.onError)(error, job));
  }
}

const missingTopic = (cause: KafkaError): KafkaError =>
  new KafkaError(cause.error, `${cause.message}. Create the topic before the worker starts`, { cause });

function jobOf(lock: Lock, reject: () => void): Job {
  let controller: AbortController | null = null;
  return {
    ...lock.record,
    reject,
    // Creating a signal costs more than the rest of a small job.
    get signal() {
      if (controller !== null) return controller.signal;
      const created = controller = new AbortController();
      lock.onLost = (error) => created.abort(error);
      if (lock.lost !== null) created.abort(lock.lost);
      return created.signal;
    },
  };
}
