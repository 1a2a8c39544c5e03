/** Shared setup for partition tests: settings, batches, and a partition with a log that the test controls. */
import { INT64_MAX } from "../../../lib/protocol/mod.ts";
import { NO_TIERING, type TopicConfig } from "../../../lib/config/mod.ts";
import type { Deadline, Io } from "../../../lib/io/mod.ts";
import { type KafkaErrorName, type NodeId, nodeId, type Uuid } from "../../../lib/protocol/mod.ts";
import { type BatchRules, encodeBatch, type NewBatch } from "../../../lib/protocol/records/mod.ts";
import { LocalPartition, type Partition } from "../../../lib/replication/mod.ts";
import type { PartitionImage } from "../../../lib/state/metadata/image.ts";
import type { LogSettings } from "../../../lib/storage/types.ts";
import { ManualTime } from "./manual_time.ts";
import { MemoryLog } from "./memory_log.ts";

export const NODE: NodeId = nodeId(1);
export const TOPIC_ID = "BBBBBBBBBBBBBBBBBBBBBA" as Uuid;

export const LOG_SETTINGS: LogSettings = {
  segmentBytes: 1024 * 1024,
  segmentMs: 1e9,
  retentionBytes: -1,
  retentionMs: -1,
  indexIntervalBytes: 4096,
  cleanupPolicy: { delete: true, compact: false },
  minCompactionLagMs: 0,
  maxCompactionLagMs: 1e15,
  minCleanableDirtyRatio: 0.5,
  deleteRetentionMs: 1e8,
  fileDeleteDelayMs: 0,
};

export const BATCH_RULES: BatchRules = {
  maxMessageBytes: 1024 * 1024,
  timestampType: "CreateTime",
  timestampBeforeMaxMs: INT64_MAX,
  timestampAfterMaxMs: INT64_MAX,
  compression: "producer",
  compacted: false,
};

export const SETTINGS: TopicConfig = {
  log: LOG_SETTINGS,
  minInsyncReplicas: 1,
  batch: BATCH_RULES,
  tiering: NO_TIERING,
  throttledLeaders: new Set(),
  throttledFollowers: new Set(),
};

export function partitionState(more: Partial<PartitionImage> = {}): PartitionImage {
  return {
    partition: 0,
    leader: NODE,
    leaderEpoch: 4,
    partitionEpoch: 0,
    replicas: [NODE],
    isr: [NODE],
    elr: [],
    uncleanEpoch: 0,
    ...more,
  };
}

/** Returns a batch with the records "value 0", "value 1", …. */
export function batch(count = 1, more: Partial<NewBatch> = {}, timestamp = 1_700_000_000_000): Uint8Array {
  const text = new TextEncoder();
  const records = Array.from({ length: count }, (_, at) => ({
    timestamp,
    key: text.encode(`key ${at}`),
    value: text.encode(`value ${at}`),
  }));
  return encodeBatch({ records, ...more });
}

/** Returns an `Io` that has only clocks and timers. Any other use fails. */
export function timeOnly(time: ManualTime): Io {
  const missing = (what: string) => () => {
    throw new Error(`Cannot use ${what}: this test only has time`);
  };
  return {
    clock: time,
    timers: time,
    deadlines: time.deadlines,
    random: missing("randomness"),
    fatal: missing("fatal"),
    openObjectStore: missing("object store"),
    coveragePoint: () => {},
    get disk(): never {
      return missing("the disk")();
    },
    get net(): never {
      return missing("the network")();
    },
    get cpu(): never {
      return missing("cpu jobs")();
    },
  };
}

export function setUp(
  options: { readonly state?: Partial<PartitionImage>; readonly settings?: Partial<TopicConfig>; readonly log?: MemoryLog } = {},
) {
  const time = new ManualTime();
  const log = options.log ?? new MemoryLog({ topicId: TOPIC_ID, partition: 0 }, LOG_SETTINGS);
  const partition = new LocalPartition(timeOnly(time), NODE, "orders", log, partitionState(options.state), {
    ...SETTINGS,
    ...options.settings,
  });
  return { time, log, partition, deadline: time.deadlines.in("test", 60_000) };
}

/** Resolves with the result of `whenAcknowledged()`. */
export function acknowledged(partition: Partition, lastOffset: number, acks: 1 | -1, deadline: Deadline): Promise<KafkaErrorName | null> {
  return new Promise((resolve) =>
    partition.whenAcknowledged(lastOffset, acks, deadline, { acknowledged: (_, error) => resolve(error) }, 0)
  );
}
