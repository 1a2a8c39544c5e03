import { expect, test } from "bun:test";
import { leader } from "./leader.ts";

const turn = () => new Promise<void>((resolve) => setImmediate(resolve));
const never = () => false;

test("a broker without a lease waits for a new one before it answers consumers", async () => {
  const { controller, links, time, settings: { raft } } = await leader();
  const { readLease } = controller;
  expect(readLease.isValid).toBe(true);
  links.connected = false;
  time.advance(raft.leaseMs + 1);
  expect(readLease.isValid).toBe(false);
  const confirmed = readLease.confirmed(time.deadlines.in("test", 10_000), never);
  links.connected = true;
  time.advance(raft.heartbeatMs);
  expect(await confirmed).toBe(true);
  await controller.close();
});

test("a broker that gets no lease for two seconds refuses consumers, and later ones at once", async () => {
  const { controller, links, time } = await leader();
  const { readLease } = controller;
  links.connected = false;
  time.advance(500);
  const first = readLease.confirmed(time.deadlines.in("test", 10_000), never);
  time.advance(2_010);
  expect(await first).toBe(false);
  const second = readLease.confirmed(time.deadlines.in("test", 10_000), never);
  time.advance(10);
  expect(await second).toBe(false);
  await controller.close();
});

test("a broker that asks to be replaced answers no consumers meanwhile", async () => {
  const { controller, time } = await leader();
  const { readLease } = controller;
  const resume = readLease.suspend();
  expect(readLease.isValid).toBe(false);
  const confirmed = readLease.confirmed(time.deadlines.in("test", 10_000), never);
  await turn();
  resume();
  expect(await confirmed).toBe(true);
  await controller.close();
});
