/** The planner's model of the cluster: where all replicas will be when the running and the planned moves are complete. */
import { invariant } from "../../base/mod.ts";
import type { NodeId } from "../../protocol/mod.ts";
import type { BrokerImage, PartitionImage, TopicImage } from "../metadata/image.ts";
import { isMoving, newReplicas, targetReplicas } from "../metadata/partitions/moves.ts";
import { Spread, type Spreads, Tally } from "../metadata/partitions/spread.ts";
import type { BalanceInput, MoveReason, PlannedMove, Steps } from "./types.ts";

/** Number of partitions or brokers that one step looks at. */
const STEP_WORK = 5_000;
/** Replicas below this size are copied at once, and count as `SMALL_COPY` for the limit of copies. */
const SMALL_BYTES = 16 << 20;
const SMALL_COPY = 1 / 8;
/** A move leaves this share of a disk free, or as many bytes as the broker stores if that is less. */
const RESERVE_FRACTION = 0.15;
/** A move leaves at least the smaller of these free. They are twice the defaults at which a broker rejects writes. */
const FLOOR_FRACTION = 0.1;
const FLOOR_BYTES = 2 ** 31;

export interface TopicLayout {
  readonly image: TopicImage;
  readonly partitions: Placed[];
  /** Null until it is needed. */
  spread: Spread | null;
}

export interface Placed {
  readonly topic: TopicLayout;
  readonly image: PartitionImage;
  readonly bytes: number;
  /** Whether the partition may move for a better balance: it is not pinned or moving, and all replicas are in sync and stay. */
  readonly isMovable: boolean;
  replicas: readonly NodeId[];
}

export class Layout {
  readonly input: BalanceInput;
  /** The brokers that can get replicas, ordered by id. */
  readonly targets: readonly BrokerImage[];
  readonly topics: TopicLayout[] = [];
  readonly cluster = new Spread();
  readonly bytes = new Tally();
  /** Copies to each broker, and those of them that replace a replica on a leaving or gone broker. */
  readonly copies = new Tally();
  readonly urgentCopies = new Tally();
  /** Set when a limit has prevented a move. */
  isLimited = false;
  /** Set when a disk had no room for a replica. */
  lacksRoom = false;
  /** Number of calls of `move`. */
  changes = 0;
  runningCount = 0;
  readonly #brokers: ReadonlyMap<NodeId, BrokerImage>;
  /** The movable partitions with a replica on each of `targets`. */
  readonly #movable: ReadonlyMap<NodeId, Set<Placed>>;
  readonly #incomingBytes = new Tally();
  /** The first reason for each moved partition. */
  readonly #moved = new Map<Placed, MoveReason>();
  #work = 0;

  constructor(input: BalanceInput) {
    this.input = input;
    this.#brokers = new Map(input.brokers.map((broker) => [broker.id, broker]));
    this.targets = input.brokers.filter(({ id, fenced }) => !fenced && !input.leaving.has(id) && input.disks.has(id))
      .sort((a, b) => a.id - b.id);
    this.#movable = new Map(this.targets.map(({ id }) => [id, new Set()]));
  }

