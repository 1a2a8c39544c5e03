/** Subscriptions of consumer group members. Members with equal subscriptions share one object, which makes comparisons fast. */
import { ENTRY_BYTES } from "../member_bytes.ts";

export interface Subscription {
  /** Topic names, sorted and without duplicates. May include topics that do not exist. */
  readonly topics: readonly string[];
  /** Regular expression in RE2 syntax, or an empty string. The member also subscribes to all topics whose whole name matches. */
  readonly regex: string;
}

/** Returns the estimated memory of a subscription. Its key contains each name again. */
export const subscriptionBytes = ({ topics, regex }: Subscription): number =>
  topics.reduce((sum, { length }) => sum + ENTRY_BYTES + 2 * length, 2 * regex.length);

export class Subscriptions {
  /** Estimated memory of all different subscriptions. */
  bytes = 0;
  readonly #known = new Map<string, { readonly subscription: Subscription; members: number }>();

  /** Returns all different subscriptions of the group. */
  get distinct(): readonly Subscription[] {
    return [...this.#known.values()].map(({ subscription }) => subscription);
  }

  /** Registers one more member with this subscription. Returns the `Subscription` object that all equal subscriptions share. */
  add(topics: readonly string[], regex: string): Subscription {
    const sorted = [...new Set(topics)].sort();
    const key = keyOf(sorted, regex);
    const known = this.#known.get(key);
    if (known !== undefined) {
      known.members++;
      return known.subscription;
    }
    const subscription = { topics: sorted, regex };
    this.#known.set(key, { subscription, members: 1 });
    this.bytes += subscriptionBytes(subscription);
    return subscription;
  }

  has({ topics, regex }: Subscription): boolean {
    return this.#known.has(keyOf([...new Set(topics)].sort(), regex));
  }

  remove({ topics, regex }: Subscription): void {
    const key = keyOf(topics, regex);
    const known = this.#known.get(key);
    if (known === undefined || --known.members > 0) return;
    this.#known.delete(key);
    this.bytes -= subscriptionBytes(known.subscription);
  }
}

function keyOf(topics: readonly string[], regex: string): string {
  return JSON.stringify([regex, topics]);
}
