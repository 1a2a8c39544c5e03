/**
 * Collects one history (lib/sim/history.ts) from clients in this process and in other processes. When a client is killed, its open operations complete
 * with the outcome `unknown`.
 */
import { eachLine } from "../../../support/lines.ts";
import { type Committed, formatHistory, type HistoryEvent, type Produced } from "../../../../lib/sim/mod.ts";

/** A record that a producer is about to send. */
export type Invocation = Omit<Produced, "kind" | "completedAt" | "outcome" | "offset">;

type CommitInvocation = Omit<Committed, "kind" | "completedAt" | "outcome">;

const commitKey = ({ client, partition }: CommitInvocation): string => `${client}/${partition}`;

/** Wall-clock time in fractional milliseconds. All client processes share this clock. */
export const now = (): number => performance.timeOrigin + performance.now();

export class Recorder {
  readonly history: HistoryEvent[] = [];
  readonly counts = { acknowledged: 0, unknown: 0, failed: 0, read: 0, committed: 0, changed: 0 };
  /** Sent records without an outcome, by record id. */
  readonly #open = new Map<string, Invocation>();
  /** Offset commits without an outcome, by client and partition. */
  readonly #openCommits = new Map<string, CommitInvocation>();
  #wakers: (() => void)[] = [];

  /** Number of sent records without an outcome. */
  get open(): number {
    return this.#open.size;
  }

  invoke(invocation: Invocation): void {
    this.#open.set(invocation.recordId, invocation);
  }

  complete(invocation: Invocation, outcome: Produced["outcome"], offset = -1): void {
    this.add({ kind: "produced", ...invocation, completedAt: now(), outcome, offset });
  }

  add(event: HistoryEvent): void {
    if (event.kind === "produced") {
      this.#open.delete(event.recordId);
      this.counts[event.outcome === "ok" ? "acknowledged" : event.outcome]++;
    } else if (event.kind === "read") this.counts.read++;
    else if (event.kind === "committed") {
      this.#openCommits.delete(commitKey(event));
      if (event.outcome === "ok") this.counts.committed++;
    } else if (event.kind === "changed" && event.outcome === "ok") this.counts.changed++;
    this.history.push(event);
    for (const wake of this.#wakers.splice(0)) wake();
  }

  /** Completes all open operations of a killed client with the outcome `unknown`. */
  gone(client: string): void {
    for (const commit of [...this.#openCommits.values()]) {
      // A group member appends `#1`, `#2`, … to its name with each assignment.
      if (commit.client.split("#")[0] === client) this.add({ ...commit, kind: "committed", completedAt: now(), outcome: "unknown" });
    }
    for (const invocation of [...this.#open.values()]) if (invocation.client === client) this.complete(invocation, "unknown");
  }

  async save(path: string): Promise<void> {
    await Bun.write(path, formatHistory(this.history));
  }

  /** Reads JSON lines until the stream ends: history events, and the invocations of operations (`invoked`, `commitInvoked`). */
  follow(stdout: ReadableStream<Uint8Array>): Promise<void> {
    return eachLine(stdout, (line) => this.#line(line));
  }

  /** Waits until `condition` holds. @throws after `budgetMs`. */
  async until(condition: () => boolean, what: string, budgetMs = 60_000): Promise<void> {
    let isLate = false;
    const late = setTimeout(() => {
      isLate = true;
      for (const wake of this.#wakers.splice(0)) wake();
    }, budgetMs);
    while (!condition() && !isLate) await new Promise<void>((resolve) => this.#wakers.push(resolve));
    clearTimeout(late);
    if (!condition()) throw new Error(`Waited ${budgetMs / 1000} s for ${what}`);
  }

  #line(line: string): void {
    const event = JSON.parse(line) as
      | HistoryEvent
      | ({ readonly kind: "invoked" } & Invocation)
      | ({ readonly kind: "commitInvoked" } & CommitInvocation);
    if (event.kind === "commitInvoked") return void this.#openCommits.set(commitKey(event), event);
    if (event.kind !== "invoked") return this.add(event);
    const { kind: _, ...invocation } = event;
    this.invoke(invocation);
  }
}
