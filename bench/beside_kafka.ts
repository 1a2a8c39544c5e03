/**
 * Compares Barnabas with Apache Kafka 4.4.0, using librdkafka: `bun bench/beside_kafka.ts [scenario …]`. Broker and client have one core
 * each, and the brokers are measured in turn. Barnabas syncs every batch before it acknowledges it; Kafka runs with its defaults and does
 * not. Both are warmed up first, because memory that is used for the first time is slow on virtual machines.
 */
import { type Rival, startBarnabas, startKafka } from "../tests/support/processes/brokers.ts";
import { type LoadGenerator, loadGenerator, type ProduceLoad } from "./support/librdkafka.ts";
import { fillPageCache } from "./support/page_cache.ts";
import { cpuMicros, residentMib } from "../tests/support/processes/process_stats.ts";
import { quietDisk } from "./support/quiet_disk.ts";
import { rawLatency } from "./support/raw_latency.ts";
import { type Figure, median, printTable } from "./support/table.ts";
import { createTopics } from "../tests/support/processes/wire.ts";

const ROUNDS = 3;

interface Measured {
  readonly perSecond: number;
  readonly cpuMicrosPerRecord: number;
  readonly p50: number;
  readonly p99: number;
  readonly p999: number;
}

type Load = Omit<ProduceLoad, "bootstrap" | "topic">;

async function measure(load: LoadGenerator, rival: Rival, topic: string, shape: Load): Promise<Measured> {
  await quietDisk();
  const before = cpuMicros(rival.pid);
  const { records, ms, p50, p99, p999 } = await load.produce({ ...shape, bootstrap: rival.bootstrap, topic });
  return { perSecond: records / ms * 1000, cpuMicrosPerRecord: (cpuMicros(rival.pid) - before) / records, p50, p99, p999 };
}

const shown = (m: Measured): string => `${Math.round(m.perSecond)}/s ${m.cpuMicrosPerRecord.toFixed(1)} us`;

/** Runs the same load on both brokers in turn and returns the medians. */
async function duel(load: LoadGenerator, ours: Rival, theirs: Rival, name: string, shape: Load): Promise<readonly [Measured, Measured]> {
  const results: [Measured[], Measured[]] = [[], []];
  for (let round = 0; round < ROUNDS; round++) {
    for (const [at, rival] of [ours, theirs].entries()) {
      const topic = `${name}-${round}`;
      await createTopics(rival.bootstrap, [topic], shape.partitions);
      results[at]!.push(await measure(load, rival, topic, shape));
    }
  }
  const middle = (all: readonly Measured[]): Measured => ({
    perSecond: median(all.map((m) => m.perSecond)),
    cpuMicrosPerRecord: median(all.map((m) => m.cpuMicrosPerRecord)),
    p50: median(all.map((m) => m.p50)),
    p99: median(all.map((m) => m.p99)),
    p999: median(all.map((m) => m.p999)),
  });
  return [middle(results[0]), middle(results[1])];
}

