/** State machine with the consumer groups of one `__consumer_offsets` partition. `ShardHost` runs it. */
import { unpooled } from "../io/mod.ts";
import type { KafkaErrorName } from "../protocol/errors.ts";
import type { AppendResult, Partition } from "../replication/types.ts";
import {
  type Command,
  type Effects,
  encodeGroupRecord,
  type GroupAppend,
  type GroupRecord,
  type GroupSettings,
  GroupsMachine,
  type Now,
} from "../state/groups/mod.ts";
import { encodeBatches, replayBatches } from "./log_format.ts";
import type { Shard } from "./shard.ts";
import type { ShardHost } from "./shard_host.ts";
import type { FencedWriter, RebalancedGroup } from "./types.ts";

export type GroupHost = ShardHost<Command, GroupAppend, GroupShard>;

export class GroupShard implements Shard<Command, GroupAppend> {
  readonly groups: GroupsMachine;
  /** Number of records passed to `write` so far, including rejected ones. */
  recordsWritten = 0;
  readonly #onRebalanced: (group: RebalancedGroup) => void;
  readonly #onFenced: (fenced: readonly FencedWriter[]) => void;

  /** @param onRebalanced called when the result of a rebalance is durable. The callback must not call methods of this object. */
  constructor(
    settings: GroupSettings,
    onRebalanced: (group: RebalancedGroup) => void,
    onFenced: (fenced: readonly FencedWriter[]) => void,
  ) {
    this.groups = new GroupsMachine(settings);
    this.#onRebalanced = onRebalanced;
    this.#onFenced = onFenced;
  }

  step(command: Command, now: Now): Effects {
    return this.groups.step(command, now);
  }
  appended(token: number, error: KafkaErrorName | null, now: Now): Effects {
    return this.groups.appended(token, error, now);
  }
  tick(now: Now): Effects {
    return this.groups.tick(now);
  }
  loaded(now: Now): Effects {
    return this.groups.loaded(now);
  }

  *write({ records, producer, marker }: GroupAppend, partition: Partition, nowWallMs: number): Iterable<AppendResult> {
    this.recordsWritten += records.length;
    if (marker !== null) yield partition.endTransaction(marker);
    else {
      for (const batch of encodeBatches(records.map(encodeGroupRecord), producer, nowWallMs)) {
        yield partition.append(batch, unpooled, { internal: true });
      }
    }
  }

  replay(bytes: Uint8Array): number {
    return replayBatches(bytes, this.groups);
  }

  committed({ records }: GroupAppend): void {
    for (const group of rebalancedBy(records)) this.#onRebalanced(group);
    for (const record of records) if (record.kind === "consumerTarget") this.#assigned(record.groupId);
    const fenced = records.flatMap((record) =>
      record.kind === "sharePosition" && record.fences ? [{ ...record, writer: record.fences }] : []
    );
    if (fenced.length > 0) this.#onFenced(fenced);
  }

  /** Passes the new target assignment of a consumer group to `onRebalanced`. */
  #assigned(groupId: string): void {
    const group = this.groups.describeConsumerGroup(groupId);
    if (group === null) return;
    const { targetEpoch: generation, assignor: protocolName, members } = group;
    this.#onRebalanced({ groupId, generation, protocolType: "consumer", protocolName, members: members.map(({ memberId }) => memberId) });
  }
}

/** Returns the classic groups that complete a rebalance in `records`. Ignores generation 0, which only marks the creation of a group. */
function rebalancedBy(records: readonly GroupRecord[]): readonly RebalancedGroup[] {
  let found: readonly RebalancedGroup[] = [];
  for (const record of records) {
    if (record.kind !== "group" || record.value === null || record.value.generation === 0) continue;
    const { groupId, value: { generation, protocolType, protocolName, members } } = record;
    found = [...found, { groupId, generation, protocolType, protocolName, members: members.map(({ memberId }) => memberId) }];
  }
  return found;
}
