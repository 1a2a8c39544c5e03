/** Public types of the clients for share groups: `ShareConsumer` and `Worker`. Source: KIP-932. */
import type { ClientOptions, IncomingRecord } from "../types.ts";

export interface ShareConsumerOptions extends ClientOptions {
  /** Id of the share group. A consumer group cannot have the same id. */
  readonly groupId: string;
  /** Maximum time that the broker waits for records before it answers a fetch. Default 500. */
  readonly fetchMaxWaitMs?: number;
  /** Timeout of the last acknowledgements and of leaving the group. A worker first waits as long for its handlers. Default 30 000. */
  readonly closeTimeoutMs?: number;
}

export interface ShareRecord extends IncomingRecord {
  /** Number of this delivery, starting at 1. */
  readonly deliveryCount: number;
}

/** `accept`: the record is done. `release`: deliver it again. `reject`: never deliver it again. `renew`: restart the time of its lock. */
export type Acknowledgement = "accept" | "release" | "reject" | "renew";

/** A member of a share group. Each record is locked for this member until it is acknowledged, or until the lock expires. */
export interface ShareConsumerApi extends AsyncDisposable {
  /** Joins the group with these topics. Replaces the previous subscription. */
  subscribe(topics: readonly string[]): void;
  /** Acquires up to `maxRecords` records (default 100). Waits up to `waitMs` for the first one; the list is empty if none arrives. */
  poll(waitMs: number, options?: { readonly maxRecords?: number }): Promise<readonly ShareRecord[]>;
  /**
   * Reports the outcome of a record from `poll`, by default `accept`. Resolves when the broker has confirmed it.
   * @throws {KafkaError} `INVALID_RECORD_STATE` if the lock is lost. With `isOutcomeUnknown`, the broker may have stored the outcome.
   */
  acknowledge(record: ShareRecord, type?: Acknowledgement): Promise<void>;
  /** Sends the waiting acknowledgements, releases all other records, leaves the group and closes the connections. */
  close(): Promise<void>;
}

export interface Job extends ShareRecord {
  /** Aborted when the lock is lost, so that another worker may get the job. Also aborted if the job outlasts `closeTimeoutMs`. */
  readonly signal: AbortSignal;
  /** Gives up the job at once, without further attempts. It no longer matters whether the handler returns or throws. */
  reject(): void;
}

/** Does a job. The job is accepted if the handler returns, and released for another attempt if it throws. */
export type JobHandler = (job: Job) => unknown;

export interface WorkerOptions extends ShareConsumerOptions {
  /** Topics with the jobs. A missing topic is created if the broker allows it. */
  readonly topics: readonly string[];
  /** Maximum number of handlers that run at the same time. Default 1. */
  readonly concurrency?: number;
  /**
   * Receives the errors of handlers and of acknowledgements with their job, and other errors without one. The worker continues.
   * Default: prints them with `console.error`.
   */
  readonly onError?: (error: unknown, job?: Job) => void;
}

export interface WorkerApi extends AsyncDisposable {
  /** Stops fetching, waits for the running handlers, acknowledges their jobs, leaves the group and closes the connections. */
  close(): Promise<void>;
}
