/**
 * Reports topic changes, appended records and rebalances of an embedded broker to listeners. Listeners run in a later event-loop turn, so
 * they never interrupt the broker. Events without listeners are not tracked and cost nothing.
 */
import { Closed, Overloaded } from "../io/mod.ts";
import type { RebalancedGroup } from "../coordinator/types.ts";
import type { MetadataDelta, TopicImage } from "../state/metadata/image.ts";
import { logOf } from "../telemetry/mod.ts";
import { type AppendedEvent, AppendWatch } from "./append_watch.ts";
import type { Nodes } from "./nodes.ts";

export type { AppendedEvent };

export interface TopicEvent {
  readonly topic: string;
  /** Topic id, in the text form that Kafka's tools use. */
  readonly topicId: string;
  readonly partitions: number;
}

export interface BrokerEvents {
  readonly topicCreated: TopicEvent;
  /** Partitions of a topic were added, or its settings changed. In a cluster also after a change of leaders or replicas. */
  readonly topicChanged: TopicEvent;
  readonly topicDeleted: TopicEvent;
  /** New records in topics that are not internal. The records are durable. */
  readonly recordsAppended: AppendedEvent;
  /** A rebalance has ended. Also reported when the last member leaves or a static member returns. */
  readonly groupRebalanced: RebalancedGroup;
}

export type BrokerEventName = keyof BrokerEvents;

export interface Subscription extends Disposable {
  cancel(): void;
}

export const EVENT_NAMES: readonly BrokerEventName[] = [
  "topicCreated",
  "topicChanged",
  "topicDeleted",
  "recordsAppended",
  "groupRebalanced",
];
const TOPIC_EVENTS: readonly BrokerEventName[] = ["topicCreated", "topicChanged", "topicDeleted"];
/** Default maximum number of unread events that an event iterator buffers. If more arrive, the iterator throws. */
const BUFFER_MAX = 1024;

type Listener = (event: never) => void;

/** @internal */
export class Events {
  readonly #nodes: Nodes;
  readonly #listeners: Record<BrokerEventName, Set<Listener>>;
  /** Listener calls that will run in the next event-loop turn, in order. */
  #pendingCalls: (() => void)[] = [];
  #isPlanned = false;
  #metadata: { cancel(): void } | null = null;
  /** Raft index of the last reported change of the metadata. Each node of a cluster applies the same changes. */
  #reportedIndex = 0;
  #groups: { cancel(): void } | null = null;
  #appends: AppendWatch | null = null;
  readonly #onAny = new Set<() => void>();
  readonly #onClose = new Set<() => void>();
  #isClosed = false;

