import { expect, test } from "bun:test";
import { NodeSettings } from "../../../lib/config/mod.ts";
import { coordinatorSettings } from "../../../lib/coordinator/settings.ts";

test("coordinatorSettings() limits the stored settings of a group, because the limits may have changed since", () => {
  const settings = new NodeSettings(
    new Map([
      ["group.consumer.max.session.timeout.ms", "50000"],
      ["group.consumer.min.heartbeat.interval.ms", "6000"],
      ["group.consumer.heartbeat.interval.ms", "7000"],
    ]),
  );
  const stored = new Map([["consumer.session.timeout.ms", "60000"], ["consumer.heartbeat.interval.ms", "5000"]]);
  const { consumerGroup } = coordinatorSettings(settings.values, (groupId) => groupId === "own" ? stored : new Map());
  expect(consumerGroup("own")).toMatchObject({ sessionTimeoutMs: 50_000, heartbeatIntervalMs: 6_000, assignmentIntervalMs: 1_000 });
  expect(consumerGroup("other")).toMatchObject({ sessionTimeoutMs: 45_000, heartbeatIntervalMs: 7_000, assignmentIntervalMs: 1_000 });
});
