import { expect, test } from "bun:test";
import { confirmLeadership, leadershipOf } from "../../../lib/broker/operations/leadership.ts";
import type { RequestContext } from "../../../lib/broker/handler.ts";
import type { Partition } from "../../../lib/replication/types.ts";

const led = (isReplicated: boolean) => ({ isLeader: true, leaderEpoch: 3, isReplicated });
const contextWith = (isValid: boolean) => {
  const readLease = { isValid, confirmed: () => Promise.resolve(isValid) };
  return { services: { controller: { readLease } }, deadline: { op: "test", at: 0 } } as unknown as RequestContext;
};
/** Returns whether the broker may answer after reading, if the partition has changed meanwhile. */
const mayAnswer = async (isReplicated: boolean, hasLease: boolean, change: Partial<Partition> = {}) => {
  const partition = led(isReplicated) as Partition;
  const leadership = leadershipOf(partition);
  Object.assign(partition, change);
  return (await confirmLeadership([leadership], contextWith(hasLease)))(leadership);
};

test("a broker without a lease answers only for partitions that no other broker can lead", async () => {
  expect(await mayAnswer(true, true)).toBe(true);
  expect(await mayAnswer(true, false)).toBe(false);
  expect(await mayAnswer(false, false)).toBe(true);
});

test("a broker does not answer for a partition that it has lost while reading, even if it leads again", async () => {
  expect(await mayAnswer(true, true, { isLeader: false })).toBe(false);
  expect(await mayAnswer(true, true, { leaderEpoch: 5 })).toBe(false);
});
