/** The methods that an embedded broker and an embedded cluster share: test data, events and certificates. */
import type { FaultSet } from "../broker/mod.ts";
import { input } from "../client/mod.ts";
import { argument, RECORDS_OPTIONS, timedCall, TOPIC } from "./arguments.ts";
import { RequestRefused } from "./errors.ts";
import { type BrokerEventName, type BrokerEvents, EVENT_NAMES, Events, type Subscription } from "./events.ts";
import { EmbeddedFaults, type Faults } from "./faults.ts";
import { type GroupLag, lag } from "./lag.ts";
import { Missing, type Nodes, type TimedCall } from "./nodes.ts";
import { type FixtureRecord, produce, type ProducedRecord } from "./produce.ts";
import { type Decoded, records, type RecordsOptions, type SeenRecord } from "./records.ts";
import { type Authority, clientCertificate } from "./security.ts";
import { createTopic, deleteTopic, type FixtureTopic } from "./topics.ts";
import { waitForEvent, type WaitOptions, waitUntil } from "./wait.ts";

const EVENT_NAME = input.oneOf(...EVENT_NAMES);

/** A `Broker` or a `Cluster`. In a cluster, each method waits for the leader or the controller that it needs. */
export abstract class EmbeddedKafka {
  /** Lets single requests of clients fail. Methods such as `produce` and the traffic between nodes are not affected. */
  readonly faults: Faults;
  readonly #nodes: Nodes;
  readonly #events: Events;
  readonly #authority: Authority | null;

