import { expect, test } from "bun:test";
import { runSchedule } from "./random_schedule.ts";

const SEEDS = 30;

test("Raft stays safe and recovers while the voters change at random, with crashes, partitions, snapshots and lost disks", () => {
  const first = (Number(process.env["PROPERTY_SEED"] ?? 1) % 1e7 - 1) * SEEDS + 1;
  const sizes = Array.from({ length: SEEDS }, (_, at) => runSchedule(first + at)).flat();
  expect(sizes).toEqual(expect.arrayContaining([1, 2, 3, 4, 5]));
}, 60_000);
