/** Creates clients of one cluster for a command. The client module is loaded on first use. */
import type {
  AdminApi,
  ClientOptions,
  Cluster,
  ConsumerApi,
  ConsumerOptions,
  JobHandler,
  ProducerApi,
  ProducerOptions,
  RunningWorker,
  WorkerHost,
  WorkerOptions,
} from "../../client/mod.ts";
import type { Io } from "../../io/mod.ts";
import { ApiVersions } from "../../protocol/mod.ts";
import type { Clients, PropertyOptions } from "./context.ts";
import { inPropertyTerms, isKafkaError, unreachable } from "./errors.ts";
import { CommandFailed, ExitCode, UsageError } from "./exit.ts";

export class RealClients implements Clients {
  readonly bootstrap: string;
  readonly timeoutMs: number;
  wasReached = false;
  readonly #io: Io;
  readonly #properties: PropertyOptions;
  readonly #opened: { close(): Promise<void> }[] = [];
  #cluster: Promise<Cluster> | null = null;
  #clusterId: string | null = null;
  /** A pool that never loads metadata, and therefore knows only the bootstrap servers. */
  #bootstrapPool: Cluster | null = null;

  constructor(io: Io, bootstrap: string, timeoutMs: number, properties: PropertyOptions) {
    this.#io = io;
    this.#properties = properties;
    this.bootstrap = bootstrap;
    this.timeoutMs = timeoutMs;
  }

  /**
   * Returns the connection pool. Waits for the first response of a broker, so that an unreachable cluster is reported at once instead of
   * after all retries.
   */
  cluster(): Promise<Cluster> {
    return this.#cluster ??= this.#reached();
  }

  async clusterId(): Promise<string | null> {
    await this.cluster();
    return this.#clusterId;
  }

  async entryPoint(): Promise<Cluster> {
    const cluster = await this.cluster();
    const { openCluster } = await import("../../client/mod.ts");
    const pool = this.#bootstrapPool ??= this.#kept(openCluster(this.#io, this.#options()));
    try {
      await pool.versionOf("any", ApiVersions, this.#io.deadlines.in("reach the cluster", this.timeoutMs));
      return pool;
    } catch (error) {
      // The bootstrap servers have stopped during the command, for example because it removes them.
      if (isKafkaError(error) && error.retriable) return cluster;
      throw error;
    }
  }

  async admin(): Promise<AdminApi> {
    await this.cluster();
    const { openAdmin } = await import("../../client/mod.ts");
    return this.#kept(openAdmin(this.#io, this.#options()));
  }

  async producer(options: Omit<ProducerOptions, keyof ClientOptions>): Promise<ProducerApi> {
    await this.cluster();
    const { openProducer } = await import("../../client/mod.ts");
    return this.#kept(openProducer(this.#io, { ...this.#options(), ...options }));
  }

  async consumer(options: Omit<ConsumerOptions, keyof ClientOptions>): Promise<ConsumerApi> {
    await this.cluster();
    const { openConsumer } = await import("../../client/mod.ts");
    return this.#kept(openConsumer(this.#io, { ...this.#options(), ...options }));
  }

  async worker(options: Omit<WorkerOptions, keyof ClientOptions>, handler: JobHandler, host: WorkerHost): Promise<RunningWorker> {
    await this.cluster();
    const { openWorker } = await import("../../client/mod.ts");
    return this.#kept(openWorker(this.#io, { ...this.#options(), closeTimeoutMs: this.timeoutMs, ...options }, handler, host));
  }

  async close(): Promise<void> {
    const opened = this.#opened.splice(0);
    await Promise.all(opened.map((one) => one.close()));
  }

  async #reached(): Promise<Cluster> {
    const { openCluster } = await import("../../client/mod.ts");
    try {
      const cluster = this.#kept(openCluster(this.#io, this.#options()));
      this.#clusterId = await cluster.clusterId(this.#io.deadlines.in("reach the cluster", this.timeoutMs));
      this.wasReached = true;
      return cluster;
    } catch (error) {
      if (!isKafkaError(error)) throw error;
      if (error.error === "INVALID_CONFIG") {
        // The client's prefix refers to the options of the library, which a user of the command line does not see.
        const why = error.message.replace("Cannot use the options: ", "");
        if (/^"?bootstrap/.test(why)) throw new UsageError(`Invalid "--bootstrap ${this.bootstrap}": ${why}`);
        throw new CommandFailed(`Cannot use the client properties: ${why}`, ExitCode.config);
      }
      if (!error.retriable) throw new CommandFailed(inPropertyTerms(error.message));
      throw new CommandFailed(unreachable(this.bootstrap, error.message), ExitCode.unreachable);
    }
  }

  #options(): ClientOptions {
    return {
      bootstrapServers: this.bootstrap,
      clientId: "barnabas-cli",
      ...this.#properties,
      requestTimeoutMs: this.timeoutMs,
      connectTimeoutMs: Math.min(this.timeoutMs, CONNECT_TIMEOUT_MS),
    };
  }

  #kept<T extends { close(): Promise<void> }>(client: T): T {
    this.#opened.push(client);
    return client;
  }
}

const CONNECT_TIMEOUT_MS = 10_000;
