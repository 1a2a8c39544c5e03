/**
 * A shard is the part of a coordinator's state that one partition of an internal topic stores, for example all groups of one
 * `__consumer_offsets` partition. Each shard is a state machine that `ShardHost` runs.
 */
import type { KafkaErrorName } from "../protocol/errors.ts";
import type { AppendResult, Partition } from "../replication/types.ts";
import type { Now } from "../state/groups/mod.ts";

/** Result of a call to the state machine. `ShardHost` appends the records, then sends the replies, then sets the timer. */
export interface ShardEffects<Append> {
  /** Records to append to the log together, or null if there are none. The outcome is later passed to `Shard.appended`, in log order. */
  readonly append: Append | null;
  readonly replies: readonly { readonly requestId: number; readonly reply: unknown }[];
  /** Monotonic time in milliseconds at which `tick` must be called at the latest. Null if no timer is running. */
  readonly wakeAt: number | null;
}

export interface Shard<Command, Append extends { readonly token: number }> {
  step(command: Command, now: Now): ShardEffects<Append>;
  /**
   * Called when the outcome of an append is known.
   * @param token id of the append.
   * @param error null if the append is durable, or the error if it has definitely failed.
   */
  appended(token: number, error: KafkaErrorName | null, now: Now): ShardEffects<Append>;
  tick(now: Now): ShardEffects<Append>;
  /** Called when all batches of the log were passed to `replay`. */
  loaded(now: Now): ShardEffects<Append>;
  /** Writes the records of `append` to the partition, and yields one result per batch. The caller stops at the first error. */
  write(append: Append, partition: Partition, nowWallMs: number): Iterable<AppendResult>;
  /** Called after an append is written to the log, without waiting until it is durable. Returns the replies that can be sent now. */
  written?(append: Append): ShardEffects<Append>["replies"];
  /**
   * Applies batches from the log while the shard is loading. Returns the offset after the last batch, or -1 if there is none.
   * @throws if a record is damaged.
   */
  replay(bytes: Uint8Array): number;
  /** Called right after `appended()` if the append is durable. The state machine can notify its listeners here. */
  committed?(append: Append): void;
  /** Called when the node no longer leads the partition, or stops. */
  closed?(): void;
}
