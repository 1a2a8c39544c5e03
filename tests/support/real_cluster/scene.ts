/** A cluster with producers and a consumer group, and the faults that it must survive. */
import { type Checked, checkTopic, unreadBy } from "./check.ts";
import { type Client, groupMember, javaProducer, librdkafkaProducer, type Place } from "./clients.ts";
import { eventually } from "../wait.ts";
import { allInSync, askForEnds, brokersOf, createTopic, metadataLeader, partitionsOf } from "./metadata.ts";
import { type BarnabasCluster, type Cluster, NODES } from "./nodes.ts";

export interface SceneOptions extends Pick<Place, "directory" | "requestTimeoutMs" | "librdkafka"> {
  /** Number of partitions of each topic. Default: 3. */
  readonly partitions?: number;
}

interface Produced {
  readonly place: Place;
  readonly producer: Client;
}

export class Scene {
  readonly cluster: Cluster;
  readonly #produced: readonly Produced[];
  /** Members of a group that reads the first producer's topic. */
  readonly #members: readonly Client[];

  private constructor(cluster: Cluster, produced: readonly Produced[], members: readonly Client[]) {
    this.cluster = cluster;
    this.#produced = produced;
    this.#members = members;
  }

  /** Starts all nodes and clients. */
  static async start(cluster: Cluster, { partitions = 3, ...options }: SceneOptions): Promise<Scene> {
    await Promise.all(NODES.map((node) => cluster.start(node)));
    const produced: Produced[] = [];
    for (const [topic, start] of [["from-librdkafka", librdkafkaProducer], ["from-java", javaProducer]] as const) {
      const place = { cluster, topic, partitions, ...options };
      await createTopic(cluster, topic, partitions);
      produced.push({ place, producer: await start(place) });
    }
    const members = [await groupMember(produced[0]!.place, "member-1"), await groupMember(produced[0]!.place, "member-2")];
    const scene = new Scene(cluster, produced, members);
    await scene.continues();
    return scene;
  }

  get producers(): readonly Client[] {
    return this.#produced.map(({ producer }) => producer);
  }

  /** Waits until every producer has more acknowledged records in every partition. */
  async continues(): Promise<void> {
    await Promise.all(this.producers.map(({ progress }) => progress.continues()));
  }

