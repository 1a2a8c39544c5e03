/** An embedded cluster for tests: several real nodes in this process, each with an `Io` that can fail (decision 63). */
import { FaultSet, type PartitionName } from "../../broker/mod.ts";
import { input } from "../../client/mod.ts";
import { httpSchemeOf, loadSettings, NodeSettings } from "../../config/mod.ts";
import { createMemoryIo } from "../../io/memory/mod.ts";
import { broken } from "../../base/mod.ts";
import type { Address, Io } from "../../io/mod.ts";
import { createRealIo } from "../../io/real/mod.ts";
import { bootTopicProblems, createMissing, SettingsRefused, startNode } from "../../node/mod.ts";
import { argument, BROKER_ADVICE, BROKER_FIELDS, timedCall } from "../arguments.ts";
import { EmbeddedKafka } from "../embedded_kafka.ts";
import { Missing, Nodes, type TimedCall } from "../nodes.ts";
import { type Authority, type SecurityOptions, securitySettings, STORE_ACCESS_MS, storeAccess } from "../security.ts";
import { bootTopic, type StartTopic } from "../topics.ts";
import type { WaitOptions } from "../wait.ts";
import { ClusterNode, type NodePlan } from "./node.ts";
import { type ReservedPort, reservePort } from "./ports.ts";
import { LOOPBACK, peerAddressOf, peerHostOf, type PeerPorts } from "./process_net.ts";
import { leaderId, locateGroup, missingHealth, moveController, moveLeader } from "./roles.ts";

export interface ClusterOptions extends SecurityOptions {
  /** Number of nodes, from 1 to 9. Their ids start at 1. Default: 3. */
  readonly nodes?: number;
  /** `"memory"` (default), or a directory in which each node gets a data directory `node-ID`. */
  readonly storage?: "memory" | (string & Record<never, never>);
  /** Topics to create: names, or names with partitions, replicas and settings. */
  readonly topics?: readonly StartTopic[];
  /** Broker settings of all nodes, under their Kafka names: `{ "num.partitions": "3" }`. */
  readonly settings?: Readonly<Record<string, string>>;
  /** Whether each node serves the web console and the HTTP admin API on a free port. Default: false. */
  readonly admin?: boolean;
  /** Whether each node serves the schema registry on a free port. Default: false. */
  readonly schemaRegistry?: boolean;
}

export interface MoveOptions extends WaitOptions {
  /** The node that takes over, or its id. Default: another node, if possible an in-sync replica. */
  readonly to?: ClusterNode | number;
}

/** Default timeout of calls. It is long enough for an election after the controller has become silent. */
const WAIT_MS = 15_000;
const NODES_MAX = 9;
/** A test can fill a disk at any time, also one in memory. The nodes therefore check the free space often. */
const TUNING = { storage: { spaceCheckMs: 100 } };
const SECRET_BYTES = 32;
/** Settings that differ between the nodes, or that describe how they reach each other. */
const OWN_SETTINGS =
  /^(?:(?:node|broker)\.id|process\.roles|log\.dirs?|(?:advertised\.)?listeners|admin\.listener|schema\.registry\.\w+|peer\.(?:advertised\.)?listener|controller\.quorum\.(?:voters|bootstrap\.servers))$/;

const { topics, settings, tls, users, acls, storage } = BROKER_FIELDS;
const OPTIONS = input.optional(input.object<ClusterOptions>(
  {
    nodes: input.optional(input.integer(1, NODES_MAX)),
    storage: input.optional(storage),
    admin: input.optional(input.boolean),
    schemaRegistry: input.optional(input.boolean),
    topics,
    settings,
    tls,
    users,
    acls,
  },
  {
    storage: BROKER_ADVICE.storage,
    tls: BROKER_ADVICE.tls,
    users: BROKER_ADVICE.users,
    settings: BROKER_ADVICE.settings,
    nodes: "brokers size count",
  },
));

