import { resetSync } from "@logtape/logtape";
import { afterEach, expect, test } from "bun:test";
import { ConnectionLog } from "../../../lib/peers/connection_log.ts";
import { configureLog } from "../../../lib/telemetry/mod.ts";

afterEach(() => resetSync());

function started() {
  const clock = { now: 0, mono: () => clock.now, wall: () => 0 };
  const lines: Record<string, unknown>[] = [];
  configureLog({ level: "info", format: "json", write: (line) => lines.push(JSON.parse(line) as Record<string, unknown>) });
  return { clock, lines, log: new ConnectionLog(clock) };
}

test("ConnectionLog repeats a message once a minute, with the number of suppressed ones", () => {
  const { clock, lines, log } = started();
  for (; clock.now <= 60_000; clock.now += 10_000) log.write("warn", "Lost", "node 2", { node: 2 });
  expect(lines).toHaveLength(2);
  expect(lines[1]).toMatchObject({ event: "Lost", node: 2, suppressed: 5 });
  log.write("warn", "Lost", "node 3", { node: 3 });
  expect(lines).toHaveLength(3);
});

test("ConnectionLog limits the number of different messages", () => {
  const { clock, lines, log } = started();
  for (let at = 0; at < 1_000; at++) log.write("warn", "Rejected", at, {});
  expect(lines).toHaveLength(50);
  clock.now += 60_000;
  log.write("warn", "Rejected", 999, {});
  expect(lines).toHaveLength(51);
});
