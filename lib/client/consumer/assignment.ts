/**
 * Tracks the assigned partitions and runs the application's callbacks when the assignment changes. Callbacks run only while the application
 * waits for records, so they never interrupt the processing of a record. With automatic commits, offsets are committed before partitions
 * are revoked.
 */
import type { TopicPartition } from "../types.ts";
import { AssignedPartition } from "./assigned_partition.ts";
import type { PartitionsByTopic } from "./assignors/types.ts";
import type { GroupAction } from "./group/group_session.ts";
import { partitionKey } from "../../protocol/mod.ts";
import { listOf } from "./partitions.ts";
import type { ConsumerSettings } from "./settings.ts";

type AssignmentAction = GroupAction & { readonly do: "revoke" | "apply" | "fail" };

export interface AssignmentContext {
  readonly settings: Pick<ConsumerSettings, "onAssigned" | "onRevoked" | "onLost">;
  /** Commits the processed records of these partitions before they are revoked. Never throws. */
  commitBefore(partitions: readonly AssignedPartition[]): Promise<void>;
}

export class Assignment {
  readonly #context: AssignmentContext;
  readonly #partitions = new Map<string, AssignedPartition>();
  /** Number of `clear` calls. Used to stop a rebalance if the application has called `assign` meanwhile. */
  #clearCount = 0;

  constructor(context: AssignmentContext) {
    this.#context = context;
  }

  get partitions(): ReadonlyMap<string, AssignedPartition> {
    return this.#partitions;
  }

  get(partition: TopicPartition): AssignedPartition | undefined {
    return this.#partitions.get(partitionKey(partition));
  }

  /** Adds partitions. Existing ones keep their state. */
  add(partitions: readonly TopicPartition[]): void {
    for (const partition of partitions) {
      const key = partitionKey(partition);
      if (!this.#partitions.has(key)) this.#partitions.set(key, new AssignedPartition(partition));
    }
  }

  remove(partitions: readonly TopicPartition[]): void {
    for (const partition of partitions) {
      const key = partitionKey(partition);
      // Seek before removing the partition: this discards its buffer, and late responses are then ignored.
      this.#partitions.get(key)?.seek("committed");
      this.#partitions.delete(key);
    }
  }

  /** Removes all partitions without callbacks. A running rebalance changes no more partitions. */
  clear(): void {
    this.#clearCount++;
    this.remove([...this.#partitions.values()]);
  }

  /** Applies one step of a rebalance. If callbacks of the application fail, finishes the step and then throws the first error. */
  async apply(action: AssignmentAction): Promise<void> {
    const failures: unknown[] = [];
    const clearCount = this.#clearCount;
    if (action.do !== "apply") await this.lose(this.#assignedOf(action.lost), failures);
    if (action.do !== "fail") await this.revoke(this.#assignedOf(action.revoked), failures);
    if (action.do === "apply" && clearCount === this.#clearCount) {
      const added = listOf(action.added);
      this.add(added);
      await this.#callBack(this.#context.settings.onAssigned, added, failures);
    }
    if (failures.length > 0) throw failures[0];
  }

  async revoke(partitions: readonly AssignedPartition[], failures: unknown[]): Promise<void> {
    if (partitions.length === 0) return;
    await this.#context.commitBefore(partitions);
    await this.#callBack(this.#context.settings.onRevoked, namesOf(partitions), failures);
    // If the application has called `assign` meanwhile, a partition with the same name is a new one.
    this.remove(partitions.filter((partition) => this.get(partition) === partition));
  }

  async lose(partitions: readonly AssignedPartition[], failures: unknown[]): Promise<void> {
    if (partitions.length === 0) return;
    this.remove(partitions);
    await this.#callBack(this.#context.settings.onLost, namesOf(partitions), failures);
  }

  async #callBack(
    callback: ((partitions: readonly TopicPartition[]) => void | Promise<void>) | undefined,
    partitions: readonly TopicPartition[],
    failures: unknown[],
  ): Promise<void> {
    try {
      await callback?.(partitions);
    } catch (error) {
      failures.push(error);
    }
  }

  /** Returns the given partitions that are still assigned. */
  #assignedOf(partitions: PartitionsByTopic): readonly AssignedPartition[] {
    return listOf(partitions).flatMap((partition) => this.get(partition) ?? []);
  }
}

const namesOf = (partitions: readonly AssignedPartition[]): readonly TopicPartition[] =>
  partitions.map(({ topic, partition }) => ({ topic, partition }));
