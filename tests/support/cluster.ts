/**
 * A cluster of several nodes in this process, for tests that need the internals of nodes. It uses the `Process` of the public `Cluster`. Disks are
 * in memory. Clients connect to free ports on the loopback address. The nodes share a `SteadyClock`, so that a
 * stall of this process causes no election and fences no broker.
 */
import { loadSettings, NodeSettings } from "../../lib/config/mod.ts";
import { Process } from "../../lib/embed/cluster/process.ts";
import { PEER_PORT, peerAddressOf } from "../../lib/embed/cluster/process_net.ts";
import { createCpu } from "../../lib/io/cpu.ts";
import { type Address, createDeadlines, type Disk, type Io, type Net } from "../../lib/io/mod.ts";
import { createMemoryDisk, createMemoryIo, type MemoryDisk } from "../../lib/io/memory/mod.ts";
import { createRealNet } from "../../lib/io/real/net/net.ts";
import { type BootTopic, type NodeTuning, type RunningNode, startNode } from "../../lib/node/mod.ts";
import type { MetadataImage } from "../../lib/state/mod.ts";
import type { LogRing } from "../../lib/telemetry/mod.ts";
import { copyFolder } from "./files.ts";
import { freePort } from "./free_ports.ts";
import { SteadyClock } from "./steady_clock.ts";

export const DIRECTORY = "memory";
const DISK_BYTES = 1 << 30;
/** After a pause of the process, its deadlines wait for this time (`lib/io/wheel.ts`). */
const AFTER_PAUSE_MS = 250;

export { peerAddressOf };

/** Returns the settings with which a node joins the cluster of the other nodes. */
export const joining = (id: number, others: readonly number[]): Readonly<Record<string, string>> => ({
  "controller.quorum.voters": "",
  "controller.quorum.bootstrap.servers": others.filter((other) => other !== id).map(peerAddressOf).join(","),
  "peer.listener": peerAddressOf(id),
});

export interface ClusterOptions {
  /** Number of nodes. Their ids start at 1. Default: 3. A single one needs `peer.listener` before others can join. */
  readonly nodes?: number;
  /** Broker settings of all nodes, under their Kafka names. */
  readonly settings?: Readonly<Record<string, string>>;
  /** Topics that each node creates at startup, unless they exist. */
  readonly topics?: readonly BootTopic[];
  /** Returns the log lines that the HTTP API of a node shows. */
  readonly logsOf?: (id: number) => LogRing | null;
  /** Returns further settings of one node. */
  readonly settingsOf?: (id: number) => Readonly<Record<string, string>>;
  /** Returns the internal settings of a node. Called at each of its starts. */
  readonly tuningOf?: (id: number) => NodeTuning;
}

/** A node that runs, or that can be started again with the data on its disk. */
interface Member {
  disk: MemoryDisk;
  isDiskFull: boolean;
  clockAheadMs: number;
  /** Time after which this node gets the data that other nodes have sent. */
  peerDelayMs: number;
  /** Address for clients. */
  address: Address;
  process: Process | null;
  running: RunningNode | null;
}

export class TestCluster implements AsyncDisposable {
  readonly #clock = new SteadyClock();
  readonly #members = new Map<number, Member>();
  readonly #founders: readonly number[];
  readonly #settings: Readonly<Record<string, string>>;
  readonly #topics: readonly BootTopic[];
  readonly #settingsOf: NonNullable<ClusterOptions["settingsOf"]>;
  readonly #tuningOf: (id: number) => NodeTuning;
  readonly #logsOf: (id: number) => LogRing | null;
  /** Ports on which the nodes listen for each other, by host name. */
  readonly #peerPorts = new Map<string, number>();
  /** Messages of nodes that had to stop because of an error. */
  readonly failures: string[] = [];
  /** Whether later starts check the defaults for retention and compaction, as `barnabas serve` does. */
  checksCleanup = false;
  #onFailure: (message: string) => void = () => {};

