import { expect, test } from "bun:test";
import { ClusterClock } from "../../../lib/peers/mod.ts";
import { nodeId } from "../../../lib/protocol/mod.ts";

const NOW = 1_800_000_000_000;
const [AHEAD, BEHIND] = [NOW + 1e9, NOW - 1e9];
/** The report of a node whose version sends no time. */
const OLD = 0;
const SILENT = null;

function clockOf(ownMs: number, others: readonly (number | null)[]) {
  const own = { monoMs: 5, wallMs: ownMs, mono: () => own.monoMs, wall: () => own.wallMs };
  const clock = new ClusterClock(own);
  for (const [at, wallMs] of others.entries()) {
    clock.add(nodeId(at + 2));
    if (wallMs !== SILENT) clock.reported(nodeId(at + 2), wallMs, 5);
  }
  return { clock, own };
}

test.each<[name: string, own: number, others: (number | null)[], wall: number, agreed: number]>([
  ["a single node", AHEAD, [], AHEAD, AHEAD],
  ["its own clock ahead", AHEAD, [NOW, NOW], NOW, NOW],
  ["its own clock behind", BEHIND, [NOW, NOW], NOW, NOW],
  ["another clock ahead", NOW, [AHEAD, NOW], NOW, NOW],
  ["another clock behind", NOW, [NOW, BEHIND], NOW, NOW],
  ["a small difference", NOW + 900, [NOW, NOW], NOW + 900, NOW],
  ["two clocks of three", NOW, [AHEAD, SILENT], AHEAD, NOW],
  ["two nodes", BEHIND, [NOW], NOW, BEHIND],
  ["one of two nodes", NOW, [SILENT], NOW, 0],
  ["two of five nodes", NOW, [NOW, SILENT, SILENT, SILENT], NOW, 0],
  ["only old nodes", NOW, [OLD, OLD], NOW, NOW],
  ["one old node", AHEAD, [NOW, OLD], AHEAD, NOW],
])("ClusterClock with %s", (_, ownMs, others, wall, agreed) => {
  const { clock } = clockOf(ownMs, others);
  expect([clock.wall(), clock.agreed()]).toEqual([wall, agreed]);
});

test("ClusterClock uses old reports for timestamps, but not for expiry", () => {
  const { clock, own } = clockOf(BEHIND, [NOW, NOW]);
  own.monoMs += 60_000;
  expect([clock.wall(), clock.agreed()]).toEqual([NOW + 60_000, 0]);
});

test("ClusterClock gives no timestamps in the past after a suspension of the machine", () => {
  const { clock, own } = clockOf(NOW, [NOW, NOW]);
  own.wallMs = AHEAD;
  expect([clock.wall(), clock.agreed()]).toEqual([AHEAD, NOW]);
});
