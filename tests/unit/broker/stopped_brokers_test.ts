import { expect, test } from "bun:test";
import type { Controller } from "../../../lib/controller/types.ts";
import { StoppedBrokers } from "../../../lib/broker/mod.ts";
import { ManualTime } from "../../support/io/manual_time.ts";

const imageOf = (...fenced: boolean[]) => ({ brokers: new Map(fenced.map((fenced, at) => [at + 1, { id: at + 1, fenced }])) });

test("a broker is recent for a second after it was fenced, or six if the request names topics, but not if it was fenced before this node started", () => {
  const time = new ManualTime();
  let applied = (_delta: { brokersChanged: boolean }, _image: object): void => {};
  const controller = { image: imageOf(false, false, true), onApplied: (listener: typeof applied) => void (applied = listener) };
  const stopped = new StoppedBrokers(time.clock, controller as unknown as Controller);
  const recent = (namesTopics = false) => [1, 2, 3].filter((id) => stopped.isRecent(id, namesTopics));
  expect(recent()).toEqual([]);
  applied({ brokersChanged: true }, imageOf(false, true, true));
  expect(recent()).toEqual([2]);
  time.advance(999);
  applied({ brokersChanged: true }, imageOf(true, true, true));
  expect(recent()).toEqual([1, 2]);
  time.advance(1);
  expect(recent()).toEqual([1]);
  time.advance(4_999);
  expect([recent(), recent(true)]).toEqual([[], [1, 2]]);
  time.advance(1);
  expect(recent(true)).toEqual([1]);
});