  async healthy(): Promise<void> {
    await allInSync(this.cluster, this.#produced.map(({ place }) => place.topic));
  }

  /** Returns the leader of a partition, and whether it is also the controller. */
  async leader(partition: number): Promise<{ readonly node: number; readonly leadsMetadata: boolean }> {
    const partitions = await partitionsOf(this.cluster, 1, this.#produced[0]!.place.topic);
    const node = partitions.find(({ partitionIndex }) => partitionIndex === partition)!.leaderId;
    return { node, leadsMetadata: node === await metadataLeader(this.cluster) };
  }

  reset(): void {
    for (const { progress } of this.producers) progress.reset();
  }

  /** Longest time since `reset` in which a producer got no acknowledgement for a partition. */
  gaps(): Readonly<Record<string, number>> {
    return Object.fromEntries(this.producers.map(({ progress }) => [progress.name, progress.longestGapMs]));
  }

  /**
   * Asks a frozen node for the ends of the partitions. The returned function waits for the answers after the node continues, and returns those that
   * are stale: another node had already acknowledged later records.
   */
  async askFrozen(node: number): Promise<() => Promise<readonly string[]>> {
    const { place: { topic, partitions }, producer } = this.#produced[0]!;
    const known = producer.progress.records.map((records) => Math.max(...records.keys()));
    const answers = await askForEnds(this.cluster, node, topic, partitions);
    // Instead of answering, the node may close its connections when it continues.
    return async () => {
      const ends = await answers().catch((error: NodeJS.ErrnoException) => error.code === "ECONNRESET" ? [] : Promise.reject(error));
      return ends.flatMap(({ errorCode, offset }, partition) =>
        errorCode === 0 && offset <= known[partition]!
          ? [`partition ${partition} ends at ${offset}, but ${known[partition]} was acknowledged`]
          : []
      );
    };
  }

  /** Stops the clients and reads everything back. */
  async finish(): Promise<readonly (Checked & { readonly unread: number })[]> {
    await Promise.all(this.producers.map((producer) => producer.stop()));
    const results = [];
    for (const { place, producer: { progress } } of this.#produced) {
      const members = place === this.#produced[0]!.place ? this.#members : [];
      const checked = await checkTopic(place, progress);
      const readers = members.map((member) => member.progress);
      if (members.length > 0) {
        const what = `the last ${unreadBy(readers, progress)} records in the group (${checked.lost} are missing in the topic)`;
        const problemsOfGroup = () => readers.flatMap(({ problems }) => problems);
        // A member that has ended reads nothing more. Report its error instead of a timeout.
        await eventually(what, () => Promise.resolve(unreadBy(readers, progress) === 0 || problemsOfGroup().length > 0 ? true : null));
      }
      results.push({ ...checked, unread: members.length === 0 ? 0 : unreadBy(readers, progress) });
    }
    await Promise.all(this.#members.map((member) => member.stop()));
    const problems = [...this.producers, ...this.#members].flatMap(({ progress }) => progress.problems);
    if (problems.length > 0) throw new Error(problems.slice(0, 10).join("\n"));
    return results;
  }

  kill(): void {
    for (const client of [...this.producers, ...this.#members]) client.kill();
  }
}

/**
 * Injects a fault into a node, and calls `observe` while it lasts. Then ends the fault. The node serves clients again when the promise resolves.
 */
export type Fault<Kind extends Cluster = Cluster> = (cluster: Kind, node: number, observe: () => Promise<void>) => Promise<void>;

export const kill: Fault = async (cluster, node, observe) => {
  cluster.signal(node, "SIGKILL");
  await observe();
  await cluster.ended(node);
  await cluster.start(node);
};

export const terminate: Fault = async (cluster, node, observe) => {
  cluster.signal(node, "SIGTERM");
  await observe();
  const exitCode = await cluster.ended(node);
  if (cluster.name === "Barnabas" && exitCode !== 0) throw new Error(`Node ${node} ended with ${exitCode} after SIGTERM`);
  await cluster.start(node);
};

export const freeze: Fault = async (cluster, node, observe) => {
  cluster.signal(node, "SIGSTOP");
  try {
    await observe();
  } finally {
    cluster.signal(node, "SIGCONT");
  }
};

/** The node's data no longer reaches the next node, but the opposite direction works. */
export const cut: Fault<BarnabasCluster> = async (cluster, node, observe) => {
  cluster.cut(node, node % NODES.length + 1);
  await observe();
  cluster.heal();
};

/** The node's disk completes no write until the fault ends. The node ends itself after 10 seconds, because the outcome of its writes is unknown. */
export const stallDisk: Fault<BarnabasCluster> = async (cluster, node, observe) => {
  cluster.disk(node).arm("stallAll", 0);
  await observe();
  cluster.disk(node).disarm();
  // After about 10 seconds, the node may be just ending itself. Otherwise it asks to be unfenced once its writes have completed.
  const other = node % NODES.length + 1;
  await eventually(
    `the end or the return of node ${node}`,
    async () => !cluster.isRunning(node) || (await brokersOf(cluster, other)).includes(node) ? true : null,
  );
  if (!cluster.isRunning(node)) await cluster.start(node);
};

/** Kills all nodes at once. */
export const killAll: Fault = async (cluster, _node, observe) => {
  for (const node of NODES) cluster.signal(node, "SIGKILL");
  await Promise.all(NODES.map((node) => cluster.ended(node)));
  await Promise.all(NODES.map((node) => cluster.start(node)));
  await observe();
};
