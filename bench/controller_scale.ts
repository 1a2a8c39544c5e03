/**
 * Counts the controller's work in simulated clusters of several sizes: `bun bench/controller_scale.ts [PARTITIONS_PER_BROKER] [BROKERS ...]`.
 * All nodes are complete, with default settings and without clients. Three further nodes are only controllers, so their work includes no
 * replicas. The counts are the same in each run. Only the CPU times differ.
 */
import { NodeSettings } from "../lib/config/mod.ts";
import type { Net, Socket } from "../lib/io/mod.ts";
import { type RunningNode, startNode } from "../lib/node/mod.ts";
import { FOUNDERS, settingsOf } from "../lib/sim/broker/knobs.ts";
import { NO_METER } from "../lib/sim/broker/supervised_node.ts";
import { Machine, Network, PageCacheDisk, World } from "../lib/sim/mod.ts";
import type { Owner } from "../lib/sim/world.ts";

const CONTROLLERS = 3;
const PARTITIONS_PER_TOPIC = 100;
const TOPICS_PER_REQUEST = 20;
const IDLE_MS = 5_000;
/** Duration of the other phases. It includes the election of preferred leaders, and the comparison of the metadata after a change. */
const PHASE_MS = 12_000;
const SETUP_MS_MAX = 120_000;

function cpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000;
}

/** The work of one node since the last reset. */
class Work {
  messages = 0;
  bytes = 0;
  cpuMs = 0;
  longestTurnMs = 0;
}

/** A world that measures the CPU time of the events of one process, including their microtasks. */
class MeteredWorld extends World {
  metered: Owner | null = null;
  work = new Work();
  #startedAt: number | null = null;

  override after(delayMs: number, kind: string, owner: Owner | null, fire: () => void) {
    return this.afterWith(delayMs, kind, owner, fire, null);
  }

  override afterWith<T>(delayMs: number, kind: string, owner: Owner | null, fire: (argument: T) => void, argument: T) {
    if (owner === null || owner !== this.metered) return super.afterWith(delayMs, kind, owner, fire, argument);
    return super.afterWith(delayMs, kind, owner, (value) => {
      this.#startedAt = cpuMs();
      fire(value);
    }, argument);
  }

  /** Runs for `ms` of virtual time, or until `isDone` returns true. */
  advance(ms: number, isDone = () => false): void {
    this.run(this.now + ms, () => {
      if (this.#startedAt !== null) {
        const turnMs = cpuMs() - this.#startedAt;
        this.work.cpuMs += turnMs;
        this.work.longestTurnMs = Math.max(this.work.longestTurnMs, turnMs);
        this.#startedAt = null;
      }
      return isDone();
    });
    if (this.violation !== null) throw this.violation;
  }

  /** Runs until `promise` has settled. */
  finish<T>(what: string, promise: Promise<T>): T {
    const results: T[] = [];
    promise.then((value) => results.push(value), (error) => this.fail(`Cannot ${what}: ${error}`));
    this.advance(SETUP_MS_MAX, () => results.length > 0);
    if (results.length === 0) throw new Error(`Cannot ${what}: it does not end`);
    return results[0]!;
  }
}

/** Counts the bytes and the frames that a process sends. Each frame begins with its length in four bytes. */
function countingNet(net: Net, world: MeteredWorld, owner: Owner): Net {
  const counted = (socket: Socket): Socket => {
    const write = socket.write.bind(socket);
    let [prefixBytes, length] = [0, 0];
    socket.write = (bytes) => {
      const written = write(bytes);
      const work = owner === world.metered ? world.work : new Work();
      work.bytes += Math.max(0, written);
      for (let at = 0; at < written;) {
        if (prefixBytes < 4) {
          length = length * 256 + bytes[at++]!;
          if (++prefixBytes === 4) work.messages++;
          continue;
        }
        const skipped = Math.min(length, written - at);
        at += skipped;
        length -= skipped;
        if (length === 0) prefixBytes = 0;
      }
      return written;
    };
    return socket;
  };
  return {
    ...net,
    listen: (address, accept, deadline) => net.listen(address, (socket) => accept(counted(socket)), deadline),
    dial: (address, open, deadline) => net.dial(address, (socket) => open(counted(socket)), deadline),
  };
}

class Cluster {
  readonly world = new MeteredWorld(1);
  readonly #network = new Network(this.world, { lossShare: 0, shortWriteShare: 0, cutShare: 0, windowBytesMin: 256 * 1024 });
  readonly #machines: readonly Machine[];
  readonly #controller: RunningNode["controller"];

