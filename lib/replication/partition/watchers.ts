/**
 * Subscriptions to changes of a partition, used by delayed fetches and coordinators. All subscribers are called at every change, in the
 * order of subscription.
 */

export class Watchers {
  readonly #watchers = new Set<Watcher>();

  get size(): number {
    return this.#watchers.size;
  }

  subscribe(changed: () => void): { cancel(): void } {
    const watcher = new Watcher(changed, this.#watchers);
    this.#watchers.add(watcher);
    return watcher;
  }

  /** Calls all subscribers. Subscribers may cancel subscriptions during the calls. New subscribers are called from the next change on. */
  notify(): void {
    if (this.#watchers.size === 0) return;
    if (this.#watchers.size === 1) {
      for (const only of this.#watchers) return only.changed();
    }
    for (const watcher of [...this.#watchers]) if (this.#watchers.has(watcher)) watcher.changed();
  }
}

class Watcher {
  readonly changed: () => void;
  readonly #all: Set<Watcher>;

  constructor(changed: () => void, all: Set<Watcher>) {
    this.changed = changed;
    this.#all = all;
  }

  cancel(): void {
    this.#all.delete(this);
  }
}
