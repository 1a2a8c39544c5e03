/**
 * Records one transaction in the history. When the transaction ends or the client is killed, all its records and offset commits are
 * recorded with the same outcome.
 */
import type { Committed, Produced, RequestOutcome } from "../history.ts";
import type { Client } from "./client.ts";

export class RecordedTransaction {
  readonly #client: Client;
  readonly #name: string;
  readonly #markers: string[] = [];
  readonly #completions: ((outcome: RequestOutcome) => void)[] = [];
  #isCommitRequested = false;

  /** @param name identifies the transaction in the history. Must be unique within the simulation run. */
  constructor(client: Client, name: string) {
    this.#client = client;
    this.#name = name;
  }

  /**
   * Adds a record to the transaction.
   * @returns `marker`, a unique string to put in the record's value, and `setOffset`, to call when the record's offset is known.
   */
  addRecord(topic: string, partition: number): { readonly marker: string; setOffset(offset: number): void } {
    const marker = this.#client.context.nextMarker();
    let known = -1;
    this.#markers.push(marker);
    this.#add((outcome): Omit<Produced, keyof Invocation> => {
      const offset = outcome === "ok" ? known : -1;
      return { kind: "produced", topic, partition, marker, idempotent: true, transaction: this.#name, offset, outcome };
    });
    return { marker, setOffset: (offset) => void (known = offset) };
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
    if (outcome === "ok") { for (const marker of this.#markers) this.#client.expectDurable(marker, "committed"); }
    for (const complete of this.#completions) complete(outcome);
    if (!this.#client.hasEnded) this.#client.context.count(outcome === "ok" ? "acknowledged" : outcome, this.#markers.length);
  }

  #add(eventOf: (outcome: RequestOutcome) => Omit<Produced, keyof Invocation> | Omit<Committed, keyof Invocation>): void {
    const complete = this.#client.invoke((invocation) => ({ ...eventOf(this.#isCommitRequested ? "unknown" : "failed"), ...invocation }));
    this.#completions.push((outcome) => complete((invocation) => ({ ...eventOf(outcome), ...invocation })));
  }
}

type Invocation = Pick<Produced, "client" | "invokedAt" | "completedAt">;