  constructor(brokers: number) {
    const { world } = this;
    const ids = Array.from({ length: CONTROLLERS + brokers }, (_, at) => at + 1);
    this.#machines = ids.map((id) => new Machine(world, `node${id}`, new PageCacheDisk(world, `node${id}`), this.#network));
    const nodes = world.finish("start the nodes", Promise.all(ids.map((id) => this.start(id))));
    const leader = nodes[0]!.controller.quorum().leader!;
    this.#controller = nodes[leader - 1]!.controller;
    world.metered = this.#machines[leader - 1]!.process;
  }

  start(id: number): Promise<RunningNode> {
    const machine = this.#machines[id - 1]!;
    const io = machine.start();
    machine.onExit = ({ reason }) => this.world.fail(`Node ${id} has exited: ${reason}`);
    const net = id <= CONTROLLERS ? countingNet(io.net, this.world, machine.process!) : io.net;
    const nodes = this.#machines.length;
    const settings = new Map(settingsOf({ [FOUNDERS]: CONTROLLERS }, id, nodes, false));
    const config = new NodeSettings(settings.set("process.roles", id <= CONTROLLERS ? "controller" : "broker"));
    return startNode({ io: { ...io, net }, config, directory: "data", inMemory: false, meter: NO_METER, keepsHistory: false });
  }

  cutPower(id: number): void {
    this.#machines[id - 1]!.end("power");
  }

  createPartitions(count: number): void {
    const topics = Array.from({ length: Math.ceil(count / PARTITIONS_PER_TOPIC) }, (_, at) => {
      const partitions = Math.min(PARTITIONS_PER_TOPIC, count - at * PARTITIONS_PER_TOPIC);
      return { name: `topic-${at}`, partitions, replicationFactor: 3, assignments: [], configs: [] };
    });
    while (topics.length > 0) {
      const deadline = { op: "create topics", at: this.world.now + SETUP_MS_MAX };
      const created = this.#controller.createTopics(topics.splice(0, TOPICS_PER_REQUEST), false, deadline);
      for (const row of this.world.finish(deadline.op, created)) if (!row.ok) throw new Error(row.message);
    }
  }

  /** Returns the controller's work during `ms`. @param down the broker that must be fenced at the end, if any. */
  measure(ms: number, down: number | null) {
    const { world } = this;
    const { image, core } = this.#controller;
    const { lastIndex, term } = core;
    const work = world.work = new Work();
    world.advance(ms);
    world.work = new Work();
    const isAsExpected = core.term === term && [...image.brokers.values()].every(({ id, fenced }) => fenced === (id === down)) &&
      [...image.topics.values()].every(({ partitions }) =>
        partitions.every(({ replicas, isr }) => replicas.every((id) => isr.includes(id) !== (id === down)))
      );
    if (!isAsExpected) throw new Error("Cannot measure: the cluster has not settled, or has another controller");
    return { ...work, entries: core.lastIndex - lastIndex };
  }
}

const [perBroker = 100, ...sizes] = process.argv.slice(2).map(Number);
const print = (...cells: readonly (string | number)[]): void =>
  console.log(cells.map((cell) => cell.toLocaleString("en-US", { maximumFractionDigits: 1 }).padStart(13)).join(""));

print("brokers", "partitions", "phase", "messages/s", "kB/s", "CPU ms/s", "entries", "longest ms");
for (const brokers of sizes.length > 0 ? sizes : [3, 9, 25, 50, 100]) {
  const cluster = new Cluster(brokers);
  const victim = CONTROLLERS + 1;
  const phase = (name: string, ms: number, down: number | null): void => {
    const { messages, bytes, cpuMs, entries, longestTurnMs } = cluster.measure(ms, down);
    const seconds = ms / 1_000;
    print(brokers, brokers * perBroker, name, Math.round(messages / seconds), bytes / ms, cpuMs / seconds, entries, longestTurnMs);
  };
  cluster.createPartitions(brokers * perBroker);
  cluster.measure(PHASE_MS, null);
  phase("idle", IDLE_MS, null);
  cluster.cutPower(victim);
  phase("failure", PHASE_MS, victim);
  const started = cluster.start(victim);
  phase("return", PHASE_MS, null);
  cluster.world.finish("restart a broker", started);
}
