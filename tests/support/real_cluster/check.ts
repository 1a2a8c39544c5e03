/** Reads a topic back and compares it with what the producer and the group members have recorded. */
import { join } from "node:path";
import { python } from "../processes/install.ts";
import { mustRun } from "../processes/process.ts";
import type { Place, Progress } from "./clients.ts";

export interface Checked {
  readonly acknowledged: number;
  readonly lost: number;
  readonly duplicates: number;
  /** Records that follow a later one of the same partition. */
  readonly misplaced: number;
}

/** Reads all records, and prints each acknowledged record that is not at its offset. */
export async function checkTopic({ cluster, topic, partitions }: Place, producer: Progress): Promise<Checked> {
  const env = { BOOTSTRAP: cluster.bootstrap, TOPIC: topic, PARTITIONS: String(partitions) };
  const script = join(import.meta.dir, "client.py");
  const { stdout } = await mustRun([await python("librdkafka"), script, "consume"], { env, timeoutMs: 120_000 });
  const found = producer.records.map(() => new Map<number, number>());
  const last = producer.records.map(() => -1);
  let duplicates = 0;
  let misplaced = 0;
  const seen = producer.records.map(() => new Set<number>());
  for (const line of stdout.trim().split("\n")) {
    const [, partition, offset, sequence] = line.split(" ").map(Number) as [number, number, number, number];
    found[partition]!.set(offset, sequence);
    if (seen[partition]!.has(sequence)) duplicates++;
    else if (sequence < last[partition]!) misplaced++;
    seen[partition]!.add(sequence);
    last[partition] = sequence;
  }
  let acknowledged = 0;
  let lost = 0;
  for (const [partition, records] of producer.records.entries()) {
    const withoutOffset = producer.withoutOffset[partition]!;
    acknowledged += records.size + withoutOffset.size;
    const missing = [
      ...[...records].filter(([offset, sequence]) => found[partition]!.get(offset) !== sequence),
      ...[...withoutOffset].filter((sequence) => !seen[partition]!.has(sequence)).map((sequence) => [-1, sequence]),
    ];
    for (const [offset, sequence] of missing) console.error(`Lost: record ${sequence} of ${topic}:${partition}, acknowledged at ${offset}`);
    lost += missing.length;
  }
  return { acknowledged, lost, duplicates, misplaced };
}

/** Returns how many acknowledged records no member of the group has read. */
export function unreadBy(members: readonly Progress[], producer: Progress): number {
  let unread = 0;
  for (const [partition, records] of producer.records.entries()) {
    for (const offset of records.keys()) if (!members.some((member) => member.records[partition]!.has(offset))) unread++;
  }
  return unread;
}
