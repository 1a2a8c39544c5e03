/** Measures both brokers in alternating rounds, within a schedule, and collects the values. */
import { becomesQuiet } from "../support/quiet_disk.ts";
import { isTiny } from "../support/side_by_side.ts";
import type { Broker, Metric, Row } from "./results.ts";

const ROUNDS_MIN = 2;
const ROUNDS_MAX = isTiny ? ROUNDS_MIN : 5;

export class Rounds {
  readonly rows: Row[] = [];
  /** For each wait, whether the disk became quiet. */
  readonly diskWaits: boolean[] = [];
  readonly #began = performance.now();
  #plannedSeconds = 0;

  get seconds(): number {
    return (performance.now() - this.#began) / 1000;
  }

  log(text: string): void {
    console.log(`${this.seconds.toFixed(0).padStart(3)} s  ${text}`);
  }

  add(broker: Broker, metric: Metric, what: string, exact: number): void {
    let row = this.rows.find((row) => row.metric === metric && row.what === what);
    if (row === undefined) this.rows.push(row = { metric, what, values: { "Barnabas": [], "Apache Kafka": [] } });
    const value = Number(exact.toPrecision(4));
    row.values[broker].push(value);
    this.log(`${broker.padEnd(12)}  ${metric}, ${what}: ${value}`);
  }

  /** Repeats `step` for both sides while another round fits. @param seconds extends the schedule, and includes the preparation before this call. */
  async alternate<Side>(seconds: number, sides: readonly Side[], step: (side: Side, round: number) => Promise<void>): Promise<void> {
    this.#plannedSeconds += seconds;
    const began = this.seconds;
    for (let round = 0; round < ROUNDS_MAX; round++) {
      if (round >= ROUNDS_MIN && this.seconds + (this.seconds - began) / round > this.#plannedSeconds) return;
      for (const side of round % 2 === 0 ? sides : sides.toReversed()) await step(side, round);
    }
  }

  /** Keeps the writes of one measurement out of the next one. */
  async waitForDisk(): Promise<void> {
    this.diskWaits.push(await becomesQuiet(isTiny ? 0 : 500, 3_000));
  }
}
