/**
 * Three replicas of one partition, with the real replication and metadata modules. The test decides what happens next: messages, syncs, crashes, changes
 * of the metadata. After each step, `check` compares the logs with the records that were committed.
 */
import type { Result } from "../../../lib/state/mod.ts";
import { type NodeId, nodeId, ZERO_UUID } from "../../../lib/protocol/mod.ts";
import { lastOffsetOf, readBatchHeader } from "../../../lib/protocol/records/mod.ts";
import { type LocalPartition, ReplicaReceiver, ReplicaSet, Replicator } from "../../../lib/replication/mod.ts";
import {
  type InSyncChange,
  type MetadataCommand,
  MetadataMachine,
  type MetadataRecord,
  type MetadataRules,
  MetadataState,
  type PartitionImage,
} from "../../../lib/state/mod.ts";
import type { Storage } from "../../../lib/storage/types.ts";
import { ManualTime } from "../../support/replication/manual_time.ts";
import { type MemoryLog, MemoryStorage } from "../../support/replication/memory_log.ts";
import { SETTINGS, timeOnly, TOPIC_ID } from "../../support/replication/partition_setup.ts";
import { Links } from "./replica_links.ts";

export const IDS: readonly NodeId[] = [1, 2, 3].map((id) => nodeId(id));
const MIN_IN_SYNC = 2;
const RULES = { internalReplicationFactor: () => 3, minInSync: () => MIN_IN_SYNC } as unknown as MetadataRules;

const identities = new WeakMap<Uint8Array, string>();

/** Returns the identity of the batch: its leader epoch and its content. */
function identity(bytes: Uint8Array): string {
  const known = identities.get(bytes) ?? `${bytes[15]}:${Buffer.from(bytes.subarray(17)).toString("latin1")}`;
  identities.set(bytes, known);
  return known;
}

export class Replica {
  readonly id: NodeId;
  readonly #world: ReplicaWorld;
  storage = new MemoryStorage();
  links!: Links;
  /** Null while the node is down. */
  replicas: ReplicaSet | null = null;
  metadata = new MetadataState();
  /** Number of applied entries of the world's history. */
  applied = 0;
  /** Whether this node has noticed that it gets no metadata. */
  isOutdated = false;

  constructor(world: ReplicaWorld, id: NodeId) {
    this.#world = world;
    this.id = id;
  }

  get partition(): LocalPartition | null {
    return this.replicas?.byId(TOPIC_ID, 0) ?? null;
  }
  get log(): MemoryLog | null {
    return this.storage.log(TOPIC_ID, 0);
  }

  start(): void {
    const world = this.#world;
    const io = timeOnly(world.time);
    this.links = new Links(io, IDS.filter((id) => id !== this.id));
    const replicator = new Replicator(this.links.network, {
      change: (changes) => world.changeInSync(this.id, changes),
      readLeaseMs: 500,
      isActive: (id) => this.metadata.brokers.get(id)?.fenced === false,
    });
    replicator.onOutdated = (isOutdated) => void (this.isOutdated = isOutdated);
    const receiver = new ReplicaReceiver(this.links.network);
    this.metadata = new MetadataState();
    for (const record of world.history.flat()) this.metadata.replay(record);
    this.metadata.takeDelta();
    this.applied = world.history.length;
    const storage = this.storage as unknown as Storage;
    this.replicas = new ReplicaSet({
      io,
      nodeId: this.id,
      storage,
      settingsOf: () => ({ ...SETTINGS, minInsyncReplicas: MIN_IN_SYNC }),
      replicator,
      warn: () => {},
    });
    this.replicas.start(this.metadata);
    receiver.serve({
      byId: (topicId, partition) => this.replicas?.byId(topicId, partition) ?? null,
      hasLostData: false,
      isRegistered: true,
    });
    world.run({ kind: "registerBroker", broker: { id: this.id, rack: null, endpoints: [], directoryId: ZERO_UUID } });
  }

  /** Applies the next change of the metadata. */
  apply(): void {
    const records = this.#world.history[this.applied];
    if (this.replicas === null || records === undefined) return;
    this.applied++;
    for (const record of records) this.metadata.replay(record);
    this.replicas.apply(this.metadata.takeDelta(), this.metadata);
  }

  /** Stops the node without warning. Records that are not durable are lost. */
  crash(): void {
    if (this.replicas === null) return;
    void this.replicas.close();
    this.replicas = null;
    for (const link of this.links.links) link.close();
    for (const other of this.#world.replicas) for (const link of other.links.links) if (link.to === this.id) link.close();
    const log = this.log;
    this.storage = new MemoryStorage();
    if (log !== null) this.storage.byId.set(`${log.topicId}-${log.partition}`, log.recovered());
  }
}

export class ReplicaWorld {
  readonly time = new ManualTime();
  readonly history: (readonly MetadataRecord[])[] = [];
  readonly replicas: readonly Replica[] = IDS.map((id) => new Replica(this, id));
  /** Commands that have not reached the controller yet, and responses that have not returned. */
  readonly commands: ((isLost: boolean) => void)[] = [];
  readonly #machine = new MetadataMachine(RULES);
  readonly #metadata = new MetadataState();
  /** Identity of the committed batch at each base offset. */
  readonly committed = new Map<number, string>();
  committedEnd = 0;
  /** Offsets below which records may be missing, because they were deleted or compacted. */
  deletedTo = 0;
  /** Offset below which no record may return. */
  deletionsCompleteTo = 0;
  readonly compacted = new Set<number>();
  /** Highest end that a consumer can have seen. */
  #seenEnd = 0;

