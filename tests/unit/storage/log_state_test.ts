import { expect, test } from "bun:test";
import { InvariantBroken } from "../../../lib/base/mod.ts";
import { unpooled } from "../../../lib/io/mod.ts";
import { patchBaseOffset } from "../../../lib/protocol/records/mod.ts";
import { LogState } from "../../../lib/storage/log/log_state.ts";
import { batch, id, logSettings, testIo } from "../../support/storage/setup.ts";

function batchAt(offset: number) {
  const bytes = batch("value");
  patchBaseOffset(bytes, 0, offset);
  return { bytes, bufferRef: unpooled, isInNetworkBuffer: false };
}

/** Returns a log with four records in memory. Three of them are durable, and the first one is deleted. */
function logState(): LogState {
  const state = new LogState(testIo().clock, id(1), logSettings(), 10, () => {});
  for (let offset = 0; offset < 4; offset++) state.append(batchAt(offset), offset + 1, 0);
  state.markDurable(3, () => {});
  state.moveStart(1);
  return state;
}

const offsetsOf = ({ start, highWatermark, durableEnd, end }: LogState) => [start, highWatermark, durableEnd, end];

test("LogState keeps the high watermark between the log start and the durable end", () => {
  const state = logState();
  expect(offsetsOf(state)).toEqual([1, 1, 3, 4]);
  expect([state.markCommitted(9), state.markCommitted(2)]).toEqual([true, false]);
  expect(offsetsOf(state)).toEqual([1, 3, 3, 4]);
  state.append(batchAt(4), 5, 0);
  state.markDurable(5, () => {});
  expect(offsetsOf(state)).toEqual([1, 4, 5, 5]);
});

test.each<[string, (state: LogState) => unknown]>([
  ["an append that does not advance the end", (state) => state.append(batchAt(3), 4, 0)],
  ["a copy below the end", (state) => state.appendCopy(batchAt(3), 0)],
  ["a durable end that goes back", (state) => state.markDurable(2, () => {})],
  ["a durable end above the end", (state) => state.markDurable(5, () => {})],
  ["a start above the durable end", (state) => state.moveStart(4)],
  ["the removal of a segment that has records", (state) => state.removeFirstSegment()],
  ["a truncation while batches are in memory", (state) => state.moveEnd(2)],
  ["a reset while batches are in memory", (state) => state.resetTo(9)],
  ["a lower start while there are segments", (state) => (state.tail.clear(), state.moveStartBack(0))],
])("LogState refuses %s", (_name, change) => {
  const state = logState();
  expect(() => change(state)).toThrow(InvariantBroken);
  expect(offsetsOf(state)).toEqual([1, 1, 3, 4]);
});
