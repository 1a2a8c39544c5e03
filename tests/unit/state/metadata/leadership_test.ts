/**
 * Property tests of elections, ISR and ELR. Each run executes random commands on the metadata of one partition, beside a model of the records that its
 * replicas have on disk. Records in the model are committed by the same rules as in `replication/partition/partition_state.ts`.
 */
import { expect, test } from "bun:test";
import fc from "fast-check";
import { type NodeId, nodeId, uuidFromBytes } from "../../../../lib/protocol/mod.ts";
import { replaceLeader } from "../../../../lib/state/metadata/partitions/leadership.ts";
import {
  type InSyncChange,
  type MetadataCommand,
  MetadataMachine,
  type MetadataReplies,
  type MetadataRules,
  MetadataState,
  type PartitionImage,
} from "../../../../lib/state/mod.ts";

const MIN_IN_SYNC = "min.insync.replicas";
const BROKERS = [1, 2, 3, 4];
const TOPIC = uuidFromBytes(new Uint8Array(16).fill(7));

const rules: MetadataRules = {
  defaultPartitions: 1,
  defaultReplicationFactor: 1,
  internalReplicationFactor: () => 3,
  minInSync: (overrides) => overrides.has(MIN_IN_SYNC) ? Number(overrides.get(MIN_IN_SYNC)) : null,
  partitionsPerTopicMax: 50,
  partitionsPerClusterMax: 200,
  checkConfig: () => null,
  checkConfigs: () => null,
  listDefault: () => null,
};
const machine = new MetadataMachine(rules);

type Action =
  | { readonly kind: "produce" | "propose" | "leave" | "decide" | "prefer" }
  | { readonly kind: "fence" | "return" | "restart" | "wipe" | "copy"; readonly broker: number }
  | { readonly kind: "minInSync"; readonly count: number };

const broker = fc.constantFrom(...BROKERS);
const action: fc.Arbitrary<Action> = fc.oneof(
  fc.constant({ kind: "produce" as const }),
  fc.constantFrom("produce" as const, "propose" as const, "leave" as const, "decide" as const, "prefer" as const).map((kind) => ({ kind })),
  fc.record({ kind: fc.constantFrom("fence" as const, "return" as const, "restart" as const, "wipe" as const, "copy" as const), broker }),
  fc.record({ kind: fc.constant("minInSync" as const), count: fc.integer({ min: 1, max: 4 }) }),
);

class Model {
  readonly #state = new MetadataState();
  /** Number of records on each broker's disk. */
  readonly #ends = new Map<number, number>();
  readonly #directories = new Map<number, number>();
  #committed = 0;
  /** A request of the leader that has not reached the controller yet. */
  #proposed: { readonly leader: number; readonly change: InSyncChange } | null = null;

  constructor(replicationFactor: number, minInSync: number | null) {
    for (const id of BROKERS) this.#register(id);
    const configs = minInSync === null ? [] : [{ name: MIN_IN_SYNC, value: String(minInSync) }];
    const topic = { name: "t", topicId: TOPIC, partitions: 1, replicationFactor, assignments: [], configs };
    this.#run({ kind: "createTopics", topics: [topic] });
  }

