/** Kafka Streams counts the words of a librdkafka producer, while its process and the brokers are killed. */
import { join } from "node:path";
import { createTopics } from "../../../support/processes/wire.ts";
import { compileJava, jar, javaTools } from "../../../support/processes/install.ts";
import { type Client, librdkafkaProducer } from "../../../support/real_cluster/clients.ts";
import type { Cluster } from "../../../support/real_cluster/nodes.ts";
import { Clients } from "../../../support/real_cluster/transaction_clients.ts";

const PARTITIONS = 3;
/** Time between two lines of a partition. Kafka Streams must be able to keep up on a slow machine. */
const INTERVAL_MS = 25;

/** Returns the words of a line. They are two characters long, except for the last one. */
const wordsOf = (line: string): readonly string[] => line.match(/..?/g)!;

export class WordCountScene {
  readonly #clients: Clients;
  readonly #producer: Client;
  readonly #startApplication: () => Bun.Subprocess;
  #application: Bun.Subprocess;
  /** Last visible count of each word. */
  readonly #counts = new Map<string, number>();
  #total = 0;

  private constructor(clients: Clients, producer: Client, startApplication: () => Bun.Subprocess) {
    this.#clients = clients;
    this.#producer = producer;
    this.#startApplication = startApplication;
    this.#application = startApplication();
  }

  /** Starts the clients in `directory`. @param replicas number of replicas of the topics. */
  static async start(cluster: Cluster, directory: string, replicas: number): Promise<WordCountScene> {
    await createTopics(cluster.address(1), ["lines", "counts"], PARTITIONS, replicas);
    const libraries = `${await jar("org.apache.kafka:kafka-streams:4.4.0")}:${await javaTools()}`;
    const classPath = await compileJava(join(import.meta.dir, "WordCount.java"), directory, libraries);
    const place = { cluster, topic: "lines", partitions: PARTITIONS, directory, requestTimeoutMs: 2_000 };
    const producer = await librdkafkaProducer(place, INTERVAL_MS);
    const clients = new Clients(directory);
    const flags = [cluster.bootstrap, join(directory, "state")];
    const scene = new WordCountScene(clients, producer, () => clients.startJava(classPath, "WordCount", flags, () => {}));
    await clients.startReader(cluster.bootstrap, "counts", PARTITIONS, (line) => scene.#read(line));
    await scene.continues();
    return scene;
  }

  /** Kills the application, and starts another one. */
  async killApplication(): Promise<void> {
    await this.#clients.kill(this.#application);
    this.#application = this.#startApplication();
  }

  /** Checks that each count follows the one before it. */
  #read(line: string): void {
    const [, , word, text] = line.split(" ") as [string, string, string, string];
    const before = this.#counts.get(word) ?? 0;
    const count = Number(text);
    if (count !== before + 1) this.#clients.problem(`count ${count} of "${word}" follows ${before}`);
    this.#counts.set(word, count);
    this.#total++;
  }

  /** Waits for more counted words. */
  async continues(more = 500): Promise<void> {
    const target = this.#total + more;
    await this.#clients.until(() => this.#total >= target, () => `${target} words, and ${this.#total} were counted`);
  }

  /** Ends the producer, and waits until all its words are counted. Returns the expected and the visible counts. */
  async finish(): Promise<{ readonly expected: ReadonlyMap<string, number>; readonly counted: ReadonlyMap<string, number> }> {
    await this.#producer.stop();
    const { records, withoutOffset } = this.#producer.progress;
    const lines = [...records.flatMap((partition) => [...partition.values()]), ...withoutOffset.flatMap((partition) => [...partition])];
    const words = lines.flatMap((sequence) => wordsOf(`${sequence}`));
    const expected = new Map<string, number>();
    for (const word of words) expected.set(word, (expected.get(word) ?? 0) + 1);
    await this.#clients.until(() => this.#total >= words.length, () => `all ${words.length} words, and ${this.#total} were counted`);
    return { expected, counted: this.#counts };
  }

  async stop(): Promise<void> {
    this.#producer.kill();
    await this.#clients.stop();
  }
}
