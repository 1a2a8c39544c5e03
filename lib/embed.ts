/** An embedded broker for tests and applications. It runs in the same process, on a free port, and uses the same code as the executable. */
import type { Int64 } from "./protocol/mod.ts";
import { type Call, committedOffsets, EMBEDDING_CALLER, withLag } from "./broker/mod.ts";
import { input } from "./client/mod.ts";
import { loadSettings, NodeSettings } from "./config/mod.ts";
import { argument, BROKER_ADVICE, BROKER_FIELDS, RECORDS_OPTIONS, TOPIC, WAIT_OPTIONS } from "./embed/arguments.ts";
import { type BrokerEventName, type BrokerEvents, EVENT_NAMES, Events, type Subscription } from "./embed/events.ts";
import { type FixtureRecord, produce, type ProducedRecord } from "./embed/produce.ts";
import { type Decoded, records, type RecordsOptions, type SeenRecord } from "./embed/records.ts";
import { type Authority, clientCertificate, type SecurityOptions, securitySettings, storeAccess } from "./embed/security.ts";
import { createTopic, deleteTopic, type FixtureTopic } from "./embed/topics.ts";
import { waitForEvent, waitUntil } from "./embed/wait.ts";
import { type Address, Closed, type Deadline } from "./io/mod.ts";
import { createMemoryIo } from "./io/memory/mod.ts";
import { createRealIo } from "./io/real/mod.ts";
import { type BootTopic, type RunningNode, SettingsRefused, startNode } from "./node/mod.ts";
import { logOf } from "./telemetry/mod.ts";

export interface BrokerOptions extends SecurityOptions {
  /** `"memory"` to keep all data in memory, or the path of the data directory. */
  readonly storage: "memory" | (string & Record<never, never>);
  /** `host:port` or `NAME://host:port`. Default: a free port on the loopback address. */
  readonly listen?: string | readonly string[];
  /** Topics to create: names, or names with partitions and settings. */
  readonly topics?:
    readonly (string | { readonly name: string; readonly partitions?: number; readonly configs?: Readonly<Record<string, string>> })[];
  /** Broker settings under their Kafka names: `{ "num.partitions": "3" }`. */
  readonly settings?: Readonly<Record<string, string>>;
  /** `host:port` of the HTTP admin API. Default: no admin API. */
  readonly admin?: string;
}

export interface WaitOptions {
  /** Maximum wait in milliseconds. Default: 5,000. */
  readonly timeoutMs?: number;
}

/** Number of unread records of a consumer group in one partition. */
export interface GroupLag {
  readonly topic: string;
  readonly partition: number;
  readonly committedOffset: number;
  readonly lag: number;
}

const WAIT_MS = 5_000;
/** Includes the time to hash the passwords of all users. */
const STORE_ACCESS_MS = 60_000;

const OPTIONS = input.object<BrokerOptions>(BROKER_FIELDS, BROKER_ADVICE);
const EVENT_NAME = input.oneOf(...EVENT_NAMES);

const timeoutOf = (method: string, options: unknown): number => argument(method, "options", WAIT_OPTIONS, options)?.timeoutMs ?? WAIT_MS;

const logFailedStop = (cause: unknown) => logOf("node")("error", "Cannot stop gracefully", { cause: String(cause) });

export class Broker implements AsyncDisposable {
  readonly #node: RunningNode;
  readonly #events: Events;
  readonly #authority: Authority | null;
  #closing: Promise<void> | null = null;

  private constructor(node: RunningNode, authority: Authority | null) {
    this.#node = node;
    this.#authority = authority;
    this.#events = new Events(node);
  }

  /** @internal The `RunningNode`, for tests of this project. Its type is not part of the public API. */
  get node(): unknown {
    return this.#node;
  }

