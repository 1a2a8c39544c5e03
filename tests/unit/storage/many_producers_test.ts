/** Tests that checkpoints of logs with many idempotent producers do little work per event-loop turn, and write the same text. */
import { expect, spyOn, test } from "bun:test";
import fc from "fast-check";
import { readBatchHeader } from "../../../lib/protocol/records/mod.ts";
import type { StoredLog } from "../../../lib/storage/log/partition_log.ts";
import { ProducerStates } from "../../../lib/storage/log/producers/producers.ts";
import { type CheckpointFile, readCheckpointFile, writeCheckpointFile } from "../../../lib/storage/checkpoint/checkpoint_file.ts";
import { type NodeStorage, openStorage } from "../../../lib/storage/mod.ts";
import { append, batch, deadline, DIRECTORY, durable, id, logSettings, SETTINGS, testIo } from "../../support/storage/setup.ts";
import { WorkPerTurn } from "./work_per_turn.ts";

const HEADER = readBatchHeader(batch("v"));
const ATTRIBUTES = { plain: 0, transactional: 0x10, marker: 0x30 };

const steps = fc.array(
  fc.record({
    kind: fc.constantFrom("plain", "plain", "transactional", "marker", "sync", "commit", "expire", "truncate", "check", "check"),
    producerId: fc.nat(7),
    producerEpoch: fc.nat(1),
    back: fc.nat(4),
  }),
  { maxLength: 120, size: "max" },
);

test("ProducerStates.toJson() equals the text of serialize() after any changes", () => {
  fc.assert(
    fc.property(steps, (steps) => {
      const states = new ProducerStates(6);
      let end = 0;
      let durableEnd = 0;
      for (const { kind, producerId, producerEpoch, back } of steps) {
        const earlier = Math.max(0, end - back);
        if (kind === "check") expect(states.toJson(earlier)).toBe(JSON.stringify(states.serialize(earlier)));
        else if (kind === "sync") durableEnd = Math.max(durableEnd, earlier);
        else if (kind === "commit") states.committed(durableEnd, end);
        else if (kind === "expire") states.expire(end - 3 * back);
        else if (kind === "truncate") {
          const before = states.statesAt(earlier);
          states.truncate(earlier);
          states.correct(before);
          end = durableEnd = earlier;
        } else {
          const position = { baseOffset: end, baseSequence: end, maxTimestamp: end++ };
          const header = { ...HEADER, ...position, producerId, producerEpoch, attributes: ATTRIBUTES[kind] };
          states.apply(header, { coordinatorEpoch: back }, durableEnd);
        }
      }
    }),
    { numRuns: 1_000, seed: 31 },
  );
});

test("a checkpoint serializes only the producers that have changed since the previous one", async () => {
  const storage = await openStorage(testIo(), { ...SETTINGS, checkpointMs: 600_000 }, DIRECTORY) as NodeStorage;
  const log = storage.createLog(id(1), logSettings()) as StoredLog;
  for (let producerId = 0; producerId < 500; producerId++) append(log, batch("v", { producerId, producerEpoch: 0, baseSequence: 0 }));
  await durable(log);
  await storage.checkpoint();
  append(log, batch("v", { producerId: 250, producerEpoch: 0, baseSequence: 1 }));
  await durable(log);
  using stringify = spyOn(JSON, "stringify");
  await storage.checkpoint();
  expect(stringify.mock.results.map(({ value }) => value).join("").length).toBeLessThan(2_000);
  expect(log.stateAt(log.durableEndOffset)).toBe(JSON.stringify(log.serialize()));
  await storage.close(deadline(testIo()));
});

test("writeCheckpointFile() encodes a large checkpoint over several turns", async () => {
  const io = testIo();
  await (await openStorage(io, SETTINGS, DIRECTORY)).close(deadline(io));
  const work = new WorkPerTurn(io);
  const { encode } = TextEncoder.prototype;
  using _ = spyOn(TextEncoder.prototype, "encode").mockImplementation(function (this: TextEncoder, text = "") {
    work.add(text.length);
    return encode.call(this, text);
  });
  const logs = Array.from({ length: 20 }, (_, partition) => JSON.stringify({ partition, padding: "x".repeat(500_000) }));
  const { wal } = await readCheckpointFile(io, DIRECTORY, deadline(io)) as CheckpointFile;
  await writeCheckpointFile(io, DIRECTORY, { wal, clean: false, sequence: 0, raftIndex: 0, logs }, deadline(io));
  expect(work.max).toBeLessThan(5_000_000);
  const saved = await readCheckpointFile(io, DIRECTORY, deadline(io)) as CheckpointFile;
  expect(saved.logs.map((log) => JSON.stringify(log))).toEqual(logs);
});
