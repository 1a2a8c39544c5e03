import { expect, test } from "bun:test";
import { filesOf } from "../../../bench/page/draw.ts";
import { type Metric, type Row, winnerOf } from "../../../bench/page/results.ts";

const row = (metric: Metric, ours: number[], theirs: number[]): Row => ({
  metric,
  what: "a",
  values: { "Barnabas": ours, "Apache Kafka": theirs },
});

test("winnerOf() names no winner for close medians or overlapping rounds", () => {
  expect([row("cpu", [100], [109]), row("cpu", [1, 1, 5], [4, 4, 4]), row("cpu", [0], [0])].map(winnerOf)).toEqual([null, null, null]);
});

test("filesOf() lists the rows that Apache Kafka wins", () => {
  const rows = [row("throughput", [1, 3], [8, 8]), row("cpu", [1, 3], [8, 8]), row("latency", [3], [2])];
  const page = filesOf({ facts: {}, rows }).get("performance.md");
  expect(page).toContain("Apache Kafka wins 2:\n\n- Throughput: a (4 ×)\n- Latency: a (1.5 ×)\n");
  expect(page).toContain("| a | 2 (1–3) | 8 (8–8) | 2 | Barnabas, 4 × |");
});

test("filesOf() shows the queues with the facts of their own run", () => {
  const queues = { facts: { Date: "later" }, rows: [row("queue-throughput", [8], [2]), row("queue-join", [8], [2])] };
  const page = filesOf({ facts: {}, rows: [row("cpu", [1], [2])] }, queues).get("performance.md");
  expect(page).toContain("Of 1 comparisons");
  expect(page).toMatch(/## Queues\n.*Date:\*\* later.*### Queue throughput.*Barnabas, 4 ×.*### Start of a worker.*Apache Kafka, 4 ×/s);
});
