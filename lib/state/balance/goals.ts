/**
 * Plans the moves that even out a cluster. The goals have this order: racks, replicas of each topic, all replicas, bytes, leaders of each
 * topic, all leaders. Each move improves one goal and harms no earlier one, so no sequence of moves can repeat.
 */
import type { NodeId } from "../../protocol/mod.ts";
import type { BrokerImage } from "../metadata/image.ts";
import { bestBroker, least, rackMates, type Tally } from "../metadata/partitions/spread.ts";
import type { Layout, Placed, TopicLayout } from "./layout.ts";
import type { MoveReason, Steps } from "./types.ts";

/** Share of the mean by which the counts and the bytes of a broker may differ from it. */
const COUNT_TOLERANCE = 0.05;
const BYTES_TOLERANCE = 0.15;
/** A move for bytes must bring both brokers closer by this share of the bytes that it copies. */
const BYTES_BENEFIT_MIN = 0.25;
/** Number of a broker's largest partitions for which an exchange is tried. */
const EXCHANGES_MAX = 8;

type Counted = "replicas" | "leaders";

/** Tries to move something between two brokers. Returns whether it did. */
type Attempt = (from: BrokerImage, to: BrokerImage) => Steps<boolean>;

/** The range of counts that is even enough. No move changes it. */
class Band {
  readonly tally: Tally;
  readonly #low: number;
  readonly #high: number;

  constructor(tally: Tally, brokers: readonly BrokerImage[]) {
    const mean = tally.meanOf(brokers);
    const slack = Math.floor(mean * COUNT_TOLERANCE);
    this.tally = tally;
    this.#low = Math.floor(mean) - slack;
    this.#high = Math.ceil(mean) + slack;
  }

  has(id: NodeId): boolean {
    return this.#cost(this.tally.of(id)) === 0;
  }

  /** Returns how much more even the counts become if one unit moves. Negative if they become less even. */
  gain(from: NodeId, to: NodeId): number {
    const [source, target] = [this.tally.of(from), this.tally.of(to)];
    return this.#cost(source) + this.#cost(target) - this.#cost(source - 1) - this.#cost(target + 1);
  }

  #cost(count: number): number {
    return Math.max(0, this.#low - count, count - this.#high) ** 2;
  }
}

export class Goals {
  readonly #layout: Layout;
  readonly #cluster: Readonly<Record<Counted, Band>>;
  readonly #topics = { replicas: new Map<TopicLayout, Band>(), leaders: new Map<TopicLayout, Band>() };

  constructor(layout: Layout) {
    const { cluster, targets } = layout;
    this.#layout = layout;
    this.#cluster = { replicas: new Band(cluster.replicas, targets), leaders: new Band(cluster.leaders, targets) };
  }

  /** Plans moves until none improves a goal, or until a limit is reached. */
  *pursue(): Steps {
    const layout = this.#layout;
    for (let before = -1; before !== layout.changes && !layout.isLimited;) {
      before = layout.changes;
      yield* this.#spreadOverRacks();
      yield* this.#evenOutCounts("replicas");
      yield* this.#evenOutBytes();
    }
    for (let before = -1; before !== layout.changes && !layout.isLimited;) {
      before = layout.changes;
      yield* this.#evenOutCounts("leaders");
    }
  }

  *#spreadOverRacks(): Steps {
    const layout = this.#layout;
    const onePerRack = [...new Map(layout.targets.map((broker) => [broker.rack, broker])).values()];
    if (onePerRack.length < 2) return;
    for (const topic of layout.topics) {
      for (const placed of topic.partitions) {
        for (const from of placed.isMovable ? this.#byLoad(placed) : []) {
          const others = layout.othersOf(placed, from.id);
          const mates = rackMates(from, others);
          const isBetter = (broker: BrokerImage) => others.filter(({ rack }) => rack !== null && rack === broker.rack).length < mates;
          if (mates === 0 || !onePerRack.some(isBetter)) continue;
          const candidates = layout.targets.filter((broker) => isBetter(broker) && layout.hasRoom(broker.id, placed));
          const to = bestBroker(candidates, others, layout.spreadsOf(topic));
          if (to !== undefined && !this.#replace([[placed, from.id, to.id]], "racks")) return;
          if (layout.isStepOver(layout.targets.length)) yield;
        }
        if (layout.isStepOver(placed.replicas.length ** 2)) yield;
      }
    }
  }

