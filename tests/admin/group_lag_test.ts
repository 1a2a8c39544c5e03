import { expect, test } from "bun:test";
import { groupLag } from "../../lib/admin/metrics/group_lag.ts";
import type { Services } from "../../lib/broker/mod.ts";
import { ManualTime } from "../replication/manual_time.ts";

test("groupLag() reads few committed offsets per turn, and omits a group that moves to another node meanwhile", async () => {
  const groupIds = Array.from({ length: 100 }, (_, index) => `group-${index}`);
  const partitions = Array.from({ length: 1_000 }, (_, partition) => partition);
  const time = new ManualTime();
  const readsByTurn = [0];
  const committed = {
    get offset() {
      readsByTurn[readsByTurn.length - 1]!++;
      return 3;
    },
  };
  const fetch = async (groupId: string) => {
    if (groupId === "group-99") return { error: "NOT_COORDINATOR", topics: [] };
    readsByTurn[readsByTurn.length - 1]! += partitions.length;
    return { error: "NONE", topics: [{ topic: "orders", partitions: partitions.map((partition) => ({ partition, committed })) }] };
  };
  const soon = (fire: () => void) => {
    readsByTurn.push(0);
    setImmediate(fire);
  };
  const byName = (topic: string, partition: number) => ({
    topic,
    partition,
    isLeader: true,
    isHighWatermarkCurrent: true,
    highWatermark: 5,
  });
  const services = {
    settings: { metricsGroupLagMax: 1_000 },
    io: { clock: time, deadlines: time.deadlines, timers: { soon } },
    controller: { image: { topics: new Map([["orders", { partitions }]]) } },
    groups: { list: () => ({ groups: groupIds.map((groupId) => ({ groupId })) }), fetch },
    partitions: { byName },
  } as unknown as Services;

  const rows = groupIds.slice(0, -1).map((group) => ({ group, topic: "orders", lag: 2_000 }));
  const result = await groupLag(services);
  expect(Math.max(...readsByTurn)).toBeLessThanOrEqual(21_000);
  expect(result).toEqual({ rows, omitted: 1 });
});