  /**
   * Starts a broker. Resolves when clients can connect.
   * @throws {SettingsRefused} for invalid options.
   * @throws {DataDirectoryRefused} if the data directory cannot be used.
   * @throws {IoFailed} for example if the address is in use.
   */
  static async start(options: BrokerOptions): Promise<Broker> {
    options = input.check(
      options === undefined ? {} : options,
      OPTIONS,
      "",
      (why) => new SettingsRefused(`Cannot start the broker: ${why}`),
    );
    const inMemory = options.storage === "memory";
    const listen = options.listen === undefined
      ? "127.0.0.1:0"
      : typeof options.listen === "string"
      ? options.listen
      : options.listen.join(",");
    const flags = new Map([["listeners", listen], ["admin.listener", options.admin ?? "none"], ...Object.entries(options.settings ?? {})]);
    let running: RunningNode | null = null;
    let fatalCause: string | null = null;
    const onFatal = (_: number, why: string) => {
      fatalCause ??= why;
      logOf("node")("error", "The broker stops because it cannot continue safely", { cause: why });
      void running?.stop().catch(logFailedStop);
    };
    const io = inMemory ? createMemoryIo({ onFatal }) : createRealIo({ onFatal });
    const { settings, authority } = await securitySettings(io, options, flags);
    const { given, errors } = loadSettings({ flags: new Map([...settings, ...flags]) });
    if (errors.length > 0) throw new SettingsRefused(errors.join("; "));
    running = await startNode({
      io,
      config: new NodeSettings(given),
      directory: inMemory ? "memory" : options.storage,
      inMemory,
      topics: (options.topics ?? []).map(bootTopic),
    });
    try {
      await storeAccess(running, options, io.deadlines.in("embed.start", STORE_ACCESS_MS));
      if (fatalCause !== null) throw new Error(`Cannot start the broker: ${fatalCause}`);
      return new Broker(running, authority);
    } catch (error) {
      await running.stop().catch(logFailedStop);
      throw error;
    }
  }

