/** A cluster that consists only of its metadata and the sizes of its partitions. Planned moves go through the real state machine. */
import { expect } from "bun:test";
import { type NodeId, nodeId, uuidFromBytes, ZERO_UUID } from "../../../../lib/protocol/mod.ts";
import {
  type BalanceInput,
  type BalancePlan,
  isMoving,
  type MetadataCommand,
  MetadataMachine,
  type MetadataReplies,
  type MetadataRules,
  MetadataState,
  planMoves,
} from "../../../../lib/state/mod.ts";

export const GIB = 2 ** 30;

const rules = {
  internalReplicationFactor: () => 3,
  minInSync: () => 1,
  checkConfigs: () => null,
  partitionsPerTopicMax: Infinity,
  partitionsPerClusterMax: Infinity,
} as unknown as MetadataRules;

export class Model {
  readonly state = new MetadataState();
  readonly sizes = new Map<string, number[]>();
  /** Size of each disk, by node id. Default: 1,000,000 GiB. */
  readonly diskBytes = new Map<number, number>();
  readonly #machine = new MetadataMachine(rules);

  /** @param racks the rack of each broker. Ids start at 1. */
  constructor(racks: readonly (string | null)[] | number) {
    for (const rack of typeof racks === "number" ? Array<null>(racks).fill(null) : racks) this.join(rack);
  }

  run<Kind extends MetadataCommand["kind"]>(command: Extract<MetadataCommand, { readonly kind: Kind }>): MetadataReplies[Kind] {
    const { records, reply } = this.#machine.decide<Kind>(this.state, command);
    for (const record of records) this.state.replay(record);
    return reply;
  }

  join(rack: string | null = null): void {
    const id = nodeId(this.state.brokers.size + 1);
    const node = { id, address: { host: `node-${id}`, port: 9093 }, isBroker: true, mayVote: true, directoryId: ZERO_UUID };
    this.state.replay({ type: "nodeRegistered", node: { ...node, hasMoved: true } });
    this.run({ kind: "registerBroker", broker: { id, rack, endpoints: [] } });
  }

  /** @param replicas the replication factor, or the replicas of each partition. */
  create(name: string, gibs: readonly number[], replicas: number | readonly (readonly number[])[]) {
    const topicId = uuidFromBytes(new TextEncoder().encode(String(this.sizes.size + 1).padEnd(16, "-")));
    const placement = typeof replicas === "number"
      ? { partitions: gibs.length, replicationFactor: replicas, assignments: [] }
      : { partitions: -1, replicationFactor: -1, assignments: replicas.map((replicas, partition) => ({ partition, replicas })) };
    this.sizes.set(name, gibs.map((size) => size * GIB));
    return this.run<"createTopics">({ kind: "createTopics", topics: [{ name, topicId, configs: [], ...placement }] })[0]!;
  }

  /** Creates a topic with these replicas that is not pinned. */
  place(name: string, gibs: readonly number[], replicas: readonly (readonly number[])[]): void {
    this.create(name, gibs, replicas);
    this.run({ kind: "pinTopic", topic: name, isPinned: false });
  }

  fence(id: number): void {
    this.run({ kind: "fenceBrokers", brokers: [this.state.brokers.get(nodeId(id))!] });
  }

  setLeaving(ids: readonly number[], isLeaving = true) {
    return this.run<"setLeaving">({ kind: "setLeaving", ids: ids.map(nodeId), isLeaving })[0];
  }

  replicasOf(topic: string): readonly (readonly number[])[] {
    return this.state.topics.get(topic)!.partitions.map(({ replicas }) => replicas);
  }

  /** Returns a sum over the replicas of each broker. @param amount what a replica counts. */
  perBroker(amount: (bytes: number, at: number, topic: string) => number = () => 1): number[] {
    const sums = Array<number>(this.state.brokers.size).fill(0);
    for (const { name, partitions } of this.state.topics.values()) {
      for (const { partition, replicas } of partitions) {
        for (const [at, id] of replicas.entries()) sums[id - 1]! += amount(this.sizes.get(name)![partition]!, at, name);
      }
    }
    return sums;
  }

  input(change: Partial<BalanceInput> = {}): BalanceInput {
    const { brokers, topics, leaving, pinned } = this.state;
    const used = this.perBroker((bytes) => bytes);
    const disks = [...brokers.values()].filter(({ fenced }) => !fenced).map(({ id }) => {
      const totalBytes = this.diskBytes.get(id) ?? 1_000_000 * GIB;
      return [id, { totalBytes, freeBytes: totalBytes - used[id - 1]! }] as const;
    });
    return {
      brokers: [...brokers.values()],
      topics: [...topics.values()],
      leaving,
      pinned,
      down: new Set(),
      gone: new Set(),
      disks: new Map(disks),
      sizes: this.sizes,
      evensOut: true,
      copiesMax: Infinity,
      movesMax: Infinity,
      slackBytes: 2 * GIB,
      freeBytesMin: 0,
      ...change,
    };
  }

  plan(change: Partial<BalanceInput> = {}): BalancePlan {
    const steps = planMoves(this.input(change));
    for (let step = steps.next();; step = steps.next()) if (step.done) return step.value;
  }

  start({ moves }: BalancePlan) {
    const reassignments = moves.map((move) => ({ ...move, replicas: move.to, plannedFor: move }));
    return this.run<"reassignPartitions">({ kind: "reassignPartitions", reassignments });
  }

  /** Lets all active replicas of moving partitions catch up, and their leaders end the moves. */
  complete(): void {
    const { topics, brokers } = this.state;
    // The steps are: the new replicas are in sync, a leader that moves away hands over, and the move ends.
    for (let step = 0; step < 3; step++) {
      for (const { topicId, partitions } of [...topics.values()]) {
        for (const partition of partitions.filter(isMoving)) {
          const isr = partition.replicas.filter((id) => !brokers.get(id)!.fenced);
          this.run({ kind: "changeInSync", leader: partition.leader as NodeId, changes: [{ ...partition, topicId, isr, endsMove: true }] });
        }
      }
    }
  }

  /** Plans and completes moves until none is left. Returns the number of moves. */
  settle(change: Partial<BalanceInput> = {}, afterStart: () => void = () => {}): number {
    for (let [round, count] = [0, 0]; round < 500; round++) {
      const plan = this.plan(change);
      if (plan.moves.length === 0) return count;
      expect(this.start(plan).filter(({ ok }) => !ok)).toEqual([]);
      afterStart();
      this.complete();
      count += plan.moves.length;
    }
    throw new Error("The moves do not end");
  }
}

export const times = (count: number, value = 0): number[] => Array<number>(count).fill(value);
export const ids = (...values: number[]): ReadonlySet<NodeId> => new Set(values.map(nodeId));
