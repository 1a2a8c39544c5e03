/**
 * The connection pool used by the producer, consumer and admin client. Routes each request to a broker, and caches metadata and
 * coordinators. Fetches and group joins use separate connections.
 */
import type { Address, Deadline, Io } from "../io/mod.ts";
import { type AnyApi, type Api, FindCoordinator, Metadata } from "../protocol/mod.ts";
import { logOf } from "../telemetry/mod.ts";
import { VERSION } from "../version.ts";
import { Coordinators } from "./coordinators.ts";
import { inTime, KafkaError } from "./errors.ts";
import { firstConnected } from "./first_connected.ts";
import { BrokerChannel, type ChannelContext } from "./broker_channel.ts";
import { MetadataCache } from "./metadata.ts";
import { addressOf, type ClientSettings, clientSettings } from "./options.ts";
import { retry, type RetryClock } from "./retry.ts";
import { ClientCredentials } from "./security/credentials.ts";
import type { CallOptions, ClientOptions, Cluster, ClusterNode, Target, TopicView } from "./types.ts";

/** First version of Metadata that can list topics without creating missing ones (KIP-204). */
const METADATA_VERSION_MIN = 4;

type ChannelName = NonNullable<CallOptions["channel"]>;

/** Creates the pool without connecting. The first request opens a connection. @throws {KafkaError} `INVALID_CONFIG` */
export function openCluster(io: Io, options: ClientOptions): Cluster {
  return new Pool(io, clientSettings(options), new ClientCredentials(io, options));
}

class Pool implements Cluster {
  readonly options: ClientSettings;
  connectionFailures = 0;
  readonly #io: Io;
  readonly #context: ChannelContext;
  readonly #metadata: MetadataCache;
  readonly #coordinators: Coordinators;
  readonly #bootstrap: readonly Address[];
  /** Channels by node id and channel type, for example `3/default`. The key for the first bootstrap server is `bootstrap 0/default`. */
  readonly #channels = new Map<string, BrokerChannel>();
  readonly #pauses = new Set<(error: KafkaError) => void>();
  readonly #retryClock: RetryClock;
  #closed: KafkaError | null = null;

