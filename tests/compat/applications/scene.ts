/** Three nodes and an application that writes ascending numbers in transactions, the faults that they must survive, and the readers that check them. */
import { onTestFinished } from "bun:test";
import { join } from "node:path";
import { ask } from "../../support/processes/wire.ts";
import { ListTransactions } from "../../../lib/protocol/mod.ts";
import { python } from "../../support/processes/install.ts";
import { librdkafkaProducer } from "../../support/real_cluster/clients.ts";
import { eventually } from "../../support/wait.ts";
import { allInSync, allVote, createTopic, partitionsOf } from "../../support/real_cluster/metadata.ts";
import { BarnabasCluster, NODES } from "../../support/real_cluster/nodes.ts";
import { Clients } from "../../support/real_cluster/transaction_clients.ts";
import { ownFolder, removeFolder } from "../../support/own_folder.ts";

export const PARTITIONS = 3;
/** The topic that each application writes to. */
export const OUTPUT = "output";

/** Writes the numbers 0, 1, 2, … for an application to read. */
export interface Input {
  /** Returns how many numbers were written so far. */
  count(): number;
  /** Stops writing, and returns all numbers. */
  finish(): Promise<readonly number[]>;
}

/** Installs the readers and an application. If that fails, prints the reason and returns null. */
export async function installOrSkip<Installed>(application: string, install: () => Promise<Installed>): Promise<Installed | null> {
  return await python("librdkafka").then(install).catch((error: Error) => {
    console.warn(`Skipping the test of ${application}: ${error.message}`);
    return null;
  });
}

/** Starts three nodes and calls `run`. Stops all processes when the test ends, also after a timeout. */
export async function withScene(run: (scene: Scene) => Promise<void>): Promise<void> {
  const directory = ownFolder("barnabas-application-");
  const scene = new Scene(await BarnabasCluster.prepare({ directory }), directory);
  onTestFinished(() => scene.stop());
  try {
    await scene.start();
    await run(scene);
  } catch (error) {
    await printLogs(directory);
    throw error;
  }
}

export class Scene {
  readonly cluster: BarnabasCluster;
  readonly directory: string;
  readonly clients: Clients;
  /** Committed numbers of the output topic, by partition. */
  output: readonly (readonly number[])[] = [];
  /** Ends the processes that `clients` must not kill, or does not know. */
  readonly cleanUps: (() => void | Promise<void>)[] = [];

  constructor(cluster: BarnabasCluster, directory: string) {
    this.cluster = cluster;
    this.directory = directory;
    this.clients = new Clients(directory);
  }

  async start(): Promise<void> {
    await Promise.all(NODES.map((node) => this.cluster.start(node)));
    await allVote(this.cluster);
    this.output = await this.watchNewTopic(OUTPUT);
  }

  /** Creates a topic and reads its committed numbers into the returned lists, one for each partition. They must ascend in each partition. */
  async watchNewTopic(topic: string): Promise<readonly (readonly number[])[]> {
    await createTopic(this.cluster, topic, PARTITIONS);
    const partitions = Array.from({ length: PARTITIONS }, (): number[] => []);
    await this.clients.startReader(this.cluster.bootstrap, topic, PARTITIONS, (line) => {
      const [partition, offset, , value] = line.split(" ").map(Number) as [number, number, number, number];
      const last = partitions[partition]!.at(-1) ?? -1;
      if (!(value > last)) this.clients.problem(`${value} follows ${last} at offset ${offset} of ${topic}-${partition}`);
      partitions[partition]!.push(value);
    });
    return partitions;
  }

  /** Creates the topic `input`, and writes each number to each of its partitions. */
  async produceInput(intervalMs: number): Promise<Input> {
    const { cluster, directory } = this;
    await createTopic(cluster, "input", PARTITIONS);
    const place = { cluster, directory, topic: "input", partitions: PARTITIONS, requestTimeoutMs: 10_000 };
    const producer = await librdkafkaProducer(place, intervalMs);
    this.cleanUps.push(() => producer.kill());
    const { records, withoutOffset, problems } = producer.progress;
    const count = () => records[0]!.size + withoutOffset[0]!.size;
    return {
      count,
      async finish() {
        await producer.stop();
        if (problems.length > 0) throw new Error(problems.slice(0, 5).join("\n"));
        return [...Array(count()).keys()];
      },
    };
  }

  /** Waits until each partition of the output has a number that is not yet written to the input. */
  async flows(input: Input): Promise<void> {
    const target = input.count() + 20;
    await this.clients.until(
      () => this.output.every((numbers) => (numbers.at(-1) ?? -1) >= target),
      () => `number ${target} in each partition. The last ones are ${this.output.map((numbers) => numbers.at(-1) ?? "none")}`,
    );
  }

  /** Waits until the partitions have at least `count` numbers together. */
  async hasRead(partitions: readonly (readonly number[])[], count: number): Promise<void> {
    const total = () => partitions.reduce((sum, { length }) => sum + length, 0);
    await this.clients.until(() => total() >= count, () => `${count} records, and ${total()} were read`);
  }

  /** Kills a node that coordinates an open transaction and leads a partition of the output. Returns its id. */
  async killCoordinator(): Promise<number> {
    await allInSync(this.cluster, [OUTPUT, "__transaction_state", "__consumer_offsets"]);
    const node = await eventually("a leader that coordinates an open transaction", async () => {
      for (const { leaderId } of await partitionsOf(this.cluster, 1, OUTPUT)) if (await this.#hasOpenTransaction(leaderId)) return leaderId;
      return null;
    });
    this.cluster.signal(node, "SIGKILL");
    await this.cluster.ended(node);
    return node;
  }

  /** Kills a process while a transaction is open. Freezes the process first, so that it cannot end the transaction meanwhile. */
  async killInTransaction(child: Bun.Subprocess): Promise<void> {
    await eventually("an open transaction", async () => {
      child.kill("SIGSTOP");
      for (const node of NODES) if (this.cluster.isRunning(node) && await this.#hasOpenTransaction(node)) return true;
      child.kill("SIGCONT");
      return null;
    });
    await this.clients.kill(child);
  }

  async #hasOpenTransaction(node: number): Promise<boolean> {
    const request = { stateFilters: ["Ongoing"], producerIdFilters: [] };
    const { transactionStates } = await ask<{ transactionStates: unknown[] }>(this.cluster.address(node), ListTransactions, 0, request);
    return transactionStates.length > 0;
  }

  async stop(): Promise<void> {
    try {
      for (const cleanUp of this.cleanUps.toReversed()) await cleanUp();
    } finally {
      await Promise.all([this.clients.stop(), this.cluster.stop()]);
      removeFolder(this.directory);
    }
  }
}

/** Prints the last lines of each log, without the frames of stack traces. */
async function printLogs(directory: string): Promise<void> {
  for (const name of ["*.log", "?/stderr.log"].flatMap((pattern) => [...new Bun.Glob(pattern).scanSync(directory)])) {
    const lines = (await Bun.file(join(directory, name)).text()).split("\n").filter((line) => !line.startsWith("\t"));
    console.error(`── ${name}\n${lines.slice(-20).map((line) => line.slice(0, 400)).join("\n")}`);
  }
}
