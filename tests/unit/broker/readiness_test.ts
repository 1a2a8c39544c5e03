import { expect, test } from "bun:test";
import { type Phase, Readiness } from "../../../lib/broker/mod.ts";
import type { StorageHealth } from "../../../lib/storage/types.ts";

const WITH_LEASE = { readLease: { expiredMs: 0 }, roundTrips: { problem: null } };

const reasons = (phase: Phase, state: StorageHealth["state"], leaderlessMs: number) => {
  const health = { state, syncRunningMs: 0, reason: "of the test" };
  const readiness = new Readiness({ health }, { ...WITH_LEASE, leaderlessMs }, { refusal: null }, () => []);
  readiness.phase = phase;
  return readiness.reasons().map(({ code }) => code);
};

test("Readiness.reasons() contains every reason, and is empty if the node can serve clients", () => {
  expect(reasons("serving", "ok", 0)).toEqual([]);
  expect(reasons("starting", "ok", 0)).toEqual(["starting"]);
  expect(reasons("draining", "ok", 0)).toEqual(["draining"]);
  for (const state of ["full", "stalled", "failed"] as const) expect(reasons("serving", state, 0)).toEqual([`storage_${state}`]);
  expect(reasons("serving", "ok", 5_000)).toEqual(["no_metadata_leader"]);
  // An election of the Raft leader takes less.
  expect(reasons("serving", "ok", 4_999)).toEqual([]);
  expect(reasons("draining", "stalled", 5_000)).toEqual(["draining", "storage_stalled", "no_metadata_leader"]);
});

test("Readiness.reasons() contains messages for humans", () => {
  const readiness = new Readiness(
    { health: { state: "full", syncRunningMs: 0, reason: '"data" is nearly full' } },
    { ...WITH_LEASE, leaderlessMs: 0 },
    { refusal: "it is cut off" },
    () => [3],
  );
  readiness.phase = "serving";
  expect(readiness.reasons()).toEqual([{ code: "storage_full", message: 'Storage is full: "data" is nearly full' }, {
    code: "refusing_clients",
    message: "The node refuses Kafka clients: it is cut off",
  }, { code: "cannot_forward", message: "The node cannot forward requests to node 3: check the network between them" }]);
});

test.each([
  [4_999, null, []],
  [5_000, null, ["the controller does not renew its lease"]],
  [999, "it is slow", []],
  [1_000, "it is slow", ["The node cannot serve consumers: it is slow"]],
])("Readiness.reasons() after %i ms without a read lease and with the network problem %j", (expiredMs, problem, parts) => {
  const controller = { leaderlessMs: 0, readLease: { expiredMs }, roundTrips: { problem } };
  const readiness = new Readiness({ health: { state: "ok", syncRunningMs: 0, reason: null } }, controller, { refusal: null }, () => []);
  readiness.phase = "serving";
  expect(readiness.reasons()).toEqual(parts.map((part) => ({ code: "no_read_lease", message: expect.stringContaining(part) })));
});
