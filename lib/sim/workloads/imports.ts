/**
 * A workload that imports a copy of a partition, as a restore does. In the end, the partition must have exactly the records of the copy, at
 * their offsets.
 */
import { exportPartition, importPartition, type Log, NOTHING_IMPORTED } from "../../transfer/mod.ts";
import { AdminContext, KafkaError, openAdmin, openCluster } from "../../client/mod.ts";
import { decodeBatch, encodeBatch, forEachBatch, gapBatches, isControl, lastOffsetOf, readBatchHeader } from "../../protocol/mod.ts";
import { Draws } from "../random.ts";
import { type Client, runClient } from "./client.ts";
import { atLeastOne, clientKnobs, clientOptions, knob, paceMs, patientOptions, restartKnobs, restartsOf } from "./knobs.ts";
import { createTopic } from "./set_up.ts";
import type { Workload, WorkloadContext } from "./types.ts";

const KIND = "imports";
const TOPIC = "imported";
const DECODED_BYTES_MAX = 1 << 20;

export const imports: Workload = {
  kind: KIND,

  plan(draws) {
    const operations = atLeastOne(draws.skewed(5, 60));
    const copy = { copySeed: draws.below(1_000_000), baseOffset: draws.pick([0, 17, 2 ** 32 + 5]) };
    const knobs = { ...clientKnobs(draws), ...restartKnobs(draws, 0.3), ...copy, pauseMs: paceMs(draws, operations, 500) };
    return { kind: KIND, clients: 1, operations, knobs };
  },

  async run(context) {
    await runClient(context, "imports-maker", (client) => createTopic(client, TOPIC, 1, { "retention.ms": "-1" }));
    await runClient(context, "imports-client", importAll, restartsOf(context));
  },

  finish: (context, reader) => runClient(context, `imports-${reader}`, compare),

  oracles: [],
};

/** Returns the same copy in each call. */
function copyOf(context: WorkloadContext) {
  const draws = new Draws(knob(context, "copySeed"), KIND);
  const baseOffset = knob(context, "baseOffset");
  let endOffset = baseOffset;
  const nextBatch = (): Uint8Array => {
    const records = Array.from({ length: 1 + draws.below(3) }, (_, at) => (
      { key: null, value: new TextEncoder().encode(`copy ${endOffset + at}`), timestamp: 1 }
    ));
    const [gap] = draws.chance(0.3) ? gapBatches(endOffset, endOffset + draws.pick([1, 50, 2 ** 30])) : [];
    const batch = gap ?? encodeBatch({ baseOffset: endOffset, records });
    endOffset = lastOffsetOf(batch) + 1;
    return batch;
  };
  const chunks = Array.from(
    { length: context.plan.operations },
    () => Buffer.concat(Array.from({ length: 1 + draws.below(4) }, nextBatch)),
  );
  return { baseOffset, startOffset: baseOffset + draws.below(2), endOffset, chunks };
}

async function importAll(client: Client): Promise<void> {
  const { context, io, draws } = client;
  const copy = copyOf(context);
  let sent = 0;
  const log: Log = {
    ...copy,
    async *chunksFrom() {
      for (const [at, chunk] of copy.chunks.entries()) {
        if (at > sent) await client.sleep(draws.float() * 2 * knob(context, "pauseMs"));
        sent = Math.max(sent, at);
        yield chunk;
      }
    },
  };
  const cluster = openCluster(io, clientOptions(context));
  await client.retryUntilOk(async () => {
    const view = (await cluster.topics([TOPIC], io.deadlines.in("find the topic", knob(context, "requestTimeoutMs")))).get(TOPIC)!;
    if (view instanceof KafkaError) throw view;
    const place = { topic: TOPIC, topicId: view.topicId, partition: 0 };
    const original = { log, topicId: view.topicId, isCompacted: false };
    await importPartition(new AdminContext(io, cluster), place, original, NOTHING_IMPORTED, () => context.count("imported"));
  });
  await cluster.close();
}

async function compare(client: Client): Promise<void> {
  const { context, io, world } = client;
  const { startOffset, endOffset, chunks } = copyOf(context);
  const cluster = openCluster(io, patientOptions(context));
  const admin = openAdmin(io, patientOptions(context), cluster);
  const found = await client.retryUntilOk(async () => {
    const view = (await admin.describeTopics([TOPIC])).get(TOPIC)!;
    if (!view.ok) throw view.error;
    const place = { topic: TOPIC, topicId: view.value.topicId, partition: 0 };
    const [start, end] = (await admin.listOffsets([{ ...place, position: "earliest" }, { ...place, position: "latest" }])).map((row) => {
      if (!row.ok) throw row.error;
      return row.value!;
    });
    const parts = await Array.fromAsync(exportPartition(new AdminContext(io, cluster), place, { endOffset: start!, anchor: null }, end!));
    return `${start} to ${end}: ${recordsOf(parts.flatMap(({ chunks }) => chunks), startOffset)}`;
  });
  const expected = `${startOffset} to ${endOffset}: ${recordsOf(chunks, startOffset)}`;
  if (found !== expected) world.fail(`import: the partition has ${found.slice(0, 300)}, but the copy has ${expected.slice(0, 300)}`);
  await admin.close();
}

function recordsOf(chunks: readonly Uint8Array[], from: number): string {
  const records: string[] = [];
  for (const chunk of chunks) {
    forEachBatch(chunk, (at) => {
      if (isControl(readBatchHeader(chunk, at))) return;
      const kept = decodeBatch(chunk, at, DECODED_BYTES_MAX).filter(({ offset }) => offset >= from);
      records.push(...kept.map(({ offset, value }) => `${offset}=${new TextDecoder().decode(value!)}`));
    });
  }
  return records.join();
}