  constructor(nodes: Nodes) {
    this.#nodes = nodes;
    nodes.onChanged(() => nodes.isClosed ? this.#close() : this.#followOtherNodes());
    this.#listeners = Object.fromEntries(EVENT_NAMES.map((name) => [name, new Set<Listener>()])) as Record<BrokerEventName, Set<Listener>>;
  }

  /** Total number of listeners for all events. */
  get listenerCount(): number {
    return EVENT_NAMES.reduce((sum, name) => sum + this.#listeners[name].size, 0);
  }

  /** Registers a listener, see `Broker.on`. @throws {Closed} after the broker has closed. */
  on<Name extends BrokerEventName>(name: Name, listener: (event: BrokerEvents[Name]) => void): Subscription {
    if (this.#isClosed) throw new Closed("events of a broker");
    // Wraps the function, so that the same function can be registered more than once.
    const own = (event: BrokerEvents[Name]) => listener(event);
    this.#listeners[name].add(own);
    this.#follow();
    const cancel = () => {
      if (this.#listeners[name].delete(own)) this.#follow();
    };
    return { cancel, [Symbol.dispose]: cancel };
  }

  /** Iterates over future events. See `Broker.events`. */
  iterate<Name extends BrokerEventName>(name: Name, bufferMax: number = BUFFER_MAX): AsyncIterableIterator<BrokerEvents[Name]> {
    const buffer = this.#buffer(name, bufferMax);
    return {
      async next() {
        const event = await buffer.next();
        return event === null ? { done: true, value: undefined } : { done: false, value: event };
      },
      async return() {
        buffer.cancel();
        return { done: true, value: undefined };
      },
      [Symbol.asyncIterator]() {
        return this;
      },
    };
  }

  /** Starts listening, and buffers events until they are read. */
  #buffer<Name extends BrokerEventName>(name: Name, bufferMax: number): Buffered<BrokerEvents[Name]> {
    const waiting: BrokerEvents[Name][] = [];
    let wake: (() => void) | null = null;
    let isOver = false;
    let overflow: Overloaded | null = null;
    const look = () => {
      wake?.();
      wake = null;
    };
    const subscription = this.on(name, (event) => {
      if (waiting.length < bufferMax) waiting.push(event);
      else {
        overflow = new Overloaded(`unread events of ${name}`, bufferMax);
        subscription.cancel();
      }
      look();
    });
    const end = () => {
      isOver = true;
      subscription.cancel();
      closing.cancel();
      look();
    };
    const closing = this.onClosed(end);
    return {
      async next() {
        while (waiting.length === 0) {
          if (overflow !== null) throw overflow;
          if (isOver) return null;
          await new Promise<void>((resolve) => wake = resolve);
        }
        return waiting.shift()!;
      },
      cancel: end,
    };
  }

  /** Calls `changed` after any change of topics, records (including internal topics) or groups. Listeners added with `on` run first. */
  onAny(changed: () => void): Subscription {
    if (this.#isClosed) throw new Closed("broker");
    this.#onAny.add(changed);
    this.#follow();
    const cancel = () => {
      if (this.#onAny.delete(changed)) this.#follow();
    };
    return { cancel, [Symbol.dispose]: cancel };
  }

  /** Calls `closed` once, when the broker starts to close. */
  onClosed(closed: () => void): { cancel(): void } {
    const own = () => closed();
    this.#onClose.add(own);
    return { cancel: () => this.#onClose.delete(own) };
  }

  /** Ends all iterations and removes all listeners. */
  #close(): void {
    if (this.#isClosed) return;
    for (const name of EVENT_NAMES) this.#listeners[name].clear();
    this.#onAny.clear();
    this.#follow();
    this.#isClosed = true;
    for (const end of [...this.#onClose]) end();
    this.#onClose.clear();
  }

  /** Updates the subscriptions to the node's events, so that only events with listeners are tracked. */
  #follow(): void {
    const { available } = this.#nodes;
    const onAll = (subscribe: (node: typeof available[number]) => { cancel(): void }) => {
      const subscriptions = available.map(subscribe);
      return { cancel: () => subscriptions.forEach(cancelled) };
    };
    const onMetadata = () => {
      this.#reportedIndex = Math.max(this.#reportedIndex, ...available.map(({ controller }) => controller.image.index));
      return onAll(({ controller }) => controller.onApplied((delta, { index }) => this.#applied(delta, index)));
    };
    const onGroups = () => onAll(({ services }) => services.groups.onRebalanced((group) => this.#tell("groupRebalanced", group)));
    const has = (name: BrokerEventName) => this.#listeners[name].size > 0;
    const any = this.#onAny.size > 0;
    if (any || TOPIC_EVENTS.some(has)) this.#metadata ??= onMetadata();
    else this.#metadata = cancelled(this.#metadata);
    if (any || has("groupRebalanced")) this.#groups ??= onGroups();
    else this.#groups = cancelled(this.#groups);
    if (any || has("recordsAppended")) this.#appends ??= new AppendWatch(available, () => this.#plan());
    else this.#appends = cancelled(this.#appends);
  }

  /** Moves the subscriptions to the nodes that are available now. */
  #followOtherNodes(): void {
    this.#metadata = cancelled(this.#metadata);
    this.#groups = cancelled(this.#groups);
    this.#appends?.follow(this.#nodes.available);
    this.#follow();
    if (this.#onAny.size > 0) this.#plan();
  }

  #applied(delta: MetadataDelta, index: number): void {
    if (index <= this.#reportedIndex) return;
    this.#reportedIndex = index;
    for (const topic of delta.topicsDeleted) this.#tell("topicDeleted", eventOf(topic));
    for (const topic of delta.topicsCreated) this.#tell("topicCreated", eventOf(topic));
    for (const topic of delta.topicsChanged) this.#tell("topicChanged", eventOf(topic));
    this.#plan();
  }

  #tell<Name extends BrokerEventName>(name: Name, event: BrokerEvents[Name]): void {
    if (this.#listeners[name].size > 0) this.#pendingCalls.push(() => this.#deliver(name, event));
    this.#plan();
  }

  #plan(): void {
    if (this.#isPlanned) return;
    this.#isPlanned = true;
    this.#nodes.io.timers.soon(() => {
      this.#isPlanned = false;
      for (const call of this.#pendingCalls.splice(0)) call();
      for (const event of this.#appends?.take() ?? []) this.#deliver("recordsAppended", event);
      for (const changed of [...this.#onAny]) changed();
    });
  }

  #deliver<Name extends BrokerEventName>(name: Name, event: BrokerEvents[Name]): void {
    for (const listener of [...this.#listeners[name]]) {
      const logFailure = (error: unknown) =>
        logOf("embed")("error", "A listener of a broker's events failed", { on: name, cause: String(error) });
      try {
        Promise.resolve((listener as (event: BrokerEvents[Name]) => void)(event)).catch(logFailure);
      } catch (error) {
        logFailure(error);
      }
    }
  }
}

/** A queue of unread events. */
interface Buffered<Event> {
  /**
   * Returns the next event, or null after the broker has closed or `cancel` was called. Only one call may be pending.
   * @throws {Overloaded} if the buffer limit was exceeded.
   */
  next(): Promise<Event | null>;
  cancel(): void;
}

function cancelled(subscription: { cancel(): void } | null): null {
  subscription?.cancel();
  return null;
}

function eventOf({ name, topicId, partitions }: TopicImage): TopicEvent {
  return { topic: name, topicId, partitions: partitions.length };
}
