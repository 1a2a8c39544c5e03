/**
 * Limits the speed at which a leader copies old records to new replicas (KIP-73, decision 57). New records are free, so that a copy ends
 * however fast producers write.
 */
import type { BrokerSettings } from "../../config/mod.ts";
import type { Clock } from "../../io/mod.ts";
import { effectiveMinInSync, INT64_MAX, type NodeId } from "../../protocol/mod.ts";
import type { MetadataImage } from "../../state/mod.ts";
import type { LocalPartition } from "../partition/partition.ts";

/** Bytes per second that this node may copy, in total and to one follower. */
export interface CopyRates {
  total(): number;
  to(follower: NodeId): number;
}

export const UNLIMITED_RATES: CopyRates = { total: () => Infinity, to: () => Infinity };

/** A changed rate takes effect within this time. */
const REFRESH_MS = 1_000;
/** An idle throttle saves up the bytes of this time. One read has at most that many old bytes, or one batch. */
const BURST_MS = 100;
/** Limit for the free bytes of a read, in normal reads. A copy then has as many bytes in flight as an in-sync follower. */
const FREE_READS = 3;

/**
 * Returns the rates that the settings give. The leaders that copy to a node share its rate equally.
 * @param startup the settings of this node without dynamic overrides.
 */
export function copyRates(clock: Clock, own: NodeId, image: () => MetadataImage, startup: BrokerSettings): CopyRates {
  const rateOf = (node: NodeId, kafkaName: string, kafkaRate: BrokerSettings["leaderReplicationThrottledRate"]): number => {
    const set = (name: string) => image().configs("broker", String(node)).get(name) ?? image().configs("broker", "").get(name);
    return Number(set(kafkaName) ?? (kafkaRate === INT64_MAX ? set("move.bytes.per.second") ?? startup.moveBytesPerSecond : kafkaRate));
  };
  let counted = { at: -Infinity, leaders: new Map<NodeId, Set<number>>() };
  return {
    total: () => rateOf(own, "leader.replication.throttled.rate", startup.leaderReplicationThrottledRate),
    to(follower) {
      if (clock.mono() >= counted.at + REFRESH_MS) counted = { at: clock.mono(), leaders: copyingLeaders(image()) };
      const rate = rateOf(follower, "follower.replication.throttled.rate", startup.followerReplicationThrottledRate);
      return rate / (counted.leaders.get(follower)?.size ?? 1);
    },
  };
}

/** Returns for each node the leaders that copy a moving partition to it. */
function copyingLeaders({ topics }: MetadataImage): Map<NodeId, Set<number>> {
  const leaders = new Map<NodeId, Set<number>>();
  for (const { partitions } of topics.values()) {
    for (const { leader, adding, isr } of partitions) {
      if (adding === undefined || leader === -1) continue;
      for (const id of adding) if (!isr.includes(id)) leaders.set(id, (leaders.get(id) ?? new Set<number>()).add(leader));
    }
  }
  return leaders;
}

/** A token bucket that can be overdrawn, because the size of a read is known only afterward. */
export class ByteBucket {
  readonly #clock: Clock;
  readonly #rate: () => number;
  #debt = 0;
  #paidAt = 0;

  constructor(clock: Clock, bytesPerSecond: () => number) {
    this.#clock = clock;
    this.#rate = bytesPerSecond;
  }

  get burstBytes(): number {
    return Math.ceil(this.#rate() * BURST_MS / 1000);
  }

  /** Returns the time until more bytes may be sent, or until the rate must be checked again. */
  waitMs(): number {
    const now = this.#clock.mono();
    const perMs = this.#rate() / 1000;
    this.#debt = perMs === Infinity ? 0 : Math.max(-perMs * BURST_MS, this.#debt - perMs * (now - this.#paidAt));
    this.#paidAt = now;
    return this.#debt <= 0 ? 0 : Math.min(REFRESH_MS, this.#debt / perMs);
  }

  take(bytes: number): void {
    this.#debt += bytes;
  }
}

/** Decides how many bytes of one partition a follower gets next. */
export class CopyThrottle {
  readonly #partition: LocalPartition;
  readonly #follower: NodeId;
  readonly #buckets: readonly ByteBucket[];
  /** The follower gets the difference between the partition's `appendedBytes` and this number for free. */
  #freeFrom: number;
  /** The free part of the last allowance. */
  #freeBytes = 0;
  /** The source of the last allowance. */
  #source: "unthrottled" | "appends" | "buckets" = "unthrottled";

  constructor(partition: LocalPartition, follower: NodeId, buckets: readonly ByteBucket[]) {
    this.#partition = partition;
    this.#follower = follower;
    this.#buckets = buckets;
    this.#freeFrom = partition.appendedBytes;
  }

  /**
   * Returns how many bytes may be read for the follower now. With 0, the partition must wait for the buckets.
   * @param maxBytes the limit for old records. The free bytes come on top, because only a few reads are in flight.
   */
  allowance(maxBytes: number): number {
    if (!isThrottled(this.#partition, this.#follower)) {
      this.#source = "unthrottled";
      this.restart();
      return maxBytes;
    }
    this.#source = this.#buckets.every((bucket) => bucket.waitMs() === 0) ? "buckets" : "appends";
    const oldBytes = this.#source === "buckets" ? Math.min(maxBytes, ...this.#buckets.map(({ burstBytes }) => burstBytes)) : 0;
    this.#freeBytes = Math.max(0, Math.min(this.#partition.appendedBytes - this.#freeFrom, FREE_READS * maxBytes));
    return oldBytes + this.#freeBytes;
  }

  /** Call this with the size of the read for the last allowance. */
  sent(bytes: number): void {
    if (this.#source === "unthrottled") return;
    const freeBytes = this.#source === "appends" ? bytes : Math.min(bytes, this.#freeBytes);
    this.#freeFrom += freeBytes;
    for (const bucket of this.#buckets) bucket.take(bytes - freeBytes);
  }

  /** Counts all records that the partition has now as old ones. Call this after a pause of the copy. */
  restart(): void {
    this.#freeFrom = this.#partition.appendedBytes;
  }
}

/** Returns whether a move adds the follower, or the topic lists it. A follower for which writes may wait is never throttled. */
function isThrottled(partition: LocalPartition, follower: NodeId): boolean {
  const { image, settings: { throttledLeaders, throttledFollowers, minInsyncReplicas } } = partition;
  const { leader, adding, isr } = image;
  if (partition.awaits(follower) || isr.length < effectiveMinInSync(minInsyncReplicas, image)) return false;
  const lists = (list: ReadonlySet<string>, id: number) => list.has("*") || list.has(`${partition.partition}:${id}`);
  return adding?.includes(follower) === true || lists(throttledLeaders, leader) || lists(throttledFollowers, follower);
}
