/** An embedded broker for tests and applications. It runs in the same process, on a free port, and uses the same code as the executable. */
import { FaultSet } from "./broker/mod.ts";
import { input } from "./client/mod.ts";
import { formatAddress, httpSchemeOf, loadSettings, NodeSettings } from "./config/mod.ts";
import { BROKER_ADVICE, BROKER_FIELDS } from "./embed/arguments.ts";
import { EmbeddedKafka } from "./embed/embedded_kafka.ts";
import { Nodes } from "./embed/nodes.ts";
import { type Authority, type SecurityOptions, securitySettings, STORE_ACCESS_MS, storeAccess } from "./embed/security.ts";
import { bootTopic, type StartTopic } from "./embed/topics.ts";
import type { Address } from "./io/mod.ts";
import { createMemoryIo } from "./io/memory/mod.ts";
import { createRealIo } from "./io/real/mod.ts";
import { type RunningNode, SettingsRefused, startNode } from "./node/mod.ts";
import { logOf } from "./telemetry/mod.ts";

export interface BrokerOptions extends SecurityOptions {
  /** `"memory"` to keep all data in memory, or the path of the data directory. */
  readonly storage: "memory" | (string & Record<never, never>);
  /** `host:port` or `NAME://host:port`. Default: a free port on the loopback address. */
  readonly listen?: string | readonly string[];
  /** Topics to create: names, or names with partitions and settings. */
  readonly topics?: readonly StartTopic[];
  /** Broker settings under their Kafka names: `{ "num.partitions": "3" }`. */
  readonly settings?: Readonly<Record<string, string>>;
  /** `host:port` of the HTTP admin API. Default: no admin API. */
  readonly admin?: string;
  /** Whether to serve a schema registry on a free port. */
  readonly schemaRegistry?: boolean;
}

const WAIT_MS = 5_000;

const OPTIONS = input.object<BrokerOptions>(BROKER_FIELDS, BROKER_ADVICE);

const logFailedStop = (cause: unknown) => logOf("node")("error", "Cannot stop gracefully", { cause: String(cause) });

/**
 * A Kafka-compatible broker in this process, for tests and applications. Any Kafka client can connect to `bootstrapServers`.
 *
 * ```ts
 * import { Broker } from "barnabas";
 *
 * await using broker = await Broker.start({ storage: "memory", topics: ["orders"] });
 * await broker.produce("orders", ["placed", "paid"]);
 * console.log((await broker.records("orders")).length); // → 2
 * ```
 *
 * `start` throws `SettingsRefused`, `DataDirectoryRefused` or `IoFailed`. The other methods throw `RequestRefused` for invalid arguments and
 * unknown topics. A method that waits throws a `WaitTimeoutError` after `timeoutMs` (default: 5,000).
 */
export class Broker extends EmbeddedKafka implements AsyncDisposable {
  readonly #node: RunningNode;
  readonly #nodes: Nodes;
  #closing: Promise<void> | null = null;

  private constructor(node: RunningNode, authority: Authority | null) {
    const nodes = new Nodes(node.services.io, "broker", WAIT_MS);
    nodes.setAvailable(node, true);
    super(nodes, authority, node.services.faults!, [node.services.nodeId]);
    this.#node = node;
    this.#nodes = nodes;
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
    const flags = new Map([
      ["listeners", listen],
      ["admin.listener", options.admin ?? "none"],
      ["schema.registry.enable", String(options.schemaRegistry ?? false)],
      ["schema.registry.listener", "127.0.0.1:0"],
      ...Object.entries(options.settings ?? {}),
    ]);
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
      faults: new FaultSet(),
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
  /** Value for the `schema.registry.url` option of serializers, or null if the registry is off. */
  get schemaRegistryUrl(): string | null {
    const { registryAddress: address, services: { settings } } = this.#node;
    return address && `${httpSchemeOf(settings)}://${formatAddress(address.host, address.port)}`;
  }

  /** Completes requests in progress, syncs the data and closes the broker. Can be called more than once. */
  close(): Promise<void> {
    return this.#closing ??= this.#close();
  }
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #close(): Promise<void> {
    this.#nodes.close();
    try {
      await this.#node.stop();
    } finally {
      // Cancel the timer that `Io` keeps for later use, because the timer would keep the closed broker in memory.
      this.#node.services.io.deadlines.releaseTimerWhenIdle();
    }
  }
}