const scenarios: Record<string, (load: LoadGenerator, ours: Rival, theirs: Rival) => Promise<readonly Figure[]>> = {
  async bulk(load, ours, theirs) {
    const figures: Figure[] = [];
    const shapes: [string, Load, number | null][] = [
      ["1 KiB in bulk, 1 partition", { partitions: 1, records: 500_000, bytes: 1024, batch: 10_000, inFlight: 5, rate: 0 }, 1],
      ["1 KiB in bulk, 100 partitions", { partitions: 100, records: 300_000, bytes: 1024, batch: 10_000, inFlight: 5, rate: 0 }, 1],
      ["100 B in bulk, 1 partition", { partitions: 1, records: 2_000_000, bytes: 100, batch: 10_000, inFlight: 5, rate: 0 }, 1],
    ];
    for (const [at, [what, shape, target]] of shapes.entries()) {
      const [a, b] = await duel(load, ours, theirs, `bulk${at}`, shape);
      figures.push({ what, ours: shown(a), beside: shown(b), ratio: a.perSecond / b.perSecond, target });
    }
    return figures;
  },

  async single(load, ours, theirs) {
    const shape: Load = { partitions: 1, records: 60_000, bytes: 100, batch: 1, inFlight: 1_000_000, rate: 0 };
    const [a, b] = await duel(load, ours, theirs, "single", shape);
    return [
      { what: "one record a request", ours: shown(a), beside: shown(b), ratio: a.perSecond / b.perSecond, target: 4 },
      {
        what: "  broker CPU a request against 50 us",
        ours: `${a.cpuMicrosPerRecord.toFixed(1)} us`,
        beside: `${b.cpuMicrosPerRecord.toFixed(1)} us`,
        ratio: 50 / a.cpuMicrosPerRecord,
        target: 1,
      },
    ];
  },

  /** The time from produce() to the acknowledgement of a record while the brokers have little to do. */
  async latency(load, ours, theirs) {
    const text = ({ p50, p99, p999 }: Pick<Measured, "p50" | "p99" | "p999">) =>
      [p50, p99, p999].map((ms) => ms.toFixed(2)).join(" / ") + " ms";
    const shape = { bytes: 1024, inFlight: 5 };
    const [a, b] = await duel(load, ours, theirs, "records", { ...shape, partitions: 4, records: 60_000, batch: 10_000, rate: 10_000 });
    const raw = await rawLatency({ ...shape, records: ROUNDS * 60_000, rate: 10_000 });
    const [c, d] = await duel(load, ours, theirs, "requests", { ...shape, partitions: 1, records: 6_000, batch: 1, rate: 1_000 });
    const rawSlow = await rawLatency({ ...shape, records: 6_000, rate: 1_000 });
    return [
      { what: "10,000 records/s: p50 / p99 / p99.9", ours: text(a), beside: text(b), ratio: b.p99 / a.p99, target: 2 },
      { what: "  against a loop of write and fdatasync", ours: text(a), beside: text(raw), ratio: raw.p99 / a.p99, target: null },
      {
        what: "10,000 records/s: p50",
        ours: `${a.p50.toFixed(2)} ms`,
        beside: `${b.p50.toFixed(2)} ms`,
        ratio: b.p50 / a.p50,
        target: 1,
      },
      { what: "1,000 requests/s: p50 against 0.45 ms", ours: text(c), beside: text(d), ratio: 0.45 / c.p50, target: 1 },
      { what: "  against a loop of write and fdatasync", ours: text(c), beside: text(rawSlow), ratio: rawSlow.p50 / c.p50, target: null },
    ];
  },

  async topics(_, ours, theirs) {
    const times: [number[], number[]] = [[], []];
    for (let round = 0; round < ROUNDS; round++) {
      for (const [at, rival] of [ours, theirs].entries()) {
        const names = Array.from({ length: 1000 }, (_, i) => `many-${round}-${i}`);
        const began = performance.now();
        await createTopics(rival.bootstrap, names, 1);
        times[at]!.push(performance.now() - began);
      }
    }
    const [a, b] = [median(times[0]), median(times[1])];
    return [{ what: "1,000 topics in one request", ours: `${a.toFixed(0)} ms`, beside: `${b.toFixed(0)} ms`, ratio: b / a, target: 1 }];
  },

  async read(load, ours, theirs) {
    const results: number[][] = [[], []];
    const records = 500_000;
    for (const rival of [ours, theirs]) {
      await createTopics(rival.bootstrap, ["read"], 1);
      await load.produce({
        bootstrap: rival.bootstrap,
        topic: "read",
        partitions: 1,
        records,
        bytes: 1024,
        batch: 10_000,
        inFlight: 5,
        rate: 0,
      });
    }
    for (let round = 0; round < ROUNDS; round++) {
      for (const [at, rival] of [ours, theirs].entries()) {
        const { bytes, ms } = await load.consume(rival.bootstrap, "read", 1, records);
        results[at]!.push(bytes / ms / 1000);
      }
    }
    const [a, b] = results.map(median) as [number, number];
    return [{ what: "catch-up read", ours: `${a.toFixed(0)} MB/s`, beside: `${b.toFixed(0)} MB/s`, ratio: a / b, target: 1 }];
  },
};

const asked = process.argv.slice(2);
const unknown = asked.filter((name) => !(name in scenarios));
if (unknown.length > 0) throw new Error(`No scenario "${unknown.join(", ")}": there are ${Object.keys(scenarios).join(", ")}`);

const load = await loadGenerator();
const empty = await fillPageCache();
const [ours, theirs] = [await startBarnabas(), await startKafka()];
try {
  for (const rival of [ours, theirs]) {
    await createTopics(rival.bootstrap, ["warm-up"], 1);
    const records = 1_000_000;
    await load.produce({
      bootstrap: rival.bootstrap,
      topic: "warm-up",
      partitions: 1,
      records,
      bytes: 1024,
      batch: 10_000,
      inFlight: 5,
      rate: 0,
    });
  }
  const figures: Figure[] = [];
  for (const [name, scenario] of Object.entries(scenarios)) {
    if (asked.length > 0 && !asked.includes(name)) continue;
    figures.push(...await scenario(load, ours, theirs));
    printTable(`── so far (${name} done)`, figures);
  }
  const memory = (rival: Rival) => {
    const { now, peak } = residentMib(rival.pid);
    return `${now.toFixed(0)} MiB, peak ${peak.toFixed(0)}`;
  };
  figures.push({
    what: "resident memory after all this",
    ours: memory(ours),
    beside: memory(theirs),
    ratio: residentMib(theirs.pid).now / residentMib(ours.pid).now,
    target: null,
  });
  figures.push({
    what: "exec to serving",
    ours: `${ours.startMs.toFixed(0)} ms`,
    beside: `${theirs.startMs.toFixed(0)} ms`,
    ratio: theirs.startMs / ours.startMs,
    target: 1,
  });
  printTable("Barnabas (durable)                                    Apache Kafka 4.4.0 (as shipped), same client, a core each", figures);
} finally {
  await ours.stop();
  await theirs.stop();
  empty();
}
