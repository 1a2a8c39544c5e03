/** Producers that transfer money between accounts in transactions, a reader that checks the balances, and the faults that they must survive. */
import { join } from "node:path";
import { ask } from "../../../support/processes/wire.ts";
import { FindCoordinator } from "../../../../lib/protocol/mod.ts";
import { compileJava, javaTools } from "../../../support/processes/install.ts";
import { eventually } from "../../../support/wait.ts";
import { partitionsOf } from "../../../support/real_cluster/metadata.ts";
import { type Cluster, NODES } from "../../../support/real_cluster/nodes.ts";
import { Clients } from "../../../support/real_cluster/transaction_clients.ts";
import { Ledger } from "./ledger.ts";

export const TOPIC = "accounts";
export const PARTITIONS = 6;

export class TransferScene {
  readonly ledger: Ledger;
  readonly #clients: Clients;
  readonly #cluster: Cluster;
  readonly #classPath: string;
  #producers: Bun.Subprocess;

  private constructor(cluster: Cluster, clients: Clients, classPath: string) {
    this.#cluster = cluster;
    this.#clients = clients;
    this.#classPath = classPath;
    this.ledger = new Ledger((problem) => clients.problem(problem));
    this.#producers = this.#startProducers();
  }

  /** Starts the clients in `directory`. The topic must exist. */
  static async start(cluster: Cluster, directory: string): Promise<TransferScene> {
    const classPath = await compileJava(join(import.meta.dir, "Transfers.java"), directory, await javaTools());
    const clients = new Clients(directory);
    const scene = new TransferScene(cluster, clients, classPath);
    await clients.startReader(cluster.bootstrap, TOPIC, PARTITIONS, (line) => scene.ledger.read(line));
    await scene.continues();
    return scene;
  }

  #startProducers(): Bun.Subprocess {
    return this.#clients.startJava(this.#classPath, "Transfers", [this.#cluster.bootstrap, TOPIC, `${PARTITIONS}`], (line) => {
      const [outcome, transfer] = line.split(" ") as [string, string | undefined];
      if (transfer !== undefined) this.ledger.report(outcome, transfer);
    });
  }

  /** Waits for more transfers, and until the reader has seen all earlier ones completely. */
  async continues(more = 30): Promise<void> {
    const target = this.ledger.committed + more;
    await this.#clients.until(
      () => this.ledger.committed >= target,
      () => `${target} transfers, and ${this.ledger.committed} were committed`,
    );
    const expected = this.ledger.expected();
    await this.#clients.until(() => this.ledger.hasAll(expected), () => "the reader to see all committed transfers");
  }

  /** Returns the leader of a partition. */
  async leader(partition: number): Promise<number> {
    return await eventually(`the leader of partition ${partition}`, async () => {
      const found = (await partitionsOf(this.#cluster, 1, TOPIC)).find(({ partitionIndex }) => partitionIndex === partition);
      return found !== undefined && found.leaderId > 0 ? found.leaderId : null;
    });
  }

  /** Returns the node that coordinates the transactions of a producer. */
  async coordinator(producer: number): Promise<number> {
    const request = { keyType: 1, coordinatorKeys: [`transfers-${producer}`] };
    return await eventually(`the coordinator of producer ${producer}`, async () => {
      const reply = await ask<{ coordinators: { errorCode: number; nodeId: number }[] }>(
        this.#cluster.address(1),
        FindCoordinator,
        4,
        request,
      );
      return reply.coordinators[0]!.errorCode === 0 ? reply.coordinators[0]!.nodeId : null;
    });
  }

  async killNode(node: number): Promise<void> {
    this.#cluster.signal(node, "SIGKILL");
    await this.#cluster.ended(node);
    await this.continues();
    await this.#cluster.start(node);
  }

  async killAllNodes(): Promise<void> {
    for (const node of NODES) this.#cluster.signal(node, "SIGKILL");
    await Promise.all(NODES.map((node) => this.#cluster.ended(node)));
    await Promise.all(NODES.map((node) => this.#cluster.start(node)));
  }

  async killProducers(): Promise<void> {
    await this.#clients.kill(this.#producers);
    this.#producers = this.#startProducers();
  }

  /** Freezes the producers, and lets them continue when others have taken over their transactional ids. They must not write anything then. */
  async replaceFrozenProducers(): Promise<void> {
    const old = this.#producers;
    old.kill("SIGSTOP");
    this.#producers = this.#startProducers();
    await this.continues();
    this.#clients.expectEnd(old);
    old.kill("SIGCONT");
    await old.exited;
  }

  async stop(): Promise<void> {
    await this.#clients.stop();
  }
}