  /** Reads all partitions. Call this first. */
  *load(): Steps {
    const { topics, sizes, pinned } = this.input;
    for (const image of topics) {
      const topic: TopicLayout = { image, partitions: [], spread: null };
      this.topics.push(topic);
      const [topicSizes, isPinned] = [sizes.get(image.name), pinned.has(image.topicId)];
      for (const partition of image.partitions) {
        const replicas = targetReplicas(partition);
        const isMovable = !isPinned && !isMoving(partition) && partition.isr.length === replicas.length &&
          replicas.every((id) => this.#movable.has(id));
        const placed = { topic, image: partition, bytes: topicSizes?.[partition.partition] ?? 0, isMovable, replicas };
        topic.partitions.push(placed);
        this.#count(placed, 1);
        if (isMoving(partition)) this.runningCount++;
        const isUrgent = this.isUrgent(partition);
        for (const id of newReplicas(partition)) if (!partition.isr.includes(id)) this.#copy(placed, id, isUrgent);
        if (this.isStepOver(replicas.length)) yield;
      }
    }
  }

  /** Counts work, and returns true if the caller must yield. */
  isStepOver(work: number): boolean {
    this.#work += work;
    if (this.#work < STEP_WORK) return false;
    this.#work = 0;
    return true;
  }

  /** Returns whether a broker must give up all its replicas. */
  isEmptied(id: NodeId): boolean {
    return this.input.leaving.has(id) || this.input.gone.has(id);
  }

  /** Returns whether a running move takes a replica from a leaving or gone broker. */
  isUrgent({ removing }: PartitionImage): boolean {
    return removing?.some((id) => this.isEmptied(id)) ?? false;
  }

  movableOn(id: NodeId): ReadonlySet<Placed> {
    return this.#movable.get(id)!;
  }

  /** Returns the brokers of the replicas of a partition, except `id`. */
  othersOf({ replicas }: Placed, id: NodeId): readonly BrokerImage[] {
    return replicas.flatMap((other) => other === id ? [] : this.#brokers.get(other) ?? []);
  }

  spreadsOf(topic: TopicLayout): Spreads {
    if (topic.spread === null) {
      topic.spread = new Spread();
      for (const { replicas } of topic.partitions) topic.spread.add(replicas);
    }
    return { topic: topic.spread, cluster: this.cluster };
  }

  /** Returns whether the disk of a broker keeps its reserve with a replica of this partition. Replicas that move away free no space yet. */
  hasRoom(id: NodeId, { bytes }: Placed): boolean {
    const { totalBytes, freeBytes } = this.input.disks.get(id)!;
    const floor = Math.max(Math.min(totalBytes * FLOOR_FRACTION, FLOOR_BYTES), this.input.freeBytesMin * 2);
    const reserve = Math.max(floor, Math.min(totalBytes * RESERVE_FRACTION, this.bytes.of(id) + bytes));
    const hasRoom = freeBytes - this.#incomingBytes.of(id) - bytes >= reserve;
    this.lacksRoom ||= !hasRoom;
    return hasRoom;
  }

  get isFull(): boolean {
    return this.#moved.size >= this.input.movesMax;
  }

  move(placed: Placed, replicas: readonly NodeId[], reason: MoveReason): void {
    const isUrgent = reason === "leaving" || reason === "gone";
    invariant(isUrgent || placed.isMovable && replicas.length === placed.replicas.length, "balancing moves only healthy partitions");
    invariant(placed.image.leader !== -1, "a partition without a leader does not move");
    for (const id of replicas) if (!placed.replicas.includes(id) && !placed.image.isr.includes(id)) this.#copy(placed, id, isUrgent);
    this.#count(placed, -1);
    placed.replicas = replicas;
    this.#count(placed, 1);
    this.changes++;
    if (!this.#moved.has(placed)) this.#moved.set(placed, reason);
  }

  /** Moves one replica. It keeps its place in the list, so that a preferred leader stays one. */
  replace(placed: Placed, from: NodeId, to: NodeId, reason: MoveReason): void {
    this.move(placed, placed.replicas.map((id) => id === from ? to : id), reason);
  }

  moves(): PlannedMove[] {
    return [...this.#moved].flatMap(([{ topic: { image: { name, topicId } }, image, bytes, replicas: to }, reason]) => {
      const { partition, partitionEpoch } = image;
      const from = targetReplicas(image);
      const copies = to.filter((id) => !image.replicas.includes(id)).length;
      return from.join() === to.join()
        ? []
        : [{ topic: name, topicId, partition, partitionEpoch, from, to, bytes: copies * bytes, reason }];
    });
  }

  #count(placed: Placed, sign: 1 | -1): void {
    this.cluster.add(placed.replicas, sign);
    placed.topic.spread?.add(placed.replicas, sign);
    for (const id of placed.replicas) {
      this.bytes.add(id, sign * placed.bytes);
      if (placed.isMovable) this.#movable.get(id)![sign === 1 ? "add" : "delete"](placed);
    }
  }

  #copy({ bytes }: Placed, to: NodeId, isUrgent: boolean): void {
    const share = bytes < SMALL_BYTES ? SMALL_COPY : 1;
    this.#incomingBytes.add(to, bytes);
    this.copies.add(to, share);
    if (isUrgent) this.urgentCopies.add(to, share);
  }
}