  private constructor(
    { nodes = 3, settings = {}, topics = [], logsOf = () => null, settingsOf = () => ({}), tuningOf = () => ({}) }: ClusterOptions,
  ) {
    this.#logsOf = logsOf;
    this.#settingsOf = settingsOf;
    this.#tuningOf = tuningOf;
    this.#topics = topics;
    this.#settings = settings;
    this.#founders = Array.from({ length: nodes }, (_, at) => at + 1);
    for (const id of this.#founders) this.#add(id);
  }

  #add(id: number): void {
    this.#members.set(id, {
      disk: createMemoryDisk(DISK_BYTES),
      isDiskFull: false,
      clockAheadMs: 0,
      peerDelayMs: 0,
      // `freePort` needs Bun. In other runtimes, the system chooses the port at the first start.
      address: { host: "127.0.0.1", port: typeof Bun === "undefined" ? 0 : freePort() },
      process: null,
      running: null,
    });
  }

  /** Starts all nodes. Resolves when clients can connect to each of them. */
  static async start(options: ClusterOptions = {}): Promise<TestCluster> {
    const cluster = new TestCluster(options);
    await Promise.all(cluster.ids.map((id) => cluster.start(id)));
    return cluster;
  }

  get ids(): readonly number[] {
    return [...this.#members.keys()];
  }
  /** Addresses for clients, as in `bootstrap.servers`. Contains stopped nodes. */
  get bootstrapServers(): string[] {
    return [...this.#members.values()].map(({ address }) => `${address.host}:${address.port}`);
  }
  /** Id of the controller. */
  get controllerId(): number {
    return this.#all().map(({ controller }) => controller.quorum().leader).find((leader) => leader !== null) ?? -1;
  }

  node(id: number): RunningNode {
    const { running } = this.#members.get(id)!;
    if (running === null) throw new Error(`Node ${id} does not run`);
    return running;
  }

  /** Returns the disk of a node, which also works while the node is stopped. */
  disk(id: number): Disk {
    return this.#members.get(id)!.disk;
  }

  /** Address of a node for clients. */
  address(id: number): Address {
    return this.#members.get(id)!.address;
  }

  /** Starts a node, or starts it again with its data and under its old address. @param settings further settings for this start. */
  async start(id: number, settings: Readonly<Record<string, string>> = {}): Promise<RunningNode> {
    const member = this.#members.get(id)!;
    const { host, port } = member.address;
    const flags = new Map([
      ["node.id", String(id)],
      ...this.#founders.includes(id)
        ? [["controller.quorum.voters", this.#founders.map((voter) => `${voter}@${peerAddressOf(voter)}`).join(",")] as const]
        : Object.entries(joining(id, this.ids)),
      ["listeners", `${host}:${port}`],
      ["admin.listener", "none"],
      ...Object.entries({ ...this.#settings, ...this.#settingsOf(id), ...settings }),
    ]);
    if (flags.get("node.id") === "") flags.delete("node.id");
    const { given, errors } = loadSettings({ flags });
    if (errors.length > 0) throw new Error(errors.join("; "));
    const process = member.process = new Process(
      machineOf(member, this.#clock),
      this.#peerPorts,
      (why) => this.#failed(`Node ${id}: ${why}`),
    );
    process.disk.isFull = member.isDiskFull;
    member.peerDelayMs = 0;
    const config = new NodeSettings(given);
    const running = await startNode({
      io: { ...process.io, net: withPeerDelay(process.io, member) },
      config,
      directory: DIRECTORY,
      inMemory: true,
      topics: this.#topics,
      logs: this.#logsOf(id),
      tuning: this.#tuningOf(id),
      checksCleanup: this.checksCleanup,
    });
    member.address = running.listeners[0]?.bound ?? member.address;
    return member.running = running;
  }

  /** Adds a machine with the next number, and lets its node join. @param settings an empty `node.id` lets the cluster choose one. */
  join(settings: Readonly<Record<string, string>> = {}): Promise<RunningNode> {
    const id = this.#members.size + 1;
    this.#add(id);
    return this.start(id, settings);
  }

  /** Stops a node as SIGTERM does. */
  async stop(id: number): Promise<void> {
    const member = this.#members.get(id)!;
    const { running, process } = member;
    member.running = null;
    await running?.stop();
    process?.kill();
  }

  /** Ends a node at once, as SIGKILL and a power loss do: connections break, and data that was not synced is lost. */
  kill(id: number): void {
    const member = this.#members.get(id)!;
    member.running = null;
    member.process?.kill();
    member.disk.crash();
  }

  /** Loses all messages between a node and the other nodes until the returned function is called. Clients still reach the node. */
  isolate(id: number): () => void {
    const { net } = this.#members.get(id)!.process!;
    net.setIsolated(true);
    return () => net.setIsolated(false);
  }

  /** The disk of a node completes no write until the returned function is called. */
  stallDisk(id: number): () => void {
    const { disk } = this.#members.get(id)!.process!;
    disk.setDelay(Infinity);
    return () => disk.setDelay(0);
  }

  /** Delays all data between the running nodes, so that each round trip takes `ms`. */
  setRoundTrip(ms: number): void {
    for (const member of this.#members.values()) member.peerDelayMs = ms / 2;
  }

  /** Replaces the disk of a stopped node by an empty one. */
  replaceDisk(id: number): void {
    this.#members.get(id)!.disk = createMemoryDisk(DISK_BYTES);
  }

  /** Copies the disk of a node. The returned function puts the copy back, and may be called once after the node has stopped. */
  async copyDisk(id: number): Promise<() => void> {
    const member = this.#members.get(id)!;
    const copy = createMemoryDisk(DISK_BYTES);
    await copyFolder(member.disk, copy, "");
    return () => void (member.disk = copy);
  }

  /** Lets the disk of a node report that it has no free space. The node checks this when it starts, and then every second. */
  setDiskFull(id: number, isFull: boolean): void {
    const member = this.#members.get(id)!;
    member.isDiskFull = isFull;
    if (member.process !== null) member.process.disk.isFull = isFull;
  }

  /** Makes the wall clock of a node wrong. */
  setClockAhead(id: number, ms: number): void {
    this.#members.get(id)!.clockAheadMs = ms;
  }

  /** Moves the wall clocks and the monotonic clocks of all nodes, as if this time had passed. */
  async passTime(ms: number): Promise<void> {
    for (const stepMs of [ms - AFTER_PAUSE_MS, AFTER_PAUSE_MS]) {
      this.#clock.skip(stepMs);
      for (const member of this.#members.values()) member.clockAheadMs += stepMs;
      await new Promise<void>((resolve) => this.#clock.after(0, resolve));
    }
  }

  /** Waits until the metadata of every running node fulfils the condition. */
  async until(condition: (image: MetadataImage) => boolean): Promise<void> {
    await Promise.all(
      this.#all().map(({ controller }) =>
        new Promise<void>((resolve) => {
          if (condition(controller.image)) return resolve();
          const watching = controller.onApplied((_delta, image) => {
            if (!condition(image)) return;
            watching.cancel();
            resolve();
          });
        })
      ),
    );
  }

  /** Returns the message of the next node that has to stop because of an error. */
  nextFailure(): Promise<string> {
    return new Promise((resolve) => void (this.#onFailure = resolve));
  }

  #failed(message: string): void {
    this.failures.push(message);
    this.#onFailure(message);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const id of this.ids) this.kill(id);
    this.#clock[Symbol.dispose]();
    if (this.failures.length > 0) throw new Error(this.failures.join("\n"));
  }

  #all(): readonly RunningNode[] {
    return [...this.#members.values()].flatMap(({ running }) => running === null ? [] : [running]);
  }
}

/** Returns the `Io` below the `Process` of a node. */
function machineOf(member: Member, clock: SteadyClock): Io {
  const real = createMemoryIo({ onFatal() {} });
  const timers: Io["timers"] = { after: (...timer) => clock.after(...timer), soon: (fire) => real.timers.soon(fire) };
  const deadlines = createDeadlines(clock, timers);
  return {
    ...real,
    clock: { mono: () => clock.mono(), wall: () => clock.wall() + member.clockAheadMs },
    timers,
    deadlines,
    cpu: createCpu(deadlines),
    disk: member.disk,
    net: createRealNet(deadlines, null),
  };
}

/** Delays the data from other nodes by `member.peerDelayMs`. */
function withPeerDelay({ net, timers }: Io, member: Member): Net {
  type Accept = Parameters<Net["dial"]>[1];
  const delaying = ({ port }: Address, accept: Accept): Accept =>
    port !== PEER_PORT ? accept : (socket) => {
      const handler = accept(socket);
      const delayed: Uint8Array[] = [];
      let isOpen = true;
      return {
        onData(chunk) {
          if (member.peerDelayMs === 0 && delayed.length === 0) return handler.onData(chunk);
          delayed.push(Uint8Array.from(chunk));
          timers.after(member.peerDelayMs, () => void (isOpen && handler.onData(delayed.shift()!)));
        },
        onDrain: () => handler.onDrain(),
        onClose(error) {
          isOpen = false;
          handler.onClose(error);
        },
      };
    };
  return {
    ...net,
    listen: (address, accept, ...rest) => net.listen(address, delaying(address, accept), ...rest),
    dial: (address, open, ...rest) => net.dial(address, delaying(address, open), ...rest),
  };
}
