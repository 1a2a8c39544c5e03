/** The share partitions that this node has in memory. The first fetch of a group opens one, and it closes when it is idle or has a new leader. */
import type { ShareGroupConfig } from "../../config/mod.ts";
import { randomUuid } from "../../controller/mod.ts";
import type { Partition } from "../../replication/types.ts";
import { refused, type Result } from "../../state/mod.ts";
import { decodeWindow, noDeliveries, type StoredWindow, windowBelow } from "../../state/share/mod.ts";
import { kafkaErrorOf, type Leadership, leadershipOf, type Services } from "../../broker/mod.ts";
import { partitionIdKey, type Uuid } from "../../protocol/mod.ts";
import type { PartitionId } from "../types.ts";
import type { OpenPosition, PositionStore } from "./position_store.ts";
import { NOT_LEADER, type ShareNode, SharePartition } from "./share_partition.ts";

/** Estimated memory of a share partition, and of an unfinished record that has a range of its own. */
const PARTITION_BYTES = 8 * 1024;
const RECORD_BYTES = 100;
const EPOCH_MS = 2_000;

const NOT_LED = refused(NOT_LEADER.error, NOT_LEADER.message!);
const shareKey = (groupId: string, id: PartitionId): string => `${partitionIdKey(id)}/${groupId}`;

/** Returns the offset up to which a window of this leader epoch is valid. After an election that has lost records, their offsets belong to new ones. */
export async function keptEnd({ io, controller }: Services, partition: Partition, leaderEpoch: number): Promise<Result<number>> {
  const uncleanEpoch = controller.image.topicById(partition.topicId)?.partitions[partition.partition]?.uncleanEpoch ?? 0;
  try {
    // The new records may have left the disk. Without an unclean election, workers must not depend on the bucket.
    const { endOffset } = uncleanEpoch > leaderEpoch
      ? await partition.findEpochEnd(leaderEpoch, io.deadlines.in("share.epoch", EPOCH_MS))
      : partition.epochEnd(leaderEpoch);
    return { ok: true, value: endOffset === -1 ? partition.logEndOffset : endOffset };
  } catch (error) {
    return refused(kafkaErrorOf(error, "fetch"), (error as Error).message);
  }
}

export class SharePartitions implements ShareNode {
  readonly counts = noDeliveries();
  freeRecords: number;
  readonly #recordsMax: number;
  readonly #partitionsMax: number;
  readonly #open = new Map<string, SharePartition>();
  readonly #opening = new Map<string, { readonly writer: Uuid; readonly result: Promise<Result<SharePartition>> }>();
  #isClosed = false;

  constructor(readonly services: Services, readonly store: PositionStore, readonly configOf: (groupId: string) => ShareGroupConfig) {
    const bytes = services.memory.budgetOf("shareGroups");
    this.freeRecords = this.#recordsMax = Math.floor(bytes / 2 / RECORD_BYTES);
    this.#partitionsMax = Math.floor(bytes / 2 / PARTITION_BYTES);
  }

  all(): readonly SharePartition[] {
    return [...this.#open.values()];
  }

  /** Returns null if the share partition is not in memory. Nobody holds a lock then. */
  find(groupId: string, id: PartitionId): SharePartition | null {
    return this.#open.get(shareKey(groupId, id)) ?? null;
  }

  /** Returns a share partition, and loads it from the coordinator if necessary. */
  open(groupId: string, id: PartitionId): Result<SharePartition> | Promise<Result<SharePartition>> {
    const key = shareKey(groupId, id);
    const known = this.#open.get(key);
    if (known?.refresh()) return { ok: true, value: known };
    if (this.#opening.has(key)) return this.#opening.get(key)!.result;
    const partition = this.services.partitions.byId(id.topicId, id.partition);
    if (this.#isClosed || !partition?.isLeader || partition.isFilling) return NOT_LED;
    if (!this.#makeRoom()) {
      return refused("KAFKA_STORAGE_ERROR", `This node has no memory for more than its ${this.#open.size} partitions of share groups`);
    }
    const position = { groupId, topicId: id.topicId, partition: id.partition, writer: randomUuid(this.services.io) };
    const result = this.#load(key, leadershipOf(partition), position);
    this.#opening.set(key, { writer: position.writer, result });
    return result;
  }

  /** Closes the share partitions whose positions were reset or deleted. */
  fence(writers: ReadonlySet<Uuid>): void {
    for (const [key, { writer }] of this.#opening) if (writers.has(writer)) this.#opening.delete(key);
    for (const share of this.all()) if (writers.has(share.position.writer)) share.close();
  }

  closed({ position }: SharePartition): void {
    this.#open.delete(shareKey(position.groupId, position));
  }

  close(): void {
    this.#isClosed = true;
    this.#opening.clear();
    for (const share of this.all()) share.close();
  }

  async #load(key: string, leadership: Leadership, position: OpenPosition): Promise<Result<SharePartition>> {
    let isWanted = false;
    const opened = await this.#openWindow(leadership.partition, position).finally(() => {
      isWanted = this.#opening.get(key)?.writer === position.writer;
      if (isWanted) this.#opening.delete(key);
    });
    if (!opened.ok) return refused(opened.error, `Cannot load the position of group "${position.groupId}": ${opened.message}`);
    const { partition, leaderEpoch } = leadership;
    // Another fetch may have begun to open the position since `#opening` was cleared.
    if (!isWanted || this.#opening.has(key) || !partition.isLeader || partition.leaderEpoch !== leaderEpoch) return NOT_LED;
    const { stored, window } = opened.value;
    const share = new SharePartition(this, leadership, position, window);
    if (window !== stored) share.window.revision++;
    this.#open.set(key, share);
    share.changed();
    return { ok: true, value: share };
  }

  /** Returns the stored window, and the part of it that is still valid. */
  async #openWindow(partition: Partition, position: OpenPosition): Promise<Result<Record<"stored" | "window", StoredWindow>>> {
    const opened = await this.store.open(position);
    if (!opened.ok) return opened;
    const stored = decodeWindow(opened.value.window);
    const end = await keptEnd(this.services, partition, stored.leaderEpoch);
    return end.ok ? { ok: true, value: { stored, window: windowBelow(stored, end.value) } } : end;
  }

  #makeRoom(): boolean {
    const hasRoom = () => this.#open.size + this.#opening.size < this.#partitionsMax && this.freeRecords > -this.#recordsMax;
    for (const share of this.#open.values()) {
      if (hasRoom()) break;
      if (share.isIdle) share.close();
    }
    return hasRoom();
  }
}