  /** Address of the first listener, to which clients can connect. */
  get address(): Address {
    const [first] = this.#node.listeners;
    return { host: first!.bound.host, port: first!.bound.port };
  }
  /** Value for the `bootstrap.servers` option of clients. */
  get bootstrapServers(): string {
    return this.#node.listeners.map(({ bound }) =>
      bound.host.includes(":") ? `[${bound.host}]:${bound.port}` : `${bound.host}:${bound.port}`
    ).join(",");
  }
  /** Address of the web console and the HTTP admin API, or null if they are off. */
  get adminAddress(): Address | null {
    return this.#node.adminAddress;
  }

  /** Certificate that clients must trust, in PEM format. @throws {Error} without the option `tls`. */
  get ca(): string {
    return this.#ownAuthority().certificate;
  }

  /** Returns the TLS options of a client that logs in as `User:NAME`, in PEM format. @throws {Error} without the option `tls`. */
  async clientCertificate(name: string): Promise<{ ca: string; cert: string; key: string }> {
    argument("broker.clientCertificate", "name", input.nonEmptyText, name);
    return await clientCertificate(this.#node.services.io, this.#ownAuthority(), name);
  }

  // ── test data: write and read without a client ──

  /** @throws {RequestRefused} for example if the topic already exists. */
  async createTopic(name: string, topic?: FixtureTopic): Promise<void> {
    argument("broker.createTopic", "name", input.text, name);
    await createTopic(this.#node, name, argument("broker.createTopic", "options", TOPIC, topic) ?? {}, this.#in("createTopic", WAIT_MS));
  }

  /** @throws {RequestRefused} for example if the topic does not exist. */
  async deleteTopic(name: string): Promise<void> {
    await deleteTopic(this.#node, argument("broker.deleteTopic", "name", input.text, name), this.#in("deleteTopic", WAIT_MS));
  }

  /** Names of all topics, without internal ones. */
  get topics(): readonly string[] {
    return [...this.#node.controller.image.topics.values()].filter(({ internal }) => !internal).map(({ name }) => name);
  }

  /**
   * Writes records and resolves when they are durable and readable. Returns the position of each record, in the order of `records`. Creates
   * the topic if it is missing and `auto.create.topics.enable` is on, which is the default.
   * @throws {RequestRefused} for example if a record is too large.
   */
  async produce(topic: string, records: readonly (FixtureRecord | string)[], options?: WaitOptions): Promise<readonly ProducedRecord[]> {
    argument("broker.produce", "topic", input.text, topic);
    const all = argument("broker.produce", "records", input.list((record) => record as FixtureRecord), records);
    return await produce(this.#node, topic, all, this.#call("produce", timeoutOf("broker.produce", options)));
  }

  /**
   * Returns the records of a topic, ordered by partition and offset. With `count`, waits until there are that many records, and returns the
   * first `count` of them.
   * @throws {RequestRefused}
   * @throws {WaitTimeoutError} if fewer than `count` records arrive in time.
   * @throws {SyntaxError} if `decode` is `"json"` and a value is not JSON.
   */
  async records<As extends keyof Decoded = "text">(topic: string, given?: RecordsOptions<As>): Promise<readonly SeenRecord<As>[]> {
    argument("broker.records", "topic", input.text, topic);
    const options = argument("broker.records", "options", RECORDS_OPTIONS, given) as RecordsOptions<As> | undefined;
    const timeoutMs = options?.timeoutMs ?? WAIT_MS;
    return await records(this.#node, topic, { ...options, timeoutMs }, this.#call("records", timeoutMs));
  }

  /**
   * Returns the committed offset and the lag of a group for each partition. Empty for an unknown group.
   * @throws {RangeError} if a client has committed an offset beyond 2^53. No log can contain such an offset.
   */
  async lag(groupId: string): Promise<readonly GroupLag[]> {
    argument("broker.lag", "groupId", input.text, groupId);
    const { services } = this.#node;
    const call = this.#call("lag", WAIT_MS);
    const { offsets } = await committedOffsets(services, groupId, call);
    return (await withLag(services, offsets, call)).map(({ topic, partition, committed, lag }) => ({
      topic,
      partition,
      committedOffset: exactNumber(committed.offset),
      lag: lag ?? 0,
    }));
  }

  // ── events ──

  /** Calls `listener` for each future event, in a later event-loop turn. Errors of the listener are logged. */
  on<Name extends BrokerEventName>(name: Name, listener: (event: BrokerEvents[Name]) => void): Subscription {
    argument("broker.on", "name", EVENT_NAME, name);
    argument("broker.on", "listener", input.callback, listener);
    return this.#events.on(name, listener);
  }

  /**
   * Iterates over future events with `for await`. Ends when the broker closes or the loop exits.
   * @param bufferMax limit of unread events. Above it, the iteration throws `Overloaded`. Default: 1,024.
   */
  events<Name extends BrokerEventName>(name: Name, bufferMax?: number): AsyncIterableIterator<BrokerEvents[Name]> {
    argument("broker.events", "name", EVENT_NAME, name);
    return this.#events.iterate(name, argument("broker.events", "bufferMax", input.optional(input.integer(1)), bufferMax));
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
    const { deadlines } = this.#node.services.io;
    if (typeof what === "function") {
      const timeoutMs = timeoutOf("broker.waitFor", second);
      return await waitUntil(this.#events, what, deadlines, this.#in("waitFor", timeoutMs), timeoutMs);
    }
    if (typeof what !== "string") argument("broker.waitFor", "condition", input.callback, what);
    argument("broker.waitFor", "name", EVENT_NAME, what);
    argument("broker.waitFor", "fits", input.optional(input.callback), second);
    const timeoutMs = timeoutOf("broker.waitFor", third);
    const fits = (second ?? (() => true)) as (event: BrokerEvents[BrokerEventName]) => boolean;
    return await waitForEvent(this.#events, what, fits, deadlines, this.#in("waitFor", timeoutMs), timeoutMs);
  }

  /** Completes requests in progress, syncs the data and closes the broker. Can be called more than once. */
  close(): Promise<void> {
    return this.#closing ??= this.#close();
  }
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #close(): Promise<void> {
    this.#events.close();
    try {
      await this.#node.stop();
    } finally {
      // Cancel the timer that `Io` keeps for later use, because the timer would keep the closed broker in memory.
      this.#node.services.io.deadlines.releaseTimerWhenIdle();
    }
  }

  #ownAuthority(): Authority {
    if (this.#authority === null) throw new Error('This broker has no certificate authority: start it with the option "tls"');
    return this.#authority;
  }

  #call(op: string, budgetMs: number): Call {
    return { caller: EMBEDDING_CALLER, deadline: this.#in(op, budgetMs) };
  }

  #in(op: string, budgetMs: number): Deadline {
    if (this.#closing !== null) throw new Closed("broker");
    return this.#node.services.io.deadlines.in(`embed.${op}`, budgetMs);
  }
}

function bootTopic(topic: NonNullable<BrokerOptions["topics"]>[number]): BootTopic {
  if (typeof topic === "string") return { name: topic, partitions: -1, configs: new Map() };
  return { name: topic.name, partitions: topic.partitions ?? -1, configs: new Map(Object.entries(topic.configs ?? {})) };
}

function exactNumber(offset: Int64): number {
  if (typeof offset === "number") return offset;
  throw new RangeError(`Cannot return the committed offset ${offset}: it is beyond 2^53. Read it with the HTTP API or with a client`);
}