  /** Returns the brokers of a partition, with the one that has the most replicas first. */
  #byLoad(placed: Placed): BrokerImage[] {
    const { replicas } = this.#layout.cluster;
    return [...this.#layout.othersOf(placed, -1 as NodeId)].sort((a, b) => replicas.of(b.id) - replicas.of(a.id));
  }

  *#evenOutCounts(counted: Counted): Steps {
    const layout = this.#layout;
    const all = this.#cluster[counted];
    for (const topic of layout.topics) {
      if (layout.isLimited) return;
      if (topic.partitions.length < 2) continue;
      const band = this.#bandOf(topic, counted);
      if (layout.isStepOver(topic.partitions.length + layout.targets.length)) yield;
      if (layout.targets.every(({ id }) => band.has(id))) continue;
      const movable = topic.partitions.filter(({ isMovable }) => isMovable);
      if (movable.length === 0) continue;
      yield* this.#evenOut(
        (a, b) => band.tally.of(a) - band.tally.of(b) || all.tally.of(a) - all.tally.of(b),
        (from, to) => band.gain(from, to) > 0,
        (from, to) => this.#moveOne(counted, movable, from, to),
      );
    }
    yield* this.#evenOut(
      (a, b) => all.tally.of(a) - all.tally.of(b),
      (from, to) => all.gain(from, to) > 0,
      (from, to) => this.#moveOne(counted, layout.movableOn(from.id), from, to),
    );
  }

  /**
   * Makes attempts between the fullest and the emptiest brokers, until none succeeds.
   * @param isUneven if it is false for two brokers, it must also be false for a fuller target.
   */
  *#evenOut(compare: (a: NodeId, b: NodeId) => number, isUneven: (from: NodeId, to: NodeId) => boolean, attempt: Attempt): Steps {
    const layout = this.#layout;
    const failed = new Map(layout.targets.map((broker) => [broker, new Set<BrokerImage>()]));
    again: while (!layout.isLimited) {
      const ascending = layout.targets.toSorted((a, b) => compare(a.id, b.id));
      for (const from of ascending.toReversed()) {
        for (const to of ascending) {
          if (to === from || !isUneven(from.id, to.id)) break;
          if (layout.isStepOver(1)) yield;
          if (failed.get(from)!.has(to)) continue;
          if ((yield* attempt(from, to)) || layout.isLimited) continue again;
          failed.get(from)!.add(to);
        }
      }
      return;
    }
  }

  /** Moves one replica or one preferred leader of `partitions`. */
  *#moveOne(counted: Counted, partitions: Iterable<Placed>, from: BrokerImage, to: BrokerImage): Steps<boolean> {
    const layout = this.#layout;
    const { bytes, cluster: { replicas } } = layout;
    const possible = yield* this.#filter(partitions, (placed) => {
      const fits = counted === "replicas"
        ? this.#mayMove(placed, from, to)
        : placed.replicas[0] === from.id && placed.replicas.includes(to.id);
      return fits && this.#topicGain(placed, counted, from, to) >= 0;
    });
    // With partitions of this size, the bytes are even when the counts are.
    const idealBytes = Math.max(0, bytes.of(from.id) - bytes.of(to.id)) / Math.max(2, replicas.of(from.id) - replicas.of(to.id));
    // Moving all replicas of one partition would leave all copying to its leader.
    const isCopied = ({ replicas, image }: Placed) => Number(counted === "replicas" && replicas !== image.replicas);
    const best = least(possible, (a, b) => isCopied(a) - isCopied(b) || Math.abs(a.bytes - idealBytes) - Math.abs(b.bytes - idealBytes));
    if (best === undefined) return false;
    if (counted === "replicas") return this.#replace([[best, from.id, to.id]], counted);
    if (layout.isFull) layout.isLimited = true;
    else layout.move(best, [to.id, ...best.replicas.filter((id) => id !== to.id)], counted);
    return !layout.isLimited;
  }

  *#evenOutBytes(): Steps {
    const { bytes, targets, input } = this.#layout;
    const mean = bytes.meanOf(targets);
    const slack = Math.max(mean * BYTES_TOLERANCE, input.slackBytes);
    const isUneven = (from: NodeId, to: NodeId) =>
      bytes.of(from) - bytes.of(to) > slack && (bytes.of(from) > mean + slack || bytes.of(to) < mean - slack);
    yield* this.#evenOut((a, b) => bytes.of(a) - bytes.of(b), isUneven, (from, to) => this.#moveBytes(from, to));
  }

  /** Moves a large partition. If that would harm the counts of replicas, exchanges it for a smaller one. */
  *#moveBytes(from: BrokerImage, to: BrokerImage): Steps<boolean> {
    const layout = this.#layout;
    const gap = layout.bytes.of(from.id) - layout.bytes.of(to.id);
    const benefit = (large: Placed, small?: Placed) => {
      const [net, copied] = [large.bytes - (small?.bytes ?? 0), large.bytes + (small?.bytes ?? 0)];
      const closer = Math.min(net, gap - net);
      return closer >= copied * BYTES_BENEFIT_MIN ? closer : 0;
    };
    const keepsTopic = (placed: Placed, source: BrokerImage, target: BrokerImage) =>
      this.#topicGain(placed, "replicas", source, target) >= 0;
    const outgoing = yield* this.#filter(layout.movableOn(from.id), (placed) => placed.bytes > 0 && this.#mayMove(placed, from, to));
    if (this.#cluster.replicas.gain(from.id, to.id) >= 0) {
      const best = least(outgoing.filter((placed) => keepsTopic(placed, from, to)), (a, b) => benefit(b) - benefit(a));
      if (best !== undefined && benefit(best) > 0) return this.#replace([[best, from.id, to.id]], "bytes");
    }
    const largest = outgoing.filter((placed) => placed.bytes < 2 * gap).sort((a, b) => b.bytes - a.bytes).slice(0, EXCHANGES_MAX);
    const incoming = largest.length === 0 ? [] : yield* this.#filter(layout.movableOn(to.id), (placed) => this.#mayMove(placed, to, from));
    for (const large of largest) {
      const possible = yield* this.#filter(
        incoming,
        (small) => benefit(large, small) > 0 && (small.topic === large.topic || keepsTopic(large, from, to) && keepsTopic(small, to, from)),
      );
      const small = least(possible, (a, b) => benefit(large, b) - benefit(large, a));
      if (small !== undefined) return this.#replace([[large, from.id, to.id], [small, to.id, from.id]], "bytes");
    }
    return false;
  }

  /** Returns whether a replica can move without harm to the racks or to the disk. */
  #mayMove(placed: Placed, from: BrokerImage, to: BrokerImage): boolean {
    if (!placed.replicas.includes(from.id) || placed.replicas.includes(to.id) || !this.#layout.hasRoom(to.id, placed)) return false;
    if (to.rack === null || to.rack === from.rack) return true;
    const others = this.#layout.othersOf(placed, from.id);
    return rackMates(to, others) <= rackMates(from, others);
  }

  /** Plans all of the moves, or none if a limit is reached. Later moves must wait then, because they build on these. */
  #replace(moves: readonly (readonly [Placed, from: NodeId, to: NodeId])[], reason: MoveReason): boolean {
    const layout = this.#layout;
    layout.isLimited ||= layout.isFull || moves.some(([, , to]) => layout.copies.of(to) >= layout.input.copiesMax);
    if (!layout.isLimited) { for (const [placed, from, to] of moves) layout.replace(placed, from, to, reason); }
    return !layout.isLimited;
  }

  #topicGain({ topic }: Placed, counted: Counted, from: BrokerImage, to: BrokerImage): number {
    return topic.partitions.length < 2 ? 0 : this.#bandOf(topic, counted).gain(from.id, to.id);
  }

  #bandOf(topic: TopicLayout, counted: Counted): Band {
    const bands = this.#topics[counted];
    if (!bands.has(topic)) bands.set(topic, new Band(this.#layout.spreadsOf(topic).topic[counted], this.#layout.targets));
    return bands.get(topic)!;
  }

  *#filter(partitions: Iterable<Placed>, isWanted: (placed: Placed) => boolean): Steps<Placed[]> {
    const wanted: Placed[] = [];
    for (const placed of partitions) {
      if (isWanted(placed)) wanted.push(placed);
      if (this.#layout.isStepOver(1)) yield;
    }
    return wanted;
  }
}