  constructor(io: Io, settings: ClientSettings, credentials: ClientCredentials) {
    this.#io = io;
    this.options = settings;
    this.#bootstrap = settings.bootstrapServers.map(addressOf);
    this.#context = {
      io,
      settings,
      credentials,
      softwareVersion: VERSION,
      log: logOf("client"),
      onUnreachable: () => {
        this.connectionFailures++;
        this.#metadata.forgetNodes();
      },
    };
    this.#metadata = new MetadataCache(
      {
        deadlines: io.deadlines,
        mono: () => io.clock.mono(),
        maxAgeMs: settings.metadataMaxAgeMs,
        requestTimeoutMs: settings.requestTimeoutMs,
      },
      (request, deadline) => this.call("any", Metadata, request, { deadline, minVersion: METADATA_VERSION_MIN }),
    );
    this.#coordinators = new Coordinators({
      version: async () => await this.versionOf("any", FindCoordinator, this.#lookupDeadline()) ?? FindCoordinator.maxVersion,
      send: (request, maxVersion) => this.call("any", FindCoordinator, request, { deadline: this.#lookupDeadline(), maxVersion }),
      addNode: (node) => this.#metadata.addNode(node),
    });
    this.#retryClock = {
      mono: () => io.clock.mono(),
      random: () => io.random("client").float(),
      pause: (ms) => this.#pause(ms),
    };
  }

  async connect(deadline: Deadline): Promise<void> {
    await this.retry(deadline, async () => {
      // Opens a connection before the first request, because only errors of connections say what to check.
      await (await this.#channelFor("any", { deadline })).connect(deadline);
      await this.#metadata.nodes(deadline);
    });
  }

  call<Out, Read>(target: Target, api: Api<unknown, never, Out, Read>, draft: Out, options: CallOptions): Promise<Read> {
    const channel = this.#knownChannel(target, options);
    if (channel !== null) return channel.submit(api, draft, options);
    return this.#channelFor(target, options).then((channel) => channel.submit(api, draft, options));
  }

  sendWithoutReply<Out>(target: Target, api: Api<unknown, never, Out, unknown>, draft: Out, options: CallOptions): Promise<void> {
    const withoutReply = api as Api<unknown, never, Out, void>;
    const channel = this.#knownChannel(target, options);
    if (channel !== null) return channel.submit(withoutReply, draft, options, false);
    return this.#channelFor(target, options).then((channel) => channel.submit(withoutReply, draft, options, false));
  }

  async versionOf(target: Target, api: Pick<AnyApi, "key" | "minVersion" | "maxVersion">, deadline: Deadline): Promise<number | null> {
    return await (await this.#channelFor(target, { deadline })).versionOf(api, deadline);
  }

  async featureLevel(target: Target, name: string, deadline: Deadline): Promise<number> {
    return await (await this.#channelFor(target, { deadline })).featureLevel(name, deadline);
  }

  async nodes(deadline: Deadline): Promise<readonly ClusterNode[]> {
    const nodes = await this.#metadata.nodes(deadline);
    if (nodes.length > 0) return nodes;
    // All brokers are fenced. A caller that asks each broker would take the empty result for the answer of the cluster.
    this.forgetNodes();
    throw new KafkaError("LEADER_NOT_AVAILABLE", "Cannot find a broker: none is available at the moment");
  }

  clusterId(deadline: Deadline): Promise<string | null> {
    return this.#metadata.clusterId(deadline);
  }

  topics(names: readonly string[], deadline: Deadline, allowAutoCreate = false): Promise<ReadonlyMap<string, TopicView | KafkaError>> {
    return this.#metadata.topics(names, deadline, allowAutoCreate);
  }

  allTopics(deadline: Deadline): Promise<readonly TopicView[]> {
    return this.#metadata.allTopics(deadline);
  }

  forgetTopic(name: string): void {
    this.#metadata.forgetTopic(name);
  }

  forgetNodes(): void {
    this.#metadata.forgetNodes();
  }

  hintLeader(
    topic: Pick<TopicView, "name" | "topicId">,
    partition: number,
    leader: number,
    leaderEpoch: number,
    node: ClusterNode | null,
  ): void {
    if (node !== null) this.#metadata.addNode(node);
    this.#metadata.hintLeader(topic, partition, leader, leaderEpoch);
  }

  coordinator(type: "group" | "transaction", key: string, deadline: Deadline): Promise<number> {
    const action = `find the coordinator of ${type} "${key}"`;
    return this.retry(deadline, () => inTime(this.#io.deadlines, deadline, action, this.#coordinators.find(type, key)));
  }

  forgetCoordinator(type: "group" | "transaction", key: string): void {
    this.#coordinators.forget(type, key);
  }

  retry<T>(deadline: Deadline, attempt: () => Promise<T>): Promise<T> {
    return retry(this.#retryClock, this.options, deadline, attempt);
  }

  async close(): Promise<void> {
    if (this.#closed !== null) return;
    this.#closed = new KafkaError("NETWORK_EXCEPTION", "The client is closed", { retriable: false });
    for (const channel of this.#channels.values()) channel.close(this.#closed);
    for (const end of this.#pauses) end(this.#closed);
    this.#pauses.clear();
    this.#context.credentials.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #lookupDeadline(): Deadline {
    return this.#io.deadlines.in("find coordinator", this.options.requestTimeoutMs);
  }

  async #channelFor(
    target: Target,
    { deadline, channel = "default" }: { readonly deadline: Deadline; readonly channel?: ChannelName },
  ): Promise<BrokerChannel> {
    if (target === "controller") return this.#channel(await this.#metadata.controller(deadline), channel);
    if (typeof target === "number") {
      if (this.#metadata.nodeById(target) === null) await this.#metadata.nodes(deadline);
      return this.#channel(target, channel);
    }
    return this.#leastLoaded(channel) ?? await firstConnected(this.#io.timers, this.#candidates(channel), deadline);
  }

  /**
   * Returns the channel to `target` if that is the id of a cached broker; otherwise null.
   * This method must stay synchronous, or requests to the same broker could be reordered.
   */
  #knownChannel(target: Target, { channel = "default" }: CallOptions): BrokerChannel | null {
    return typeof target === "number" && this.#metadata.nodeById(target) !== null ? this.#channel(target, channel) : null;
  }

  #channel(node: number, name: ChannelName): BrokerChannel {
    return this.#channelWithKey(`${node}/${name}`, `node ${node}`, () => this.#metadata.nodeById(node), name);
  }

  #channelWithKey(key: string, label: string, address: () => Address | null, name: ChannelName): BrokerChannel {
    let channel = this.#channels.get(key);
    if (channel === undefined) {
      channel = new BrokerChannel(this.#context, label, address, name !== "default");
      if (this.#closed !== null) channel.close(this.#closed);
      this.#channels.set(key, channel);
    }
    return channel;
  }

  /** Returns the connected channel with the fewest requests. */
  #leastLoaded(name: ChannelName): BrokerChannel | null {
    let best: BrokerChannel | null = null;
    for (const { id } of this.#metadata.knownNodes) {
      const channel = this.#channels.get(`${id}/${name}`);
      if (channel?.isConnected && (best === null || channel.load < best.load)) best = channel;
    }
    return best;
  }

  /**
   * Returns the brokers to try: the known ones in random order, then the bootstrap servers. If no known broker responds, a bootstrap server
   * may know new ones (KIP-899).
   */
  #candidates(name: ChannelName): readonly BrokerChannel[] {
    const random = this.#io.random("client");
    const nodes = this.#metadata.knownNodes.map(({ id }) => ({ channel: this.#channel(id, name), order: random.float() }));
    const bootstrap = this.#bootstrap.map((address, i) => this.#channelWithKey(`bootstrap ${i}/${name}`, "", () => address, name));
    return [...nodes.sort((a, b) => a.order - b.order).map(({ channel }) => channel), ...bootstrap];
  }

  #pause(ms: number): Promise<void> {
    if (this.#closed !== null) return Promise.reject(this.#closed);
    return new Promise((resolve, reject) => {
      const timer = this.#io.timers.after(ms, () => {
        this.#pauses.delete(end);
        resolve();
      });
      const end = (error: KafkaError) => {
        timer.cancel();
        reject(error);
      };
      this.#pauses.add(end);
    });
  }
}
