/** Three nodes of the executable on this machine. Their connections lead through proxies, and their disks through a library that can stall them. */
import { closeSync, mkdirSync, openSync } from "node:fs";
import { join } from "node:path";
import { executable } from "../processes/broker.ts";
import { freePorts } from "../free_ports.ts";
import { linesUntil } from "../lines.ts";
import { Shim } from "./shim.ts";
import { Link } from "./links.ts";

export const NODES = [1, 2, 3] as const;

/** A cluster whose nodes can be started and killed. */
export interface Cluster {
  readonly name: string;
  /** Addresses of all nodes for clients. */
  readonly bootstrap: string;
  address(node: number): string;
  /** Starts a node, and resolves when it serves clients. */
  start(node: number): Promise<void>;
  signal(node: number, signal: NodeJS.Signals): void;
  /** Resolves with the exit code when the node's process has ended. Null after a signal. */
  ended(node: number): Promise<number | null>;
  /** Kills all nodes. */
  stop(): Promise<void>;
}

export interface BarnabasOptions {
  readonly directory: string;
  readonly flags?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** Whether `cut` and `setRoundTrip` can be used. */
  readonly withLinks?: boolean;
  /** Whether `disk` can be used. */
  readonly withDisks?: boolean;
}

const at = (port: number): string => `127.0.0.1:${port}`;

export class BarnabasCluster implements Cluster {
  readonly name = "Barnabas";
  readonly bootstrap: string;
  readonly #options: BarnabasOptions;
  readonly #ports: { readonly kafka: readonly number[]; readonly peer: readonly number[] };
  /** By the node that opens the connections and the node that accepts them, for example "1-2". */
  readonly #links: ReadonlyMap<string, Link>;
  readonly #disks: readonly Shim[];
  readonly #processes = new Map<number, Bun.Subprocess>();

  private constructor(options: BarnabasOptions, ports: readonly number[], links: ReadonlyMap<string, Link>, disks: readonly Shim[]) {
    this.#options = options;
    this.#ports = { kafka: ports.slice(0, 3), peer: ports.slice(3) };
    this.#links = links;
    this.#disks = disks;
    this.bootstrap = this.#ports.kafka.map(at).join();
  }

  /** Prepares a cluster. Start its nodes together, because the first one waits for a second one. */
  static async prepare(options: BarnabasOptions): Promise<BarnabasCluster> {
    const ports = freePorts(6);
    const links = new Map<string, Link>();
    const disks: Shim[] = [];
    for (const node of NODES) {
      mkdirSync(join(options.directory, String(node)));
      if (options.withDisks) disks.push(await shim(join(options.directory, String(node))));
      if (options.withLinks) {
        for (const other of NODES) if (other !== node) links.set(`${node}-${other}`, await Link.listen(ports[2 + other]!));
      }
    }
    return new BarnabasCluster(options, ports, links, disks);
  }

  address(node: number): string {
    return at(this.#ports.kafka[node - 1]!);
  }

  /** @param ownFlags further flags for this start. @param program the command that runs another version. */
  async start(node: number, ownFlags: readonly string[] = [], program: readonly string[] = [executable]): Promise<void> {
    const { directory } = this.#options;
    const flags = [...this.#options.flags ?? [], ...ownFlags];
    const own = join(directory, String(node));
    const voters = NODES.map((id) => `${id}@${at(this.#links.get(`${node}-${id}`)?.port ?? this.#ports.peer[id - 1]!)}`);
    const command = [
      ...this.#disks[node - 1]?.through ?? [],
      ...program,
      ...["serve", "--node-id", String(node), "--voters", voters.join(), "--data", join(own, "data"), "--log-format", "text"],
      ...[
        "--listen",
        this.address(node),
        "--set",
        `peer.listener=${at(this.#ports.peer[node - 1]!)}`,
        "--default",
        "admin.listener=none",
        ...flags,
      ],
    ];
    const log = openSync(join(own, "stderr.log"), "a");
    const child = Bun.spawn(command, {
      cwd: own,
      env: { ...process.env, ...this.#options.env },
      stdin: "ignore",
      stdout: "pipe",
      stderr: log,
    });
    closeSync(log);
    this.#processes.set(node, child);
    const { text, found } = await linesUntil(child.stdout, /Barnabas is ready/);
    if (!found) throw new Error(`Node ${node} ended before it served clients: see stderr.log in ${own}\n${text}`);
  }

  pid(node: number): number {
    return this.#processes.get(node)!.pid;
  }

  signal(node: number, signal: NodeJS.Signals): void {
    this.#processes.get(node)!.kill(signal);
  }

  isRunning(node: number): boolean {
    const { exitCode, signalCode } = this.#processes.get(node)!;
    return exitCode === null && signalCode === null;
  }

  async ended(node: number): Promise<number | null> {
    const child = this.#processes.get(node)!;
    await child.exited;
    return child.exitCode;
  }

  /** Stops all data from one node to another until `heal`. The opposite direction still works. */
  cut(from: number, to: number): void {
    this.#links.get(`${from}-${to}`)!.stop("there");
    this.#links.get(`${to}-${from}`)!.stop("back");
  }

  /** Stops each connection from one node to another at its next large chunk, until `heal`. */
  dropLarge(from: number, to: number): void {
    this.#links.get(`${from}-${to}`)!.dropLarge("there");
    this.#links.get(`${to}-${from}`)!.dropLarge("back");
  }

  /** Delays all data between the nodes, so that each round trip takes `ms`. */
  setRoundTrip(ms: number): void {
    for (const link of this.#links.values()) link.delayMs = ms / 2;
  }

  heal(): void {
    for (const link of this.#links.values()) link.heal();
  }

  /** Faults of the node's disk. */
  disk(node: number): Shim {
    return this.#disks[node - 1]!;
  }

  async stop(): Promise<void> {
    for (const child of this.#processes.values()) child.kill("SIGKILL");
    await Promise.all([...this.#processes.values()].map((child) => child.exited));
    for (const link of this.#links.values()) link.close();
    for (const disk of this.#disks) disk.close();
  }
}

async function shim(directory: string): Promise<Shim> {
  const made = await Shim.make(directory);
  if (typeof made === "string") throw new Error(`Cannot inject disk faults: ${made}`);
  return made;
}
