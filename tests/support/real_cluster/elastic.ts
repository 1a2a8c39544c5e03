/** A cluster of the executable that begins as one node. Further nodes join it. The commands are those of docs/operate/scaling.md. */
import { closeSync, mkdirSync, openSync } from "node:fs";
import { join } from "node:path";
import { executable } from "../processes/broker.ts";
import { mustRun } from "../processes/process.ts";
import { freePort } from "../free_ports.ts";
import { linesUntil } from "../lines.ts";
import { eventually } from "../wait.ts";
import type { Cluster } from "./nodes.ts";

const freeAddress = (): string => `127.0.0.1:${freePort()}`;

export class ElasticCluster implements Cluster {
  readonly name = "Barnabas";
  /** Also has the nodes that have not joined yet, so that clients find the cluster after its first nodes have left. */
  readonly bootstrap: string;
  /** The node that receives commands and HTTP requests. */
  contact = 1;
  readonly #directory: string;
  readonly #addresses: readonly { readonly kafka: string; readonly peer: string; readonly admin: string }[];
  readonly #processes = new Map<number, Bun.Subprocess>();

  constructor(directory: string, nodeCountMax: number) {
    this.#directory = directory;
    this.#addresses = Array.from({ length: nodeCountMax }, () => ({ kafka: freeAddress(), peer: freeAddress(), admin: freeAddress() }));
    this.bootstrap = this.#addresses.map(({ kafka }) => kafka).join();
  }

  address(node: number): string {
    return this.#addresses[node - 1]!.kafka;
  }

  /** Starts node 1 without a listener for other nodes. */
  async startAlone(): Promise<void> {
    await this.#serve(1, []);
  }

  /** Starts a node. All others join node 1, even after it has left. They get their ids in the order of their first start. */
  async start(node: number): Promise<void> {
    await this.#serve(node, ["--peer-listen", this.#addresses[node - 1]!.peer, ...node === 1 ? [] : ["--join", this.#addresses[0]!.peer]]);
  }

  async #serve(node: number, flags: readonly string[]): Promise<void> {
    const own = join(this.#directory, String(node));
    mkdirSync(own, { recursive: true });
    const { kafka, admin } = this.#addresses[node - 1]!;
    const log = openSync(join(own, "stderr.log"), "a");
    const command = [executable, "serve", "--listen", kafka, "--admin", admin, "--log-format", "text", ...flags];
    const child = Bun.spawn(command, { cwd: own, stdin: "ignore", stdout: "pipe", stderr: log });
    closeSync(log);
    this.#processes.set(node, child);
    const { found } = await linesUntil(child.stdout, /Barnabas is ready/);
    if (found) return;
    throw new Error(`Node ${node} ended before it served clients: ${(await Bun.file(join(own, "stderr.log")).text()).slice(-2_000)}`);
  }

  /** Runs a command of the executable, and returns its output. @param line has no spaces inside arguments. @throws if the command fails. */
  async run(line: string, stdin = ""): Promise<string> {
    const env = { BARNABAS_BOOTSTRAP: this.#addresses[this.contact - 1]!.kafka };
    return (await mustRun([executable, ...line.split(" ")], { cwd: this.#directory, env, stdin, timeoutMs: 120_000 })).stdout;
  }

  /** Repeats a request to the HTTP API until `find` returns a value other than null. */
  async until<Body, Found>(what: string, path: string, find: (body: Body) => Found | null): Promise<Found> {
    return await eventually(what, async () => {
      const response = await fetch(`http://${this.#addresses[this.contact - 1]!.admin}${path}`, { signal: AbortSignal.timeout(30_000) });
      const text = await response.text();
      const found = response.ok ? find(JSON.parse(text) as Body) : null;
      if (found === null) throw new Error(text.slice(0, 2_000));
      return found;
    });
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
