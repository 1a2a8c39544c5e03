import { expect, test } from "bun:test";
import { TargetedFaults } from "../../../lib/sim/broker/targeted_faults.ts";
import type { HistoryEvent, RequestOutcome } from "../../../lib/sim/mod.ts";
import { OneDisk } from "./one_disk.ts";

const answer = (outcome: RequestOutcome): HistoryEvent => ({
  ...{
    kind: "produced",
    client: "c",
    invokedAt: 0,
    completedAt: 0,
    topic: "t",
    partition: 0,
    recordId: "m",
    outcome,
    offset: 0,
    idempotent: true,
  },
});

function setup(seed: number, share: number) {
  const disk = new OneDisk(seed);
  const file = disk.open("file");
  const { now } = disk.world;
  const faults = new TargetedFaults(disk.world, disk.sim, share);
  const hits: number[] = [];
  faults.schedule(() => hits.push(disk.world.now - now));
  return { disk, file, faults, hits, now };
}

test("a fault that is not targeted happens at once", () => {
  expect(setup(1, 0).hits).toEqual([0]);
});

test("a targeted fault happens right after a successful operation, or during a disk call", () => {
  let afterOperation = 0;
  let duringCall = 0;
  for (let seed = 1; seed <= 20; seed++) {
    const { disk, file, faults, hits, now } = setup(seed, 1);
    disk.pass(10);
    faults.completed(answer("failed"));
    faults.completed(answer("unknown"));
    disk.pass(10);
    expect(hits).toEqual([]);
    faults.completed(answer("ok"));
    faults.completed(answer("ok"));
    disk.pass(0.01);
    if (hits.length > 0) {
      expect(hits).toHaveLength(1);
      afterOperation++;
      continue;
    }
    const asked = disk.world.now - now;
    disk.run(() => file.sync(disk.deadline()));
    expect(hits.filter((at) => at > asked && at <= disk.world.now - now)).toHaveLength(1);
    duringCall++;
  }
  expect(Math.min(afterOperation, duringCall)).toBeGreaterThan(4);
});

test("without such a moment it happens after the maximum delay, once", () => {
  for (let seed = 1; seed <= 10; seed++) {
    const { disk, file, faults, hits } = setup(seed, 1);
    disk.pass(1_000);
    faults.completed(answer("ok"));
    disk.run(() => file.sync(disk.deadline()));
    expect(hits).toEqual([400]);
  }
});
