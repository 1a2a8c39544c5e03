/**
 * `barnabas bench produce`: writes records at full speed or at a fixed rate. With --rate, latency is measured from the time a record should
 * have been sent, to avoid coordinated omission.
 */
import { type Io, sleep } from "../../io/mod.ts";
import { command } from "../framework/declare.ts";
import { explained, isKafkaError } from "../framework/errors.ts";
import { CommandFailed } from "../framework/exit.ts";
import { number, Progress } from "../framework/progress.ts";
import { SendWindow } from "../records/window.ts";
import { sizeText } from "../../base/mod.ts";
import { Latencies, type LatencySummary } from "./latencies.ts";

export const benchProduce = command({
  name: "produce",
  summary: "measure write throughput and latency",
  details: `Writes records to the topic, so use one that is only for tests. With --rate, latency is measured from the time at which a record
should have been sent, so it includes the delay if the cluster stops responding.`,
  connects: true,
  endsWhenInterrupted: true,
  json: "topic, records, failed, bytes, ms, recordsPerSecond, bytesPerSecond, latency (meanMs, p50Ms, p90Ms, p99Ms, p999Ms, maxMs)",
  flags: {
    "records": { type: "integer", short: "n", value: "N", default: 100_000, min: 1, help: "number of records" },
    "size": { type: "size", short: "s", default: "1KiB", help: "size of each value" },
    "rate": { type: "integer", value: "N", min: 1, max: 10_000_000, help: "records per second; default as fast as possible" },
    "compression": {
      type: "choice",
      short: "z",
      choices: ["none", "gzip", "snappy", "lz4", "zstd"],
      default: "none",
      help: "compression of batches",
    },
    "acks": { type: "choice", choices: ["all", "1", "0"], default: "all", help: "acknowledgements that a write needs" },
    "batch": { type: "size", default: "128KiB", help: "largest size of a batch" },
    "linger": { type: "duration", default: "5ms", help: "how long a batch waits for more records" },
  },
  arguments: { topic: { label: "TOPIC", help: "topic to write to", completes: "topic" } },
  examples: [
    { command: "barnabas bench produce bench --records 1000000 --size 1KiB", does: "throughput" },
    { command: "barnabas bench produce bench --rate 1000 --records 30000 --json", does: "latency at a steady rate, for a program" },
  ],
  async run(context, { flags, args }) {
    const { io, out, host } = context;
    const producer = await context.clients.producer({
      compression: flags.compression,
      acks: flags.acks === "all" ? "all" : flags.acks === "1" ? 1 : 0,
      idempotent: flags.acks === "all",
      lingerMs: flags.linger,
      batchBytes: flags.batch,
      deliveryTimeoutMs: context.clients.timeoutMs,
    });
    const value = filler(io, flags.size);
    const latencies = new Latencies();
    const progress = new Progress(host, io.clock, { what: "Writing", isQuiet: out.isQuiet, total: flags.records });
    const window = new SendWindow<number>(producer, (_, bytes, dueAt) => {
      progress.step(1, bytes, 1);
      latencies.add(io.clock.mono() - dueAt);
    });
    const startedAt = io.clock.mono();
    for (let sent = 0; sent < flags.records && !context.interrupted.aborted && window.failure === null; sent++) {
      const dueAt = flags.rate === null ? null : startedAt + sent * 1000 / flags.rate;
      if (dueAt !== null) await until(io, dueAt);
      if (window.isFull) await window.waitForSpace();
      window.send({ topic: args.topic, value }, dueAt ?? io.clock.mono());
    }
    await window.drained();
    progress.end();
    const ms = Math.max(1, io.clock.mono() - startedAt);
    const result = {
      topic: args.topic,
      records: progress.records,
      failed: window.failed,
      bytes: progress.bytes,
      ms: Math.round(ms),
      recordsPerSecond: Math.round(progress.records * 1000 / ms),
      bytesPerSecond: Math.round(progress.bytes * 1000 / ms),
      latency: latencies.summary(),
    };
    await out.result(result, () =>
      out.fields([
        ["Records", `${number(result.records)} of ${sizeText(flags.size)}${result.failed > 0 ? `, ${number(result.failed)} failed` : ""}`],
        ["Throughput", `${number(result.recordsPerSecond)} records/s, ${sizeText(result.bytesPerSecond)}/s`],
        ["Latency", latencyText(result.latency)],
      ]));
    if (window.failure === null) return;
    const { error } = window.failure;
    throw new CommandFailed(
      `Cannot write ${number(window.failed)} of the records: ${
        isKafkaError(error) ? explained(error) : error instanceof Error ? error.message : String(error)
      }`,
    );
  },
});

/** Returns random hexadecimal digits, which compress to about half their size, like text. */
function filler(io: Io, bytes: number): Uint8Array {
  return new TextEncoder().encode(io.random("bench").bytes(Math.ceil(bytes / 2)).toHex().slice(0, bytes));
}

function until(io: Io, at: number): Promise<void> | void {
  const leftMs = at - io.clock.mono();
  if (leftMs > 0) return sleep(io.timers, leftMs);
}

function latencyText({ meanMs, p50Ms, p90Ms, p99Ms, p999Ms, maxMs }: LatencySummary): string {
  const ms = (value: number | null) => value === null ? "-" : `${value.toFixed(value < 10 ? 2 : 0)} ms`;
  return `mean ${ms(meanMs)}, p50 ${ms(p50Ms)}, p90 ${ms(p90Ms)}, p99 ${ms(p99Ms)}, p99.9 ${ms(p999Ms)}, most ${ms(maxMs)}`;
}