const refused = (why: string) => new SettingsRefused(`Cannot start the cluster: ${why}`);
const textOf = ({ host, port }: Address): string => `${host}:${port}`;

/** Each `Process` handles the fatal errors of its node, and the `Io` of the cluster itself runs no node. */
const WITHOUT_NODE = { onFatal: (_: number, why: string) => broken(`only a node reports a fatal error: ${why}`) };

/**
 * Several nodes in this process, for tests of failures.
 *
 * ```ts
 * import { Cluster } from "barnabas";
 *
 * await using cluster = await Cluster.start({ nodes: 3, topics: ["orders"] });
 * await cluster.produce("orders", ["before"]);
 * const leader = await cluster.leader("orders", 0);
 * await leader.kill();
 * await cluster.produce("orders", ["after"]);
 * console.log((await cluster.records("orders")).length); // → 2
 * ```
 *
 * `start` throws `SettingsRefused` or `DataDirectoryRefused`. Each method that waits takes `timeoutMs` (default: 15,000), and then throws a
 * `WaitTimeoutError` that says what is missing. Invalid arguments and unknown topics throw `RequestRefused`.
 */
export class Cluster extends EmbeddedKafka implements AsyncDisposable {
  readonly #nodes: Nodes;
  readonly #faultSet: FaultSet;
  readonly #members: ClusterNode[];
  readonly #ports: ReservedPort[] = [];
  readonly #machines: Io[] = [];
  #closing: Promise<void> | null = null;

  private constructor(io: Io, authority: Authority | null, ids: readonly number[]) {
    const members: ClusterNode[] = [];
    const nodes = new Nodes(io, "cluster", WAIT_MS, () => members.flatMap(({ problems }) => problems));
    const faultSet = new FaultSet();
    super(nodes, authority, faultSet, ids);
    this.#faultSet = faultSet;
    this.#nodes = nodes;
    this.#members = members;
  }

