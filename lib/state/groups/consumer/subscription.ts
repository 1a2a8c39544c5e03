/** Subscriptions of consumer group members. Members with equal subscriptions share one object, which makes comparisons fast. */

export interface Subscription {
  /** Topic names, sorted and without duplicates. May include topics that do not exist. */
  readonly topics: readonly string[];
  /** Regular expression in RE2 syntax, or an empty string. The member also subscribes to all topics whose whole name matches. */
  readonly regex: string;
}

export class Subscriptions {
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
    return subscription;
  }

  remove({ topics, regex }: Subscription): void {
    const key = keyOf(topics, regex);
    const known = this.#known.get(key);
    if (known !== undefined && --known.members === 0) this.#known.delete(key);
  }
}

function keyOf(topics: readonly string[], regex: string): string {
  return JSON.stringify([regex, topics]);
}
