/**
 * Measures the latency that the disk alone adds to a steady stream of records: a loop without network or broker writes and syncs all records that are due.
 * If the disk pauses, the records of the whole pause wait, as they do in every broker that syncs them.
 */
import { closeSync, fdatasyncSync, openSync, rmSync, writeSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Produced, ProduceLoad } from "./librdkafka.ts";
import { quietDisk } from "./quiet_disk.ts";

const WRITE_BYTES_MAX = 256 * 1024;

export async function rawLatency({ records, bytes, rate }: Pick<ProduceLoad, "records" | "bytes" | "rate">): Promise<Produced> {
  const path = join(tmpdir(), `bench-latency-${process.pid}`);
  const file = openSync(path, "w");
  const block = Buffer.alloc(WRITE_BYTES_MAX, 1);
  const unchanged = new Int32Array(new SharedArrayBuffer(4));
  const latencies = new Float64Array(records);
  try {
    // Like the WAL, the loop overwrites a preallocated file.
    for (let at = 0; at < records * bytes; at += block.length) writeSync(file, block);
    await quietDisk();
    const began = performance.now();
    const dueAt = (record: number) => began + record * 1000 / rate;
    for (let next = 0; next < records;) {
      Atomics.wait(unchanged, 0, 0, Math.max(0, dueAt(next) - performance.now()));
      const due = Math.max(next + 1, Math.ceil((performance.now() - began) * rate / 1000));
      const end = Math.min(records, due, next + Math.floor(block.length / bytes));
      writeSync(file, block, 0, (end - next) * bytes, next * bytes);
      fdatasyncSync(file);
      for (const now = performance.now(); next < end; next++) latencies[next] = now - dueAt(next);
    }
    const ms = performance.now() - began;
    latencies.sort();
    const at = (share: number) => latencies[Math.floor(records * share)]!;
    return { records, ms, p50: at(0.5), p99: at(0.99), p999: at(0.999) };
  } finally {
    closeSync(file);
    rmSync(path, { force: true });
  }
}