  /**
   * Starts a cluster on free ports of the loopback address. Resolves when it is healthy.
   * @throws {SettingsRefused} for invalid options.
   * @throws {DataDirectoryRefused} if a data directory cannot be used.
   */
  static async start(given?: ClusterOptions): Promise<Cluster> {
    const options = input.check(given, OPTIONS, "", refused) ?? {};
    const ids = Array.from({ length: options.nodes ?? 3 }, (_, at) => at + 1);
    const io = createRealIo(WITHOUT_NODE);
    const { flags, authority } = await commonSettings(io, options, ids);
    const topics = (options.topics ?? []).map(bootTopic);
    const problems = bootTopicProblems(topics, nodeSettings(flags).values);
    if (problems.length > 0) throw refused(problems.join("; "));
    const cluster = new Cluster(io, authority, ids);
    try {
      const call = cluster.#call("start", { timeoutMs: STORE_ACCESS_MS });
      const peerPorts: PeerPorts = new Map();
      for (const id of ids) await cluster.#add(id, options, flags, peerPorts, call);
      await Promise.all(cluster.nodes.map((node) => node.start({ timeoutMs: call.timeoutMs })));
      // The nodes do not create the topics themselves, because a restart would bring back a topic that the test has deleted.
      await cluster.#nodes.write("controller", call, async (node) => {
        await createMissing(node.controller, topics, call.deadline);
        await storeAccess(node, options, call.deadline);
      });
      await cluster.#waitUntilHealthy(call);
      return cluster;
    } catch (error) {
      await cluster.close();
      throw error;
    }
  }

  /** All nodes in the order of their ids, including stopped ones. */
  get nodes(): readonly ClusterNode[] {
    return [...this.#members];
  }

  /** The addresses of all nodes, separated by commas. */
  get bootstrapServers(): string {
    return this.brokers.join(",");
  }

  /** The addresses of all nodes as a list, for the option `brokers` of kafkajs. */
  get brokers(): string[] {
    return this.#members.map(({ address }) => textOf(address));
  }

  /** Returns the node with this id. The first id is 1. */
  node(id: number): ClusterNode {
    return this.#members[argument("cluster.node", "id", input.integer(1, this.#members.length), id) - 1]!;
  }

  /** Returns the leader of a partition. Waits while that is a node that is stopped, paused or isolated. */
  async leader(topic: string, partition = 0, options?: WaitOptions): Promise<ClusterNode> {
    return this.node(await leaderId(this.#nodes, partitionName("leader", topic, partition), this.#call("leader", options)));
  }

  /** Returns the coordinator of a consumer group, which need not exist yet. Waits like `leader`. */
  async coordinator(groupId: string, options?: WaitOptions): Promise<ClusterNode> {
    const call = this.#call("coordinator", options);
    return this.node(await leaderId(this.#nodes, await this.#locate(groupId, call), call));
  }

  /** Returns the controller. Waits like `leader`. */
  async controller(options?: WaitOptions): Promise<ClusterNode> {
    return this.node((await this.#nodes.retry(this.#call("controller", options), () => this.#nodes.controller())).services.nodeId);
  }

  /** Gives a partition another leader, and returns it. That node becomes the preferred replica, and copies the partition if necessary. */
  async moveLeader(topic: string, partition = 0, options?: MoveOptions): Promise<ClusterNode> {
    const { to, call } = this.#move("moveLeader", options);
    return this.node(await moveLeader(this.#nodes, partitionName("moveLeader", topic, partition), to, call));
  }

  /** Gives a consumer group another coordinator, and returns it. Groups that share its partition of `__consumer_offsets` move too. */
  async moveCoordinator(groupId: string, options?: MoveOptions): Promise<ClusterNode> {
    const { to, call } = this.#move("moveCoordinator", options);
    return this.node(await moveLeader(this.#nodes, await this.#locate(groupId, call), to, call));
  }

  /** Lets the controller resign, and returns the node that was elected instead. */
  async moveController(options?: WaitOptions): Promise<ClusterNode> {
    return this.node(await moveController(this.#nodes, this.#call("moveController", options)));
  }

  /** Waits until all nodes run without faults and have the same metadata, and all partitions have a leader and all replicas in sync. */
  async waitUntilHealthy(options?: WaitOptions): Promise<void> {
    await this.#waitUntilHealthy(this.#call("waitUntilHealthy", options));
  }

  /** Resumes, reconnects and starts all nodes and heals their disks. Then waits until the cluster is healthy. */
  async heal(options?: WaitOptions): Promise<void> {
    const call = this.#call("heal", options);
    for (const node of this.#members) {
      node.reconnect();
      node.resume();
    }
    await Promise.all(this.#members.flatMap((node) => [node.healDisk(options), node.start(options)]));
    await this.#waitUntilHealthy(call);
  }

  /** Ends all nodes at once, whatever their state. In a directory, all acknowledged records stay. Can be called more than once. */
  close(): Promise<void> {
    return this.#closing ??= this.#close();
  }
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #close(): Promise<void> {
    this.#nodes.close();
    const ended = await Promise.allSettled(this.#members.map((node) => node.kill()));
    for (const port of this.#ports) port.release();
    for (const { deadlines } of [this.#nodes.io, ...this.#machines]) deadlines.releaseTimerWhenIdle();
    for (const result of ended) if (result.status === "rejected") throw result.reason;
  }

  async #add(id: number, options: ClusterOptions, flags: ReadonlyMap<string, string>, peerPorts: PeerPorts, call: TimedCall) {
    const reserve = async () => {
      const port = await reservePort(this.#nodes.io, call.deadline);
      this.#ports.push(port);
      return port.address;
    };
    const address = await reserve();
    const adminAddress = options.admin ? await reserve() : null;
    const own = new Map(flags).set("node.id", String(id)).set("listeners", textOf(address));
    if (adminAddress !== null) own.set("admin.listener", textOf(adminAddress));
    const registry = options.schemaRegistry ? textOf(await reserve()) : null;
    if (registry !== null) own.set("schema.registry.enable", "true").set("schema.registry.listener", registry);
    const schemaRegistryUrl = registry && `${httpSchemeOf(nodeSettings(own).values)}://${registry}`;
    const inMemory = (options.storage ?? "memory") === "memory";
    const directory = inMemory ? "memory" : `${options.storage}/${peerHostOf(id)}`;
    const machine = inMemory ? createMemoryIo(WITHOUT_NODE) : createRealIo(WITHOUT_NODE);
    const start = (io: Io) => startNode({ io, config: nodeSettings(own), directory, inMemory, tuning: TUNING, faults: this.#faultSet });
    this.#machines.push(machine);
    this.#members.push(
      new ClusterNode({ id, address, adminAddress, schemaRegistryUrl, machine, nodes: this.#nodes, peerPorts, start } satisfies NodePlan),
    );
  }

  async #waitUntilHealthy(call: TimedCall): Promise<void> {
    await this.#nodes.retry(call, () => {
      const [problem] = this.#members.flatMap(({ problems }) => problems);
      return problem === undefined ? missingHealth(this.#nodes) : new Missing(problem);
    });
  }

  #locate(groupId: string, call: TimedCall): Promise<PartitionName> {
    return locateGroup(this.#nodes, argument(call.method, "groupId", input.nonEmptyText, groupId), call);
  }

  #move(method: string, options: MoveOptions | undefined): { to: number | null; call: TimedCall } {
    const id: input.Check<number> = (value, name) =>
      this.#members.find((node) => node === value)?.id ??
        (typeof value === "number"
          ? input.integer(1, this.#members.length)(value, name)
          : input.rejectType(name, value, "a node of this cluster or its id"));
    const expected = input.object<{ to?: number } & WaitOptions>({ to: input.optional(id), timeoutMs: input.optional(input.milliseconds) });
    const { to = null, ...wait } = argument(`cluster.${method}`, "options", input.optional(expected), options) ?? {};
    return { to, call: this.#call(method, wait) };
  }

  #call(method: string, options: WaitOptions | undefined): TimedCall {
    return timedCall(this.#nodes, `cluster.${method}`, options);
  }
}

function partitionName(method: string, topic: string, partition: number): PartitionName {
  return {
    topic: argument(`cluster.${method}`, "topic", input.text, topic),
    partition: argument(`cluster.${method}`, "partition", input.integer(0), partition),
  };
}

/** Returns the settings that all nodes have in common. @throws {SettingsRefused} */
async function commonSettings(io: Io, options: ClusterOptions, ids: readonly number[]) {
  const own = Object.keys(options.settings ?? {}).find((name) => OWN_SETTINGS.test(name));
  if (own !== undefined) throw refused(`it chooses "${own}" for each node itself. Remove this setting`);
  const given = new Map([
    // Each node replaces the first three.
    ["node.id", "1"],
    ["listeners", `${LOOPBACK}:0`],
    ["admin.listener", "none"],
    ["controller.quorum.voters", ids.map((id) => `${id}@${peerAddressOf(id)}`).join(",")],
    ...Object.entries(options.settings ?? {}),
  ]);
  const { settings, authority } = await securitySettings(io, options, given, ids.map(peerHostOf));
  // Without a secret, any client could act as a node and bypass logins and ACLs.
  const secret = Buffer.from(io.random("cluster secret").bytes(SECRET_BYTES)).toString("hex");
  return { flags: new Map([...settings.size > 0 ? [["cluster.secret", secret] as const] : [], ...settings, ...given]), authority };
}

/** @throws {SettingsRefused} */
function nodeSettings(flags: ReadonlyMap<string, string>): NodeSettings {
  const { given, errors } = loadSettings({ flags });
  if (errors.length > 0) throw refused(errors.join("; "));
  return new NodeSettings(given);
}
