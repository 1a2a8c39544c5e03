/** Random histories of three replicas: lost messages, crashes that lose unsynced records, new leaders, compaction and DeleteRecords. */
import { expect, test } from "bun:test";
import fc from "fast-check";
import type { KafkaErrorName } from "../../../lib/protocol/mod.ts";
import { DeadlineExceeded, unpooled } from "../../../lib/io/mod.ts";
import { seedCount } from "../../support/seeds.ts";
import { batch } from "../../support/replication/partition_setup.ts";
import { type Replica, ReplicaWorld } from "./replica_world.ts";

/** An idempotent producer that repeats a batch until it is acknowledged. */
class Producer {
  readonly #world: ReplicaWorld;
  readonly #id: number;
  #sequence = 0;
  #attempt: { readonly replica: Replica; isFinished: boolean } | null = null;
  readonly acknowledged: string[] = [];

  constructor(world: ReplicaWorld, id: number) {
    this.#world = world;
    this.#id = id;
  }

  /** Sends the next batch, or the last one again if its outcome is unknown. */
  send(replica: Replica): void {
    const { partition } = replica;
    if (this.#attempt?.isFinished === false || partition === null) return;
    const bytes = batch(1, { producerId: this.#id, producerEpoch: 0, baseSequence: this.#sequence });
    const appended = partition.append(bytes, unpooled, { internal: false });
    if (!appended.ok) {
      // The producer repeats a batch only after an error that allows it, so the broker must always accept it.
      expect(["NOT_LEADER_OR_FOLLOWER", "NOT_ENOUGH_REPLICAS", "KAFKA_STORAGE_ERROR"]).toContain(appended.error);
      return;
    }
    const attempt = { replica, isFinished: false };
    this.#attempt = attempt;
    const acknowledged = (_tag: number, error: KafkaErrorName | null): void => {
      if (attempt !== this.#attempt || attempt.isFinished) return;
      attempt.isFinished = true;
      if (error !== null) return;
      this.acknowledged.push(`${this.#id}/${this.#sequence++}`);
    };
    partition.whenAcknowledged(appended.lastOffset, -1, this.#world.time.deadlines.in("produce", 5_000), { acknowledged }, 0);
  }
}

type Step = { readonly kind: string; readonly node: number; readonly amount: number };

const WEIGHTS = {
  request: 24,
  response: 24,
  sync: 16,
  produce: 16,
  metadata: 12,
  command: 8,
  connect: 8,
  time: 4,
  disconnect: 1,
  crash: 1,
  /** Damages the log of a replica, which then stays offline until its next crash. */
  damage: 1,
  start: 4,
  fence: 1,
  unfence: 4,
  /** Delivers all messages and produces records, so that the histories contain many committed records. */
  calm: 10,
  prefer: 1,
  compact: 1,
  delete: 1,
} as const;

const choose = <T>(items: readonly T[], at: number): T | undefined => items[at % items.length];

class History {
  readonly world = new ReplicaWorld();
  readonly producers = [11, 12, 13].map((id) => new Producer(this.world, id));

  async run({ kind, node, amount }: Step): Promise<void> {
    const { world } = this;
    const replica = world.replicas[node]!;
    const links = world.replicas.flatMap((replica) => replica.links.links);
    switch (kind) {
      case "request":
        choose(links.filter(({ pendingRequests }) => pendingRequests > 0), amount)?.deliverRequest();
        break;
      case "response":
        choose(links.filter(({ pendingResponses }) => pendingResponses > 0), amount)?.deliverResponse(amount >> 2);
        break;
      case "sync":
        if (replica.replicas !== null) replica.log?.sync(replica.log.durableEndOffset + amount % 4 + 1);
        break;
      case "produce":
        this.producers[amount % 3]!.send(amount % 4 === 0 ? replica : world.leader ?? replica);
        break;
      case "metadata":
        replica.apply();
        break;
      case "command":
        world.commands.shift()?.(amount % 4 === 0);
        break;
      case "connect":
        for (const replica of world.replicas) world.connect(replica, amount % 2);
        break;
      case "time":
        world.time.advance(amount * 20);
        break;
      case "disconnect":
        choose(links.filter(({ isOpen }) => isOpen), amount)?.close();
        break;
      case "crash":
        replica.crash();
        break;
      case "damage":
        if (replica.log !== null) replica.log.offlineReason = "damaged by the test";
        break;
      case "start":
        choose(world.replicas.filter(({ replicas }) => replicas === null), node)?.start();
        break;
      case "fence":
        world.fence(replica);
        break;
      case "unfence":
        for (const replica of world.replicas) if (replica.replicas !== null) world.unfence(replica);
        break;
      case "prefer":
        world.run({ kind: "electLeaders", partitions: null, isUnclean: false });
        break;
      case "compact":
        world.compact(replica, amount);
        break;
      case "delete":
        this.#delete(replica, amount);
        break;
      case "calm":
        for (const kind of ["metadata", "produce", "request", "sync", "response", "response"]) {
          for (const node of [0, 1, 2]) await this.run({ kind, node, amount: node + 1 });
        }
        break;
    }
    // Runs what the replicas do in the same event-loop turn.
    world.time.advance(0);
    for (let tick = 0; tick < 8; tick++) await null;
    world.check();
  }

  #delete({ partition }: Replica, amount: number): void {
    if (partition?.isLeader !== true) return;
    const to = Math.max(partition.logStartOffset, partition.highWatermark - amount);
    this.world.deletedTo = Math.max(this.world.deletedTo, to);
    const deletion = partition.advanceLogStart(to, this.world.time.deadlines.in("delete", 1_000));
    deletion.then(() => this.world.deletionsCompleteTo = Math.max(this.world.deletionsCompleteTo, to), (error: unknown) => {
      if (!(error instanceof DeadlineExceeded)) throw error;
    });
  }

  /** Ends all failures. Returns when the replicas are the same. */
  async heal(): Promise<void> {
    const { world } = this;
    for (const replica of world.replicas) {
      if (replica.log === null || replica.log.offlineReason === null) continue;
      replica.crash();
      replica.log.offlineReason = null;
    }
    // Leaders send records to such a replica again after this time.
    world.time.advance(1_000);
    for (let round = 0; round < 400; round++) {
      for (const [node, replica] of world.replicas.entries()) {
        if (replica.replicas === null) replica.start();
        for (const amount of [0, 1]) {
          await this.run({ kind: "connect", node, amount });
          for (const kind of ["request", "response"]) await this.run({ kind, node, amount: round + amount });
        }
        await this.run({ kind: "metadata", node, amount: 0 });
        await this.run({ kind: "sync", node, amount: 3 });
        if (replica.metadata.brokers.get(replica.id)?.fenced === true && replica.applied === world.history.length) world.unfence(replica);
      }
      await this.run({ kind: "command", node: 0, amount: 1 });
      // After a leader change, a follower may have extra records. It removes them only when the new leader sends it the next records.
      if (round < 20 && world.leader !== null) { for (const producer of this.producers) producer.send(world.leader); }
      world.time.advance(50);
      if (round > 20 && this.#isHealed()) return;
    }
    throw new Error(`The replicas are still different: ${JSON.stringify(this.#summary())}`);
  }

  #isHealed(): boolean {
    const { world } = this;
    const ends = new Set(world.replicas.map(({ partition }) => `${partition!.highWatermark} ${partition!.logEndOffset}`));
    return world.image.isr.length === 3 && ends.size === 1 &&
      world.replicas[0]!.partition!.highWatermark === world.leader!.log!.logEndOffset;
  }

  #summary(): unknown {
    return {
      image: this.world.image,
      replicas: this.world.replicas.map(({ partition }) => [partition!.logStartOffset, partition!.highWatermark, partition!.logEndOffset]),
    };
  }

  /** Checks that each acknowledged batch was committed exactly once. */
  checkProducers(): void {
    const found = new Map<string, number>();
    for (const identity of this.world.committed.values()) {
      const bytes = Buffer.from(identity.slice(identity.indexOf(":") + 1), "latin1");
      const key = `${bytes.readBigInt64BE(43 - 17)}/${bytes.readInt32BE(53 - 17)}`;
      found.set(key, (found.get(key) ?? 0) + 1);
    }
    for (const key of this.producers.flatMap(({ acknowledged }) => acknowledged)) expect([key, found.get(key)]).toEqual([key, 1]);
  }
}

const steps = fc.array(
  fc.record({
    kind: fc.oneof(...Object.entries(WEIGHTS).map(([kind, weight]) => ({ weight, arbitrary: fc.constant(kind) }))),
    node: fc.nat(2),
    amount: fc.nat(31),
  }),
  { minLength: 100, maxLength: 400, size: "max" },
);

test("replicas lose no committed record, agree on all of them, and converge after any failures", async () => {
  const seed = Number(process.env["REPLICAS_SEED"] ?? 1);
  const numRuns = Number(process.env["REPLICAS_RUNS"] ?? seedCount(60));
  let committed = 0;
  await fc.assert(
    fc.asyncProperty(steps, async (steps) => {
      const history = new History();
      for (const step of steps) await history.run(step);
      committed += history.world.committed.size;
      await history.heal();
      history.checkProducers();
    }),
    { numRuns, seed },
  );
  if (process.env["REPLICAS_RUNS"]) console.log(`committed ${committed / numRuns} batches a run`);
  // With few committed records, the checks would show nothing.
  expect(committed).toBeGreaterThan(10 * numRuns);
}, 60_000);
