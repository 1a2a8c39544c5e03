/**
 * Tracks brokers that have just stopped or failed, so that Metadata responses keep listing them briefly. This works around a delay in
 * librdkafka 2: if one response both removes a broker and moves its partitions, the client ignores the new leaders and waits 250 ms before
 * it requests metadata again.
 */
import type { Controller } from "../controller/types.ts";
import type { Clock } from "../io/io.ts";
import type { MetadataImage } from "../state/mod.ts";

/**
 * Time for which a stopped broker is still listed. It can be short, because clients request the metadata as soon as they lose their
 * connection.
 */
const LISTED_MS = 1_000;

export class StoppedBrokers {
  readonly #clock: Clock;
  /** Time at which this node saw each broker change from active to fenced, in monotonic milliseconds. */
  readonly #fencedAt = new Map<number, number>();
  #active: ReadonlySet<number>;

  constructor(clock: Clock, controller: Controller) {
    this.#clock = clock;
    this.#active = activeIn(controller.image);
    controller.onApplied((delta, image) => {
      if (delta.brokersChanged) this.#update(activeIn(image));
    });
  }

  isRecent(broker: number): boolean {
    return this.#clock.mono() - (this.#fencedAt.get(broker) ?? -Infinity) < LISTED_MS;
  }

  #update(active: ReadonlySet<number>): void {
    for (const id of this.#active) if (!active.has(id)) this.#fencedAt.set(id, this.#clock.mono());
    this.#active = active;
  }
}

const activeIn = ({ brokers }: MetadataImage): ReadonlySet<number> =>
  new Set([...brokers.values()].filter(({ fenced }) => !fenced).map(({ id }) => id));
