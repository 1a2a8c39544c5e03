/** One node of the executable that can be killed and started again with the same address. */
import { launch } from "../processes/broker.ts";
import { freePort } from "../free_ports.ts";
import type { Cluster } from "./nodes.ts";

export class SingleNode implements Cluster {
  readonly name = "Barnabas";
  readonly bootstrap = `127.0.0.1:${freePort()}`;
  readonly #directory: string;
  #process: Awaited<ReturnType<typeof launch>> | null = null;

  constructor(directory: string) {
    this.#directory = directory;
  }

  address(): string {
    return this.bootstrap;
  }

  async start(): Promise<void> {
    this.#process = await launch(this.#directory, [], this.bootstrap);
  }

  signal(_node: number, signal: NodeJS.Signals): void {
    process.kill(this.#process!.pid, signal);
  }

  async ended(): Promise<number | null> {
    return await this.#process!.exited;
  }

  async stop(): Promise<void> {
    if (this.#process === null) return;
    process.kill(this.#process.pid, "SIGKILL");
    await this.ended();
  }
}
