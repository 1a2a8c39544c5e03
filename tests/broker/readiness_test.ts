import { expect, test } from "bun:test";
import { type Phase, Readiness } from "../../lib/broker/mod.ts";
import type { StorageHealth } from "../../lib/storage/types.ts";

const reasons = (phase: Phase, state: StorageHealth["state"], leaderlessMs: number) => {
  const health = { state, syncRunningMs: 0, reason: "of the test" };
  const readiness = new Readiness({ health }, { leaderlessMs }, { refusal: null }, () => []);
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
    { leaderlessMs: 0 },
    { refusal: "it is cut off" },
    () => [3],
  );
  readiness.phase = "serving";
  expect(readiness.reasons()).toEqual([{ code: "storage_full", message: 'Storage is full: "data" is nearly full' }, {
    code: "refusing_clients",
    message: "The node refuses Kafka clients: it is cut off",
  }, { code: "cannot_forward", message: "The node cannot forward requests to node 3: check the network between them" }]);
});
