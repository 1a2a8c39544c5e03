/**
 * Tracks recently stopped or failed brokers, so that Metadata responses can list them a little longer.
 *
 * This is a workaround for librdkafka 2. If a single response removes a broker and also moves its partitions, librdkafka ignores the new
 * leaders and waits up to a second before it refreshes the metadata.
 */
import type { Controller } from "../../controller/types.ts";
import type { Clock } from "../../io/io.ts";
import type { MetadataImage } from "../../state/mod.ts";

/**
 * How long Metadata responses keep listing a stopped broker. A short time is enough, because clients refresh their metadata as soon as they
 * are disconnected.
 */
const LISTED_MS = 1_000;
/**
 * The same for requests that name topics. Producers and consumers notice a frozen broker only after their request timeout. Admin clients
 * name no topics when they look for all brokers, and would wait for this one.
 */
const LISTED_WITH_TOPICS_MS = 6_000;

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

  /** Returns whether a fenced broker is still listed. @param namesTopics whether the Metadata request asks for specific topics. */
  isRecent(broker: number, namesTopics: boolean): boolean {
    return this.#clock.mono() - (this.#fencedAt.get(broker) ?? -Infinity) < (namesTopics ? LISTED_WITH_TOPICS_MS : LISTED_MS);
  }

  #update(active: ReadonlySet<number>): void {
    for (const id of this.#active) if (!active.has(id)) this.#fencedAt.set(id, this.#clock.mono());
    this.#active = active;
  }
}

const activeIn = ({ brokers }: MetadataImage): ReadonlySet<number> =>
  new Set([...brokers.values()].filter(({ fenced }) => !fenced).map(({ id }) => id));