  constructor() {
    const state: PartitionImage = {
      partition: 0,
      leader: 1,
      leaderEpoch: 0,
      partitionEpoch: 0,
      replicas: IDS,
      isr: IDS,
      elr: [],
      uncleanEpoch: 0,
    };
    for (const replica of this.replicas) replica.start();
    const topic = { name: "orders", topicId: TOPIC_ID, internal: false, partitions: [state], configs: new Map() };
    this.#commit([{ type: "topicCreated", topic }]);
    for (const replica of this.replicas) this.unfence(replica);
    for (const replica of this.replicas) {
      while (replica.applied < this.history.length) replica.apply();
      for (const link of [0, 1]) this.connect(replica, link);
    }
  }

  get image(): PartitionImage {
    return this.#metadata.topics.get("orders")!.partitions[0]!;
  }
  get leader(): Replica | null {
    return this.replicas.find(({ id }) => id === this.image.leader) ?? null;
  }

  run(command: MetadataCommand): unknown {
    const { records, reply } = this.#machine.decide(this.#metadata, command as Extract<MetadataCommand, { kind: "changeInSync" }>);
    if (records.length > 0) this.#commit(records);
    return reply;
  }

  /** The command arrives later, and the response as well. The response may be lost, and the command may arrive after the leader has given up. */
  changeInSync(leader: NodeId, changes: readonly InSyncChange[]): Promise<readonly Result<PartitionImage>[]> {
    return new Promise((resolve, reject) => {
      this.commands.push((isLate) => {
        const run = () => this.run({ kind: "changeInSync", leader, changes }) as readonly Result<PartitionImage>[];
        if (isLate) {
          this.commands.push(run);
          return reject(new Error("the request is late"));
        }
        const reply = run();
        const { length } = this.history;
        const replica = this.replicas.find(({ id }) => id === leader)!;
        this.commands.push((isLost) => {
          if (isLost) return reject(new Error("the response was lost"));
          // The result is visible in the metadata of the node that receives it.
          while (replica.replicas !== null && replica.applied < length) replica.apply();
          resolve(reply);
        });
      });
    });
  }

  fence({ id }: Replica): void {
    const { brokerEpoch } = this.#metadata.brokers.get(id)!;
    this.run({ kind: "fenceBrokers", brokers: [{ id, brokerEpoch }] });
  }
  unfence({ id }: Replica): void {
    const { brokerEpoch } = this.#metadata.brokers.get(id)!;
    this.run({ kind: "unfenceBroker", broker: { id, brokerEpoch } });
  }

  /** Connects a replica with another one that is running. */
  connect(replica: Replica, link: number): void {
    const { to, isOpen } = replica.links.links[link]!;
    const other = this.replicas.find(({ id }) => id === to)!;
    if (replica.replicas !== null && other.replicas !== null && !isOpen) replica.links.links[link]!.open(other.links.handler!);
  }

  /** Checks that every replica that may become leader has all committed records, and that no two replicas have committed different ones. */
  check(): void {
    for (const { partition, log, id } of this.replicas) {
      if (partition === null || log === null) continue;
      for (const { base, last, bytes } of log.batches) {
        if (last >= partition.highWatermark) break;
        const known = this.committed.get(base);
        if (known === undefined) this.committed.set(base, identity(bytes));
        else if (known !== identity(bytes)) throw new Error(`Node ${id} has committed another record at offset ${base}`);
      }
      this.committedEnd = Math.max(this.committedEnd, partition.highWatermark);
      if (!partition.isLeader || partition.leaderEpoch < this.image.leaderEpoch) continue;
      if (!partition.isHighWatermarkCurrent) continue;
      if (partition.highWatermark < this.#seenEnd) throw new Error(`The high watermark went back to ${partition.highWatermark}`);
      this.#seenEnd = partition.highWatermark;
    }
    const { isr, elr } = this.image;
    for (const { id, log } of this.replicas) {
      if (!isr.includes(id) && !elr.includes(id)) continue;
      if (log!.logStartOffset < this.deletionsCompleteTo) throw new Error(`Node ${id} may become leader with deleted records`);
      const has = new Map(
        log!.batches.filter(({ last }) => last < log!.durableEndOffset).map(({ base, bytes }) => [base, identity(bytes)]),
      );
      for (const [base, wanted] of this.committed) {
        if (base < this.deletedTo || this.compacted.has(base) || has.get(base) === wanted) continue;
        throw new Error(`Node ${id} may become leader without the committed record at offset ${base} (of ${this.committedEnd})`);
      }
    }
  }

  /** Removes a committed batch from one replica, as compaction does. The last batch of each producer always stays. */
  compact({ log, partition }: Replica, at: number): void {
    if (log === null || partition === null) return;
    const batch = log.batches[at];
    if (batch === undefined || lastOffsetOf(batch.bytes) >= log.highWatermark) return;
    const { producerId } = readBatchHeader(batch.bytes);
    if (!log.batches.slice(at + 1).some(({ bytes }) => readBatchHeader(bytes).producerId === producerId)) return;
    this.compacted.add(batch.base);
    log.batches.splice(at, 1);
  }

  #commit(records: readonly MetadataRecord[]): void {
    for (const record of records) this.#metadata.replay(record);
    this.#metadata.takeDelta();
    this.history.push(records);
  }
}
