import { expect, test } from "bun:test";
import { EarlyRequests } from "../../../lib/broker/forwarding/early_requests.ts";
import type { Services } from "../../../lib/broker/mod.ts";
import { ManualTime } from "../../support/io/manual_time.ts";

/** A node whose metadata and time the test controls. */
function setUp() {
  const time = new ManualTime();
  const image = { index: 1 };
  const listeners = new Set<(delta: null, image: { index: number }) => void>();
  const onApplied = (listener: (delta: null, image: { index: number }) => void) => {
    listeners.add(listener);
    return { cancel: () => void listeners.delete(listener) };
  };
  const services = { controller: { image, onApplied }, io: { timers: time.timers } } as unknown as Services;
  const started: string[] = [];
  const requests = new EarlyRequests();
  return {
    time,
    listeners,
    started,
    requests,
    add: (index: number, name: string) => requests.add(index, services, () => started.push(name)),
    apply(index: number) {
      image.index = index;
      for (const listener of listeners) listener(null, image);
    },
  };
}

test("requests start in order when the node has the metadata of their sender", () => {
  const { add, apply, started, listeners } = setUp();
  add(1, "a");
  add(3, "b");
  add(1, "c");
  expect(started).toEqual(["a"]);
  apply(2);
  expect(started).toEqual(["a"]);
  apply(3);
  expect([started, listeners.size]).toEqual([["a", "b", "c"], 0]);
});

test("requests start with older metadata if the node does not receive the new one in time", () => {
  const { add, time, started, requests, listeners } = setUp();
  add(2, "late");
  time.advance(500);
  expect(started).toEqual(["late"]);
  add(2, "lost");
  requests.close();
  time.advance(500);
  expect([started, listeners.size, time.pending]).toEqual([["late"], 0, 0]);
});
