/** Compares the throughput of two brokers, or of two configurations, in alternating rounds. */
import type { Rival } from "../../tests/support/processes/brokers.ts";
import type { LoadGenerator, ProduceLoad } from "./librdkafka.ts";
import { cpuMicros } from "../../tests/support/processes/process_stats.ts";
import { quietDisk } from "./quiet_disk.ts";
import { type Figure, median } from "./table.ts";
import { createTopics } from "../../tests/support/processes/wire.ts";

export const isTiny = process.argv.includes("--tiny");
const ROUNDS = isTiny ? 1 : 5;

export type Shape = Omit<ProduceLoad, "bootstrap" | "topic">;
export const BULK: Shape = { partitions: 1, records: 250_000, bytes: 1024, batch: 10_000, inFlight: 5, rate: 0 };
export const WIDE: Shape = { ...BULK, partitions: 100, records: 150_000 };
export const SINGLE: Shape = { ...BULK, records: 100_000, bytes: 100, batch: 1, inFlight: 1_000_000 };

/** A broker, the address of its listener for the load, and a function that prepares each new topic. */
type Side = readonly [rival: Rival, bootstrap: string, prepare?: (topic: string) => Promise<void>];
interface Measured {
  readonly perSecond: number;
  readonly cpuMicrosPerRecord: number;
}
type Round = Readonly<Record<"produce" | "fetch", Measured>>;

let topicCount = 0;
async function writeAndRead(load: LoadGenerator, [rival, bootstrap, prepare]: Side, shape: Shape): Promise<Round> {
  const topic = `bench-${topicCount++}`;
  const records = isTiny ? 1_000 : shape.records;
  const measure = async (action: () => Promise<{ readonly ms: number }>): Promise<Measured> => {
    if (!isTiny) await quietDisk();
    const before = cpuMicros(rival.pid);
    const { ms } = await action();
    return { perSecond: records / ms * 1000, cpuMicrosPerRecord: (cpuMicros(rival.pid) - before) / records };
  };
  await createTopics(rival.bootstrap, [topic], shape.partitions);
  await prepare?.(topic);
  return {
    produce: await measure(() => load.produce({ ...shape, records, bootstrap, topic })),
    fetch: await measure(() => load.consume(bootstrap, topic, shape.partitions, records)),
  };
}

/** Measures both sides in turn, after one round to warm up. Returns the medians of throughput and of the broker's processor time. */
export async function compare(
  load: LoadGenerator,
  sides: readonly [Side, Side],
  what: string,
  shape: Shape,
  target: number,
): Promise<Figure[]> {
  const rounds: [Round[], Round[]] = [[], []];
  for (let round = 0; round <= ROUNDS; round++) {
    for (const at of round % 2 === 0 ? [0, 1] : [1, 0]) rounds[at]!.push(await writeAndRead(load, sides[at]!, shape));
  }
  return (["produce", "fetch"] as const).flatMap((step) => {
    const medians = (key: keyof Measured) => rounds.map((all) => median(all.slice(1).map((round) => round[step][key]))) as [number, number];
    const [[a, b], [cpuA, cpuB]] = [medians("perSecond"), medians("cpuMicrosPerRecord")];
    return [
      { what: `${step}: ${what}`, ours: `${a.toFixed(0)}/s`, beside: `${b.toFixed(0)}/s`, ratio: a / b, target },
      { what: "  broker CPU a record", ours: `${cpuA.toFixed(2)} us`, beside: `${cpuB.toFixed(2)} us`, ratio: cpuB / cpuA, target: null },
    ];
  });
}
