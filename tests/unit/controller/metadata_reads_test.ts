import { expect, test } from "bun:test";
import { RoundTrips } from "../../../lib/peers/mod.ts";
import { MetadataReads } from "../../../lib/controller/commands/metadata_reads.ts";
import { createMemoryIo } from "../../../lib/io/memory/mod.ts";
import type { Raft } from "../../../lib/raft/mod.ts";
import { leader } from "./leader.ts";

const turn = () => new Promise<void>((resolve) => setImmediate(resolve));

test("controller.current() resolves at once under a lease, and otherwise when the leader has confirmed its leadership", async () => {
  const { controller, links, time, settings } = await leader();
  const soon = () => time.deadlines.in("test", 10_000);
  await controller.current(soon());
  expect(controller.stats).toMatchObject({ reads: 1, readsUnderLease: 1 });

  links.connected = false;
  time.advance(settings.raft.leaseMs + 50);
  let isCurrent = false;
  const reading = controller.current(soon()).then(() => isCurrent = true);
  await turn();
  expect(isCurrent).toBe(false);
  links.connected = true;
  time.advance(settings.raft.heartbeatMs);
  await reading;
  expect(controller.stats).toMatchObject({ reads: 2, readsUnderLease: 1 });
  await controller.close();
});

test("controller.current() waits at most half a second for a leader", async () => {
  const { controller, links, time, settings } = await leader();
  links.connected = false;
  time.advance(settings.raft.voteRefusalMs * 2);
  const reading = controller.current(time.deadlines.in("test", 10_000));
  await turn();
  time.advance(500);
  await reading;
  await controller.close();
});

test("callers that waited for the leader's confirmation continue in order, a few in each turn of the event loop", async () => {
  const io = createMemoryIo({ onFatal() {} });
  const turns: (() => void)[] = [];
  const timers = { ...io.timers, soon: (fire: () => void) => void turns.push(fire) };
  const confirmation = Promise.withResolvers<void>();
  const reads = new MetadataReads({ ...io, timers }, { readableUntil: -Infinity } as Raft, new RoundTrips(), () => confirmation.promise);
  const continued: number[] = [];
  for (let caller = 0; caller < 10; caller++) void reads.current(io.deadlines.in("test", 10_000)).then(() => continued.push(caller));
  confirmation.resolve();
  const counts: number[] = [];
  for (let count = 0; count < 3; count++) {
    await turn();
    counts.push(continued.length);
    for (const fire of turns.splice(0)) fire();
  }
  expect(counts).toEqual([4, 8, 10]);
  expect(continued).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8, 9]);
});