  /** @internal The types of the arguments are not part of the public API. */
  protected constructor(nodes: unknown, authority: unknown, faultSet: unknown, ids: readonly number[]) {
    this.#nodes = nodes as Nodes;
    this.#authority = authority as Authority | null;
    this.#events = new Events(this.#nodes);
    const faults = this.faults = new EmbeddedFaults(faultSet as FaultSet, this.#nodes.io.deadlines, ids);
    this.#events.onClosed(() => faults.close());
  }

  /** Value for the `bootstrap.servers` option of clients. */
  abstract get bootstrapServers(): string;

  /** Certificate that clients must trust, in PEM format. @throws {Error} without the option `tls`. */
  get ca(): string {
    return this.#ownAuthority().certificate;
  }

  /** Returns the TLS options of a client that logs in as `User:NAME`, in PEM format. @throws {Error} without the option `tls`. */
  async clientCertificate(name: string): Promise<{ ca: string; cert: string; key: string }> {
    this.#argument("clientCertificate", "name", input.nonEmptyText, name);
    return await clientCertificate(this.#nodes.io, this.#ownAuthority(), name);
  }

  // ── test data: write and read without a client ──

  /** @throws {RequestRefused} for example if the topic already exists. */
  async createTopic(name: string, topic?: FixtureTopic): Promise<void> {
    this.#argument("createTopic", "name", input.text, name);
    await createTopic(this.#nodes, name, this.#argument("createTopic", "options", TOPIC, topic) ?? {}, this.#call("createTopic"));
  }

  /** @throws {RequestRefused} for example if the topic does not exist. */
  async deleteTopic(name: string): Promise<void> {
    await deleteTopic(this.#nodes, this.#argument("deleteTopic", "name", input.text, name), this.#call("deleteTopic"));
  }

  /** Names of all topics, without internal ones. */
  get topics(): readonly string[] {
    const image = this.#nodes.image();
    if (image instanceof Missing) throw new RequestRefused("BROKER_NOT_AVAILABLE", `Cannot list the topics: ${image.what}`);
    return [...image.topics.values()].filter(({ internal }) => !internal).map(({ name }) => name);
  }

  /**
   * Writes records and resolves when they are durable and readable. Returns the position of each record, in the order of `records`. Creates
   * the topic if it is missing and `auto.create.topics.enable` is on, which is the default.
   * @throws {RequestRefused} for example if a record is too large.
   */
  async produce(topic: string, records: readonly (FixtureRecord | string)[], options?: WaitOptions): Promise<readonly ProducedRecord[]> {
    this.#argument("produce", "topic", input.text, topic);
    const all = this.#argument("produce", "records", input.list((record) => record as FixtureRecord), records);
    return await produce(this.#nodes, topic, all, this.#call("produce", options));
  }

  /**
   * Returns the records of a topic, ordered by partition and offset. With `count`, waits until there are that many records, and returns the
   * first `count` of them.
   * @throws {RequestRefused}
   * @throws {WaitTimeoutError} if fewer than `count` records arrive in time.
   * @throws {SyntaxError} if `decode` is `"json"` and a value is not JSON.
   */
  async records<As extends keyof Decoded = "text">(topic: string, given?: RecordsOptions<As>): Promise<readonly SeenRecord<As>[]> {
    this.#argument("records", "topic", input.text, topic);
    const options = this.#argument("records", "options", RECORDS_OPTIONS, given) as RecordsOptions<As> | undefined;
    return await records(this.#nodes, topic, options ?? {}, this.#call("records", { timeoutMs: options?.timeoutMs }));
  }

  /**
   * Returns the committed offset and the lag of a group for each partition. Empty for an unknown group.
   * @throws {RangeError} if a client has committed an offset beyond 2^53. No log can contain such an offset.
   */
  async lag(groupId: string): Promise<readonly GroupLag[]> {
    this.#argument("lag", "groupId", input.text, groupId);
    return await lag(this.#nodes, groupId, this.#call("lag"));
  }

  // ── events ──

  /** Calls `listener` for each future event, in a later event-loop turn. Errors of the listener are logged. */
  on<Name extends BrokerEventName>(name: Name, listener: (event: BrokerEvents[Name]) => void): Subscription {
    this.#argument("on", "name", EVENT_NAME, name);
    this.#argument("on", "listener", input.callback, listener);
    return this.#events.on(name, listener);
  }

  /**
   * Iterates over future events with `for await`. Ends when the broker closes or the loop exits.
   * @param bufferMax limit of unread events. Above it, the iteration throws `Overloaded`. Default: 1,024.
   */
  events<Name extends BrokerEventName>(name: Name, bufferMax?: number): AsyncIterableIterator<BrokerEvents[Name]> {
    this.#argument("events", "name", EVENT_NAME, name);
    return this.#events.iterate(name, this.#argument("events", "bufferMax", input.optional(input.integer(1)), bufferMax));
  }

  /** Waits for the next event for which `fits` returns true. @throws {WaitTimeoutError} */
  waitFor<Name extends BrokerEventName>(
    name: Name,
    fits?: (event: BrokerEvents[Name]) => boolean,
    options?: WaitOptions,
  ): Promise<BrokerEvents[Name]>;
  /**
   * Waits until `condition` returns a value other than false, null and undefined, and returns that value. Checks at once, and again after
   * each change of topics, records, committed offsets and groups.
   * @throws {WaitTimeoutError} and any error that `condition` throws.
   */
  waitFor<T>(condition: () => T | Promise<T>, options?: WaitOptions): Promise<Exclude<T, false | null | undefined>>;
  async waitFor(
    what: BrokerEventName | (() => unknown),
    second?: ((event: never) => boolean) | WaitOptions,
    third?: WaitOptions,
  ): Promise<unknown> {
    const { deadlines } = this.#nodes.io;
    if (typeof what === "function") {
      const { deadline, timeoutMs } = this.#call("waitFor", second);
      return await waitUntil(this.#events, what, deadlines, deadline, timeoutMs);
    }
    if (typeof what !== "string") this.#argument("waitFor", "condition", input.callback, what);
    this.#argument("waitFor", "name", EVENT_NAME, what);
    this.#argument("waitFor", "fits", input.optional(input.callback), second);
    const { deadline, timeoutMs } = this.#call("waitFor", third);
    const fits = (second ?? (() => true)) as (event: BrokerEvents[BrokerEventName]) => boolean;
    return await waitForEvent(this.#events, what, fits, deadlines, deadline, timeoutMs);
  }

  #ownAuthority(): Authority {
    if (this.#authority !== null) return this.#authority;
    throw new Error(`This ${this.#nodes.kind} has no certificate authority: start it with the option "tls"`);
  }

  #argument<T>(method: string, name: string, expected: input.Check<T>, value: unknown): T {
    return argument(`${this.#nodes.kind}.${method}`, name, expected, value);
  }

  #call(method: string, options?: unknown): TimedCall {
    return timedCall(this.#nodes, `${this.#nodes.kind}.${method}`, options);
  }
}
