import { expect, test } from "bun:test";
import { PendingFailovers } from "../../../lib/broker/mod.ts";
import type { Controller } from "../../../lib/controller/mod.ts";
import { createMemoryIo } from "../../../lib/io/memory/mod.ts";
import type { TopicImage } from "../../../lib/state/mod.ts";
import { ManualTime } from "../../support/replication/manual_time.ts";

/** Returns a node that has just lost its connections to node 2. */
function afterLoss() {
  const time = new ManualTime();
  const real = createMemoryIo({ onFatal: () => {} });
  const io = { ...real, clock: time, deadlines: time.deadlines, timers: { ...real.timers, soon: queueMicrotask } };
  const state = { fenced: false, downSince: time.mono() as number | null, applied: () => {}, connected: () => {} };
  const controller = { image: { brokers: new Map([[2, state]]) }, onApplied: (listener: () => void) => state.applied = listener };
  const peers = { downSince: () => state.downSince, onPeerUp: (listener: () => void) => state.connected = listener };
  const failovers = new PendingFailovers(io, controller as unknown as Controller, peers);
  /** Starts a request, and returns a function that checks whether it still waits. */
  const ask = (leader: number) => {
    const topics = [{ partitions: [{ leader }] }] as unknown as TopicImage[];
    const settled = failovers.settled(() => topics, time.deadlines.in("test", 30_000));
    return () => Promise.race([settled.then(() => false), new Promise((resolve) => setImmediate(() => resolve(true)))]);
  };
  return { time, state, ask };
}

test("PendingFailovers.settled() waits only for topics that the lost node leads, until it is fenced", async () => {
  const { state, ask } = afterLoss();
  const [other, affected] = [ask(3), ask(2)];
  state.applied();
  expect([await other(), await affected()]).toEqual([false, true]);
  state.fenced = true;
  state.applied();
  expect(await affected()).toBe(false);
});

test("PendingFailovers.settled() stops waiting when the node connects again", async () => {
  const { state, ask } = afterLoss();
  const waits = ask(2);
  expect(await waits()).toBe(true);
  state.downSince = null;
  state.connected();
  expect(await waits()).toBe(false);
});

test("PendingFailovers.settled() waits at most until one second after the loss", async () => {
  const { time, ask } = afterLoss();
  time.advance(900);
  const waits = ask(2);
  expect(await waits()).toBe(true);
  time.advance(110);
  expect([await waits(), await ask(2)()]).toEqual([false, false]);
});
