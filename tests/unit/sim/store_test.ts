import { expect, test } from "bun:test";
import { DeadlineExceeded, listAll } from "../../../lib/io/mod.ts";
import { SimStore } from "../../../lib/sim/mod.ts";
import { OneMachine } from "../../support/sim/one_machine.ts";

const URL = "s3://bucket/prefix";
const BYTES = Uint8Array.of(1, 2, 3);

function setUp(seed = 1) {
  const one = new OneMachine(seed);
  const io = one.start();
  const run = <T>(work: Promise<T>): T => one.run(work)!.value;
  const store = run(io.openObjectStore({ url: `${URL}/` }));
  return { one, run, store, sim: SimStore.of(one.world, URL), soon: () => io.deadlines.in("test", 1_000) };
}

test("the simulated store creates, reads, lists and deletes objects", () => {
  const { run, store, sim, soon } = setUp();
  sim.behavior.pageObjects = 2;
  for (const key of ["a/3", "a/1", "b/1", "a/2"]) expect(run(store.create(key, BYTES, soon()))).toBe(true);
  expect(run(store.create("a/1", Uint8Array.of(9), soon()))).toBe(false);
  expect(run(store.get("a/1", soon(), { position: 1, bytes: 5 }))).toEqual(Uint8Array.of(2, 3));
  expect(run(listAll(store, "a/", soon)).map(({ key }) => key)).toEqual(["a/1", "a/2", "a/3"]);
  run(store.delete(["a/1", "a/2", "a/3", "missing"], soon()));
  expect(run(store.get("a/1", soon()))).toBeNull();
  expect([...sim.objects.keys()]).toEqual(["b/1"]);
  expect(sim.requests.filter(({ op }) => op === "list").length).toBe(2);
});

test("a late write arrives after the end of its process", () => {
  const { one, store, sim, soon } = setUp();
  sim.behavior.lateShare = 1;
  void store.put("a", BYTES, soon());
  one.end("power");
  expect(sim.objects.size).toBe(0);
  one.world.run(sim.behavior.lateMsMax);
  expect(sim.objects.get("a")).toEqual(BYTES);
});

test("after a lost reply, create() fails or finds its own object", () => {
  const outcomes = new Set<unknown>();
  for (let seed = 1; seed <= 60; seed++) {
    const { run, store, sim, soon } = setUp(seed);
    sim.behavior.lostShare = 0.5;
    outcomes.add(run(store.create("a", BYTES, soon()).catch((error: Error) => error.name)));
    expect(sim.objects.get("a")).toEqual(BYTES);
  }
  expect(outcomes).toEqual(new Set([true, false, "IoFailed", "DeadlineExceeded"]));
});

test("an outage affects only its machine, and ends", () => {
  const { run, store, sim, soon } = setUp();
  sim.interrupt("down", Infinity, "node2");
  sim.interrupt("readOnly", 500, "node1");
  expect(() => run(store.put("a", BYTES, soon()))).toThrow("refuses access");
  expect(run(store.get("a", soon()))).toBeNull();
  sim.interrupt("silent", 500);
  expect(() => run(store.get("a", soon()))).toThrow(DeadlineExceeded);
  run(store.put("a", BYTES, soon()));
  expect(sim.objects.get("a")).toEqual(BYTES);
});
