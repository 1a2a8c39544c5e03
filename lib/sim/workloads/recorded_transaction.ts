/**
 * Records one transaction in the history. When the transaction ends or the client is killed, all its records and offset commits are
 * recorded with the same outcome.
 */
import type { Committed, Produced, RequestOutcome } from "../history.ts";
import type { Client } from "./client.ts";
import type { Keyed } from "./producing.ts";

export class RecordedTransaction {
  readonly #client: Client;
  readonly #name: string;
  readonly #recordIds: string[] = [];
  readonly #completions: ((outcome: RequestOutcome) => void)[] = [];
  #isCommitRequested = false;

  /** @param name identifies the transaction in the history. Must be unique within the simulation run. */
  constructor(client: Client, name: string) {
    this.#client = client;
    this.#name = name;
  }

  /**
   * Adds a record to the transaction.
   * @returns `recordId`, a unique string to put in the record's value, and `setOffset`, to call when the record's offset is known.
   */
  addRecord(topic: string, partition: number, keyed: Keyed = {}): { readonly recordId: string; setOffset(offset: number): void } {
    const recordId = this.#client.context.nextRecordId();
    let known = -1;
    this.#recordIds.push(recordId);
    this.#add((outcome): Omit<Produced, keyof Invocation> => {
      const offset = outcome === "ok" ? known : -1;
      return { kind: "produced", topic, partition, recordId, idempotent: true, transaction: this.#name, offset, outcome, ...keyed };
    });
    return { recordId, setOffset: (offset) => void (known = offset) };
  }

  addOffset(group: string, topic: string, offset: number): void {
    const event = { kind: "committed", group, member: this.#client.name, generation: -1, topic, partition: 0, offset } as const;
    this.#add((outcome): Omit<Committed, keyof Invocation> => ({ ...event, transaction: this.#name, outcome }));
  }

  /** Call this before sending the commit request. If the client dies from then on, the outcome is `unknown` instead of `failed`. */
  commitRequested(): void {
    this.#isCommitRequested = true;
  }

  /** Adds the transaction's outcome to the history. Reports a violation if the transaction committed but its data is not on disk. */
  end(outcome: RequestOutcome): void {
    if (outcome === "ok") { for (const recordId of this.#recordIds) this.#client.expectDurable(recordId, "committed"); }
    for (const complete of this.#completions) complete(outcome);
    if (!this.#client.hasEnded) this.#client.context.count(outcome === "ok" ? "acknowledged" : outcome, this.#recordIds.length);
  }

  #add(eventOf: (outcome: RequestOutcome) => Omit<Produced, keyof Invocation> | Omit<Committed, keyof Invocation>): void {
    const complete = this.#client.invoke((invocation) => ({ ...eventOf(this.#isCommitRequested ? "unknown" : "failed"), ...invocation }));
    this.#completions.push((outcome) => complete((invocation) => ({ ...eventOf(outcome), ...invocation })));
  }
}

type Invocation = Pick<Produced, "client" | "invokedAt" | "completedAt">;
