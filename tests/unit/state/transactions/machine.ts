/** Runs commands of a transactional producer. Records are durable when the test calls `settle`, and markers are written when it calls `mark`. */
import {
  type MarkersToWrite,
  type TransactionPartitions,
  type TransactionRecord,
  type TransactionReply,
  type TransactionsCommand,
  type TransactionsEffects,
  TransactionsMachine,
} from "../../../../lib/state/transactions/mod.ts";
import type { KafkaErrorName } from "../../../../lib/protocol/errors.ts";

const SETTINGS = { transactionalIdExpirationMs: 1_000_000 };
export const ORDERS: TransactionPartitions = new Map([["orders", [0, 1]]]);

export class TestTransactions {
  machine: TransactionsMachine;
  now = { mono: 0, wall: 5_000 };
  readonly log: TransactionRecord[] = [];
  markers: MarkersToWrite[] = [];
  wakeAt: number | null = null;
  #appends: NonNullable<TransactionsEffects["append"]>[] = [];
  readonly #replies = new Map<number, TransactionReply>();
  #requests = 0;
  #ids = 100;

  /** @param isOnSameDisk whether all partitions are only on the disk of the log. */
  constructor(isOnSameDisk = false) {
    this.machine = new TransactionsMachine(SETTINGS, () => isOnSameDisk);
  }

  init(producerId = -1, producerEpoch = -1, id = "t"): number {
    return this.#request({ kind: "init", timeoutMs: 60_000, producerId, producerEpoch }, id);
  }

  add(producerId: number, producerEpoch: number, partitions = ORDERS, isCheck = false, version = 2): number {
    return this.#request({ kind: "addPartitions", producerId, producerEpoch, partitions, isCheck, version });
  }

  end(producerId: number, producerEpoch: number, isCommit = true, version = 2): number {
    return this.#request({ kind: "end", producerId, producerEpoch, isCommit, version });
  }

  /** Returns the reply to a request as "ERROR" or "id/epoch". Returns "waits" if there is none yet. */
  reply(request: number): string {
    const reply = this.#replies.get(request);
    if (reply === undefined) return "waits";
    return reply.error === "NONE" ? `${reply.producerId}/${reply.producerEpoch}` : reply.error;
  }

  missing(request: number): TransactionPartitions | undefined {
    return this.#replies.get(request)?.missing;
  }

  /** Makes all appends durable, or lets them fail. */
  settle(error: KafkaErrorName | null = null): this {
    while (this.#appends.length > 0) {
      const { token, records } = this.#appends.shift()!;
      if (error === null) this.log.push(...records);
      this.#perform(this.machine.appended(token, error, this.now));
    }
    return this;
  }

  /** Writes all markers, and makes the result durable. */
  mark(): this {
    this.settle();
    for (const { transactionalId, producerId, producerEpoch } of this.markers.splice(0)) {
      this.submit({ kind: "markersWritten", transactionalId, producerId, producerEpoch });
    }
    return this.settle();
  }

  submit(command: TransactionsCommand): void {
    this.#perform(this.machine.step(command, this.now));
  }

  advance(ms: number): this {
    this.now = { mono: this.now.mono + ms, wall: this.now.wall + ms };
    if (this.wakeAt !== null && this.wakeAt <= this.now.mono) this.#perform(this.machine.tick(this.now));
    return this;
  }

  /** Another node becomes the coordinator. It has only the durable records. */
  restart(): this {
    this.machine = new TransactionsMachine(SETTINGS);
    this.#appends = [];
    this.markers = [];
    for (const record of this.log) this.machine.replay(record);
    this.#perform(this.machine.loaded(this.now));
    return this;
  }

  #request(command: object, transactionalId = "t"): number {
    const requestId = ++this.#requests;
    const common = { requestId, transactionalId, untilMs: this.now.mono + 5_000, newProducerId: this.#ids++ };
    this.submit({ ...common, ...command } as TransactionsCommand);
    return requestId;
  }

  #perform({ append, replies, markers, wakeAt }: TransactionsEffects): void {
    if (append !== null) this.#appends.push(append);
    for (const { requestId, reply } of [...append?.replies ?? [], ...replies]) {
      // The first reply counts.
      if (!this.#replies.has(requestId)) this.#replies.set(requestId, reply);
    }
    this.markers.push(...append?.markers ?? [], ...markers);
    this.wakeAt = wakeAt;
  }
}
