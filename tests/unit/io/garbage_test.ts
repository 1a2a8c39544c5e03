import { expect, test } from "bun:test";
import { GarbageRelief } from "../../../lib/io/real/garbage.ts";

const MIB = 1024 * 1024;

/** A process whose memory grows with the received bytes. A collection cannot free `kept` bytes. */
function process(softLimitMib: number, limitMib = Infinity) {
  const state = { mib: 60, keptMib: 60, collections: 0, urgentCollections: 0, nowMs: 0, checks: 0 };
  const relief = new GarbageRelief(
    { residentBytes: () => (state.checks++, state.mib * MIB) },
    { mono: () => state.nowMs },
    (isUrgent) => {
      state.collections++;
      if (isUrgent) state.urgentCollections++;
      state.mib = state.keptMib;
    },
    { softLimitBytes: softLimitMib * MIB, limitBytes: limitMib * MIB },
  );
  /** Makes 1 MiB of garbage in each millisecond. */
  const compute = (mib: number) => {
    for (let i = 0; i < mib; i++) {
      state.mib++;
      state.nowMs++;
      relief.received(0);
    }
  };
  const receive = (mib: number) => {
    for (let i = 0; i < mib; i++) {
      state.mib++;
      relief.received(MIB);
    }
  };
  return { state, receive, compute };
}

test("GarbageRelief does not collect below its limit", () => {
  const { state, receive } = process(200);
  receive(130);
  expect(state.collections).toBe(0);
});

test("GarbageRelief keeps a process near its limit, however much it receives", () => {
  const { state, receive } = process(100);
  for (let i = 0; i < 500; i++) {
    receive(1);
    expect(state.mib).toBeLessThanOrEqual(108);
  }
  expect(state.collections).toBeGreaterThan(0);
});

test("GarbageRelief collects rarely if nothing can be freed", () => {
  const { state, receive } = process(100);
  state.mib = state.keptMib = 300;
  receive(320);
  // Each further collection needs a growth of 24 MiB.
  expect(state.collections).toBeLessThanOrEqual(14);
});

test("GarbageRelief notices garbage of work that reads nothing, and follows a low memory limit", () => {
  const { state, compute } = process(160, 256);
  for (let i = 0; i < 1_000; i++) {
    compute(1);
    expect(state.mib).toBeLessThanOrEqual(105);
  }
  expect(state.checks).toBeLessThanOrEqual(100);
});

test("GarbageRelief lowers its threshold when memory is freed after a collection", () => {
  const { state, compute } = process(100);
  state.mib = state.keptMib = 300;
  compute(1);
  state.mib = state.keptMib = 60;
  compute(100);
  expect(state.mib).toBeLessThanOrEqual(120);
});

test("GarbageRelief blocks the event loop at any cost only near the memory limit", () => {
  const { state, compute } = process(160, 512);
  compute(500);
  expect(state.urgentCollections).toBe(0);
  state.mib = 400;
  compute(20);
  expect(state.urgentCollections).toBe(1);
});