  get #partition(): PartitionImage {
    return this.#state.topicById(TOPIC)!.partitions[0]!;
  }
  get #minInSync(): number {
    const count = this.#partition.replicas.length;
    return Math.min(rules.minInSync(this.#state.topicById(TOPIC)!.configs, new Map()) ?? (count < 3 ? 1 : 2), count);
  }

  apply(step: Action): void {
    const before = this.#partition;
    this.#execute(step);
    if (this.#partition.leaderEpoch > before.leaderEpoch) this.#truncate();
    this.#check(before, this.#partition);
  }

  #execute(step: Action): void {
    const { leader, isr, replicas, leaderEpoch, partitionEpoch } = this.#partition;
    switch (step.kind) {
      case "produce": {
        if (leader === -1) return;
        const end = this.#endOf(leader) + 1;
        this.#ends.set(leader, end);
        if (isr.length < this.#minInSync) return;
        // The leader commits nothing without the replicas that it wants to add.
        const requested = this.#proposed?.change.partitionEpoch === partitionEpoch ? this.#proposed.change.isr : [];
        for (const id of [...isr, ...requested]) this.#ends.set(id, end);
        this.#committed = end;
        return;
      }
      case "copy":
        if (leader !== -1 && replicas.includes(nodeId(step.broker))) this.#ends.set(step.broker, this.#endOf(leader));
        return;
      case "propose": {
        if (leader === -1) return;
        const caughtUp = replicas.filter((id) => this.#state.brokers.get(id)?.fenced === false && this.#endOf(id) >= this.#committed);
        const change = { topicId: TOPIC, partition: 0, leaderEpoch, partitionEpoch, isr: caughtUp };
        this.#proposed = { leader, change };
        return;
      }
      case "leave": {
        // The leader's log is damaged.
        const others = isr.filter((id) => id !== leader);
        if (others.length > 0) {
          this.#proposed = { leader, change: { topicId: TOPIC, partition: 0, leaderEpoch, partitionEpoch, isr: others } };
        }
        return;
      }
      case "decide": {
        const proposed = this.#proposed;
        this.#proposed = null;
        if (proposed === null) return;
        this.#run({ kind: "changeInSync", leader: nodeId(proposed.leader), changes: [proposed.change] });
        return;
      }
      case "prefer":
        this.#run({ kind: "electLeaders", partitions: null, isUnclean: false });
        return;
      case "minInSync": {
        const operations = [{ name: MIN_IN_SYNC, operation: "set" as const, value: String(step.count) }];
        this.#run({ kind: "changeConfigs", changes: [{ type: "topic", name: "t", operations, replaceAll: false }] });
        return;
      }
      case "fence":
      case "return": {
        const id = nodeId(step.broker);
        const { brokerEpoch } = this.#state.brokers.get(id)!;
        if (step.kind === "fence") this.#run({ kind: "fenceBrokers", brokers: [{ id, brokerEpoch }] });
        else this.#run({ kind: "unfenceBroker", broker: { id, brokerEpoch } });
        return;
      }
      case "wipe":
        this.#ends.set(step.broker, 0);
        this.#directories.set(step.broker, (this.#directories.get(step.broker) ?? 0) + 1);
        this.#register(step.broker);
        return;
      case "restart":
        this.#register(step.broker);
    }
  }

  #check(before: PartitionImage, after: PartitionImage): void {
    const { leader, replicas, isr, elr, leaderEpoch, partitionEpoch } = after;
    const isFenced = (id: number) => this.#state.brokers.get(nodeId(id))!.fenced;
    expect({ fencedInSync: isr.filter(isFenced) }).toEqual({ fencedInSync: [] });
    expect(isr.length === 0 ? leader === -1 : isr.some((id) => id === leader)).toBe(true);
    if (isr.length >= this.#minInSync) expect(elr).toEqual([]);
    expect(elr.filter((id) => isr.includes(id) || !replicas.includes(id))).toEqual([]);
    const incomplete = [...isr, ...elr].filter((id) => this.#endOf(id) < this.#committed);
    expect({ incomplete }).toEqual({ incomplete: [] });
    // A partition without a leader needs an eligible broker: otherwise one of them would lead.
    if (leader === -1) expect(elr.filter((id) => !isFenced(id))).toEqual([]);
    if (after === before) return;
    expect(partitionEpoch).toBeGreaterThan(before.partitionEpoch);
    expect(leaderEpoch).toBeGreaterThanOrEqual(before.leaderEpoch);
    if (leader !== before.leader) expect(leaderEpoch).toBeGreaterThan(before.leaderEpoch);
    if (leader !== before.leader && leader !== -1) expect([...before.isr, ...before.elr].some((id) => id === leader)).toBe(true);
  }

  /** Removes the records that the new leader may not have. */
  #truncate(): void {
    for (const [id, end] of this.#ends) if (id !== this.#partition.leader) this.#ends.set(id, Math.min(end, this.#committed));
  }

  #endOf(id: number): number {
    return this.#ends.get(id) ?? 0;
  }

  #register(id: number): void {
    const directoryId = uuidFromBytes(Uint8Array.from({ length: 16 }, (_, at) => at === 0 ? 1 + (this.#directories.get(id) ?? 0) : id));
    this.#run({ kind: "registerBroker", broker: { id: nodeId(id), directoryId, rack: null, endpoints: [] } });
  }

  #run<Kind extends MetadataCommand["kind"]>(command: Extract<MetadataCommand, { readonly kind: Kind }>): MetadataReplies[Kind] {
    const { records, reply } = machine.decide<Kind>(this.#state, command);
    for (const record of records) machine.replay(this.#state, record);
    return reply;
  }
}

test("replicas remain in sync when all brokers restart before their failure is noticed, and the leader gets a new epoch", () => {
  const state = new MetadataState();
  const run = (command: MetadataCommand) =>
    machine.decide(state, command as never).records.forEach((record) => machine.replay(state, record));
  const register = (id: number) =>
    run({ kind: "registerBroker", broker: { id: nodeId(id), directoryId: TOPIC, rack: null, endpoints: [] } });
  [1, 2, 3].forEach(register);
  const topic = { name: "t", topicId: TOPIC, partitions: 1, replicationFactor: 3, assignments: [], configs: [] };
  run({ kind: "createTopics", topics: [topic] });
  const partition = () => state.topicById(TOPIC)!.partitions[0]!;
  const { leader, leaderEpoch } = partition();
  register(leader);
  expect(partition().leaderEpoch).toBeGreaterThan(leaderEpoch);
  [1, 2, 3].forEach(register);
  expect(partition().isr).toHaveLength(3);
});

test.each(
  [
    ["topic", "t", "2", [2, 3]],
    ["topic", "t", "1", []],
    ["topic", "t", null, [2, 3]],
    ["broker", "", "1", [2, 3]],
  ] as const,
)("with one in-sync replica, min.insync.replicas of %s '%s' set to %s leaves the eligible replicas %j", (type, name, value, elr) => {
  const state = new MetadataState();
  const run = (command: MetadataCommand) =>
    machine.decide(state, command as never).records.forEach((record) => machine.replay(state, record));
  for (const id of [1, 2, 3]) run({ kind: "registerBroker", broker: { id: nodeId(id), directoryId: TOPIC, rack: null, endpoints: [] } });
  const configs = [{ name: MIN_IN_SYNC, value: "3" }];
  run({ kind: "createTopics", topics: [{ name: "t", topicId: TOPIC, partitions: 1, replicationFactor: 3, assignments: [], configs }] });
  run({ kind: "fenceBrokers", brokers: [2, 3].map((id) => state.brokers.get(nodeId(id))!) });
  const operations = [{ name: MIN_IN_SYNC, operation: value === null ? "delete" : "set", value }] as const;
  run({ kind: "changeConfigs", changes: [{ type, name, operations, replaceAll: false }] });
  expect(state.topicById(TOPIC)!.partitions[0]!.elr.toSorted()).toEqual(elr.map(nodeId));
});

test("only replicas with all committed records are in sync, eligible or elected, and epochs only increase", () => {
  const factor = fc.integer({ min: 1, max: 4 });
  fc.assert(
    fc.property(factor, fc.option(factor), fc.array(action, { minLength: 5, maxLength: 60 }), (replicationFactor, minInSync, actions) => {
      const model = new Model(replicationFactor, minInSync);
      for (const each of actions) model.apply(each);
    }),
    { numRuns: 3_000, seed: 1 },
  );
});

test("replaceLeader() elects an active replica without doubt, and keeps the former leader eligible", () => {
  const [one, two, three] = [nodeId(1), nodeId(2), nodeId(3)];
  const before = {
    partition: 0,
    replicas: [one, two, three],
    leader: 1,
    leaderEpoch: 4,
    partitionEpoch: 9,
    uncleanEpoch: 0,
    isr: [one],
    elr: [two, three],
  };
  const replace = (doubtful: NodeId[], fenced: NodeId[]) => replaceLeader({ ...before, doubtful }, (id) => !fenced.includes(id), 2);
  expect(replace([two], [])).toMatchObject({ leader: 3, leaderEpoch: 5, isr: [3], elr: [1, 2] });
  expect(replace([two], [three])).toMatchObject({ leader: 1, leaderEpoch: 5, isr: [1], elr: [2, 3] });
});
