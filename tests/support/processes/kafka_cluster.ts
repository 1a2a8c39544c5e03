/** Three nodes of Apache Kafka 4.4.0 that can be killed and frozen, like those of `BarnabasCluster`. */
import { closeSync, mkdirSync, openSync } from "node:fs";
import { join } from "node:path";
import { type Cluster, NODES } from "../real_cluster/nodes.ts";
import { freePorts } from "../free_ports.ts";
import { linesUntil } from "../lines.ts";
import { prepareKafka, READY } from "./kafka_node.ts";

interface Node {
  readonly directory: string;
  readonly address: string;
  readonly command: readonly string[];
}

export class KafkaCluster implements Cluster {
  readonly name = "Apache Kafka";
  readonly bootstrap: string;
  readonly #nodes: readonly Node[];
  readonly #processes = new Map<number, Bun.Subprocess>();

  private constructor(nodes: readonly Node[]) {
    this.#nodes = nodes;
    this.bootstrap = nodes.map(({ address }) => address).join();
  }

  static async prepare(directory: string, heap = "512m"): Promise<KafkaCluster> {
    const ports = freePorts(6);
    const controllers = NODES.map((id) => ({ id, port: ports[2 + id]! }));
    const nodes: Node[] = [];
    for (const id of NODES) {
      const own = join(directory, String(id));
      mkdirSync(own, { recursive: true });
      const port = ports[id - 1]!;
      const command = await prepareKafka({ id, directory: own, port, controllers, heap });
      nodes.push({ directory: own, address: `127.0.0.1:${port}`, command });
    }
    return new KafkaCluster(nodes);
  }

  address(node: number): string {
    return this.#nodes[node - 1]!.address;
  }

  async start(node: number): Promise<void> {
    const { directory, command } = this.#nodes[node - 1]!;
    const log = openSync(join(directory, "stderr.log"), "a");
    const child = Bun.spawn([...command], { cwd: directory, stdin: "ignore", stdout: "pipe", stderr: log });
    closeSync(log);
    this.#processes.set(node, child);
    const { text, found } = await linesUntil(child.stdout, READY, 120_000);
    if (!found) throw new Error(`Node ${node} ended before it served clients: see stderr.log in ${directory}\n${text}`);
  }

  pid(node: number): number {
    return this.#processes.get(node)!.pid;
  }

  signal(node: number, signal: NodeJS.Signals): void {
    this.#processes.get(node)!.kill(signal);
  }

  async ended(node: number): Promise<number | null> {
    const child = this.#processes.get(node)!;
    await child.exited;
    return child.exitCode;
  }

  async stop(): Promise<void> {
    for (const child of this.#processes.values()) child.kill("SIGKILL");
    await Promise.all([...this.#processes.values()].map((child) => child.exited));
  }
}
